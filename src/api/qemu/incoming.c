#include <string.h>
#include "api/qemu/qemu_priv.h"
#include "cfs/client/queries.h"
#include "cluster/host_address.h"
#include "cfs/client/cluster_version.h"
#include "guest/config/host.h"
#include "guest/migrate/channels.h"
#include "guest/migrate/migrate.h"
#include "sys/local_address.h"

/* What the source of a live migration asks of its target: whether it can come, a task that waits
 * for it, and how that task is doing. For nodes among themselves. */

typedef struct {
    char *node;
    uint32_t vmid;
    char *id;
    char *source;
    char *machine;
    char *nets_mtu;
    char *cpu;
    bool kvm;
    bool paused;
    bool postcopy;
    bool insecure;
    int64_t channels;
    bool psk;
    bool padded;
    bool bitmaps;
    char *generation;
    char *migration_network;
    char *volumes;
} IncomingArgs;

#define PARAM_SOURCE                                                                               \
    API_PARAM(IncomingArgs, source, API_NODE, .optional = true, .doc = "Source node.")
#define PARAM_MACHINE                                                                              \
    API_PARAM(IncomingArgs, machine, API_STRING, .optional = true,                                 \
              .doc = "Machine type that it runs with.")
#define PARAM_KVM                                                                                  \
    API_PARAM(IncomingArgs, kvm, API_BOOLEAN, .optional = true, .def = "0",                        \
              .doc = "It runs with KVM.")
#define PARAM_NETS_MTU                                                                             \
    API_PARAM(IncomingArgs, nets_mtu, API_STRING, API_NAME("nets-host-mtu"), .optional = true,     \
              .doc = "The MTU announced to its NICs: net0=9000,net1=0.")

/* ------------------------------------------------------------------ the look */

static const ApiParam state_params[] = {
    QEMU_PARAM_NODE(IncomingArgs),
    QEMU_PARAM_VMID(IncomingArgs),
    PARAM_SOURCE,
    PARAM_MACHINE,
    PARAM_KVM,
    PARAM_NETS_MTU,
    { 0 },
};

/* The generation under which this node answers for guests; "0.0" if it does not now. */
static char *
own_generation(CfsClient *cfs)
{
    g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", cfs_client_node(cfs));
    g_autoptr(CfsLease) lease = cfs_lease_get(cfs, name, NULL);
    bool ours = lease != NULL && strcmp(lease->state, "held") == 0
                && strcmp(lease->node, cfs_client_node(cfs)) == 0
                && strcmp(lease->boot, cfs_client_boot(cfs)) == 0;

    return cfs_generation_text(ours ? lease->generation : (CfsGeneration){ 0, 0 });
}

static JsonArray *
reasons_json(CfsClient *cfs, const IncomingArgs *args)
{
    JsonArray *rows = json_array_new();
    g_autoptr(GuestFile) file =
        args->source != NULL ? guest_file_read(cfs, args->source, args->vmid, NULL) : NULL;

    if (file != NULL) {
        g_autoptr(GPtrArray) reasons =
            guest_migrate_obstacles_here(cfs, file, args->machine, args->nets_mtu, args->kvm);
        for (guint i = 0; i < reasons->len; i++) {
            json_array_add_string_element(rows, reasons->pdata[i]);
        }
    }
    return rows;
}

/* The source compares it with the CPU of its VM. */
static void
add_cpu_offer(JsonObject *answer, const IncomingArgs *args)
{
    g_autoptr(GError) error = NULL;

    if (args->machine == NULL || (args->kvm && !guest_host_kvm())) {
        return;
    }
    JsonObject *offer = guest_host_cpu_offer(args->kvm, &error);
    if (offer != NULL) {
        json_object_set_object_member(answer, "cpu-offer", offer);
    } else {
        json_array_add_string_element(q_json_array(answer, "reasons"), error->message);
    }
}

static JsonNode *
state_run(ApiCall *call, const void *data, GError **error)
{
    const IncomingArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL
        || (args->source != NULL && !cluster_version_check_peer(cfs, args->source, error))) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    g_autofree char *generation = own_generation(cfs);
    JsonObject *task = guest_incoming_state(args->vmid);
    json_object_set_string_member(answer, "boot", cfs_client_boot(cfs));
    json_object_set_string_member(answer, "generation", generation);
    /* Asked about itself: how its QEMU stands. Not else: a target's is busy with its task. */
    if (g_strcmp0(args->source, call->node) == 0) {
        json_object_set_object_member(answer, "outgoing", guest_outgoing_state(args->vmid));
    } else {
        json_object_set_array_member(answer, "reasons", reasons_json(cfs, args));
        add_cpu_offer(answer, args);
        json_object_set_int_member(answer, "channels", channels_of_this_node());
        /* A source of release 0.5.0 then uses a pre-shared key, as later ones always do. */
        json_object_set_boolean_member(answer, "confines", TRUE);
    }
    if (task != NULL) {
        json_object_set_object_member(answer, "task", task);
    }
    return q_json_node_object(answer);
}

const ApiMethod api_qemu_incoming_state = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/incoming",
    .doc = "Parameters for a migration to this node (internal).",
    .params = state_params,
    .returns = API_OBJECT,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = state_run,
};

/* ------------------------------------------------------------------ the task */

static const ApiParam incoming_params[] = {
    QEMU_PARAM_NODE(IncomingArgs),
    QEMU_PARAM_VMID(IncomingArgs),
    API_PARAM(IncomingArgs, id, API_STRING, .doc = "ID of the migration."),
    API_PARAM(IncomingArgs, source, API_NODE, .doc = "Source node."),
    API_PARAM(IncomingArgs, machine, API_STRING, .doc = "Machine type that it runs with."),
    PARAM_KVM,
    PARAM_NETS_MTU,
    API_PARAM(IncomingArgs, cpu, API_STRING, .optional = true, .max_length = 65536,
              .doc = "CPU that it runs with, as a value of QEMU's -cpu."),
    API_PARAM(IncomingArgs, generation, API_STRING,
              .doc = "Generation of this node's lease; 0.0 if the VM is not under HA."),
    API_PARAM(IncomingArgs, migration_network, API_STRING, .optional = true, .format = "CIDR",
              .doc = "Network for the stream."),
    API_PARAM(IncomingArgs, paused, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The VM is paused, and stays paused."),
    API_PARAM(IncomingArgs, postcopy, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Post-copy is allowed."),
    API_PARAM(IncomingArgs, channels, API_INTEGER, .optional = true, API_MIN(0),
              API_MAX(CHANNELS_MAX), .def = "0",
              .doc = "Number of parallel connections (multifd); 0: a single stream."),
    API_PARAM(IncomingArgs, insecure, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The single stream has no TLS."),
    API_PARAM(IncomingArgs, psk, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The TLS of the single stream uses a key for this migration alone."),
    API_PARAM(IncomingArgs, padded, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "It has 8 KiB more memory than configured."),
    API_PARAM(IncomingArgs, bitmaps, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The dirty bitmaps of its backups follow after the switchover."),
    API_PARAM(IncomingArgs, volumes, API_STRING, .optional = true, .max_length = 65536,
              .doc = "Volume names on this node: OLD=NEW OLD=NEW."),
    { 0 },
};

typedef struct {
    ApiCall *call;
    const IncomingArgs *args;
} Asker;

static GuestSourceState
ask_source(gpointer data)
{
    const Asker *asker = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/incoming", asker->args->source, asker->args->vmid);
    g_autoptr(JsonObject) parameters = q_json_with_string("source", asker->args->source);

    g_autoptr(JsonNode) answer =
        api_as_node(asker->call, asker->args->source, API_GET, path, parameters, NULL);
    JsonObject *object =
        answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    JsonObject *outgoing = object != NULL ? q_json_object(object, "outgoing") : NULL;

    if (outgoing == NULL) {
        return GUEST_SOURCE_UNKNOWN;
    }
    if (!q_json_bool(outgoing, "running", true) || q_json_bool(outgoing, "completed", false)) {
        return GUEST_SOURCE_OVER;
    }
    return q_json_bool(outgoing, "broken", false) ? GUEST_SOURCE_BROKEN : GUEST_SOURCE_SENDS;
}

/* corosync.conf may have a host name. Returns: (transfer full): "" outside a cluster */
static char *
cluster_address(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *listed = cfs_node_address(cfs, node);

    if (listed == NULL) {
        return g_strdup("");
    }
    return host_address_is_numeric(listed) ? g_steal_pointer(&listed)
                                           : host_address_of(listed, error);
}

static bool
receive(ApiCall *call, const IncomingArgs *args, GuestIncoming *incoming, GError **error)
{
    CfsClient *cfs = incoming->call.cfs;
    g_autofree char *address = args->migration_network != NULL
                                   ? q_local_address(args->migration_network, error)
                                   : cluster_address(cfs, call->node, error);

    if (address == NULL) {
        guest_incoming_refuse(incoming, error != NULL ? (*error)->message : "it has no address");
        return false;
    }
    incoming->address = address;
    return guest_incoming(incoming, error);
}

static JsonNode *
incoming_run(ApiCall *call, const void *data, GError **error)
{
    const IncomingArgs *args = data;
    Asker asker = { call, args };
    GuestIncoming incoming = {
        .id = args->id,
        .source = args->source,
        .machine = args->machine,
        .nets_mtu = args->nets_mtu,
        .cpu = args->cpu,
        .kvm = args->kvm,
        .paused = args->paused,
        .postcopy = args->postcopy,
        .channels = (int)args->channels,
        .insecure = args->insecure,
        .is_padded = args->padded,
        .bitmaps = args->bitmaps,
        .volumes = args->volumes,
        .ask_source = ask_source,
        .data = &asker,
    };

    if (!qemu_guest_call(call, args->vmid, &incoming.call, error)) {
        return NULL;
    }
    if (!cfs_generation_parse(args->generation, &incoming.call.generation)) {
        api_blame(error, "generation", "expected EPOCH.SEQUENCE");
        return NULL;
    }
    return receive(call, args, &incoming, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_incoming = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/incoming",
    .doc = "Prepare for an incoming migration (internal).",
    .params = incoming_params,
    .returns = API_UPID,
    .task = "qmincoming",
    .task_id = "vmid",
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = incoming_run,
};

/* ------------------------------------------------------------------ the firewall's state */

typedef struct {
    char *node;
    uint32_t vmid;
    int64_t index;
    char *entries;
} ConnectionsArgs;

static const ApiParam connections_params[] = {
    QEMU_PARAM_NODE(ConnectionsArgs),
    QEMU_PARAM_VMID(ConnectionsArgs),
    API_PARAM(ConnectionsArgs, index, API_INTEGER, API_MIN(0), API_MAX(31),
              .doc = "N of the NIC netN."),
    API_PARAM(ConnectionsArgs, entries, API_STRING, .max_length = 256 * 1024, .secret = true,
              .doc = "Conntrack entries, one a line."),
    { 0 },
};

static JsonNode *
connections_run(ApiCall *call, const void *data, GError **error)
{
    const ConnectionsArgs *args = data;

    return guest_incoming_connections(args->vmid, (int)args->index, args->entries, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_incoming_connections = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/incoming/connections",
    .doc = "Add the open connections of a migrating VM to this node's firewall (between nodes).",
    .params = connections_params,
    .returns = API_NULL,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = connections_run,
};
