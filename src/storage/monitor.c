#include "storage/monitor.h"
#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <syslog.h>
#include <unistd.h>
#include "base/json_write.h"
#include "cfs/client/text.h"
#include "rpc/frame.h"
#include "storage/core/health.h"
#include "storage/core/media.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/type.h"
#include "storage/probe.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

enum {
    TICK_MS = 250,
    REREAD_MS = 2000,
    TELL_EVERY_MS = 30000,        /* free space; a change of state is told at once */
    WRITE_EVERY_MS = 30000,       /* a probe that writes */
    DISK_WRITE_EVERY_MS = 300000, /* the same on a local disk that works */
    FULL_PERCENT = 85,
    ANSWER_MAX_BYTES = 4096,
    MOUNTINFO_MAX_BYTES = 4 << 20,
    STALLED_MS =
        1000, /* between two ticks: this process did not run, so its helpers may not have */
};

typedef struct {
    StorageMonitor *monitor;
    char *id;
    char *text;      /* the section */
    char *path;      /* of a directory storage, or NULL */
    bool has_server; /* of a directory, its file system tells that */
    StorageHealth health;
    int64_t delayed_since_ms; /* no result since then, and the host may be the cause; 0: none */
    bool gone;                /* from storage.cfg, but its helper still hangs */
    pid_t pid;                /* of the helper; 0: none */
    bool is_probing, is_dismissed;
    int out;
    guint answer_source, exit_source;
    int64_t started_ms, next_ms, next_write_ms, next_disk_write_ms;
    int missed; /* deadlines that the present helper let pass */
    int64_t total_bytes, used_bytes, avail_bytes;
    char *why;
    bool is_full;
    bool is_read_only;   /* it can be read, also if it is lost for the disks of VMs */
    bool rejects_writes; /* with an error, since the last good probe; a slow write does not count */
    bool is_shared;
    char *media;           /* its line of STORAGE_MEDIA_FILE, or "" */
    bool has_old_media;    /* the present probe was given an earlier line */
    bool wants_record;     /* the last probe's row is not recorded yet */
    MediumVerdict verdict; /* of the last probe */
} Watched;

struct StorageMonitor {
    CfsClient *cfs;
    const char *const *helper;
    GHashTable *watched; /* id -> Watched */
    guint tick_source;
    int64_t next_tell_ms, tick_ms;
    bool told;    /* the last one got there */
    char *warned; /* what is wrong with storage.cfg, as logged */
    /* storage.cfg is read first, so the media are never older than the storages. */
    char *config, *media;
    uint64_t config_version, media_version;
    int64_t reread_ms; /* when storage.cfg is read again, while it is in another encoding; or 0 */
};

static void
watched_free(gpointer data)
{
    Watched *watched = data;

    g_clear_handle_id(&watched->answer_source, g_source_remove);
    g_clear_handle_id(&watched->exit_source, g_source_remove);
    if (watched->pid != 0) {
        kill(watched->pid, SIGKILL);
        close(watched->out);
    }
    g_free(watched->id);
    g_free(watched->text);
    g_free(watched->path);
    g_free(watched->why);
    g_free(watched->media);
    g_free(watched);
}

/* ------------------------------------------------------------------ telling */

static void
on_told(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ((StorageMonitor *)data)->told = ok != NULL;
}

static void
add_medium(JsonObject *state, const Watched *watched)
{
    g_autoptr(JsonObject) entry = storage_media_entry(watched->media, watched->id);
    g_autoptr(GPtrArray) apart = storage_media_nodes(entry);

    if (watched->verdict > MEDIUM_NEW) {
        json_object_set_string_member(state, "medium", medium_verdict_name(watched->verdict));
    }
    for (guint i = apart->len; i-- > 0;) {
        if (!storage_media_differ(entry, cfs_client_node(watched->monitor->cfs), apart->pdata[i])) {
            g_ptr_array_remove_index(apart, i);
        }
    }
    if (watched->is_shared && apart->len > 0) {
        json_object_set_array_member(state, "apart", q_json_strings(apart));
    }
}

static JsonObject *
state_json(const Watched *watched)
{
    JsonObject *state = json_object_new();

    json_object_set_string_member(state, "state", storage_state_name(watched->health.state));
    json_object_set_int_member(state, "since", watched->health.since_s);
    json_object_set_int_member(state, "at", q_clock_wall_s());
    json_object_set_int_member(state, "total", watched->total_bytes);
    json_object_set_int_member(state, "used", watched->used_bytes);
    json_object_set_int_member(state, "avail", watched->avail_bytes);
    q_json_set_flag(state, "read-only", watched->is_read_only);
    q_json_set_optional(state, "error", watched->why);
    add_medium(state, watched);
    return state;
}

static void
tell(StorageMonitor *monitor)
{
    g_autoptr(JsonObject) states = json_object_new();
    JsonObject *arguments = json_object_new();
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, monitor->watched);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const Watched *watched = value;

        if (!watched->gone && watched->health.state != STORAGE_UNKNOWN) {
            json_object_set_object_member(states, watched->id, state_json(watched));
        }
    }
    g_autofree char *text = q_json_object_text(states, Q_JSON_COMPACT);
    json_object_set_string_member(arguments, "key", STORAGE_STATUS_KEY);
    json_object_set_string_member(arguments, "text", text);
    cfs_client_send(monitor->cfs, "status.set", arguments, on_told, monitor);
    monitor->next_tell_ms = q_clock_mono_ms() + TELL_EVERY_MS;
}

static void
on_logged(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    /* The node's own log has it in any case. */
}

static void
log_for_all(const Watched *watched, int priority, const char *what)
{
    g_autofree char *message = g_strdup_printf("storage '%s' %s", watched->id, what);
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "tag", "storage");
    json_object_set_int_member(arguments, "priority", priority);
    json_object_set_string_member(arguments, "user", "root@pam");
    json_object_set_string_member(arguments, "message", message);
    cfs_client_send(watched->monitor->cfs, "log", arguments, on_logged, NULL);
}

static void
note(Watched *watched, StorageProbe probe, const char *why)
{
    StorageState before = watched->health.state;

    if (probe == STORAGE_PROBE_OK || probe == STORAGE_PROBE_SLOW) {
        watched->delayed_since_ms = 0;
    } else {
        watched->next_disk_write_ms = 0;
    }
    if (why != NULL || probe == STORAGE_PROBE_OK) {
        g_free(watched->why);
        watched->why = g_strdup(why);
    }
    if (!storage_health_note(&watched->health, probe, q_clock_wall_s())) {
        return;
    }
    if (watched->health.state == STORAGE_LOST) {
        q_warn("storage '%s' is lost: %s", watched->id, watched->why);
    } else if (before != STORAGE_UNKNOWN) {
        q_info("storage '%s' is %s again", watched->id, storage_state_name(watched->health.state));
    }
    tell(watched->monitor);
    if (watched->health.state == STORAGE_LOST) {
        g_autofree char *what = g_strdup_printf("is lost: %s", watched->why);
        log_for_all(watched, LOG_ERR, what);
    } else if (before == STORAGE_LOST) {
        log_for_all(watched, LOG_INFO, "is back");
    }
}

static void
note_room(Watched *watched)
{
    bool is_full = watched->total_bytes > 0
                   && watched->used_bytes >= watched->total_bytes / 100 * FULL_PERCENT;

    if (is_full && !watched->is_full) {
        g_autofree char *what = g_strdup_printf(
            "is %d %% full", (int)(watched->used_bytes * 100 / watched->total_bytes));

        q_warn("storage '%s' %s", watched->id, what);
        log_for_all(watched, LOG_WARNING, what);
    }
    watched->is_full = is_full;
}

/* ------------------------------------------------------------------ probes */

static bool
is_on_local_disk(const Watched *watched)
{
    g_autofree char *mounts =
        !watched->has_server && watched->path != NULL
            ? q_file_read("/proc/self/mountinfo", MOUNTINFO_MAX_BYTES, NULL, NULL)
            : NULL;

    return !watched->has_server
           && (mounts == NULL || !storage_path_is_remote(mounts, watched->path));
}

/* A helper that waits for a CPU says nothing about its storage. */
static bool
helper_is_runnable(const Watched *watched)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", watched->pid);
    g_autofree char *stat = watched->pid != 0 ? q_file_read(path, 4096, NULL, NULL) : NULL;
    const char *name_end = stat != NULL ? strrchr(stat, ')') : NULL;

    return name_end != NULL && g_str_has_prefix(name_end, ") R");
}

/* A probe without a definite result. A local disk that is merely slow does not return errors. */
static void
note_no_result(Watched *watched, const char *why)
{
    int64_t now_ms = q_clock_mono_ms();
    bool host_may_be_busy = is_on_local_disk(watched) || helper_is_runnable(watched);

    if (host_may_be_busy && watched->delayed_since_ms == 0) {
        watched->delayed_since_ms = now_ms;
    }
    note(watched,
         host_may_be_busy && now_ms - watched->delayed_since_ms < STORAGE_PROBE_DELAY_MAX_MS
             ? STORAGE_PROBE_DELAYED
             : STORAGE_PROBE_FAILED,
         why);
}

/* The helper exits after its present probe, or now if it is idle. */
static void
dismiss_helper(Watched *watched)
{
    if (watched->pid != 0) {
        watched->is_dismissed = true;
        shutdown(watched->out, SHUT_WR);
    }
}

static void
note_sizes(Watched *watched, JsonObject *answer)
{
    watched->total_bytes = q_json_int(answer, "total", 0);
    watched->used_bytes = q_json_int(answer, "used", 0);
    watched->avail_bytes = q_json_int(answer, "avail", 0);
}

/* @answer: (nullable): NULL if the probe had no result in time */
static void
note_access(Watched *watched, JsonObject *answer)
{
    bool is_active = answer != NULL && q_json_bool(answer, "active", false);
    bool is_read_only =
        answer != NULL && q_json_bool(answer, "read-only", is_active && watched->is_read_only);

    if (is_read_only == watched->is_read_only) {
        return;
    }
    watched->is_read_only = is_read_only;
    watched->monitor->next_tell_ms = 0;
}

/* If the update fails, the next probe reports the row again. */
static void
record_row(const Watched *watched, JsonObject *row)
{
    const StorageMonitor *monitor = watched->monitor;
    g_autofree char *text =
        storage_media_with_row(monitor->media, watched->id, cfs_client_node(monitor->cfs), row);
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_version(txn, "storage.cfg", monitor->config_version);
    cfs_txn_if_version(txn, STORAGE_MEDIA_FILE, monitor->media_version);
    cfs_txn_write(txn, STORAGE_MEDIA_FILE, text);
    cfs_client_send(monitor->cfs, "update", cfs_txn_arguments(txn), on_logged, NULL);
}

/* @answer: (nullable): NULL if the probe had no result in time */
static void
note_medium(Watched *watched, JsonObject *answer)
{
    MediumVerdict verdict =
        medium_verdict_parse(answer != NULL ? q_json_string(answer, "medium", "") : "");
    JsonObject *row = answer != NULL ? q_json_object(answer, "row") : NULL;

    /* The storage has responded all the time, so one good probe ends its loss. */
    if (medium_verdict_refuses(watched->verdict) && answer != NULL
        && q_json_bool(answer, "active", false)) {
        storage_health_note(&watched->health, STORAGE_PROBE_OK, q_clock_wall_s());
    }
    if (MAX(verdict, MEDIUM_NEW) != MAX(watched->verdict, MEDIUM_NEW)) {
        watched->monitor->next_tell_ms = 0;
    }
    watched->verdict = verdict;
    watched->wants_record = row != NULL;
    if (row != NULL && !watched->has_old_media) {
        record_row(watched, row);
    }
}

static void
note_answer(Watched *watched, JsonObject *answer)
{
    int64_t took_ms = q_clock_mono_ms() - watched->started_ms;

    watched->is_probing = false;
    if (watched->has_old_media && answer != NULL
        && medium_verdict_refuses(medium_verdict_parse(q_json_string(answer, "medium", "")))) {
        watched->next_ms = 0;
        return;
    }
    note_medium(watched, answer);
    note_access(watched, answer);
    if (watched->missed > 0) {
        watched->next_ms = 0;
    }
    if (answer == NULL) {
        note_no_result(watched, "its probe exited without a result");
    } else if (!q_json_bool(answer, "active", false)) {
        const char *why = q_json_string(answer, "error", "is not active");

        watched->rejects_writes |=
            q_json_bool(answer, "unwritable", false) && q_json_bool(answer, "broken", false);
        if (watched->is_read_only) {
            note_sizes(watched, answer);
        }
        /* A late error may be a command's timeout, which plugins do not tell from others. */
        if (watched->missed == 0 && q_json_bool(answer, "broken", false)) {
            note(watched, STORAGE_PROBE_BROKEN, why);
        } else {
            note_no_result(watched, why);
        }
        bool retries_now = watched->health.state != STORAGE_LOST && watched->delayed_since_ms == 0;
        watched->next_ms = retries_now ? 0 : watched->started_ms + STORAGE_PROBE_EVERY_MS;
    } else if (watched->missed > 0 && !is_on_local_disk(watched)) {
        watched->delayed_since_ms = 0; /* good news of a server is too old by now */
    } else {
        watched->rejects_writes = false;
        note_sizes(watched, answer);
        note(watched, took_ms >= STORAGE_PROBE_SLOW_MS ? STORAGE_PROBE_SLOW : STORAGE_PROBE_OK,
             NULL);
        note_room(watched);
    }
}

static gboolean
on_answer(int fd, GIOCondition condition, gpointer data)
{
    Watched *watched = data;
    char text[ANSWER_MAX_BYTES + 1] = "";
    ssize_t got = recv(fd, text, ANSWER_MAX_BYTES, MSG_DONTWAIT | MSG_PEEK);
    g_autoptr(JsonObject) answer = got > 0 ? q_json_parse_object(text, got, NULL) : NULL;

    if (answer == NULL || !q_json_bool(answer, "repeats", false) || watched->is_dismissed) {
        watched->answer_source = 0; /* on_helper_exit() reads it */
        dismiss_helper(watched);
        return G_SOURCE_REMOVE;
    }
    recv(fd, text, ANSWER_MAX_BYTES, MSG_DONTWAIT);
    note_answer(watched, answer);
    return G_SOURCE_CONTINUE;
}

static void
on_helper_exit(GPid pid, gint status, gpointer data)
{
    Watched *watched = data;
    char text[ANSWER_MAX_BYTES + 1] = "";
    ssize_t got = recv(watched->out, text, ANSWER_MAX_BYTES, MSG_DONTWAIT);
    g_autoptr(JsonObject) answer = got > 0 ? q_json_parse_object(text, got, NULL) : NULL;

    g_clear_handle_id(&watched->answer_source, g_source_remove);
    close(watched->out);
    watched->pid = 0;
    watched->exit_source = 0;
    watched->is_dismissed = false;
    if (watched->gone) {
        g_hash_table_remove(watched->monitor->watched, watched->id);
    } else if (watched->is_probing) {
        note_answer(watched, answer);
    }
}

static bool
spawn_helper(Watched *watched, const char *mode, GError **error)
{
    const char *argv[8] = { NULL };
    int count = 0, in = -1, pair[2];

    for (; watched->monitor->helper[count] != NULL && count < 6; count++) {
        argv[count] = watched->monitor->helper[count];
    }
    argv[count] = mode[0] != '\0' ? mode : NULL;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
        return q_set_error_errno(error, errno, "cannot create a socket");
    }
    bool spawned = g_spawn_async_with_pipes_and_fds(NULL, argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD,
                                                    NULL, NULL, -1, pair[1], -1, NULL, NULL, 0,
                                                    &watched->pid, &in, NULL, NULL, error);
    close(pair[1]);
    if (!spawned) {
        close(pair[0]);
        watched->pid = 0;
        return false;
    }
    /* Sections are shorter than a pipe's buffer: this does not wait. */
    if (write(in, watched->text, strlen(watched->text) + 1) < 0
        || write(in, watched->media, strlen(watched->media)) < 0) {
        q_warn("cannot probe storage '%s': %s", watched->id, g_strerror(errno));
    }
    close(in);
    watched->out = pair[0];
    watched->answer_source = g_unix_fd_add(watched->out, G_IO_IN, on_answer, watched);
    watched->exit_source = g_child_watch_add(watched->pid, on_helper_exit, watched);
    return true;
}

static void
start(Watched *watched, int64_t now_ms)
{
    const char *mode = "";
    g_autoptr(GError) error = NULL;

    /* A failed file system still reports its size, so only a write shows that it works again. */
    if (watched->rejects_writes || now_ms >= watched->next_write_ms) {
        bool writes = watched->rejects_writes || now_ms >= watched->next_disk_write_ms;

        mode = writes ? STORAGE_PROBE_WRITE : STORAGE_PROBE_CHECK;
        if (writes) {
            watched->next_disk_write_ms = now_ms + DISK_WRITE_EVERY_MS;
        }
        watched->next_write_ms = now_ms + WRITE_EVERY_MS;
    }
    watched->started_ms = now_ms;
    watched->next_ms = now_ms + STORAGE_PROBE_EVERY_MS;
    watched->missed = 0;
    watched->has_old_media = false;
    if (watched->pid != 0) {
        g_autoptr(GString) request = g_string_new_len(mode, strlen(mode) + 1);

        g_string_append(request, watched->media);
        send(watched->out, request->str, request->len, MSG_DONTWAIT | MSG_NOSIGNAL);
    } else if (!spawn_helper(watched, mode, &error)) {
        q_warn("cannot probe storage '%s': %s", watched->id, error->message);
        return;
    }
    watched->is_probing = true;
}

/* A helper that a dead server holds is left alone and not doubled; each limit that passes counts.
 */
static void
look(Watched *watched, int64_t now_ms)
{
    if (!watched->is_probing) {
        if (now_ms >= watched->next_ms && !watched->is_dismissed) {
            start(watched, now_ms);
        }
        return;
    }
    if (now_ms >= watched->started_ms + (int64_t)STORAGE_PROBE_LIMIT_MS * (watched->missed + 1)) {
        g_autofree char *why = g_strdup_printf("no response for %.1f s",
                                               (double)(now_ms - watched->started_ms) / 1000);
        watched->missed++;
        if (watched->missed > 1) {
            note_access(watched, NULL);
            note_medium(watched, NULL);
        }
        note_no_result(watched, why);
    }
}

static void on_connected(CfsClient *client, gpointer data);

static gboolean
on_tick(gpointer data)
{
    StorageMonitor *monitor = data;
    int64_t now_ms = q_clock_mono_ms();
    GHashTableIter iter;
    gpointer value;

    int64_t gap_ms = monitor->tick_ms != 0 ? now_ms - monitor->tick_ms : 0;

    monitor->tick_ms = now_ms;
    if (monitor->reread_ms != 0 && now_ms >= monitor->reread_ms) {
        monitor->reread_ms = 0;
        on_connected(monitor->cfs, monitor);
    }
    g_hash_table_iter_init(&iter, monitor->watched);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        if (gap_ms > STALLED_MS) {
            ((Watched *)value)->started_ms += gap_ms;
        }
        look(value, now_ms);
    }
    if (now_ms >= monitor->next_tell_ms || !monitor->told) {
        monitor->told = true;
        tell(monitor);
    }
    return G_SOURCE_CONTINUE;
}

/* ------------------------------------------------------------------ which ones */

/* What a probe reads: the storage, and the one that has its base. */
static char *
probe_text(const StorageConfig *config, const QSection *section)
{
    const char *volid = q_section_get(section, "base", "");
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *base = storage_config_find(config, id, NULL);
    g_autofree char *own = storage_section_text(section);
    g_autofree char *other = base != NULL && base != section ? storage_section_text(base) : NULL;

    return other != NULL ? g_strconcat(own, "\n", other, NULL) : g_steal_pointer(&own);
}

static void
update_media(Watched *watched)
{
    g_autoptr(JsonObject) entry = storage_media_entry(watched->monitor->media, watched->id);
    g_autofree char *line = storage_media_with("", watched->id, entry);
    bool has_changed = g_strcmp0(line, watched->media) != 0;

    if (has_changed || watched->wants_record) {
        watched->next_ms = 0;
    }
    watched->has_old_media |= has_changed;
    g_free(watched->media);
    watched->media = g_steal_pointer(&line);
}

static void
watch(StorageMonitor *monitor, const StorageConfig *config, const QSection *section)
{
    Watched *watched = g_hash_table_lookup(monitor->watched, q_section_id(section));
    g_autofree char *text = probe_text(config, section);

    if (watched != NULL && !watched->gone && strcmp(watched->text, text) == 0) {
        update_media(watched);
        return;
    }
    if (watched == NULL) {
        watched = g_new0(Watched, 1);
        watched->monitor = monitor;
        watched->id = g_strdup(q_section_id(section));
        g_hash_table_insert(monitor->watched, watched->id, watched);
    }
    /* Changed: what was known of it may be of another server. */
    watched->health = (StorageHealth){ STORAGE_UNKNOWN };
    watched->delayed_since_ms = 0;
    update_media(watched);
    watched->has_old_media = true;
    watched->is_shared = storage_section_is_shared(section);
    watched->has_server = storage_section_is_shared(section)
                          && !storage_type_is_host_directory(storage_type_of(section));
    g_free(watched->path);
    watched->path = storage_section_path(section);
    dismiss_helper(watched);
    watched->gone = false;
    watched->next_ms = 0;
    g_free(watched->text);
    watched->text = g_steal_pointer(&text);
}

/* Once for each change of what is wrong with the file. */
static void
warn_of(StorageMonitor *monitor, const StorageConfig *config)
{
    const GPtrArray *warnings = storage_config_warnings(config);
    g_autoptr(GString) all = g_string_new(NULL);

    for (guint i = 0; i < warnings->len; i++) {
        g_string_append_printf(all, "%s\n", (const char *)warnings->pdata[i]);
    }
    if (g_strcmp0(all->str, monitor->warned) == 0) {
        return;
    }
    for (guint i = 0; i < warnings->len; i++) {
        q_warn("storage.cfg: %s", (const char *)warnings->pdata[i]);
    }
    g_free(monitor->warned);
    monitor->warned = g_strdup(all->str);
}

static void
adopt(StorageMonitor *monitor, const char *text)
{
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);
    g_autoptr(GHashTable) present = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iter;
    gpointer value;

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(config, ids->pdata[i], NULL);

        if (!storage_section_is_disabled(section)
            && storage_section_is_on(section, cfs_client_node(monitor->cfs))) {
            watch(monitor, config, section);
            g_hash_table_add(present, ids->pdata[i]);
        }
    }
    g_hash_table_iter_init(&iter, monitor->watched);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        Watched *watched = value;

        if (g_hash_table_contains(present, watched->id)) {
            continue;
        }
        if (watched->pid == 0) {
            g_hash_table_iter_remove(&iter);
        } else {
            watched->gone = true;
            dismiss_helper(watched);
        }
    }
    monitor->told = false;
    warn_of(monitor, config);
}

static void
on_media(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    StorageMonitor *monitor = data;
    g_autofree char *text = cfs_json_content(ok);

    if (ok == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return;
    }
    g_free(monitor->media);
    monitor->media = g_strdup(text != NULL ? text : "");
    monitor->media_version = ok != NULL ? q_json_int(ok, "version", 0) : CFS_ABSENT;
    adopt(monitor, monitor->config);
}

static void
on_config(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    StorageMonitor *monitor = data;

    if (ok == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return;
    }
    if (cfs_response_has_fault(ok)) {
        monitor->reread_ms = q_clock_mono_ms() + REREAD_MS;
    }
    if (ok != NULL && monitor->config != NULL && *monitor->config != '\0'
        && !cfs_response_is_readable(ok)) {
        return; /* the last good version stays */
    }
    g_free(monitor->config);
    monitor->config = cfs_json_content(ok);
    monitor->config_version = ok != NULL ? q_json_int(ok, "version", 0) : CFS_ABSENT;
    cfs_client_send(client, "get", q_json_with_string("path", STORAGE_MEDIA_FILE), on_media, data);
}

static void
on_change(CfsClient *client, JsonObject *message, gpointer data)
{
    cfs_client_send(client, "get", cfs_last_good_arguments("storage.cfg"), on_config, data);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    on_change(client, NULL, data);
}

StorageMonitor *
storage_monitor_new(const char *program, const char *const *helper)
{
    static const char *const prefixes[] = { "storage.cfg", STORAGE_MEDIA_FILE, NULL };
    StorageMonitor *monitor = g_new0(StorageMonitor, 1);

    monitor->helper = helper;
    monitor->told = true;
    monitor->watched = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, watched_free);
    monitor->cfs = cfs_client_new_async(program, on_connected, NULL, monitor);
    cfs_client_watch(monitor->cfs, prefixes, NULL, on_change, monitor);
    monitor->tick_source = g_timeout_add(TICK_MS, on_tick, monitor);
    return monitor;
}

void
storage_monitor_free(StorageMonitor *monitor)
{
    if (monitor != NULL) {
        g_source_remove(monitor->tick_source);
        cfs_client_free(monitor->cfs);
        g_hash_table_unref(monitor->watched);
        g_free(monitor->warned);
        g_free(monitor->config);
        g_free(monitor->media);
        g_free(monitor);
    }
}
