#include "replication/replica/own_check.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/import_hold.h"
#include "replication/replica/claim.h"
#include "replication/state/files.h"
#include "replication/replica/inspect.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "storage/core/qcow2_links.h"
#include "storage/files/image.h"
#include "storage/files/open_volume.h"

/* ------------------------------------------------------------------ the other nodes */

struct PublishedCopies {
    GHashTable *rows; /* node -> JsonObject: REPLICATION_STATUS_KEY */
    GHashTable *own;  /* likewise REPLICATION_COPIES_KEY */
    bool is_pending;  /* a node has not published yet */
};

JsonObject *
published_rows_read(CfsClient *cfs, const char *node, const char *key)
{
    g_autofree char *text = cfs_status_get(cfs, node, key, NULL);
    JsonObject *rows = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return rows != NULL ? rows : json_object_new();
}

PublishedCopies *
published_copies_read(CfsClient *cfs)
{
    PublishedCopies *published = g_new0(PublishedCopies, 1);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);

    published->rows =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    published->own = g_hash_table_new_similar(published->rows);
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];

        if (strcmp(node, cfs_client_node(cfs)) == 0) {
            continue;
        }
        g_autofree char *copies = cfs_status_get(cfs, node, REPLICATION_COPIES_KEY, NULL);
        published->is_pending |= copies == NULL || *copies == '\0';
        g_hash_table_insert(published->own, g_strdup(node),
                            published_rows_read(cfs, node, REPLICATION_COPIES_KEY));
        g_hash_table_insert(published->rows, g_strdup(node),
                            published_rows_read(cfs, node, REPLICATION_STATUS_KEY));
    }
    return published;
}

void
published_copies_free(PublishedCopies *published)
{
    if (published != NULL) {
        g_hash_table_unref(published->rows);
        g_hash_table_unref(published->own);
        g_free(published);
    }
}

bool
published_copies_are_pending(const PublishedCopies *published)
{
    return published->is_pending;
}

/* (element-type OtherCopy), borrowing from @published. @former: just after a move by hand, the
 * previous node still lists the disks as its own. */
static GArray *
usable_copies(const PublishedCopies *published, uint32_t vmid, bool former)
{
    GArray *copies = g_array_new(FALSE, FALSE, sizeof(OtherCopy));
    g_autoptr(GPtrArray) nodes = q_sorted_keys(published->rows);
    g_autofree char *name = g_strdup_printf("%u", vmid);

    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        JsonObject *row = q_json_object(g_hash_table_lookup(published->rows, node), name);
        const char *position =
            former ? q_json_string(g_hash_table_lookup(published->own, node), name, NULL) : NULL;

        if (row != NULL && json_object_has_member(row, "time")
            && !json_object_has_member(row, "doubt")) {
            position = q_json_string(row, "position", "");
        }
        if (position != NULL) {
            OtherCopy copy = { node, data_position_parse(position) };

            g_array_append_val(copies, copy);
        }
    }
    return copies;
}

/* ------------------------------------------------------------------ the verdict */

static void
probe_volume(OwnCopy *own, const char *volid)
{
    uint8_t head[QCOW2_HEAD_BYTES];
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(own->set, volid, &format, NULL, NULL, NULL);
    bool present = true;

    if (path == NULL || path[0] != '/'
        || (access(path, F_OK) != 0 && !replica_find(own->set, volid, &present, NULL))) {
        return; /* the storage monitor reports a storage that does not respond */
    }
    int fd = present ? storage_open_volume(path, O_RDONLY, NULL) : -1;
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head) : -1;
    bool is_qcow2 = length > 0 && strcmp(format, "qcow2") == 0;
    if (!present) {
        own_copy_lose(own, "volume '%s' does not exist", volid);
    } else if (length < 0 && errno != EMFILE && errno != ENFILE && errno != ENOMEM) {
        own_copy_lose(own, "'%s' cannot be read: %s", volid, g_strerror(errno));
    } else if (length == 0) {
        own_copy_lose(own, "'%s' is empty", volid);
    } else if (is_qcow2 && !qcow2_has_magic(head, (size_t)length)) {
        own_copy_lose(own, "'%s' is not a qcow2 image", volid);
    } else if (is_qcow2 && qcow2_is_marked_corrupt(head, (size_t)length)) {
        own_copy_lose(own,
                      "QEMU has marked '%s' as corrupt (qemu-img check -r all %s may repair "
                      "it; " STORAGE_REPAIR_RISK ")",
                      volid, path);
    }
    if (fd >= 0) {
        close(fd);
    }
}

void
own_copy_probe(OwnCopy *own)
{
    g_autoptr(GPtrArray) volids =
        replication_needed_volumes(own->set, own->file->config, own->file->vmid, false);

    for (guint i = 0; i < volids->len && (!own->disks.lost || own->disks.replaced); i++) {
        if (replica_has(own->record, volids->pdata[i])) {
            probe_volume(own, volids->pdata[i]);
        }
    }
}

static char *
verdict_text(const OwnCopy *own, OwnVerdict verdict, const OtherCopy *best)
{
    if (verdict == OWN_LOST || verdict == OWN_REPLACED) {
        return g_strdup(own->fault != NULL
                            ? own->fault
                            : "its disks were replaced by volumes of unknown origin");
    }
    if (verdict == OWN_OUTRANKED && best != NULL) {
        return g_strdup_printf("node '%s' has a newer copy of its disks", best->node);
    }
    if (own->history->is_damaged) {
        return g_strdup_printf("its disks may lack later writes, and /etc/pve/" DATA_HISTORY_DIR
                               "/%u is damaged",
                               own->file->vmid);
    }
    return g_strdup(own->history->shutdown
                        ? "its disks lack the last writes before the shutdown of its previous node"
                        : "its disks are older than the last that it has written to");
}

static char *
remedy_text(const OwnCopy *own, const OtherCopy *best)
{
    uint32_t vmid = own->file->vmid;
    GString *text = g_string_new(NULL);

    if (best != NULL && !own->disks.replaced) {
        g_string_printf(
            text, "; to use the copy on node '%s': mv /etc/pve/%s /etc/pve/nodes/%s/qemu-server/",
            best->node, own->file->path, best->node);
    }
    if (own->fault == NULL || !own->is_unclaimed || own->disks.replaced) {
        g_string_append_printf(text, "; to use the disks as they are: pvesr accept-copy %u", vmid);
    }
    return g_string_free(text, FALSE);
}

char *
own_copy_objection(OwnCopy *own, const PublishedCopies *published, OwnUse use, char **remedy)
{
    uint32_t vmid = own->file->vmid;
    g_autoptr(GArray) others = usable_copies(
        published, vmid, g_strcmp0(own->history->approved_node, own->disks.node) != 0);
    g_autoptr(GPtrArray) needed =
        replication_needed_volumes(own->set, own->file->config, vmid, false);
    const OtherCopy *best = NULL;

    if (needed->len == 0
        || (others->len == 0 && !own->is_unclaimed && !replication_has_jobs(own->cfs, vmid))) {
        own->disks.replaced = false;
        return NULL; /* it is not replicated any more */
    }
    own_copy_probe(own);
    OwnVerdict verdict =
        newest_judge(own->history, &own->disks, (OtherCopy *)others->data, others->len, &best);
    bool by_ha = use == OWN_USE_HA_START;
    if (newest_may_start(own->history, verdict, by_ha)
        || (verdict == OWN_BEHIND && use == OWN_USE_RUN)
        || (own->record->accepted && !own->disks.lost)) {
        return NULL;
    }
    own->disks.replaced = verdict == OWN_REPLACED;
    if (remedy != NULL) {
        *remedy = remedy_text(own, verdict != OWN_BEHIND ? best : NULL);
    }
    return verdict_text(own, verdict, best);
}

/* G7: a VM that has stopped while its node was up gives up no write for an intact replica. */
static bool
has_intact_replica(const OwnCopy *own, const PublishedCopies *published)
{
    g_autofree char *name = g_strdup_printf("%u", own->file->vmid);
    g_autoptr(GArray) others = usable_copies(published, own->file->vmid, false);
    bool has_crashed = own->disks.position.extent == DATA_WRITER && !own->history->shutdown
                       && !newest_is_writer(own->history, &own->disks);

    for (guint i = 0; i < others->len; i++) {
        const OtherCopy *other = &g_array_index(others, OtherCopy, i);
        JsonObject *row = q_json_object(g_hash_table_lookup(published->rows, other->node), name);

        if (!q_json_bool(row, "differs", false)
            && (has_crashed || data_is_current(own->history, other->position))) {
            return true;
        }
    }
    return false;
}

char *
own_copy_damage(const OwnCopy *own, const PublishedCopies *published)
{
    bool is_decided = g_strcmp0(own->history->approved_node, own->disks.node) == 0
                      || own->is_unclaimed || !has_intact_replica(own, published);
    g_autoptr(GPtrArray) jobs = !is_decided ? replication_read_jobs(own->cfs, NULL) : NULL;

    return jobs != NULL && verify_record_suspects(own->cfs, jobs, own->file->vmid, own->disks.node)
               ? g_strdup("a verification has found damage in its disks")
               : NULL;
}

/* After an import, no node publishes its copy. Only the confirmation compares them. */
static bool
check_import(const OwnCopy *own, GError **error)
{
    uint32_t vmid = own->file->vmid;
    bool awaits = false;

    if (data_history_head(own->history) == 0 && !own->record->accepted
        && !guest_import_awaits_placement(own->cfs, vmid, &awaits, error)) {
        return false;
    }
    return !awaits
           || q_set_error(error, Q_ERROR_BUSY,
                          "cannot use the disks of the imported VM %u: another node may have newer "
                          "ones; to compare them: pvecm import --confirm; to use the disks as they "
                          "are: pvesr accept-copy %u",
                          vmid, vmid);
}

bool
own_copy_check(OwnCopy *own, const PublishedCopies *published, OwnUse use, GError **error)
{
    g_autofree char *remedy = NULL;
    g_autofree char *why = own_copy_objection(own, published, use, &remedy);

    if (why == NULL) {
        return check_import(own, error);
    }
    inspection_request(own->file->vmid, use != OWN_USE_RUN);
    return q_set_error(error, Q_ERROR_CONFLICT, "cannot use the disks of VM %u on node '%s': %s%s",
                       own->file->vmid, own->disks.node, why, remedy);
}

bool
own_disks_check_source(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(PublishedCopies) published = published_copies_read(cfs);
    g_autoptr(QFileLock) lock =
        replica_settle_own(cfs, vmid, error) ? replica_lock(vmid, REPLICA_WAIT_MS, error) : NULL;
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, error) : NULL;

    return own != NULL && own_copy_check(own, published, OWN_USE_RUN, error);
}

void
own_disks_warn(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;

    if (call->say != NULL && !guest_running(call->vmid)
        && own_disks_are_tracked(call->cfs, call->vmid)
        && !own_disks_check_source(call->cfs, call->vmid, &error)
        && g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)) {
        g_autofree char *line = g_strdup_printf(
            "WARN: these disks are not the newest copy of VM %u: see 'pvesr copies %u'", call->vmid,
            call->vmid);

        call->say(line, call->data);
    }
}

OwnUse
own_use_of_task(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestHa) ha = { 0 };

    return guest_ha_read(cfs, vmid, &ha, NULL) && !ha.managed ? OWN_USE_MANUAL_START
                                                              : OWN_USE_HA_START;
}
