#include <string.h>
#include "api/bandwidth.h"
#include "api/bind.h"
#include "api/cluster/options.h"
#include "api/ha/ha_priv.h"
#include "api/migrate_wish.h"
#include "api/qemu/qemu_priv.h"
#include "api/stream_network.h"
#include "base/property_string.h"
#include "guest/core/volumes.h"
#include "guest/hardware.h"
#include "guest/migrate/migrate.h"
#include "replication/files.h"
#include "replication/move.h"
#include "replication/volumes.h"
#include "storage/state.h"
#include "sys/clock.h"

/* Moving a guest to another node: the task, and the look before it. */

typedef struct {
    char *node;
    uint32_t vmid;
    char *target;
    bool online;
    bool with_local_disks, with_conntrack_state;
    char *targetstorage;
    int64_t bwlimit;
    char *migration_type;
    char *migration_network;
    bool force;
    bool postcopy;
    bool dry_run;
} MigrateArgs;

/* ------------------------------------------------------------------ the other node */

typedef struct {
    ApiCall *call;
    const char *target;
    uint32_t vmid;
} Asker;

/* A node of an older version looks at what it knows of. But it must not receive a guest without
 * what it cannot be told: that would be another guest. */
static JsonObject *
ask_target(bool begin, JsonObject *parameters, gpointer data, GError **error)
{
    const Asker *asker = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/incoming", asker->target, asker->vmid);
    g_autoptr(GError) failed = NULL;
    g_autoptr(JsonNode) answer = api_as_node(asker->call, asker->target, begin ? API_POST : API_GET,
                                             path, parameters, &failed);
    const char *unknown = answer == NULL ? api_unknown_parameter(failed) : NULL;

    if (unknown != NULL && !begin && json_object_has_member(parameters, unknown)) {
        json_object_remove_member(parameters, unknown);
        return ask_target(false, parameters, data, error);
    }
    if (unknown != NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "node '%s' runs an older version, which does not know '%s': upgrade it first",
                    asker->target, unknown);
        return NULL;
    }
    if (answer == NULL) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return NULL;
    }
    return JSON_NODE_HOLDS_OBJECT(answer) ? json_object_ref(json_node_get_object(answer))
                                          : json_object_new();
}

static GIOStream *
open_tunnel(const char *path, gpointer data, GError **error)
{
    const Asker *asker = data;

    return stream_open(asker->target, NULL, path, asker->call, error);
}

char *
qemu_node_address(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;

    return member != NULL ? g_strdup(q_json_string(member, "ip", NULL)) : NULL;
}

/* (transfer full) (element-type utf8): ids of the storages whose disks are copied */
static GPtrArray *
copied_storages(CfsClient *cfs, uint32_t vmid)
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

int64_t
qemu_migration_limit(ApiCall *call, CfsClient *cfs, uint32_t vmid, int64_t asked)
{
    g_autoptr(GPtrArray) storages = copied_storages(cfs, vmid);

    return api_bandwidth(call, "migration", storages, asked);
}

static bool
allows_postcopy(CfsClient *cfs)
{
    g_autoptr(JsonObject) options = api_cluster_options(cfs, NULL);
    JsonObject *migration = options != NULL ? q_json_object(options, "migration") : NULL;

    return migration != NULL && q_json_bool(migration, "postcopy", false);
}

/* Warnings are counted by how their lines begin. */
static void
say_stamped(const char *line, gpointer call)
{
    if (g_str_has_prefix(line, "WARN")) {
        api_say(line, call);
    } else {
        migrate_stamp(&(GuestCall){ .say = api_say, .data = call }, "%s", line);
    }
}

bool
qemu_migrate_guest(ApiCall *call, const GuestCall *guest, const char *target, bool online,
                   bool force, int64_t bwlimit, const char *network, const char *targetstorage,
                   bool postcopy, GError **error)
{
    g_autoptr(GCancellable) cancel = g_cancellable_new();
    Asker asker = { call, target, guest->vmid };
    int64_t kib_s = qemu_migration_limit(call, guest->cfs, guest->vmid, bwlimit);
    g_autofree char *address = qemu_node_address(guest->cfs, target);
    g_autofree char *fallback = network == NULL ? stream_network(guest->cfs, "migration") : NULL;
    GuestPace pace = { .cfs = guest->cfs, .shared = bwlimit < 0 };
    GuestMigrate job = {
        .call = *guest,
        .target = target,
        .address = address,
        .online = online,
        .force = force,
        .postcopy = postcopy || allows_postcopy(guest->cfs),
        .bwlimit_kib_s = kib_s,
        .pace = &pace,
        .network = network != NULL ? network : fallback,
        .targetstorage = targetstorage,
        .cancel = cancel,
        .ask = ask_target,
        .ask_data = &asker,
        .open = open_tunnel,
    };
    ReplicationRun run = { .cfs = guest->cfs,
                           .open = stream_open,
                           .network = job.network,
                           .data = call,
                           .say = say_stamped,
                           .pace = &pace,
                           .cancel = cancel };
    g_autoptr(GError) failed = NULL;
    ReplicationMove *move =
        replication_move_new(&run, guest->vmid, target, targetstorage, kib_s, &failed);

    if (failed != NULL) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return false;
    }
    job.copy_disks = move != NULL ? replication_move_copy : NULL;
    job.copy_data = move;
    job.volumes = move != NULL ? replication_move_names(move) : NULL;
    bool moved = guest_migrate(&job, &failed);
    if (move != NULL) {
        /* Not known: whoever it belongs to needs its disks. */
        bool unknown = g_error_matches(failed, Q_ERROR, Q_ERROR_UNKNOWN);
        replication_move_end(move, moved, unknown);
    }
    if (!moved) {
        g_propagate_error(error, g_steal_pointer(&failed));
    }
    return moved;
}

/* ------------------------------------------------------------------ the look before */

/* Who has a copy on one node and names another has mostly made a slip, which costs a full copy. */
static bool
check_replicated(CfsClient *cfs, uint32_t vmid, const char *target, GError **error)
{
    g_autoptr(GPtrArray) jobs = guest_running(vmid) ? replication_read_jobs(cfs, NULL) : NULL;
    bool replicated = false, there = false;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == vmid && job->remove_job == NULL) {
            replicated = true;
            there = there || strcmp(job->target, target) == 0;
        }
    }
    return !replicated || there
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "Cannot live-migrate replicated VM to node '%s' - not a replication "
                          "target. Use 'force' to override.",
                          target);
}

#define HA_KEEPS_STORAGES                                                                          \
    "a guest under HA keeps its storages when it moves; move its disks afterwards: qm disk move"

static bool
changes_storages(const char *pairs)
{
    return pairs != NULL && strcmp(pairs, "1") != 0;
}

typedef struct {
    ApiCall *call;
    CfsClient *cfs;
    StorageSet *set;
    const GuestFile *file;
    const char *pairs, *network;
    bool force, managed;
    const GuestHardware *hardware; /* empty if it does not run, or QEMU is too busy to say */
} Look;

/* What speaks against @target, as far as this node knows. */
static GPtrArray *
reasons_here(const Look *look, const char *target)
{
    const GuestFile *file = look->file;
    bool running = guest_running(file->vmid);
    g_autoptr(JsonObject) states = storage_states_read(look->cfs, target);
    g_autoptr(GError) locked = NULL, replicated = NULL;
    GPtrArray *reasons = guest_migrate_obstacles(look->set, file->config, look->call->node, target,
                                                 look->pairs, running, look->force && !running);

    guest_migrate_volume_obstacles(look->set, file, target, look->pairs, states, reasons);
    guest_migrate_mapping_obstacles(look->cfs, file->config, target, reasons);
    /* That opens the images, and would say again much of what has been said. */
    char *copying = reasons->len == 0
                        ? replication_move_obstacle(look->cfs, file->vmid, target, look->pairs)
                        : NULL;
    if (copying != NULL) {
        g_ptr_array_add(reasons, copying);
    }
    if (!guest_file_check_lock(file, false, &locked)) {
        g_ptr_array_add(reasons, g_strdup(locked->message));
    }
    if (!look->force && !look->managed
        && !check_replicated(look->cfs, file->vmid, target, &replicated)) {
        g_ptr_array_add(reasons, g_strdup(replicated->message));
    }
    if (look->managed) {
        g_autofree char *sid = g_strdup_printf("vm:%u", file->vmid);
        ha_move_obstacles(look->call, look->cfs, sid, target, reasons);
    }
    if (look->managed && changes_storages(look->pairs)) {
        g_ptr_array_add(reasons, g_strdup(HA_KEEPS_STORAGES));
    }
    return reasons;
}

/* Of a stopped guest on shared storage nothing goes by it. */
static void
check_network(const Look *look, const char *target, GPtrArray *reasons)
{
    g_autoptr(GPtrArray) copied = copied_storages(look->cfs, look->file->vmid);
    g_autoptr(GError) failed = NULL;

    if (look->network == NULL || (!guest_running(look->file->vmid) && copied->len == 0)) {
        return;
    }
    g_autofree char *address = stream_address_there(look->call, target, look->network, &failed);
    if (failed != NULL) {
        g_ptr_array_add(reasons, g_strdup(failed->message));
    }
}

/* Everything that speaks against @target, from here and from there. */
static GPtrArray *
find_reasons(const Look *look, const char *target, GHashTable *online)
{
    GPtrArray *reasons = reasons_here(look, target);
    Asker asker = { look->call, target, look->file->vmid };
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) failed = NULL;

    if (!g_hash_table_contains(online, target)) {
        g_ptr_array_add(reasons, g_strdup("the node is offline"));
        return reasons;
    }
    json_object_set_string_member(parameters, "source", look->call->node);
    if (look->hardware->machine != NULL) {
        json_object_set_string_member(parameters, "machine", look->hardware->machine);
        json_object_set_boolean_member(parameters, "kvm", look->hardware->kvm);
    }
    if (look->hardware->nets_mtu != NULL) {
        json_object_set_string_member(parameters, "nets-host-mtu", look->hardware->nets_mtu);
    }
    g_autoptr(JsonObject) answer = ask_target(false, parameters, &asker, &failed);
    JsonArray *rows = answer != NULL ? q_json_array(answer, "reasons") : NULL;
    if (answer == NULL) {
        g_ptr_array_add(reasons, g_strdup(failed->message));
        return reasons;
    }
    check_network(look, target, reasons);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        g_ptr_array_add(reasons, g_strdup(json_array_get_string_element(rows, i)));
    }
    return reasons;
}

bool
qemu_look_at_nodes(ApiCall *call, const GuestFile *file, const char *only, const char *pairs,
                   const char *network, bool force, QemuNodeFunc each, gpointer data,
                   GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = set != NULL ? ha_cluster_nodes(call, cfs, &online, error) : NULL;
    g_auto(GuestHardware) hardware = { 0 };
    g_auto(GuestHa) ha = { 0 };

    if (nodes == NULL || !guest_ha_read(cfs, file->vmid, &ha, error)) {
        return false;
    }
    guest_hardware_read(file->vmid, guest_config_main(file->config), &hardware, NULL);
    g_autofree char *way = network != NULL ? g_strdup(network) : stream_network(cfs, "migration");
    Look look = { call, cfs, set, file, pairs, way, force, ha.managed, &hardware };
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        if (strcmp(node, call->node) != 0 && (only == NULL || strcmp(node, only) == 0)) {
            g_autoptr(GPtrArray) reasons = find_reasons(&look, node, online);
            each(node, reasons, data);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the task */

static const ApiParam migrate_params[] = {
    QEMU_PARAM_NODE(MigrateArgs),
    QEMU_PARAM_VMID(MigrateArgs),
    API_PARAM(MigrateArgs, target, API_NODE, .doc = "Node to move it to."),
    API_PARAM(MigrateArgs, online, API_BOOLEAN, .optional = true,
              .doc = "Move it while it runs; needed if it does."),
    API_PARAM(MigrateArgs, with_local_disks, API_BOOLEAN, API_NAME("with-local-disks"),
              .optional = true, .doc = "Copy disks that the target does not share."),
    API_PARAM(MigrateArgs, with_conntrack_state, API_BOOLEAN, API_NAME("with-conntrack-state"),
              .optional = true, .def = "0",
              .doc = "Nothing to do: no firewall keeps track of a guest's connections."),
    API_PARAM(MigrateArgs, targetstorage, API_STRING, .optional = true,
              .format = "storage-pair-list",
              .doc = "Where copied disks go: one storage for all, or "
                     "HERE:THERE for each; 1: the same as here."),
    API_PARAM(MigrateArgs, bwlimit, API_KIB_S, .optional = true, API_MIN(0),
              .doc =
                  "Bandwidth limit; 0: none. Without it what is set for the cluster or a storage."),
    API_PARAM(MigrateArgs, migration_type, API_ENUM, .optional = true,
              API_VALUES("secure", "insecure"), .doc = "Taken, and without effect: always TLS."),
    API_PARAM(MigrateArgs, migration_network, API_STRING, .optional = true, .format = "CIDR",
              .doc = "Network for the stream."),
    API_PARAM(MigrateArgs, force, API_BOOLEAN, .optional = true,
              .doc = "Move in spite of local devices, or past the targets of its replication "
                     "(root@pam only)."),
    API_PARAM(MigrateArgs, postcopy, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "If the guest writes faster than the link carries, let it go ahead of its "
                     "memory: should a node or the network fail before that has come, the guest "
                     "has to be started again."),
    API_PARAM(MigrateArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only say, for every node, whether the guest can go there, and why not."),
    { 0 },
};

bool
qemu_check_target(ApiCall *call, const char *target, bool is_online, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(call, cfs, &online, error) : NULL;

    if (nodes == NULL) {
        return false;
    }
    if (!g_ptr_array_find_with_equal_func(nodes, target, g_str_equal, NULL)) {
        return api_blame(error, "target", "no such cluster node '%s'", target);
    }
    return !is_online || g_hash_table_contains(online, target)
           || api_blame(error, "target", "node '%s' is offline", target);
}

/* Disks are made there in the caller's name. @here: (nullable): NULL: whatever has no pair */
static bool
check_pair(ApiCall *call, StorageSet *set, const char *here, const char *there, GError **error)
{
    g_autofree char *path = g_strdup_printf("/storage/%s", there);
    g_autoptr(GError) unknown = NULL;

    if ((here != NULL && storage_set_section(set, here, &unknown) == NULL)
        || storage_set_section(set, there, &unknown) == NULL) {
        return api_blame(error, "targetstorage", "%s", unknown->message);
    }
    return api_may(call, path, "Datastore.AllocateSpace")
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed (%s, Datastore.AllocateSpace)", path);
}

/* A slip must not send disks elsewhere than was meant: each storage has one place to go. */
static bool
check_storages(ApiCall *call, CfsClient *cfs, const char *pairs, GError **error)
{
    g_auto(GStrv) list = g_strsplit_set(pairs != NULL ? pairs : "", ",; ", -1);
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);

    for (char **item = list; set != NULL && *item != NULL && strcmp(pairs, "1") != 0; item++) {
        const char *colon = strchr(*item, ':');
        g_autofree char *here = colon != NULL ? g_strndup(*item, colon - *item) : NULL;

        if (**item == '\0') {
            continue;
        }
        if (!check_pair(call, set, here, colon != NULL ? colon + 1 : *item, error)) {
            return false;
        }
        if (!g_hash_table_add(seen, g_strdup(here != NULL ? here : ""))) {
            return api_blame(error, "targetstorage", "two places for %s%s",
                             here != NULL ? "the disks of " : "all disks",
                             here != NULL ? here : "");
        }
    }
    return set != NULL;
}

static bool
migrate_prepare(ApiCall *call, const void *data, GError **error)
{
    const MigrateArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_auto(GuestHa) ha = { 0 };

    if (cfs == NULL || !qemu_check_exists(call, args->vmid, error)
        || !guest_ha_read(cfs, args->vmid, &ha, error)) {
        return false;
    }
    if (!api_is_root(call) && (args->force || args->migration_network != NULL)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "only root may use 'force' and 'migration_network'");
    }
    if (!check_storages(call, cfs, args->targetstorage, error)) {
        return false;
    }
    if (args->dry_run) {
        return true;
    }
    if (strcmp(args->target, call->node) == 0) {
        return api_blame(error, "target", "target is local node.");
    }
    if (!qemu_check_target(call, args->target, true, error)) {
        return false;
    }
    if (!ha.managed && guest_running(args->vmid) && !args->online) {
        return q_set_error(error, Q_ERROR_INVALID, "can't migrate running VM without --online");
    }
    if (ha.managed && changes_storages(args->targetstorage)) {
        return api_blame(error, "targetstorage", HA_KEEPS_STORAGES);
    }
    if (ha.managed) {
        api_set_task(call, "hamigrate", NULL);
    }
    return ha.managed || args->force || check_replicated(cfs, args->vmid, args->target, error);
}

static void
say_verdict(const char *node, GPtrArray *reasons, gpointer data)
{
    ApiCall *call = data;

    if (reasons->len == 0) {
        api_log(call, "%s: can go there", node);
    }
    for (guint i = 0; i < reasons->len; i++) {
        api_log(call, "%s: no: %s", node, (char *)reasons->pdata[i]);
    }
}

/* ------------------------------------------------------------------ under HA */

#define HA_POLL_MS 200
#define HA_NOTICED_MS 30000 /* until the master has read its queue */

/* State and node of the service as the master has it. */
static bool
service_status(CfsClient *cfs, uint32_t vmid, char **state, char **node)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    g_autoptr(JsonObject) status = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *services = status != NULL ? q_json_object(status, "service_status") : NULL;
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    JsonObject *service = services != NULL ? q_json_object(services, sid) : NULL;

    *state = g_strdup(service != NULL ? q_json_string(service, "state", "") : "");
    *node = g_strdup(service != NULL ? q_json_string(service, "node", "") : "");
    return service != NULL;
}

/* The request is one line in a queue; what becomes of it is seen in the master's status. */
static bool
follow_service(ApiCall *call, CfsClient *cfs, const MigrateArgs *args, GError **error)
{
    int64_t noticed_by_ms = q_clock_mono_ms() + HA_NOTICED_MS;
    bool moving = false;

    for (;;) {
        g_autofree char *state = NULL;
        g_autofree char *node = NULL;
        bool known = service_status(cfs, args->vmid, &state, &node);

        if (known && strcmp(node, args->target) == 0
            && q_is_word_of("started request_start stopped request_stop", state)) {
            api_log(call, "VM %u is on node '%s'", args->vmid, args->target);
            return true;
        }
        bool now = strcmp(state, "migrate") == 0 || strcmp(state, "relocate") == 0;
        if (moving && !now && known) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "VM %u is still on node '%s' (%s): see the log of task qmigrate "
                               "there",
                               args->vmid, node, state);
        }
        moving = moving || now;
        if (!moving && q_clock_mono_ms() > noticed_by_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the HA manager has not moved VM %u: see ha-manager explain vm:%u",
                               args->vmid, args->vmid);
        }
        g_usleep(HA_POLL_MS * 1000);
    }
}

static bool
request_ha(ApiCall *call, CfsClient *cfs, const MigrateArgs *args, GError **error)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", args->vmid);
    /* The limit by the caller's rights: the manager's task has all. */
    MigrateWish wish = {
        .bwlimit_kib_s = api_given(call, "bwlimit")
                             ? qemu_migration_limit(call, cfs, args->vmid, args->bwlimit)
                             : -1,
        .network = args->migration_network,
        .postcopy = args->postcopy,
    };

    if (!migrate_wish_leave(args->vmid, args->target, &wish, error)) {
        return false;
    }
    api_log(call, "Requesting HA migration for VM %u to node %s", args->vmid, args->target);
    g_autoptr(JsonObject) answer = ha_request_move(call, cfs, "migrate", sid, args->target, error);
    JsonArray *blocking = answer != NULL ? q_json_array(answer, "blocking-resources") : NULL;
    if (blocking != NULL) {
        JsonObject *first = json_array_get_object_element(blocking, 0);
        g_autofree char *why = ha_apart_text(sid, q_json_string(first, "sid", ""), args->target);
        return q_set_error(error, Q_ERROR_CONFLICT, "%s", why);
    }
    return answer != NULL && follow_service(call, cfs, args, error);
}

static bool
migrate(ApiCall *call, const MigrateArgs *args, GError **error)
{
    g_auto(GuestHa) ha = { 0 };
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)
        || !guest_ha_read(guest.cfs, args->vmid, &ha, error)) {
        return false;
    }
    if (args->dry_run) {
        g_autoptr(GuestFile) file = guest_file_read(guest.cfs, NULL, args->vmid, error);
        return file != NULL
               && qemu_look_at_nodes(call, file, NULL, args->targetstorage, args->migration_network,
                                     args->force, say_verdict, call, error);
    }
    if (g_strcmp0(args->migration_type, "insecure") == 0) {
        api_log(call, "migration_type insecure: migration streams are always encrypted");
    }
    if (ha.managed) {
        return request_ha(call, guest.cfs, args, error);
    }
    return qemu_migrate_guest(call, &guest, args->target, args->online, args->force,
                              api_given(call, "bwlimit") ? args->bwlimit : -1,
                              args->migration_network, args->targetstorage, args->postcopy, error);
}

static JsonNode *
migrate_run(ApiCall *call, const void *data, GError **error)
{
    return migrate(call, data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_migrate = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/migrate",
    .doc = "Move a guest to another node, live if it runs.",
    .params = migrate_params,
    .returns = API_UPID,
    .task = "qmigrate",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Migrate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = migrate_prepare,
    .run = migrate_run,
};
