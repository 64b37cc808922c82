#include "guest/qemu/confined_qmp.h"
#include "guest/qemu/filter.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "guest/core/tracking_name.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/space.h"
#include "sys/system_disk.h"

#define DISK_EXPORT ""
#define SAVED_EXPORT "-saved" /* the scratch image */
#define SCRATCH_DIR Q_STATE_DIR "/replication"

enum {
    SCRATCH_MEMORY_BYTES = 256 << 20,
    CREATE_MS = 20000,
    THREADS_MENDED = 9, /* the version of QEMU */
    /* How long a write may wait for the scratch image. Before version 9, QEMU keeps this as 32 bits
     * of nanoseconds, so 5 s would become 0.7 s. */
    BACKUP_SAVE_S = 4,
};

static const char *const owner_names[] = {
    [LIVE_REPLICATION] = "replica", [LIVE_BACKUP] = "backup"
};

void
live_disk_free(LiveDisk *disk)
{
    guest_drive_free(disk->drive);
    g_free(disk->volid);
    g_free(disk->path);
    g_free(disk->format);
    g_free(disk->thread);
    g_clear_pointer(&disk->cache, json_object_unref);
    g_clear_pointer(&disk->bitmaps, g_ptr_array_unref);
    g_clear_pointer(&disk->all_bitmaps, json_array_unref);
    g_free(disk);
}

static char *
node_name(const LiveDisk *disk, const char *kind)
{
    return g_strdup_printf("%s-%s", kind, disk->drive->id);
}

/* "replica-filter-scsi0" for the @kind "-filter" */
static char *
own_name(const LiveDisk *disk, const char *kind)
{
    return g_strdup_printf("%s%s-%s", owner_names[disk->owner], kind, disk->drive->id);
}

/* The same node of the other owner's capture. */
static char *
other_name(const LiveDisk *disk, const char *kind)
{
    LiveOwner other = disk->owner == LIVE_BACKUP ? LIVE_REPLICATION : LIVE_BACKUP;

    return g_strdup_printf("%s%s-%s", owner_names[other], kind, disk->drive->id);
}

char *
live_export_name(const LiveDisk *disk, bool is_saved)
{
    return own_name(disk, is_saved ? SAVED_EXPORT : DISK_EXPORT);
}

bool
live_has_discards(const LiveDisk *disk)
{
    return strcmp(q_property_get(disk->drive->options, "discard", "ignore"), "on") == 0;
}

char *
live_socket_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/replication/%u.sock", vmid);
}

/* { "name": value, … } of strings. */
static JsonObject *
arguments(const char *first, ...)
{
    JsonObject *object = json_object_new();
    va_list args;

    va_start(args, first);
    for (const char *name = first; name != NULL; name = va_arg(args, const char *)) {
        json_object_set_string_member(object, name, va_arg(args, const char *));
    }
    va_end(args);
    return object;
}

static bool
command(Qmp *qmp, const char *name, JsonObject *object, GError **error)
{
    return qmp_do(qmp, name, object, QMP_COMMAND_MS, error);
}

/* ------------------------------------------------------------------ what there is */

static JsonNode *
query_nodes(Qmp *qmp, GError **error)
{
    JsonObject *flat = json_object_new();

    json_object_set_boolean_member(flat, "flat", TRUE);
    return qmp_command(qmp, "query-named-block-nodes", flat, QMP_COMMAND_MS, error);
}

static JsonObject *
find_node(JsonArray *nodes, const char *name)
{
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        if (strcmp(q_json_string(node, "node-name", ""), name) == 0) {
            return node;
        }
    }
    return NULL;
}

/* If QEMU does not tell, it may. */
static bool
may_have_node(Qmp *qmp, const char *name)
{
    g_autofree char *absent = g_strdup_printf("Node '%s' not found", name);
    g_autoptr(GError) refusal = NULL;

    /* This always fails, and is cheap. The list has all nodes of all disks, and the VM may be
     * paused. */
    if (!command(qmp, "block-dirty-bitmap-enable", arguments("node", name, "name", "none", NULL),
                 &refusal)
        && strstr(q_error_quote(refusal), absent) != NULL) {
        return false;
    }
    g_autoptr(JsonNode) nodes = query_nodes(qmp, NULL);

    return nodes == NULL || !JSON_NODE_HOLDS_ARRAY(nodes)
           || find_node(json_node_get_array(nodes), name) != NULL;
}

/* Returns: (transfer full): node name -> name of its child "file"; empty unless the other owner has
 * a filter on @disk */
static GHashTable *
find_stack(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autoptr(GHashTable) children = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GHashTable) names = g_hash_table_new(NULL, NULL);
    g_autofree char *other = other_name(disk, "-filter");

    if (!may_have_node(qmp, other)) {
        return g_steal_pointer(&children);
    }
    g_autoptr(JsonNode) graph =
        qmp_command(qmp, "x-debug-query-block-graph", NULL, QMP_COMMAND_MS, error);
    if (graph == NULL) {
        return NULL;
    }
    JsonArray *nodes = q_json_array(json_node_get_object(graph), "nodes");
    JsonArray *edges = q_json_array(json_node_get_object(graph), "edges");
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);

        g_hash_table_insert(names, GSIZE_TO_POINTER(q_json_int(node, "id", 0)),
                            (char *)q_json_string(node, "name", ""));
    }
    for (guint i = 0; i < json_array_get_length(edges); i++) {
        JsonObject *edge = json_array_get_object_element(edges, i);
        const char *parent =
            g_hash_table_lookup(names, GSIZE_TO_POINTER(q_json_int(edge, "parent", 0)));
        const char *child =
            g_hash_table_lookup(names, GSIZE_TO_POINTER(q_json_int(edge, "child", 0)));

        if (parent != NULL && strcmp(q_json_string(edge, "name", ""), "file") == 0) {
            g_hash_table_insert(children, g_strdup(parent), g_strdup(child));
        }
    }
    return g_steal_pointer(&children);
}

/* The image below @drive; it has a name of its own since its disk was moved to another storage.
 * NULL: there is none, or two of them: it is being moved. */
static JsonObject *
find_image(JsonArray *nodes, const GuestDrive *drive, const char *kind)
{
    g_autofree char *pattern = g_strdup_printf("%s-%s(-[0-9a-f]{4})?", kind, drive->id);
    JsonObject *found = NULL;

    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        if (q_matches(pattern, q_json_string(node, "node-name", ""))) {
            if (found != NULL) {
                return NULL;
            }
            found = node;
        }
    }
    return found;
}

/* The result, if there is one, owns @drive. */
static LiveDisk *
read_disk(JsonArray *nodes, GuestDrive *drive)
{
    g_autofree char *top_name = g_strdup_printf("drive-%s", drive->id);
    JsonObject *top = find_node(nodes, top_name), *format = find_image(nodes, drive, "format"),
               *file = find_image(nodes, drive, "file");
    JsonObject *image = format != NULL ? q_json_object(format, "image") : NULL;

    if (top == NULL || image == NULL || strcmp(q_json_string(top, "drv", ""), "throttle") != 0) {
        return NULL;
    }
    LiveDisk *disk = g_new0(LiveDisk, 1);
    JsonArray *bitmaps = q_json_array(format, "dirty-bitmaps");
    disk->drive = drive;
    disk->volid = g_strdup(guest_drive_file(drive));
    disk->path = g_strdup(file != NULL ? q_json_string(file, "file", "") : "");
    disk->format = g_strdup(q_json_string(format, "node-name", ""));
    disk->size = (uint64_t)q_json_int(image, "virtual-size", 0);
    int64_t used_bytes = q_json_int(image, "actual-size", 0); /* 0 for a device */
    bool is_whole = used_bytes > 0 && !json_object_has_member(image, "backing-filename");
    disk->used_bytes = is_whole ? MIN((uint64_t)used_bytes, disk->size) : disk->size;
    disk->cache = json_object_ref(q_json_object(top, "cache"));
    disk->all_bitmaps = bitmaps != NULL ? json_array_ref(bitmaps) : json_array_new();
    disk->bitmaps = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; bitmaps != NULL && i < json_array_get_length(bitmaps); i++) {
        const char *name = q_json_string(json_array_get_object_element(bitmaps, i), "name", "");
        if (g_str_has_prefix(name, "r-")) {
            g_ptr_array_add(disk->bitmaps, g_strdup(name));
        }
    }
    return disk;
}

/* The threads that need care, by their ids. */
static GHashTable *
find_threads(Qmp *qmp, GError **error)
{
    g_autoptr(GHashTable) ids = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(JsonNode) threads = qmp_command(qmp, "query-iothreads", NULL, QMP_COMMAND_MS, error);
    JsonArray *rows = threads != NULL ? json_node_get_array(threads) : NULL;

    if (rows == NULL || json_array_get_length(rows) == 0) {
        return rows != NULL ? g_steal_pointer(&ids) : NULL;
    }
    g_autoptr(JsonNode) version = qmp_command(qmp, "query-version", NULL, QMP_COMMAND_MS, error);
    if (version == NULL) {
        return NULL;
    }
    int64_t major = q_json_int(q_json_object(json_node_get_object(version), "qemu"), "major", 0);
    for (guint i = 0; major < THREADS_MENDED && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_hash_table_add(ids, g_strdup(q_json_string(row, "id", "")));
    }
    return g_steal_pointer(&ids);
}

static char *
thread_of(const GuestDrive *drive, GHashTable *threads)
{
    g_autofree char *id = strcmp(drive->bus, "scsi") == 0
                              ? g_strdup_printf("iothread-virtioscsi%d", drive->index)
                              : g_strdup_printf("iothread-%s", drive->id);

    return g_hash_table_contains(threads, id) ? g_steal_pointer(&id) : NULL;
}

static void
add_efi_disk(GPtrArray *drives, const GuestSection *config)
{
    QPropertyString *options = guest_get_properties(config, "efidisk0", NULL);

    if (options != NULL) {
        GuestDrive *drive = g_new0(GuestDrive, 1);

        *drive = (GuestDrive){ .id = g_strdup("efidisk0"), .bus = "", .options = options };
        g_ptr_array_add(drives, drive);
    }
}

GPtrArray *
live_disks_of(Qmp *qmp, const GuestSection *config, LiveOwner owner, GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(config, error);
    g_autoptr(GHashTable) threads = drives != NULL ? find_threads(qmp, error) : NULL;
    g_autoptr(JsonNode) answer = threads != NULL ? query_nodes(qmp, error) : NULL;

    if (answer == NULL || !JSON_NODE_HOLDS_ARRAY(answer)) {
        return NULL;
    }
    GPtrArray *disks = g_ptr_array_new_with_free_func((GDestroyNotify)live_disk_free);
    if (owner == LIVE_BACKUP) {
        add_efi_disk(drives, config);
    }
    while (drives->len > 0) {
        GuestDrive *drive = g_ptr_array_steal_index(drives, 0);
        LiveDisk *disk = drive->cdrom ? NULL : read_disk(json_node_get_array(answer), drive);

        if (disk == NULL) {
            guest_drive_free(drive);
            continue;
        }
        disk->owner = owner;
        disk->thread = thread_of(drive, threads);
        g_ptr_array_add(disks, disk);
    }
    return disks;
}

bool
live_find_threaded(Qmp *qmp, const GuestSection *config, const char *key, LiveDisk **disk,
                   GError **error)
{
    g_autoptr(GHashTable) threads = find_threads(qmp, error);
    const char *value = guest_get(config, key);
    g_autoptr(GuestDrive) drive = value != NULL ? guest_drive_parse(key, value, NULL) : NULL;
    g_autofree char *thread = threads != NULL && drive != NULL ? thread_of(drive, threads) : NULL;

    if (thread == NULL) {
        return threads != NULL;
    }
    g_autofree char *name = g_strconcat("drive-", key, NULL);
    g_autoptr(JsonNode) nodes = query_nodes(qmp, error);
    JsonObject *top = q_json_rows(nodes) != NULL ? find_node(q_json_rows(nodes), name) : NULL;
    if (top != NULL) {
        *disk = g_new0(LiveDisk, 1);
        (*disk)->drive = g_steal_pointer(&drive);
        (*disk)->thread = g_steal_pointer(&thread);
        (*disk)->cache = json_object_ref(q_json_object(top, "cache"));
    }
    return nodes != NULL;
}

GPtrArray *
live_disks(Qmp *qmp, const GuestSection *config, GError **error)
{
    return live_disks_of(qmp, config, LIVE_REPLICATION, error);
}

GPtrArray *
live_backup_disks(Qmp *qmp, const GuestSection *config, GError **error)
{
    return live_disks_of(qmp, config, LIVE_BACKUP, error);
}

/* ------------------------------------------------------------------ bitmaps */

bool
live_bitmap_count(Qmp *qmp, const LiveDisk *disk, const char *name, uint64_t *bytes)
{
    g_autoptr(JsonNode) answer = query_nodes(qmp, NULL);
    JsonObject *node = answer != NULL && JSON_NODE_HOLDS_ARRAY(answer)
                           ? find_node(json_node_get_array(answer), disk->format)
                           : NULL;
    JsonArray *bitmaps = node != NULL ? q_json_array(node, "dirty-bitmaps") : NULL;

    for (guint i = 0; bitmaps != NULL && i < json_array_get_length(bitmaps); i++) {
        JsonObject *bitmap = json_array_get_object_element(bitmaps, i);
        if (strcmp(q_json_string(bitmap, "name", ""), name) == 0) {
            *bytes = (uint64_t)q_json_int(bitmap, "count", 0);
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ holding a disk */

/* Beside the image, where there is room for images. Only a file of this node has such a place. */
char *
live_scratch_directory(const LiveDisk *disk)
{
    return disk->path[0] == '/' && !g_str_has_prefix(disk->path, "/dev/")
               ? g_path_get_dirname(disk->path)
               : g_strdup(SCRATCH_DIR);
}

/* @path: of a file that we have open, and that has no name any more */
static bool
create_scratch(const LiveDisk *disk, const char *path, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, disk->size);
    const char *const argv[] = { "qemu-img", "create", "-q", "-f", "qcow2", path, size, NULL };
    QRunOptions options = { .timeout_ms = CREATE_MS };

    return q_run_ok(argv, &options, NULL, error)
           || q_prefix_error(error, "scratch space for %s: ", disk->drive->id);
}

static bool
add_scratch(Qmp *qmp, const LiveDisk *disk, const char *path, GError **error)
{
    g_autofree char *name = own_name(disk, "-scratch");
    JsonObject *node = arguments("driver", "qcow2", "node-name", name, "discard",
                                 disk->keeps_saved ? "ignore" : "unmap", NULL);
    json_object_set_object_member(node, "file",
                                  arguments("driver", "file", "filename", path, NULL));
    return command(qmp, "blockdev-add", node, error);
}

/* Without a name its room comes back when QEMU lets go of it, also by a crash or a power cut. */
int
live_prepare_in(Qmp *qmp, const LiveDisk *disk, const char *directory, GError **error)
{
    g_autofree char *place = directory != NULL ? g_strdup(directory) : live_scratch_directory(disk);
    g_autofree char *path = g_strdup_printf("%s/.%s-XXXXXX.scratch", place, disk->drive->id);

    if (strcmp(place, SCRATCH_DIR) == 0 && !q_file_make_dir(place, 0700, error)) {
        return -1;
    }
    int fd = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) {
        q_set_error_errno(error, errno, "scratch space for %s: %s", disk->drive->id, place);
        return -1;
    }
    unlink(path);
    g_autofree char *nameless = g_strdup_printf("/proc/%d/fd/%d", getpid(), fd);
    /* Some FUSE file systems cannot open a file that has no name. */
    int again = open(nameless, O_RDWR | O_CLOEXEC);
    if (again >= 0) {
        close(again);
    } else if (directory == NULL) {
        close(fd);
        return live_prepare_in(qmp, disk, SCRATCH_DIR, error);
    }
    if (!create_scratch(disk, nameless, error) || !add_scratch(qmp, disk, nameless, error)) {
        close(fd);
        return -1;
    }
    return fd;
}

/* So that a VM can be replicated or migrated off a file system that is full or has failed. If the
 * VM overwrites more than fits, the copy fails and the VM continues. */
static int
prepare_in_memory(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    int fd = memfd_create("scratch", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    g_autofree char *path = g_strdup_printf("/proc/%d/fd/%d", getpid(), fd);

    if (fd < 0) {
        q_set_error_errno(error, errno, "scratch space for %s", disk->drive->id);
        return -1;
    }
    if (!create_scratch(disk, path, error)
        || ((ftruncate(fd, SCRATCH_MEMORY_BYTES) != 0 || fcntl(fd, F_ADD_SEALS, F_SEAL_GROW) != 0)
            && !q_set_error_errno(error, errno, "scratch space for %s", disk->drive->id))
        || !add_scratch(qmp, disk, path, error)) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Before version 9.1, such a QEMU keeps each file that it is given until the VM runs again. It
 * closes a file in memory, and that has room enough for a VM that does not write. */
static bool
is_paused_and_confined(Qmp *qmp)
{
    g_autoptr(JsonNode) status =
        qmp_is_confined(qmp) ? qmp_command(qmp, "query-status", NULL, QMP_COMMAND_MS, NULL) : NULL;

    return status != NULL && JSON_NODE_HOLDS_OBJECT(status)
           && !q_json_bool(json_node_get_object(status), "running", true);
}

bool
live_prepare(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autofree char *directory = live_scratch_directory(disk);
    bool on_disk = !is_paused_and_confined(qmp) && q_system_disk_check(directory, NULL)
                   && q_space_check(directory, 1, 0, NULL);
    int fd = on_disk ? live_prepare_in(qmp, disk, NULL, NULL) : -1;

    if (fd < 0) {
        fd = prepare_in_memory(qmp, disk, error);
    }
    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

/* The limiting node over another child; all else as it was opened. @also: (transfer full)
 * (nullable): another node that changes in the same instant */
static bool
put_under_limits(Qmp *qmp, const LiveDisk *disk, const char *child, JsonObject *also,
                 GError **error)
{
    g_autofree char *top = node_name(disk, "drive");
    g_autofree char *group = node_name(disk, "throttle-drive");
    bool discard = live_has_discards(disk);
    JsonObject *cache = json_object_new(), *object = json_object_new();
    JsonObject *node = arguments("driver", "throttle", "node-name", top, "throttle-group", group,
                                 "file", child, "discard", discard ? "unmap" : "ignore", NULL);
    JsonArray *nodes = json_array_new();

    json_object_set_boolean_member(cache, "direct", q_json_bool(disk->cache, "direct", false));
    json_object_set_boolean_member(cache, "no-flush", q_json_bool(disk->cache, "no-flush", false));
    json_object_set_object_member(node, "cache", cache);
    json_object_set_boolean_member(node, "read-only",
                                   q_property_bool(disk->drive->options, "ro", false));
    if (also != NULL) {
        json_array_add_object_element(nodes, also);
    }
    json_array_add_object_element(nodes, node);
    json_object_set_array_member(object, "options", nodes);
    return command(qmp, "blockdev-reopen", object, error);
}

/* Without room for the old content the capture is what breaks, never the guest's write. */
static bool
add_filter(Qmp *qmp, const LiveDisk *disk, const char *child, GError **error)
{
    g_autofree char *filter = own_name(disk, "-filter");
    g_autofree char *scratch = own_name(disk, "-scratch");
    JsonObject *node = arguments("driver", "copy-before-write", "node-name", filter, "file", child,
                                 "target", scratch, "on-cbw-error", "break-snapshot", NULL);

    json_object_set_string_member(node, "discard", disk->drops_discards ? "ignore" : "unmap");
    if (disk->has_timeout) {
        json_object_set_int_member(node, "cbw-timeout", BACKUP_SAVE_S);
    }
    return command(qmp, "blockdev-add", node, error);
}

static bool
add_held(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autofree char *filter = own_name(disk, "-filter");
    g_autofree char *held = own_name(disk, "-held");

    return command(qmp, "blockdev-add",
                   arguments("driver", "snapshot-access", "node-name", held, "file", filter,
                             "discard", "unmap", NULL),
                   error);
}

/* A node that only passes requests on. Unlike a filter, it can be given another child. */
static JsonObject *
stand_in_over(const char *name, const char *child)
{
    return arguments("driver", "raw", "node-name", name, "file", child, "discard", "unmap", NULL);
}

/* QEMU aborts when a node is added over one in an I/O thread. So all are added over nothing, go to
 * that thread, and get the disk for that nothing. */
static bool
hold_in_thread(Qmp *qmp, const LiveDisk *disk, const char *below, GError **error)
{
    g_autofree char *filter = own_name(disk, "-filter");
    g_autofree char *stand_in = own_name(disk, "-stand-in");
    g_autofree char *nothing = own_name(disk, "-nothing");
    JsonObject *empty = arguments("driver", "null-co", "node-name", nothing, NULL);

    json_object_set_int_member(empty, "size", (int64_t)disk->size);
    return command(qmp, "blockdev-add", empty, error)
           && command(qmp, "blockdev-add", stand_in_over(stand_in, nothing), error)
           && add_filter(qmp, disk, stand_in, error) && add_held(qmp, disk, error)
           && command(qmp, "x-blockdev-set-iothread",
                      arguments("node-name", filter, "iothread", disk->thread, NULL), error)
           && put_under_limits(qmp, disk, filter, stand_in_over(stand_in, below), error);
}

/* A virtio disk is only while its guest uses it. QEMU does not tell, but refuses to move a disk
 * that is attached. */
static bool
is_in_thread(Qmp *qmp, const LiveDisk *disk)
{
    JsonObject *object = arguments("node-name", disk->format, "iothread", disk->thread, NULL);

    json_object_set_boolean_member(object, "force", TRUE);
    return command(qmp, "x-blockdev-set-iothread", object, NULL);
}

/* QEMU aborts if a reopen closes a node in an I/O thread, so another parent keeps the old image
 * open. It is added as in hold_in_thread(). */
static bool
keep_open(Qmp *qmp, const LiveDisk *disk, const char *keeper, const char *nothing, GError **error)
{
    JsonObject *empty = stand_in_over(keeper, nothing),
               *holding = stand_in_over(keeper, disk->format);
    g_autoptr(JsonObject) reopen = json_object_new();
    JsonArray *nodes = json_array_new();

    json_object_set_boolean_member(empty, "read-only", TRUE);
    json_object_set_boolean_member(holding, "read-only", TRUE);
    json_array_add_object_element(nodes, holding);
    json_object_set_array_member(reopen, "options", nodes);
    command(qmp, "blockdev-add", arguments("driver", "null-co", "node-name", nothing, NULL), NULL);
    return command(qmp, "blockdev-add", empty, error)
           && command(qmp, "x-blockdev-set-iothread",
                      arguments("node-name", keeper, "iothread", disk->thread, NULL), error)
           && command(qmp, "blockdev-reopen", g_steal_pointer(&reopen), error);
}

void
live_switch_clean_up(Qmp *qmp, const LiveDisk *disk)
{
    g_autofree char *keeper = node_name(disk, "switch"), *nothing = node_name(disk, "switch-null");

    command(qmp, "blockdev-del", arguments("node-name", keeper, NULL), NULL);
    command(qmp, "blockdev-del", arguments("node-name", nothing, NULL), NULL);
}

bool
live_switch_image(Qmp *qmp, const LiveDisk *disk, const char *image, GError **error)
{
    g_autofree char *keeper = node_name(disk, "switch"), *nothing = node_name(disk, "switch-null");
    bool switched = (!is_in_thread(qmp, disk) || keep_open(qmp, disk, keeper, nothing, error))
                    && put_under_limits(qmp, disk, image, NULL, error);

    live_switch_clean_up(qmp, disk);
    return switched;
}

bool
live_hold(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autofree char *filter = own_name(disk, "-filter");
    g_autofree char *top = node_name(disk, "drive"), *stand_in = own_name(disk, "-stand-in");
    g_autoptr(GHashTable) stack = find_stack(qmp, disk, error);

    if (stack == NULL) {
        return false;
    }
    const char *lower = g_hash_table_lookup(stack, top); /* as a rule the other owner's filter */
    if (disk->thread != NULL && is_in_thread(qmp, disk)) {
        return hold_in_thread(qmp, disk, lower != NULL ? lower : disk->format, error);
    }
    return (lower == NULL || command(qmp, "blockdev-add", stand_in_over(stand_in, lower), error))
           && add_filter(qmp, disk, lower != NULL ? stand_in : disk->format, error)
           && put_under_limits(qmp, disk, filter, NULL, error) && add_held(qmp, disk, error);
}

/* A held disk refuses writes; a writable export of it accepts only replication_image_forget(). QEMU
 * would split that request at an iSCSI target's unmap granularity, which can be any number. */
bool
live_may_forget(const LiveDisk *disk)
{
    return disk->owner == LIVE_BACKUP
           && (disk->path[0] == '/' || strstr(disk->path, "iscsi") == NULL);
}

static bool
serve_node(Qmp *qmp, const LiveDisk *disk, const char *kind, const char *node, const char *bitmap,
           bool writable, GError **error)
{
    g_autofree char *id = own_name(disk, kind);
    JsonObject *object = arguments("type", "nbd", "id", id, "node-name", node, "name", id, NULL);

    json_object_set_boolean_member(object, "writable", writable);
    if (strcmp(kind, SAVED_EXPORT) == 0) {
        json_object_set_boolean_member(object, "allocation-depth", TRUE);
    }
    if (bitmap != NULL) {
        JsonArray *bitmaps = json_array_new();
        json_array_add_object_element(bitmaps,
                                      arguments("node", disk->format, "name", bitmap, NULL));
        json_object_set_array_member(object, "bitmaps", bitmaps);
    }
    return command(qmp, "block-export-add", object, error);
}

static bool
serve_disk(Qmp *qmp, const LiveDisk *disk, bool is_held, const char *bitmap, GError **error)
{
    g_autofree char *held = own_name(disk, "-held");
    g_autofree char *scratch = own_name(disk, "-scratch");

    return serve_node(qmp, disk, DISK_EXPORT, is_held ? held : disk->format, bitmap,
                      is_held && live_may_forget(disk), error)
           && (!is_held || serve_node(qmp, disk, SAVED_EXPORT, scratch, NULL, false, error));
}

/* The other owner may have started it already. */
static bool
start_server(Qmp *qmp, const char *socket, GError **error)
{
    JsonObject *address = json_object_new(), *object = json_object_new();
    g_autoptr(GError) refusal = NULL;

    json_object_set_string_member(address, "type", "unix");
    json_object_set_object_member(address, "data", arguments("path", socket, NULL));
    json_object_set_object_member(object, "addr", address);
    if (command(qmp, "nbd-server-start", object, &refusal)
        || strstr(q_error_quote(refusal), "already running") != NULL) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&refusal));
    return false;
}

bool
live_serve(Qmp *qmp, GPtrArray *disks, bool held, const char *socket, const char *const *bitmaps,
           GError **error)
{
    if (!start_server(qmp, socket, error)) {
        return false;
    }
    for (guint i = 0; i < disks->len; i++) {
        if (!serve_disk(qmp, disks->pdata[i], held, bitmaps != NULL ? bitmaps[i] : NULL, error)) {
            return false;
        }
    }
    return true;
}

/* QEMU forgets an export a moment after it was told to. Returns: whether the other owner has any */
static bool
wait_until_unserved(Qmp *qmp, LiveOwner owner)
{
    guint others = 0;

    for (int tries = 0; tries < 500; tries++) {
        g_autoptr(JsonNode) answer =
            qmp_command(qmp, "query-block-exports", NULL, QMP_COMMAND_MS, NULL);
        if (answer == NULL || !JSON_NODE_HOLDS_ARRAY(answer)) {
            return true;
        }
        JsonArray *exports = json_node_get_array(answer);
        others = 0;
        for (guint i = 0; i < json_array_get_length(exports); i++) {
            const char *id = q_json_string(json_array_get_object_element(exports, i), "id", "");

            others += g_str_has_prefix(id, owner_names[LIVE_BACKUP]) != (owner == LIVE_BACKUP);
        }
        if (others == json_array_get_length(exports)) {
            break;
        }
        g_usleep(2 * 1000);
    }
    return others > 0;
}

/* The parent of our filter gets the node that is below it. */
static bool
bypass_filter(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autoptr(GHashTable) stack = find_stack(qmp, disk, error);
    g_autofree char *top = node_name(disk, "drive"), *filter = own_name(disk, "-filter");
    g_autofree char *stand_in = own_name(disk, "-stand-in");
    g_autofree char *upper = other_name(disk, "-stand-in");

    if (stack == NULL || g_hash_table_size(stack) == 0) {
        return stack != NULL && put_under_limits(qmp, disk, disk->format, NULL, error);
    }
    const char *below =
        g_hash_table_lookup(stack, g_hash_table_contains(stack, stand_in) ? stand_in : filter);
    if (g_strcmp0(g_hash_table_lookup(stack, top), filter) == 0) {
        return put_under_limits(qmp, disk, below, NULL, error);
    }
    if (g_strcmp0(g_hash_table_lookup(stack, upper), filter) != 0) {
        return true; /* no write passes through it */
    }
    JsonObject *object = json_object_new();
    JsonArray *nodes = json_array_new();
    json_array_add_object_element(nodes, stand_in_over(upper, below));
    json_object_set_array_member(object, "options", nodes);
    return command(qmp, "blockdev-reopen", object, error);
}

/*
 * The limiting node is reopened only if the filter is below it, which then cannot be deleted.
 * Reopened over the child that it has, it takes all below along, and QEMU opens the image anew at
 * the next change of permissions. Requests under way keep the old descriptor's locks alive: QEMU
 * takes them for another process's, and says 'Failed to get "write" lock'.
 */
static bool
take_filter_out(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autofree char *filter = own_name(disk, "-filter");

    if (command(qmp, "blockdev-del", arguments("node-name", filter, NULL), NULL)
        || !may_have_node(qmp, filter)) {
        return true;
    }
    if (!bypass_filter(qmp, disk, error)) {
        return false;
    }
    command(qmp, "blockdev-del", arguments("node-name", filter, NULL), NULL);
    return true;
}

static void
remove_stand_in(Qmp *qmp, const LiveDisk *disk)
{
    g_autofree char *stand_in = own_name(disk, "-stand-in");
    g_autofree char *nothing = own_name(disk, "-nothing");

    command(qmp, "blockdev-del", arguments("node-name", stand_in, NULL), NULL);
    if (disk->thread != NULL) {
        command(qmp, "blockdev-del", arguments("node-name", nothing, NULL), NULL);
    }
}

static bool
release_disk(Qmp *qmp, const LiveDisk *disk, GError **error)
{
    g_autofree char *held = own_name(disk, "-held");
    g_autofree char *scratch = own_name(disk, "-scratch");

    command(qmp, "blockdev-del", arguments("node-name", held, NULL), NULL);
    if (disk->owner == LIVE_BACKUP) {
        live_bitmap_remove(qmp, disk, TRACKING_FROZEN);
        live_bitmap_remove(qmp, disk, TRACKING_NEXT);
    }
    bool out = take_filter_out(qmp, disk, error);
    if (out) {
        remove_stand_in(qmp, disk);
        command(qmp, "blockdev-del", arguments("node-name", scratch, NULL), NULL);
    }
    return out;
}

static void
stop_serving(Qmp *qmp, GPtrArray *disks, bool held)
{
    g_autoptr(GPtrArray) lent = g_ptr_array_new_with_free_func(g_free);
    LiveOwner owner = disks->len > 0 ? ((LiveDisk *)disks->pdata[0])->owner : LIVE_REPLICATION;

    for (guint i = 0; i < disks->len; i++) {
        const LiveDisk *disk = disks->pdata[i];

        for (int saved = 0; saved <= held; saved++) {
            g_autofree char *id = own_name(disk, saved ? SAVED_EXPORT : DISK_EXPORT);

            command(qmp, "block-export-del", arguments("id", id, "mode", "hard", NULL), NULL);
            if (disk->thread != NULL && held && !saved) {
                g_ptr_array_add(lent, g_strconcat(id, LIVE_FINDER_FD, NULL));
            }
            if (disk->thread != NULL) {
                g_ptr_array_add(lent, g_steal_pointer(&id));
            }
        }
    }
    bool shared = wait_until_unserved(qmp, owner);
    for (guint i = 0; i < lent->len; i++) {
        command(qmp, "closefd", arguments("fdname", lent->pdata[i], NULL), NULL);
    }
    /* QEMU hangs for ever if its server is stopped while a client has not named an export yet. One
     * more question gives it the turn in which it sees that such a one has gone. */
    if (lent->len > 0) {
        wait_until_unserved(qmp, owner);
    }
    if (!shared) {
        command(qmp, "nbd-server-stop", NULL, NULL);
    }
}

bool
live_release(Qmp *qmp, GPtrArray *disks, bool held, GError **error)
{
    bool out = true;

    stop_serving(qmp, disks, held);
    for (guint i = 0; held && i < disks->len; i++) {
        out = release_disk(qmp, disks->pdata[i], out ? error : NULL) && out;
    }
    return out;
}
