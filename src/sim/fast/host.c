#include "sim/fast/fast_priv.h"
#include <string.h>

/* Hosts: power, clocks, processes and their supervisor. */

enum { BOOT_MS = 10000, SELF_TEST_MS = 2000, START_CFSD_MS = 200 };

HaTime
host_now(const Host *host)
{
    double since_ms = (double)(host->fast->now_ms - host->clock_ms);

    return (HaTime){ (int64_t)(host->boot_ms + since_ms * host->boot_rate),
                     (int64_t)(host->raw_ms + since_ms * host->raw_rate) };
}

int64_t
host_mono(const Host *host)
{
    return host_now(host).boot_ms;
}

void
host_set_rates(Host *host, double raw_rate, double boot_rate)
{
    double since_ms = (double)(host->fast->now_ms - host->clock_ms);

    host->boot_ms += since_ms * host->boot_rate;
    host->raw_ms += since_ms * host->raw_rate;
    host->clock_ms = host->fast->now_ms;
    host->boot_rate = boot_rate;
    host->raw_rate = raw_rate;
}

bool
host_runs(const Host *host)
{
    return host->power && host->frozen == 0;
}

bool
proc_runs(const Host *host, ProcKind proc)
{
    return host_runs(host) && host->procs[proc].alive && host->procs[proc].stopped == 0;
}

/* ------------------------------------------------------------------ stepping the managers */

static void wake(Fast *fast, Host *host, uint64_t proc, gpointer data);

static void
plan_wake(Host *host, ProcKind proc, int64_t boot_ms)
{
    int64_t wait_ms = (int64_t)((double)(boot_ms - host_mono(host)) / host->boot_rate);
    int64_t at_ms = host->fast->now_ms + CLAMP(wait_ms, 1, 1000);

    if (host->wake_ms[proc] > host->fast->now_ms && host->wake_ms[proc] <= at_ms)
        return;
    host->wake_ms[proc] = at_ms;
    fast_at(host->fast, at_ms, host, (int)proc, wake, proc, NULL, NULL);
}

static void
restart_later(Fast *fast, Host *host, uint64_t proc, gpointer data)
{
    if (host->power && host->boots == GPOINTER_TO_UINT(data) && !host->procs[proc].alive
        && !host->going_down && !host->kept_down[proc] && host->masked[proc] == 0)
        proc_start(host, proc);
}

static void forget_proc(Host *host, ProcKind proc);
static void power_down(Fast *fast, Host *host, uint64_t boots, gpointer data);

static void
tell_end(Host *host, ProcKind proc, HaEventKind kind)
{
    g_autoptr(HaEvent) event = ha_event_new(kind, HA_F_END);

    if (host->procs[proc].alive)
        fast_trace_manager(host, proc, event);
}

/* It has left in order. */
static void
left(Host *host, ProcKind proc)
{
    Fast *fast = host->fast;

    fast_say(fast, host, "process %d has left", (int)proc);
    tell_end(host, proc, HA_EVENT_EXITED);
    forget_proc(host, proc);
    if (host->going_down && proc == PROC_LRMD && fast->orderly_shutdown)
        proc_leave(host, PROC_CRMD);
    if (host->going_down && proc == PROC_LRMD)
        fast_at(fast, fast->now_ms + fast_dice(fast, 300, 2000), host, -1, power_down, host->boots,
                NULL, NULL);
    else
        fast_at(fast, fast->now_ms + fast_dice(fast, 50, 600), host, -1, restart_later, proc,
                GUINT_TO_POINTER(host->boots), NULL);
}

static void
step(Host *host, ProcKind proc)
{
    host->step_due[proc] = false;
    if (proc == PROC_CRMD && host->crm != NULL) {
        crm_step(host->crm, &host->crm_seat.env);
        times_step(&host->crm_seat);
        if (crm_left(host->crm))
            left(host, proc);
        else
            plan_wake(host, proc, crm_wake_ms(host->crm));
    } else if (proc == PROC_LRMD && host->lrm != NULL) {
        int64_t wake_ms = lease_loop_step(host->lease_loop); /* the lease thread */
        if (host->stalled == 0) {
            host_reconcile(host);
            client_try_device(host);
            lrm_step(host->lrm, &host->lrm_seat.env);
            times_step(&host->lrm_seat);
            wake_ms = MIN(wake_ms, lrm_wake_ms(host->lrm));
        }
        if (lrm_left(host->lrm))
            left(host, proc);
        else
            plan_wake(host, proc, wake_ms);
    }
}

static void
wake(Fast *fast, Host *host, uint64_t proc, gpointer data)
{
    if (host->wake_ms[proc] != 0 && host->wake_ms[proc] <= fast->now_ms) {
        host->wake_ms[proc] = 0;
        step(host, proc);
    }
}

static void
step_now(Fast *fast, Host *host, uint64_t proc, gpointer data)
{
    step(host, proc);
}

void
host_step_soon(Host *host, ProcKind proc)
{
    if (!host->procs[proc].alive || host->step_due[proc])
        return;
    host->step_due[proc] = true;
    fast_at(host->fast, host->fast->now_ms + 1, host, (int)proc, step_now, proc, NULL, NULL);
}

/* ------------------------------------------------------------------ processes */

static void
cfsd_ready(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    net_form_soon(fast, fast_dice(fast, 20, 60));
}

void
proc_start(Host *host, ProcKind proc)
{
    Fast *fast = host->fast;

    host->procs[proc] = (Proc){ .alive = true, .life = ++fast->lives };
    host->leaving[proc] = false;
    net_changed(fast);
    host->step_due[proc] = false;
    host->wake_ms[proc] = 0;
    switch (proc) {
    case PROC_COROSYNC:
        net_form_soon(fast, fast_dice(fast, 600, 1000));
        break;
    case PROC_CFSD:
        host->voter_mono_ms = host_mono(host);
        host->voter_raw_ms = host_now(host).raw_ms;
        host->is_new_voter = true;
        lease_forget(host);
        fast_at(fast, fast->now_ms + fast_dice(fast, 50, START_CFSD_MS), host, PROC_CFSD,
                cfsd_ready, 0, NULL, NULL);
        break;
    case PROC_CRMD:
        seat_reset(&host->crm_seat);
        host->crm = crm_new(&host->crm_seat.env);
        host_step_soon(host, proc);
        break;
    case PROC_LRMD:
        host->lrmd_runs_ms = fast->now_ms;
        seat_reset(&host->lrm_seat);
        memset(&host->client, 0, sizeof host->client);
        client_ask(host);
        host->reconciled_ms = 0;
        host->lease_loop = lease_loop_new(&host->lrm_seat.env, NULL);
        host->lrm = lrm_new(&host->lrm_seat.env, host->lease_loop);
        host_step_soon(host, proc);
        break;
    case PROC_WATCHDOGD:
        watchdogd_begin(host);
        break;
    case PROCS:
        break;
    }
}

static void
forget_proc(Host *host, ProcKind proc)
{
    host->procs[proc] = (Proc){ .life = host->procs[proc].life };
    net_changed(host->fast);
    if (proc == PROC_CRMD)
        g_clear_pointer(&host->crm, crm_free);
    if (proc == PROC_LRMD) {
        g_clear_pointer(&host->lrm, lrm_free);
        g_clear_pointer(&host->lease_loop, lease_loop_free);
        host->stalled = 0;
        host->steps = 0;
    }
    if (proc == PROC_WATCHDOGD) {
        watchdogd_end(host);
        host->client.known = host->client.asking = host->client.arming = false;
        host->client.closing = false;
    }
    if (proc == PROC_COROSYNC)
        g_clear_pointer(&host->ring, ring_unref); /* however soon it is back: it is in none then */
    if (proc == PROC_CFSD || proc == PROC_COROSYNC)
        host->quorate = false;
}

void
proc_kill(Host *host, ProcKind proc, int64_t restart_ms)
{
    Fast *fast = host->fast;

    if (!host->procs[proc].alive)
        return;
    fast_say(fast, host, "process %d killed", (int)proc);
    forget_proc(host, proc);
    check_disturbed(fast, host->index);
    if (proc == PROC_CFSD || proc == PROC_COROSYNC) {
        net_form_soon(fast,
                      proc == PROC_CFSD ? fast_dice(fast, 20, 60) : fast->timing.membership_ms);
        host_step_soon(host, PROC_LRMD);
        host_step_soon(host, PROC_CRMD);
    }
    fast_at(fast, fast->now_ms + restart_ms, host, -1, restart_later, proc,
            GUINT_TO_POINTER(host->boots), NULL);
}

/* The supervisor loses patience. */
static void
kill_leaving(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    ProcKind proc = number % PROCS;

    if (host->procs[proc].alive && host->procs[proc].life == number / PROCS)
        proc_kill(host, proc, 100);
}

void
proc_leave(Host *host, ProcKind proc)
{
    Fast *fast = host->fast;

    if (!proc_runs(host, proc) || host->leaving[proc] || (proc == PROC_LRMD && host->stalled > 0))
        return;
    fast_say(fast, host, "process %d is to leave", (int)proc);
    host->leaving[proc] = true;
    check_disturbed(fast, host->index);
    if (proc == PROC_CRMD)
        crm_shutdown(host->crm, &host->crm_seat.env);
    else if (host->masked[proc] > 0)
        lrm_shutdown(host->lrm, &host->lrm_seat.env, HA_SHUTDOWN_DAEMON);
    else
        lrm_restart(host->lrm, &host->lrm_seat.env);
    host_step_soon(host, proc);
    fast_at(fast, fast->now_ms + 95000, host, -1, kill_leaving,
            host->procs[proc].life * PROCS + proc, NULL, NULL);
}

static void
kill_silent(Fast *fast, Host *host, uint64_t life, gpointer data)
{
    /* S17: a cfsd silent for 2 s is killed. */
    if (host_runs(host) && host->procs[PROC_CFSD].alive && host->procs[PROC_CFSD].life == life
        && host->procs[PROC_CFSD].stopped > 0)
        proc_kill(host, PROC_CFSD, fast_dice(fast, 100, 1000));
}

void
proc_stop(Host *host, ProcKind proc)
{
    Fast *fast = host->fast;

    fast_say(fast, host, "process %d stopped", (int)proc);
    host->procs[proc].stopped++;
    net_changed(fast);
    check_disturbed(fast, host->index);
    if (proc == PROC_CFSD)
        fast_at(fast, fast->now_ms + 2000, host, -1, kill_silent, host->procs[proc].life, NULL,
                NULL);
    if (proc == PROC_COROSYNC)
        net_form_soon(fast, fast->timing.membership_ms);
}

void
proc_continue(Host *host, ProcKind proc)
{
    fast_say(host->fast, host, "process %d goes on", (int)proc);
    host->procs[proc].stopped--;
    net_changed(host->fast);
    host->lrmd_runs_ms = host->fast->now_ms;
    check_disturbed(host->fast, host->index);
    fast_resume(host);
    if (proc == PROC_COROSYNC) {
        net_unstall(host->fast);
        net_form_soon(host->fast, fast_dice(host->fast, 600, 1000));
    }
    if (proc == PROC_CFSD) /* a learner until then (S9) */
        net_form_soon(host->fast, fast_dice(host->fast, 20, 200));
}

void
host_stall(Host *host, int more)
{
    fast_say(host->fast, host, "the main loop of lrmd %s", more > 0 ? "blocks" : "continues");
    if (host->stalled == 0)
        host->stalled_ms = host->fast->now_ms;
    host->stalled += more;
    check_disturbed(host->fast, host->index);
    fast_resume(host);
    host_step_soon(host, PROC_LRMD);
}

/* ------------------------------------------------------------------ power */

void
host_power_on(Host *host)
{
    Fast *fast = host->fast;

    host->power = true;
    host->frozen = 0;
    host->boots++;
    host->powered_ms = fast->now_ms;
    g_free(host->boot);
    host->boot = g_strdup_printf("boot-%s-%u", host->name, host->boots);
    /* The oscillator errs by half a percent; what NTP makes of it by much more (S24). */
    host->base_rate = 1 + (double)fast_dice(fast, -50, 50) / 10000;
    host->raw_rate = host->base_rate;
    host->boot_rate = host->base_rate * (1 + (double)fast_dice(fast, -80, 80) / 1000);
    host->clock_ms = fast->now_ms;
    host->boot_ms = host->raw_ms = (double)fast_dice(fast, 1000, 100000);
    host->going_down = false;
    /* cfsd may see Corosync's first view, in which the host is alone (S59). */
    host->was_minority = fault_mix((guint)host->boot_ms, host->index, host->boots) % 2 == 0;
    memset(host->kept_down, 0, sizeof host->kept_down);
    g_clear_pointer(&host->deadlines, g_free);
    host->file_owner = (HaGeneration){ 0, 0 };
    fast_say(fast, host, "power on");
    check_disturbed(fast, host->index);
    host->refusal = host->told_refusal = NULL;
    for (int proc = 0; proc < PROCS; proc++) {
        if (host->masked[proc] == 0)
            proc_start(host, proc);
    }
}

static void
boot_again(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (!host->power && !host->is_lost && host->boots == boots)
        host_power_on(host);
}

/* No machine is up again before what it sent last has arrived (X of S38). */
void
host_switch_on(Host *host)
{
    int64_t ready_ms = host->powered_ms + SELF_TEST_MS;

    if (host->power || host->is_lost)
        return;
    if (host->boots == 0 || host->fast->now_ms >= ready_ms)
        host_power_on(host);
    else
        fast_at(host->fast, ready_ms, host, -1, boot_again, host->boots, NULL, NULL);
}

void
host_power_off(Host *host, const char *how)
{
    Fast *fast = host->fast;

    bool by_watchdog = g_str_equal(how, "watchdog");

    fast_say(fast, host, "power off: %s", how);
    tell_end(host, PROC_CRMD, HA_EVENT_KILLED);
    tell_end(host, PROC_LRMD, HA_EVENT_KILLED);
    host->power = false;
    net_changed(fast);
    host->frozen = 0;
    host->powered_ms = fast->now_ms;
    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host != host)
            continue;
        check_ended(qemu);
        guest_die(qemu, false);
    }
    for (int proc = 0; proc < PROCS; proc++)
        forget_proc(host, proc);
    fast_drop_deferred(host);
    for (guint i = 0; i < host->tasks->len; i++)
        ((Task *)host->tasks->pdata[i])->dead = true;
    g_ptr_array_set_size(host->tasks, 0);
    g_ptr_array_set_size(host->waiting, 0);
    g_hash_table_remove_all(host->gates);
    g_hash_table_remove_all(host->ending);
    suspend_power_off(host);
    unkillable_release(host);
    lease_forget(host);
    device_off(host);
    g_array_set_size(host->promises, 0);
    guest_changed(host);
    check_disturbed(fast, host->index);
    net_form_soon(fast, fast->timing.membership_ms);
    if (!by_watchdog)
        return;
    g_autoptr(HaEvent) event =
        ha_event_new(HA_EVENT_WATCHDOG_POWEROFF, HA_F_NODE, host->name, HA_F_END);
    fast_trace(fast, "hardware", event);
    fast_at(fast, fast->now_ms + BOOT_MS, host, -1, boot_again, host->boots, NULL, NULL);
}

/* All is done, or took too long: the guests that are left are ended in order. */
static void
power_down(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (!host->power || host->boots != boots || !host->going_down)
        return;
    if (host->frozen > 0) {
        fast_at(fast, fast->now_ms + 1000, host, -1, power_down, boots, NULL, NULL);
        return;
    }
    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host == host)
            guest_die(qemu, true);
    }
    host_power_off(host, "shutdown");
}

void
host_shut_down(Host *host, HaShutdown kind)
{
    Fast *fast = host->fast;

    if (host->going_down || !proc_runs(host, PROC_LRMD) || host->stalled > 0)
        return;
    fast_say(fast, host, "shuts down");
    host->going_down = true;
    check_disturbed(fast, host->index);
    lrm_shutdown(host->lrm, &host->lrm_seat.env, kind);
    host_step_soon(host, PROC_LRMD);
    if (!fast->orderly_shutdown && !host->waits_for_lrm)
        fast_at(fast, fast->now_ms + 60000, host, -1, power_down, host->boots, NULL, NULL);
}

void
host_freeze(Host *host)
{
    fast_say(host->fast, host, "frozen");
    host->frozen++;
    net_changed(host->fast);
    check_disturbed(host->fast, host->index);
    net_form_soon(host->fast, host->fast->timing.membership_ms);
}

void
host_thaw(Host *host)
{
    if (host->frozen == 0)
        return;
    fast_say(host->fast, host, "thawed");
    host->frozen--;
    net_changed(host->fast);
    host->lrmd_runs_ms = host->fast->now_ms;
    check_disturbed(host->fast, host->index);
    fast_resume(host);
    net_unstall(host->fast);
    net_form_soon(host->fast, fast_dice(host->fast, 5, 450));
    net_form_soon(host->fast, fast_dice(host->fast, 850, 900));
}

void
host_new(Fast *fast, guint index, HaNode *node)
{
    Host *host = g_new0(Host, 1);

    if (node == NULL) {
        node = g_new0(HaNode, 1);
        node->name = g_strdup_printf("node%u", index + 1);
        node->max_cpu = 16;
        node->max_mem = 64 * 1073741824.0;
        node->has_capacity = true;
        node->version = g_strdup(HA_LEVEL);
        /* Two rooms or three. Of an odd number of hosts, the last has no label. */
        if (fast->options->domains && (fast->count % 2 == 0 || index + 1 < fast->count))
            node->domain = g_strdup_printf("room%u", index % (fast->count < 6 ? 2 : 3));
    }
    host->fast = fast;
    host->index = index;
    host->node = node;
    host->name = g_strdup(node->name);
    host->boot_rate = host->raw_rate = host->base_rate = 1;
    guest_changed(host);
    host->promises = g_array_new(FALSE, FALSE, sizeof(Promise));
    host->deferred = g_ptr_array_new();
    host->pending = g_ptr_array_new();
    host->note = ha_suspension_note_parse(NULL);
    host->waiting = g_ptr_array_new_with_free_func((GDestroyNotify)op_unref);
    host->nodes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_node_free);
    host->gates = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    host->ending = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    host->tasks = g_ptr_array_new_with_free_func((GDestroyNotify)task_unref);
    host->local.running = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    host->local.busy = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    host->local.gates = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    host->local.ready = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    host->local.sick = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    seat_init(&host->crm_seat, host, PROC_CRMD);
    seat_init(&host->lrm_seat, host, PROC_LRMD);
    fast->hosts[index] = host;
}

void
host_free(Host *host)
{
    crm_free(host->crm);
    lrm_free(host->lrm);
    lease_loop_free(host->lease_loop);
    watchdog_free(host->watchdog);
    fast_drop_deferred(host);
    g_ptr_array_unref(host->deferred);
    g_ptr_array_unref(host->waiting);
    g_ptr_array_unref(host->pending);
    ha_suspension_note_free(host->note);
    g_ptr_array_unref(host->tasks);
    g_hash_table_unref(host->nodes);
    g_clear_pointer(&host->leases, g_hash_table_unref);
    g_clear_pointer(&host->leases_of, g_hash_table_unref);
    g_hash_table_unref(host->gates);
    g_hash_table_unref(host->ending);
    g_hash_table_unref(host->local.running);
    g_hash_table_unref(host->local.busy);
    g_hash_table_unref(host->local.gates);
    g_hash_table_unref(host->local.ready);
    g_hash_table_unref(host->local.sick);
    g_clear_pointer(&host->local.unkillable, g_hash_table_unref);
    seat_clear(&host->crm_seat);
    seat_clear(&host->lrm_seat);
    if (host->visible != NULL)
        state_unref(host->visible);
    ring_unref(host->ring);
    g_array_unref(host->promises);
    g_free(host->deadlines);
    ha_node_free(host->node);
    g_free(host->boot);
    g_free(host->seen_boot);
    g_free(host->name);
    g_free(host);
}
