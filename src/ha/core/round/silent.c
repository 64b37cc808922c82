#include "ha/core/fencing/proof.h"
#include "ha/core/model/json_out.h"
#include "ha/core/round/round_state.h"

/*
 * Local managers that do not run although their node is a member: it looks as good as any, for it
 * has the fewest services, and what is given to it stays down. One that works takes its lease
 * within a second of being given something, and says as soon that it has heard of a disarm. One
 * that has not after ten gets nothing more until it is heard of, or for ten minutes. What is frozen
 * waits longer for its local manager: a node that boots starts that last.
 */
enum { BOOT_PATIENCE_MS = 20 * 1000, FORGET_MS = 10 * 60 * 1000 };
/* A1: an idle LRM gives no sign of life, so it is tried again sooner if a VM has no other node. */
enum { FORGET_IF_NEEDED_MS = 60 * 1000 };

typedef struct {
    int64_t since_ms;
    int64_t written_s; /* time stamp of its status then: another one is a sign of life */
    bool given_up;
} Silent;

/* A service that runs on its node, as far as anybody committed. One whose guard is over has been
 * ended there, and its local manager left before it could say so. */
bool
round_is_there(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    const HaNode *node = ha_world_node(round->world, service->node);
    const HaRun *run = config != NULL ? config->run : NULL;

    return run != NULL && node != NULL && g_strcmp0(run->node, service->node) == 0
           && g_strcmp0(run->boot, node->boot) == 0
           && ha_run_is_kept(run, ha_world_agent_lease(round->world, service->node));
}

bool
round_is_left_frozen(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    const HaNode *node = ha_world_node(round->world, service->node);
    const HaRun *run = config != NULL ? config->run : NULL;

    if (service->state != HA_STATE_FREEZE || node == NULL || !node->online
        || round_request(round, service->sid) != HA_REQUEST_STARTED)
        return false;
    if (run != NULL)
        return g_strcmp0(run->node, service->node) == 0 && g_strcmp0(run->boot, node->boot) != 0;
    /* Stopped before it was frozen: its node may still be about to go down. */
    const HaLeaseView *lease = ha_world_agent_lease(round->world, service->node);
    return lease != NULL && g_strcmp0(lease->boot, node->boot) != 0;
}

/* It is to let go of its services; until a disarm has come that far, all goes on as ever. */
static bool
is_disarming(const HaRound *round)
{
    return round->status->disarm_mode != NULL
           && g_strcmp0(round->status->disarm_state, "deferred") != 0;
}

/* Whatever is to become of it, the local manager of its node has to begin. */
static bool
is_in_its_hands(HaRound *round, const HaService *service)
{
    switch (service->state) {
    case HA_STATE_STARTED:
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
        return true;
    case HA_STATE_REQUEST_STOP:
        return round_request(round, service->sid) == HA_REQUEST_STARTED;
    default:
        return false;
    }
}

/* Its guest was on @node before that booted anew: the local manager there clears the record. */
static bool
waits_for_record(HaRound *round, const HaService *service, const char *node)
{
    const HaConfig *config = round_config(round, service->sid);

    return service->state == HA_STATE_RECOVERY && config != NULL && config->run != NULL
           && g_strcmp0(config->run->node, node) == 0;
}

/* How long something on @node waits before its local manager counts as silent; 0: nothing does. */
static int64_t
patience_ms(HaRound *round, const char *node)
{
    HaNodeState state = round_node(round, node);
    GHashTableIter iter;
    gpointer value;
    int64_t most_ms = 0;

    if (!ha_world_online(round->world, node) || round_power_pending(round, node)
        || (state != HA_NODE_ONLINE && state != HA_NODE_MAINTENANCE))
        return 0;
    if (is_disarming(round))
        return round_has_disarmed(round, node) ? 0 : HA_LRM_PATIENCE_MS;
    g_hash_table_iter_init(&iter, round->status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if (waits_for_record(round, service, node))
            return HA_LRM_PATIENCE_MS;
        if (g_strcmp0(service->node, node) != 0)
            continue;
        if (is_in_its_hands(round, service) && !round_is_there(round, service))
            return HA_LRM_PATIENCE_MS;
        if (round_is_left_frozen(round, service))
            most_ms = BOOT_PATIENCE_MS;
    }
    return most_ms;
}

/* It has its lease, or cannot have it yet for a reason of ours: none to keep silent on a disarm. */
static bool
is_excused(const HaRound *round, const HaNode *node)
{
    if (ha_world_has_lease(round->world, node))
        return true;
    const HaLeaseView *lease = ha_world_agent_lease(round->world, node->name);
    return lease != NULL && lease->state == HA_LEASE_FENCED && !is_disarming(round);
}

static void
listen_to(HaRound *round, const HaNode *node)
{
    GHashTable *silent = round->crm->silent;
    const HaLrmStatus *lrm = g_hash_table_lookup(round->world->lrm, node->name);
    int64_t status_s = lrm != NULL ? lrm->timestamp_s : 0;
    /* An LRM that publishes or withdraws a refusal is alive too. */
    int64_t written_s = node->refusal != NULL ? -1 - status_s : status_s;
    Silent *known = g_hash_table_lookup(silent, node->name);
    GHashTable *unplaced = round->crm->unplaced;
    bool is_needed = unplaced != NULL && g_hash_table_size(unplaced) > 0;

    if (known != NULL && known->given_up && known->written_s == written_s
        && round->now_ms - known->since_ms < (is_needed ? FORGET_IF_NEEDED_MS : FORGET_MS))
        return;
    int64_t most_ms = is_excused(round, node) ? 0 : patience_ms(round, node->name);
    if (most_ms == 0) {
        if (known != NULL)
            g_hash_table_remove(silent, node->name);
    } else if (known == NULL || known->given_up || known->written_s != written_s) {
        known = g_new(Silent, 1);
        *known = (Silent){ round->now_ms, written_s, false };
        g_hash_table_insert(silent, g_strdup(node->name), known);
    } else if (round->now_ms - known->since_ms >= most_ms) {
        known->given_up = true;
    }
}

void
round_listen(HaRound *round)
{
    GHashTableIter iter;
    gpointer node;

    if (round->crm->silent == NULL)
        round->crm->silent = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_hash_table_iter_init(&iter, round->world->nodes); /* each for itself: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &node))
        listen_to(round, node);
}

bool
round_is_silent(const HaRound *round, const char *node)
{
    const Silent *known =
        round->crm->silent != NULL && node != NULL && g_hash_table_size(round->crm->silent) > 0
            ? g_hash_table_lookup(round->crm->silent, node)
            : NULL;

    return known != NULL && known->given_up;
}

const char *
round_refusal(const HaRound *round, const char *node)
{
    return round_is_silent(round, node) ? "its LRM does not respond"
                                        : ha_world_refusal(round->world, node);
}

void
crm_silent_put(const Crm *crm, GString *out)
{
    g_autoptr(GPtrArray) nodes = crm->silent != NULL ? q_sorted_keys(crm->silent) : NULL;

    ha_put_name(out, "silent");
    g_string_append_c(out, '{');
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const Silent *known = g_hash_table_lookup(crm->silent, nodes->pdata[i]);
        ha_put_name(out, nodes->pdata[i]);
        g_string_append_printf(out, "[%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT ",%d]",
                               known->since_ms, known->written_s, known->given_up);
    }
    g_string_append_c(out, '}');
}

void
crm_silent_restore(Crm *crm, JsonObject *object)
{
    g_autoptr(GList) nodes = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = nodes; item != NULL; item = item->next) {
        JsonArray *numbers = q_json_array(object, item->data);
        if (numbers == NULL || json_array_get_length(numbers) != 3)
            continue;
        Silent *known = g_new(Silent, 1);
        *known = (Silent){ json_array_get_int_element(numbers, 0),
                           json_array_get_int_element(numbers, 1),
                           json_array_get_int_element(numbers, 2) != 0 };
        if (crm->silent == NULL)
            crm->silent = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        g_hash_table_insert(crm->silent, g_strdup(item->data), known);
    }
}
