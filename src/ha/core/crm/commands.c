#include "ha/core/crm/crm_priv.h"
#include "ha/core/crm/frozen.h"
#include "ha/core/model/shutdown_mode.h"
#include "ha/core/rules/motion.h"
#include <string.h>

/* The queue of commands (docs/internals/ha.md). */

static void
set_command(HaService *service, const char *action, const char *node, int timeout_s)
{
    g_free(service->command);
    g_free(service->command_node);
    g_clear_pointer(&service->command_options, g_free);
    service->command = g_strdup(action);
    service->command_node = g_strdup(node);
    service->command_timeout_s = timeout_s;
}

void
round_queue_motion(HaRound *round, const char *action, const char *sid, const char *node)
{
    const char *argv[] = { action, sid, node, NULL };
    const HaAffinity *affinity = round->crm->affinity;
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, round->status, sid, node);
    g_autoptr(GPtrArray) companions = ha_motion_companions(affinity, round->status, sid, node);

    if (blockers->len > 0) {
        round_emit(round,
                   ha_event_new(HA_EVENT_CRM_COMMAND_BLOCKED, HA_F_ARGV, argv, HA_F_BLOCKER,
                                blockers->pdata[0], HA_F_NODE, node, HA_F_SID, sid, HA_F_END));
        return;
    }
    round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, argv, HA_F_END));
    set_command(ha_status_service(round->status, sid), action, node, -1);
    for (guint i = 0; i < companions->len; i++) {
        HaService *partner = ha_status_service(round->status, companions->pdata[i]);
        round_emit(round,
                   ha_event_new(HA_EVENT_CO_MOVE, HA_F_ARGV, argv, HA_F_ACTION, action, HA_F_SID,
                                partner->sid, HA_F_TO, node, HA_F_WITH, sid, HA_F_END));
        set_command(partner, action, node, -1);
    }
}

static void
take_motion(HaRound *round, char **words)
{
    const HaService *service = ha_status_service(round->status, words[1]);

    if (service == NULL)
        round_report(round, words[1], "%s: not managed by HA", words[0]);
    else if (!round_online(round, words[2]))
        round_report(round, words[1], "%s: node %s is not online", words[0], words[2]);
    else if (g_strcmp0(service->node, words[2]) == 0 && service->target == NULL
             && service->command_node == NULL)
        round_report(round, words[1], "%s: is already on %s", words[0], words[2]);
    else if (!ha_motion_allowed(round->crm->affinity, words[1], words[2]))
        /* The existing system moves it there, and at once back. */
        round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND_REJECTED, HA_F_ARGV, words, HA_F_REASON,
                                       "not-allowed-by-rule", HA_F_END));
    else
        round_queue_motion(round, words[0], words[1], words[2]);
}

/* Follows its "migrate" in the queue. It is a line of its own because a CRM of the first release
 * drops a command with more words than it expects. */
static void
take_migrate_options(HaRound *round, char **words)
{
    HaService *service = ha_status_service(round->status, words[1]);

    if (service == NULL || g_strcmp0(service->command, "migrate") != 0
        || g_strcmp0(service->command_node, words[2]) != 0)
        return; /* the migration was refused, and that has been reported */
    g_free(service->command_options);
    service->command_options = g_strdup(words[3]);
}

static void
take_stop(HaRound *round, char **words)
{
    HaService *service = ha_status_service(round->status, words[1]);

    if (service == NULL) {
        round_report(round, words[1], "stop: not managed by HA");
        return;
    }
    round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, words, HA_F_END));
    HaNodeState node = round_node(round, service->node);
    bool is_out_of_reach =
        service->state == HA_STATE_STARTED && node != HA_NODE_ONLINE && node != HA_NODE_MAINTENANCE;

    set_command(service, is_out_of_reach ? NULL : "stop", NULL,
                is_out_of_reach ? -1 : (int)g_ascii_strtoll(words[2], NULL, 10));
    /* It may stay in this state for long, and a start that is requested meanwhile must win. */
    if (is_out_of_reach || (service->state != HA_STATE_STARTED && service->state != HA_STATE_ERROR))
        service_request_stopped(round, service);
}

/* Proxmox VE and earlier releases drop "enable-node-maintenance" for an offline node, so that case
 * has a command of its own. */
static void
take_enable_maintenance(HaRound *round, char **words)
{
    HaNodeState state = round_node(round, words[1]);
    bool is_accepted = g_str_equal(words[0], "enable-offline-maintenance")
                           ? ha_world_node(round->world, words[1]) != NULL
                           : state == HA_NODE_ONLINE || state == HA_NODE_MAINTENANCE;

    if (round->status->disarm_mode != NULL)
        round_report(round, NULL, "maintenance of %s ignored: disarmed", words[1]);
    else if (!is_accepted)
        round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND_REJECTED, HA_F_ARGV, words, HA_F_REASON,
                                       "node-not-online", HA_F_END));
    else if (!g_hash_table_add(round->status->requests, g_strdup(words[1])))
        round_report(round, NULL, "%s is already in maintenance", words[1]);
}

static void
take_disable_maintenance(HaRound *round, char **words)
{
    if (round_node(round, words[1]) != HA_NODE_MAINTENANCE)
        round_report(round, NULL, "%s is not in maintenance", words[1]);
    g_hash_table_remove(round->status->requests, words[1]);
}

static void
take_disarm(HaRound *round, char **words)
{
    HaStatus *status = round->status;

    /* It follows a "disarm-ha freeze", which an older master understands too. */
    if (g_str_equal(words[1], HA_DISARM_SHUTDOWN) && status->disarm_mode != NULL) {
        round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, words, HA_F_END));
        g_free(status->disarm_mode);
        status->disarm_mode = g_strdup(words[1]);
        return;
    }
    if (!g_str_equal(words[1], "freeze") && !g_str_equal(words[1], "ignore")) {
        round_report(round, NULL, "disarm-ha %s: expected freeze or ignore", words[1]);
        return;
    }
    if (status->disarm_mode != NULL) {
        round_emit(round, ha_event_new(HA_EVENT_DISARM_IGNORED, HA_F_STATE, status->disarm_state,
                                       HA_F_END));
        return;
    }
    round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, words, HA_F_END));
    if (g_str_equal(words[1], "ignore")) {
        g_autoptr(GPtrArray) sids = round_sids(round);
        for (guint i = 0; i < sids->len; i++)
            round_emit(round,
                       ha_event_new(HA_EVENT_DISARM_SUSPEND, HA_F_SID, sids->pdata[i], HA_F_END));
    }
    status->disarm_mode = g_strdup(words[1]);
    status->disarm_state = g_strdup("disarming");
}

static void
take_arm(HaRound *round, char **words)
{
    HaStatus *status = round->status;

    if (status->disarm_mode == NULL) {
        round_emit(round, ha_event_new(HA_EVENT_ARM_IGNORED, HA_F_END));
        return;
    }
    round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, words, HA_F_END));
    bool ignored = g_str_equal(status->disarm_mode, "ignore");
    g_autoptr(GPtrArray) sids = round_sids(round);
    for (guint i = 0; i < sids->len; i++) {
        HaService *service = ha_status_service(status, sids->pdata[i]);
        const HaConfig *config = round_config(round, service->sid);
        service->guarded = false;
        if (!ignored || config == NULL || config->node == NULL
            || g_str_equal(config->node, service->node))
            continue;
        round_emit(round, ha_event_new(HA_EVENT_SERVICE_NODE_UPDATED, HA_F_SID, service->sid,
                                       HA_F_FROM, service->node, HA_F_TO, config->node, HA_F_END));
        g_free(service->node);
        service->node = g_strdup(config->node);
    }
    g_clear_pointer(&status->disarm_mode, g_free);
    g_clear_pointer(&status->disarm_state, g_free);
}

static void
take_accept_loss(HaRound *round, char **words)
{
    HaService *service = ha_status_service(round->status, words[1]);

    if (service == NULL || service->loss != HA_LOSS_HELD)
        round_report(round, words[1], "accept-loss: its recovery is not on hold");
    else
        service->loss = HA_LOSS_ACCEPTED;
}

/* Run records keep a VM from starting twice, so neither way out needs a proof here. */
static void
take_recover(HaRound *round, char **words)
{
    HaService *service = ha_status_service(round->status, words[1]);
    bool is_due = service != NULL && round->status->disarm_mode == NULL
                  && (service->state == HA_STATE_ERROR
                      || (service->state == HA_STATE_FREEZE
                          && round_request(round, service->sid) == HA_REQUEST_STARTED
                          && !ha_world_online(round->world, service->node)));

    if (!is_due) {
        round_report(round, words[1],
                     "recover: it is neither in error nor frozen on an offline node");
        return;
    }
    round_emit(round, ha_event_new(HA_EVENT_CRM_COMMAND, HA_F_ARGV, words, HA_F_END));
    if (service->state == HA_STATE_FREEZE) {
        service_thaw(round, service);
        return;
    }
    g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
    service_set(round, service, HA_STATE_STOPPED, NULL, NULL, -1);
}

static void
take_command(HaRound *round, const char *line)
{
    /* clang-format off */
    static const struct {
        const char *word;
        guint words;
        void (*take)(HaRound *round, char **words);
    } commands[] = {
        { "migrate", 3, take_motion },
        { "migrate-options", 4, take_migrate_options },
        { "relocate", 3, take_motion },
        { "stop", 3, take_stop },
        { "enable-node-maintenance", 2, take_enable_maintenance },
        { "enable-offline-maintenance", 2, take_enable_maintenance },
        { "disable-node-maintenance", 2, take_disable_maintenance },
        { "accept-loss", 2, take_accept_loss },
        { "recover", 2, take_recover },
        { "disarm-ha", 2, take_disarm },
        { "arm-ha", 1, take_arm },
    };
    /* clang-format on */
    g_auto(GStrv) words = q_split_list(line);

    for (size_t i = 0; i < G_N_ELEMENTS(commands); i++) {
        if (g_strcmp0(words[0], commands[i].word) == 0
            && g_strv_length(words) == commands[i].words) {
            commands[i].take(round, words);
            return;
        }
    }
    round_report(round, NULL, "unknown command '%s'", line);
}

void
round_take_commands(HaRound *round)
{
    GPtrArray *lines = round->world->commands;

    if (lines->len == 0)
        return;
    for (guint i = 0; i < lines->len; i++)
        take_command(round, lines->pdata[i]);
    HaChange *change = ha_commit_add(round->commit, HA_CHANGE_COMMANDS, NULL);
    change->count = (int)lines->len;
    change->version = round->world->commands_version;
}
