#include "ops/vm/migrate.h"
#include <string.h>
#include "cfs/client/cluster_version.h"
#include "cfs/client/datacenter.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/migrate/migrate.h"
#include "guest/operation/operation.h"
#include "ops/bandwidth.h"
#include "ops/stream_network.h"
#include "replication/migrate/move.h"
#include "replication/state/volumes.h"

JsonObject *
vm_migrate_ask(bool begin, JsonObject *parameters, gpointer data, GError **error)
{
    const VmMigratePeer *asker = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/incoming", asker->target, asker->vmid);
    CfsClient *cfs = ops_cfs(asker->ops, error);

    if (cfs == NULL || !cluster_version_check_peer(cfs, asker->target, error)) {
        return NULL;
    }
    g_autoptr(JsonNode) answer = asker->ops->host->call_node(
        asker->ops->data, asker->target, begin ? "POST" : "GET", path, parameters, error);
    if (answer == NULL) {
        return NULL;
    }
    return JSON_NODE_HOLDS_OBJECT(answer) ? json_object_ref(json_node_get_object(answer))
                                          : json_object_new();
}

static bool
send_connections(int index, const char *lines, gpointer data, GError **error)
{
    const VmMigratePeer *peer = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/incoming/connections", peer->target, peer->vmid);
    g_autoptr(JsonObject) parameters = json_object_new();

    json_object_set_int_member(parameters, "index", index);
    json_object_set_string_member(parameters, "entries", lines);
    g_autoptr(JsonNode) response =
        peer->ops->host->call_node(peer->ops->data, peer->target, "POST", path, parameters, error);
    return response != NULL;
}

static JsonObject *
send_bitmaps(JsonObject *parameters, gpointer data, GError **error)
{
    const VmMigratePeer *peer = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/incoming/bitmaps", peer->target, peer->vmid);
    g_autoptr(JsonNode) response =
        peer->ops->host->call_node(peer->ops->data, peer->target, "POST", path, parameters, error);

    if (response == NULL) {
        return NULL;
    }
    return JSON_NODE_HOLDS_OBJECT(response) ? json_node_dup_object(response) : json_object_new();
}

static GIOStream *
open_tunnel(const char *path, gpointer data, GError **error)
{
    const VmMigratePeer *asker = data;

    return stream_open(asker->target, NULL, path, asker->ops, error);
}

GPtrArray *
vm_migrate_storages(CfsClient *cfs, uint32_t vmid)
{
    GPtrArray *ids = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) volumes = file != NULL && set != NULL
                                       ? replication_volumes(set, file->config, vmid, true, NULL)
                                       : NULL;

    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        const char *volume = volumes->pdata[i];
        g_ptr_array_add(ids, g_strndup(volume, strcspn(volume, ":")));
    }
    return ids;
}

/* Warnings are counted by how their lines begin. */
static void
say_stamped(const char *line, gpointer ops)
{
    if (g_str_has_prefix(line, "WARN")) {
        ops_say(line, ops);
    } else {
        migrate_stamp(&(GuestCall){ .say = ops_say, .data = ops }, "%s", line);
    }
}

static char *
default_network(CfsClient *cfs, const char *target)
{
    char *configured = datacenter_network(cfs, "migration");

    return configured != NULL ? configured : stream_detour_network(cfs, target);
}

static bool
has_cluster_max_downtime(CfsClient *cfs)
{
    g_autofree char *given = datacenter_get(cfs, "migration_max_downtime");

    return given != NULL;
}

bool
vm_migrate(Ops *ops, const GuestCall *guest, const VmMigrate *options, GError **error)
{
    g_autoptr(Operation) operation = operation_begin(guest, OPERATION_MIGRATE, error);

    if (operation == NULL || !guest_check_no_cluster_shutdown("migrate", guest->vmid, error)) {
        return false;
    }
    const char *target = options->target, *network = options->network;
    int64_t bwlimit = options->bwlimit_kib_s;
    g_autoptr(GPtrArray) storages = vm_migrate_storages(guest->cfs, guest->vmid);
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    VmMigratePeer asker = { ops, target, guest->vmid };
    int64_t kib_s = bwlimit >= 0 ? bwlimit : bandwidth_limit(guest->cfs, "migration", storages);
    g_autofree char *address = cfs_node_address(guest->cfs, target);
    g_autofree char *fallback = network == NULL ? default_network(guest->cfs, target) : NULL;
    GuestPace pace = { .cfs = guest->cfs, .shared = bwlimit < 0 };
    bool is_unconfirmed = false;
    GuestMigrate job = {
        .call = *guest,
        .target = target,
        .address = address,
        .online = options->online,
        .force = options->force,
        .postcopy = options->postcopy || datacenter_postcopy(guest->cfs),
        .insecure = options->type != NULL ? strcmp(options->type, "insecure") == 0
                                          : datacenter_is_insecure(guest->cfs, "migration"),
        .max_downtime_s = options->max_downtime_s > 0 ? options->max_downtime_s
                                                      : datacenter_max_downtime_s(guest->cfs),
        .has_max_downtime = options->max_downtime_s > 0 || has_cluster_max_downtime(guest->cfs),
        .bwlimit_kib_s = kib_s,
        .pace = &pace,
        .network = network != NULL ? network : fallback,
        .targetstorage = options->targetstorage,
        .cancel = cancel,
        .ask = vm_migrate_ask,
        .ask_data = &asker,
        .open = open_tunnel,
        .send_connections = send_connections,
        .send_bitmaps = send_bitmaps,
        .is_unconfirmed = &is_unconfirmed,
    };
    ReplicationRun run = { .cfs = guest->cfs,
                           .open = job.insecure ? stream_open_insecure : stream_open,
                           .network = job.network,
                           .data = ops,
                           .say = say_stamped,
                           .pace = &pace,
                           .cancel = cancel };
    g_autoptr(GError) failed = NULL;
    ReplicationMove *move = replication_move_new(&run, guest->vmid, target, options->targetstorage,
                                                 kib_s, !job.postcopy, &failed);

    if (failed != NULL) {
        return q_propagate_error(error, &failed);
    }
    job.copy_disks = move != NULL ? replication_move_copy : NULL;
    job.limit_pause = replication_move_limit_pause;
    job.copy_data = move;
    job.volumes = move != NULL ? replication_move_names(move) : NULL;
    bool moved = guest_migrate(&job, &failed);
    g_clear_pointer(&operation, operation_end);
    if (move != NULL) {
        /* Not known: whoever it belongs to needs its disks. */
        bool unknown = !is_unconfirmed && g_error_matches(failed, Q_ERROR, Q_ERROR_UNKNOWN);
        replication_move_end(move, moved || is_unconfirmed, unknown);
    }
    if (!moved) {
        g_propagate_error(error, g_steal_pointer(&failed));
    }
    return moved;
}
