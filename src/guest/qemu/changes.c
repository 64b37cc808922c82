#include "guest/qemu/changes_files.h"
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/qcow2_links.h"
#include "guest/core/tracking_name.h"
#include "guest/qemu/zvol_mark.h"
#include "storage/node/deadline.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

/* VMID/NAME.MARK.BYTES, a qcow2 image, or an empty VMID/NAME.MARK.none. */
#define CHANGES_DIR Q_STATE_DIR "/changes"
#define NONE "none"
#define NODE "kept-changes" /* such a file, while QEMU has it open */

enum { LOOK_MS = 2000, WRITE_OUT_MS = 10000, CREATE_MS = 10000, COARSE_TIME_S = 2 };
enum { CLOCK_TICK_MS = 20 }; /* file systems read a clock that lags by up to one tick */

/* ------------------------------------------------------------------ marks */

typedef struct {
    char *path, *through, *mark;
    bool durable;
} Look;

static void
look_free(gpointer data)
{
    Look *look = data;

    g_free(look->path);
    g_free(look->through);
    g_free(look->mark);
    g_free(look);
}

/* On a file system that stores whole seconds, a write in the same second would keep the mark. A
 * migrating VM is paused meanwhile, so the disks of a local one share one wait for the next second.
 * A server's clock may differ from ours. */
static void
outlast_coarse_time(const char *path, const struct statx *file)
{
    int64_t age_ms = g_get_real_time() / 1000 - file->stx_ctime.tv_sec * 1000;

    if (file->stx_ctime.tv_nsec != 0 || ABS(age_ms / 1000) > COARSE_TIME_S) {
        return;
    }
    int64_t wait_ms =
        q_path_is_on_network(path) ? COARSE_TIME_S * (int64_t)1000 : 1000 + CLOCK_TICK_MS - age_ms;
    g_usleep((gulong)MAX(wait_ms, 0) * 1000);
}

/* With the time of the inode, which no tool can set back. Another node may have written the file,
 * so cached attributes do not count. */
static void
take_mark(gpointer data)
{
    Look *look = data;
    struct statx file;

    if (statx(AT_FDCWD, look->through, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &file) != 0
        || !S_ISREG(file.stx_mode) || (look->durable && !q_sync_path(look->through, 0, NULL))) {
        return;
    }
    if (look->durable) {
        outlast_coarse_time(look->through, &file);
    }
    g_autofree char *text = g_strdup_printf(
        "%ju %jd %jd.%u %jd.%u %s", (uintmax_t)file.stx_ino, (intmax_t)file.stx_size,
        (intmax_t)file.stx_mtime.tv_sec, file.stx_mtime.tv_nsec, (intmax_t)file.stx_ctime.tv_sec,
        file.stx_ctime.tv_nsec, look->path);
    look->mark = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
}

/* @durable: only if a power cut cannot leave this mark on other content */
static char *
mark_through(const char *path, const char *through, bool durable)
{
    Look *look = g_new0(Look, 1);

    *look = (Look){ .path = g_strdup(path), .through = g_strdup(through), .durable = durable };
    if (!storage_within(durable ? WRITE_OUT_MS : LOOK_MS, take_mark, look, look_free)) {
        return NULL;
    }
    char *mark = g_steal_pointer(&look->mark);
    look_free(look);
    return mark;
}

char *
guest_changes_mark(const char *path)
{
    return mark_through(path, path, false);
}

/* Of the file that @process has open: somebody may have put another one at @path. */
static char *
mark_of_open(const GuestProcess *process, const char *path, bool durable)
{
    g_autofree char *folder = g_strdup_printf("/proc/%d/fd", process->pid);
    const char *name = strrchr(path, '/');
    g_autofree char *wanted = guest_changes_mark(path);
    g_autoptr(GDir) dir = wanted != NULL ? g_dir_open(folder, 0, NULL) : NULL;

    for (const char *fd; dir != NULL && (fd = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *link = g_build_filename(folder, fd, NULL);
        g_autofree char *opened = g_file_read_link(link, NULL);
        g_autofree char *mark = opened != NULL && g_str_has_suffix(opened, name)
                                    ? mark_through(path, link, durable)
                                    : NULL;

        if (g_strcmp0(mark, wanted) == 0) {
            return g_steal_pointer(&mark);
        }
    }
    return NULL;
}

static bool
has_device_open(const GuestProcess *process, const char *path)
{
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", process->pid);
    g_autofree char *device = realpath(path, NULL);
    g_autoptr(GPtrArray) fds = q_dir_names(directory, "*");

    for (guint i = 0; device != NULL && i < fds->len; i++) {
        g_autofree char *link = g_build_filename(directory, fds->pdata[i], NULL);
        g_autofree char *opened = g_file_read_link(link, NULL);

        if (g_strcmp0(opened, device) == 0) {
            return true;
        }
    }
    return false;
}

char *
guest_changes_durable_mark(uint32_t vmid, const char *path)
{
    g_autofree char *directory = changes_directory(vmid);

    return zvol_mark_applies(path) ? zvol_mark_read(directory, path)
                                   : mark_through(path, path, true);
}

/* ------------------------------------------------------------------ files */

char *
changes_directory(uint32_t vmid)
{
    return g_strdup_printf(CHANGES_DIR "/%u", vmid);
}

static char *
path_of(uint32_t vmid, const char *name, const char *mark, const char *kind)
{
    return g_strdup_printf(CHANGES_DIR "/%u/%s.%s.%s", vmid, name, mark, kind);
}

char *
changes_path(uint32_t vmid, const char *name, const char *mark, int64_t changed_bytes)
{
    g_autofree char *bytes = g_strdup_printf("%" G_GINT64_FORMAT, changed_bytes);

    return path_of(vmid, name, mark, changed_bytes >= 0 ? bytes : NONE);
}

void
guest_changes_want(uint32_t vmid)
{
    g_autofree char *folder = changes_directory(vmid);

    q_file_make_dir(folder, 0700, NULL);
}

bool
guest_changes_are_wanted(uint32_t vmid)
{
    g_autofree char *folder = changes_directory(vmid);

    return access(folder, F_OK) == 0;
}

GArray *
guest_changes_guests(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(CHANGES_DIR, "*");
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; i < names->len; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(names->pdata[i], NULL, 10);
        g_array_append_val(vmids, vmid);
    }
    return vmids;
}

static void
note_none(uint32_t vmid, const char *name, const char *mark)
{
    g_autofree char *path = path_of(vmid, name, mark, NONE);

    g_file_set_contents_full(path, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
}

void
guest_changes_begin(uint32_t vmid, const char *name, const char *path, const char *mark)
{
    g_autofree char *now = mark == NULL ? NULL
                           : tracking_name_parse(name, NULL)
                               ? guest_changes_durable_mark(vmid, path)
                               : mark_through(path, path, true);

    if (now != NULL && strcmp(now, mark) == 0) {
        guest_changes_want(vmid);
        note_none(vmid, name, mark);
    }
}

/* A confined QEMU has written the image, and root's tools would open the files that it names. */
static bool
check_image(const char *path, GError **error)
{
    enum { AT_CLUSTER_BITS = 23, CLUSTER_BITS = 16 }; /* the header ends with the first cluster */
    g_autofree uint8_t *head = g_malloc(1 << CLUSTER_BITS);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? read(fd, head, 1 << CLUSTER_BITS) : -1;
    g_auto(Qcow2Links) links = { 0 };

    if (fd >= 0) {
        close(fd);
    }
    return (length == 1 << CLUSTER_BITS && qcow2_has_magic(head, (size_t)length)
            && head[AT_CLUSTER_BITS] == CLUSTER_BITS
            && qcow2_links_parse(head, (size_t)length, &links, NULL) && links.backing == NULL
            && links.data_file == NULL)
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is damaged, or names another file", path);
}

bool
guest_changes_find(uint32_t vmid, const char *name, const char *mark, char **file, uint64_t *bytes)
{
    g_autofree char *folder = changes_directory(vmid),
                    *prefix = g_strdup_printf("%s.%s.", name, mark);
    g_autoptr(GPtrArray) files = q_dir_names(folder, "*");

    for (guint i = 0; i < files->len; i++) {
        const char *found = files->pdata[i];
        const char *kind = g_str_has_prefix(found, prefix) ? found + strlen(prefix) : "";
        guint64 count = 0;
        bool some = g_ascii_string_to_unsigned(kind, 10, 0, G_MAXUINT64, &count, NULL);
        g_autofree char *path = some ? g_build_filename(folder, found, NULL) : NULL;

        if (some ? check_image(path, NULL) : strcmp(kind, NONE) == 0) {
            *file = g_steal_pointer(&path);
            if (bytes != NULL) {
                *bytes = count;
            }
            return true;
        }
    }
    return false;
}

void
guest_changes_move(uint32_t vmid, const char *from, const char *to)
{
    g_autofree char *folder = changes_directory(vmid);
    g_autoptr(GPtrArray) files = q_dir_names(folder, "*");

    for (guint i = 0; i < files->len; i++) {
        g_auto(GStrv) parts = g_strsplit(files->pdata[i], ".", -1);

        if (g_strv_length(parts) == 3 && strcmp(parts[1], from) == 0) {
            g_autofree char *old = path_of(vmid, parts[0], from, parts[2]);
            g_autofree char *moved = path_of(vmid, parts[0], to, parts[2]);

            rename(old, moved);
        }
    }
}

void
guest_changes_forget(uint32_t vmid, const char *prefix, const char *keep)
{
    g_autofree char *folder = changes_directory(vmid);
    g_autoptr(GPtrArray) files = q_dir_names(folder, prefix != NULL ? "*.*" : "r-*");

    for (guint i = 0; i < files->len; i++) {
        const char *file = files->pdata[i];
        g_autofree char *name = g_strndup(file, strcspn(file, "."));
        g_autofree char *path = g_build_filename(folder, file, NULL);

        if ((prefix == NULL || g_str_has_prefix(name, prefix)) && g_strcmp0(name, keep) != 0) {
            unlink(path);
        }
    }
    if (prefix == NULL) {
        rmdir(folder);
    }
}

/* ------------------------------------------------------------------ in QEMU */

static JsonNode *
query_nodes(Qmp *qmp)
{
    JsonObject *flat = json_object_new();

    json_object_set_boolean_member(flat, "flat", TRUE);
    g_autoptr(JsonNode) nodes =
        qmp_command(qmp, "query-named-block-nodes", flat, QMP_COMMAND_MS, NULL);
    return nodes != NULL && JSON_NODE_HOLDS_ARRAY(nodes) ? g_steal_pointer(&nodes) : NULL;
}

/* The file below @node, if that is a disk's image ("format-ID" over "file-ID"); else NULL. */
static const char *
file_below(JsonArray *nodes, JsonObject *node)
{
    const char *name = q_json_string(node, "node-name", "");
    g_autofree char *wanted =
        g_str_has_prefix(name, "format-") ? g_strconcat("file", strchr(name, '-'), NULL) : NULL;

    for (guint i = 0; wanted != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *other = json_array_get_object_element(nodes, i);
        const char *path = q_json_string(other, "file", "");

        if (strcmp(q_json_string(other, "node-name", ""), wanted) == 0 && path[0] == '/') {
            return path;
        }
    }
    return NULL;
}

static bool
close_file(Qmp *qmp, GError **error)
{
    return qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", NODE), QMP_COMMAND_MS,
                  error);
}

static bool
add_file(Qmp *qmp, const char *path, bool read_only, GError **error)
{
    JsonObject *node = json_object_new(), *file = json_object_new();

    json_object_set_string_member(file, "driver", "file");
    json_object_set_string_member(file, "filename", path);
    json_object_set_string_member(node, "driver", "qcow2");
    json_object_set_string_member(node, "node-name", NODE);
    json_object_set_boolean_member(node, "read-only", read_only);
    json_object_set_object_member(node, "file", file);
    return qmp_do(qmp, "blockdev-add", node, QMP_COMMAND_MS, error);
}

/* A process that was killed may have left the node. */
static bool
open_file(Qmp *qmp, const char *path, bool read_only, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (add_file(qmp, path, read_only, &cause)) {
        return true;
    }
    return close_file(qmp, NULL) ? add_file(qmp, path, read_only, error)
                                 : q_propagate_error(error, &cause);
}

static JsonObject *
add_action(JsonArray *actions, const char *type, const char *node)
{
    JsonObject *action = json_object_new(), *data = json_object_new();

    json_object_set_string_member(data, "node", node);
    json_object_set_string_member(action, "type", type);
    json_object_set_object_member(action, "data", data);
    json_array_add_object_element(actions, action);
    return data;
}

static void
add_source(JsonArray *sources, const ChangesBitmap *bitmap)
{
    if (bitmap != NULL) {
        JsonObject *source = q_json_with_string("node", bitmap->node);

        json_object_set_string_member(source, "name", bitmap->name);
        json_array_add_object_element(sources, source);
    }
}

/* In one transaction: one that is there without all of its sources would be believed. */
bool
changes_unite(Qmp *qmp, const ChangesBitmap *made, const ChangesBitmap *from,
              const ChangesBitmap *also, GError **error)
{
    JsonObject *arguments = json_object_new();
    JsonArray *actions = json_array_new();
    JsonObject *add = add_action(actions, "block-dirty-bitmap-add", made->node);

    json_object_set_array_member(arguments, "actions", actions);
    json_object_set_string_member(add, "name", made->name);
    json_object_set_int_member(add, "granularity", GUEST_CHANGES_BLOCK_BYTES);
    json_object_set_boolean_member(add, "persistent", strcmp(made->node, NODE) == 0);
    if (from != NULL || also != NULL) {
        JsonObject *merge = add_action(actions, "block-dirty-bitmap-merge", made->node);
        JsonArray *sources = json_array_new();

        add_source(sources, from);
        add_source(sources, also);
        json_object_set_string_member(merge, "target", made->name);
        json_object_set_array_member(merge, "bitmaps", sources);
    }
    return qmp_do(qmp, "transaction", arguments, QMP_COMMAND_MS, error);
}

static const ChangesBitmap in_file = { NODE, GUEST_CHANGES_BITMAP };

/* ------------------------------------------------------------------ the end of a guest */

/* QEMU writes the bitmap when it closes the file. One that it could not write it refuses later. */
bool
changes_save(Qmp *qmp, const ChangesBitmap *bitmap, int64_t size_bytes, const char *path,
             GError **error)
{
    g_autofree char *draft = g_strconcat(path, ".new", NULL);
    g_autofree char *size = g_strdup_printf("%" G_GINT64_FORMAT, size_bytes);
    const char *const argv[] = { "qemu-img", "create", "-q", "-f", "qcow2", draft, size, NULL };
    QRunOptions options = { .timeout_ms = CREATE_MS };
    bool open = q_run_ok(argv, &options, NULL, error) && open_file(qmp, draft, false, error);
    bool made = open && changes_unite(qmp, &in_file, bitmap, NULL, error);
    bool saved = open && close_file(qmp, made ? error : NULL) && made
                 && ((q_sync_path(draft, 0, NULL) && rename(draft, path) == 0)
                     || q_set_error(error, Q_ERROR_IO, "cannot write '%s'", path));

    unlink(draft);
    return saved;
}

static void
warn_lost(uint32_t vmid, const char *name, const GError *error)
{
    q_warn("VM %u: its next %s has to compare the disks: %s", vmid,
           tracking_name_parse(name, NULL) ? "backup" : "replication", error->message);
}

static bool
has_backup_bitmap(JsonObject *node)
{
    JsonArray *bitmaps = q_json_array(node, "dirty-bitmaps");

    for (guint i = 0; i < json_array_get_length(bitmaps); i++) {
        JsonObject *row = json_array_get_object_element(bitmaps, i);

        if (tracking_name_parse(q_json_string(row, "name", ""), NULL)) {
            return true;
        }
    }
    return false;
}

/* @pattern: of the names to save */
static void
keep_disk(Qmp *qmp, uint32_t vmid, JsonObject *node, const char *mark, const char *pattern)
{
    JsonArray *bitmaps = q_json_array(node, "dirty-bitmaps");
    JsonObject *image = q_json_object(node, "image");

    for (guint i = 0; image != NULL && i < json_array_get_length(bitmaps); i++) {
        JsonObject *row = json_array_get_object_element(bitmaps, i);
        ChangesBitmap bitmap = { q_json_string(node, "node-name", ""),
                                 q_json_string(row, "name", "") };
        g_autofree char *path =
            changes_path(vmid, bitmap.name, mark, MAX(q_json_int(row, "count", 0), 0));
        g_autoptr(GError) error = NULL;

        if (!q_matches(pattern, bitmap.name) || !q_json_bool(row, "recording", false)) {
            continue;
        }
        if (!changes_save(qmp, &bitmap, q_json_int(image, "virtual-size", 0), path, &error)) {
            warn_lost(vmid, bitmap.name, error);
        }
    }
}

static void
keep_node(Qmp *qmp, uint32_t vmid, const GuestProcess *process, JsonObject *node, const char *path)
{
    g_autofree char *directory = changes_directory(vmid), *mark = NULL;
    bool is_zvol = zvol_mark_applies(path);

    if (!is_zvol) {
        mark = mark_of_open(process, path, true);
    } else if (has_backup_bitmap(node) && has_device_open(process, path)) {
        mark = zvol_mark_create(directory, path);
    }
    if (mark != NULL) {
        keep_disk(qmp, vmid, node, mark,
                  is_zvol ? TRACKING_NAME_PATTERN : "r-[0-9a-f-]+|" TRACKING_NAME_PATTERN);
    }
}

/* In this order: no write is under way, the mark, the bitmap. What is written after the mark, by a
 * guest that somebody has let run again, makes it void. */
void
guest_changes_keep(Qmp *qmp, uint32_t vmid, const GuestProcess *process, int stop_ms)
{
    g_autoptr(JsonNode) answer = qmp_do(qmp, "stop", NULL, stop_ms, NULL) ? query_nodes(qmp) : NULL;
    JsonArray *nodes = answer != NULL ? json_node_get_array(answer) : NULL;

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        const char *path =
            q_json_array(node, "dirty-bitmaps") != NULL ? file_below(nodes, node) : NULL;

        if (path != NULL) {
            keep_node(qmp, vmid, process, node, path);
        }
    }
}

/* ------------------------------------------------------------------ its next start */

bool
changes_load(Qmp *qmp, const ChangesBitmap *made, const char *path, const ChangesBitmap *also,
             GError **error)
{
    if (!check_image(path, error) || !open_file(qmp, path, true, error)) {
        return false;
    }
    bool loaded = changes_unite(qmp, made, &in_file, also, error);
    close_file(qmp, NULL);
    return loaded;
}

static void
go_on_with_disk(Qmp *qmp, uint32_t vmid, JsonObject *node, const char *mark, GPtrArray *files)
{
    for (guint i = 0; i < files->len; i++) {
        g_auto(GStrv) parts = g_strsplit(files->pdata[i], ".", -1);
        ChangesBitmap bitmap = { q_json_string(node, "node-name", ""), parts[0] };
        g_autofree char *path = NULL;
        g_autoptr(GError) error = NULL;

        if (g_strv_length(parts) == 3 && strcmp(parts[1], mark) == 0
            && guest_changes_find(vmid, bitmap.name, mark, &path, NULL)
            && !(path != NULL ? changes_load(qmp, &bitmap, path, NULL, &error)
                              : changes_unite(qmp, &bitmap, NULL, NULL, &error))) {
            warn_lost(vmid, bitmap.name, error);
        }
    }
}

static char *
mark_at_start(const char *directory, const GuestProcess *process, const char *path)
{
    if (!zvol_mark_applies(path)) {
        return mark_of_open(process, path, false);
    }
    return has_device_open(process, path) ? zvol_mark_read(directory, path) : NULL;
}

void
guest_changes_go_on(Qmp *qmp, uint32_t vmid)
{
    g_autofree char *folder = changes_directory(vmid);
    g_autoptr(GPtrArray) files = q_dir_names(folder, "*.*");
    GuestProcess process;

    if (files->len == 0) {
        zvol_marks_remove(folder);
        return;
    }
    g_autoptr(JsonNode) answer = guest_process(vmid, &process) ? query_nodes(qmp) : NULL;
    JsonArray *nodes = answer != NULL ? json_node_get_array(answer) : NULL;
    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        const char *path = file_below(nodes, node);
        g_autofree char *mark = path != NULL ? mark_at_start(folder, &process, path) : NULL;

        if (mark != NULL) {
            go_on_with_disk(qmp, vmid, node, mark, files);
        }
    }
    /* For good: what a guest writes may outlast a power cut, and the new times of its file not. */
    guest_changes_forget(vmid, "", NULL);
    zvol_marks_remove(folder);
    g_autoptr(GError) unsynced = NULL;
    if (!q_sync_path(folder, 0, &unsynced) && unsynced->code != Q_ERROR_NOT_FOUND) {
        q_warn("VM %u: %s", vmid, unsynced->message);
    }
}
