#include "api/storage/reserved.h"
#include <stdlib.h>
#include <string.h>
#include "backup/core/selection.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "storage/core/storage_cfg.h"
#include "sys/paths.h"

/* /proc has links to every directory. */
#define RESERVED                                                                                   \
    Q_PVE_DIR "|(" Q_PVE_DIR "/(priv|nodes|local|ha)|" Q_DB_DIR "|" Q_STATE_DIR                    \
              "|(/var)?" Q_RUN_DIR "|/etc/corosync|/proc)(/.*)?"

/* Returns: (transfer full): "STORAGE CONTENT DIRECTORY" -> the directory */
static GHashTable *
content_directories(const char *text)
{
    static const char *const contents[] = { "images",   "iso",    "vztmpl", "backup",
                                            "snippets", "import", "rootdir" };
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);

        for (size_t k = 0; k < G_N_ELEMENTS(contents); k++) {
            char *directory = storage_section_folder(section, contents[k]);

            if (directory != NULL) {
                g_hash_table_insert(
                    found, g_strjoin(" ", ids->pdata[i], contents[k], directory, NULL), directory);
            }
        }
    }
    return found;
}

/* Returns: (transfer full). GLib keeps two leading slashes, but not three. */
static char *
normalize(const char *path)
{
    g_autofree char *absolute = g_strconcat("///", path, NULL);

    return g_canonicalize_filename(absolute, NULL);
}

static bool
is_reserved(const char *given, const GPtrArray *jobs)
{
    g_autofree char *directory = normalize(given);

    for (guint i = 0; i < jobs->len; i++) {
        const char *option = q_section_get(jobs->pdata[i], BACKUP_CONFIG_DIR, NULL);
        g_autofree char *archives = option != NULL ? normalize(option) : NULL;

        if (g_strcmp0(directory, archives) == 0) {
            return true;
        }
    }
    return q_matches(RESERVED, directory);
}

bool
api_storage_check_reserved(ApiCall *call, const char *before, const char *after, GError **error)
{
    if (api_is_root(call)) {
        return true;
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) config = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;
    if (config == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    g_autoptr(GHashTable) old = content_directories(before), new = content_directories(after);
    g_autoptr(GPtrArray) keys = q_sorted_keys(new);
    for (guint i = 0; i < keys->len; i++) {
        const char *directory = g_hash_table_lookup(new, keys->pdata[i]);

        if (g_hash_table_contains(old, keys->pdata[i])) {
            continue;
        }
        g_autofree char *real = realpath(directory, NULL);
        if (is_reserved(directory, jobs) || (real != NULL && is_reserved(real, jobs))) {
            return q_set_error(
                error, Q_ERROR_DENIED,
                "only root can use '%s' for a storage: it may hold the cluster's keys", directory);
        }
    }
    return true;
}
