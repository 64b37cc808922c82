#include "ops/ha/protect_room.h"
#include <string.h>
#include "replication/state/files.h"
#include "replication/state/volumes.h"
#include "sys/space.h"

typedef struct {
    Ops *ops;
    StorageSet *set;
    const ProtectQuery *query;
    JsonObject *sizes;    /* volume ID -> the bytes of its replica, for the VM to protect */
    JsonObject *listings; /* API path -> the images of a storage, as far as they were requested */
} Room;

static char *
storage_of(const char *volid)
{
    return g_strndup(volid, strcspn(volid, ":"));
}

/* A linked clone uses less than its replica will. */
static int64_t
replica_bytes(const Room *room, const char *volid, const StorageVolume *volume)
{
    g_autofree char *id = storage_of(volid);
    const Storage *storage = storage_get(room->set, id, NULL);
    bool is_thin =
        storage != NULL && storage_is_thin(storage, volume->format) && volume->parent == NULL;

    return (int64_t)(is_thin ? volume->used_bytes : MAX(volume->used_bytes, volume->size_bytes));
}

/* Returns: replica_bytes() of the volume on @node; 0 if it is not there, or cannot be listed */
static int64_t
listed_bytes(const Room *room, const char *node, const char *volid)
{
    g_autofree char *id = storage_of(volid);
    g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%s/content", node, id);

    if (!json_object_has_member(room->listings, path)) {
        g_autoptr(JsonObject) parameters = q_json_with_string("content", "images");
        JsonNode *response =
            room->ops->host->call_node(room->ops->data, node, "GET", path, parameters, NULL);

        json_object_set_member(room->listings, path,
                               response != NULL ? response : q_json_node_null());
    }
    JsonArray *rows = q_json_rows(json_object_get_member(room->listings, path));
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "volid", ""), volid) == 0) {
            StorageVolume volume = { .format = (char *)q_json_string(row, "format", "raw"),
                                     .parent = (char *)q_json_string(row, "parent", NULL),
                                     .size_bytes = (uint64_t)q_json_int(row, "size", 0),
                                     .used_bytes = (uint64_t)q_json_int(row, "used", 0) };
            return replica_bytes(room, volid, &volume);
        }
    }
    return 0;
}

/* Returns: the bytes that the first transfer of @job has yet to write to @storage */
static int64_t
outstanding_bytes(const Room *room, const ReplicationJob *job, const char *storage)
{
    g_autofree char *source = guest_find_node(room->ops->cfs, job->vmid, NULL);
    g_autoptr(GuestFile) file = source != NULL && ha_world_online(room->query->world, source)
                                    ? guest_file_read(room->ops->cfs, source, job->vmid, NULL)
                                    : NULL;
    g_autoptr(GPtrArray) volids =
        file != NULL ? replication_volumes(room->set, file->config, job->vmid, false, NULL) : NULL;
    int64_t bytes = 0;

    for (guint i = 0; volids != NULL && i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        g_autofree char *id = storage_of(volid);

        if (strcmp(id, storage) == 0) {
            int64_t left =
                listed_bytes(room, source, volid) - listed_bytes(room, job->target, volid);
            bytes += MAX(left, 0);
        }
    }
    return bytes;
}

static uint64_t
reserved_bytes(const Room *room, const GuestNode *node, const char *storage)
{
    int64_t bytes = 0;

    for (guint i = 0; i < room->query->jobs->len; i++) {
        const ReplicationJob *job = room->query->jobs->pdata[i];
        GuestReplica replica;

        if (job->vmid != room->query->vmid && !job->disabled && job->remove_job == NULL
            && strcmp(job->target, node->name) == 0
            && !guest_node_replica(node, job->vmid, &replica)) {
            bytes += outstanding_bytes(room, job, storage);
        }
    }
    return (uint64_t)bytes;
}

/* (transfer full) (nullable) */
static char *
why_no_room(const Room *room, const GuestNode *node, const char *storage, uint64_t bytes)
{
    uint64_t reserved = reserved_bytes(room, node, storage); /* first: those transfers continue */
    g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%s/status", node->name, storage);
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) response =
        room->ops->host->call_node(room->ops->data, node->name, "GET", path, NULL, &error);

    if (response == NULL) {
        return g_strdup_printf("cannot check storage '%s': %s", storage, error->message);
    }
    JsonObject *status = JSON_NODE_HOLDS_OBJECT(response) ? json_node_get_object(response) : NULL;
    if (status == NULL || !q_json_bool(status, "active", false)) {
        return g_strdup_printf("storage '%s' is not active", storage);
    }
    uint64_t free_bytes = (uint64_t)q_json_int(status, "avail", 0);
    free_bytes -=
        MIN(free_bytes, reserved + q_space_reserve_bytes((uint64_t)q_json_int(status, "total", 0)));
    if (bytes <= free_bytes) {
        return NULL;
    }
    g_autofree char *needed = g_format_size_full(bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *left = g_format_size_full(free_bytes, G_FORMAT_SIZE_IEC_UNITS);
    return g_strdup_printf("storage '%s' has room for %s%s, and the replica needs %s", storage,
                           left, reserved > 0 ? " after the first transfers of other jobs" : "",
                           needed);
}

/* (nullable). Just after a migration, the job has yet to be reversed. */
static const ReplicationJob *
own_job(const Room *room, const char *node)
{
    for (guint i = 0; i < room->query->jobs->len; i++) {
        const ReplicationJob *job = room->query->jobs->pdata[i];
        const char *target = replication_job_peer(job, room->ops->node);

        if (job->vmid == room->query->vmid && g_strcmp0(target, node) == 0) {
            return job;
        }
    }
    return NULL;
}

/* A stream that is being received uses space before its volume is listed. */
static bool
is_transferring(const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };

    replication_read_state(job->id, &state);
    return state.fail_count == 0 && replication_is_running(&state);
}

/* Returns: (transfer full): storage ID -> the bytes that the VM's replica still needs on @node */
static JsonObject *
missing_bytes(const Room *room, const GuestNode *node)
{
    const ReplicationJob *job = own_job(room, node->name);
    JsonObject *missing = json_object_new();
    GuestReplica replica;

    if (job != NULL && is_transferring(job)) {
        return missing;
    }
    bool has_replica = job != NULL && guest_node_replica(node, job->vmid, &replica);
    g_autoptr(GList) volids = json_object_get_members(room->sizes);
    for (GList *volid = volids; volid != NULL; volid = volid->next) {
        g_autofree char *tag = guest_replica_tag(volid->data);
        g_autofree char *id = storage_of(volid->data);

        if (!has_replica || !guest_replica_has(&replica, tag)) {
            int64_t left = q_json_int(room->sizes, volid->data, 0)
                           - (job != NULL ? listed_bytes(room, node->name, volid->data) : 0);
            json_object_set_int_member(missing, id, q_json_int(missing, id, 0) + MAX(left, 0));
        }
    }
    return missing;
}

static void
check_node(const Room *room, const GuestNode *node)
{
    g_autoptr(JsonObject) missing = missing_bytes(room, node);
    g_autoptr(GList) ids = json_object_get_members(missing);

    for (GList *id = ids; id != NULL; id = id->next) {
        char *why = why_no_room(room, node, id->data, (uint64_t)q_json_int(missing, id->data, 0));

        if (why != NULL) {
            g_hash_table_replace(room->query->no_room, node->name, why);
        }
    }
}

bool
protect_room_check(Ops *ops, StorageSet *set, const GuestFile *file, const ProtectQuery *query,
                   GError **error)
{
    g_autoptr(GPtrArray) volids =
        replication_present_volumes(set, file->config, file->vmid, false, error);
    g_autoptr(JsonObject) sizes = json_object_new();
    g_autoptr(JsonObject) listings = json_object_new();
    Room room = { ops, set, query, sizes, listings };

    if (volids == NULL) {
        return false;
    }
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        g_autoptr(StorageVolume) volume = storage_volume_stat(set, volid, error);

        if (volume == NULL) {
            return false;
        }
        json_object_set_int_member(sizes, volid, replica_bytes(&room, volid, volume));
    }
    for (guint i = 0; i < query->nodes->len; i++) {
        const GuestNode *node = query->nodes->pdata[i];

        if (strcmp(node->name, ops->node) != 0 && ha_world_online(query->world, node->name)) {
            check_node(&room, node);
        }
    }
    return true;
}
