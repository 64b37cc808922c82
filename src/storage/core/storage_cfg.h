#pragma once
#include "base/property_string.h"
#include "base/section_config.h"

/*
 * storage.cfg as values: which storages there are. What is wrong in the file does not count,
 * neither a key nor a section, and is a warning; it is written back unchanged all the same.
 */
typedef struct StorageConfig StorageConfig;

StorageConfig *storage_config_parse(const char *text); /* NULL: no file. Never fails. */
void storage_config_free(StorageConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageConfig, storage_config_free)
char *storage_config_text(const StorageConfig *config);
char *storage_config_checked_text(const StorageConfig *config, GError **error); /* for a commit */
GPtrArray *storage_config_warnings(const StorageConfig *config); /* char *, borrowed */

/** storage_config_parse_valid: (transfer full): only the storages and keys of @text that count */
QSectionConfig *storage_config_parse_valid(const char *text);

/** storage_config_ids: (transfer container): const char *, sorted; `local` is always there */
GPtrArray *storage_config_ids(const StorageConfig *config);

/** storage_config_find: borrowed; NULL with Q_ERROR_NOT_FOUND "storage 'X' does not exist" */
const QSection *storage_config_find(const StorageConfig *config, const char *id, GError **error);

/**
 * storage_config_add: @values key -> value. Errors: Q_ERROR_EXISTS "storage ID 'X' already
 * defined", or blames a bad ID, type or key.
 */
bool storage_config_add(StorageConfig *config, const char *type, const char *id, GHashTable *values,
                        GError **error);

/** storage_config_set: @removed NULL-terminated keys, or NULL. Fixed keys cannot be changed. */
bool storage_config_set(StorageConfig *config, const char *id, GHashTable *values, char **removed,
                        GError **error);
bool storage_config_remove(StorageConfig *config, const char *id, GError **error);

/* One storage, with defaults. */
bool storage_section_is_disabled(const QSection *section);
bool storage_section_is_shared(const QSection *section);
bool storage_section_is_on(const QSection *section, const char *node); /* `nodes` */
char **storage_section_content(const QSection *section);               /* (transfer full) */
char *storage_section_format(const QSection *section);                 /* default image format */
char *storage_section_path(const QSection *section);                   /* file types; else NULL */

/** storage_section_folder: where files of @content are, `content-dirs` respected. (transfer full)
 */
char *storage_section_folder(const QSection *section, const char *content);

/** storage_section_check_folders: Errors: Q_ERROR_INVALID: two contents would be in one folder */
[[nodiscard]] bool storage_section_check_folders(const QSection *section, GError **error);
