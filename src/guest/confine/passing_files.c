#include "guest/confine/passing_files.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "guest/core/option_parts.h"
#include "storage/files/approvals.h"
#include "storage/files/open.h"
#include "sys/fd.h"
#include "sys/file.h"

constexpr size_t COPY_MAX_BYTES = 1U << 31;
constexpr mode_t LOG_MODE = 0644;

bool
passing_path_is_untrusted(const char *path)
{
    g_autofree char *root = nullptr;

    g_free(storage_locate_path(path, &root));
    return root != nullptr;
}

/* @path may be an approved link whose target does not exist yet. */
static int
create_beneath(const char *root, const char *path, int flags)
{
    g_autofree char *target_root = nullptr;
    g_autofree char *target = storage_follow_approved(root, path, &target_root);

    if (target != nullptr && target_root == nullptr) {
        return open(target, flags | O_NOCTTY | O_CLOEXEC, LOG_MODE);
    }
    return storage_open_strictly(target_root ?: root, target ?: path, flags | O_EXCL, LOG_MODE);
}

int
passing_open_path(const char *path, int flags, GError **error)
{
    g_autofree char *root = nullptr;
    g_autofree char *located = storage_locate_path(path, &root);
    int fd = root != nullptr ? storage_open_beneath(root, located, flags & ~O_CREAT, 0)
                             : open(path, flags | O_NOCTTY | O_CLOEXEC, LOG_MODE);

    if (root != nullptr && fd < 0 && errno == ENOENT && (flags & O_CREAT) != 0) {
        fd = create_beneath(root, located, flags);
    }
    if (fd < 0 && root != nullptr) {
        storage_open_error(error, errno, located);
    } else if (fd < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
    }
    return fd;
}

int
passing_open_socket(const char *path, bool is_server, GError **error)
{
    g_autofree char *root = nullptr;
    g_autofree char *located = storage_locate_path(path, &root);
    g_auto(StoragePin) entry = {};
    int failed = storage_pin_entry(root, located, &entry);

    if (failed != 0) {
        g_autofree char *directory = g_path_get_dirname(located);

        storage_open_error(error, failed, directory);
        return -1;
    }
    if (is_server) {
        return passing_bind(entry.path, error);
    }
    /* connect() would follow a link. */
    int found = open(entry.path, O_PATH | O_CLOEXEC | (root != nullptr ? O_NOFOLLOW : 0));
    g_autofree char *name = g_strdup_printf("/proc/self/fd/%d", found);
    int fd = found >= 0 ? q_unix_connect(name, SOCK_STREAM) : -1;
    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot connect to '%s'", path);
    }
    if (found >= 0) {
        close(found);
    }
    return fd;
}

int
passing_open_readable(const char *path, bool *is_copy, GError **error)
{
    int file = passing_open_path(path, O_RDONLY, error);
    struct stat found;

    /* A share decides by more than the mode, whether it is trusted or not. */
    *is_copy = file >= 0
               && (passing_path_is_untrusted(path) || storage_path_is_on_share(path)
                   || fstat(file, &found) != 0 || (found.st_mode & S_IROTH) == 0);
    if (!*is_copy) {
        return file;
    }
    size_t length = 0;
    g_autofree char *name = g_strdup_printf("/proc/self/fd/%d", file);
    g_autofree char *content = q_file_read(name, COPY_MAX_BYTES, &length, error);
    close(file);
    if (content == nullptr) {
        q_prefix_error(error, "cannot copy '%s': ", path);
        return -1;
    }
    int fd = memfd_create("args", MFD_CLOEXEC);
    if (fd >= 0 && q_write_all(fd, content, length)) {
        return fd;
    }
    q_set_error_errno(error, errno, "cannot copy '%s'", path);
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}

/* ------------------------------------------------------------------ -drive */

static void
// NOLINTNEXTLINE(misc-no-recursion): the length of a backing chain is limited
flatten(GPtrArray *parts, const char *name, JsonNode *value)
{
    if (JSON_NODE_HOLDS_NULL(value)) {
        option_parts_set(parts, name, ""); /* no backing file */
        return;
    }
    if (!JSON_NODE_HOLDS_OBJECT(value)) {
        bool is_text = json_node_get_value_type(value) == G_TYPE_STRING;

        option_parts_set(parts, name,
                         is_text                        ? json_node_get_string(value)
                         : json_node_get_boolean(value) ? "on"
                                                        : "off");
        return;
    }
    g_autoptr(GList) members = json_object_get_members(json_node_get_object(value));
    for (GList *member = members; member != nullptr; member = member->next) {
        g_autofree char *inner = g_strconcat(name, ".", member->data, nullptr);

        flatten(parts, inner, json_object_get_member(json_node_get_object(value), member->data));
    }
}

static bool
is_on(const GPtrArray *parts, const char *name)
{
    const char *value = option_parts_find(parts, name, nullptr);

    return value != nullptr && q_is_word_of("on yes true y", value);
}

/* Returns: (transfer full): the drive of @parts, as far as it decides how its files are opened */
static JsonObject *
node_of_drive(const GPtrArray *parts)
{
    g_autofree char *root = nullptr;
    g_autofree char *path = storage_locate_path(option_parts_find(parts, "file", nullptr), &root);
    struct stat found;
    bool is_device = stat(path, &found) == 0 && !S_ISREG(found.st_mode);
    JsonObject *node =
        q_json_with_string("driver", option_parts_have(parts, "format", "qcow2") ? "qcow2" : "raw");
    JsonObject *file = q_json_with_string("driver", is_device ? "host_device" : "file");
    JsonObject *cache = json_object_new();

    json_object_set_string_member(file, "filename", path);
    json_object_set_object_member(node, "file", file);
    json_object_set_boolean_member(node, "read-only",
                                   is_on(parts, "readonly") || is_on(parts, "read-only")
                                       || option_parts_have(parts, "media", "cdrom"));
    json_object_set_boolean_member(cache, "direct",
                                   is_on(parts, "cache.direct")
                                       || option_parts_have(parts, "cache", "none")
                                       || option_parts_have(parts, "cache", "directsync"));
    json_object_set_object_member(node, "cache", cache);
    return node;
}

bool
passing_drive(Passing *passing, GPtrArray *parts, GError **error)
{
    static const char *const children[] = { "file", "data-file", "backing" };

    g_ptr_array_insert(parts, 0, g_strdup("")); /* -drive has no type, which the first part is */
    g_autoptr(JsonObject) node = node_of_drive(parts);
    bool is_passed = passing_block_node(passing, node, error);

    option_parts_set(parts, "file", nullptr);
    for (size_t i = 0; i < G_N_ELEMENTS(children); i++) {
        if (json_object_has_member(node, children[i])) {
            flatten(parts, children[i], json_object_get_member(node, children[i]));
        }
    }
    option_parts_set(parts, "auto-read-only", "off"); /* QEMU would need a second descriptor */
    g_ptr_array_remove_index(parts, 0);
    return is_passed;
}
