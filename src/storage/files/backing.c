#include "storage/files/backing.h"
#include <errno.h>
#include <unistd.h>
#include "storage/core/qcow2_links.h"
#include "storage/files/files.h"
#include "storage/files/handle.h"
#include "storage/files/trust.h"

enum { HEAD_BYTES = 4096, CHAIN_MAX = 16 }; /* QEMU writes the names right after the header */

static bool
check_present(const char *name, const char *role, GError **error)
{
    return name == NULL || name[0] != '/' || access(name, F_OK) == 0 || errno != ENOENT
           || q_set_error(error, Q_ERROR_NOT_FOUND, "its %s '%s' does not exist on this node", role,
                          name);
}

/* The header of a confined VM may name only some files, such as the base of a linked clone. */
static bool
check_allowed(const QSection *section, const char *path, const Qcow2Links *links, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (links->data_file == NULL
        && (links->backing == NULL || q_matches("\\.\\./\\d+/base-[^/]+", links->backing))) {
        return true;
    }
    g_autoptr(StorageHandle) handle = storage_handle_open(section, path, "qcow2", &cause);
    return handle != NULL || cause->code != Q_ERROR_DENIED || q_propagate_error(error, &cause);
}

bool
storage_check_backing_files(const QSection *section, const char *path, GError **error)
{
    g_autoptr(Files) host = files_open(NULL, NULL);
    /* The images of an untrusted storage may name only files inside it. */
    g_autofree char *image = storage_is_trusted(section) ? g_strdup(path) : NULL;

    for (int depth = 0; image != NULL && depth < CHAIN_MAX; depth++) {
        uint8_t head[HEAD_BYTES];
        ssize_t length = files_read(host, image, head, sizeof head, 0);
        g_autofree char *directory = g_path_get_dirname(image);
        g_auto(Qcow2Links) links = { 0 };

        if (length < 0 || !qcow2_links_parse(head, (size_t)length, &links, NULL)) {
            return true;
        }
        if (!check_present(links.backing, "backing file", error)
            || !check_present(links.data_file, "data file", error)
            || !check_allowed(section, path, &links, error)) {
            return false;
        }
        g_free(image);
        image = links.backing != NULL && g_strcmp0(links.backing_format, "qcow2") == 0
                    ? g_canonicalize_filename(links.backing, directory)
                    : NULL;
    }
    return true;
}
