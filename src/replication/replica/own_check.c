#include "replication/replica/own_check.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "base/sorted.h"
#include "cfs/queries.h"
#include "guest/branches.h"
#include "guest/import_hold.h"
#include "guest/record.h"
#include "guest/sync.h"
#include "replication/state/call.h"
#include "replication/replica/claim.h"
#include "replication/state/files.h"
#include "replication/replica/inspect.h"
#include "replication/replica/status.h"
#include "replication/replica/store.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"

enum {
    PUBLISH_WAIT_MS = 10000, /* for a node that has just booted, and for this node's own verdict */
    NOTICED_MS = 2000,       /* until the LRM has read a status key */
    POLL_MS = 100,
};

/* ------------------------------------------------------------------ the other nodes */

struct PublishedCopies {
    GHashTable *rows; /* node -> JsonObject: REPLICATION_STATUS_KEY */
    GHashTable *own;  /* likewise REPLICATION_COPIES_KEY */
    bool is_pending;  /* a node has not published yet */
};

static JsonObject *
read_rows(CfsClient *cfs, const char *node, const char *key)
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
                            read_rows(cfs, node, REPLICATION_COPIES_KEY));
        g_hash_table_insert(published->rows, g_strdup(node),
                            read_rows(cfs, node, REPLICATION_STATUS_KEY));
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
    static const char qcow2_magic[] = "QFI\xfb";
    char header[sizeof qcow2_magic] = "";
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(own->set, volid, &format, NULL, NULL, NULL);
    bool present = true;

    if (path == NULL || path[0] != '/'
        || (access(path, F_OK) != 0 && !replica_find(own->set, volid, &present, NULL))) {
        return; /* the storage monitor reports a storage that does not respond */
    }
    int fd = present ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t length = fd >= 0 ? read(fd, header, strlen(qcow2_magic)) : -1;
    if (!present) {
        own_copy_lose(own, "volume '%s' does not exist", volid);
    } else if (length < 0 && errno != EMFILE && errno != ENFILE && errno != ENOMEM) {
        own_copy_lose(own, "'%s' cannot be read: %s", volid, g_strerror(errno));
    } else if (length == 0) {
        own_copy_lose(own, "'%s' is empty", volid);
    } else if (length > 0 && strcmp(format, "qcow2") == 0 && strcmp(header, qcow2_magic) != 0) {
        own_copy_lose(own, "'%s' is not a qcow2 image", volid);
    }
    if (fd >= 0) {
        close(fd);
    }
}

static void
probe_volumes(OwnCopy *own)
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
    probe_volumes(own);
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

/* ------------------------------------------------------------------ a start */

/* HA has waited before its approval, and no copy is newer than the writer of this boot. */
static PublishedCopies *
wait_for_copies(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, NULL);
    bool waits = history != NULL && (history->is_damaged || data_history_head(history) != 0)
                 && g_strcmp0(history->writer, cfs_client_boot(cfs)) != 0
                 && g_strcmp0(history->approved_node, cfs_client_node(cfs)) != 0;
    int64_t end_ms = q_clock_mono_ms() + PUBLISH_WAIT_MS;

    for (;;) {
        g_autoptr(PublishedCopies) published = published_copies_read(cfs);

        if (!waits || !published->is_pending || q_clock_mono_ms() > end_ms) {
            return g_steal_pointer(&published);
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

/* Once the LRM knows the verdict, it does not count the start as a failure. */
static void
wait_until_published(CfsClient *cfs, uint32_t vmid)
{
    int64_t end_ms = q_clock_mono_ms() + PUBLISH_WAIT_MS;
    g_autofree char *name = g_strdup_printf("%u", vmid);

    while (q_clock_mono_ms() < end_ms) {
        g_autoptr(JsonObject) rows = read_rows(cfs, cfs_client_node(cfs), REPLICATION_STATUS_KEY);
        JsonObject *row = q_json_object(rows, name);

        if (row != NULL && json_object_has_member(row, "own")) {
            end_ms = MIN(end_ms, q_clock_mono_ms() + NOTICED_MS);
        }
        g_usleep((gulong)POLL_MS * 1000);
    }
}

/* Their runs may have been refused for the disks that are now the head. */
static void
retry_failed_jobs(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        if (job->vmid == vmid) {
            replication_read_state(job->id, &state);
        }
        if (state.fail_count > 0) {
            replication_request_now(job->id, NULL);
        }
    }
}

/* Returns: (transfer full) (nullable): the warning, if their unknown origin is the only objection
 */
static char *
replaced_warning(OwnCopy *own, const PublishedCopies *published)
{
    g_autofree char *why = own_copy_objection(own, published, OWN_USE_MANUAL_START, NULL);

    return why != NULL && own->disks.replaced
               ? g_strdup_printf("VM %u continues from the disks on node '%s', although %s; the "
                                 "next replication keeps its replicas as diverged data",
                                 own->file->vmid, own->disks.node, why)
               : NULL;
}

/* The caller has the VM's operation lock, and not its replica lock. */
static bool
accept_replaced(CfsClient *cfs, uint32_t vmid, GError **error)
{
    GuestCall call = replication_call(cfs, vmid);
    g_auto(GuestRecord) run = { 0 };

    if (replica_is_unclaimed(vmid)) {
        return guest_record_read(cfs, vmid, &run, error) && replica_accept_images(cfs, vmid, error)
               && own_disks_begin_writes(&call, run.start_id, error);
    }
    if (!own_disks_replace(cfs, vmid, (DataPosition){ 0 }, error)) {
        return false;
    }
    retry_failed_jobs(cfs, vmid);
    return true;
}

static bool
is_by_ha(const GuestCall *call)
{
    return cfs_generation_compare(call->generation, (CfsGeneration){ 0 }) != 0;
}

static bool
check_start(const GuestCall *call, OwnUse use, GError **error)
{
    g_autoptr(PublishedCopies) published = wait_for_copies(call->cfs, call->vmid);

    replica_end_receiver(call->vmid);
    g_autoptr(QFileLock) lock = replica_lock(call->vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own =
        lock != NULL ? own_copy_read(call->cfs, NULL, call->vmid, error) : NULL;
    g_autofree char *warning =
        own != NULL && call->requested ? replaced_warning(own, published) : NULL;
    if (warning != NULL) {
        g_autofree char *line = g_strconcat("WARN: ", warning, NULL);

        g_clear_pointer(&lock, q_file_unlock);
        call->say(line, call->data);
        return accept_replaced(call->cfs, call->vmid, error);
    }
    if (own == NULL || !own_copy_check(own, published, use, error)) {
        return false;
    }
    g_autofree char *damage = is_by_ha(call) ? own_copy_damage(own, published) : NULL;
    if (damage != NULL) {
        inspection_request(call->vmid, true);
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "cannot use the disks of VM %u on node '%s': %s", call->vmid,
                           own->disks.node, damage);
    }
    /* The claim of a replica reports its age. */
    if (*own->record->job == '\0'
        && newest_judge(own->history, &own->disks, NULL, 0, NULL) == OWN_BEHIND) {
        call->say("WARN: the disks on this node lack later writes of the VM; a node that still has "
                  "them keeps them as diverged data",
                  call->data);
    }
    return true;
}

OwnUse
own_use_of_task(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestHa) ha = { 0 };

    return guest_ha_read(cfs, vmid, &ha, NULL) && !ha.managed ? OWN_USE_MANUAL_START
                                                              : OWN_USE_HA_START;
}

bool
own_disks_check_start(const GuestCall *call, GError **error)
{
    bool by_ha = is_by_ha(call);
    g_autoptr(GError) cause = NULL;

    if (!own_disks_are_tracked(call->cfs, call->vmid)
        || check_start(call, by_ha ? OWN_USE_HA_START : own_use_of_task(call->cfs, call->vmid),
                       &cause)) {
        return true;
    }
    if (by_ha && g_error_matches(cause, Q_ERROR, Q_ERROR_CONFLICT)) {
        wait_until_published(call->cfs, call->vmid);
    }
    return q_propagate_error(error, &cause);
}

bool
own_disks_begin_writes(const GuestCall *call, const char *start_id, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(SyncRecord) record = guest_sync_read(call->cfs, call->vmid, &version, error);

    if (record == NULL
        || (version == CFS_ABSENT && !own_disks_are_tracked(call->cfs, call->vmid))) {
        return record != NULL;
    }
    g_autoptr(QFileLock) lock = replica_lock(call->vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own =
        lock != NULL ? own_copy_read(call->cfs, NULL, call->vmid, error) : NULL;
    bool was_head = own != NULL && newest_is_writer(own->history, &own->disks);
    if (own == NULL || !own_copy_branch(own, start_id, true, error)) {
        return false;
    }
    if (!was_head) {
        retry_failed_jobs(call->cfs, call->vmid);
    }
    return true;
}

/* ------------------------------------------------------------------ consent */

static bool
check_readable(CfsClient *cfs, uint32_t vmid, DataPosition *position, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, error) : NULL;

    if (own == NULL) {
        return false;
    }
    *position = own->disks.position;
    own->disks.lost = own->disks.replaced = false;
    g_clear_pointer(&own->fault, g_free);
    probe_volumes(own);
    return !own->disks.lost
           || q_set_error(error, Q_ERROR_CONFLICT, "cannot use the disks of VM %u: %s", vmid,
                          own->fault);
}

bool
own_disks_accept(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    DataPosition position = { 0 };

    if (replica_is_unclaimed(vmid) || g_strcmp0(node, cfs_client_node(cfs)) != 0
        || !own_disks_are_tracked(cfs, vmid) || (replicas->len > 0 && guest_running(vmid))) {
        return replica_accept_images(cfs, vmid, error);
    }
    GuestCall call = replication_call(cfs, vmid);
    g_autoptr(Operation) lock =
        operation_begin_within(&call, OPERATION_CLEANUP, REPLICA_WAIT_MS, error);
    if (lock != NULL && guest_running(vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is running on this node: stop it first",
                           vmid);
    }
    if (lock == NULL || !check_readable(cfs, vmid, &position, error)
        || !own_disks_replace(cfs, vmid, position, error)) {
        return false;
    }
    retry_failed_jobs(cfs, vmid);
    return true;
}

static char *
read_replaced_warning(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    g_autoptr(GPtrArray) needed =
        file != NULL ? replication_needed_volumes(set, file->config, vmid, true) : NULL;

    if (needed == NULL || replication_storage_is_lost(set, needed) || guest_running(vmid)
        || guest_get(guest_config_main(file->config), "lock") != NULL) {
        return NULL;
    }
    g_autoptr(PublishedCopies) published = published_copies_read(cfs);
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, NULL);
    g_autoptr(OwnCopy) own = lock != NULL ? own_copy_read(cfs, NULL, vmid, NULL) : NULL;
    return own != NULL ? replaced_warning(own, published) : NULL;
}

bool
own_disks_accept_replaced(CfsClient *cfs, uint32_t vmid, char **warning, GError **error)
{
    g_autofree char *seen =
        own_disks_are_tracked(cfs, vmid) ? read_replaced_warning(cfs, vmid) : NULL;
    GuestCall call = replication_call(cfs, vmid);

    *warning = NULL;
    if (seen == NULL) {
        return true;
    }
    /* A task may have been exchanging the disks. */
    g_autoptr(Operation) lock =
        operation_begin_within(&call, OPERATION_CLEANUP, REPLICA_WAIT_MS, NULL);
    g_autofree char *text = lock != NULL ? read_replaced_warning(cfs, vmid) : NULL;
    if (text != NULL && !accept_replaced(cfs, vmid, error)) {
        return false;
    }
    *warning = g_steal_pointer(&text);
    return true;
}
