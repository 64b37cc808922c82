#include "ha/core/round/round_state.h"
#include <stdarg.h>

void
round_emit(HaRound *round, HaEvent *event)
{
    g_ptr_array_add(round->events, event);
}

void
round_report(HaRound *round, const char *sid, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    round_emit(round, ha_event_new(HA_EVENT_REPORT, HA_F_SID, sid, HA_F_TEXT, text, HA_F_END));
}

const HaConfig *
round_config(HaRound *round, const char *sid)
{
    /* Asked all the time, and nearly always there are none. */
    const HaConfig *changed =
        g_hash_table_size(round->changed) > 0 ? g_hash_table_lookup(round->changed, sid) : NULL;
    return changed != NULL ? changed : ha_world_config(round->world, sid);
}

HaConfig *
round_change_config(HaRound *round, const char *sid)
{
    HaConfig *changed = g_hash_table_lookup(round->changed, sid);

    if (changed == NULL) {
        const HaConfig *config = ha_world_config(round->world, sid);
        g_assert(config != NULL);
        changed = ha_config_copy(config);
        g_hash_table_insert(round->changed, g_strdup(sid), changed);
    }
    return changed;
}

HaRequest
round_request(HaRound *round, const char *sid)
{
    const HaConfig *config = round_config(round, sid);
    return config != NULL && !config->unmanaged ? config->state : HA_REQUEST_DISABLED;
}

HaNodeState
round_node(const HaRound *round, const char *node)
{
    return node != NULL ? ha_status_node(round->status, node) : HA_NODE_UNKNOWN;
}

bool
round_online(const HaRound *round, const char *node)
{
    return round_node(round, node) == HA_NODE_ONLINE;
}

bool
round_mode(const HaRound *round, const char *node, HaMode *mode)
{
    int known = GPOINTER_TO_INT(g_hash_table_lookup(round->modes, node));

    if (known == 0) {
        return false;
    }
    *mode = known - 1;
    return true;
}

const HaResult *
round_result(HaRound *round, const HaService *service)
{
    return service->uid != NULL ? g_hash_table_lookup(round->results, service->uid) : NULL;
}

char *
round_uid(HaRound *round)
{
    HaGeneration generation = round->crm->lease.generation;

    /* Unique without dice: a generation never repeats, and counts within itself. */
    return g_strdup_printf("%" G_GUINT64_FORMAT ".%" G_GUINT64_FORMAT "-%" G_GUINT64_FORMAT,
                           generation.epoch, generation.sequence, ++round->crm->uids);
}

GPtrArray *
round_sids(const HaRound *round)
{
    return q_sorted_keys(round->status->services);
}

/* Step 1: modes and results, of the nodes that were known before this round. */
void
round_read_local_managers(HaRound *round)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->status->nodes);

    for (guint i = 0; i < nodes->len; i++) {
        const HaLrmStatus *lrm = g_hash_table_lookup(round->world->lrm, nodes->pdata[i]);
        HaMode mode = lrm != NULL ? lrm->mode : HA_MODE_ACTIVE;
        g_hash_table_insert(round->modes, nodes->pdata[i], GINT_TO_POINTER((int)mode + 1));
        if (lrm == NULL) {
            continue;
        }
        GHashTableIter iter;
        gpointer uid, result;
        g_hash_table_iter_init(&iter, lrm->results); /* into a table: the order does not matter */
        while (g_hash_table_iter_next(&iter, &uid, &result)) {
            g_hash_table_insert(round->results, uid, result);
        }
    }
}

void
round_begin(HaRound *round, Crm *crm, HaEnv *env, const HaWorld *world, const HaStatus *base)
{
    *round = (HaRound){
        .crm = crm,
        .env = env,
        .world = world,
        .now_ms = env->now(env).boot_ms,
        .status = ha_status_copy(base),
        .rules_text = world->rules_text,
        .groups_text = world->groups_text,
        .changed =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_config_free),
        .modes = g_hash_table_new(g_str_hash, g_str_equal),
        .results = g_hash_table_new(g_str_hash, g_str_equal),
        .lost = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .wanted = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .online = g_ptr_array_new(),
        .events = g_ptr_array_new_with_free_func((GDestroyNotify)ha_event_free),
        .commit = ha_commit_new(HA_MANAGER_LEASE, crm->lease.generation),
    };
}

void
round_end(HaRound *round)
{
    ha_status_free(round->status);
    g_clear_pointer(&round->plans, g_hash_table_unref);
    g_free(round->content);
    ha_usage_free(round->usage);
    g_free(round->new_rules);
    g_hash_table_unref(round->changed);
    g_hash_table_unref(round->modes);
    g_hash_table_unref(round->results);
    g_hash_table_unref(round->lost);
    g_hash_table_unref(round->wanted);
    g_ptr_array_unref(round->online);
    g_ptr_array_unref(round->events);
    ha_commit_free(round->commit);
}
