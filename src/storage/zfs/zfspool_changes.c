#include <errno.h>
#include <sys/stat.h>
#include "storage/core/zfs_send_parser.h"
#include "storage/plugins/changes_priv.h"
#include "storage/zfs/zfspool_priv.h"
#include "sys/log.h"

/* The changes between two snapshots, from the records of an incremental stream. */

static bool
feed(gpointer parser, const uint8_t *bytes, size_t length, GError **error)
{
    return zfs_send_parser_feed(parser, bytes, length, error);
}

static bool
parse_stream(const char *from, const char *to, ZfsSendParser *parser, GError **error)
{
    const char *const argv[] = { "zfs", "send", "-i", from, to, NULL };

    return storage_changes_read(argv, feed, parser, error) && zfs_send_parser_end(parser, error);
}

/* Takes over @path, which is NULL after an error. */
static bool
stat_image(char *path, struct stat *info, GError **error)
{
    g_autofree char *owned = path;

    return owned != NULL
           && (stat(owned, info) == 0 || q_set_error_errno(error, errno, "image '%s'", owned));
}

/* The stream has no file names. The image is taken to be the object that it is in the volume now,
 * and the parser notices if it could be another. */
static bool
file_changes(const QSection *section, const char *name, const char *from, const char *to,
             const char *snapshot, ChangeSet *changes, GError **error)
{
    const StoragePlugin *plugin = &storage_zfspool;
    struct stat info = { 0 };

    if (!zfs_open(section, name, error)
        || !stat_image(plugin->path(section, name, NULL, NULL, NULL, error), &info, error)) {
        return false;
    }
    ZfsSendParser parser = { .changes = changes, .file_object = info.st_ino };
    if (!parse_stream(from, to, &parser, error)) {
        return false;
    }
    if (!parser.is_ambiguous) {
        change_set_finish(changes, parser.file_bytes);
        return true;
    }
    bool ok = stat_image(plugin->open_snapshot(section, name, snapshot, NULL, error), &info, error);
    plugin->close_snapshot(section, name, snapshot);
    change_set_add_written(changes, 0, G_MAXUINT64);
    change_set_finish(changes, info.st_size);
    return ok;
}

static bool
read_volsize(GHashTable *found, const char *what, guint64 *size_bytes, GError **error)
{
    const char *text = g_hash_table_lookup(g_hash_table_lookup(found, what), "volsize");

    return (text != NULL && g_ascii_string_to_unsigned(text, 10, 1, G_MAXINT64, size_bytes, NULL))
           || q_set_error(error, Q_ERROR_IO, "ZFS reports no volsize for '%s'", what);
}

bool
zfs_changes(const QSection *section, const char *name, const char *base, const char *snapshot,
            ChangeSet *changes, GError **error)
{
    g_autofree char *dataset = zfs_dataset(section, name);
    g_autofree char *from = g_strconcat(dataset, "@", base, NULL);
    g_autofree char *to = g_strconcat(dataset, "@", snapshot, NULL);
    g_autoptr(GHashTable) found =
        zfs_get_existing(section, (const char *[]){ from, to, NULL }, "type,volsize", error);

    if (found == NULL) {
        return false;
    }
    if (!g_hash_table_contains(found, from) || !g_hash_table_contains(found, to)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "snapshot '%s' does not exist",
                           g_hash_table_contains(found, from) ? snapshot : base);
    }
    if (g_str_equal(base, snapshot)) {
        return true;
    }
    if (!zfs_check_send(section, name, error)) {
        return false;
    }
    if (zfs_is_file(section, name)) {
        return file_changes(section, name, from, to, snapshot, changes, error);
    }
    ZfsSendParser parser = { .changes = changes };
    guint64 base_bytes = 0, size_bytes = 0;
    if (!read_volsize(found, from, &base_bytes, error)
        || !read_volsize(found, to, &size_bytes, error)
        || !parse_stream(from, to, &parser, error)) {
        return false;
    }
    change_set_add_hole(changes, base_bytes, G_MAXUINT64);
    change_set_finish(changes, size_bytes);
    g_autoptr(GError) cause = NULL;
    if (!zfs_drop_old_holes(from, changes, &cause) && storage_changes_are_wanted(NULL)) {
        q_warn("cannot list the holes of '%s', so they count as changed: %s", from, cause->message);
    }
    change_set_finish(changes, size_bytes); /* holes may have been split */
    return storage_changes_are_wanted(error);
}
