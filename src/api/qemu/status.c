#include <net/if.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "api/qemu/qemu_priv.h"
#include "guest/confine/confinement.h"
#include "guest/core/drive.h"
#include "guest/core/pending.h"
#include "guest/operation/operation.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/qmp.h"
#include "stats/figures.h"
#include "sys/clock.h"
#include "sys/file.h"

#define QMP_MS 2000
#define LOAD_MS 50
#define LIST_MS 1000 /* then a list asks no further QEMU how it is */

/* ------------------------------------------------------------------ what both answers tell */

/* The number behind @key in /proc/@pid/@file; 0: there is none. */
static int64_t
process_counter(pid_t pid, const char *file, const char *key)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/%s", pid, file);
    g_autofree char *text = q_file_read(path, 65536, NULL, NULL);

    return text != NULL ? MAX(stats_counter(text, key), 0) : 0;
}

static int64_t
read_counter(const char *ifname, const char *name)
{
    g_autofree char *path = g_strdup_printf("/sys/class/net/%s/statistics/%s", ifname, name);
    g_autofree char *text = q_file_read(path, 64, NULL, NULL);

    return text != NULL ? g_ascii_strtoll(text, NULL, 10) : 0;
}

/* What the host sends to a port the guest receives. */
static void
add_traffic(JsonObject *object, uint32_t vmid)
{
    int64_t in = 0, out = 0;
    JsonObject *cards = json_object_new();

    for (int n = 0; n < 32; n++) {
        g_autofree char *ifname = g_strdup_printf("tap%ui%d", vmid, n);

        if (if_nametoindex(ifname) != 0) {
            int64_t received = read_counter(ifname, "tx_bytes");
            int64_t sent = read_counter(ifname, "rx_bytes");
            JsonObject *card = json_object_new();

            json_object_set_int_member(card, "netin", received);
            json_object_set_int_member(card, "netout", sent);
            json_object_set_object_member(cards, ifname, card);
            in += received;
            out += sent;
        }
    }
    json_object_set_int_member(object, "netin", in);
    json_object_set_int_member(object, "netout", out);
    json_object_set_object_member(object, "nics", cards);
}

/* Processor time of all threads so far, in ns. */
static int64_t
processor_ns(pid_t pid)
{
    clockid_t clock;
    struct timespec used = { 0 };

    return clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &used) == 0
               ? used.tv_sec * G_GINT64_CONSTANT(1000000000) + used.tv_nsec
               : 0;
}

static void
add_if_set(JsonObject *object, const GuestSection *section, const char *key)
{
    const char *value = guest_get(section, key);

    if (value != NULL) {
        json_object_set_string_member(object, key, value);
    }
}

/* How long its processes had to wait for what they needed, in percent of the last 10 s. */
static void
add_pressure(JsonObject *object, uint32_t vmid, bool running)
{
    static const char *const resources[] = { "cpu", "io", "memory" };
    static const char *const kinds[] = { "some", "full" };

    for (size_t i = 0; i < G_N_ELEMENTS(resources); i++) {
        g_autofree char *file = g_strdup_printf("%s.pressure", resources[i]);
        g_autofree char *text = running ? gate_read(vmid, file) : g_strdup("");

        for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
            g_autofree char *name = g_strdup_printf("pressure%s%s", resources[i], kinds[k]);
            json_object_set_double_member(object, name, MAX(stats_pressure(text, kinds[k]), 0));
        }
    }
}

static void
add_confinement(JsonObject *object, uint32_t vmid)
{
    g_autofree char *reason = NULL;
    ConfinementLevel level = confinement_status(vmid, &reason);

    json_object_set_string_member(object, "confinement", confinement_level_name(level));
    q_json_set_optional(object, "confinement-reason", reason);
}

static void
add_process(JsonObject *object, uint32_t vmid, pid_t pid, int64_t memory)
{
    int64_t resident = process_counter(pid, "status", "VmRSS") * 1024;

    json_object_set_int_member(object, "pid", pid);
    json_object_set_int_member(object, "mem", MIN(resident, memory));
    json_object_set_int_member(object, "memhost", resident);
    json_object_set_int_member(object, "diskread", process_counter(pid, "io", "read_bytes"));
    json_object_set_int_member(object, "diskwrite", process_counter(pid, "io", "write_bytes"));
    add_traffic(object, vmid);
    add_confinement(object, vmid);
}

/* Only a guest with a lower bound takes part in automatic ballooning. */
static void
add_bounds(JsonObject *object, const GuestSection *section)
{
    int64_t least = guest_get_int(section, "balloon", 0);

    if (least > 0) {
        json_object_set_int_member(object, "balloon_min", least * 1024 * 1024);
        json_object_set_int_member(object, "shares", guest_get_int(section, "shares", 1000));
    }
}

/* No more than the node has: a guest that asks for more would not start here. */
static int
count_cpus(const GuestSection *section)
{
    int cpus = guest_config_cpus(section);

    return guest_get(section, "vcpus") != NULL ? cpus : MIN(cpus, sysconf(_SC_NPROCESSORS_ONLN));
}

static JsonObject *
describe(uint32_t vmid, const GuestSection *section)
{
    JsonObject *object = json_object_new();
    g_autofree char *name = guest_config_name(section, vmid);
    int64_t memory = guest_config_memory_mib(section) * 1024 * 1024;
    GuestProcess process;
    bool running = guest_process(vmid, &process);

    json_object_set_int_member(object, "vmid", vmid);
    json_object_set_string_member(object, "name", name);
    json_object_set_string_member(object, "status", running ? "running" : "stopped");
    json_object_set_int_member(object, "cpus", count_cpus(section));
    json_object_set_int_member(object, "cpu", 0);
    json_object_set_int_member(object, "maxmem", memory);
    json_object_set_int_member(object, "mem", 0);
    json_object_set_int_member(object, "disk", 0);
    json_object_set_int_member(object, "maxdisk", guest_boot_disk_bytes(section));
    json_object_set_int_member(object, "uptime", running ? process.uptime_s : 0);
    json_object_set_int_member(object, "diskread", 0);
    json_object_set_int_member(object, "diskwrite", 0);
    json_object_set_int_member(object, "netin", 0);
    json_object_set_int_member(object, "netout", 0);
    if (running) {
        add_process(object, vmid, process.pid, memory);
    }
    add_pressure(object, vmid, running);
    add_bounds(object, section);
    add_if_set(object, section, "tags");
    add_if_set(object, section, "lock");
    if (guest_get_bool(section, "template", false)) {
        json_object_set_int_member(object, "template", 1);
    }
    if (guest_get(section, "serial0") != NULL) {
        json_object_set_int_member(object, "serial", 1);
    }
    return object;
}

/* @qmp: (nullable): QEMU does not run, or does not answer */
static void
add_qmp_status(JsonObject *object, Qmp *qmp)
{
    g_autoptr(JsonNode) answer =
        qmp != NULL ? qmp_command(qmp, "query-status", NULL, QMP_MS, NULL) : NULL;
    JsonObject *told =
        answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : object;

    json_object_set_string_member(object, "qmpstatus", q_json_string(told, "status", "unknown"));
    g_autofree char *suspension = qmp == NULL && json_object_has_member(object, "pid")
                                      ? guest_frozen_text((uint32_t)q_json_int(object, "vmid", 0))
                                      : NULL;
    if (suspension != NULL) {
        json_object_set_string_member(object, "qmpstatus", "ha-suspended");
        json_object_set_string_member(object, "suspension", suspension);
    }
}

/* Returns: (transfer full): the counters of each drive */
static JsonObject *
add_blocks(JsonObject *object, Qmp *qmp)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-blockstats", NULL, QMP_MS, NULL);
    JsonArray *rows =
        answer != NULL && JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;
    int64_t read = 0, written = 0;
    JsonObject *all = json_object_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonObject *stats = q_json_object(row, "stats");
        g_autofree char *id = g_path_get_basename(q_json_string(row, "qdev", ""));

        if (stats != NULL) {
            read += q_json_int(stats, "rd_bytes", 0);
            written += q_json_int(stats, "wr_bytes", 0);
            if (id[0] != '\0' && id[0] != '.') {
                /* "/machine/peripheral/scsi0/virtio-backend": the device's own name counts. */
                g_auto(GStrv) parts = g_strsplit(q_json_string(row, "qdev", ""), "/", -1);
                const char *name = g_strv_length(parts) > 3 ? parts[3] : id;
                json_object_set_object_member(all, name, json_object_ref(stats));
            }
        }
    }
    json_object_set_int_member(object, "diskread", read);
    json_object_set_int_member(object, "diskwrite", written);
    return all;
}

/* ------------------------------------------------------------------ list */

typedef struct {
    char *node;
    bool full;
} ListArgs;

static const ApiParam list_params[] = {
    API_PARAM(ListArgs, node, API_NODE, .doc = "Node whose VMs are listed."),
    API_PARAM(ListArgs, full, API_BOOLEAN, .optional = true,
              .doc = "Query each running VM for its full state."),
    { 0 },
};

/* clang-format off */
#define GUEST_COLUMNS \
    { "vmid", API_INTEGER, .doc = "VM id." }, \
    { "status", API_STRING, .doc = "running or stopped." }, \
    { "name", API_STRING, .optional = true, .doc = "Name." }, \
    { "cpus", API_NUMBER, .optional = true, .doc = "CPUs." }, \
    { "cpu", API_NUMBER, .optional = true, .doc = "CPU usage, 0 to 1." }, \
    { "maxmem", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Memory." }, \
    { "mem", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Memory in use." }, \
    { "memhost", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Host memory that it uses." }, \
    { "diskread", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Read from disks since its start." }, \
    { "diskwrite", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Written to disks since its start." }, \
    { "maxdisk", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Size of the first boot disk." }, \
    { "netin", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Received since its start." }, \
    { "netout", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Sent since its start." }, \
    { "pid", API_INTEGER, .optional = true, .doc = "Process id." }, \
    { "uptime", API_INTEGER, .optional = true, .renderer = "duration", .doc = "Uptime in seconds." }, \
    { "qmpstatus", API_STRING, .optional = true, .doc = "Run state according to QEMU." }, \
    { "suspension", API_STRING, .optional = true, .doc = "With qmpstatus ha-suspended: since when, and what happens next." }, \
    { "confinement", API_STRING, .optional = true, .doc = "Of a running VM: full, partial or none." }, \
    { "confinement-reason", API_STRING, .optional = true, .doc = "Why the confinement is not full." }, \
    { "serial", API_BOOLEAN, .optional = true, .doc = "Has a serial port." }, \
    { "template", API_BOOLEAN, .optional = true, .doc = "Is a template." }, \
    { "tags", API_STRING, .optional = true, .doc = "Tags." }, \
    { "lock", API_STRING, .optional = true, .doc = "Lock of the operation in progress." }, \
    { "pressurecpusome", API_NUMBER, .optional = true, .doc = "Percent of 10 s that a process waited for CPUs." }, \
    { "pressurecpufull", API_NUMBER, .optional = true, .doc = "Percent of 10 s that all processes waited for CPUs." }, \
    { "pressureiosome", API_NUMBER, .optional = true, .doc = "Percent of 10 s that a process waited for disks." }, \
    { "pressureiofull", API_NUMBER, .optional = true, .doc = "Percent of 10 s that all processes waited for disks." }, \
    { "pressurememorysome", API_NUMBER, .optional = true, .doc = "Percent of 10 s that a process waited for memory." }, \
    { "pressurememoryfull", API_NUMBER, .optional = true, .doc = "Percent of 10 s that all processes waited for memory." }

static const ApiColumn list_columns[] = { GUEST_COLUMNS, { 0 } };
static const ApiColumn status_columns[] = {
    GUEST_COLUMNS,
    { "agent", API_BOOLEAN, .optional = true, .doc = "The guest agent is enabled." },
    { "balloon", API_INTEGER, .optional = true, .renderer = "bytes", .doc = "Current balloon size." },
    { "ballooninfo", API_OBJECT, .optional = true, .doc = "Statistics of the balloon driver." },
    { "blockstat", API_OBJECT, .optional = true, .doc = "Counters of each drive." },
    { "ha", API_OBJECT, .doc = "Whether HA manages it, and the requested state." },
    { "running-machine", API_STRING, .optional = true, .doc = "Machine type that it was started as." },
    { "running-qemu", API_STRING, .optional = true, .doc = "Version of its QEMU." },
    { 0 },
};
/* clang-format on */

/* What quorate-schedd has last told of the guests of this node: vmid -> [cores in use, bytes]. */
static JsonObject *
read_usage(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, "node-usage", NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

static void
add_usual_load(JsonObject *row, JsonObject *usage, uint32_t vmid)
{
    g_autofree char *name = g_strdup_printf("%u", vmid);
    JsonObject *guests = usage != NULL ? q_json_object(usage, "guests") : NULL;
    JsonArray *pair = guests != NULL ? q_json_array(guests, name) : NULL;

    if (json_object_has_member(row, "pid") && pair != NULL && json_array_get_length(pair) > 0) {
        double cores = json_array_get_double_element(pair, 0);
        json_object_set_double_member(row, "cpu", cores / MAX(1, q_json_int(row, "cpus", 1)));
    }
}

static void
add_state(JsonObject *row, uint32_t vmid)
{
    g_autoptr(Qmp) qmp =
        json_object_has_member(row, "pid") ? qmp_connect(vmid, QMP_MS, NULL) : NULL;

    add_qmp_status(row, qmp);
    if (qmp != NULL) {
        json_object_unref(add_blocks(row, qmp));
    }
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const ListArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GArray) vmids = cfs != NULL ? guest_list(cfs, call->node, error) : NULL;
    if (vmids == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    g_autoptr(JsonObject) usage = read_usage(cfs, call->node);
    int64_t enough_ms = q_clock_mono_ms() + LIST_MS;

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *path = g_strdup_printf("/vms/%u", vmid);
        g_autoptr(GError) cause = NULL;
        g_autoptr(GuestFile) file =
            api_may(call, path, "VM.Audit") ? guest_file_read(cfs, NULL, vmid, &cause) : NULL;

        /* Clients take a VM that is not listed for deleted. */
        if (cause != NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            json_array_unref(rows);
            q_propagate_error(error, &cause);
            return NULL;
        }
        if (file != NULL) {
            JsonObject *row = describe(vmid, guest_config_main(file->config));
            add_usual_load(row, usage, vmid);
            if (args->full || q_clock_mono_ms() < enough_ms) {
                add_state(row, vmid);
            }
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

const ApiMethod api_qemu_list = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu",
    .doc = "VMs of a node.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = list_run,
};

/* ------------------------------------------------------------------ one guest */

typedef struct {
    char *node;
    uint32_t vmid;
} StatusArgs;

static const ApiParam status_params[] = { QEMU_PARAM_NODE(StatusArgs),
                                          QEMU_PARAM_VMID(StatusArgs),
                                          { 0 } };

static JsonNode *
qom_get(Qmp *qmp, const char *path, const char *property)
{
    JsonObject *ask = json_object_new();

    json_object_set_string_member(ask, "path", path);
    json_object_set_string_member(ask, "property", property);
    return qmp_command(qmp, "qom-get", ask, QMP_MS, NULL);
}

/* What the balloon driver in the guest tells; nothing yet, or no driver: what QEMU has stands for
 * it.
 */
static void
add_guest_memory(JsonObject *object, JsonObject *info, Qmp *qmp)
{
    static const struct {
        const char *told, *name;
    } names[] = {
        { "stat-total-memory", "total_mem" },         { "stat-free-memory", "free_mem" },
        { "stat-swap-in", "mem_swapped_in" },         { "stat-swap-out", "mem_swapped_out" },
        { "stat-major-faults", "major_page_faults" }, { "stat-minor-faults", "minor_page_faults" }
    };
    g_autoptr(JsonNode) answer = qom_get(qmp, "/machine/peripheral/balloon0", "guest-stats");
    JsonObject *told =
        answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    JsonObject *stats = told != NULL ? q_json_object(told, "stats") : NULL;

    if (stats == NULL || q_json_int(told, "last-update", 0) == 0) {
        return;
    }
    json_object_set_int_member(info, "last_update", q_json_int(told, "last-update", 0));
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        int64_t value = q_json_int(stats, names[i].told, -1);
        if (value >= 0) { /* else the driver does not tell */
            json_object_set_int_member(info, names[i].name, value);
        }
    }
    int64_t total = q_json_int(info, "total_mem", 0), unused = q_json_int(info, "free_mem", 0);
    if (total > 0) {
        json_object_set_int_member(object, "mem", total - unused);
        json_object_set_int_member(object, "freemem", unused);
    }
}

static void
add_balloon(JsonObject *object, Qmp *qmp)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-balloon", NULL, QMP_MS, NULL);

    if (answer != NULL && JSON_NODE_HOLDS_OBJECT(answer)) {
        JsonObject *info = json_node_get_object(answer);
        json_object_set_int_member(object, "balloon", q_json_int(info, "actual", 0));
        json_object_set_int_member(info, "max_mem", q_json_int(object, "maxmem", 0));
        add_guest_memory(object, info, qmp);
        json_object_set_object_member(object, "ballooninfo", json_object_ref(info));
    }
}

static void
add_running(JsonObject *object, Qmp *qmp)
{
    g_autoptr(JsonNode) version = qmp_command(qmp, "query-version", NULL, QMP_MS, NULL);
    JsonObject *qemu = version != NULL && JSON_NODE_HOLDS_OBJECT(version)
                           ? q_json_object(json_node_get_object(version), "qemu")
                           : NULL;

    if (qemu != NULL) {
        g_autofree char *text =
            g_strdup_printf("%d.%d.%d", (int)q_json_int(qemu, "major", 0),
                            (int)q_json_int(qemu, "minor", 0), (int)q_json_int(qemu, "micro", 0));
        json_object_set_string_member(object, "running-qemu", text);
    }
    g_autoptr(JsonNode) type = qom_get(qmp, "/machine", "type");
    if (type != NULL && JSON_NODE_HOLDS_VALUE(type)) {
        g_autofree char *name = g_strdup(json_node_get_string(type));
        if (name != NULL && g_str_has_suffix(name, "-machine")) {
            name[strlen(name) - strlen("-machine")] = '\0';
        }
        json_object_set_string_member(object, "running-machine", name != NULL ? name : "");
    }
}

static void
add_live(JsonObject *object, uint32_t vmid)
{
    g_autoptr(Qmp) qmp = guest_running(vmid) ? qmp_connect(vmid, QMP_MS, NULL) : NULL;

    add_qmp_status(object, qmp);
    if (qmp != NULL) {
        json_object_set_object_member(object, "blockstat", add_blocks(object, qmp));
        add_balloon(object, qmp);
        add_running(object, qmp);
    }
}

static bool
add_ha(ApiCall *call, CfsClient *cfs, uint32_t vmid, JsonObject *object, GError **error)
{
    g_auto(GuestHa) ha = { 0 };
    JsonObject *answer;

    if (!guest_ha_read(cfs, vmid, &ha, error)) {
        return false;
    }
    answer = json_object_new();
    /* Clients ask whether it is a service, which it stays while HA is disarmed. */
    json_object_set_int_member(answer, "managed",
                               ha.state != NULL && strcmp(ha.state, "ignored") != 0);
    q_json_set_optional(answer, "state", ha.state);
    json_object_set_object_member(object, "ha", answer);
    return true;
}

/* The part of its processors that the guest has used since @began_ms. */
static void
add_load(JsonObject *object, pid_t pid, int64_t used_ns, int64_t began_ms)
{
    int64_t passed_ms = q_clock_mono_ms() - began_ms;

    if (passed_ms < LOAD_MS) {
        g_usleep((LOAD_MS - passed_ms) * 1000);
        passed_ms = q_clock_mono_ms() - began_ms;
    }
    double cpus = MAX(1, q_json_int(object, "cpus", 1));
    double load = (processor_ns(pid) - used_ns) / 1e6 / passed_ms / cpus;
    json_object_set_double_member(object, "cpu", CLAMP(load, 0, 1));
}

static JsonNode *
read_status(ApiCall *call, uint32_t vmid, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;
    if (file == NULL) {
        return NULL;
    }
    /* Clients poll until they see "running", and then expect a VM that executes. */
    operation_wait_for_start(vmid, QMP_MS);
    g_autoptr(JsonObject) answer = describe(vmid, guest_config_main(file->config));
    g_autoptr(QPropertyString) agent =
        guest_get_properties(guest_config_main(file->config), "agent", NULL);
    if (!add_ha(call, cfs, vmid, answer, error)) {
        return NULL;
    }
    if (agent != NULL && q_property_bool(agent, "enabled", false)) {
        json_object_set_int_member(answer, "agent", 1);
    }
    int64_t pid = q_json_int(answer, "pid", 0), began_ms = q_clock_mono_ms();
    int64_t used_ns = pid > 0 ? processor_ns(pid) : 0;
    add_live(answer, vmid);
    if (pid > 0) {
        add_load(answer, pid, used_ns, began_ms);
    }
    return q_json_node_object(g_steal_pointer(&answer));
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    const StatusArgs *args = data;

    return read_status(call, args->vmid, error);
}

const ApiMethod api_qemu_status = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/status/current",
    .doc = "State of a VM.",
    .params = status_params,
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = status_run,
};

typedef struct {
    uint32_t vmid;
    bool verbose;
} QmStatusArgs;

static const ApiParam qm_status_params[] = {
    QEMU_PARAM_VMID(QmStatusArgs),
    API_PARAM(QmStatusArgs, verbose, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Show all fields."),
    { 0 },
};

static JsonNode *
qm_status_run(ApiCall *call, const void *data, GError **error)
{
    const QmStatusArgs *args = data;
    g_autoptr(JsonNode) all = read_status(call, args->vmid, error);

    if (all == NULL || args->verbose) {
        return g_steal_pointer(&all);
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "status",
                                  q_json_string(json_node_get_object(all), "qmpstatus", "unknown"));
    const char *suspension = q_json_string(json_node_get_object(all), "suspension", NULL);
    q_json_set_optional(answer, "suspension", suspension);
    return q_json_node_object(answer);
}

const ApiMethod api_qm_status = {
    .name = "qm_status",
    .doc = "State of a VM.",
    .params = qm_status_params,
    .returns = API_OBJECT,
    .access = "root",
    .run = qm_status_run,
};
