#include "storage/probe.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "base/json.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/type.h"
#include "storage/files/files.h"
#include "storage/files/mark.h"
#include "storage/medium.h"
#include "storage/plugins/pool_mark.h"
#include "sys/process.h"

enum { SECTION_MAX_BYTES = 65536, PROBE_FILE_BYTES = 4096, ZFS_MAGIC = 0x2fc12fc1 };

char *
storage_section_text(const QSection *section)
{
    g_autoptr(GPtrArray) keys = q_section_keys(section);
    GString *text = g_string_new(NULL);

    g_string_append_printf(text, "%s: %s\n", q_section_type(section), q_section_id(section));
    for (guint i = 0; i < keys->len; i++) {
        g_string_append_printf(text, "\t%s %s\n", (char *)keys->pdata[i],
                               q_section_get(section, keys->pdata[i], ""));
    }
    return g_string_free(text, FALSE);
}

/* @media: (out) (nullable): the text after the first NUL; borrowed from the result */
static char *
read_input(const char **media)
{
    char *text = g_malloc0(SECTION_MAX_BYTES + 1);
    size_t length = 0;

    for (ssize_t got; length < SECTION_MAX_BYTES
                      && (got = read(STDIN_FILENO, text + length, SECTION_MAX_BYTES - length)) > 0;
         length += got) {
    }
    *media = strlen(text) < length ? text + strlen(text) + 1 : NULL;
    return text;
}

/* Fails after a shutdown of the file system, while the kernel still serves lookups from its cache.
 */
static bool
can_sync(const char *folder)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd >= 0 && fsync(fd) == 0;

    if (fd >= 0) {
        close(fd);
    }
    return synced;
}

/* Without a write, so that an idle node does not wear its disks. Removing a file that does not
 * exist fails on a read-only file system, and blocks on a frozen one. */
static bool
is_writable_local_disk(const char *folder, const char *absent_file)
{
    struct statfs fs;

    return statfs(folder, &fs) == 0
           && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC
               || fs.f_type == BTRFS_SUPER_MAGIC || fs.f_type == ZFS_MAGIC)
           && access(folder, W_OK) == 0 && unlink(absent_file) != 0 && errno == ENOENT
           && can_sync(folder);
}

/* A file system may still be read when it takes no more writes: images would notice, nobody else.
 */
static bool
try_writing(const QSection *section, bool spares_disk, bool *is_read_only, GError **error)
{
    g_autofree char *folder = storage_section_folder(section, "images");
    g_autofree char *node = q_node_name();
    g_autofree char *path =
        folder != NULL ? g_strdup_printf("%s/.quorate-probe-%s", folder, node) : NULL;
    g_autoptr(Files) files = path != NULL ? files_open(section, error) : NULL;

    if (files == NULL) {
        return path == NULL;
    }
    if (spares_disk && is_writable_local_disk(folder, path)) {
        return true;
    }
    files_remove(files, path); /* of one that was killed */
    int failed = files_create(files, path);
    if (failed == 0) {
        failed = files_set_size(files, path, PROBE_FILE_BYTES, true);
        files_remove(files, path);
    }
    *is_read_only = failed == EROFS || failed == EACCES || failed == EPERM;
    /* One that is full is not lost: nobody could list or free anything there. With
     * `create-subdirs 0`, the directory is missing until the first image is created. */
    return failed == 0 || failed == ENOENT || failed == ENOSPC || failed == EDQUOT
           || q_set_error_errno(error, failed, "cannot write to '%s'", folder);
}

/* A template's cloud-init drive keeps the name of a VM's disk, so volumes count by their owner. */
static bool
are_of_templates(const GPtrArray *volumes)
{
    g_autoptr(GHashTable) templates = g_hash_table_new(NULL, NULL);

    for (guint i = 0; i < volumes->len; i++) {
        const StorageVolume *volume = volumes->pdata[i];

        if (q_matches(".*[:/]base-[^/]*", volume->volid)) {
            g_hash_table_add(templates, GUINT_TO_POINTER(volume->vmid));
        }
    }
    for (guint i = 0; i < volumes->len; i++) {
        const StorageVolume *volume = volumes->pdata[i];

        if (!g_hash_table_contains(templates, GUINT_TO_POINTER(volume->vmid))) {
            return false;
        }
    }
    return true;
}

/* Returns: whether the storage does its job. A read-only one does, unless it holds VMs' disks. */
static bool
check_access(Storage *storage, const char *mode, JsonObject *answer, GError **error)
{
    bool is_read_only = false;
    g_autoptr(GError) cause = NULL;
    bool writes = try_writing(storage_section(storage), strcmp(mode, STORAGE_PROBE_CHECK) == 0,
                              &is_read_only, &cause);
    g_autoptr(GPtrArray) volumes = is_read_only ? storage_list(storage, "images", 0, NULL) : NULL;

    json_object_set_boolean_member(answer, "unwritable", !writes);
    json_object_set_boolean_member(answer, "read-only", volumes != NULL);
    if (writes || (volumes != NULL && are_of_templates(volumes))) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&cause));
    return false;
}

/* `local` is always in a set. The text names one storage, and perhaps that of its base. */
static Storage *
find_probed(StorageSet *set, GError **error)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    const char *found = "local";

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];

        if (q_section_get(storage_set_section(set, id, NULL), "base", NULL) != NULL) {
            return storage_get(set, id, error);
        }
        found = strcmp(id, "local") != 0 ? id : found;
    }
    return storage_get(set, found, error);
}

/* Opening a base scans for devices, so a probe does that only when the group is missing. */
static bool
activate(Storage *storage, GError **error)
{
    return (q_section_get(storage_section(storage), "base", NULL) != NULL
            && storage_activate_attached(storage, NULL))
           || storage_activate(storage, error);
}

/* Marks a medium that is new, and reports this node's row if that has changed. */
static void
add_row(Storage *storage, const char *node, const char *mode, JsonObject *answer)
{
    const char *media = storage_set_media(storage_set_of(storage));
    const QSection *section = storage_section(storage);

    if (media == NULL) {
        return;
    }
    g_autoptr(JsonObject) entry = storage_media_entry(media, storage_id(storage));
    JsonObject *before = storage_media_row(entry, node);
    MarkAction action = mode != NULL ? MARK_WRITE : MARK_READ;
    g_autoptr(JsonObject) row = NULL;
    if (storage_takes_mark(section)) {
        row = storage_mark_row(section, entry, node, action, NULL);
    } else if (storage_last_verdict(storage) == MEDIUM_NEW) {
        row = storage_pool_row(storage_plugin(storage), section, NULL);
    }
    if (row != NULL && (before == NULL || !json_object_equal(before, row))) {
        json_object_set_object_member(answer, "row", g_steal_pointer(&row));
    }
}

/* Returns: whether this process can probe again */
static bool
probe(const char *text, const char *media, const char *mode)
{
    g_autofree char *node = q_node_name();
    g_autoptr(StorageSet) set = storage_set_parse(text, node);
    g_autoptr(JsonObject) answer = json_object_new();
    g_autoptr(GError) error = NULL;
    StorageStatus status = { 0 };
    Storage *storage = find_probed(set, &error);

    storage_set_expect(set, media);
    if (storage != NULL && activate(storage, &error)) {
        storage_status(storage, &status);
        if (status.active) {
            add_row(storage, node, mode, answer);
        }
        if (status.active && mode != NULL && storage_has_content(storage, "images")) {
            status.active = check_access(storage, mode, answer, &error);
        }
    }
    if (storage != NULL) {
        json_object_set_string_member(answer, "medium",
                                      medium_verdict_name(storage_last_verdict(storage)));
    }
    json_object_set_boolean_member(answer, "active", status.active);
    json_object_set_int_member(answer, "total", status.total_bytes);
    json_object_set_int_member(answer, "used", status.used_bytes);
    json_object_set_int_member(answer, "avail", status.avail_bytes);
    if (!status.active) {
        json_object_set_string_member(answer, "error",
                                      error != NULL        ? error->message
                                      : status.why != NULL ? status.why
                                                           : "is not active");
        /* A server that cannot be reached may be back in a moment; anything else is as it is. */
        json_object_set_boolean_member(answer, "broken",
                                       !g_error_matches(error, Q_ERROR, Q_ERROR_UNREACHABLE)
                                           && !g_error_matches(error, Q_ERROR, Q_ERROR_TIMEOUT));
    }
    /* The other types run tools or client libraries, whose state must not outlive a probe. */
    bool repeats =
        status.active && storage_type_is_host_directory(storage_type_of(storage_section(storage)));
    json_object_set_boolean_member(answer, "repeats", repeats);
    storage_status_clear(&status);
    g_autofree char *line = q_json_object_text(answer, Q_JSON_COMPACT);
    printf("%s\n", line);
    return fflush(stdout) == 0 && repeats;
}

int
storage_probe_main(const char *mode)
{
    const char *media = NULL;
    g_autofree char *text = read_input(&media);
    g_autofree char *request = g_malloc(SECTION_MAX_BYTES + 1);

    for (ssize_t got; probe(text, media, mode)
                      && (got = recv(STDOUT_FILENO, request, SECTION_MAX_BYTES, 0)) > 0;) {
        request[got] = '\0';
        mode = request[0] != '\0' ? request : NULL;
        media = media != NULL ? request + MIN(strlen(request) + 1, (size_t)got) : NULL;
    }
    return 0;
}
