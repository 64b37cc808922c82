#include "ha/core/model/env.h"
#include <stdio.h>
#include <string.h>
#include "base/property_string.h"
#include "base/string_list.h"
#include "base/text_lines.h"
#include "ha/core/model/copies.h"
#include "ha/core/model/fields.h"
#include "ha/core/model/resource.h"

int
ha_generation_compare(HaGeneration a, HaGeneration b)
{
    return cfs_generation_compare(a, b);
}

bool
ha_generation_none(HaGeneration generation)
{
    return generation.epoch == 0 && generation.sequence == 0;
}

char *
ha_generation_text(HaGeneration generation)
{
    return cfs_generation_text(generation);
}

bool
ha_generation_parse(const char *text, HaGeneration *generation)
{
    HaGeneration parsed;
    char end;

    if (text == NULL
        || sscanf(text, "%" G_GUINT64_FORMAT ".%" G_GUINT64_FORMAT "%c", &parsed.epoch,
                  &parsed.sequence, &end)
               != 2)
        return false;
    *generation = parsed;
    return true;
}

static const char *const request_names[] = { "started", "stopped", "disabled", "ignored" };

const char *
ha_request_name(HaRequest request)
{
    return request_names[request];
}

bool
ha_request_parse(const char *name, HaRequest *request)
{
    if (g_strcmp0(name, "enabled") == 0)
        name = "started";
    for (size_t i = 0; i < G_N_ELEMENTS(request_names); i++) {
        if (g_strcmp0(name, request_names[i]) == 0) {
            *request = i;
            return true;
        }
    }
    return false;
}

void
ha_run_free(HaRun *run)
{
    q_json_fields_free(ha_run_fields, run);
}

HaRun *
ha_run_copy(const HaRun *run)
{
    return q_json_fields_dup(ha_run_fields, run, sizeof *run);
}

void
ha_config_free(HaConfig *config)
{
    if (config == NULL)
        return;
    q_schema_clear(ha_resource_options, config);
    g_free(config->sid);
    g_clear_pointer(&config->obstacles, g_hash_table_unref);
    g_clear_pointer(&config->copies, g_hash_table_unref);
    ha_run_free(config->run);
    q_json_fields_free(ha_config_fields, config);
}

bool
ha_config_is_locked(const HaConfig *config)
{
    return config->lock != NULL && !g_str_equal(config->lock, "suspended")
           && !g_str_equal(config->lock, "live-restore");
}

bool
ha_config_fits(const HaConfig *config, const char *node)
{
    return config->unfit == NULL || !g_strv_contains((const char *const *)config->unfit, node);
}

bool
ha_config_needs_live_migration(const HaConfig *config, const char *source, const char *target)
{
    return config != NULL && config->state == HA_REQUEST_STARTED
           && !ha_copies_allow(config->copies, source, target);
}

bool
ha_config_migrates(const HaConfig *config, const char *node)
{
    return ha_obstacles_at(config->obstacles, node)->migration == NULL;
}

bool
ha_config_leaves(const HaConfig *config, const char *node)
{
    return config->leaves != NULL && g_strv_contains((const char *const *)config->leaves, node);
}

const char *
ha_config_lacks(const HaConfig *config, const char *node)
{
    return ha_config_fits(config, node) ? ha_obstacles_at(config->obstacles, node)->start : NULL;
}

bool
ha_config_backup_hangs(const HaConfig *config, const char *node)
{
    return g_strcmp0(config->lock, "backup") == 0 && config->run != NULL
           && ha_config_leaves(config, node);
}

bool
ha_config_lacks_uplink(const HaConfig *config, const char *node)
{
    return config->no_uplink != NULL
           && g_strv_contains((const char *const *)config->no_uplink, node);
}

HaConfig *
ha_config_copy(const HaConfig *config)
{
    HaConfig *copy = q_json_fields_dup(ha_config_fields, config, sizeof *config);

    q_schema_duplicate(ha_resource_options, copy);
    copy->sid = g_strdup(config->sid);
    copy->obstacles = ha_obstacles_copy(config->obstacles);
    copy->copies = ha_copies_copy(config->copies);
    copy->run = ha_run_copy(config->run);
    return copy;
}

uint32_t
ha_sid_vmid(const char *sid)
{
    const char *colon = strchr(sid, ':');
    return colon != NULL ? (uint32_t)g_ascii_strtoull(colon + 1, NULL, 10) : 0;
}

void
ha_node_free(HaNode *node)
{
    if (node == NULL)
        return;
    g_free(node->name);
    ha_readiness_clear(&node->readiness);
    ha_free_memory_clear(&node->free_memory);
    q_json_fields_free(ha_node_fields, node);
}

double
ha_node_vm_memory(const HaNode *node)
{
    return MAX(node->max_mem - node->reserved_mem, 0);
}

void
ha_lease_view_free(HaLeaseView *view)
{
    q_json_fields_free(ha_lease_fields, view);
}

void
ha_off_free(HaOff *off)
{
    if (off == NULL)
        return;
    g_free(off->node);
    q_json_fields_free(ha_off_fields, off);
}

HaWorld *
ha_world_new(void)
{
    HaWorld *world = g_new0(HaWorld, 1);

    world->nodes =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_node_free);
    world->lrm =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_lrm_status_free);
    world->configs =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_config_free);
    world->commands = g_ptr_array_new_with_free_func(g_free);
    world->leases =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_lease_view_free);
    world->offs =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_off_free);
    return world;
}

void
ha_world_free(HaWorld *world)
{
    if (world == NULL)
        return;
    q_json_fields_clear(ha_world_fields, world);
    g_hash_table_unref(world->nodes);
    ha_status_free(world->status);
    g_hash_table_unref(world->lrm);
    g_hash_table_unref(world->configs);
    g_free(world->rules_text);
    g_free(world->groups_text);
    g_ptr_array_unref(world->commands);
    ha_datacenter_free(world->datacenter);
    g_hash_table_unref(world->leases);
    g_clear_pointer(&world->offs, g_hash_table_unref);
    g_free(world->fence_text);
    g_free(world->fence_status_text);
    g_free(world);
}

const HaNode *
ha_world_node(const HaWorld *world, const char *name)
{
    return name != NULL ? g_hash_table_lookup(world->nodes, name) : NULL;
}

bool
ha_world_online(const HaWorld *world, const char *name)
{
    const HaNode *node = ha_world_node(world, name);
    return node != NULL && node->online;
}

bool
ha_world_has_lease(const HaWorld *world, const HaNode *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(world, node->name);
    const HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, node->name);

    return lease != NULL && lease->state == HA_LEASE_HELD && g_strcmp0(lease->node, node->name) == 0
           && g_strcmp0(lease->boot, node->boot) == 0 && lrm != NULL
           && g_strcmp0(lrm->state, "wait_for_agent_lock") != 0
           && g_strcmp0(lrm->state, "lost_agent_lock") != 0;
}

bool
ha_world_goes_down(const HaWorld *world, const char *node)
{
    const HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, node);

    return lrm != NULL
           && (lrm->host_goes_down || lrm->mode == HA_MODE_SHUTDOWN || lrm->mode == HA_MODE_RESTART
               || (lrm->mode == HA_MODE_MAINTENANCE
                   && !g_hash_table_contains(world->status->requests, node)));
}

bool
ha_world_host_goes_down(const HaWorld *world, const char *node)
{
    const HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, node);

    return lrm != NULL && lrm->host_goes_down;
}

bool
ha_world_cannot_write(const HaWorld *world, const char *name)
{
    const HaNode *node = ha_world_node(world, name);

    return node != NULL && node->cannot_write != NULL;
}

bool
ha_world_has_other_writable(const HaWorld *world, const char *name)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, world->nodes); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaNode *node = value;
        if (node->online && node->cannot_write == NULL && !g_str_equal(node->name, name))
            return true;
    }
    return false;
}

const char *
ha_world_refusal(const HaWorld *world, const char *name)
{
    const HaNode *node = ha_world_node(world, name);

    return node == NULL || node->refusal == NULL || ha_world_has_lease(world, node) ? NULL
                                                                                    : node->refusal;
}

bool
ha_world_most_are_away(const HaWorld *world)
{
    GHashTableIter iter;
    gpointer value;
    int total = 0, away = 0;
    guint nodes_away = 0;

    g_hash_table_iter_init(&iter, world->nodes); /* a sum: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaNode *node = value;
        total += node->weight;
        away += node->online ? 0 : node->weight;
        nodes_away += !node->online;
    }
    return 2 * away > total || 2 * nodes_away > g_hash_table_size(world->nodes);
}

bool
ha_world_goes_on(const HaWorld *world, int left, int total)
{
    return 2 * left > total || (world->witness && 2 * left == total);
}

void
ha_world_apply_pending(HaWorld *world)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, world->configs); /* each by itself: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        HaConfig *config = value;
        if (config->next_mem > 0
            && (config->run == NULL || !ha_world_online(world, config->run->node)))
            config->max_mem = config->next_mem;
    }
}

const HaConfig *
ha_world_config(const HaWorld *world, const char *sid)
{
    return g_hash_table_lookup(world->configs, sid);
}

const HaOff *
ha_world_off(const HaWorld *world, const char *node)
{
    if (world->offs == NULL || node == NULL || g_hash_table_size(world->offs) == 0)
        return NULL;
    return g_hash_table_lookup(world->offs, node);
}

const HaLeaseView *
ha_world_agent_lease(const HaWorld *world, const char *node)
{
    g_autofree char *name = ha_agent_lease(node);
    return g_hash_table_lookup(world->leases, name);
}

/* ------------------------------------------------------------------ datacenter.cfg */

HaDatacenter *
ha_datacenter_new(const char *default_profile)
{
    HaDatacenter *datacenter = g_new0(HaDatacenter, 1);

    datacenter->mode = g_strdup("basic");
    datacenter->threshold = 0.3;
    datacenter->method = g_strdup("bruteforce");
    datacenter->hold_rounds = 3;
    datacenter->margin = 0.1;
    datacenter->shutdown_policy = g_strdup("conditional");
    datacenter->max_workers = 4;
    datacenter->reboot_wait_s = HA_REBOOT_WAIT_S;
    datacenter->profile = g_strdup(default_profile);
    return datacenter;
}

HaDatacenter *
ha_datacenter_copy(const HaDatacenter *datacenter)
{
    return q_json_fields_dup(ha_datacenter_fields, datacenter, sizeof *datacenter);
}

void
ha_datacenter_free(HaDatacenter *datacenter)
{
    q_json_fields_free(ha_datacenter_fields, datacenter);
}

static bool
fencing_parse(const char *text, HaFencing *fencing)
{
    static const char *const names[] = { [HA_FENCING_WATCHDOG] = "watchdog",
                                         [HA_FENCING_HARDWARE] = "hardware",
                                         [HA_FENCING_BOTH] = "both" };

    for (int i = HA_FENCING_WATCHDOG; i <= HA_FENCING_BOTH; i++) {
        if (g_str_equal(text, names[i])) {
            *fencing = (HaFencing)i;
            return true;
        }
    }
    return false;
}

bool
ha_datacenter_set(HaDatacenter *datacenter, const char *section, const char *key, const char *value)
{
    bool on = false;

    q_parse_bool(value, &on);
    if (g_str_equal(section, "ha") && g_str_equal(key, "shutdown_policy"))
        q_string_replace(&datacenter->shutdown_policy, value);
    else if (g_str_equal(section, "ha") && g_str_equal(key, "profile"))
        q_string_replace(&datacenter->profile, value);
    else if (g_str_equal(section, "ha") && g_str_equal(key, "tolerance"))
        datacenter->tolerance_s = (int)g_ascii_strtoll(value, NULL, 10);
    else if (g_str_equal(section, "ha") && g_str_equal(key, "reboot_wait"))
        datacenter->reboot_wait_s = (int)g_ascii_strtoll(value, NULL, 10);
    else if (g_str_equal(section, "ha") && g_str_equal(key, "overcommit"))
        datacenter->holds_for_memory = !on;
    else if (g_str_equal(section, "fencing"))
        return fencing_parse(value, &datacenter->fencing);
    else if (!g_str_equal(section, "crs"))
        return false;
    else if (g_str_equal(key, "ha"))
        q_string_replace(&datacenter->mode, value);
    else if (g_str_equal(key, "ha-rebalance-on-start"))
        datacenter->rebalance_on_start = on;
    else if (g_str_equal(key, "ha-auto-rebalance"))
        datacenter->auto_rebalance = on;
    else if (g_str_equal(key, "ha-auto-rebalance-threshold"))
        datacenter->threshold = g_ascii_strtod(value, NULL);
    else if (g_str_equal(key, "ha-auto-rebalance-method"))
        q_string_replace(&datacenter->method, value);
    else if (g_str_equal(key, "ha-auto-rebalance-hold-duration"))
        datacenter->hold_rounds = (int)g_ascii_strtoll(value, NULL, 10);
    else if (g_str_equal(key, "ha-auto-rebalance-margin"))
        datacenter->margin = g_ascii_strtod(value, NULL);
    else
        return false;
    return true;
}

/* ------------------------------------------------------------------ commits */

static void
change_free(gpointer data)
{
    HaChange *change = data;

    g_free(change->sid);
    g_free(change->node);
    g_free(change->from);
    g_free(change->to);
    g_free(change->text);
    g_free(change->start_id);
    g_strfreev(change->considered);
    g_free(change);
}

HaCommit *
ha_commit_new(const char *lease, HaGeneration generation)
{
    HaCommit *commit = g_new0(HaCommit, 1);

    commit->lease = g_strdup(lease);
    commit->generation = generation;
    commit->changes = g_ptr_array_new_with_free_func(change_free);
    return commit;
}

HaChange *
ha_commit_add(HaCommit *commit, HaChangeKind kind, const char *sid)
{
    HaChange *change = g_new0(HaChange, 1);

    change->kind = kind;
    change->sid = g_strdup(sid);
    g_ptr_array_add(commit->changes, change);
    return change;
}

void
ha_commit_free(HaCommit *commit)
{
    if (commit == NULL)
        return;
    g_free(commit->lease);
    g_ptr_array_unref(commit->changes);
    g_free(commit);
}

void
ha_emit(HaEnv *env, HaEvent *event)
{
    env->emit(env, event);
    ha_event_free(event);
}

void
ha_assert_no_violation(const char *violation)
{
    if (violation != NULL)
        g_assertion_message(G_LOG_DOMAIN, __FILE__, __LINE__, G_STRFUNC, violation);
}
