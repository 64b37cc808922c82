#pragma once
#include "ha/core/model/disks.h"
#include "ha/core/round/round_state.h"

/* Chooses the node for a service. Nothing here changes the state of a service. */

/* again.c */
void round_own_move(HaRound *round, HaService *service, const char *to); /* it begins */
void round_own_move_failed(HaRound *round, HaService *service, const HaResult *result);
bool round_own_move_waits(HaRound *round, const HaService *service);
bool round_own_move_avoids(const HaRound *round, const HaService *service, const char *node);
bool round_goes_home(HaRound *round, const HaService *service);

/* placement.c */
typedef enum { HA_PREFER_STAY, HA_PREFER_BEST, HA_PREFER_NEXT } HaPreference;
/* Nodes of the highest rank (separation.h) that are online, and all allowed ones. (transfer full),
 * sorted */
void round_candidates(HaRound *round, const char *sid, GPtrArray **allowed, GPtrArray **preferred);
GHashTable *round_apart(HaRound *round, const char *sid);    /* node -> count; (transfer full) */
GHashTable *round_together(HaRound *round, const char *sid); /* node -> count; (transfer full) */
/** round_is_stuck: it does not run, and cannot where it is: a storage that it needs is lost there
 */
bool round_is_stuck(HaRound *round, const HaService *service);
void round_build_usage(HaRound *round);
/** round_rules: (transfer full): rules.cfg and the legacy groups, as ha_rules_parse() */
GPtrArray *round_rules(HaRound *round, GPtrArray *warnings);
void round_compile_rules(HaRound *round);

/** round_rank: the best node for @service alone. @excluded: (nullable): a set of nodes that it must
 * not take */
const char *round_rank(HaRound *round, const HaService *service, HaPreference preference,
                       GHashTable *excluded, const char **cause);
bool round_is_shaky(const HaRound *round, const char *node); /* it is used only as a last resort */
bool round_is_lost(const HaRound *round,
                   const HaService *service); /* its node is offline, or it is in recovery */
/** round_memory_needed: bytes for @service and those that it is kept with, on the node with that
 *  index in the load table */
double round_memory_needed(HaRound *round, const HaService *service, guint node);
/** round_lacks_memory: `overcommit=0` forbids HA to recover or move @service to @node (nullable) */
bool round_lacks_memory(HaRound *round, const HaService *service, const char *node);
/** round_would_stop_on: @service runs, and would be stopped after a migration: @node shuts down */
bool round_would_stop_on(HaRound *round, const HaService *service, const char *node);
/** round_can_host: @service can run on the online @node, leaving rules aside */
bool round_can_host(HaRound *round, const HaService *service, const char *node);
/** round_is_fit: the same, even if round_has_safer_node() */
bool round_is_fit(HaRound *round, const HaService *service, const char *node);

/* hook_risk.c */
/** round_has_safer_node: a start on @node depends on the VM's hook script, or that script has
 *  failed there, and @service can go to a node that has all it needs */
bool round_has_safer_node(HaRound *round, const HaService *service, const char *node);

/* group_choice.c */
const char *round_choose(HaRound *round, const HaService *service, HaPreference preference);
/* The best node for one whose own is lost. @cause: (out): what decided, as timeline.h lists it */
const char *round_choose_anew(HaRound *round, const HaService *service, const char **cause);
/** round_group_nodes: (transfer full): by index of the load table, the nodes that rules allow for
 *  @group and that can host its members. @except: (nullable): a member to leave out */
bool *round_group_nodes(HaRound *round, const HaGroup *group, const char *except);
bool round_group_fails_back(HaRound *round, const HaGroup *group);
/** round_may_stay: its node is online, can host it, and no hard rule but keep together objects */
[[nodiscard]] bool round_may_stay(HaRound *round, const HaService *service);
/** round_shares_node: a service that it is kept separate from stays on its node, or is coming there
 */
bool round_shares_node(HaRound *round, const HaService *service);

/* uplink.c */
void round_note_uplinks(HaRound *round);
/** round_lacks_uplink: for @sid or a running member of @group; either may be NULL */
bool round_lacks_uplink(HaRound *round, const HaGroup *group, const char *sid, const char *node);
/** round_seeks_uplink: @service (nullable) must leave its node for one with an uplink */
bool round_seeks_uplink(const HaRound *round, const HaService *service);

/* copy_choice.c. These are for a service with copies. */
HaAccess round_copy_access(HaRound *round, const HaService *service, const char *node);
HaHold round_copy_hold(HaRound *round, const HaService *service, const char *node, int64_t *loss_s);
int64_t round_copy_loss_end_s(HaRound *round, const HaService *service, const char *node);
/** round_could_host_in_maintenance: @node is in maintenance, and nothing else keeps @service away
 */
bool round_could_host_in_maintenance(HaRound *round, const HaService *service, const char *node);
/** round_newer_copy: G5: (nullable): the node to use instead of @placed (nullable) */
const char *round_newer_copy(HaRound *round, const HaService *service, const char *placed);
/* Both return NULL if there is no such node. The second also does unless a start of @service has
 * failed on its own node, and it skips all nodes on which one has failed. */
const char *round_best_copy(HaRound *round, const HaService *service);
const char *round_untried_copy(HaRound *round, const HaService *service);
const char *round_awaited_copy(HaRound *round, const HaService *service, const char *node);
bool round_waits_for_copy(HaRound *round, const HaService *service, const char *node);
/** round_predict_copy_wait: a trial skips the wait, and notes it if it would run to its end */
void round_predict_copy_wait(HaRound *round, const HaService *service, const char *node);
/** round_copy_waited_s: the time since round_copy_loss_end_s(); -1: none */
int round_copy_waited_s(HaRound *round, const HaService *service, const char *node);
void round_end_copy_wait(HaRound *round, const HaService *service);
/** round_can_recover: another node would start @service without consent if its own were fenced */
bool round_can_recover(HaRound *round, const HaService *service);
