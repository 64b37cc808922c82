#include "ops/keys/core/step.h"
#include "base/string_list.h"

enum { ACTIONS_MAX = 8 };

/* clang-format off */
static const RotationAction plans[ROTATION_DONE][ACTIONS_MAX] = {
    [ROTATION_STAGE] = {
        { ROTATION_DO_ANNOUNCE_KEY,     ROTATION_STAGE },
        { ROTATION_DO_STAGE_KEY },
        { ROTATION_DO_ENTER_SWITCH,     ROTATION_SWITCH },
    },
    [ROTATION_SWITCH] = {
        { ROTATION_DO_INSTALL_KEY },
        { ROTATION_DO_RELOAD },
        { ROTATION_DO_END_SWITCH,       ROTATION_TRUST },
    },
    [ROTATION_TRUST] = {
        { ROTATION_DO_CHECK_NODES },
        { ROTATION_DO_TRUST_CA,         ROTATION_TRUST },
        { ROTATION_DO_AWAIT_NODES },
        { ROTATION_DO_AWAIT_MIGRATIONS },
        /* Late, because a second ticket key is accepted only for five minutes. */
        { ROTATION_DO_TRUST_TICKET_KEY, ROTATION_TRUST },
        { ROTATION_DO_AWAIT_NODES },
        { ROTATION_DO_SIGN,             ROTATION_REVOKE },
    },
    [ROTATION_REVOKE] = {
        { ROTATION_DO_AWAIT_NODES },
        { ROTATION_DO_AWAIT_MIGRATIONS },
        { ROTATION_DO_REVOKE,           ROTATION_FINISH },
    },
    [ROTATION_FINISH] = {
        { ROTATION_DO_AWAIT_NODES },
        { ROTATION_DO_REVOKE_AT_WITNESS },
        { ROTATION_DO_END,              ROTATION_DONE },
    },
};
/* clang-format on */

static const RotationAction exit_action = { ROTATION_DO_EXIT };

void
rotation_run_clear(RotationRun *run)
{
    g_clear_pointer(&run->online, g_free);
    g_clear_error(&run->failure);
}

static void
begin_phase(RotationRun *run, RotationPhase phase, const RotationFacts *facts)
{
    run->failures = phase == run->phase ? run->failures : 0;
    run->phase = phase;
    run->next = 0;
    g_free(run->online);
    run->online = g_strdup(facts->online);
}

/* Another attempt helps after a change of the membership, but not after a refusal. */
static RotationAction
handle_failure(RotationRun *run, const GError *failure)
{
    bool is_refusal = g_error_matches(failure, Q_ERROR, Q_ERROR_INVALID)
                      || g_error_matches(failure, Q_ERROR, Q_ERROR_UNSUPPORTED)
                      || g_error_matches(failure, Q_ERROR, Q_ERROR_BUSY);

    if (is_refusal || ++run->failures >= ROTATION_TRIES) {
        run->failure = g_error_copy(failure);
        return exit_action;
    }
    run->next = 0;
    return (RotationAction){ ROTATION_DO_PAUSE };
}

/* A node that has not installed the key is online, so the ring still uses the old one. The others
 * return to that key, because they could not rejoin after a restart of Corosync. */
static RotationAction
undo_switch(RotationRun *run, const GError *failure)
{
    if (++run->undone >= ROTATION_SWITCHES) {
        run->failure = g_error_copy(failure);
    }
    run->next = 0;
    return (RotationAction){ ROTATION_DO_UNDO_SWITCH, ROTATION_STAGE };
}

/* A host that has left since the rotation began may know the new keys. */
static bool
is_outdated(const RotationState *state, const RotationFacts *facts)
{
    return state->phase != ROTATION_SWITCH && state->conf_version != facts->conf_version;
}

static RotationAction
claim_from_start(RotationRun *run, const RotationFacts *facts)
{
    run->next = 0;
    return (RotationAction){ ROTATION_DO_CLAIM,
                             facts->conf_version > 0 ? ROTATION_STAGE : ROTATION_TRUST };
}

static RotationAction
claim(RotationRun *run, const RotationState *state, const RotationFacts *facts)
{
    bool is_switch = state->phase == ROTATION_SWITCH;

    if (!rotation_is_unfinished(state)) {
        return claim_from_start(run, facts);
    }
    if (facts->is_owner_running) {
        /* quorate-apid completes an interrupted switch within seconds. */
        int waits_max = run->was_due ? ROTATION_WAITS : is_switch ? ROTATION_TRIES : 0;

        if (!run->only_switch && ++run->waits < waits_max) {
            return (RotationAction){ ROTATION_DO_PAUSE };
        }
        q_set_error(&run->failure, Q_ERROR_BUSY, "a key rotation is running on node '%s'",
                    state->node);
        return exit_action;
    }
    if (is_outdated(state, facts)) {
        return claim_from_start(run, facts);
    }
    return (RotationAction){ ROTATION_DO_CLAIM, state->phase };
}

static RotationAction
choose(RotationRun *run, const RotationState *state, const RotationFacts *facts)
{
    bool is_owner = g_str_equal(state->run, run->id);

    if (state->phase == ROTATION_UNKNOWN) {
        q_set_error(&run->failure, Q_ERROR_UNSUPPORTED,
                    "a newer release has begun a key rotation: complete it on an upgraded node");
        return exit_action;
    }
    if (run->failure != NULL || (is_owner && state->phase == ROTATION_DONE)
        || (run->was_due && !rotation_is_due(state))
        || (run->only_switch && state->phase != ROTATION_SWITCH)) {
        return exit_action;
    }
    if (run->has_claimed && !is_owner) {
        q_set_error(&run->failure, Q_ERROR_BUSY, "node '%s' has taken over the key rotation",
                    state->node);
        return exit_action;
    }
    run->has_claimed = is_owner;
    if (facts->failure != NULL) {
        return run->last == ROTATION_DO_INSTALL_KEY && facts->can_undo
                   ? undo_switch(run, facts->failure)
                   : handle_failure(run, facts->failure);
    }
    if (!is_owner) {
        return claim(run, state, facts);
    }
    if (is_outdated(state, facts)) {
        return claim_from_start(run, facts);
    }
    /* The reload would exclude a node that has come online without the key. */
    if (run->phase != state->phase
        || (state->phase <= ROTATION_SWITCH && g_strcmp0(run->online, facts->online) != 0)) {
        begin_phase(run, state->phase, facts);
    }
    g_assert(run->next < ACTIONS_MAX && plans[run->phase][run->next].kind != ROTATION_DO_EXIT);
    return plans[run->phase][run->next++];
}

RotationAction
rotation_step(RotationRun *run, const RotationState *state, const RotationFacts *facts)
{
    RotationAction action = choose(run, state, facts);

    run->last = action.kind;
    return action;
}

void
rotation_apply(const RotationRun *run, RotationAction action, const RotationFacts *facts,
               RotationState *state)
{
    g_assert(action.commits != ROTATION_NONE);
    if (action.kind == ROTATION_DO_CLAIM) {
        q_string_replace(&state->node, run->node);
        q_string_replace(&state->run, run->id);
        if (action.commits != ROTATION_SWITCH) {
            state->conf_version = facts->conf_version;
        }
    } else if (action.kind == ROTATION_DO_UNDO_SWITCH) {
        q_string_replace(&state->undone_key_id, state->key_id);
    } else if (action.kind == ROTATION_DO_END) {
        q_string_replace(&state->departed, "");
    }
    state->phase = action.commits;
    state->serial++;
}

bool
rotation_must_load(const RotationState *state, const char *staged_id,
                   const char *const *installed_ids)
{
    return (state->phase >= ROTATION_SWITCH && g_str_equal(state->key_id, staged_id))
           || g_strv_contains(installed_ids, staged_id);
}

bool
rotation_must_restore(const RotationState *state, const char *previous_id, const char *peer_id,
                      int64_t peer_serial)
{
    return state->phase == ROTATION_SWITCH && *previous_id != '\0'
           && g_str_equal(previous_id, peer_id) && peer_serial > state->serial;
}

RotationFiles
rotation_files(const RotationState *state, const char *installed_id, const char *staged_id)
{
    const char *undone_id = state->undone_key_id;

    if (*undone_id != '\0'
        && (g_str_equal(installed_id, undone_id) || g_str_equal(staged_id, undone_id))) {
        return ROTATION_FILES_RESTORE;
    }
    return state->phase == ROTATION_SWITCH && !g_str_equal(installed_id, state->key_id)
               ? ROTATION_FILES_INSTALL
               : ROTATION_FILES_KEEP;
}
