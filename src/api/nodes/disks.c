#include "api/nodes/methods.h"
#include <string.h>
#include <sys/stat.h>
#include "api/index.h"
#include "base/property_string.h"
#include "storage/core/disk_health.h"
#include "storage/node/disk.h"
#include "sys/file.h"
#include "sys/process.h"

#define PHYSICAL_DISK "/dev/((h|s|x?v)d[a-z]+|nvme\\d+n\\d+|cciss[/!]c\\d+d\\d+)"
#define POOL_COLUMNS "name,size,allocated,free,dedupratio,health"

enum {
    COMMAND_MS = 20000,
    SMART_MS = 10000,
    SMART_THREADS = 16,
    SMART_FAILED = 0x3, /* bits of smartctl's exit status; the others describe the disk */
    UDEV_MAX_BYTES = 64 * 1024,
};

typedef struct {
    char *node, *type, *disk, *name;
    bool partitions, skipsmart, healthonly;
} DiskArgs;

#define PARAM_NODE API_PARAM(DiskArgs, node, API_NODE, .doc = "Node to query.")
static const ApiParam node_params[] = { PARAM_NODE, { 0 } };

static const ApiColumn index_columns[] = { { "name", API_STRING, .doc = "Subdirectory." }, { 0 } };

static const ApiMethod disks_index = {
    API_INDEX("/nodes/{node}/disks", index_columns),
    .doc = "Index of a node's disk methods.",
    .params = node_params,
    .access = "all",
    .on_node = "node",
};

/* ------------------------------------------------------------------ SMART */

static JsonObject *
read_smart(const char *device)
{
    const char *const argv[] = { "smartctl", "-H", "-A", "-f", "brief", device, NULL };
    g_autofree char *out = NULL;
    g_autofree char *err = NULL;
    int status = q_run(argv, &(QRunOptions){ .timeout_ms = SMART_MS }, &out, &err, NULL);

    return disk_health_smart(status >= 0 && (status & SMART_FAILED) == 0 ? out : "");
}

static JsonNode *
smart_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    struct stat file;

    if (stat(args->disk, &file) != 0 || !(S_ISBLK(file.st_mode) || S_ISCHR(file.st_mode))) {
        api_blame(error, "disk", "'%s' is not a device of node '%s'", args->disk, call->node);
        return NULL;
    }
    /* Opening another character device, such as the watchdog, has side effects. */
    if (S_ISCHR(file.st_mode) && !q_matches("/dev/nvme\\d+", args->disk)) {
        api_blame(error, "disk", "'%s' is not a disk", args->disk);
        return NULL;
    }
    g_autoptr(JsonObject) smart = read_smart(args->disk);
    if (!args->healthonly) {
        return q_json_node_object(g_steal_pointer(&smart));
    }
    JsonObject *health = json_object_new();
    json_object_set_member(health, "health", json_object_dup_member(smart, "health"));
    return q_json_node_object(health);
}

static const ApiParam smart_params[] = {
    PARAM_NODE,
    API_PARAM(DiskArgs, disk, API_STRING, .pattern = "/dev/[a-zA-Z0-9/]+", .doc = "Block device."),
    API_PARAM(DiskArgs, healthonly, API_BOOLEAN, .optional = true, .doc = "Return only `health`."),
    { 0 },
};

static const ApiColumn smart_columns[] = {
    { "health", API_STRING, .doc = "Result of the self-assessment, or UNKNOWN." },
    { "type", API_STRING, .optional = true, .doc = "ata, or text for NVMe and SAS." },
    { "attributes", API_ROWS, .optional = true, .doc = "Attributes of an ATA disk." },
    { "text", API_STRING, .optional = true, .doc = "Report of an NVMe or SAS disk." },
    { "wearout", API_ANY, .optional = true, .doc = "Percentage of life left, or N/A." },
    { 0 },
};

static const ApiMethod disks_smart = {
    .verb = API_GET,
    .path = "/nodes/{node}/disks/smart",
    .doc = "SMART data of a disk. Needs the package smartmontools.",
    .params = smart_params,
    .returns = API_OBJECT,
    .columns = smart_columns,
    .access = "perm(/, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = smart_run,
};

/* ------------------------------------------------------------------ the list */

/* What a disk or one of its partitions is used for: "LVM", "ZFS", a file system, "partitions". */
static const char *
use_of(JsonObject *disk, bool *mounted) /* NOLINT(misc-no-recursion): lsblk's tree is shallow */
{
    const char *type = q_json_string(disk, "fstype", NULL);
    JsonArray *children = q_json_array(disk, "children");
    const char *use = type == NULL                       ? NULL
                      : strcmp(type, "LVM2_member") == 0 ? "LVM"
                      : strcmp(type, "zfs_member") == 0  ? "ZFS"
                                                         : type;

    *mounted = *mounted || q_json_string(disk, "mountpoint", NULL) != NULL;
    for (guint i = 0; children != NULL && i < json_array_get_length(children); i++) {
        const char *inner = use_of(json_array_get_object_element(children, i), mounted);
        use = use != NULL ? use : inner != NULL ? inner : "partitions";
    }
    return use;
}

/* Returns: 0 without rotation, -1 if unknown */
static int64_t
rpm_of(JsonObject *disk)
{
    static const char key[] = "E:ID_ATA_ROTATION_RATE_RPM=";
    g_autofree char *path =
        g_strconcat("/run/udev/data/b", q_json_string(disk, "maj:min", ""), NULL);

    if (!q_json_bool(disk, "rota", true)) {
        return 0;
    }
    g_autofree char *text = q_file_read(path, UDEV_MAX_BYTES, NULL, NULL);
    const char *line = text != NULL ? strstr(text, key) : NULL;
    return line != NULL ? g_ascii_strtoll(line + strlen(key), NULL, 10) : -1;
}

static const char *
type_of(JsonObject *disk, int64_t rpm)
{
    const char *transport = q_json_string(disk, "tran", "");

    if (g_str_has_prefix(q_json_string(disk, "path", ""), "/dev/nvme")) {
        return "nvme";
    }
    if (rpm >= 0) {
        return rpm > 0 ? "hdd" : "ssd";
    }
    /* Virtual disks claim to rotate, too. */
    return strcmp(transport, "usb") == 0             ? "usb"
           : q_is_word_of("ata sata sas", transport) ? "hdd"
                                                     : "unknown";
}

/* @parent: (nullable): the disk that @device is a partition of */
static JsonObject *
device_row(JsonObject *device, JsonObject *parent)
{
    static const char *const texts[] = { "model", "serial", "vendor", "wwn" };
    JsonObject *disk = parent != NULL ? parent : device;
    JsonObject *row = json_object_new();
    const char *path = q_json_string(device, "path", "/dev/");
    g_autofree char *link = disk_stable_path(path);
    bool mounted = false;
    const char *use = use_of(device, &mounted);
    int64_t rpm = rpm_of(disk);

    json_object_set_string_member(row, "devpath", path);
    json_object_set_string_member(row, "type", parent != NULL ? "partition" : type_of(disk, rpm));
    json_object_set_int_member(row, "rpm", rpm);
    json_object_set_int_member(row, "size", q_json_int(device, "size", 0));
    json_object_set_int_member(row, "gpt", strcmp(q_json_string(disk, "pttype", ""), "gpt") == 0);
    json_object_set_int_member(row, "mounted", mounted);
    json_object_set_int_member(row, "osdid", -1);
    json_object_set_array_member(row, "osdid-list", json_array_new());
    json_object_set_string_member(row, "health", "UNKNOWN");
    json_object_set_string_member(row, "wearout", "N/A");
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autofree char *value = g_strstrip(g_strdup(q_json_string(disk, texts[i], "")));
        json_object_set_string_member(row, texts[i], *value != '\0' ? value : "unknown");
    }
    if (use != NULL || mounted) {
        json_object_set_string_member(row, "used", use != NULL ? use : "mounted");
    }
    q_json_set_optional(row, "by_id_link", link);
    if (parent != NULL) {
        json_object_set_string_member(row, "parent", q_json_string(parent, "path", ""));
    }
    return row;
}

/* Runs in a thread, which has @data, a row, to itself. */
static void
add_health(gpointer data, gpointer unused)
{
    JsonObject *row = data;
    g_autoptr(JsonObject) smart = read_smart(q_json_string(row, "devpath", ""));

    json_object_set_member(row, "health", json_object_dup_member(smart, "health"));
    if (strcmp(q_json_string(row, "type", ""), "hdd") != 0) {
        json_object_set_member(row, "wearout", disk_health_wearout(smart));
    }
}

/* @row: (transfer full) */
static void
add_row(GPtrArray *rows, JsonObject *row, const DiskArgs *args)
{
    if (args->type == NULL || !json_object_has_member(row, "used")) {
        g_ptr_array_add(rows, row);
    } else {
        json_object_unref(row);
    }
}

static void
add_disk(GPtrArray *rows, JsonObject *disk, const DiskArgs *args)
{
    JsonArray *children = args->partitions ? q_json_array(disk, "children") : NULL;
    /* In a container, sysfs also shows disks that the node has no device for. */
    g_autoptr(Disk) device = disk_find(q_json_string(disk, "path", ""), NULL);

    if (device == NULL || !q_matches(PHYSICAL_DISK, device->path)
        || strcmp(q_json_string(disk, "tran", ""), "iscsi") == 0) {
        return;
    }
    add_row(rows, device_row(disk, NULL), args);
    for (guint i = 0; children != NULL && i < json_array_get_length(children); i++) {
        JsonObject *child = json_array_get_object_element(children, i);

        if (strcmp(q_json_string(child, "type", ""), "part") == 0) {
            add_row(rows, device_row(child, disk), args);
        }
    }
}

static int
compare_rows(gconstpointer a, gconstpointer b)
{
    return strcmp(q_json_string(*(JsonObject *const *)a, "devpath", ""),
                  q_json_string(*(JsonObject *const *)b, "devpath", ""));
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    static const char columns[] =
        "NAME,PATH,TYPE,SIZE,MODEL,SERIAL,VENDOR,WWN,FSTYPE,MOUNTPOINT,PTTYPE,ROTA,TRAN,MAJ:MIN";
    /* Without the column NAME, lsblk prints a flat list instead of a tree. */
    const char *const argv[] = { "lsblk", "--json", "--bytes", "--output", columns, NULL };
    const DiskArgs *args = data;
    g_autofree char *text = NULL;
    bool listed = q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, &text, error);
    g_autoptr(JsonObject) all = listed ? q_json_parse_object(text, -1, error) : NULL;

    if (all == NULL) {
        return NULL;
    }
    JsonArray *disks = q_json_array(all, "blockdevices");
    g_autoptr(GPtrArray) rows = g_ptr_array_new();
    for (guint i = 0; disks != NULL && i < json_array_get_length(disks); i++) {
        add_disk(rows, json_array_get_object_element(disks, i), args);
    }
    g_ptr_array_sort(rows, compare_rows);

    /* In parallel: a disk may take seconds to spin up, and clients time out after five. */
    GThreadPool *threads = g_thread_pool_new(add_health, NULL, SMART_THREADS, FALSE, NULL);
    JsonArray *answer = json_array_new();
    for (guint i = 0; i < rows->len; i++) {
        json_array_add_object_element(answer, rows->pdata[i]);
        if (!args->skipsmart && !json_object_has_member(rows->pdata[i], "parent")) {
            g_thread_pool_push(threads, rows->pdata[i], NULL);
        }
    }
    g_thread_pool_free(threads, FALSE, TRUE);
    return q_json_node_array(answer);
}

static const ApiParam list_params[] = {
    PARAM_NODE,
    API_PARAM(DiskArgs, partitions, API_BOOLEAN, API_NAME("include-partitions"), .optional = true,
              .def = "0", .doc = "List partitions too."),
    API_PARAM(DiskArgs, skipsmart, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Do not read SMART data."),
    API_PARAM(DiskArgs, type, API_ENUM, .optional = true, API_VALUES("unused", "journal_disks"),
              .doc = "List only unused devices."),
    { 0 },
};

static const ApiColumn list_columns[] = {
    { "devpath", API_STRING, .doc = "Device." },
    { "type", API_STRING, .doc = "hdd, ssd, nvme, usb, unknown or partition." },
    { "size", API_INTEGER, .renderer = "bytes", .doc = "Size." },
    { "used", API_STRING, .optional = true, .doc = "What it is used for." },
    { "health", API_STRING, .doc = "Result of the SMART self-assessment, or UNKNOWN." },
    { "wearout", API_ANY, .doc = "Percentage of life left, or N/A." },
    { "model", API_STRING, .doc = "Model, or unknown." },
    { "serial", API_STRING, .doc = "Serial number, or unknown." },
    { "vendor", API_STRING, .doc = "Vendor, or unknown." },
    { "wwn", API_STRING, .doc = "World wide name, or unknown." },
    { "rpm", API_INTEGER, .doc = "0 without rotation, -1 if unknown." },
    { "by_id_link", API_STRING, .optional = true, .doc = "Stable path of the device." },
    { "parent", API_STRING, .optional = true, .doc = "Disk of a partition." },
    { "mounted", API_BOOLEAN, .doc = "Whether a file system on it is mounted." },
    { "gpt", API_BOOLEAN, .doc = "Whether the disk has a GPT." },
    { "osdid", API_INTEGER, .doc = "Always -1: Quorate does not manage Ceph." },
    { "osdid-list", API_STRINGS, .doc = "Always empty." },
    { 0 },
};

static const ApiMethod disks_list = {
    .verb = API_GET,
    .path = "/nodes/{node}/disks/list",
    .doc = "Physical disks of a node.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "or(perm(/, Sys.Audit), perm(/nodes/{node}, Sys.Audit))",
    .on_node = "node",
    .as_root = true,
    .run = list_run,
};

/* ------------------------------------------------------------------ ZFS */

/* Runs @argv, or @plain if this zpool rejects an option of it, as zfs-fuse does. */
static char *
run_zpool(const char *const *argv, const char *const *plain, GError **error)
{
    enum { EXIT_USAGE = 2 };
    static const char *const env[] = { "LC_ALL=C", NULL };
    QRunOptions options = { .timeout_ms = COMMAND_MS, .env = env };
    g_autofree char *out = NULL;
    g_autofree char *err = NULL;
    int status = q_run(argv, &options, &out, &err, error);

    if (status == EXIT_USAGE) {
        g_clear_pointer(&out, g_free);
        return q_run_ok(plain, &options, &out, error) ? g_steal_pointer(&out) : NULL;
    }
    if (status > 0) {
        q_set_error(error, Q_ERROR_IO, "zpool %s: %s", argv[1], g_strstrip(err));
    }
    return status == 0 ? g_steal_pointer(&out) : NULL;
}

static JsonNode *
pools_run(ApiCall *call, const void *data, GError **error)
{
    static const char columns[] = POOL_COLUMNS ",fragmentation";
    const char *const argv[] = { "zpool", "list", "-Hp", "-o", columns, NULL };
    const char *const plain[] = { "zpool", "list", "-H", "-o", POOL_COLUMNS, NULL };
    g_autoptr(GError) cause = NULL;
    g_autofree char *text = run_zpool(argv, plain, &cause);

    /* Without the module there are no pools. With it, an empty list would hide a failure. */
    if (text == NULL && cause->code != Q_ERROR_NOT_FOUND
        && (cause->code == Q_ERROR_TIMEOUT || g_file_test("/sys/module/zfs", G_FILE_TEST_EXISTS))) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    return q_json_node_array(disk_health_pools(text));
}

static const ApiColumn pools_columns[] = {
    { "name", API_STRING, .doc = "Pool." },
    { "health", API_STRING, .doc = "ONLINE, DEGRADED, FAULTED and so on." },
    { "size", API_INTEGER, .renderer = "bytes", .doc = "Size." },
    { "alloc", API_INTEGER, .renderer = "bytes", .doc = "Allocated space." },
    { "free", API_INTEGER, .renderer = "bytes", .doc = "Free space." },
    { "frag", API_INTEGER, .doc = "Fragmentation in percent." },
    { "dedup", API_NUMBER, .doc = "Deduplication ratio." },
    { 0 },
};

static const ApiMethod disks_pools = {
    .verb = API_GET,
    .path = "/nodes/{node}/disks/zfs",
    .doc = "ZFS pools of a node; empty without ZFS.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = pools_columns,
    .access = "perm(/, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = pools_run,
};

static JsonNode *
pool_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    const char *const argv[] = { "zpool", "status", "-P", args->name, NULL };
    const char *const plain[] = { "zpool", "status", args->name, NULL };
    g_autofree char *text = run_zpool(argv, plain, error);

    if (text == NULL) {
        q_prefix_error(error, "cannot read ZFS pool '%s': ", args->name);
        return NULL;
    }
    return q_json_node_object(disk_health_pool(text));
}

static const ApiParam pool_params[] = {
    PARAM_NODE,
    API_PARAM(DiskArgs, name, API_STRING, .pattern = "[A-Za-z][A-Za-z0-9_.:-]*", .doc = "Pool."),
    { 0 },
};

static const ApiColumn pool_columns[] = {
    { "name", API_STRING, .doc = "Pool." },
    { "state", API_STRING, .doc = "ONLINE, DEGRADED, FAULTED and so on." },
    { "status", API_STRING, .optional = true, .doc = "Description of a problem." },
    { "action", API_STRING, .optional = true, .doc = "Recommended action." },
    { "scan", API_STRING, .optional = true, .doc = "Last or current scrub or resilver." },
    { "errors", API_STRING, .doc = "Known data errors." },
    { "children", API_ROWS,
      .doc = "Devices as a tree: name, state, read, write, cksum, msg, leaf." },
    { 0 },
};

static const ApiMethod disks_pool = {
    .verb = API_GET,
    .path = "/nodes/{node}/disks/zfs/{name}",
    .doc = "Status of a ZFS pool and its devices.",
    .params = pool_params,
    .returns = API_OBJECT,
    .columns = pool_columns,
    .access = "perm(/, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = pool_run,
};

const ApiMethod *const api_nodes_disks_methods[] = {
    &disks_index, &disks_list, &disks_smart, &disks_pools, &disks_pool, NULL,
};
