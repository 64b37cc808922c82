#include "storage/core/storage_cfg.h"
#include <string.h>
#include "base/round_trip.h"
#include "base/sorted.h"
#include "storage/core/storage_fault.h"
#include "storage/core/storage_key.h"
#include "storage/core/volume_id.h"

enum { WARNINGS_MAX = 200 };

struct StorageConfig {
    QSectionConfig *file;     /* all that stands there: this is changed, and written back */
    QSectionConfig *storages; /* what counts of it, and `local` always */
    GPtrArray *warnings;
};

/* ------------------------------------------------------------------ reading */

static void
warn(StorageConfig *config, const char *format, ...)
{
    va_list args;

    if (config->warnings->len >= WARNINGS_MAX) {
        return;
    }
    va_start(args, format);
    g_ptr_array_add(config->warnings, g_strdup_vprintf(format, args));
    va_end(args);
}

/* What the type cannot hold is left out. (transfer full): "none" if nothing else is left */
static char *
settle_content(StorageConfig *config, const QSection *section)
{
    const StorageType *type = storage_type_find(q_section_type(section));
    g_auto(GStrv) parts = q_split_list(q_section_get(section, "content", ""));
    g_autoptr(GString) kept = g_string_new(NULL);

    for (int i = 0; parts[i] != NULL; i++) {
        if (!q_is_word_of(type->contents, parts[i])) {
            warn(config, "storage '%s': type '%s' cannot hold '%s'", q_section_id(section),
                 type->type, parts[i]);
        } else if (strcmp(parts[i], "none") != 0) {
            g_string_append_printf(kept, "%s%s", kept->len > 0 ? "," : "", parts[i]);
        }
    }
    return g_strdup(kept->len > 0 ? kept->str : "none");
}

/* (transfer full) (nullable): the value of @name in @section, if it is valid */
static char *
valid_value(StorageConfig *config, const QSection *section, const char *name)
{
    const QKey *key = storage_key_find(name);
    const char *id = q_section_id(section), *type = q_section_type(section);
    char *value = NULL;
    g_autoptr(GError) error = NULL;

    if (key == NULL || !storage_key_is_of(key, type)) {
        warn(config, "storage '%s': key '%s' is not known for type '%s'", id, name, type);
    } else if (strcmp(name, "content") == 0) {
        value = settle_content(config, section);
    } else if (!key->secret) {
        value = storage_key_check(key, type, q_section_get(section, name, ""), &error);
    }
    if (error != NULL) {
        warn(config, "storage '%s': key '%s' does not count: %s", id, name, error->message);
    }
    return value;
}

static void
apply_faults(StorageConfig *config, const QSection *written, QSection *storage)
{
    g_autofree char *fault = storage_fault_find(written);

    if (fault != NULL) {
        q_section_set(storage, STORAGE_FAULT_KEY, fault);
        warn(config, "%s; storage '%s' is inactive", fault, q_section_id(written));
    }
    /* Otherwise the retention of vzdump.conf would apply. */
    if (storage_retention_is_doubted(written)) {
        q_section_set(storage, "prune-backups", "keep-all=1");
    }
}

/* Adds the valid keys of @section to the storages, unless the section as a whole is invalid. */
static void
add_storage(StorageConfig *config, const QSection *section)
{
    const char *id = q_section_id(section), *type = q_section_type(section);
    g_autoptr(GPtrArray) keys = q_section_keys(section);
    g_autoptr(GHashTable) values = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);

    if (storage_type_find(type) == NULL) {
        warn(config, "ignoring storage '%s': unknown type '%s'", id, type);
        return;
    }
    if (!storage_id_is_valid(id)) {
        warn(config, "ignoring storage '%s': invalid ID", id);
        return;
    }
    for (guint i = 0; i < keys->len; i++) {
        if (!g_hash_table_contains(values, keys->pdata[i])) {
            g_hash_table_insert(values, keys->pdata[i],
                                valid_value(config, section, keys->pdata[i]));
        }
    }
    if (storage_type_find(type)->client == STORAGE_CLIENT_MOUNT
        && g_hash_table_lookup(values, "path") == NULL) {
        g_hash_table_insert(values, (char *)"path", g_strdup_printf("/mnt/pve/%s", id));
        g_ptr_array_add(keys, (char *)"path");
    }
    for (const QKey *key = storage_keys; key->name != NULL; key++) {
        if (storage_key_is_fixed(key, type) && g_hash_table_lookup(values, key->name) == NULL) {
            warn(config, "storage '%s' does not count: '%s' is missing", id, key->name);
            return;
        }
    }
    QSection *storage = q_section_config_add(config->storages, type, id, NULL);
    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *value = NULL;
        if (g_hash_table_steal_extended(values, keys->pdata[i], NULL, (gpointer *)&value)) {
            q_section_set(storage, keys->pdata[i], value);
        }
    }
    apply_faults(config, section, storage);
}

/* `local` is the node's own folder whatever the file says, or fails to say. */
static void
ensure_local(QSectionConfig *storages)
{
    const QSection *local = q_section_config_find(storages, "local");

    if (local != NULL && strcmp(q_section_type(local), "dir") == 0
        && strcmp(q_section_get(local, "path", ""), "/var/lib/vz") == 0) {
        return;
    }
    q_section_config_remove(storages, "local");
    QSection *own = q_section_config_add(storages, "dir", "local", NULL);
    q_section_set(own, "path", "/var/lib/vz");
    q_section_set(own, "content", "images,rootdir,vztmpl,iso,backup,snippets");
    q_section_set(own, "prune-backups", "keep-all=1");
}

/* Tells anew what counts, after each change of the file. */
static void
read_storages(StorageConfig *config)
{
    g_clear_pointer(&config->storages, q_section_config_free);
    g_ptr_array_set_size(config->warnings, 0);
    config->storages = q_section_config_parse(NULL);
    GPtrArray *told = q_section_config_warnings(config->file);
    for (guint i = 0; i < told->len; i++) {
        warn(config, "%s", (char *)told->pdata[i]);
    }
    GPtrArray *sections = q_section_config_sections(config->file);
    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (q_section_config_find(config->file, q_section_id(section)) == section) {
            add_storage(config, section);
        }
    }
    ensure_local(config->storages);
}

StorageConfig *
storage_config_parse(const char *text)
{
    StorageConfig *config = g_new0(StorageConfig, 1);

    config->file = q_section_config_parse(text);
    config->warnings = g_ptr_array_new_with_free_func(g_free);
    read_storages(config);
    return config;
}

QSectionConfig *
storage_config_parse_valid(const char *text)
{
    g_autoptr(StorageConfig) config = storage_config_parse(text);

    return g_steal_pointer(&config->storages);
}

void
storage_config_free(StorageConfig *config)
{
    if (config != NULL) {
        q_section_config_free(config->file);
        q_section_config_free(config->storages);
        g_ptr_array_unref(config->warnings);
        g_free(config);
    }
}

char *
storage_config_text(const StorageConfig *config)
{
    return q_section_config_text(config->file);
}

char *
storage_config_checked_text(const StorageConfig *config, GError **error)
{
    return q_section_config_checked_text(config->file, error);
}

GPtrArray *
storage_config_warnings(const StorageConfig *config)
{
    return config->warnings;
}

GPtrArray *
storage_config_ids(const StorageConfig *config)
{
    g_autoptr(GHashTable) ids = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, NULL);
    GPtrArray *sections = q_section_config_sections(config->storages);

    for (guint i = 0; i < sections->len; i++) {
        g_hash_table_add(ids, (gpointer)q_section_id(sections->pdata[i]));
    }
    return q_sorted_keys(ids);
}

const QSection *
storage_config_find(const StorageConfig *config, const char *id, GError **error)
{
    const QSection *section = q_section_config_find(config->storages, id);

    if (section == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' does not exist", id);
    }
    return section;
}

/* ------------------------------------------------------------------ changing */

/* What would be accepted and have no effect, or a wrong one. Files that have it keep it. */
static const struct {
    const char *key, *value, *instead; /* @value NULL: any */
} missing[] = {
    { "snapshot-as-volume-chain", "1", "snapshots are made inside qcow2 images" },
    { "saferemove_throughput", NULL, "use saferemove-stepsize" },
    { "authsupported", NULL, "omit it, Ceph ignores it" },
    { "encryption-key", NULL, "backup servers are not supported" },
    { "master-pubkey", NULL, "backup servers are not supported" },
};

static bool
check_supported(const QKey *key, const char *value, GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(missing); i++) {
        if (strcmp(missing[i].key, key->name) == 0
            && (missing[i].value == NULL || strcmp(missing[i].value, value) == 0)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED, "not supported yet: %s",
                               missing[i].instead);
        }
    }
    return true;
}

static void
arrange(QSection *section)
{
    g_autoptr(GString) required = g_string_new(NULL);

    for (const QKey *key = storage_keys; key->name != NULL; key++) {
        if (storage_key_is_fixed(key, q_section_type(section))) {
            g_string_append_printf(required, "%s%s", required->len > 0 ? " " : "", key->name);
        }
    }
    q_section_arrange(section, required->str);
}

static bool
set_value(QSection *section, const QKey *key, const char *given, bool is_new, GError **error)
{
    const char *type = q_section_type(section);
    g_autofree char *value = storage_key_check(key, type, given, error);

    if (value == NULL || !check_supported(key, value, error)) {
        return false;
    }
    if (!is_new && storage_key_is_fixed(key, type)
        && g_strcmp0(q_section_get(section, key->name, NULL), value) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "can't change value of fixed parameter '%s'",
                           key->name);
    }
    bool is_default = strcmp(key->name, "disable") == 0 && strcmp(value, "0") == 0;
    q_section_set(section, key->name, is_default || key->secret ? NULL : value);
    return true;
}

static bool
set_values(QSection *section, GHashTable *values, bool is_new, GError **error)
{
    const char *type = q_section_type(section);
    g_autoptr(GPtrArray) names = q_sorted_keys(values);
    g_autoptr(GError) cause = NULL;

    /* A wrong required key is the first thing to be told. */
    for (int required = 1; required >= 0; required--) {
        for (guint i = 0; i < names->len; i++) {
            const QKey *key = storage_key_find(names->pdata[i]);

            if (key == NULL || !storage_key_is_of(key, type)) {
                return q_error_blame(error, names->pdata[i], "storage type '%s' has no key '%s'",
                                     type, (char *)names->pdata[i]);
            }
            if (storage_key_is_fixed(key, type) == (required == 1)
                && !set_value(section, key, g_hash_table_lookup(values, key->name), is_new,
                              &cause)) {
                return q_error_blame(error, key->name, "%s", cause->message);
            }
        }
    }
    if (!storage_section_check_folders(section, &cause)) {
        return q_error_blame(error, "content-dirs", "%s", cause->message);
    }
    arrange(section);
    return true;
}

bool
storage_config_add(StorageConfig *config, const char *type, const char *id, GHashTable *values,
                   GError **error)
{
    if (storage_type_find(type) == NULL) {
        g_autofree char *names = storage_type_names();
        return q_error_blame(error, "type", "unknown storage type '%s'; expected one of %s", type,
                             names);
    }
    if (!storage_id_is_valid(id)) {
        return q_error_blame(
            error, "storage",
            "'%s' is not a storage id: a letter, then letters, digits, - _ . and a letter "
            "or digit at the end",
            id);
    }
    if (storage_config_find(config, id, NULL) != NULL
        || q_section_config_find(config->file, id) != NULL) { /* there, though it does not count */
        return q_set_error(error, Q_ERROR_EXISTS, "storage ID '%s' already defined", id);
    }
    for (const QKey *key = storage_keys; key->name != NULL; key++) {
        bool can_default = storage_type_find(type)->client == STORAGE_CLIENT_MOUNT
                           && strcmp(key->name, "path") == 0;

        if (storage_key_is_fixed(key, type) && !can_default
            && !g_hash_table_contains(values, key->name)) {
            return q_error_blame(error, key->name, "property is missing and it is not optional");
        }
    }
    QSection *section = q_section_config_add(config->file, type, id, error);
    if (section == NULL) {
        return false;
    }
    if (storage_type_find(type)->client == STORAGE_CLIENT_MOUNT
        && !g_hash_table_contains(values, "path")) {
        g_autofree char *path = g_strdup_printf("/mnt/pve/%s", id);
        q_section_set(section, "path", path);
    }
    if (!set_values(section, values, true, error)) {
        q_section_config_remove(config->file, id);
        return false;
    }
    read_storages(config);
    return true;
}

static bool
remove_keys(QSection *section, GHashTable *values, char **removed, GError **error)
{
    for (int i = 0; removed != NULL && removed[i] != NULL; i++) {
        const QKey *key = storage_key_find(removed[i]);

        if (g_hash_table_contains(values, removed[i])) {
            return q_error_blame(error, "delete", "cannot set and delete '%s' at the same time",
                                 removed[i]);
        }
        if (q_section_get(section, removed[i], NULL) == NULL
            && (key == NULL || !storage_key_is_of(key, q_section_type(section)))) {
            return q_error_blame(error, "delete", "no such option '%s'", removed[i]);
        }
        if (key != NULL && storage_key_is_fixed(key, q_section_type(section))) {
            return q_error_blame(error, "delete", "unable to delete required option '%s'",
                                 removed[i]);
        }
        q_section_set(section, removed[i], NULL);
    }
    return true;
}

bool
storage_config_set(StorageConfig *config, const char *id, GHashTable *values, char **removed,
                   GError **error)
{
    QSection *section = q_section_config_find(config->file, id);

    if (section == NULL && strcmp(id, "local") == 0) {
        /* The built-in one becomes a section of the file with its first change. */
        g_autoptr(GHashTable) own = g_hash_table_new(g_str_hash, g_str_equal);
        const QSection *builtin = q_section_config_find(config->storages, "local");
        g_autoptr(GPtrArray) keys = q_section_keys(builtin);

        for (guint i = 0; i < keys->len; i++) {
            g_hash_table_insert(own, keys->pdata[i],
                                (char *)q_section_get(builtin, keys->pdata[i], NULL));
        }
        section = q_section_config_add(config->file, "dir", "local", error);
        if (section == NULL || !set_values(section, own, true, error)) {
            return false;
        }
    }
    if (section == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' does not exist", id);
    }
    if (storage_type_find(q_section_type(section)) == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "storage '%s': the type '%s' is not known here", id,
                           q_section_type(section));
    }
    if (!remove_keys(section, values, removed, error)
        || !set_values(section, values, false, error)) {
        return false;
    }
    read_storages(config);
    return true;
}

bool
storage_config_remove(StorageConfig *config, const char *id, GError **error)
{
    GPtrArray *sections = q_section_config_sections(config->file);

    for (guint i = 0; i < sections->len; i++) {
        const char *base = q_section_get(sections->pdata[i], "base", "");
        g_autofree char *prefix = g_strconcat(id, ":", NULL);

        if (g_str_has_prefix(base, prefix)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "can't remove storage '%s' - it is the base of '%s'", id,
                               q_section_id(sections->pdata[i]));
        }
    }
    if (!q_section_config_remove(config->file, id)) {
        if (strcmp(id, "local") == 0) {
            return q_set_error(
                error, Q_ERROR_CONFLICT,
                "storage 'local' cannot be removed; to disable it: pvesm set local --disable 1");
        }
        return q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' does not exist", id);
    }
    read_storages(config);
    return true;
}

/* ------------------------------------------------------------------ one storage */

bool
storage_section_is_disabled(const QSection *section)
{
    return q_section_get_bool(section, "disable", false)
           || q_section_get(section, STORAGE_FAULT_KEY, NULL) != NULL;
}

bool
storage_section_is_shared(const QSection *section)
{
    const StorageType *type = storage_type_find(q_section_type(section));

    return (type != NULL && type->always_shared) || q_section_get_bool(section, "shared", false);
}

bool
storage_section_is_on(const QSection *section, const char *node)
{
    const char *nodes = q_section_get(section, "nodes", NULL);
    g_auto(GStrv) list = q_split_list(nodes != NULL ? nodes : "");

    return nodes == NULL || strcmp(q_section_id(section), "local") == 0
           || g_strv_contains((const char *const *)list, node);
}

char **
storage_section_content(const QSection *section)
{
    const StorageType *type = storage_type_find(q_section_type(section));

    return q_split_list(q_section_get(section, "content", type != NULL ? type->standard : ""));
}

char *
storage_section_format(const QSection *section)
{
    const StorageType *type = storage_type_find(q_section_type(section));
    g_auto(GStrv) formats = g_strsplit(type != NULL ? type->formats : "raw", " ", -1);

    return g_strdup(q_section_get(section, "format", formats[0] != NULL ? formats[0] : "raw"));
}

char *
storage_section_path(const QSection *section)
{
    return storage_type_of(section)->layout == STORAGE_LAYOUT_FILES
               ? g_strdup(q_section_get(section, "path", NULL))
               : NULL;
}

char *
storage_section_folder(const QSection *section, const char *content)
{
    g_auto(GStrv) moved = q_split_list(q_section_get(section, "content-dirs", ""));
    g_autofree char *path = storage_section_path(section);
    const char *folder = file_content_folder(content);

    for (int i = 0; moved[i] != NULL; i++) {
        size_t length = strlen(content);

        if (strncmp(moved[i], content, length) == 0 && moved[i][length] == '='
            && !g_regex_match_simple("(^|/)\\.\\.(/|$)", moved[i] + length + 1, 0, 0)) {
            folder = moved[i] + length + 1;
        }
    }
    return path != NULL && folder != NULL ? g_build_filename(path, folder, NULL) : NULL;
}

/* "my/images", "/my//images/" */
static bool
is_same_folder(const char *one, const char *other)
{
    g_autofree char *a = g_canonicalize_filename(one, "/");
    g_autofree char *b = g_canonicalize_filename(other, "/");

    return strcmp(a, b) == 0;
}

bool
storage_section_check_folders(const QSection *section, GError **error)
{
    g_auto(GStrv) contents = storage_section_content(section);

    for (int i = 0; contents[i] != NULL; i++) {
        g_autofree char *folder = storage_section_folder(section, contents[i]);

        for (int n = 0; folder != NULL && n < i; n++) {
            g_autofree char *other = storage_section_folder(section, contents[n]);

            if (other != NULL && strcmp(contents[i], contents[n]) != 0
                && is_same_folder(folder, other)) {
                return q_set_error(error, Q_ERROR_INVALID,
                                   "'%s' and '%s' have the same directory: '%s'", contents[n],
                                   contents[i], folder);
            }
        }
    }
    return true;
}
