#pragma once
#include "base/key.h"

/*
 * The options of vzdump, which backup jobs and /etc/vzdump.conf share. A set of options is a hash
 * table from name to value. The same rows check requests and files, and document the API.
 */

#define BACKUP_DEFAULTS_FILE "/etc/vzdump.conf"

extern const QKey backup_options[];
extern const QPropertyRow backup_fleecing_rows[], backup_performance_rows[];

const QKey *backup_option_find(const char *name); /* or NULL */

/** backup_option_check: Errors: Q_ERROR_INVALID, without the option's name */
[[nodiscard]] bool backup_option_check(const QKey *option, const char *value, GError **error);

/** backup_options_check: every known option of a job. Errors: Q_ERROR_INVALID "NAME: why" */
[[nodiscard]] bool backup_options_check(GHashTable *options, GError **error);

GHashTable *backup_options_new(void); /* (transfer full): owns its keys and values */
void backup_options_set(GHashTable *options, const char *name, const char *value);

/** backup_options_parse_defaults: @text: (nullable): of vzdump.conf. @warnings: (nullable)
 *  (element-type utf8): gets the lines that are ignored. Returns: (transfer full) */
GHashTable *backup_options_parse_defaults(const char *text, GPtrArray *warnings);
GHashTable *backup_options_read_defaults(GPtrArray *warnings); /* of this node */

/**
 * backup_options_merge:
 * @storage_retention: (nullable): `prune-backups` of the storage that backup_options_storage()
 * names
 *
 * Returns: (transfer full): the options in force. There is one of `storage` and `dumpdir`, and
 *   `prune-backups` in place of `maxfiles`.
 */
GHashTable *backup_options_merge(GHashTable *given, GHashTable *defaults,
                                 const char *storage_retention);

/** backup_options_storage: (nullable): the target storage; NULL for a directory */
const char *backup_options_storage(GHashTable *given, GHashTable *defaults);

/* These return the option's default if it is absent. */
const char *backup_option(GHashTable *options, const char *name); /* or NULL */
bool backup_option_bool(GHashTable *options, const char *name);
int64_t backup_option_int(GHashTable *options, const char *name);

/** backup_options_mailto: (transfer full) (nullable): the recipients, maybe none, of a result that
 *  is mailed with sendmail. NULL: the result is sent through the matchers. */
char **backup_options_mailto(GHashTable *options);

/** backup_options_fleecing: (transfer full) (nullable): the storage for scratch images */
char *backup_options_fleecing(GHashTable *options);

typedef struct {
    const char *cluster, *guestname, *node, *vmid;
} BackupNotesValues;

/** backup_notes_expand: values are inserted as they are. Errors: Q_ERROR_INVALID.
 *  Returns: (transfer full) */
char *backup_notes_expand(const char *template, const BackupNotesValues *values, GError **error);
