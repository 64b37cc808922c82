#include "guest/node/watch.h"
#include <errno.h>
#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/json.h"
#include "base/property_string.h"
#include "guest/effects.h"
#include "guest/node/crash.h"
#include "guest/operation/operation.h"
#include "guest/qemu/changes.h"
#include "guest/qemu/corrupt.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/poweroff.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define SCAN_S 1
#define CRASH_REPORT_S 60 /* between two notifications about one VM */
#define QUIT_S 60         /* from the guest's power-off until its QEMU is killed */
#define SIGNAL_SCANS 10   /* between two checks whether a signal has stopped a QEMU */
#define LINE_MAX_BYTES (1 << 20)

typedef struct {
    GuestWatch *watch;
    uint32_t vmid;
    GuestProcess process;
    int pid_fd, socket;
    guint pid_source, socket_source, kill_source;
    GString *input;
    bool keeps;          /* a thread keeps its records of changes, and then ends it */
    const char *halt;    /* static: its state while it is paused; else NULL */
    char *io_error;      /* (nullable): of the last I/O error that paused it */
    bool has_run;        /* a QEMU that fails before is reported by its start or migration */
    bool is_expected;    /* the guest has powered off, or QEMU was asked to quit */
    bool is_frozen;      /* by HA, when that was last checked */
    bool awaits_failure; /* an image is corrupt, and no request of the guest has failed since */
    guint scans;
    int stops; /* the checks in a row that have found it stopped by a signal; at most 2 */
    HaGuestState state;
} Watched;

struct GuestWatch {
    GuestWatchFunc notify;
    gpointer data;
    GHashTable *guests;   /* vmid -> Watched */
    GHashTable *known;    /* vmid -> what the pid file says of the last process that was told of */
    GHashTable *reported; /* vmid -> when its last crash was notified, in s of CLOCK_BOOTTIME */
    int64_t oom_kills[2]; /* at the last scan, and at the one before */
    guint scan_source;
};

static void
close_socket(Watched *guest)
{
    g_clear_handle_id(&guest->socket_source, g_source_remove);
    if (guest->socket >= 0) {
        close(guest->socket);
        guest->socket = -1;
    }
}

static void
watched_free(gpointer data)
{
    Watched *guest = data;

    close_socket(guest);
    g_clear_handle_id(&guest->pid_source, g_source_remove);
    g_clear_handle_id(&guest->kill_source, g_source_remove);
    if (guest->pid_fd >= 0) {
        close(guest->pid_fd);
    }
    g_string_free(guest->input, TRUE);
    g_free(guest->io_error);
    g_free(guest);
}

static void
tell(Watched *guest, GuestWatchEvent event)
{
    guest->watch->notify(guest->vmid, event, guest->watch->data);
}

/* ------------------------------------------------------------------ events of QEMU */

static gboolean
kill_now(gpointer data)
{
    Watched *guest = data;

    guest->kill_source = 0;
    guest_process_signal(&guest->process, SIGKILL);
    return G_SOURCE_REMOVE;
}

static void
say(Watched *guest, const char *command)
{
    g_autofree char *line = g_strdup_printf("{\"execute\":\"%s\"}\n", command);

    /* Short lines into an empty socket buffer; if it fails the kill below ends it. */
    (void)!send(guest->socket, line, strlen(line), MSG_NOSIGNAL | MSG_DONTWAIT);
}

typedef struct {
    uint32_t vmid;
    GuestProcess process;
} Ending;

static gpointer
keep_and_quit(gpointer data)
{
    g_autofree Ending *ending = data;
    const GuestProcess *process = &ending->process;
    GuestCall call = { .vmid = ending->vmid, .undo = &guest_effects };
    g_autoptr(Operation) operation = operation_begin_recovery(&call);
    g_autoptr(Qmp) qmp = qmp_connect(ending->vmid, QMP_CONNECT_MS, NULL);
    /* Else the monitor is that of the next start. */
    bool heard = qmp != NULL && q_process_alive(process->pid, process->start_ticks);

    if (heard) {
        guest_changes_keep(qmp, ending->vmid, process, QMP_COMMAND_MS);
    }
    if (!heard || !qmp_do(qmp, "quit", NULL, QMP_COMMAND_MS, NULL)) {
        guest_process_signal(process, SIGTERM);
    }
    return NULL;
}

/* @by_itself: else somebody has told it to end, and has seen to all */
static void
end_guest(Watched *guest, bool by_itself)
{
    if (guest->kill_source == 0) {
        guest->kill_source = g_timeout_add_seconds(QUIT_S, kill_now, guest);
        tell(guest, GUEST_WATCH_SHUTDOWN);
        guest->keeps = by_itself && guest_changes_are_wanted(guest->vmid);
        if (guest->keeps) {
            Ending ending = { guest->vmid, guest->process };
            g_thread_unref(g_thread_new("quit", keep_and_quit, g_memdup2(&ending, sizeof ending)));
        }
    }
    if (!guest->keeps) {
        say(guest, "quit");
    }
}

/* Every other run state of QEMU is a pause, a sleep, or a step of a start, snapshot or migration.
 */
static HaGuestPhase
phase_of(const char *status)
{
    if (strcmp(status, "running") == 0) {
        return HA_GUEST_RUNNING;
    }
    if (strcmp(status, "guest-panicked") == 0) {
        return HA_GUEST_PANICKED;
    }
    return q_is_word_of("internal-error watchdog", status) ? HA_GUEST_HALTED : HA_GUEST_PAUSED;
}

static void
set_phase(Watched *guest, HaGuestPhase phase)
{
    bool panics = phase == HA_GUEST_PANICKED && guest->state.phase != phase;

    guest->state.phase = phase;
    if (panics) {
        tell(guest, GUEST_WATCH_PANICKED);
    }
}

static void
take_status(Watched *guest, const char *status)
{
    static const char *const halts[] = { "paused",         "suspended",      "io-error",
                                         "guest-panicked", "internal-error", "watchdog" };
    const char *halt = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(halts); i++) {
        halt = strcmp(status, halts[i]) == 0 ? halts[i] : halt;
    }
    guest->has_run = guest->has_run || halt != NULL || strcmp(status, "running") == 0;
    set_phase(guest, phase_of(status));
    if (halt != guest->halt) {
        guest->halt = halt;
        guest->is_frozen = guest_is_frozen(guest->vmid);
        tell(guest, GUEST_WATCH_HALT);
    }
}

/* The mark of the VM belongs to a later start, if there is one. */
static void
expect_end(const Watched *guest)
{
    GuestProcess now;

    if (!guest_process(guest->vmid, &now) || now.pid == guest->process.pid) {
        guest_end_request(guest->vmid);
    }
}

/* @data: (nullable): of the SHUTDOWN event; NULL if that came while no LRM was listening */
static void
take_shutdown(Watched *guest, JsonObject *data)
{
    const char *reason = data != NULL ? q_json_string(data, "reason", "-") : "guest-shutdown";

    if (guest->kill_source == 0 && strcmp(reason, "guest-shutdown") == 0) {
        q_info("VM %u has powered off", guest->vmid);
        guest_poweroff_record(guest->vmid, &guest->process);
    }
    guest->state.phase = HA_GUEST_PAUSED;
    guest->is_expected = guest->is_expected || !q_is_word_of("host-signal host-error", reason);
    if (guest->is_expected) {
        expect_end(guest);
    }
    end_guest(guest, data == NULL || q_json_bool(data, "guest", true));
}

/* Several requests may fail in one pause. That of a corrupt disk decides, because it is final. */
static void
take_io_error(Watched *guest, const char *reason)
{
    if (g_strcmp0(guest->io_error, CORRUPT_IO_ERROR) == 0) {
        return;
    }
    g_free(guest->io_error);
    guest->io_error = g_strdup(reason);
    bool is_corrupt = g_strcmp0(reason, CORRUPT_IO_ERROR) == 0 || guest->awaits_failure;
    guest->awaits_failure = false;
    tell(guest, is_corrupt ? GUEST_WATCH_CORRUPT : GUEST_WATCH_IO_ERROR);
}

static void
take_corruption(Watched *guest)
{
    guest->awaits_failure = true;
    tell(guest, GUEST_WATCH_CORRUPT);
}

static void
take_event(Watched *guest, const char *name, JsonObject *data)
{
    const char *action = data != NULL ? q_json_string(data, "action", "") : "";

    if (strcmp(name, "SHUTDOWN") == 0) {
        take_shutdown(guest, data);
    } else if (q_is_word_of("STOP SUSPEND", name) && guest->state.phase == HA_GUEST_RUNNING) {
        set_phase(guest, HA_GUEST_PAUSED);
    } else if (q_is_word_of("RESUME WAKEUP", name)) {
        guest->state.resumes++;
        g_clear_pointer(&guest->io_error, g_free);
    } else if (strcmp(name, "RESET") == 0 && data != NULL && !q_json_bool(data, "guest", true)) {
        guest->state.resets++;
    } else if (strcmp(name, "RESET") == 0) {
        guest->state.reboots++;
    } else if (strcmp(name, "GUEST_PANICKED") == 0) {
        set_phase(guest, HA_GUEST_PANICKED);
    } else if (strcmp(name, "WATCHDOG") == 0 && q_is_word_of("shutdown poweroff", action)) {
        guest_poweroff_request(guest->vmid, &guest->process, 0); /* not the guest's decision */
    } else if (strcmp(name, "BLOCK_IO_ERROR") == 0 && strcmp(action, "stop") == 0) {
        take_io_error(guest, q_json_string(data, "reason", NULL));
    } else if (strcmp(name, "BLOCK_IMAGE_CORRUPTED") == 0) {
        take_corruption(guest);
    } else if (strcmp(name, "BLOCK_IO_ERROR") == 0 && guest->awaits_failure) {
        guest->awaits_failure = false;
        tell(guest, GUEST_WATCH_CORRUPT);
    }
    if (q_is_word_of("STOP RESUME SUSPEND WAKEUP RESET", name)) {
        say(guest, "query-status"); /* the event does not say why */
    }
}

static void
handle_event(Watched *guest, JsonObject *message)
{
    const char *name = q_json_string(message, "event", NULL);
    JsonObject *answer = q_json_object(message, "return");
    const char *status = answer != NULL ? q_json_string(answer, "status", NULL) : NULL;

    if (json_object_has_member(message, "QMP")) {
        say(guest, "qmp_capabilities");
        say(guest, "query-status");
    } else if (g_strcmp0(status, "shutdown") == 0) {
        take_shutdown(guest, NULL);
    } else if (status != NULL) {
        take_status(guest, status);
    } else if (name != NULL) {
        take_event(guest, name, q_json_object(message, "data"));
    } else if (answer != NULL && guest->kill_source == 0 && corrupt_is_logged(guest->vmid)) {
        take_corruption(guest); /* QEMU sends events only from this response to qmp_capabilities */
    }
}

static gboolean
readable(int fd, GIOCondition condition, gpointer data)
{
    Watched *guest = data;
    char buffer[4096];
    ssize_t got = recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return G_SOURCE_CONTINUE;
    }
    if (got <= 0 || guest->input->len > LINE_MAX_BYTES) {
        guest->socket_source = 0;
        close_socket(guest); /* the next scan connects again, if QEMU still lives */
        return G_SOURCE_REMOVE;
    }
    g_string_append_len(guest->input, buffer, got);
    for (char *end; (end = memchr(guest->input->str, '\n', guest->input->len)) != NULL;) {
        g_autoptr(JsonObject) message =
            q_json_parse_object(guest->input->str, end - guest->input->str, NULL);

        g_string_erase(guest->input, 0, end - guest->input->str + 1);
        if (message != NULL) {
            handle_event(guest, message);
        }
    }
    return G_SOURCE_CONTINUE;
}

static void
open_events(Watched *guest)
{
    g_autofree char *path = qmp_socket_path(guest->vmid, "qmp-events");
    int fd = q_unix_connect(path, SOCK_STREAM | SOCK_NONBLOCK);

    if (fd < 0) {
        return; /* not yet listening: the next scan tries again */
    }
    guest->socket = fd;
    g_string_truncate(guest->input, 0);
    guest->socket_source = g_unix_fd_add(fd, G_IO_IN | G_IO_HUP | G_IO_ERR, readable, guest);
}

/* ------------------------------------------------------------------ processes */

/* The SHUTDOWN event may still wait in the socket. */
static void
read_rest(Watched *guest)
{
    char byte;

    while (guest->socket >= 0 && recv(guest->socket, &byte, 1, MSG_DONTWAIT | MSG_PEEK) > 0
           && guest->input->len <= LINE_MAX_BYTES) {
        readable(guest->socket, G_IO_IN, guest);
    }
}

/* @status: as of guest_crash_status() */
static void
report_crash(GuestWatch *watch, uint32_t vmid, int status)
{
    bool runs_again = guest_running(vmid); /* then the output and the mark are of the new run */

    if (!runs_again && guest_end_notice(vmid) == GUEST_END_CRASHED) {
        return; /* reported with the removal of its run record */
    }
    g_autofree char *output = runs_again ? NULL : guest_crash_output(vmid);
    g_autofree char *cause =
        guest_crash_cause(status, guest_oom_kills() > watch->oom_kills[1], output);
    guint now_s = (guint)(q_clock_boot_ms() / 1000);
    gpointer key = GUINT_TO_POINTER(vmid), last_s;

    q_warn("QEMU of VM %u ended unexpectedly: %s", vmid, cause);
    bool notifies = !g_hash_table_lookup_extended(watch->reported, key, NULL, &last_s)
                    || now_s - GPOINTER_TO_UINT(last_s) >= CRASH_REPORT_S;
    if (notifies) {
        g_hash_table_insert(watch->reported, key, GUINT_TO_POINTER(now_s));
    }
    guest_crash_report(vmid, cause, notifies);
}

static void
report_if_crashed(Watched *guest)
{
    int status = guest_crash_status(&guest->process, guest->pid_fd); /* before init reaps it */
    bool was_started = guest_start_mark_take(&guest->process);

    read_rest(guest);
    if (guest_kill_is_marked(&guest->process) || guest->is_expected) {
        expect_end(guest);
    } else if (guest->has_run || was_started) {
        report_crash(guest->watch, guest->vmid, status);
    }
}

static gboolean
process_ended(int fd, GIOCondition condition, gpointer data)
{
    Watched *guest = data;
    GuestWatch *watch = guest->watch;
    uint32_t vmid = guest->vmid;

    guest->pid_source = 0;
    report_if_crashed(guest);
    g_hash_table_remove(watch->guests, GUINT_TO_POINTER(vmid));
    watch->notify(vmid, GUEST_WATCH_ENDED, watch->data);
    return G_SOURCE_REMOVE;
}

static void
watch_process(GuestWatch *watch, uint32_t vmid, const GuestProcess *process)
{
    int fd = syscall(SYS_pidfd_open, process->pid, 0);

    if (fd < 0) {
        return; /* ended just now */
    }
    Watched *guest = g_new0(Watched, 1);
    guest->watch = watch;
    guest->vmid = vmid;
    guest->process = *process;
    guest->pid_fd = fd;
    guest->socket = -1;
    guest->input = g_string_new(NULL);
    guest->pid_source = g_unix_fd_add(fd, G_IO_IN, process_ended, guest);
    g_hash_table_insert(watch->guests, GUINT_TO_POINTER(vmid), guest);
    tell(guest, GUEST_WATCH_FOUND);
}

/* Returns: whether the pid file names another process than the last one that was told of. */
static bool
is_news(GuestWatch *watch, uint32_t vmid)
{
    g_autofree char *path = guest_pid_path(vmid);
    g_autofree char *pid = q_file_read(path, 64, NULL, NULL);
    gpointer key = GUINT_TO_POINTER(vmid);

    if (pid == NULL || g_strcmp0(pid, g_hash_table_lookup(watch->known, key)) == 0) {
        return false;
    }
    g_hash_table_insert(watch->known, key, g_steal_pointer(&pid));
    return true;
}

/* A frozen QEMU sends no event. */
static void
note_suspension(Watched *guest, const HaSuspensionNote *note)
{
    bool is_frozen = guest_frozen_find(note, guest->vmid) != NULL;

    if (is_frozen != guest->is_frozen) {
        guest->is_frozen = is_frozen;
        tell(guest, GUEST_WATCH_HALT);
    }
}

static bool
is_stopped_by_signal(const Watched *guest)
{
    return guest->stops == 2;
}

/* Nor does one that has got SIGSTOP. A second check at the next scan rules out a short stop. */
static void
note_stop_signal(Watched *guest)
{
    if (guest->stops == 0 && ++guest->scans % SIGNAL_SCANS != 0) {
        return;
    }
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", guest->process.pid);
    g_autofree char *text = q_file_read(path, 4096, NULL, NULL);
    const char *name_end = text != NULL ? strrchr(text, ')') : NULL;
    bool was_stopped = is_stopped_by_signal(guest);

    guest->stops =
        name_end != NULL && g_str_has_prefix(name_end, ") T") ? MIN(guest->stops + 1, 2) : 0;
    if (is_stopped_by_signal(guest) != was_stopped) {
        tell(guest, GUEST_WATCH_HALT);
    }
}

/* A QEMU that was started and has exited between two scans has left only its mark. */
static void
check_starts(GuestWatch *watch)
{
    g_autoptr(GArray) starts = guest_start_marks();

    for (guint i = 0; i < starts->len; i++) {
        const GuestStartMark *start = &g_array_index(starts, GuestStartMark, i);
        Watched *guest = g_hash_table_lookup(watch->guests, GUINT_TO_POINTER(start->vmid));

        if (guest != NULL && guest->process.pid == start->process.pid) {
            guest->has_run = guest_start_mark_take(&guest->process) || guest->has_run;
        } else if (!q_process_alive(start->process.pid, start->process.start_ticks)
                   && guest_start_mark_take(&start->process)
                   && !guest_kill_is_marked(&start->process)) {
            report_crash(watch, start->vmid, -1);
        }
    }
}

static gboolean
scan(gpointer data)
{
    GuestWatch *watch = data;
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    g_autoptr(GArray) vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");

    watch->oom_kills[1] = watch->oom_kills[0];
    watch->oom_kills[0] = guest_oom_kills();
    check_starts(watch);
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        GuestProcess process;
        Watched *guest = g_hash_table_lookup(watch->guests, GUINT_TO_POINTER(vmid));
        bool is_new = guest == NULL && is_news(watch, vmid);
        if (guest == NULL && guest_process(vmid, &process)) {
            watch_process(watch, vmid, &process);
            guest = g_hash_table_lookup(watch->guests, GUINT_TO_POINTER(vmid));
        }
        if (guest != NULL) {
            note_suspension(guest, note);
            note_stop_signal(guest);
        }
        if (guest != NULL && guest->socket < 0) {
            open_events(guest);
        } else if (guest == NULL && is_new) {
            watch->notify(vmid, GUEST_WATCH_ENDED, watch->data); /* lived shorter than a scan */
        }
    }
    return G_SOURCE_CONTINUE;
}

GuestWatch *
guest_watch_new(GuestWatchFunc notify, gpointer data)
{
    GuestWatch *watch = g_new0(GuestWatch, 1);

    watch->notify = notify;
    watch->data = data;
    watch->guests = g_hash_table_new_full(NULL, NULL, NULL, watched_free);
    watch->known = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    watch->reported = g_hash_table_new(NULL, NULL);
    watch->oom_kills[0] = guest_oom_kills();
    watch->scan_source = g_timeout_add_seconds(SCAN_S, scan, watch);
    scan(watch);
    return watch;
}

HaGuestState
guest_watch_state(const GuestWatch *watch, uint32_t vmid, const GuestProcess *process)
{
    const Watched *guest = g_hash_table_lookup(watch->guests, GUINT_TO_POINTER(vmid));
    bool is_known = guest != NULL && guest->process.start_ticks == process->start_ticks;
    HaGuestState state = is_known ? guest->state : (HaGuestState){ .phase = HA_GUEST_RUNNING };

    /* QEMU reports neither a frozen cgroup nor a shutdown through the guest agent. */
    if (guest_is_frozen(vmid)
        || (state.phase == HA_GUEST_RUNNING && guest_poweroff_is_awaited(vmid, process))) {
        state.phase = HA_GUEST_PAUSED;
    }
    return state;
}

JsonObject *
guest_watch_halted(const GuestWatch *watch)
{
    JsonObject *halted = json_object_new();
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, watch->guests);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const Watched *guest = value;
        const char *halt = guest->halt != NULL           ? guest->halt
                           : guest->is_frozen            ? "paused"
                           : is_stopped_by_signal(guest) ? "sigstop"
                                                         : NULL;

        if (halt != NULL) {
            g_autofree char *vmid = g_strdup_printf("%u", guest->vmid);
            json_object_set_string_member(halted, vmid, halt);
        }
    }
    return halted;
}

JsonArray *
guest_watch_suspended(const GuestWatch *watch)
{
    JsonArray *vmids = json_array_new();
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, watch->guests);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const Watched *guest = value;
        if (guest->is_frozen) {
            json_array_add_int_element(vmids, guest->vmid);
        }
    }
    return vmids;
}

JsonObject *
guest_watch_io_errors(const GuestWatch *watch)
{
    JsonObject *errors = json_object_new();
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, watch->guests);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const Watched *guest = value;
        if (g_strcmp0(guest->halt, "io-error") == 0) {
            g_autofree char *vmid = g_strdup_printf("%u", guest->vmid);
            q_json_set_optional(errors, vmid, guest->io_error);
        }
    }
    return errors;
}

void
guest_watch_free(GuestWatch *watch)
{
    if (watch != NULL) {
        g_source_remove(watch->scan_source);
        g_hash_table_unref(watch->guests);
        g_hash_table_unref(watch->known);
        g_hash_table_unref(watch->reported);
        g_free(watch);
    }
}
