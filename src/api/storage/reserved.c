#include "api/storage/reserved.h"
#include <stdlib.h>
#include <string.h>
#include "api/storage/trust.h"
#include "backup/core/selection.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "guest/core/mapping.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/trust.h"
#include "storage/core/type.h"
#include "sys/paths.h"

/* Reserved with everything below them. Pools and disks are mounted under any other name. */
#define SYSTEM_TREES                                                                               \
    "/(bin|boot|dev|etc|lib(32|64|x32)?|proc|root|run|sbin|sys|usr)|/home/[^/]+/\\.[^/]+"          \
    "|/var/(backups|cache|lock|log|mail|run|spool)|" Q_DB_DIR "|" Q_STATE_DIR "[^/]*"              \
    "|/var/lib/(apt|ceph|corosync|dkms|dpkg|iscsi|nfs|pam|private|samba|sss|systemd)"
#define SYSTEM_PARENTS "/|/var(/lib)?|/home"
#define RESERVED "(" SYSTEM_TREES ")(/.*)?|" SYSTEM_PARENTS "|/home/[^/]+|(/var)?/tmp"
/* A mount here would hide other storages, and a mapping would expose them. */
#define STORAGE_PARENTS "/mnt(/pve)?|/var/lib/vz"
/* These make mount(8) or its helpers use a file, directory or program of the host. */
#define HOST_OPTIONS                                                                               \
    "(?i)r?bind|move|remount|(loop|u?helper|conf)(=.*)?|(cred|secretfile|x-mount\\.|-).*|.*/.*"

/* Returns: (transfer full). GLib keeps two leading slashes, but not three. */
static char *
normalize(const char *path)
{
    g_autofree char *absolute = g_strconcat("///", path, NULL);

    return g_canonicalize_filename(absolute, NULL);
}

static bool
is_reserved(const char *given, bool is_tree, const GPtrArray *jobs)
{
    g_autofree char *directory = normalize(given);
    g_autofree char *prefix = g_strconcat(directory, "/", NULL);

    for (guint i = 0; i < jobs->len; i++) {
        const char *option = q_section_get(jobs->pdata[i], BACKUP_CONFIG_DIR, NULL);
        g_autofree char *archives = option != NULL ? normalize(option) : NULL;

        if (archives != NULL
            && (strcmp(directory, archives) == 0
                || (is_tree && g_str_has_prefix(archives, prefix)))) {
            return true;
        }
    }
    return q_matches(RESERVED, directory) || (is_tree && q_matches(STORAGE_PARENTS, directory));
}

/* Returns: (transfer full): @path with the symbolic links of its existing part resolved */
static char *
resolve(const char *path)
{
    g_autofree char *whole = normalize(path);

    for (size_t length = MIN(strlen(whole), PATH_MAX); length > 0; length--) {
        g_autofree char *head = g_strndup(whole, length);
        g_autofree char *real = strchr("/", whole[length]) != NULL ? realpath(head, NULL) : NULL;

        if (real != NULL) {
            return g_build_filename(real, whole + length, NULL);
        }
    }
    return g_steal_pointer(&whole);
}

static bool
refuse_directory(const char *directory, GError **error)
{
    return q_set_error(error, Q_ERROR_DENIED,
                       "only root can use the directory '%s': it may hold system files or keys",
                       directory);
}

/* @directory, @stored: (nullable): the new and the present value
 * @is_tree: its subdirectories are affected too, as by a mount or a mapping */
static bool
check_directory(const char *directory, const char *stored, bool is_tree, const GPtrArray *jobs,
                GError **error)
{
    if (directory == NULL || g_strcmp0(directory, stored) == 0) {
        return true;
    }
    g_autofree char *real = resolve(directory);
    /* After a symbolic link such as /var/run, ".." does not lead where normalize() assumes. */
    if (q_matches(".*/\\.\\.(/.*)?", directory) || is_reserved(directory, is_tree, jobs)
        || is_reserved(real, is_tree, jobs)) {
        return refuse_directory(directory, error);
    }
    return true;
}

/* @stored: (nullable) */
static bool
check_mount(const QSection *section, const QSection *stored, const GPtrArray *jobs, GError **error)
{
    g_auto(GStrv) options = g_strsplit(q_section_get(section, "options", ""), ",", -1);
    g_auto(GStrv) kept =
        g_strsplit(stored != NULL ? q_section_get(stored, "options", "") : "", ",", -1);

    for (char **option = options; *option != NULL; option++) {
        if (q_matches(HOST_OPTIONS, *option)
            && !g_strv_contains((const char *const *)kept, *option)) {
            return q_set_error(error, Q_ERROR_DENIED, "only root can set the mount option '%.*s'",
                               (int)strcspn(*option, "="), *option);
        }
    }
    return check_directory(q_section_get(section, "path", NULL),
                           stored != NULL ? q_section_get(stored, "path", NULL) : NULL, true, jobs,
                           error);
}

static const char *const contents[] = { "images",   "iso",    "vztmpl", "backup",
                                        "snippets", "import", "rootdir" };

/* A share over a directory of a trusted storage, or inside one, would replace its hook scripts. */
static bool
check_covers_none(const QSection *section, const StorageConfig *config, GError **error)
{
    g_autofree char *point = resolve(q_section_get(section, "path", ""));
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    for (guint i = 0; i < ids->len; i++) {
        const QSection *other = storage_config_find(config, ids->pdata[i], NULL);
        /* A share that does not respond would block realpath(). */
        bool is_share = storage_type_of(other)->client == STORAGE_CLIENT_MOUNT;

        for (size_t n = 0; other != section && storage_trust_option(other) != STORAGE_TRUST_OFF
                           && n < G_N_ELEMENTS(contents);
             n++) {
            g_autofree char *given = storage_section_folder(other, contents[n]);
            g_autofree char *folder = given == NULL ? NULL
                                      : is_share    ? normalize(given)
                                                    : resolve(given);

            if (folder != NULL
                && (storage_path_beneath(point, folder) != NULL
                    || storage_path_beneath(folder, point) != NULL)) {
                return q_set_error(
                    error, Q_ERROR_DENIED,
                    "only root can mount a share at '%s': it would replace files of storage '%s'",
                    point, q_section_id(other));
            }
        }
    }
    return true;
}

/* @stored: (nullable) */
static bool
check_storage(const QSection *section, const QSection *stored, const GPtrArray *jobs,
              GError **error)
{
    const char *root = storage_type_of(section)->layout == STORAGE_LAYOUT_FILES
                           ? q_section_get(section, "path", NULL)
                           : NULL;
    bool is_new =
        root != NULL && (stored == NULL || strcmp(root, q_section_get(stored, "path", "")) != 0);
    g_autofree char *real = is_new ? resolve(root) : NULL;
    const char *repository = q_section_get(section, "repository", "");

    if (repository[0] == '/'
        && (stored == NULL || strcmp(repository, q_section_get(stored, "repository", "")) != 0)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root can use a path as the repository");
    }
    /* A link may lead anywhere beneath the storage's own directory. */
    if (is_new && q_matches(SYSTEM_PARENTS, real)) {
        return refuse_directory(root, error);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(contents); i++) {
        g_autofree char *new = storage_section_folder(section, contents[i]);
        g_autofree char *old = stored != NULL ? storage_section_folder(stored, contents[i]) : NULL;

        if (!check_directory(new, old, false, jobs, error)) {
            return false;
        }
    }
    return storage_type_of(section)->client != STORAGE_CLIENT_MOUNT
           || check_mount(section, stored, jobs, error);
}

bool
api_storage_check_reserved(ApiCall *call, const char *before, const char *after, GError **error)
{
    if (api_has_root_rights(call)) {
        return true;
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) config = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;
    if (config == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    g_autoptr(StorageConfig) old = storage_config_parse(before), new = storage_config_parse(after);
    g_autoptr(GPtrArray) ids = storage_config_ids(new);
    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(new, ids->pdata[i], NULL);
        const QSection *stored = storage_config_find(old, ids->pdata[i], NULL);
        bool mounts_anew = storage_type_of(section)->client == STORAGE_CLIENT_MOUNT
                           && storage_has_other_files(stored, section);

        if (!check_storage(section, stored, jobs, error)
            || (mounts_anew && !check_covers_none(section, new, error))
            || !api_storage_check_trust(stored, section, error)) {
            return false;
        }
    }
    return true;
}

/* Returns: (transfer full): "MAPPING,NODE,DIRECTORY" -> the directory (nullable) */
static GHashTable *
mapped_directories(const char *text)
{
    g_autoptr(GPtrArray) mappings = guest_mapping_list(text);
    GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (guint i = 0; i < mappings->len; i++) {
        const GuestMapping *mapping = mappings->pdata[i];

        for (char **entry = mapping->map; *entry != NULL; entry++) {
            g_autofree char *node = guest_mapping_property(*entry, "node");
            char *path = guest_mapping_property(*entry, "path");

            g_hash_table_insert(found, g_strjoin(",", mapping->id, node, path, NULL), path);
        }
    }
    return found;
}

bool
api_mapping_check_reserved(ApiCall *call, const char *before, const char *after, GError **error)
{
    if (api_has_root_rights(call)) {
        return true;
    }
    g_autoptr(GHashTable) old = mapped_directories(before), new = mapped_directories(after);
    g_autoptr(GPtrArray) keys = q_sorted_keys(new);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) config = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;
    if (config == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    for (guint i = 0; i < keys->len; i++) {
        if (!check_directory(g_hash_table_lookup(new, keys->pdata[i]),
                             g_hash_table_lookup(old, keys->pdata[i]), true, jobs, error)) {
            return false;
        }
    }
    return true;
}
