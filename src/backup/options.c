#include "backup/options.h"
#include <string.h>
#include "base/section_config.h"
#include "base/text_lines.h"
#include "storage/core/prune.h"
#include "storage/core/volume_id.h"
#include "sys/file.h"
#include "sys/text_file.h"

#define NO_EFFECT "Accepted for compatibility; has no effect."

enum { DEFAULTS_MAX_BYTES = 1024 * 1024, THREADS_MAX = 200 };

/* clang-format off */
const QKey backup_options[] = {
    { "all",            Q_KEY_BOOL,   .standard = "0", .doc = "Back up all VMs." },
    { "bwlimit",        Q_KEY_INT,    .standard = "0", Q_MIN(0), .doc = "Limit for reading the disks, in KiB/s; 0: none." },
    { "compress",       Q_KEY_STRING, .standard = "0", .words = "0 1 gzip lzo zstd", .doc = "Compression. Every value except 0 writes zstd." },
    { "dumpdir",        Q_KEY_STRING, .format = "pve-storage-path", .doc = "Write to this directory instead of a storage." },
    { "exclude",        Q_KEY_LIST,   .format = "pve-vmid-list", .doc = "Back up all VMs except these." },
    { "fleecing",       Q_KEY_STRING, .doc = "storage=ID: keep the blocks that a running VM overwrites on this file storage." },
    { "ionice",         Q_KEY_INT,    .standard = "7", Q_MIN(0), .max = 8, .doc = "I/O priority; 8: idle." },
    { "lockwait",       Q_KEY_INT,    .standard = "180", Q_MIN(0), .doc = "Minutes to wait for another backup task on the node." },
    { "mailnotification", Q_KEY_STRING, .standard = "always", .words = "always failure", .doc = "When to send mail to mailto." },
    { "mailto",         Q_KEY_STRING, .doc = "Addresses or users that get the result by sendmail, instead of the notification targets." },
    { "maxfiles",       Q_KEY_INT,    Q_MIN(1), .doc = "The same as prune-backups keep-last=N." },
    { "mode",           Q_KEY_STRING, .standard = "snapshot", .words = "snapshot suspend stop", .doc = "snapshot: no interruption; suspend: pause the VM for the capture; stop: shut it down and start it again." },
    { "notes-template", Q_KEY_STRING, .max_length = 1024, .doc = "Notes for each archive, with {{cluster}}, {{guestname}}, {{node}}, {{vmid}}, \\n and \\\\." },
    { "notification-mode", Q_KEY_STRING, .standard = "auto", .words = "auto legacy-sendmail notification-system", .doc = "How to report the result; auto: by sendmail if mailto is set." },
    { "pbs-change-detection-mode", Q_KEY_STRING, .words = "legacy data metadata", .doc = NO_EFFECT },
    { "performance",    Q_KEY_STRING, .doc = NO_EFFECT },
    { "pigz",           Q_KEY_INT,    .standard = "0", .doc = NO_EFFECT },
    { "pool",           Q_KEY_STRING, .doc = "Back up the VMs of this pool." },
    { "protected",      Q_KEY_BOOL,   .doc = "Protect the archives from deletion and pruning." },
    { "prune-backups",  Q_KEY_STRING, .standard = "keep-all=1", .format = "prune-backups", .doc = "Retention, instead of the storage's: keep-last=N,keep-daily=N and so on." },
    { "quiet",          Q_KEY_BOOL,   .standard = "0", .doc = "The command prints errors only." },
    { "rehearse",       Q_KEY_BOOL,   .standard = "0", .doc = "Boot each new backup as a temporary VM, whose guest agent must respond (restic only)." },
    { "remove",         Q_KEY_BOOL,   .standard = "1", .doc = "Prune older archives of the VM after a successful backup." },
    { "script",         Q_KEY_STRING, .doc = "Hook script, by its absolute path (root@pam only)." },
    { "stdexcludes",    Q_KEY_BOOL,   .standard = "1", .doc = NO_EFFECT },
    { "stop",           Q_KEY_BOOL,   .standard = "0", .doc = "First cancel the backup task that is running on the node." },
    { "stopwait",       Q_KEY_INT,    .standard = "10", Q_MIN(0), .doc = "Minutes to wait for a VM to shut down in stop mode." },
    { "storage",        Q_KEY_STRING, .format = "pve-storage-id", .doc = "Storage for the archives; default: local." },
    { "sync-to",        Q_KEY_STRING, .format = "pve-storage-id", .doc = "Copy each VM's backups to this storage afterwards (restic only)." },
    { "tmpdir",         Q_KEY_STRING, .doc = NO_EFFECT },
    { "verify",         Q_KEY_BOOL,   .standard = "0", .doc = "Verify each VM's repository afterwards (restic only)." },
    { "vmid",           Q_KEY_LIST,   .format = "pve-vmid-list", .doc = "The VMs to back up." },
    { "zstd",           Q_KEY_INT,    .standard = "1", .doc = "Compression threads; 0: half of the CPUs." },
    { NULL },
};

const QPropertyRow backup_fleecing_rows[] = {
    { "enabled", Q_PROPERTY_BOOL, .is_default = true },
    { "storage", Q_PROPERTY_STRING, .pattern = "[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9]" },
    { NULL },
};

const QPropertyRow backup_performance_rows[] = {
    { "max-workers", Q_PROPERTY_INT, .min = 1, .max = 256 },
    { "pbs-entries-max", Q_PROPERTY_INT },
    { NULL },
};
/* clang-format on */

const QKey *
backup_option_find(const char *name)
{
    return q_key_find(backup_options, NULL, name);
}

/* ------------------------------------------------------------------ notes */

/* Returns: what the escape or variable at *@at stands for, and moves behind it */
static const char *
substitute(const char **at, const BackupNotesValues *values)
{
    const struct {
        const char *written, *value;
    } variables[] = {
        { "cluster", values->cluster },
        { "guestname", values->guestname },
        { "node", values->node },
        { "vmid", values->vmid },
    };

    if (g_str_has_prefix(*at, "\\n") || g_str_has_prefix(*at, "\\\\")) {
        *at += 2;
        return (*at)[-1] == 'n' ? "\n" : "\\";
    }
    const char *end = g_str_has_prefix(*at, "{{") ? strstr(*at, "}}") : NULL;
    g_autofree char *name = end != NULL ? g_strndup(*at + 2, (size_t)(end - *at) - 2) : NULL;
    for (size_t i = 0; name != NULL && i < G_N_ELEMENTS(variables); i++) {
        if (strcmp(g_strstrip(name), variables[i].written) == 0) {
            *at = end + 2;
            return variables[i].value;
        }
    }
    return NULL;
}

char *
backup_notes_expand(const char *template, const BackupNotesValues *values, GError **error)
{
    g_autoptr(GString) notes = g_string_new(NULL);

    for (const char *at = template; *at != '\0';) {
        const char *value = substitute(&at, values);
        bool is_variable = g_str_has_prefix(at, "{{") && at[2] != '{' && strstr(at, "}}") != NULL;

        if (value != NULL) {
            g_string_append(notes, value);
        } else if (*at == '\\' || is_variable) {
            q_set_error(error, Q_ERROR_INVALID,
                        "unknown %s: use {{cluster}}, {{guestname}}, {{node}}, {{vmid}}, \\n or "
                        "\\\\",
                        is_variable ? "variable" : "escape sequence");
            return NULL;
        } else {
            g_string_append_c(notes, *at++);
        }
    }
    return g_string_free(g_steal_pointer(&notes), FALSE);
}

/* ------------------------------------------------------------------ checks */

static bool
check_properties(const QPropertyRow *rows, const char *value, GError **error)
{
    g_autoptr(QPropertyString) string =
        q_property_string_parse(rows, value, Q_PROPERTY_STRICT, error);

    return string != NULL;
}

static bool
check_list(const char *value, const char *pattern, const char *what, GError **error)
{
    g_auto(GStrv) words = q_split_list(value);

    for (char **word = words; *word != NULL; word++) {
        if (!q_matches(pattern, *word)) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' is not %s", *word, what);
        }
    }
    return true;
}

static bool
check_text(const char *name, const char *value, GError **error)
{
    StoragePrune prune;

    if (strcmp(name, "prune-backups") == 0) {
        return storage_prune_parse(value, &prune, error);
    }
    if (strcmp(name, "notes-template") == 0) {
        g_autofree char *notes =
            backup_notes_expand(value, &(BackupNotesValues){ "", "", "", "" }, error);
        return notes != NULL;
    }
    if (q_is_word_of("fleecing performance", name)) {
        return check_properties(*name == 'f' ? backup_fleecing_rows : backup_performance_rows,
                                value, error);
    }
    if (q_is_word_of("vmid exclude", name)) {
        return check_list(value, "[1-9][0-9]{2,8}", "a VM ID", error);
    }
    if (strcmp(name, "mailto") == 0) {
        return check_list(value, "[\\w+~][\\w+~.=%-]*(@[\\w.-]+)?", "a mail address or user",
                          error);
    }
    if (q_is_word_of("dumpdir script", name) && value[0] != '/') {
        return q_set_error(error, Q_ERROR_INVALID, "must be an absolute path");
    }
    return !q_is_word_of("storage sync-to", name) || storage_id_is_valid(value)
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a storage ID", value);
}

bool
backup_option_check(const QKey *option, const char *value, GError **error)
{
    static const QKey threads = { .kind = Q_KEY_INT, .max = THREADS_MAX };

    if (strpbrk(value, "\r\n") != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "must be one line");
    }
    return q_key_check(strcmp(option->name, "zstd") == 0 ? &threads : option, value, error)
           && check_text(option->name, value, error);
}

bool
backup_options_check(GHashTable *options, GError **error)
{
    for (const QKey *option = backup_options; option->name != NULL; option++) {
        const char *value = g_hash_table_lookup(options, option->name);

        if (value != NULL && !backup_option_check(option, value, error)) {
            return q_prefix_error(error, "%s: ", option->name);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ sets of options */

GHashTable *
backup_options_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
}

void
backup_options_set(GHashTable *options, const char *name, const char *value)
{
    g_hash_table_insert(options, g_strdup(name), g_strdup(value));
}

static bool
parse_default(GHashTable *defaults, char *line, GError **error)
{
    const char *value = q_text_option_split(line);
    const QKey *option = value != NULL ? backup_option_find(line) : NULL;

    if (value != NULL && strcmp(line, "exclude-path") == 0) {
        return true; /* for containers */
    }
    if (option == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "unknown option");
    }
    if (q_is_word_of("all exclude pool vmid stop rehearse sync-to verify", line)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' cannot have a default", line);
    }
    if (strcmp(line, "maxfiles") == 0 && strcmp(value, "0") == 0) {
        return true; /* no limit */
    }
    if (!backup_option_check(option, value, error)) {
        return q_prefix_error(error, "%s: ", line);
    }
    backup_options_set(defaults, line, value);
    return true;
}

GHashTable *
backup_options_parse_defaults(const char *text, GPtrArray *warnings)
{
    GHashTable *defaults = backup_options_new();
    g_auto(GStrv) lines = q_text_lines(text);

    for (int i = 0; lines[i] != NULL; i++) {
        char *line = g_strstrip(lines[i]);
        g_autoptr(GError) error = NULL;

        if (*line != '\0' && *line != '#' && !parse_default(defaults, line, &error)
            && warnings != NULL) {
            g_ptr_array_add(warnings, g_strdup_printf("ignoring line %d of %s: %s", i + 1,
                                                      BACKUP_DEFAULTS_FILE, error->message));
        }
    }
    return defaults;
}

GHashTable *
backup_options_read_defaults(GPtrArray *warnings)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = q_file_read_utf8(BACKUP_DEFAULTS_FILE, DEFAULTS_MAX_BYTES, &error);

    if (text == NULL && error->code != Q_ERROR_NOT_FOUND && warnings != NULL) {
        g_ptr_array_add(warnings, g_strdup(error->message));
    }
    return backup_options_parse_defaults(text, warnings);
}

const char *
backup_options_storage(GHashTable *given, GHashTable *defaults)
{
    bool chosen =
        g_hash_table_contains(given, "storage") || g_hash_table_contains(given, "dumpdir");
    GHashTable *source = chosen ? given : defaults;
    const char *storage = g_hash_table_lookup(source, "storage");

    return storage != NULL ? storage : g_hash_table_contains(source, "dumpdir") ? NULL : "local";
}

/* (transfer full) (nullable) */
static char *
retention_of(GHashTable *options)
{
    const char *retention = g_hash_table_lookup(options, "prune-backups");
    const char *count = g_hash_table_lookup(options, "maxfiles");

    return retention != NULL || count == NULL ? g_strdup(retention)
                                              : g_strconcat("keep-last=", count, NULL);
}

static void
copy_option(gpointer name, gpointer value, gpointer to)
{
    backup_options_set(to, name, value);
}

GHashTable *
backup_options_merge(GHashTable *given, GHashTable *defaults, const char *storage_retention)
{
    GHashTable *merged = backup_options_new();
    const char *storage = backup_options_storage(given, defaults);
    g_autofree char *requested = retention_of(given), *fallback = retention_of(defaults);
    const char *retention = requested != NULL           ? requested
                            : storage_retention != NULL ? storage_retention
                                                        : fallback;

    g_hash_table_foreach(defaults, copy_option, merged);
    g_hash_table_foreach(given, copy_option, merged);
    g_hash_table_remove(merged, "maxfiles");
    g_hash_table_remove(merged, storage != NULL ? "dumpdir" : "storage");
    if (storage != NULL) {
        backup_options_set(merged, "storage", storage);
    }
    if (retention != NULL) {
        backup_options_set(merged, "prune-backups", retention);
    }
    return merged;
}

const char *
backup_option(GHashTable *options, const char *name)
{
    const char *value = g_hash_table_lookup(options, name);
    const QKey *option = backup_option_find(name);

    return value != NULL || option == NULL ? value : option->standard;
}

bool
backup_option_bool(GHashTable *options, const char *name)
{
    const char *text = backup_option(options, name);
    bool value = false;

    return text != NULL && q_parse_bool(text, &value) && value;
}

int64_t
backup_option_int(GHashTable *options, const char *name)
{
    const char *text = backup_option(options, name);

    return text != NULL ? g_ascii_strtoll(text, NULL, 10) : 0;
}

char **
backup_options_mailto(GHashTable *options)
{
    const char *mode = backup_option(options, "notification-mode");
    g_auto(GStrv) mailto = q_split_list(backup_option(options, "mailto") ?: "");

    return g_str_equal(mode, "legacy-sendmail") || (g_str_equal(mode, "auto") && *mailto != NULL)
               ? g_steal_pointer(&mailto)
               : NULL;
}

char *
backup_options_fleecing(GHashTable *options)
{
    const char *text = backup_option(options, "fleecing");
    g_autoptr(QPropertyString) fleecing =
        text != NULL ? q_property_string_parse(backup_fleecing_rows, text, Q_PROPERTY_LENIENT, NULL)
                     : NULL;

    return fleecing != NULL && q_property_bool(fleecing, "enabled", true)
               ? g_strdup(q_property_get(fleecing, "storage", NULL))
               : NULL;
}
