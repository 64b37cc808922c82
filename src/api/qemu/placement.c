#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>
#include <unistd.h>
#include "api/ha/ha_priv.h"
#include "api/qemu/qemu_priv.h"
#include "guest/device/resources.h"
#include "replication/source/capture.h"
#include "replication/state/files.h"
#include "replication/jobs/schedule.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"
#include "sys/file.h"

/* For the console: every other node at once, whether a guest can go there, why not, what it costs.
 */

typedef struct {
    char *node;
    uint32_t vmid;
    char *targetstorage;
} PlacementArgs;

typedef struct {
    CfsClient *cfs;
    const GuestFile *file;
    int64_t memory_bytes, disk_bytes; /* that a move to a node without a copy sends */
    int64_t limit_bytes_s;            /* 0: none */
    GPtrArray *jobs;                  /* (nullable) (element-type ReplicationJob) */
    JsonArray *rows;
} Placement;

/* ------------------------------------------------------------------ how much */

/* What its process has in memory: pages that a guest never touched are not sent. */
static int64_t
memory_in_use(uint32_t vmid)
{
    GuestProcess process;
    int64_t pages = 0;

    if (guest_process(vmid, &process)) {
        g_autofree char *path = g_strdup_printf("/proc/%d/statm", process.pid);
        g_autofree char *text = q_file_read(path, 256, NULL, NULL);
        const char *resident = text != NULL ? strchr(text, ' ') : NULL;
        pages = resident != NULL ? g_ascii_strtoll(resident, NULL, 10) : 0;
    }
    return pages * sysconf(_SC_PAGESIZE);
}

static int64_t
disks_to_copy(CfsClient *cfs, const GuestFile *file)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) volumes =
        set != NULL ? replication_volumes(set, file->config, file->vmid, true, NULL) : NULL;
    int64_t bytes = 0;

    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        g_autoptr(StorageVolume) volume = storage_volume_stat(set, volumes->pdata[i], NULL);
        bytes += volume != NULL ? (int64_t)volume->used_bytes : 0;
    }
    return bytes;
}

/* Where a copy is, only what has changed since goes. Returns: false: not known before both sides
 * have been compared */
static bool
disk_bytes_to(const Placement *placement, const char *node, int64_t *bytes)
{
    const GuestFile *file = placement->file;

    *bytes = placement->disk_bytes;
    for (guint i = 0; placement->jobs != NULL && i < placement->jobs->len; i++) {
        const ReplicationJob *job = placement->jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };
        uint64_t changed = 0;

        if (job->vmid != file->vmid || strcmp(job->target, node) != 0) {
            continue;
        }
        replication_read_state(job->id, &state);
        if (state.generation != NULL) {
            g_autoptr(StorageSet) set = storage_set_read(placement->cfs, NULL);
            bool known = replication_capture_lag(file->vmid, set, guest_config_main(file->config),
                                                 job->id, state.generation, &changed);
            *bytes = (int64_t)changed;
            return known;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ how fast */

/* This node's own address on the way to @address. */
static bool
address_towards(const char *address, struct sockaddr_in *own)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(8006) };
    socklen_t length = sizeof *own;
    int fd = inet_pton(AF_INET, address, &to.sin_addr) == 1
                 ? socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)
                 : -1;
    bool found = fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) == 0 /* sends nothing */
                 && getsockname(fd, (struct sockaddr *)own, &length) == 0;

    if (fd >= 0) {
        close(fd);
    }
    return found;
}

/* Of the interface that leads to @node, as its driver tells it; 0: not known. */
static int64_t
link_bytes_s(CfsClient *cfs, const char *node)
{
    g_autofree char *address = cfs_node_address(cfs, node);
    struct sockaddr_in own;
    struct ifaddrs *all = NULL;
    int64_t mbit_s = 0;

    if (address == NULL || !address_towards(address, &own) || getifaddrs(&all) != 0) {
        return 0;
    }
    for (struct ifaddrs *one = all; one != NULL && mbit_s == 0; one = one->ifa_next) {
        const struct sockaddr_in *its = (const struct sockaddr_in *)one->ifa_addr;
        if (its != NULL && its->sin_family == AF_INET
            && its->sin_addr.s_addr == own.sin_addr.s_addr) {
            g_autofree char *path = g_strdup_printf("/sys/class/net/%s/speed", one->ifa_name);
            g_autofree char *text = q_file_read(path, 64, NULL, NULL);
            mbit_s = text != NULL ? g_ascii_strtoll(text, NULL, 10) : 0;
        }
    }
    freeifaddrs(all);
    return MAX(mbit_s, 0) * 1000 * 1000 / 8;
}

/* ------------------------------------------------------------------ the rows */

static void
put_cost(const Placement *placement, const char *node, JsonObject *row)
{
    int64_t speed = link_bytes_s(placement->cfs, node), limit = placement->limit_bytes_s, bytes;

    if (!disk_bytes_to(placement, node, &bytes)) {
        return;
    }
    bytes += placement->memory_bytes;
    json_object_set_int_member(row, "bytes", bytes);
    speed = speed == 0 || (limit > 0 && limit < speed) ? limit : speed;
    if (speed > 0) {
        json_object_set_int_member(row, "seconds", (bytes + speed - 1) / speed);
    }
}

/* How old the copy of its disks there is, if there is one. */
static void
put_copy_age(const Placement *placement, const char *node, JsonObject *row)
{
    g_autofree char *text = cfs_status_get(placement->cfs, node, REPLICATION_STATUS_KEY, NULL);
    g_autoptr(JsonObject) copies = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    g_autofree char *name = g_strdup_printf("%u", placement->file->vmid);
    JsonObject *copy = copies != NULL ? q_json_object(copies, name) : NULL;
    int64_t time_s = copy != NULL ? q_json_int(copy, "time", 0) : 0;

    if (time_s > 0) {
        json_object_set_int_member(row, "copy-age", MAX(q_clock_wall_s() - time_s, 0));
    }
}

/* A stopped VM can migrate to a node on which it cannot start. */
static void
put_warning(const Placement *placement, const char *name, JsonObject *row)
{
    const GuestFile *file = placement->file;
    g_autoptr(StorageSet) set =
        guest_running(file->vmid) ? NULL : storage_set_read(placement->cfs, NULL);

    if (set == NULL) {
        return;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GuestNode) node = guest_node_read(placement->cfs, set, name, true);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_host(needs, node, false);
    g_autofree char *why = guest_obstacles_text(obstacles, true);
    q_json_set_optional(row, "cannot-start", why);
}

static void
add_place(const char *node, GPtrArray *reasons, gpointer data)
{
    Placement *placement = data;
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "node", node);
    json_object_set_int_member(row, "allowed", reasons->len == 0);
    json_object_set_array_member(row, "reasons", q_json_strings(reasons));
    put_copy_age(placement, node, row);
    if (reasons->len == 0) {
        put_cost(placement, node, row);
        put_warning(placement, node, row);
    }
    json_array_add_object_element(placement->rows, row);
}

static const ApiParam placement_params[] = {
    QEMU_PARAM_NODE(PlacementArgs),
    QEMU_PARAM_VMID(PlacementArgs),
    API_PARAM(PlacementArgs, targetstorage, API_STRING, .optional = true,
              .format = "storage-pair-list",
              .doc = "Target storage of local disks, as for a migration."),
    { 0 },
};

static const ApiColumn placement_columns[] = {
    { "node", API_STRING, .doc = "Another node." },
    { "allowed", API_BOOLEAN, .doc = "The VM can migrate there now." },
    { "reasons", API_STRINGS, .doc = "All reasons against it." },
    { "cannot-start", API_STRING, .optional = true,
      .doc = "Why the stopped VM could not start there." },
    { "comigrated-resources", API_STRINGS, .optional = true,
      .doc = "Resources that HA rules migrate together with it." },
    { "failback", API_OBJECT, .optional = true,
      .doc = "HA would migrate the VM away again at once: to `node`, because of the priorities in "
             "`rules`." },
    { "copy-age", API_INTEGER, .optional = true, .renderer = "duration",
      .doc = "Age of its replica there, in seconds." },
    { "bytes", API_INTEGER, .optional = true, .renderer = "bytes",
      .doc = "Bytes to transfer: memory in use, and disks that are not there yet." },
    { "seconds", API_INTEGER, .optional = true, .renderer = "duration",
      .doc = "Estimated duration at the link speed or the configured limit." },
    { 0 },
};

static JsonNode *
placement_run(ApiCall *call, const void *data, GError **error)
{
    const PlacementArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;

    if (file == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);
    Placement placement = {
        .cfs = cfs,
        .file = file,
        .memory_bytes = memory_in_use(args->vmid),
        .disk_bytes = disks_to_copy(cfs, file),
        .limit_bytes_s = qemu_migration_limit(call, cfs, args->vmid, -1) * 1024,
        .jobs = jobs,
        .rows = json_array_new(),
    };
    if (!qemu_look_at_nodes(api_ops(call), file, NULL, args->targetstorage, NULL, false, add_place,
                            &placement, error)) {
        json_array_unref(placement.rows);
        return NULL;
    }
    g_autofree char *sid = g_strdup_printf("vm:%u", args->vmid);
    ha_put_companions(cfs, sid, placement.rows);
    return q_json_node_array(placement.rows);
}

const ApiMethod api_qemu_placement = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/placement",
    .doc = "For every other node, whether the VM can migrate there, why not, and at what cost.",
    .params = placement_params,
    .returns = API_ROWS,
    .columns = placement_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = placement_run,
};
