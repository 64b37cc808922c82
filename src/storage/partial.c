#include "storage/partial.h"
#include <errno.h>
#include "base/property_string.h"
#include "storage/files/files.h"
#include "storage/node/deadline.h"
#include "storage/plugins/plugin.h"

enum { REMOVE_MS = 5000 };

typedef struct {
    Files *files;
    char *path;
    int result;
} Removal;

static void
remove_file(gpointer data)
{
    Removal *removal = data;

    removal->result = files_remove(removal->files, removal->path);
}

static void
removal_free(gpointer data)
{
    Removal *removal = data;

    files_close(removal->files);
    g_free(removal->path);
    g_free(removal);
}

/* @section: (nullable): of its storage */
static bool
remove_partial(const QSection *section, const char *directory, const char *name, GError **error)
{
    if (directory == NULL || !q_matches("vzdump-[-\\w.]+\\.dat", name)) {
        return true;
    }
    Files *files = files_open(section, error);
    if (files == NULL) {
        return false;
    }
    g_autofree char *place = section != NULL
                                 ? g_strdup_printf("storage '%s'", q_section_id(section))
                                 : g_strdup_printf("directory '%s'", directory);
    Removal *removal = g_new(Removal, 1);
    *removal = (Removal){ files, g_build_filename(directory, name, NULL), 0 };
    if (!storage_within(REMOVE_MS, remove_file, removal, removal_free)) {
        return q_set_error(error, Q_ERROR_TIMEOUT, "%s is still deleting it", place);
    }
    int result = removal->result;
    removal_free(removal);
    return result == 0 || result == ENOENT || q_set_error_errno(error, result, "%s", place);
}

bool
storage_partial_remove(StorageSet *set, const char *id, const char *name, GError **error)
{
    Storage *storage = storage_get(set, id, error);

    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    g_autofree char *directory = storage_section_folder(storage_section(storage), "backup");
    return remove_partial(storage_section(storage), directory, name, error);
}

bool
storage_partial_remove_path(const char *path, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path), *name = g_path_get_basename(path);

    return remove_partial(NULL, directory, name, error);
}
