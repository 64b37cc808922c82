#include "cluster/join_state.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "base/sorted.h"
#include "cluster/cluster_paths.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/record.h"
#include "sys/service.h"

#define STATE_PATH Q_STATE_DIR "/" JOIN_STATE_FILE
#define ASIDE_DIR Q_DB_DIR "/before-join"
#define BACKUP_DIR Q_DB_DIR "/backup"
#define BACKUPS_KEPT 10
#define HISTORY_PATH Q_DB_DIR "/history.log"
#define DATABASE "config.db" /* and what SQLite keeps beside it */

static const char *const step_names[] = { "none", "request", "files", "database", "vote", NULL };
static const QJsonField fields[] = {
    Q_JSON_FIELD(JoinState, step, "step", Q_FIELD_ENUM, .words = step_names, .is_closed = true,
                 .is_required = true),
    Q_JSON_FIELD(JoinState, host, "host", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(JoinState, fingerprint, "fingerprint", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(JoinState, node, "node", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(JoinState, secret, "secret", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(JoinState, origin, "origin", Q_FIELD_STRING),
    Q_JSON_FIELD(JoinState, had_key, "had-key", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(JoinState, had_conf, "had-conf", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(JoinState, had_corosync, "had-corosync", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(JoinState, may_replace, "may-replace", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(JoinState, leaves, "leaves", Q_FIELD_FLAG, .is_required = true),
    { 0 },
};

/* ------------------------------------------------------------------ the state's file */

void
join_state_clear(JoinState *state)
{
    q_json_fields_clear(fields, state);
}

bool
join_state_load(JoinState *state, GError **error)
{
    g_autoptr(GError) why = NULL;
    g_autoptr(JsonObject) file = NULL;
    QRecordResult result = q_record_read(Q_RECORD_JOIN, STATE_PATH, &file, &why);

    state->step = JOIN_NONE;
    if (result != Q_RECORD_FOUND)
        return result == Q_RECORD_MISSING || q_propagate_error(error, &why);
    join_state_clear(state);
    q_json_fields_read(fields, file, state);
    return true;
}

bool
join_state_enter(JoinState *state, JoinStep step, GError **error)
{
    g_autoptr(JsonObject) file = q_json_fields_write(fields, state);

    json_object_set_string_member(file, "step", step_names[step]);
    if (!q_file_make_dir(Q_STATE_DIR, 0755, error)
        || !q_record_write(Q_RECORD_JOIN, STATE_PATH, file, error))
        return false;
    state->step = step;
    return true;
}

static bool
remove_path(const char *path, GError **error)
{
    return unlink(path) == 0 || errno == ENOENT
           || q_set_error_errno(error, errno, "removing '%s'", path);
}

bool
join_state_end(GError **error)
{
    return q_record_remove(Q_RECORD_JOIN, STATE_PATH, error);
}

/* ------------------------------------------------------------------ /etc/corosync */

/* A second name for what is there: the first is then replaced atomically. */
static bool
keep_beside(const char *path, GError **error)
{
    g_autofree char *kept = g_strconcat(path, JOIN_KEPT_SUFFIX, NULL);

    return link(path, kept) == 0 || errno == EEXIST
           || q_set_error_errno(error, errno, "saving '%s'", path);
}

static bool
remove_kept_files(GError **error)
{
    return remove_path(COROSYNC_KEY_FILE JOIN_KEPT_SUFFIX, error)
           && remove_path(COROSYNC_CONF_FILE JOIN_KEPT_SUFFIX, error);
}

bool
join_install_files(JoinState *state, const void *key, size_t key_length, const char *conf,
                   GError **error)
{
    state->had_key = access(COROSYNC_KEY_FILE, F_OK) == 0;
    state->had_conf = access(COROSYNC_CONF_FILE, F_OK) == 0;
    state->had_corosync = state->had_conf && q_service_running(COROSYNC_SERVICE);
    /* An undo must not restore the files of an earlier join whose record was deleted. */
    return q_file_make_dir(COROSYNC_DIR, 0755, error) && remove_kept_files(error)
           && join_state_enter(state, JOIN_FILES, error)
           && (!state->had_key || keep_beside(COROSYNC_KEY_FILE, error))
           && (!state->had_conf || keep_beside(COROSYNC_CONF_FILE, error))
           && q_file_write_atomic(COROSYNC_KEY_FILE, key, key_length, 0400, error)
           && q_file_write_atomic(COROSYNC_CONF_FILE, conf, strlen(conf), 0644, error);
}

static bool
restore_file(const char *path, bool had, GError **error)
{
    g_autofree char *kept = g_strconcat(path, JOIN_KEPT_SUFFIX, NULL);

    if (!had)
        return remove_path(path, error);
    /* Not there: the step ended before it was replaced, or it is back already. */
    return rename(kept, path) == 0 || errno == ENOENT
           || q_set_error_errno(error, errno, "restoring '%s'", path);
}

/* ------------------------------------------------------------------ the database */

/* Names of the database's files in @folder, sorted; empty if there is no folder. */
static GPtrArray *
database_files(const char *folder)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL)
        if (strcmp(name, DATABASE) == 0 || strcmp(name, DATABASE "-wal") == 0)
            g_ptr_array_add(names, g_strdup(name));
    g_ptr_array_sort(names, q_strcmp_ptr);
    return names;
}

static bool
link_all(const char *from, const char *to, GError **error)
{
    g_autoptr(GPtrArray) names = database_files(from);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *old = g_build_filename(from, names->pdata[i], NULL);
        g_autofree char *new = g_build_filename(to, names->pdata[i], NULL);
        if (link(old, new) != 0)
            return q_set_error_errno(error, errno, "linking '%s' to '%s'", old, new);
    }
    return q_sync_path(to, O_DIRECTORY, error);
}

static bool
remove_all(const char *folder, GError **error)
{
    g_autoptr(GPtrArray) names = database_files(folder);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(folder, names->pdata[i], NULL);
        if (!remove_path(path, error))
            return false;
    }
    /* Derived from the log beside it; a stale one would belong to another file. */
    g_autofree char *shm = g_build_filename(folder, DATABASE "-shm", NULL);
    return remove_path(shm, error);
}

bool
join_database_exists(void)
{
    return access(Q_DB_DIR "/" DATABASE, F_OK) == 0;
}

bool
join_database_is_set_aside(void)
{
    return access(ASIDE_DIR, F_OK) == 0;
}

bool
join_database_is_unreplaced(void)
{
    struct stat present, aside;

    return stat(Q_DB_DIR "/" DATABASE, &present) == 0 && stat(ASIDE_DIR "/" DATABASE, &aside) == 0
           && aside.st_ino == present.st_ino;
}

bool
join_swap_database(JoinState *state, JoinSay say, gpointer data, GError **error)
{
    say("stopping pve-cluster service", data);
    if (!q_service_stop(CFSD_SERVICE, error))
        return false;
    /* An interrupted command may have left another database there. */
    if (join_database_is_set_aside() && !join_database_is_unreplaced()
        && !join_back_up_database(say, data, error))
        return false;
    /* Until both names are complete, the first ones are untouched. */
    if (!q_file_make_dir(ASIDE_DIR, 0700, error) || !remove_all(ASIDE_DIR, error)
        || !link_all(Q_DB_DIR, ASIDE_DIR, error) || !join_state_enter(state, JOIN_DATABASE, error)
        || !remove_all(Q_DB_DIR, error))
        return false;
    return q_sync_path(Q_DB_DIR, O_DIRECTORY, error);
}

bool
join_start_services(GError **error)
{
    return q_service_restart(COROSYNC_SERVICE, error) && q_service_start(CFSD_SERVICE, error);
}

/* ------------------------------------------------------------------ taking it back */

bool
join_stop_services(JoinState *state, GError **error)
{
    if (state->step < JOIN_FILES)
        return true;
    return q_service_stop(CFSD_SERVICE, error) && q_service_stop(COROSYNC_SERVICE, error);
}

/* The history has the cluster's secrets too. */
static bool
remove_received_history(GError **error)
{
    if (!join_database_exists() || join_database_is_unreplaced())
        return true;
    q_file_forget_attempts(HISTORY_PATH);
    return remove_path(HISTORY_PATH, error);
}

bool
join_undo_files(JoinState *state, GError **error)
{
    if (state->step >= JOIN_DATABASE) {
        if (!remove_received_history(error) || !remove_all(Q_DB_DIR, error)
            || !link_all(ASIDE_DIR, Q_DB_DIR, error) || !join_state_enter(state, JOIN_FILES, error))
            return false;
    }
    if (state->step >= JOIN_FILES) {
        q_file_forget_attempts(COROSYNC_KEY_FILE);
        q_file_forget_attempts(COROSYNC_CONF_FILE);
        if (!remove_all(ASIDE_DIR, error) || !restore_file(COROSYNC_KEY_FILE, state->had_key, error)
            || !restore_file(COROSYNC_CONF_FILE, state->had_conf, error)
            || !join_state_enter(state, JOIN_REQUEST, error))
            return false;
        rmdir(ASIDE_DIR);
    }
    return (!state->had_corosync || q_service_start(COROSYNC_SERVICE, error))
           && q_service_start(CFSD_SERVICE, error);
}

/* ------------------------------------------------------------------ keeping it */

static void
prune_backups(void)
{
    /* Names begin with the time: the oldest first. */
    g_autoptr(GPtrArray) names = q_dir_names(BACKUP_DIR, "config-*.db");

    for (guint i = 0; i + BACKUPS_KEPT < names->len; i++) {
        g_autofree char *path = g_build_filename(BACKUP_DIR, names->pdata[i], NULL);
        g_autofree char *wal = g_strconcat(path, "-wal", NULL);
        unlink(path);
        unlink(wal);
    }
}

static bool
move_to_backups(const char *folder, JoinSay say, gpointer data, GError **error)
{
    g_autoptr(GPtrArray) names = database_files(folder);
    g_autofree char *base = NULL;

    if (!q_file_make_dir(BACKUP_DIR, 0700, error))
        return false;
    for (int64_t time_s = q_clock_wall_s(); base == NULL || access(base, F_OK) == 0; time_s++) {
        g_free(base);
        base = g_strdup_printf(BACKUP_DIR "/config-%" G_GINT64_FORMAT ".db", time_s);
    }
    for (guint i = 0; i < names->len; i++) {
        const char *suffix = (const char *)names->pdata[i] + strlen(DATABASE);
        g_autofree char *from = g_build_filename(folder, names->pdata[i], NULL);
        g_autofree char *to = g_strconcat(base, suffix, NULL);
        if (rename(from, to) != 0)
            return q_set_error_errno(error, errno, "moving '%s' to '%s'", from, to);
    }
    if (names->len > 0) {
        g_autofree char *line = g_strdup_printf("backup old database to '%s'", base);
        say(line, data);
    }
    prune_backups();
    return true;
}

bool
join_back_up_database(JoinSay say, gpointer data, GError **error)
{
    if (!move_to_backups(ASIDE_DIR, say, data, error))
        return false;
    rmdir(ASIDE_DIR);
    return true;
}

bool
join_back_up_new_database(const JoinState *state, JoinSay say, gpointer data, GError **error)
{
    if (state->step < JOIN_DATABASE || !join_database_exists() || join_database_is_unreplaced())
        return true;
    return move_to_backups(Q_DB_DIR, say, data, error);
}

bool
join_finish(JoinState *state, JoinSay say, gpointer data, GError **error)
{
    return join_back_up_database(say, data, error) && remove_kept_files(error)
           && join_state_end(error);
}
