#include "backup/files/tree.h"
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include "backup/files/bundle.h"
#include "backup/files/channel.h"

constexpr guint LIST_MAX_ENTRIES = 250000;

/* Returns: (transfer full): @path in the appliance, with its volume mounted */
static char *
resolve(Appliance *appliance, const char *path, GError **error)
{
    const GPtrArray *volumes = appliance_volumes(appliance);
    g_autofree char *name = g_strndup(path + 1, strcspn(path + 1, "/"));

    for (guint i = 0; i < volumes->len; i++) {
        ApplianceVolume *volume = volumes->pdata[i];

        if (strcmp(volume->name, name) == 0) {
            return appliance_mount(appliance, volume, error)
                       ? g_strconcat(volume->mount_point, path + 1 + strlen(name), nullptr)
                       : nullptr;
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND,
                "a path begins with one of the backup's file systems, which '/' lists");
    return nullptr;
}

/* ------------------------------------------------------------------ lists */

static void
set_text(JsonObject *row, const char *member, const char *text)
{
    g_autofree char *printable = channel_printable(text);

    json_object_set_string_member(row, member, printable);
}

static JsonObject *
row_new(const char *directory, const char *name, const char *type, bool is_leaf)
{
    g_autofree char *path = g_strconcat(directory, "/", name, nullptr);
    g_autofree char *encoded = g_base64_encode((const guchar *)path, strlen(path));
    JsonObject *row = q_json_with_string("filepath", encoded);

    set_text(row, "text", name);
    json_object_set_string_member(row, "type", type);
    json_object_set_int_member(row, "leaf", is_leaf);
    return row;
}

/* @row: (transfer full) */
static void
append_row(GString *rows, JsonObject *row)
{
    g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);

    g_string_append_printf(rows, "%s%s", rows->len > 1 ? "," : "", text);
    json_object_unref(row);
}

static void
list_volumes(const GPtrArray *volumes, GString *rows)
{
    for (guint i = 0; i < volumes->len; i++) {
        const ApplianceVolume *volume = volumes->pdata[i];
        JsonObject *row = row_new("", volume->name, "v", volume->obstacle != nullptr);

        json_object_set_int_member(row, "size", MAX(volume->size_bytes, 0));
        set_text(row, "filesystem", *volume->type != '\0' ? volume->type : "unknown");
        append_row(rows, row);
    }
}

static JsonObject *
file_row(const char *directory, const ApplianceFile *file)
{
    const char *type = S_ISDIR(file->mode)    ? "d"
                       : S_ISLNK(file->mode)  ? "l"
                       : S_ISBLK(file->mode)  ? "b"
                       : S_ISCHR(file->mode)  ? "c"
                       : S_ISFIFO(file->mode) ? "p"
                       : S_ISSOCK(file->mode) ? "s"
                                              : "f";
    JsonObject *row = row_new(directory, file->name, type, !S_ISDIR(file->mode));

    if (file->is_readable) {
        json_object_set_int_member(row, "mtime", file->mtime_s);
    }
    if (file->is_readable && S_ISREG(file->mode)) {
        json_object_set_int_member(row, "size", file->size_bytes);
    }
    if (file->target != nullptr) {
        set_text(row, "target", file->target);
    }
    return row;
}

static bool
list_directory(Appliance *appliance, const char *path, GString *rows, GError **error)
{
    g_autofree char *inside = resolve(appliance, path, error);

    if (inside == nullptr) {
        return false;
    }
    g_autoptr(GPtrArray) files = appliance_list(appliance, inside, error);
    for (guint i = 0; files != nullptr && i < files->len; i++) {
        append_row(rows, file_row(path, files->pdata[i]));
        if (files->len > LIST_MAX_ENTRIES || rows->len >= CHANNEL_FRAME_MAX_BYTES) {
            return q_set_error(error, Q_ERROR_FULL,
                               "its %u entries are too many for a list. Download the directory, or "
                               "a file by its path",
                               files->len);
        }
    }
    return files != nullptr;
}

GBytes *
file_tree_list(Appliance *appliance, const char *path, GError **error)
{
    g_autoptr(GString) rows = g_string_new("[");

    if (strcmp(path, "/") == 0) {
        list_volumes(appliance_volumes(appliance), rows);
    } else if (!list_directory(appliance, path, rows, error)) {
        q_prefix_error(error, "cannot list '%s': ", path);
        return nullptr;
    }
    g_string_append_c(rows, ']');
    return g_string_free_to_bytes(g_steal_pointer(&rows));
}

/* ------------------------------------------------------------------ downloads */

typedef struct {
    Appliance *appliance;
    int fd;
    Bundle *bundle;    /* nullptr for a single file */
    GHashTable *names; /* only for tar: the first name of each inode that has several */
} Download;

static bool
send_data(gpointer download, const void *bytes, size_t length, GError **error)
{
    return channel_send(((Download *)download)->fd, CHANNEL_DATA, bytes, length, error);
}

static bool
copy_file(Download *download, const char *inside, int64_t size_bytes, GError **error)
{
    for (int64_t offset = 0; offset < size_bytes;) {
        g_autoptr(GBytes) piece =
            appliance_read(download->appliance, inside, offset, size_bytes - offset, error);

        if (piece == nullptr) {
            return false;
        }
        size_t length;
        const void *bytes = g_bytes_get_data(piece, &length);
        if (!(download->bundle != nullptr ? bundle_write(download->bundle, bytes, length, error)
                                          : send_data(download, bytes, length, error))) {
            return false;
        }
        offset += (int64_t)length;
    }
    return true;
}

/* Returns: (nullable): the name under which the archive already has @file */
static const char *
earlier_name(Download *download, const ApplianceFile *file, const char *name)
{
    if (download->names == nullptr || !S_ISREG(file->mode) || file->links < 2) {
        return nullptr;
    }
    g_autofree char *key = g_strdup_printf("%" PRId64 ":%" PRId64, file->file_system, file->inode);
    const char *earlier = g_hash_table_lookup(download->names, key);
    if (earlier == nullptr) {
        g_hash_table_insert(download->names, g_steal_pointer(&key), g_strdup(name));
    }
    return earlier;
}

static bool
add_entry(Download *download, const char *inside, const char *name, const ApplianceFile *file,
          GError **error)
{
    g_autoptr(GHashTable) xattrs = nullptr;

    if (!file->is_readable) {
        return q_set_error(error, Q_ERROR_IO, "its inode cannot be read");
    }
    if (download->names != nullptr
        && (xattrs = appliance_xattrs(download->appliance, inside, error)) == nullptr) {
        return false;
    }
    const char *target = S_ISLNK(file->mode) ? file->target : earlier_name(download, file, name);
    BundleEntry entry = { name,
                          file->mode,
                          file->uid,
                          file->gid,
                          (uint64_t)file->size_bytes,
                          (uint64_t)file->device,
                          file->mtime_s,
                          target,
                          xattrs };
    return bundle_add(download->bundle, &entry, error)
           && (!S_ISREG(file->mode) || target != nullptr
               || copy_file(download, inside, file->size_bytes, error));
}

/* The limit of a path's length bounds the recursion. */
static bool
add_tree(Download *download, const char *inside, const char *name, const ApplianceFile *file,
         GError **error)
{
    g_autoptr(GPtrArray) children = nullptr;

    if (!add_entry(download, inside, name, file, error)
        || (S_ISDIR(file->mode)
            && (children = appliance_list(download->appliance, inside, error)) == nullptr)) {
        return q_prefix_error(error, "'%s': ", name);
    }
    for (guint i = 0; children != nullptr && i < children->len; i++) {
        const ApplianceFile *child = children->pdata[i];
        g_autofree char *child_inside = g_strconcat(inside, "/", child->name, nullptr);
        g_autofree char *child_name = g_strconcat(name, "/", child->name, nullptr);

        if (!add_tree(download, child_inside, child_name, child, error)) {
            return false;
        }
    }
    return true;
}

static bool
send_content(Download *download, const char *path, bool as_tar, GError **error)
{
    g_autofree char *inside = resolve(download->appliance, path, error);

    if (inside == nullptr) {
        return false;
    }
    g_autoptr(ApplianceFile) file = appliance_stat(download->appliance, inside, error);
    if (file == nullptr) {
        return false;
    }
    if (file->target != nullptr) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "it is a symbolic link to '%s'. Download that, or the link's directory",
                           file->target);
    }
    if (!file->is_readable || !(S_ISREG(file->mode) || S_ISDIR(file->mode))) {
        return q_set_error(error, Q_ERROR_INVALID, "it is neither a regular file nor a directory");
    }
    g_autoptr(JsonObject) head =
        S_ISREG(file->mode) ? q_json_with_int("size", file->size_bytes) : json_object_new();
    if (!channel_send_object(download->fd, head, error)) {
        return false;
    }
    if (S_ISREG(file->mode)) {
        return copy_file(download, inside, file->size_bytes, error);
    }
    g_autoptr(Bundle) bundle =
        bundle_new(as_tar ? BUNDLE_TAR_ZST : BUNDLE_ZIP, send_data, download);
    g_autoptr(GHashTable) names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    download->bundle = bundle;
    download->names = as_tar ? names : nullptr;
    return add_tree(download, inside, strrchr(path, '/') + 1, file, error)
           && bundle_finish(bundle, error);
}

bool
file_tree_download(Appliance *appliance, const char *path, bool as_tar, int fd, GError **error)
{
    return (send_content(&(Download){ appliance, fd }, path, as_tar, error)
            && channel_send(fd, CHANNEL_END, nullptr, 0, error))
           || q_prefix_error(error, "cannot download '%s': ", path);
}
