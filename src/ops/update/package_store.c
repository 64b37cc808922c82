#include "ops/update/package_store.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "ops/update/request.h"
#include "ops/update/state.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/space.h"

enum {
    PACKAGE_MAX_BYTES = 512 * 1024 * 1024,
    PART_BYTES = 1024 * 1024,
    PRUNE_AFTER_S = 3600, /* a newer copy may belong to a command that is still checking it */
};

char *
package_store_path(const char *id, const char *name)
{
    g_assert(g_uuid_string_is_valid(id));
    return g_build_filename(UPDATE_PACKAGES_DIR, id, name, NULL);
}

static bool
write_copy(const char *id, const void *data, size_t size_bytes, GError **error)
{
    g_autofree char *directory = package_store_path(id, NULL);
    g_autofree char *path = package_store_path(id, PACKAGE_STORE_DEB);

    /* apt reads the file as the user _apt. */
    return q_space_check(path, size_bytes, 0, error) && q_file_make_dir(directory, 0755, error)
           && q_file_write_atomic(path, data, size_bytes, 0644, error);
}

char *
package_store_import(const char *id, const char *file, GError **error)
{
    struct stat info;
    size_t size_bytes = 0;

    if (stat(file, &info) != 0) {
        q_set_error_errno(error, errno, "cannot read '%s'", file);
        return NULL;
    }
    if (!S_ISREG(info.st_mode) || info.st_size > PACKAGE_MAX_BYTES) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a package of Quorate: it is %s", file,
                    S_ISREG(info.st_mode) ? "too large" : "not a regular file");
        return NULL;
    }
    g_autofree char *data = q_file_read(file, PACKAGE_MAX_BYTES, &size_bytes, error);
    return data != NULL && write_copy(id, data, size_bytes, error)
               ? g_compute_checksum_for_data(G_CHECKSUM_SHA256, (guchar *)data, size_bytes)
               : NULL;
}

bool
package_store_fetch(Ops *ops, const char *id, const char *source, GError **error)
{
    g_autoptr(GByteArray) data = g_byte_array_new();

    if (strcmp(source, ops->node) == 0) {
        return true;
    }
    while (data->len <= PACKAGE_MAX_BYTES) {
        JsonObject *parameters = q_json_with_string("id", id);
        gsize size_bytes = 0;

        json_object_set_int_member(parameters, "offset", data->len);
        g_autoptr(JsonNode) response =
            update_get(ops, source, parameters, error, "/nodes/%s/update-package-data", source);
        if (response == NULL) {
            return q_prefix_error(error, "cannot get the package from %s: ", source);
        }
        g_autofree guchar *part = g_base64_decode(json_node_get_string(response), &size_bytes);
        if (size_bytes == 0) {
            return write_copy(id, data->data, data->len, error);
        }
        g_byte_array_append(data, part, (guint)size_bytes);
    }
    return q_set_error(error, Q_ERROR_FULL, "the package on %s is too large", source);
}

char *
package_store_read(const char *id, int64_t offset, GError **error)
{
    g_autofree char *path = package_store_path(id, PACKAGE_STORE_DEB);
    g_autofree guchar *part = g_malloc(PART_BYTES);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size_bytes = fd >= 0 ? pread(fd, part, PART_BYTES, offset) : -1;

    if (size_bytes < 0) {
        q_set_error_errno(error, errno, "cannot read '%s'", path);
    }
    if (fd >= 0) {
        close(fd);
    }
    return size_bytes >= 0 ? g_base64_encode(part, (gsize)size_bytes) : NULL;
}

bool
package_store_verify(const char *id, const char *sha256, GError **error)
{
    g_autofree char *path = package_store_path(id, PACKAGE_STORE_DEB);
    size_t size_bytes = 0;
    g_autofree char *data = q_file_read(path, PACKAGE_MAX_BYTES, &size_bytes, NULL);
    g_autofree char *actual =
        data != NULL ? g_compute_checksum_for_data(G_CHECKSUM_SHA256, (guchar *)data, size_bytes)
                     : NULL;

    return g_strcmp0(actual, sha256) == 0
           || q_set_error(error, Q_ERROR_IO,
                          "the copy '%s' is %s: run 'pvecm rolling-update --package' again", path,
                          data != NULL ? "damaged" : "missing or unreadable");
}

void
package_store_remove(const char *id, const char *name)
{
    g_autofree char *path = package_store_path(id, name);
    const char *const argv[] = { "rm", "-rf", "--one-file-system", "--", path, NULL };
    g_autoptr(GError) error = NULL;

    if (!q_run_ok(argv, NULL, NULL, &error)) {
        q_warn("leaving '%s' behind: %s", path, error->message);
    }
}

void
package_store_prune(Ops *ops)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) ids = q_dir_names(UPDATE_PACKAGES_DIR, "*");

    for (guint i = 0; state != NULL && i < ids->len; i++) {
        const char *id = ids->pdata[i];
        g_autofree char *path = g_uuid_string_is_valid(id) ? package_store_path(id, NULL) : NULL;
        struct stat info;

        if (path != NULL && !update_state_needs_package(state, id) && stat(path, &info) == 0
            && time(NULL) - info.st_mtime > PRUNE_AFTER_S) {
            package_store_remove(id, NULL);
        }
    }
}
