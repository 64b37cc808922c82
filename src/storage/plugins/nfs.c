#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>
#include "storage/core/mount_command.h"
#include "storage/files/folder.h"
#include "storage/node/reach.h"
#include "storage/plugins/dir_priv.h"
#include "storage/plugins/mount.h"

/*
 * Storage type nfs: the export is mounted, and then a folder as any other. In the lab,
 * libnfs does the same (files.h), and QEMU opens images by its own driver.
 */

#define NFS_PORT 2049
#define REACH_MS 2000

static bool
mount_export(const QSection *section, const char *path, GError **error)
{
    g_autofree char *source = g_strdup_printf("%s:%s", q_section_get(section, "server", ""),
                                              q_section_get(section, "export", ""));
    /* An NFSv3 server keeps a dead node's locks until that node is back, and they would stop
     * qemu-img on every other node (S60). A later "lock" overrides this; NFSv4 ignores it. */
    g_autofree char *options = mount_command_options(section, "nolock");
    const char *argv[] = { "mount", "-t", "nfs", source, path, "-o", options, NULL };

    return storage_reach(q_section_get(section, "server", ""), NFS_PORT, REACH_MS, error)
           && storage_mount(section, argv, error);
}

static bool
make_folders(const QSection *section, GError **error)
{
    g_autoptr(Files) files = files_open(section, error);
    g_auto(GStrv) contents = storage_section_content(section);
    g_autofree char *root = storage_section_path(section);
    bool old = q_section_get_bool(section, "mkdir", true);

    if (files == NULL || !q_section_get_bool(section, "create-subdirs", old)) {
        return files != NULL;
    }
    for (int i = 0; contents[i] != NULL; i++) {
        g_autofree char *folder = storage_section_folder(section, contents[i]);

        /* "/mnt/pve/nas/template/iso": each level below the export */
        for (char *slash = folder != NULL ? folder + strlen(root) : NULL; slash != NULL;) {
            slash = strchr(slash + 1, '/');
            g_autofree char *level =
                slash != NULL ? g_strndup(folder, slash - folder) : g_strdup(folder);
            int failed = files_make_folder(files, level);
            if (failed == EROFS) {
                break; /* a read-only export is used with the directories that it has */
            }
            if (failed != 0) {
                return q_set_error_errno(error, failed, "cannot create '%s'", level);
            }
        }
    }
    return true;
}

static bool
nfs_attach(const QSection *section, GError **error)
{
    g_autofree char *path = storage_section_path(section);

    return files_by_nfs(section) || storage_folder_is_mounted(path)
           || mount_export(section, path, error);
}

static bool
nfs_activate(const QSection *section, GError **error)
{
    return files_by_nfs(section) ? make_folders(section, error)
                                 : storage_folder_activate(section, error);
}

static void
nfs_status(const QSection *section, StorageStatus *status)
{
    g_autofree char *path = storage_section_path(section);
    g_autoptr(GError) error = NULL;
    struct statvfs fs;

    if (!files_by_nfs(section)) {
        if (storage_folder_is_mounted(path)) {
            storage_folder_status(section, status);
        } else {
            status->why = g_strdup("is not mounted");
        }
        return;
    }
    g_autoptr(Files) files = files_open(section, &error);
    if (files == NULL || files_room(files, &fs) != 0) {
        status->why = g_strdup(error != NULL ? error->message : "the server does not respond");
        return;
    }
    storage_folder_fill_status(&fs, status);
}

static void
nfs_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_auto(FileVolume) parsed = { 0 };
    g_autofree char *root = storage_section_path(section);
    g_autofree char *path =
        file_volume_parse(name, &parsed, NULL) ? dir_volume_path(section, &parsed) : NULL;

    if (path != NULL && g_str_has_prefix(path, root)) {
        g_autofree char *joined =
            g_build_filename("/", q_section_get(section, "export", ""), path + strlen(root), NULL);
        g_autofree char *remote = g_canonicalize_filename(joined, "/");
        g_autofree char *server = g_ascii_strdown(q_section_get(section, "server", ""), -1);

        g_ptr_array_add(names, g_strdup_printf("nfs:%s:%s", server, remote));
    }
}

/* clang-format off */
const StoragePlugin storage_nfs = {
    .type = "nfs",
    .attach = nfs_attach,
    .activate = nfs_activate,
    .status = nfs_status,
    .names = nfs_names,
    DIR_VOLUME_METHODS,
};
/* clang-format on */
