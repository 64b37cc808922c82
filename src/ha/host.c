#include "ha/host.h"
#include <errno.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include "cfs/client/conditions.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/device/hook.h"
#include "guest/operation/copies.h"
#include "guest/operation/operation.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/poweroff.h"
#include "ha/host_priv.h"
#include "ha/watchdog/watchdog_report.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"

enum { COPY_LOG_MS = 10 * 60 * 1000 };

enum { TERMINATE_WAIT_MS = 10000, LIVE_MS = 1000, UNSETTLED_MS = 20 };

/* ------------------------------------------------------------------ stepping */

static void
set_timer(HaHost *host)
{
    int64_t now_ms = q_clock_boot_ms();
    int64_t next_ms = host->calls.wake_ms(host->manager);

    if (host->dirty) {
        int64_t soon_ms = ha_mirror_settled(host->mirror) ? now_ms : now_ms + UNSETTLED_MS;
        next_ms = MIN(next_ms, MAX(host->rebuild_ms, soon_ms));
    }
    int64_t wake_ms = CLAMP(next_ms, now_ms + 1, now_ms + LIVE_MS);
    struct itimerspec at = { .it_value = { wake_ms / 1000, wake_ms % 1000 * 1000000 } };

    /* Absolute, on the clock that leases are measured by: a sleep of the machine does not delay it.
     */
    timerfd_settime(host->timer_fd, TFD_TIMER_ABSTIME, &at, NULL);
}

static void
step(HaHost *host)
{
    int64_t began_ms = q_clock_boot_ms();

    ha_host_try_device(host);
    host->calls.step(&host->env, host->manager);
    ha_host_end_renewals(host, began_ms);
    ha_host_retime(host);
    ha_host_publish_watchdog(host, false);
    if (ha_beacon_step(host->beacon)) {
        ha_host_publish_refusal(host);
    }
    set_timer(host);
    bool late = host->terminated && !host->patient
                && q_clock_boot_ms() - host->terminated_ms >= TERMINATE_WAIT_MS;
    if (host->calls.left(host->manager) || late) {
        g_main_loop_quit(host->loop);
    }
}

static gboolean
on_step(gpointer data)
{
    HaHost *host = data;

    host->step_source = 0;
    step(host);
    return G_SOURCE_REMOVE;
}

void
ha_host_step_soon(HaHost *host)
{
    if (host->loop != NULL && host->step_source == 0) {
        host->step_source = g_idle_add_full(G_PRIORITY_DEFAULT, on_step, host, NULL);
    }
}

static gboolean
on_timer(gint fd, GIOCondition condition, gpointer data)
{
    HaHost *host = data;
    uint64_t ticks;

    if (read(fd, &ticks, sizeof ticks) > 0) {
        step(host);
    }
    return G_SOURCE_CONTINUE;
}

static gboolean
on_news_fd(gint fd, GIOCondition condition, gpointer data)
{
    eventfd_t count;

    eventfd_read(fd, &count);
    ha_host_step_soon(data);
    return G_SOURCE_CONTINUE;
}

static gboolean
on_live(gpointer data)
{
    q_notify("WATCHDOG=1");
    return G_SOURCE_CONTINUE;
}

static gboolean
on_terminate(gpointer data)
{
    HaHost *host = data;

    if (!host->terminated) {
        host->terminated = true;
        host->terminated_ms = q_clock_boot_ms();
        host->patient = host->calls.terminate(&host->env, host->manager);
        ha_host_step_soon(host);
    }
    return G_SOURCE_CONTINUE;
}

void
ha_host_run(HaHost *host, const HaManager *calls, gpointer manager)
{
    host->calls = *calls;
    host->manager = manager;
    host->loop = g_main_loop_new(NULL, FALSE);
    host->timer_source =
        g_unix_fd_add_full(G_PRIORITY_HIGH, host->timer_fd, G_IO_IN, on_timer, host, NULL);
    guint news = g_unix_fd_add(host->news_fd, G_IO_IN, on_news_fd, host);
    guint live = g_timeout_add(LIVE_MS, on_live, NULL);
    guint term = g_unix_signal_add(SIGTERM, on_terminate, host);
    guint interrupt = g_unix_signal_add(SIGINT, on_terminate, host);

    signal(SIGPIPE, SIG_IGN);
    ha_host_step_soon(host);
    q_notify("READY=1");
    g_main_loop_run(host->loop);
    g_source_remove(news);
    g_source_remove(live);
    g_source_remove(term);
    g_source_remove(interrupt);
    g_source_remove(host->timer_source);
    if (host->step_source != 0) {
        g_source_remove(host->step_source);
        host->step_source = 0;
    }
    g_clear_pointer(&host->loop, g_main_loop_unref);
}

/* ------------------------------------------------------------------ news */

static void
tell_current(HaHost *host)
{
    void (*current)(gpointer data) = host->current;

    if (current != NULL) {
        host->current = NULL;
        host->rebuild_ms = 0;
        current(host->current_data);
    }
}

void
ha_host_catch_up(HaHost *host, void (*current)(gpointer data), gpointer data)
{
    host->current = current;
    host->current_data = data;
    if (!ha_mirror_catch_up(host->mirror)) {
        tell_current(host);
    }
}

static void
on_mirror_news(bool differs, gpointer data)
{
    HaHost *host = data;

    host->dirty = host->dirty || differs;
    if (differs && !ha_mirror_only_edits(host->mirror)) {
        host->rebuild_ms = MIN(host->rebuild_ms, host->urgent_ms);
    }
    ha_host_settle_commits(host);
    tell_current(host);
    if (differs) {
        ha_host_step_soon(host);
    }
}

static void
on_connected(CfsClient *client, gpointer data)
{
    HaHost *host = data;

    ha_mirror_connected(host->mirror);
    ha_host_publish_refusal(host);
    ha_host_publish_watchdog(host, true);
    ha_beacon_connected(host->beacon);
}

static void
on_lost(CfsClient *client, gpointer data)
{
    HaHost *host = data;

    ha_journal_line(host->journal, HA_WARN, "the connection to quorate-cfsd is lost");
    ha_mirror_lost(host->mirror);
}

static void
on_news(gpointer data)
{
    ha_host_step_soon(data);
}

/* From the lease thread, which must not wait for anything that the main loop may hold. */
static void
on_lease_news(gpointer data)
{
    eventfd_write(((HaHost *)data)->news_fd, 1);
}

static void
on_leases_connected(CfsClient *client, gpointer data)
{
    on_lease_news(data); /* a renewal that could not be sent goes out now */
}

static void
on_job_done(uint64_t id, int rc, const char *why, gpointer data)
{
    HaHost *host = data;

    host->rebuild_ms = 0;
    if (id != 0 && host->loop != NULL) {
        host->calls.job_done(&host->env, id, rc, why, host->manager);
    }
    ha_host_step_soon(host);
}

/* ------------------------------------------------------------------ HaEnv */

static HaTime
env_now(HaEnv *env)
{
    return ha_now();
}

/* Such a task can take hours. A start would only fail, and use up the VM's attempts. */
static bool
waits_for_copy(HaHost *host, uint32_t vmid)
{
    const char *copy = copies_find(vmid, COPY_BLOCKS_START);

    if (copy != NULL && q_clock_mono_ms() >= host->copy_log_due_ms) {
        q_notice("VM %u: its start waits for %s", vmid, copy);
        host->copy_log_due_ms = q_clock_mono_ms() + COPY_LOG_MS;
    }
    return copy != NULL;
}

static HaOutcome
env_submit(HaEnv *env, const HaJob *job, int *rc)
{
    HaHost *host = (HaHost *)env;

    if (job->kind == HA_JOB_START
        && (guest_startup_is_held(ha_sid_vmid(job->sid), &host->startup_asked_ms)
            || waits_for_copy(host, ha_sid_vmid(job->sid)))) {
        return HA_REFUSED;
    }
    return ha_jobs_submit(host->jobs, job, ha_world_config(host->world, job->sid), rc);
}

static void
env_abort_job(HaEnv *env, uint64_t id)
{
    ha_jobs_abort(((HaHost *)env)->jobs, id);
}

static bool
env_cancel_post_start(HaEnv *env, const char *sid, int64_t limit_ms)
{
    return guest_hook_cancel_post_start(ha_sid_vmid(sid), limit_ms);
}

static bool
env_adopt_move(HaEnv *env, const char *sid, uint64_t id)
{
    return ha_jobs_adopt_move(((HaHost *)env)->jobs, sid, id);
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
    ha_journal_event(((HaHost *)env)->journal, event);
}

static void
env_forget_poweroff(HaEnv *env, const char *sid)
{
    guest_poweroff_forget(ha_sid_vmid(sid));
    ha_host_step_soon((HaHost *)env);
}

static void
emit_from_job(HaEvent *event, gpointer data)
{
    ha_journal_event(((HaHost *)data)->journal, event);
    ha_event_free(event);
}

HaEnv *
ha_host_env(HaHost *host)
{
    return &host->env;
}

LeaseLoop *
ha_host_lease_loop(HaHost *host)
{
    return host->lease_loop;
}

void
ha_host_set_watch(HaHost *host, const GuestWatch *watch)
{
    ha_health_set_watch(host->health, watch);
}

const char *
ha_host_refusal(const HaHost *host)
{
    return host->refusal;
}

/* ------------------------------------------------------------------ life */

/* They attach to the thread-default context, which is the lease thread's meanwhile. */
static void
new_lease_parts(HaHost *host, const char *program)
{
    bool local = host->role == HA_HOST_LRM;
    g_autofree char *agent = ha_agent_lease(host->node);
    g_autofree char *process = g_strdup_printf("crmd-%d", (int)getpid());

    host->news_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    host->thread = ha_lease_thread_new();
    g_main_context_push_thread_default(ha_lease_thread_context(host->thread));
    host->leases = cfs_client_new_async(program, on_leases_connected, NULL, host);
    host->own = ha_keeper_new(host->leases, local ? agent : HA_MANAGER_LEASE,
                              local ? NULL : process, on_lease_news, host);
    if (local) {
        host->watchdog =
            watchdog_client_new(Q_WATCHDOG_SOCKET, WATCHDOG_DEADLINES_PATH, on_lease_news, host);
        host->end = ha_local_end_new(on_lease_news, host);
    }
    g_main_context_pop_thread_default(ha_lease_thread_context(host->thread));
    if (local) {
        ha_host_start_lease_loop(host);
    } else {
        host->fences = cfs_client_new_async(program, on_leases_connected, NULL, host);
        ha_host_start_renewals(host);
    }
}

static void
new_local_parts(HaHost *host, const HaActions *actions)
{
    static const HaJobsEvents events = { on_job_done, emit_from_job };

    host->jobs = ha_jobs_new(actions, &events, host);
    ha_jobs_adopt(host->jobs);
    host->health = ha_health_new(on_news, host);
}

HaHost *
ha_host_new(HaHostRole role, const HaActions *actions, GError **error)
{
    bool local = role == HA_HOST_LRM;
    const char *program = local ? "quorate-lrmd" : "quorate-crmd";
    g_autofree char *root = local ? gate_root(error) : NULL;

    if (local && root == NULL) {
        return NULL;
    }
    HaHost *host = g_new0(HaHost, 1);
    host->role = role;
    host->node = q_node_name();
    host->boot = q_boot_id();
    ha_timing("fast", NULL, &host->timing, NULL);
    host->profile = host->timing;
    host->env = (HaEnv){
        .node = host->node,
        .timing = &host->timing,
        .checks_all = g_getenv("QUORATE_CHECK_INVARIANTS") != NULL,
        .now = env_now,
        .read = ha_host_read,
        .lease_hold = ha_host_lease_hold,
        .lease_release = ha_host_lease_release,
        .guard = ha_host_guard,
        .commit = ha_host_commit,
        .submit = env_submit,
        .abort_job = env_abort_job,
        .cancel_post_start = env_cancel_post_start,
        .adopt_move = env_adopt_move,
        .power = local ? NULL : ha_host_power,
        .emit = env_emit,
        .forget_poweroff = env_forget_poweroff,
    };
    g_autofree char *by = g_strdup_printf("%s/%s", host->node, local ? "lrm" : "crm");
    host->journal = ha_journal_new(by, local ? NULL : Q_STATE_DIR "/decisions");
    host->said = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_queue_init(&host->commits);
    host->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    host->cfs = cfs_client_new_async(program, on_connected, on_lost, host);
    cfs_client_set_relay(host->cfs, local);
    host->beacon = ha_beacon_new(host->cfs, local ? Q_WATCHDOG_SOCKET : NULL);
    host->mirror = ha_mirror_new(host->cfs, on_mirror_news, host);
    host->cache = ha_world_cache_new(host->mirror);
    new_lease_parts(host, program);
    host->fenced =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_keeper_free);
    host->power = ha_host_power_table();
    if (local) {
        new_local_parts(host, actions);
    }
    return host;
}

void
ha_host_free(HaHost *host)
{
    if (host == NULL) {
        return;
    }
    ha_lease_thread_stop(host->thread);
    /* Clients first: they answer all that is under way, to parts that must still be there. */
    cfs_client_free(host->cfs);
    cfs_client_free(host->leases);
    cfs_client_free(host->fences);
    ha_beacon_free(host->beacon);
    ha_world_cache_free(host->cache);
    ha_mirror_free(host->mirror);
    ha_keeper_free(host->own);
    g_hash_table_unref(host->fenced);
    g_hash_table_unref(host->power);
    watchdog_client_free(host->watchdog);
    ha_local_end_free(host->end);
    lease_loop_free(host->lease_loop);
    ha_self_fences_close(host->self_fences);
    ha_lease_thread_free(host->thread);
    ha_jobs_free(host->jobs);
    ha_health_free(host->health);
    ha_host_drop_guests(host);
    g_clear_pointer(&host->local.running, g_hash_table_unref);
    g_clear_pointer(&host->local.busy, g_hash_table_unref);
    g_clear_pointer(&host->local.gates, g_hash_table_unref);
    g_clear_pointer(&host->local.sick, g_hash_table_unref);
    g_clear_pointer(&host->local.ready, g_hash_table_unref);
    g_clear_pointer(&host->local.powered_off, g_hash_table_unref);
    g_clear_pointer(&host->local.asked_off, g_hash_table_unref);
    g_clear_pointer(&host->local.unkillable, g_hash_table_unref);
    g_clear_pointer(&host->world, ha_world_free);
    g_hash_table_unref(host->said);
    ha_journal_free(host->journal);
    close(host->timer_fd);
    close(host->news_fd);
    g_free(host->watchdog_report);
    g_free(host->refusal);
    g_free(host->device_refusal);
    g_free(host->node);
    g_free(host->boot);
    g_free(host);
}
