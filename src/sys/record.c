#include "sys/record.h"
#include <errno.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/format_version.h"
#include "base/property_string.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/system_disk.h"

#define CLUSTER_KEY "cluster-id"
#define CLUSTER_FILE "cluster-id" /* the id, and on a second line the one before it */
#define DAMAGED_DIR "damaged"
#define NEWER_REMEDY "Install the newer release of Quorate again"
#define STEPS "none|request|files|database|vote"
#define REMOVE "Remove the file"

enum {
    /* Not FORMAT_VERSION: it rises only with a change that older releases would misread. */
    WRITTEN_FORMAT = 5,
    RECORD_MAX_BYTES = 64 << 20,
    CLUSTER_FILE_MAX_BYTES = 256,
};

/* clang-format off */
static const struct {
    const char *pattern;  /* below Q_STATE_DIR */
    const char *required; /* (nullable): a member that every release writes */
    const char *values;   /* (nullable): a pattern for its text */
    bool is_bound;        /* to the cluster */
    QJsonStyle style;
    const char *remedy;   /* if it is damaged */
} kinds[Q_RECORD_KINDS] = {
    [Q_RECORD_JOIN]         = { "join.json",              "step",    STEPS, false, Q_JSON_PRETTY,
        REMOVE ", and check with 'pvecm status' which cluster this node is in" },
    [Q_RECORD_SHUTDOWN]     = { "cluster-shutdown.json",  NULL,      NULL,  true,  Q_JSON_COMPACT,
        "Start this node's VMs that are still stopped, and remove the file" },
    [Q_RECORD_BACKUP_TASK]  = { "backup-tasks/*",         "vms",     NULL,  true,  Q_JSON_COMPACT,
        "Check that this node's last backup is complete, and remove the file" },
    [Q_RECORD_JOB_STATE]    = { "replication/*.json",     NULL,      NULL,  true,  Q_JSON_PRETTY,
        "Run the job, which rewrites the file: pvesr run JOB" },
    [Q_RECORD_LEFT_DISKS]   = { "left/*.json",            "volumes", NULL,  true,  Q_JSON_COMPACT,
        REMOVE "; disks that a migration of that VM has left on this node then stay" },
    [Q_RECORD_COPY_REPORTS] = { "copy-reports.json",      NULL,      NULL,  true,  Q_JSON_COMPACT,
        "Start quorate-schedd, which rewrites the file" },
    [Q_RECORD_REPLICA]      = { "replica/*/*.json",       "state",   NULL,  false, Q_JSON_PRETTY,
        "Run the job on the VM's node, which rewrites the file: pvesr run JOB" },
    [Q_RECORD_DURABILITY]   = { "replica/*/*.durability", NULL,      NULL,  false, Q_JSON_PRETTY,
        "Run the job on the VM's node, which rewrites the file: pvesr run JOB" },
    [Q_RECORD_OWN_DISKS]    = { "disks/*.json",           "state",   NULL,  false, Q_JSON_PRETTY,
        "Restart that VM; if its start is refused, the message names the next step" },
    [Q_RECORD_TWINS]        = { "twins/*.json",           NULL,      NULL,  false, Q_JSON_COMPACT,
        REMOVE "; the next resynchronization of that VM then takes longer" },
    [Q_RECORD_DIVERGED]     = { "diverged/*.json",        "volumes", NULL,  false, Q_JSON_PRETTY,
        "Rebuild the file from the volumes: pvesr diverged list" },
    [Q_RECORD_PRESENCE]     = { "presence.json",          NULL,      NULL,  false, Q_JSON_COMPACT,
        REMOVE "; an earlier blackout then counts towards max-loss" },
};
/* clang-format on */

/* Returns: (transfer full): @path without the part that the pattern of @kind describes */
static char *
top_directory(QRecordKind kind, const char *path)
{
    char *directory = g_path_get_dirname(path);

    for (const char *at = kinds[kind].pattern; (at = strchr(at, '/')) != NULL; at++) {
        g_autofree char *below = directory;

        directory = g_path_get_dirname(below);
    }
    return directory;
}

/* ------------------------------------------------------------------ the cluster of this node */

/* Returns: (transfer full): its lines; none if there is no file */
static char **
read_cluster_file(const char *directory)
{
    g_autofree char *path = g_build_filename(directory, CLUSTER_FILE, NULL);
    g_autofree char *text = q_file_read(path, CLUSTER_FILE_MAX_BYTES, NULL, NULL);

    return g_strsplit(text != NULL ? g_strstrip(text) : "", "\n", 2);
}

char *
q_records_cluster(const char *directory)
{
    g_auto(GStrv) lines = read_cluster_file(directory);

    return g_strdup(lines[0]);
}

bool
q_records_set_cluster(const char *directory, const char *id, GError **error)
{
    g_autofree char *path = g_build_filename(directory, CLUSTER_FILE, NULL);
    g_autofree char *previous = q_records_cluster(directory);
    g_autofree char *text = g_strconcat(id, "\n", previous, "\n", NULL);

    return g_strcmp0(previous, id) == 0
           || (q_system_disk_check(path, error) && q_file_make_dir(directory, 0755, error)
               && q_file_write_atomic(path, text, strlen(text), 0644, error));
}

/* The first id is set by an upgrade or an installation, so the files from before are its own. */
bool
q_records_predate_cluster(const char *directory, const char *path)
{
    g_autofree char *cluster_path = g_build_filename(directory, CLUSTER_FILE, NULL);
    g_auto(GStrv) lines = read_cluster_file(directory);
    struct stat file, change;

    if (g_strv_length(lines) < 2 || stat(path, &file) != 0 || stat(cluster_path, &change) != 0) {
        return false;
    }
    return file.st_mtim.tv_sec != change.st_mtim.tv_sec
               ? file.st_mtim.tv_sec < change.st_mtim.tv_sec
               : file.st_mtim.tv_nsec < change.st_mtim.tv_nsec;
}

/* Records are in Q_RUN_DIR while the system disk fails. */
static char *
cluster_directory(QRecordKind kind, const char *path)
{
    return g_str_has_prefix(path, Q_RUN_DIR "/") ? g_strdup(Q_STATE_DIR)
                                                 : top_directory(kind, path);
}

static bool
is_of_another_cluster(QRecordKind kind, const char *path, JsonObject *record)
{
    g_autofree char *directory = cluster_directory(kind, path);
    const char *id = q_json_string(record, CLUSTER_KEY, NULL);

    if (id == NULL) {
        return q_records_predate_cluster(directory, path);
    }
    g_autofree char *present = q_records_cluster(directory);
    return present != NULL && strcmp(present, id) != 0;
}

/* ------------------------------------------------------------------ reading */

bool
q_record_check_format(const char *path, int64_t format, GError **error)
{
    return format <= FORMAT_VERSION
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "'%s' has format version %" G_GINT64_FORMAT
                          ", and this release reads up to version %d. It was left "
                          "unchanged. " NEWER_REMEDY,
                          path, format, FORMAT_VERSION);
}

static QRecordResult
fail_damaged(QRecordKind kind, const char *path, const char *cause, GError **error)
{
    q_set_error(error, Q_ERROR_IO, "'%s' is damaged: %s. %s", path, cause, kinds[kind].remedy);
    return Q_RECORD_DAMAGED;
}

QRecordResult
q_record_read(QRecordKind kind, const char *path, JsonObject **record, GError **error)
{
    const char *required = kinds[kind].required;
    g_autoptr(GError) cause = NULL;
    g_autofree char *text = q_file_read(path, RECORD_MAX_BYTES, NULL, &cause);

    if (g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        q_propagate_error(error, &cause);
        return Q_RECORD_MISSING;
    }
    g_autoptr(JsonObject) found = text != NULL ? q_json_parse_object(text, -1, &cause) : NULL;
    if (found == NULL) {
        return fail_damaged(kind, path, cause->message, error);
    }
    if (!q_record_check_format(path, q_json_int(found, Q_RECORD_FORMAT_KEY, 0), error)) {
        return Q_RECORD_NEWER;
    }
    if (json_object_has_member(found, Q_RECORD_FORMAT_KEY)
        && q_json_int(found, Q_RECORD_FORMAT_KEY, 0) <= 0) {
        return fail_damaged(kind, path, "its format version is invalid", error);
    }
    if (required != NULL && !json_object_has_member(found, required)) {
        return fail_damaged(kind, path, "it is incomplete", error);
    }
    if (kinds[kind].values != NULL
        && !q_matches(kinds[kind].values, q_json_string(found, required, ""))) {
        return fail_damaged(kind, path, "it has an unknown value", error);
    }
    if (kinds[kind].is_bound && is_of_another_cluster(kind, path, found)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' belongs to an earlier cluster", path);
        return Q_RECORD_MISSING;
    }
    if (record != NULL) {
        json_object_remove_member(found, Q_RECORD_FORMAT_KEY);
        json_object_remove_member(found, CLUSTER_KEY);
        *record = g_steal_pointer(&found);
    }
    return Q_RECORD_FOUND;
}

QRecordResult
q_record_read_text(QRecordKind kind, const char *path, char **text, GError **error)
{
    g_autoptr(JsonObject) record = NULL;
    QRecordResult result = q_record_read(kind, path, &record, error);

    if (result == Q_RECORD_FOUND) {
        *text = q_json_object_text(record, Q_JSON_COMPACT);
    }
    return result;
}

bool
q_record_check_not_newer(QRecordKind kind, const char *path, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return q_record_read(kind, path, NULL, &cause) != Q_RECORD_NEWER
           || q_propagate_error(error, &cause);
}

void
q_records_check(const char *directory, QRecordFault report, gpointer data)
{
    for (QRecordKind kind = 0; kind < Q_RECORD_KINDS; kind++) {
        g_autofree char *pattern = g_build_filename(directory, kinds[kind].pattern, NULL);
        glob_t found = { 0 };
        size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;

        for (size_t i = 0; i < count; i++) {
            QRecordResult result = q_record_read(kind, found.gl_pathv[i], NULL, NULL);

            if (result == Q_RECORD_DAMAGED || result == Q_RECORD_NEWER) {
                report(found.gl_pathv[i], result,
                       result == Q_RECORD_NEWER ? NEWER_REMEDY : kinds[kind].remedy, data);
            }
        }
        globfree(&found);
    }
}

/* ------------------------------------------------------------------ writing */

/* A second name, so that the record is never missing in between. */
static bool
keep_damaged(QRecordKind kind, const char *path, GError **error)
{
    g_autofree char *top = top_directory(kind, path);
    g_autofree char *directory = g_build_filename(top, DAMAGED_DIR, NULL);
    g_autofree char *name = g_strdelimit(g_strdup(path + strlen(top) + 1), "/", '-');
    g_autofree char *kept = g_build_filename(directory, name, NULL);

    unlink(kept);
    return q_file_make_dir(directory, 0700, error)
           && (link(path, kept) == 0 || errno == ENOENT
               || q_set_error_errno(error, errno, "cannot keep the damaged file '%s'", path));
}

static bool
prepare_change(QRecordKind kind, const char *path, GError **error)
{
    g_autoptr(GError) cause = NULL;
    QRecordResult result = q_record_read(kind, path, NULL, &cause);

    if (result == Q_RECORD_NEWER) {
        return q_propagate_error(error, &cause);
    }
    return result != Q_RECORD_DAMAGED || keep_damaged(kind, path, error);
}

bool
q_record_write_text(QRecordKind kind, const char *path, const char *text, GError **error)
{
    g_autoptr(JsonObject) record = q_json_parse_object(text, -1, error);

    if (record == NULL || !q_system_disk_wait(path, error) || !prepare_change(kind, path, error)) {
        return false;
    }
    g_autofree char *directory = cluster_directory(kind, path);
    g_autofree char *cluster = kinds[kind].is_bound ? q_records_cluster(directory) : NULL;

    json_object_set_int_member(record, Q_RECORD_FORMAT_KEY, WRITTEN_FORMAT);
    q_json_set_optional(record, CLUSTER_KEY, cluster);
    g_autofree char *marked = q_json_object_text(record, kinds[kind].style);
    return q_file_write_atomic(path, marked, strlen(marked), 0600, error);
}

bool
q_record_write(QRecordKind kind, const char *path, JsonObject *record, GError **error)
{
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);

    return q_record_write_text(kind, path, text, error);
}

bool
q_record_remove(QRecordKind kind, const char *path, GError **error)
{
    return prepare_change(kind, path, error)
           && (unlink(path) == 0 || errno == ENOENT
               || q_set_error_errno(error, errno, "cannot remove '%s'", path));
}
