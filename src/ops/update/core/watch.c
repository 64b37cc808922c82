#include "ops/update/core/watch.h"
#include "ops/update/core/turn.h"

enum {
    RESTART_MS = 10000,      /* between two tasks, unless the first one changed the state */
    LOST_MAX_MS = 300000,    /* the current node is offline, or does not begin */
    REBOOT_MAX_MS = 1800000, /* the same during its reboot */
};

static char *
find_stall(const UpdateWatch *watch, const UpdateState *state, int64_t now_ms)
{
    const char *node = update_state_node(state);
    int64_t unchanged_ms = now_ms - watch->changed_ms;

    if (state->step == UPDATE_STEP_REBOOT) {
        return unchanged_ms > REBOOT_MAX_MS ? g_strdup_printf(
                   "%s has not finished its reboot within %d minutes", node, REBOOT_MAX_MS / 60000)
                                            : NULL;
    }
    if (now_ms - watch->online_ms > LOST_MAX_MS) {
        return g_strdup_printf("%s is offline", node);
    }
    return state->step == UPDATE_STEP_WAIT && unchanged_ms > LOST_MAX_MS
               ? g_strdup_printf("%s does not go on: check quorate-schedd there", node)
               : NULL;
}

/* A turn does not begin before this process has published the node's conditions, which would
 * otherwise count as caused by the update. */
static bool
is_too_early(const UpdateWatch *watch, const UpdateState *state, const UpdateWatchFacts *facts)
{
    return (!update_state_current(state)->has_begun
            && facts->now_ms - facts->connected_ms < UPDATE_SETTLE_MS)
           || (watch->started_ms != 0 && facts->now_ms - watch->started_ms < RESTART_MS);
}

UpdateWatchAction
update_watch_step(UpdateWatch *watch, const UpdateState *state, const UpdateWatchFacts *facts)
{
    if (!facts->is_quorate) {
        g_clear_pointer(&watch->seen, g_free);
        return (UpdateWatchAction){ 0 };
    }
    g_autofree char *text = update_state_format(state);

    if (g_strcmp0(text, watch->seen) != 0) {
        g_free(watch->seen);
        watch->seen = g_steal_pointer(&text);
        watch->changed_ms = watch->online_ms = facts->now_ms;
        watch->started_ms = 0;
    }
    if (facts->is_online) {
        watch->online_ms = facts->now_ms;
    }
    return (UpdateWatchAction){
        .stall = find_stall(watch, state, facts->now_ms),
        .start_task = update_is_due(state, facts->node, facts->boot) && !facts->shuts_down
                      && !is_too_early(watch, state, facts),
    };
}

bool
update_watch_fail(const UpdateWatch *watch, const char *stall, UpdateState *state, int64_t now_s,
                  GError **error)
{
    g_autofree char *text = update_state_format(state);

    if (g_strcmp0(text, watch->seen) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "the update has gone on");
    }
    update_state_end(state, UPDATE_FAILED, stall, now_s);
    return true;
}
