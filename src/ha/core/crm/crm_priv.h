#pragma once
#include "ha/core/crm/crm.h"
#include "ha/core/placement/placement.h"

/* What the files of the CRM share. */

/* round.c */
void round_run(HaRound *round);
/** round_is_settled: after round_run(): time alone cannot make another round decide differently */
bool round_is_settled(const HaRound *round);

/* node.c */
void round_update_nodes(HaRound *round);
void round_brake(
    HaRound *round); /* S37: before most of the cluster is fenced, two rounds agree on whom */
bool round_offline_for(HaRound *round, const char *node, int64_t duration_ms); /* as seen here */
bool round_node_lost(HaRound *round, const char *node);       /* away long enough to be fenced */
bool round_fence(HaRound *round, const char *node);           /* true: it is fenced now */
HaOutcome round_take_lease(HaRound *round, const char *node); /* its agent lease: fences it */

/* resign.c */
void crm_note_progress(Crm *crm, HaEnv *env, bool works);
const char *crm_must_resign(Crm *crm, HaEnv *env, const HaWorld *world); /* why, or NULL */
bool crm_stands_by(Crm *crm, HaEnv *env, const HaWorld *world); /* it must not take the lease */
/* Call it in each step, after crm_must_resign(). */
void crm_note_stalls(Crm *crm, HaEnv *env, const HaWorld *world);
void crm_resign_put(const Crm *crm, GString *out);
void crm_resign_restore(Crm *crm, JsonObject *memory);

/* power.c */
void crm_power_free(gpointer run);
/* What became of the commit that began or ended runs; HA_PENDING: nobody knows. */
void crm_power_decided(Crm *crm, HaOutcome outcome);
void crm_power_notice(Crm *crm, HaEnv *env, const HaWorld *world);
void crm_power_depose(Crm *crm, HaEnv *env, const HaWorld *world); /* the master's node is lost */
void round_power_step(HaRound *round);                             /* runs on record */
void round_power_want(HaRound *round, const char *node);           /* it is lost */
bool round_power_only(const HaRound *round, const char *node); /* and its power is not off yet */

/* service.c */
typedef struct {
    HaState from, to;
    const char *because;
} HaServiceMove;
const HaServiceMove *
ha_service_moves(size_t *count); /* the table: what is not in it does not happen */
const HaServiceMove *ha_service_find_move(HaState from, HaState to);
void service_set(HaRound *round, HaService *service, HaState state, const char *node,
                 const char *target, int timeout_s);
/** service_request_stopped: changes the requested state from started to stopped */
void service_request_stopped(HaRound *round, const HaService *service);
bool service_start_hangs(const HaRound *round, const HaService *service);
void service_emit_move(HaRound *round, const char *sid, const char *to, const char *action,
                       const char *cause);
void service_step(HaRound *round, HaService *service);

/* pending_command.c */
void pending_command_drop(HaService *service);
void pending_command_drop_move(HaRound *round, HaService *service, const char *why);
void pending_command_drop_unwritable_stop(HaRound *round, HaService *service);
bool pending_command_is_kept(HaRound *round, const HaService *service, HaState next);
/** pending_command_run_stopped, pending_command_run_started: for a service in that state.
 *  Returns: whether its step ends here */
bool pending_command_run_stopped(HaRound *round, HaService *service);
bool pending_command_run_started(HaRound *round, HaService *service);

/* recovery.c */
void service_recover(HaRound *round, HaService *service);
/* @target: the node that the caller has chosen; NULL: choose one now */
void service_recover_to(HaRound *round, HaService *service, const char *target);

/* faulty_disks.c */
/* Both return whether they have changed the state of @service. */
bool service_leaves_faulty_disks(HaRound *round, HaService *service);
bool service_leaves_failed_starts(HaRound *round, HaService *service); /* only without a loss */

/* escalation.c */
void round_escalate(HaRound *round);
/** service_awaits_kill: it is to run and cannot be killed, so only a fence changes its state */
bool service_awaits_kill(HaRound *round, HaService *service);

/* commands.c */
void round_take_commands(HaRound *round);
void round_queue_motion(HaRound *round, const char *action, const char *sid, const char *node);

/* rebalance.c, disarm.c */
void round_rebalance(HaRound *round);
GPtrArray *round_bundles(HaRound *round); /* (element-type GPtrArray of sid): leader first */
bool round_disarm(HaRound *round, GPtrArray **held_up); /* true: the round ends here */
