#include "replication/replica/copy_list.h"
#include <string.h>
#include "guest/config/branches.h"
#include "guest/core/volumes.h"
#include "guest/config/file.h"
#include "guest/config/sync.h"
#include "needs/node.h"
#include "replication/replica/copy_reports.h"
#include "replication/core/job_health.h"
#include "replication/replica/diverged.h"
#include "replication/replica/status.h"
#include "replication/state/volumes.h"

typedef struct {
    CopyReports *reports;
    const GuestFile *file;
    const SyncRecord *sync;
    GPtrArray *volumes; /* that are replicated */
    char vmid[16];
    GPtrArray *copies;
} Listing;

static void
copy_free(gpointer data)
{
    Copy *copy = data;

    g_free(copy->node);
    g_free(copy->name);
    g_free(copy->problem);
    g_free(copy);
}

bool
copy_is_usable(const Copy *copy)
{
    return copy->kind != COPY_DIVERGED && copy->online && copy->problem == NULL;
}

const char *
copy_kind_name(CopyKind kind)
{
    static const char *const names[] = { "disks", "replica", "set-aside" };

    return names[kind];
}

const char *
copy_state_name(const Copy *copy)
{
    return copy->relation == DATA_EQUAL ? "current" : data_relation_name(copy->relation);
}

/* ------------------------------------------------------------------ relations */

/* The position that the other copies are compared with. */
static DataPosition
reference_of(const Copy *own, const DataHistory *history)
{
    int64_t head = data_history_head(history);
    DataPosition position = data_history_resolve(history, own->position);

    if (own->problem != NULL) {
        return position.branch != 0 ? position : data_position_final(head);
    }
    bool has_started_since = position.branch != head && history->approved_node == NULL
                             && g_strcmp0(history->owner, own->node) == 0;
    return has_started_since ? data_position_final(head) : position;
}

static DataRelation
relation_to_own(const Copy *copy, const Copy *own, const DataHistory *history)
{
    DataPosition reference = reference_of(own, history);
    DataRelation relation = data_compare(history, copy->position, reference);

    /* The owner would report a fault if an online replica were newer, so its report is just late.
     */
    if (relation == DATA_NEWER && own->problem == NULL && copy_is_usable(copy)
        && data_is_current(history, reference)) {
        return data_compare(history, copy->position, data_position_final(reference.branch));
    }
    return copy->in_sync && (own->problem == NULL || relation != DATA_NEWER) ? DATA_EQUAL
                                                                             : relation;
}

void
copy_list_relate(GPtrArray *copies, const DataHistory *history)
{
    Copy *own = copies->pdata[0];
    DataPosition head = data_position_final(data_history_head(history));

    own->relation = own->problem == NULL ? DATA_EQUAL
                    : data_is_current(history, own->position)
                        ? DATA_UNKNOWN
                        : data_compare(history, own->position, head);
    for (guint i = 1; i < copies->len; i++) {
        Copy *copy = copies->pdata[i];

        copy->relation = relation_to_own(copy, own, history);
        if (own->problem != NULL && copy->relation == DATA_NEWER) {
            own->relation = DATA_OLDER;
        }
        if (copy->problem != NULL && copy->relation == DATA_EQUAL) {
            copy->relation = DATA_UNKNOWN;
        }
    }
}

/* ------------------------------------------------------------------ reading */

/* @tags: (nullable): as in GuestReplica */
static uint64_t
configured_bytes(const Listing *listing, const char *tags)
{
    const GuestSection *section = guest_config_main(listing->file->config);
    uint64_t bytes = 0;

    for (guint i = 0; i < listing->volumes->len; i++) {
        g_autofree char *tag = guest_replica_tag(listing->volumes->pdata[i]);
        g_autofree char *key = guest_volume_use(listing->file->config, listing->volumes->pdata[i]);
        bool is_drive = key != NULL && strchr(key, ' ') == NULL && strcmp(key, "vmstate") != 0;
        g_autoptr(QPropertyString) options =
            is_drive ? guest_get_properties(section, key, NULL) : NULL;

        if (options != NULL && guest_replica_has(&(GuestReplica){ .tags = tags }, tag)) {
            bytes += (uint64_t)q_property_int(options, "size", 0);
        }
    }
    return bytes;
}

static Copy *
add_copy(Listing *listing, CopyKind kind, const char *node, const char *position)
{
    Copy *copy = g_new(Copy, 1);

    *copy = (Copy){ .kind = kind,
                    .node = g_strdup(node),
                    .online = copy_reports_is_online(listing->reports, node),
                    .position = data_position_parse(position) };
    copy->seen_s = copy->online ? 0 : copy_reports_seen_s(listing->reports, node);
    g_ptr_array_add(listing->copies, copy);
    return copy;
}

static JsonObject *
replica_row(const Listing *listing, const char *node)
{
    return q_json_object(copy_reports_last(listing->reports, node, REPLICATION_STATUS_KEY),
                         listing->vmid);
}

static const char *
own_position(const Listing *listing, const char *node)
{
    return q_json_string(copy_reports_last(listing->reports, node, REPLICATION_COPIES_KEY),
                         listing->vmid, NULL);
}

/* The disks of a node that has the VM, or had it when it was last seen. */
static void
add_disks(Listing *listing, CopyKind kind, const char *node)
{
    JsonObject *row = replica_row(listing, node);
    Copy *copy =
        add_copy(listing, kind, node,
                 row != NULL ? q_json_string(row, "position", NULL) : own_position(listing, node));

    copy->size_bytes = configured_bytes(listing, NULL);
    copy->problem = row != NULL ? g_strdup(q_json_string(row, "own", NULL)) : NULL;
    copy->time_s =
        row != NULL ? replica_row_time_s(row) : copy_reports_seen_s(listing->reports, node);
}

static void
add_replica(Listing *listing, const char *node, JsonObject *row)
{
    Copy *copy = add_copy(listing, COPY_REPLICA, node, q_json_string(row, "position", NULL));
    const Copy *own = listing->copies->pdata[0];
    SyncFacts facts = { .owner = own->node,
                        .node = node,
                        .session = q_json_string(row, "session", NULL) };

    copy->problem = replica_row_problem(row);
    if (copy->problem == NULL && copy->online
        && copy_reports_live(listing->reports, node, REPLICATION_STATUS_KEY) == NULL) {
        copy->problem = g_strdup("its node has not reported it since it started");
    }
    copy->in_sync = copy->problem == NULL && sync_record_holds(listing->sync, &facts)
                    && (copy->online || !json_object_has_member(row, "not_durable"));
    copy->time_s = MAX(replica_row_time_s(row), copy->in_sync ? own->time_s : 0);
    copy->size_bytes =
        copy->time_s > 0 ? configured_bytes(listing, q_json_string(row, "has", NULL)) : 0;
}

static void
add_diverged(Listing *listing, const char *node)
{
    JsonObject *sets = copy_reports_last(listing->reports, node, DIVERGED_STATUS_KEY);
    g_autoptr(GList) names = g_list_sort(json_object_get_members(sets), (GCompareFunc)strcmp);

    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *row = q_json_object(sets, name->data);

        if (row != NULL && diverged_vmid(name->data) == listing->file->vmid) {
            Copy *copy =
                add_copy(listing, COPY_DIVERGED, node, q_json_string(row, "position", NULL));

            copy->name = g_strdup(name->data);
            copy->time_s = q_json_int(row, "time", 0);
            copy->size_bytes = (uint64_t)q_json_int(row, "size", 0);
        }
    }
}

static void
add_all(Listing *listing)
{
    const GPtrArray *nodes = copy_reports_nodes(listing->reports);

    add_disks(listing, COPY_OWN, listing->file->node);
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        bool is_other = strcmp(node, listing->file->node) != 0;
        JsonObject *row = replica_row(listing, node);

        if (is_other && row != NULL) {
            add_replica(listing, node, row);
        } else if (is_other && own_position(listing, node) != NULL
                   && !copy_reports_is_online(listing->reports, node)) {
            add_disks(listing, COPY_REPLICA, node);
        }
        add_diverged(listing, node);
    }
}

static GuestFile *
read_config(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *node = guest_find_node(cfs, vmid, &cause);

    if (cause != NULL) {
        g_propagate_error(error, g_steal_pointer(&cause));
    } else if (node == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist", vmid);
    }
    return node != NULL ? guest_file_read(cfs, node, vmid, error) : NULL;
}

GPtrArray *
copy_list_read(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = read_config(cfs, vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(SyncRecord) sync = set != NULL ? guest_sync_read(cfs, vmid, NULL, error) : NULL;
    g_autoptr(CopyReports) reports = sync != NULL ? copy_reports_new(cfs, error) : NULL;

    if (reports == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) volumes = replication_needed_volumes(set, file->config, vmid, false);
    g_autoptr(GPtrArray) copies = g_ptr_array_new_with_free_func(copy_free);
    Listing listing = { reports, file, sync, volumes, .copies = copies };
    g_snprintf(listing.vmid, sizeof listing.vmid, "%u", vmid);
    add_all(&listing);

    /* Read last, so that it has the branch of every reported position. */
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, error);
    if (history == NULL) {
        return NULL;
    }
    copy_list_relate(copies, history);
    return g_steal_pointer(&copies);
}
