#include <errno.h>
#include <fcntl.h>
#include <nfsc/libnfs.h>
#include <nfsc/libnfs-raw.h>
#include <nfsc/libnfs-raw-mount.h>
#include <string.h>
#include "storage/files/files_priv.h"
#include "storage/node/lab_clients.h"
#include "storage/node/reach.h"
#include "storage/node/scan.h"

/* An NFS server without the kernel: libnfs speaks version 3, and finds it by the portmapper. */

#define NFS_PORT 2049
#define PORTMAPPER_PORT 111
#define REACH_MS 2000
#define REPLY_MS 5000    /* a server that is slower than that is not there */
#define REMOVE_MS 600000 /* it replies when it has freed the whole image */
#define FOLDER_MODE 0740
#define FILE_MODE 0640

struct NfsFiles {
    struct nfs_context *context;
    char *path; /* of the storage: what paths begin with */
};

static int reply_ms = REPLY_MS;

void
files_set_nfs_timeout(int timeout_ms)
{
    reply_ms = timeout_ms;
}

bool
files_by_nfs(const QSection *section)
{
    return strcmp(q_section_type(section), "nfs") == 0 && storage_has_lab_clients();
}

GPtrArray *
storage_nfs_exports(const char *server, GError **error)
{
    if (!storage_reach(server, PORTMAPPER_PORT, REACH_MS, error)) {
        return NULL;
    }
    struct exportnode *exports = mount_getexports(server);
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
    for (struct exportnode *one = exports; one != NULL; one = one->ex_next) {
        GString *clients = g_string_new(NULL);

        for (struct groupnode *group = one->ex_groups; group != NULL; group = group->gr_next) {
            g_string_append_printf(clients, "%s%s", clients->len > 0 ? "," : "", group->gr_name);
        }
        g_ptr_array_add(lines, g_strdup(one->ex_dir));
        g_ptr_array_add(lines, clients->len > 0 ? g_string_free(clients, FALSE)
                                                : (g_string_free(clients, TRUE), g_strdup("*")));
    }
    mount_free_export_list(exports);
    return lines;
}

/* "/mnt/pve/nas/images/100" -> "/images/100", as the mounted export names it */
static const char *
remote(const NfsFiles *files, const char *path)
{
    size_t length = strlen(files->path);

    g_assert(strncmp(path, files->path, length) == 0);
    return path[length] != '\0' ? path + length : "/";
}

char *
files_address(const QSection *section, const char *path)
{
    if (!files_by_nfs(section)) {
        return g_strdup(path);
    }
    g_autofree char *root = storage_section_path(section);
    g_autofree char *file =
        g_strconcat(q_section_get(section, "export", ""), path + strlen(root), NULL);
    /* qemu-img decodes a URL: unescaped, the name "a%2f..%2f" would leave the VM's directory. */
    g_autofree char *escaped =
        g_uri_escape_string(file, G_URI_RESERVED_CHARS_ALLOWED_IN_PATH, FALSE);
    return g_strdup_printf("nfs://%s%s", q_section_get(section, "server", ""), escaped);
}

NfsFiles *
nfs_files_open(const QSection *section, GError **error)
{
    const char *server = q_section_get(section, "server", "");
    const char *export = q_section_get(section, "export", "");

    if (!storage_reach(server, NFS_PORT, REACH_MS, error)) {
        return NULL;
    }
    NfsFiles *files = g_new0(NfsFiles, 1);
    files->context = nfs_init_context();
    files->path = storage_section_path(section);
    nfs_set_timeout(files->context, reply_ms);
    nfs_set_autoreconnect(files->context, 0);
    if (nfs_mount(files->context, server, export) != 0) {
        q_set_error(error, Q_ERROR_IO, "cannot use %s:%s: %s", server, export,
                    nfs_get_error(files->context));
        nfs_files_close(files);
        return NULL;
    }
    return files;
}

void
nfs_files_close(NfsFiles *files)
{
    if (files != NULL) {
        nfs_destroy_context(files->context);
        g_free(files->path);
        g_free(files);
    }
}

int
nfs_files_stat(NfsFiles *files, const char *path, FileInfo *info)
{
    struct nfs_stat_64 st;
    int result = nfs_stat64(files->context, remote(files, path), &st);

    if (result == 0) {
        *info = (FileInfo){ (st.nfs_mode & S_IFMT) == S_IFDIR, st.nfs_size, st.nfs_used,
                            st.nfs_ctime, st.nfs_mtime };
    }
    return -result;
}

int
nfs_files_room(NfsFiles *files, struct statvfs *fs)
{
    return -nfs_statvfs(files->context, "/", fs);
}

void
nfs_files_names(NfsFiles *files, const char *folder, GPtrArray *names)
{
    struct nfsdir *dir;

    if (nfs_opendir(files->context, remote(files, folder), &dir) != 0) {
        return;
    }
    for (struct nfsdirent *entry; (entry = nfs_readdir(files->context, dir)) != NULL;) {
        if (strcmp(entry->name, ".") != 0 && strcmp(entry->name, "..") != 0) {
            g_ptr_array_add(names, g_strdup(entry->name));
        }
    }
    nfs_closedir(files->context, dir);
}

ssize_t
nfs_files_read(NfsFiles *files, const char *path, void *into, size_t length, uint64_t offset)
{
    struct nfsfh *file;

    if (nfs_open(files->context, remote(files, path), O_RDONLY, &file) != 0) {
        return -1;
    }
    int got = nfs_pread(files->context, file, offset, length, into);
    nfs_close(files->context, file);
    return got < 0 ? -1 : got;
}

int
nfs_files_make_folder(NfsFiles *files, const char *path)
{
    int result = -nfs_mkdir2(files->context, remote(files, path), FOLDER_MODE);

    return result == EEXIST ? 0 : result;
}

int
nfs_files_create(NfsFiles *files, const char *path)
{
    struct nfsfh *file;
    int result = nfs_open2(files->context, remote(files, path), O_CREAT | O_EXCL | O_WRONLY,
                           FILE_MODE, &file);

    if (result == 0) {
        nfs_close(files->context, file);
    }
    return -result;
}

int
nfs_files_set_size(NfsFiles *files, const char *path, uint64_t size_bytes)
{
    return -nfs_truncate(files->context, remote(files, path), size_bytes);
}

int
nfs_files_write(NfsFiles *files, const char *path, const char *text)
{
    struct nfsfh *file;
    int length = strlen(text), written = 0;
    int result = nfs_open2(files->context, remote(files, path), O_CREAT | O_TRUNC | O_WRONLY,
                           FILE_MODE, &file);

    if (result != 0) {
        return -result;
    }
    while (written < length && result >= 0) {
        result = nfs_pwrite(files->context, file, written, length - written, text + written);
        written += MAX(result, 0);
    }
    nfs_close(files->context, file);
    return result < 0 ? -result : 0;
}

int
nfs_files_rename(NfsFiles *files, const char *from, const char *to)
{
    return -nfs_rename(files->context, remote(files, from), remote(files, to));
}

int
nfs_files_remove(NfsFiles *files, const char *path)
{
    nfs_set_timeout(files->context, REMOVE_MS);
    int result = -nfs_unlink(files->context, remote(files, path));
    nfs_set_timeout(files->context, reply_ms);
    return result;
}

int
nfs_files_remove_folder(NfsFiles *files, const char *path)
{
    return -nfs_rmdir(files->context, remote(files, path));
}

int
nfs_files_chmod(NfsFiles *files, const char *path, int mode)
{
    return -nfs_chmod(files->context, remote(files, path), mode);
}

int
nfs_files_link(NfsFiles *files, const char *from, const char *to)
{
    return -nfs_link(files->context, remote(files, from), remote(files, to));
}

int
nfs_file_open(NfsFiles *files, const char *path, bool create, struct nfsfh **file)
{
    int flags = create ? O_CREAT | O_EXCL | O_WRONLY : O_RDONLY;

    return -nfs_open2(files->context, remote(files, path), flags, FILE_MODE, file);
}

void
nfs_file_close(NfsFiles *files, struct nfsfh *file)
{
    nfs_close(files->context, file);
}

int
nfs_file_sync(NfsFiles *files, struct nfsfh *file)
{
    return -nfs_fsync(files->context, file);
}

int
nfs_file_read(NfsFiles *files, struct nfsfh *file, void *into, size_t length, uint64_t offset)
{
    return nfs_pread(files->context, file, offset, length, into);
}

int
nfs_file_write(NfsFiles *files, struct nfsfh *file, const void *bytes, size_t length,
               uint64_t offset)
{
    return nfs_pwrite(files->context, file, offset, length, bytes);
}
