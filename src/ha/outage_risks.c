#include "ha/outage_risks.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/process.h"
#include "ha/suspend/blocks.h"
#include "ha/suspend/write_paths.h"
#include "ha/world/commit.h"
#include "sys/clock.h"

#define RISKS_KEY "ha-outage-risks"

enum {
    POLL_MS = 5000,
    RESCAN_MS = 60000, /* for disks that are added to a running VM */
    RISKS_MAX = 150,   /* keeps the status key below its size limit */
};

/* The last published scan. */
typedef struct {
    GBytes *vmids;
    int64_t until_ms;
} Scan;

/* Returns: (element-type uint32_t): the VMs that run under a lease */
static GArray *
guarded_vms(void)
{
    g_autoptr(GPtrArray) gates = gate_list(NULL);
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];

        if (gate->populated && cfs_generation_compare(gate->generation, GATE_UNGUARDED) != 0
            && guest_running(gate->vmid)) {
            g_array_append_val(vmids, gate->vmid);
        }
    }
    return vmids;
}

/* By the judgment of a suspension itself, for a VM that has drained and for one that has not. */
static void
add_risk(JsonArray *risks, uint32_t vmid, const WritePaths *paths, const char *host_obstacle)
{
    char start_id[] = "";
    HaSuspended vm = { .start_id = start_id };
    HaFrozen frozen = { .vm = &vm, .obstacle = paths->obstacle, .frozen = true, .stopped = true };

    write_paths_describe(paths, host_obstacle, &frozen);
    frozen.unsent = false;
    HaBlockKind block = vm.block;
    g_autofree char *always = ha_frozen_judge(&frozen);
    vm.block = block;
    frozen.stopped = false;
    g_autofree char *undrained = ha_frozen_judge(&frozen);
    if (undrained != NULL) {
        JsonObject *risk = json_object_new();

        json_object_set_int_member(risk, "vmid", vmid);
        json_object_set_boolean_member(risk, "certain", always != NULL);
        json_object_set_string_member(risk, "reason", always != NULL ? always : frozen.unblockable);
        json_array_add_object_element(risks, risk);
    }
    g_free(frozen.unblockable);
}

static char *
find_risks(CfsClient *cfs, const GArray *vmids)
{
    const char *node = cfs_client_node(cfs);
    g_autofree char *storages = cfs_read(cfs, "storage.cfg", NULL, NULL, NULL);
    g_autofree char *corosync = cfs_read(cfs, "corosync.conf", NULL, NULL, NULL);
    g_autoptr(StorageMap) map = storage_map_new(storages);
    g_autoptr(BlockExemptions) exemptions =
        block_exemptions_new(&(BlockSources){ .node = node, .corosync_conf = corosync });
    const char *host_obstacle = blocks_host_obstacle(exemptions);
    g_autoptr(GateSockets) sockets = gate_sockets_all(NULL);
    g_autoptr(JsonObject) report = json_object_new();
    JsonArray *risks = json_array_new();

    for (guint i = 0; i < vmids->len && json_array_get_length(risks) < RISKS_MAX; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *path = ha_guest_path(node, vmid);
        g_autofree char *config = cfs_read(cfs, path, NULL, NULL, NULL);
        g_autoptr(GArray) pids = gate_pids(vmid);
        g_autoptr(WritePaths) paths =
            write_paths_find(map, pids, config != NULL && storage_map_names_client(map, config));

        write_paths_add_sockets(paths, vmid, pids, sockets);
        add_risk(risks, vmid, paths, host_obstacle);
    }
    json_object_set_array_member(report, "vms", risks);
    return q_json_object_text(report, Q_JSON_COMPACT);
}

static bool
publish(JobRun *run, GError **error)
{
    Scan *scan = run->data;
    g_autoptr(GArray) vmids = guarded_vms();
    g_autoptr(GBytes) now = g_bytes_new(vmids->data, vmids->len * sizeof(uint32_t));

    if (!run->is_resumed && q_clock_mono_ms() < scan->until_ms && g_bytes_equal(now, scan->vmids)) {
        return true;
    }
    g_autofree char *text = find_risks(run->cfs, vmids);
    g_autofree char *before = cfs_status_get(run->cfs, NULL, RISKS_KEY, NULL);
    if (g_strcmp0(text, before) != 0 && !cfs_status_set(run->cfs, RISKS_KEY, text, error)) {
        return false;
    }
    g_bytes_unref(scan->vmids);
    *scan = (Scan){ g_steal_pointer(&now), q_clock_mono_ms() + RESCAN_MS };
    return true;
}

const JobRow outage_risks_job = {
    .name = "outage-risks",
    .action = "publish which VMs a network outage would kill",
    .run = publish,
    .interval_ms = POLL_MS,
    .deadline_ms = 5 * 60 * 1000,
    .data_bytes = sizeof(Scan),
};

JsonArray *
outage_risks_read(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, RISKS_KEY, NULL);
    g_autoptr(JsonObject) report = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonArray *vms = report != NULL ? q_json_array(report, "vms") : NULL;
    JsonArray *risks = json_array_new();

    for (guint i = 0; vms != NULL && i < json_array_get_length(vms); i++) {
        JsonNode *element = json_array_get_element(vms, i);

        if (JSON_NODE_HOLDS_OBJECT(element)) {
            json_object_set_string_member(json_node_get_object(element), "node", node);
            json_array_add_object_element(risks, json_node_dup_object(element));
        }
    }
    return risks;
}

char *
outage_risk_text(JsonObject *risk, const char *subject)
{
    return g_strdup_printf(
        "a network outage kills %s%s: %s", subject,
        q_json_bool(risk, "certain", false) ? "" : " if QEMU does not finish its writes in time",
        q_json_string(risk, "reason", ""));
}
