#include "ha/fence_run.h"
#include <fcntl.h>
#include <glib-unix.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/realtime.h"

enum { RC_DONE = 0, RC_OFF = 2, SAID_MAX = 160, SAID_KEPT = 4096, ALARM_SLACK_S = 2 };

typedef enum { PHASE_SWITCH, PHASE_STATUS } Phase;

typedef struct {
    FenceRun *run;
    const HaFenceOutlet *outlet;
    GPid pid;
    int err_fd;
    GString *said; /* the end of what it said there */
    guint reader;
    guint watch;
    bool hung;
} Child;

struct FenceRun {
    GPtrArray *tries;
    bool off;
    FenceRunCalls calls;
    FenceState state;
    guint next;         /* index of the try under way */
    Phase first, phase; /* with which each try begins; the present one */
    bool phase_failed;
    GPtrArray *children; /* Child: of this phase, those that live */
    int64_t deadline_ms, try_deadline_ms;
    guint timer, begin;
    GString *why;
};

/* ------------------------------------------------------------------ one agent */

typedef struct {
    int seconds;
    pid_t parent;
} Setup;

/* Between fork and exec. The alarm goes on through exec: it ends an agent that was stopped together
 * with us, before it can send anything late. */
static void
child_setup(gpointer data)
{
    const Setup *setup = data;
    struct itimerval alarm_at = { .it_value = { .tv_sec = setup->seconds } };

    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != setup->parent) {
        _exit(RC_DONE + 1);
    }
    setitimer(ITIMER_REAL, &alarm_at, NULL);
    q_realtime_leave_child();
}

static void
child_free(gpointer data)
{
    Child *child = data;

    if (child->watch != 0) {
        g_source_remove(child->watch);
        kill(-child->pid, SIGKILL);
        waitpid(child->pid, NULL, 0);
    }
    g_clear_handle_id(&child->reader, g_source_remove);
    close(child->err_fd);
    g_string_free(child->said, TRUE);
    g_free(child);
}

static void
complain(FenceRun *run, const HaFenceOutlet *outlet, const char *what)
{
    g_string_append_printf(run->why, "%s%s (%s): %s", run->why->len > 0 ? "; " : "", outlet->name,
                           outlet->agent, what);
}

static bool
listen_to(Child *child)
{
    char text[SAID_KEPT];
    ssize_t got = read(child->err_fd, text, sizeof text);

    if (got > 0) {
        g_string_append_len(child->said, text, got);
        g_string_erase(child->said, 0, MAX((gssize)child->said->len - SAID_KEPT, 0));
    }
    return got > 0;
}

/* Whoever talks much would wait for a reader, and never get to its work. */
static gboolean
on_said(gint fd, GIOCondition condition, gpointer data)
{
    Child *child = data;

    if (listen_to(child)) {
        return G_SOURCE_CONTINUE;
    }
    child->reader = 0;
    return G_SOURCE_REMOVE;
}

/* The last line that it said, for people; whether it failed says the status. */
static char *
last_words(Child *child)
{
    while (listen_to(child)) {
    }
    g_strdelimit(child->said->str, "\r", '\n');
    g_auto(GStrv) lines = g_strsplit(g_strchomp(child->said->str), "\n", -1);
    guint count = g_strv_length(lines);
    return g_strndup(count > 0 ? g_strstrip(lines[count - 1]) : "", SAID_MAX);
}

static void
judge(Child *child, int status)
{
    FenceRun *run = child->run;
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    int wanted = run->phase == PHASE_STATUS && run->off ? RC_OFF : RC_DONE;
    const char *asked = run->phase == PHASE_STATUS ? "status" : run->off ? "off" : "on";

    if (code == wanted && !child->hung) {
        return;
    }
    run->phase_failed = true;
    g_autofree char *said = last_words(child);
    g_autofree char *what = NULL;
    if (child->hung || code < 0) {
        what = g_strdup_printf("'%s' did not respond in time", asked);
    } else if (run->phase == PHASE_STATUS && (code == RC_DONE || code == RC_OFF)) {
        what = g_strdup_printf("accepted the command, but its status is %s",
                               code == RC_DONE ? "on" : "off");
    } else {
        what = g_strdup_printf("'%s' failed with status %d%s%s", asked, code,
                               *said != '\0' ? ": " : "", said);
    }
    complain(run, child->outlet, what);
}

static void advance(FenceRun *run);

static void
on_exit_of_child(GPid pid, gint status, gpointer data)
{
    Child *child = data;
    FenceRun *run = child->run;

    child->watch = 0;
    kill(-pid, SIGKILL); /* helpers that it left */
    judge(child, status);
    g_ptr_array_remove(run->children, child);
    if (run->children->len == 0) {
        advance(run);
    }
}

static bool
send_input(int fd, const HaFenceOutlet *outlet, const char *action)
{
    g_autofree char *text = g_strdup_printf("action=%s\n%s", action, outlet->input);
    size_t length = strlen(text);
    /* Shorter than a pipe is long, so this does not wait; more cannot be meant. */
    bool sent = length < 65536 && write(fd, text, length) == (ssize_t)length;

    close(fd);
    return sent;
}

static void
ask(FenceRun *run, const HaFenceOutlet *outlet, const char *action)
{
    const char *argv[] = { outlet->agent, NULL };
    int64_t left_ms = MAX(run->try_deadline_ms - q_clock_boot_ms(), 0);
    Setup setup = { (int)(left_ms / 1000) + ALARM_SLACK_S, getpid() };
    g_autoptr(GError) error = NULL;
    int in = -1, err = -1;
    GPid pid;

    if (!g_spawn_async_with_pipes("/", (char **)argv, NULL,
                                  G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD
                                      | G_SPAWN_STDOUT_TO_DEV_NULL,
                                  child_setup, &setup, &pid, &in, NULL, &err, &error)) {
        run->phase_failed = true;
        complain(run, outlet, error->message);
        return;
    }
    Child *child = g_new0(Child, 1);
    *child = (Child){ run, outlet, pid, err, g_string_new(NULL), 0, 0, false };
    fcntl(err, F_SETFL, O_NONBLOCK);
    child->reader = g_unix_fd_add(err, G_IO_IN | G_IO_HUP, on_said, child);
    child->watch = g_child_watch_add(pid, on_exit_of_child, child);
    g_ptr_array_add(run->children, child);
    if (!send_input(in, outlet, action)) {
        kill(-pid, SIGKILL);
    }
}

/* ------------------------------------------------------------------ one device after the other */

static void
end(FenceRun *run, FenceState state)
{
    run->state = state;
    g_clear_handle_id(&run->timer, g_source_remove);
    if (run->calls.ended != NULL) {
        run->calls.ended(run->calls.data);
    }
}

static void
ask_all(FenceRun *run, Phase phase)
{
    const GPtrArray *outlets = run->tries->pdata[run->next];
    const char *action = phase == PHASE_STATUS ? "status" : run->off ? "off" : "on";

    run->phase = phase;
    run->phase_failed = false;
    for (guint i = 0; i < outlets->len; i++) {
        ask(run, outlets->pdata[i], action);
    }
}

/* Begins the next device that can be begun; ends the run if there is none. */
static void
begin_try(FenceRun *run)
{
    for (; run->next < run->tries->len; run->next++) {
        int64_t now_ms = q_clock_boot_ms();
        g_autoptr(GError) error = NULL;
        if (now_ms >= run->deadline_ms) {
            break;
        }
        if (run->calls.may_go_on != NULL && !run->calls.may_go_on(run->calls.data, &error)) {
            g_string_append_printf(run->why, "%s%s", run->why->len > 0 ? "; " : "", error->message);
            break;
        }
        run->try_deadline_ms = now_ms + (run->deadline_ms - now_ms) / (run->tries->len - run->next);
        ask_all(run, run->first);
        if (run->children->len > 0) {
            return;
        }
    }
    end(run, FENCE_FAILED);
}

/* All agents of a phase are gone. */
static void
advance(FenceRun *run)
{
    if (!run->phase_failed && run->phase == PHASE_STATUS) {
        end(run, FENCE_DONE);
        return;
    }
    if (!run->phase_failed) {
        ask_all(run, PHASE_STATUS);
        if (run->children->len > 0) {
            return;
        }
    }
    run->next++;
    begin_try(run);
}

static gboolean
on_timer(gpointer data)
{
    FenceRun *run = data;

    if (q_clock_boot_ms() < run->try_deadline_ms) {
        return G_SOURCE_CONTINUE;
    }
    for (guint i = 0; i < run->children->len; i++) {
        Child *child = run->children->pdata[i];
        child->hung = true;
        kill(-child->pid, SIGKILL);
    }
    return G_SOURCE_CONTINUE;
}

static gboolean
on_begin(gpointer data)
{
    FenceRun *run = data;

    run->begin = 0;
    begin_try(run);
    return G_SOURCE_REMOVE;
}

FenceRun *
fence_run_new(GPtrArray *tries, bool off, int64_t budget_ms, const FenceRunCalls *calls)
{
    enum { LOOK_MS = 50 };
    FenceRun *run = g_new0(FenceRun, 1);

    run->tries = g_ptr_array_ref(tries);
    run->off = off;
    run->first = PHASE_SWITCH;
    run->calls = calls != NULL ? *calls : (FenceRunCalls){ 0 };
    run->children = g_ptr_array_new_with_free_func(child_free);
    run->deadline_ms = q_clock_boot_ms() + budget_ms;
    run->why = g_string_new(NULL);
    run->timer = g_timeout_add(LOOK_MS, on_timer, run);
    run->begin = g_idle_add_full(G_PRIORITY_DEFAULT, on_begin, run, NULL);
    return run;
}

void
fence_run_free(FenceRun *run)
{
    if (run == NULL) {
        return;
    }
    g_clear_handle_id(&run->timer, g_source_remove);
    g_clear_handle_id(&run->begin, g_source_remove);
    g_ptr_array_unref(run->children);
    g_ptr_array_unref(run->tries);
    g_string_free(run->why, TRUE);
    g_free(run);
}

FenceState
fence_run_state(const FenceRun *run)
{
    return run->state;
}

const char *
fence_run_why(const FenceRun *run)
{
    return run->why->str;
}

bool
fence_run_wait(FenceRun *run, GError **error)
{
    while (run->state == FENCE_GOING) {
        g_main_context_iteration(NULL, TRUE);
    }
    return run->state == FENCE_DONE
           || q_set_error(error, Q_ERROR_IO, "%s",
                          run->why->len > 0 ? run->why->str : "no device is left to try");
}

bool
fence_reads_on(GPtrArray *outlets, int64_t budget_ms)
{
    g_autoptr(GPtrArray) tries = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; i < outlets->len; i++) { /* each for itself: one supply is enough */
        GPtrArray *one = g_ptr_array_new();
        g_ptr_array_add(one, outlets->pdata[i]);
        g_ptr_array_add(tries, one);
    }
    g_autoptr(FenceRun) run = fence_run_new(tries, false, budget_ms, NULL);
    run->first = PHASE_STATUS;
    return fence_run_wait(run, NULL);
}
