#include <string.h>
#include "api/bandwidth.h"
#include "api/files.h"
#include "api/ha/ha_priv.h"
#include "api/qemu/qemu_priv.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/datacenter.h"
#include "guest/power/confine.h"
#include "ops/ha/failback.h"
#include "ops/ha/migrate.h"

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
    double max_downtime;
    bool force;
    bool postcopy;
    bool dry_run;
} MigrateArgs;

int64_t
qemu_migration_limit(ApiCall *call, CfsClient *cfs, uint32_t vmid, int64_t asked)
{
    g_autoptr(GPtrArray) storages = vm_migrate_storages(cfs, vmid);

    return api_bandwidth(call, "migration", storages, asked);
}

/* ------------------------------------------------------------------ the task */

static const ApiParam migrate_params[] = {
    QEMU_PARAM_NODE(MigrateArgs),
    QEMU_PARAM_VMID(MigrateArgs),
    API_PARAM(MigrateArgs, target, API_NODE, .doc = "Target node."),
    API_PARAM(MigrateArgs, online, API_BOOLEAN, .optional = true,
              .doc = "Migrate live; required if the VM is running."),
    API_PARAM(MigrateArgs, with_local_disks, API_BOOLEAN, API_NAME("with-local-disks"),
              .optional = true, .doc = "Copy disks that the target does not share."),
    API_PARAM(MigrateArgs, with_conntrack_state, API_BOOLEAN, API_NAME("with-conntrack-state"),
              .optional = true, .def = "0",
              .doc = "Ignored: the firewall's connection states are always copied."),
    API_PARAM(MigrateArgs, targetstorage, API_STRING, .optional = true,
              .format = "storage-pair-list",
              .doc = "Target storage of local disks: one for all, SOURCE:TARGET for each, or 1 for "
                     "the same storage."),
    API_PARAM(MigrateArgs, bwlimit, API_KIB_S, .optional = true, API_MIN(0),
              .doc =
                  "Bandwidth limit; 0: none. By default the limit of the datacenter or storage."),
    API_PARAM(MigrateArgs, migration_type, API_ENUM, .optional = true,
              API_VALUES("secure", "insecure"),
              .doc = "insecure: send memory and disks unencrypted (root@pam only). By default the "
                     "type of the datacenter."),
    API_PARAM(MigrateArgs, max_downtime, API_NUMBER, API_NAME("max-downtime"), .optional = true,
              API_MIN(0.001), API_MAX(DATACENTER_DOWNTIME_MAX_S),
              .doc = "Seconds up to which the allowed downtime rises while the migration does not "
                     "converge. By default migration_max_downtime of the datacenter."),
    API_PARAM(MigrateArgs, migration_network, API_STRING, .optional = true, .format = "CIDR",
              .doc = "Network for the stream."),
    API_PARAM(MigrateArgs, force, API_BOOLEAN, .optional = true,
              .doc = "Migrate despite local devices, or to a node that is not a replication target "
                     "(root@pam only)."),
    API_PARAM(MigrateArgs, postcopy, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Switch to post-copy if the VM changes memory faster than the link transfers "
                     "it. If a node or the network then fails before all memory has arrived, the "
                     "VM must be restarted."),
    API_PARAM(MigrateArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Only report, for every node, whether the VM can migrate there, and why not."),
    { 0 },
};

bool
qemu_check_target(ApiCall *call, const char *target, bool is_online, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && ha_check_node(cfs, "target", target, is_online, error);
}

/* Disks are made there in the caller's name. @here: (nullable): NULL: whatever has no pair */
static bool
check_pair(ApiCall *call, StorageSet *set, const char *here, const char *there, GError **error)
{
    g_autoptr(GError) unknown = NULL;

    if ((here != NULL && storage_set_section(set, here, &unknown) == NULL)
        || storage_set_section(set, there, &unknown) == NULL) {
        return api_blame(error, "targetstorage", "%s", unknown->message);
    }
    return api_require(call, "Datastore.AllocateSpace", error, "/storage/%s", there);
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
            return api_blame(error, "targetstorage", "more than one target storage for %s%s",
                             here != NULL ? "the disks of " : "all disks",
                             here != NULL ? here : "");
        }
    }
    return set != NULL;
}

/* The target's QEMU would keep a capability for it. */
static bool
check_postcopy(ApiCall *call, const MigrateArgs *args, GError **error)
{
    if (!args->postcopy || api_is_root(call)) {
        return true;
    }
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    return file != NULL
           && (!guest_will_be_confined(api_cfs(call, NULL), args->vmid,
                                       guest_config_main(file->config))
               || q_set_error(error, Q_ERROR_DENIED,
                              "only root can reduce the confinement of a VM, as 'postcopy' does"));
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
    if (!check_postcopy(call, args, error)
        || !check_storages(call, cfs, args->targetstorage, error)) {
        return false;
    }
    if (args->dry_run) {
        return true;
    }
    if (strcmp(args->target, call->node) == 0) {
        return api_blame(error, "target", "target is local node.");
    }
    if (!qemu_check_target(call, args->target, true, error)
        || !cluster_version_check_peer(cfs, args->target, error)) {
        return false;
    }
    if (!ha.managed && guest_running(args->vmid) && !args->online) {
        return q_set_error(error, Q_ERROR_INVALID, "can't migrate running VM without --online");
    }
    if (ha.managed && vm_changes_storages(args->targetstorage)) {
        return api_blame(error, "targetstorage", HA_KEEPS_STORAGES);
    }
    if (ha.managed) {
        api_set_task(call, "hamigrate", NULL);
    }
    return ha.managed || args->force || vm_check_replicated(cfs, args->vmid, args->target, error);
}

typedef struct {
    ApiCall *call;
    HaFailbacks *failbacks;
} DryRun;

static void
say_verdict(const char *node, GPtrArray *reasons, gpointer data)
{
    const DryRun *run = data;
    ApiCall *call = run->call;

    if (reasons->len == 0) {
        g_autofree char *failback = ha_failbacks_text(run->failbacks, node);
        api_log(call, "%s: can go there%s%s", node, failback != NULL ? ", but " : "",
                failback != NULL ? failback : "");
    }
    for (guint i = 0; i < reasons->len; i++) {
        api_log(call, "%s: no: %s", node, (char *)reasons->pdata[i]);
    }
}

/* Earlier releases accepted "insecure" from every user, without effect, so it is not refused. */
static const char *
allowed_type(ApiCall *call, const char *type)
{
    if (g_strcmp0(type, "insecure") == 0 && !api_is_root(call)) {
        api_log(call, "only root may use migration_type insecure: the datacenter's type applies");
        return NULL;
    }
    return type;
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
        g_autofree char *sid = g_strdup_printf("vm:%u", args->vmid);
        g_autoptr(HaFailbacks) failbacks = ha.managed ? ha_failbacks_new(sid) : NULL;
        DryRun run = { call, failbacks };
        g_autoptr(GuestFile) file = guest_file_read(guest.cfs, NULL, args->vmid, error);
        return file != NULL
               && qemu_look_at_nodes(api_ops(call), file, NULL, args->targetstorage,
                                     args->migration_network, args->force, say_verdict, &run,
                                     error);
    }
    VmMigrate options = {
        .target = args->target,
        .online = args->online,
        .force = args->force,
        .postcopy = args->postcopy,
        .bwlimit_kib_s = api_given(call, "bwlimit")
                             ? qemu_migration_limit(call, guest.cfs, args->vmid, args->bwlimit)
                             : -1,
        .type = allowed_type(call, args->migration_type),
        .max_downtime_s = args->max_downtime,
        .network = args->migration_network,
        .targetstorage = args->targetstorage,
    };
    return ha.managed ? ha_migrate(api_ops(call), args->vmid, &options, error)
                      : vm_migrate(api_ops(call), &guest, &options, error);
}

static JsonNode *
migrate_run(ApiCall *call, const void *data, GError **error)
{
    return migrate(call, data, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_migrate = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/migrate",
    .doc = "Migrate a VM to another node, live if it is running.",
    .params = migrate_params,
    .returns = API_UPID,
    .task = "qmigrate",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Migrate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .evacuates = true,
    .prepare = migrate_prepare,
    .run = migrate_run,
};
