#include "replication/core/plan.h"
#include "replication/core/sync.h"

enum { SHORT_S = 300, LOSS_LEAST_S = 60, LOSS_RUNS = 3, FREEZE_EACH_S = 60, TARGET_RUNS = 2 };

int64_t
replication_interval_s(const char *schedule, int64_t now_s, GTimeZone *zone)
{
    g_autoptr(Calendar) calendar = calendar_parse(schedule, NULL);
    int64_t first_s = calendar != NULL ? calendar_next(calendar, now_s, zone) : 0;
    int64_t second_s = first_s > 0 ? calendar_next(calendar, first_s, zone) : 0;

    return second_s > 0 ? second_s - first_s : 0;
}

static int64_t
retry_wait_s(const ReplicationJob *job, const ReplicationState *state, GTimeZone *zone)
{
    int64_t interval_s = replication_interval_s(job->schedule, state->last_try_s, zone);

    if (interval_s > 0 && interval_s < SHORT_S) {
        int64_t wait_s = interval_s << MIN(state->fail_count, 10);
        return MIN(wait_s, SHORT_S);
    }
    return state->fail_count <= 3 ? state->fail_count * (int64_t)300 : 1800;
}

int64_t
replication_next(const ReplicationJob *job, const ReplicationState *state, bool target_online,
                 GTimeZone *zone)
{
    if (job->remove_job != NULL) {
        return sync_retry_s(state->last_try_s, state->fail_count);
    }
    if (job->sync) {
        return target_online ? sync_retry_s(state->last_try_s, state->fail_count) : 0;
    }
    if (state->last_try_s == 0) {
        return target_online ? 1 : 0; /* new, or asked for: as soon as it can be */
    }
    if (state->fail_count > 0) {
        return target_online ? state->last_try_s + retry_wait_s(job, state, zone) : 0;
    }
    g_autoptr(Calendar) calendar = calendar_parse(job->schedule, NULL);
    return calendar != NULL ? calendar_next(calendar, state->last_try_s, zone) : 0;
}

int64_t
replication_max_loss_s(const char *schedule, int64_t copy_s, GTimeZone *zone)
{
    g_autoptr(Calendar) calendar = calendar_parse(schedule, NULL);
    int64_t at_s = copy_s;

    for (int runs = 0; calendar != NULL && runs <= LOSS_RUNS; runs++) {
        at_s = calendar_next(calendar, at_s, zone);
        if (at_s == 0) {
            return -1;
        }
    }
    return MAX(at_s - copy_s, LOSS_LEAST_S);
}

static int
compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

int
replication_due_compare(gconstpointer a, gconstpointer b)
{
    const ReplicationDue *first = a, *second = b;
    int order = compare(first->last_iteration_s, second->last_iteration_s);

    order = order != 0 ? order : compare(first->next_s, second->next_s);
    order = order != 0 ? order : compare(first->job->vmid, second->job->vmid);
    return order != 0 ? order : compare(first->job->number, second->job->number);
}

bool
replication_has_room(const GPtrArray *running, const ReplicationSlot *run, int workers)
{
    int alike = 0, to_target = 0;

    for (guint i = 0; i < running->len; i++) {
        const ReplicationSlot *other = running->pdata[i];

        if (other->vmid == run->vmid) {
            return false;
        }
        if (other->whole == run->whole) {
            alike++;
            to_target += run->target != NULL && g_strcmp0(other->target, run->target) == 0;
        }
    }
    return run->whole ? alike == 0 : alike < workers && to_target < TARGET_RUNS;
}

void
replication_make_room(const GPtrArray *running, ReplicationSlot *run)
{
    for (guint i = 0; i < running->len; i++) {
        if (((const ReplicationSlot *)running->pdata[i])->whole) {
            return;
        }
    }
    run->whole = true;
}

bool
replication_should_freeze(const ReplicationState *state, int64_t now_s)
{
    return now_s / FREEZE_EACH_S != state->last_freeze_s / FREEZE_EACH_S;
}

bool
replication_should_mail(int fail_count)
{
    if (fail_count <= 3) {
        return fail_count >= 1;
    }
    while (fail_count > 48 && fail_count % 2 == 0) {
        fail_count /= 2;
    }
    return fail_count == 48;
}
