#include "notify/core/planned_work.h"
#include <glib.h>

constexpr int64_t CLOCK_SKEW_S = 60;

/* A clock that is set back must not prolong the time. */
static bool
is_within(const PlannedFacts *facts, int64_t since_s, int64_t limit_s)
{
    return since_s > 0 && since_s <= facts->now_s + CLOCK_SKEW_S
           && facts->now_s - since_s < limit_s;
}

/* The cluster may be off for days, so the time begins again when it is powered on. */
static bool
is_in_cluster_shutdown(const PlannedFacts *facts)
{
    return facts->shutdown_deadline_s > 0
           && (facts->now_s - PLANNED_ABSENCE_S < facts->shutdown_deadline_s
               || is_within(facts, facts->observer_began_s, PLANNED_ABSENCE_S));
}

static bool
is_in_update(const PlannedFacts *facts)
{
    return facts->update_began_s > 0
           && is_within(facts, MAX(facts->update_began_s, facts->reported_s),
                        CLAMP(facts->update_timeout_s, 0, G_MAXINT32) + PLANNED_ABSENCE_S);
}

PlannedWork
planned_work_decide(const PlannedFacts *facts)
{
    if (!facts->is_online && facts->left_s > 0
        && !is_within(facts, facts->left_s, PLANNED_ABSENCE_S)) {
        return PLANNED_NONE;
    }
    if (is_in_cluster_shutdown(facts)) {
        return PLANNED_CLUSTER_SHUTDOWN;
    }
    if (facts->goes_down && is_within(facts, facts->reported_s, PLANNED_ABSENCE_S)) {
        return PLANNED_SHUTDOWN;
    }
    /* Without the time of its departure, the absence of a node could not be limited.
     * A node that leaves unannounced with running VMs has failed, whatever its work. */
    if (!facts->is_online && (facts->left_s == 0 || facts->has_runs)) {
        return PLANNED_NONE;
    }
    if (is_in_update(facts)) {
        return PLANNED_UPDATE;
    }
    if (facts->is_in_maintenance && is_within(facts, facts->reported_s, PLANNED_MAINTENANCE_S)) {
        return PLANNED_MAINTENANCE;
    }
    return facts->is_online && facts->is_starting ? PLANNED_START : PLANNED_NONE;
}
