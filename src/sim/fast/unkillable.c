#include "sim/fast/fast_priv.h"
#include "ha/core/fencing/unkillable.h"

/*
 * A6: a QEMU is killed while it waits for a disk. It executes no more, but stays in its gate, and
 * its write may still arrive, until the fault ends or its host loses power. So invariant 2 is
 * violated if its VM runs anywhere before that.
 */
enum { EVACUATION_MS = 25000, CRASH_AFTER_MS = 5000 };

Qemu *
unkillable_find(const Host *host, const char *sid)
{
    Qemu *qemu = host->unkillable;

    return qemu != NULL && g_str_equal(qemu->sid, sid) ? qemu : NULL;
}

void
unkillable_release(Host *host)
{
    if (host->unkillable != NULL) {
        host->unkillable->dead_ms = host->fast->now_ms;
        host->unkillable = NULL;
        guest_changed(host);
    }
}

void
unkillable_show(Host *host)
{
    const Qemu *qemu = host->unkillable;

    g_clear_pointer(&host->local.unkillable, g_hash_table_unref);
    if (qemu != NULL) {
        host->local.unkillable = g_hash_table_new(g_str_hash, g_str_equal);
        g_hash_table_insert(host->local.unkillable, qemu->sid, (char *)"it did not exit");
        g_hash_table_insert(host->local.gates, g_strdup(qemu->sid), g_strdup(qemu->gate));
    }
}

/* A reset must not have cost another VM its process. */
static void
check_evacuated(Fast *fast, const Qemu *stuck, int64_t since_ms)
{
    for (guint i = 0; i < fast->qemus->len; i++) {
        const Qemu *qemu = fast->qemus->pdata[i];

        if (qemu != stuck && qemu->continued && !qemu->alive && !qemu->paused
            && qemu->dead_ms > since_ms) {
            fast_violate(fast, 32, "%s was stopped because %s cannot be killed (A6)", qemu->sid,
                         stuck->sid);
        }
    }
}

static void
check_escalated(Fast *fast, Host *host, uint64_t since_ms, gpointer data)
{
    const Qemu *stuck = data;
    const HaService *service = ha_status_service(fast->committed->world.status, stuck->sid);

    if (!check_is_undisturbed(fast, 1)) {
        return;
    }
    fast->result->checks++;
    if (check_config(fast, stuck->sid)->state != HA_REQUEST_STARTED) {
        if (service->state != HA_STATE_STOPPED) {
            fast_violate(fast, 31, "%s stays in state %s after the fence of its node (A6)",
                         stuck->sid, ha_state_name(service->state));
        }
    } else if (check_running(fast, stuck->sid) == NULL) {
        fast_violate(fast, 31, "%s cannot be killed, and nothing escalates (A6)", stuck->sid);
    } else {
        check_evacuated(fast, stuck, (int64_t)since_ms);
    }
}

static bool
edit_stop(Fast *fast, State *state, gpointer sid)
{
    fault_command(state, "stop %s 30", (const char *)sid);
    return true;
}

static void
switch_on(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    host_switch_on(host);
}

static void
crash(Fast *fast, Host *host, uint64_t end_ms, gpointer qemu)
{
    if (host->unkillable == qemu) {
        host_power_off(host, "crash");
        fast_at(fast, (int64_t)end_ms + 1, host, -1, switch_on, 0, NULL, NULL);
    }
}

static void
exit_late(Fast *fast, Host *host, uint64_t number, gpointer qemu)
{
    if (host->unkillable == qemu) {
        fast_say(fast, host, "%s has exited at last", host->unkillable->sid);
        unkillable_release(host);
        host_step_soon(host, PROC_LRMD);
    }
}

/* No task is at work on it, and no step of a suspension. */
static bool
is_left_alone(Fast *fast, const Qemu *qemu)
{
    Host *host = qemu->host;

    guest_refresh_local(host);
    return host_runs(host) && host->unkillable == NULL && host->steps == 0
           && !g_hash_table_contains(host->local.busy, qemu->sid) && !suspend_holds(host, qemu->sid)
           && migrate_of(fast->state, qemu->sid) == NULL && check_record(fast, qemu) != NULL;
}

void
begin_unkillable(Fast *fast, Host *host, const FaultPlan *plan)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", 100 + (plan->host % fast->result->guests));
    Qemu *qemu = check_running(fast, sid);
    int64_t end_ms = fast->now_ms + plan->lasts_ms;

    if (qemu == NULL || !is_left_alone(fast, qemu)) {
        return;
    }
    host = qemu->host;
    fast_say(fast, host, "%s is killed, and does not exit", sid);
    guest_die(qemu, true);
    qemu->dead_ms = G_MAXINT64;
    host->unkillable = qemu;
    host_step_soon(host, PROC_LRMD);
    fast_at(fast, end_ms, host, -1, exit_late, 0, qemu, NULL);
    if (plan->what % 4 == 0) { /* a failed stop, which nothing but a fence resolves */
        cfs_edit(fast, edit_stop, qemu->sid);
        fast_at(fast, fast->now_ms + CRASH_AFTER_MS, host, -1, crash, (uint64_t)end_ms, qemu, NULL);
    }
    fast_at(fast, fast->now_ms + HA_KILL_PATIENCE_MS + EVACUATION_MS + (2L * fast->timing.lapse_ms),
            host, -1, check_escalated, (uint64_t)fast->now_ms, qemu, NULL);
}

void
end_unkillable(Fast *fast, Host *host, const FaultPlan *plan)
{
    /* exit_late() ends it, on the host where the VM ran. */
}
