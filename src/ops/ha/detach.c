#include "ops/ha/detach.h"
#include <string.h>
#include <syslog.h>
#include "guest/core/pending.h"
#include "guest/core/volumes.h"
#include "guest/device/resources.h"
#include "guest/operation/write.h"
#include "ha/core/insight/explain.h"
#include "ha/core/placement/view.h"
#include "ha/crm_socket.h"
#include "ops/ha/files.h"
#include "sys/wait.h"

enum { DECISION_MS = 10000, DECISION_POLL_MS = 100 };

void
ha_detach_plan_free(HaDetachPlan *plan)
{
    if (plan != NULL) {
        guest_file_free(plan->file);
        g_free(plan->node);
        g_ptr_array_unref(plan->keys);
        g_ptr_array_unref(plan->kept);
        g_free(plan->text);
        g_free(plan);
    }
}

/* The node is online, and no rule excludes it. */
static bool
is_candidate(JsonObject *explanation, const char *node)
{
    JsonArray *verdicts = q_json_array(explanation, "nodes");

    for (guint i = 0; verdicts != NULL && i < json_array_get_length(verdicts); i++) {
        JsonObject *row = json_array_get_object_element(verdicts, i);

        if (strcmp(q_json_string(row, "node", ""), node) == 0) {
            return strcmp(q_json_string(row, "verdict", ""), ha_verdict_name(HA_VERDICT_REPLICA))
                   == 0;
        }
    }
    return false;
}

/* Returns: (nullable): a plan without file and text */
static HaDetachPlan *
plan_for(const GuestNeeds *needs, const GuestNode *node, const char *home, const GPtrArray *nodes)
{
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);
    g_autoptr(HaDetachPlan) plan = g_new0(HaDetachPlan, 1);
    guint disks = 0;

    guest_obstacles_relax(obstacles, needs, home, nodes);
    plan->node = g_strdup(node->name);
    plan->keys = g_ptr_array_new_with_free_func(g_free);
    plan->kept = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (!guest_obstacle_blocks(obstacle)) {
            continue;
        }
        if (!obstacle->is_disk || obstacle->is_lost) {
            return NULL;
        }
        g_ptr_array_add(plan->keys, g_strdup(obstacle->key));
        /* A volume on a storage that the node lacks would stop its replication jobs. */
        if (obstacle->kind == GUEST_OBSTACLE_REPLICA) {
            g_ptr_array_add(plan->kept, g_strdup(obstacle->key));
        }
        disks += !q_is_word_of("efidisk0 tpmstate0", obstacle->key);
    }
    return plan->keys->len > 0 && disks < guest_needs_disk_count(needs) ? g_steal_pointer(&plan)
                                                                        : NULL;
}

static char *
disks_text(const HaDetachPlan *plan)
{
    g_autoptr(GuestConfig) effective = guest_config_effective(plan->file->config);
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < plan->keys->len; i++) {
        const char *key = plan->keys->pdata[i];
        g_autofree char *volume = guest_volume_of(guest_config_main(effective), key);

        g_string_append_printf(text, "%s%s (%s)", i > 0 ? ", " : "", key, volume);
    }
    return g_string_free(text, FALSE);
}

HaDetachPlan *
ha_detach_plan(CfsClient *cfs, JsonObject *explanation)
{
    const char *sid = q_json_string(explanation, "sid", "");
    const char *home = q_json_string(explanation, "node", "");

    if (strcmp(q_json_string(explanation, "state", ""), ha_state_name(HA_STATE_RECOVERY)) != 0
        || json_object_has_member(explanation, "next")) {
        return NULL;
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, home, ha_sid_vmid(sid), NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    if (set == NULL) {
        return NULL;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GPtrArray) nodes = guest_nodes_read(cfs, set, NULL);
    g_autoptr(HaDetachPlan) best = NULL;
    int64_t best_time_s = 0;
    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];
        GuestReplica replica;
        int64_t time_s = guest_node_replica(node, file->vmid, &replica) ? replica.time_s : 0;
        g_autoptr(HaDetachPlan) plan =
            strcmp(node->name, home) != 0 && is_candidate(explanation, node->name)
                ? plan_for(needs, node, home, nodes)
                : NULL;

        if (plan != NULL
            && (best == NULL || plan->keys->len < best->keys->len
                || (plan->keys->len == best->keys->len && time_s > best_time_s))) {
            ha_detach_plan_free(best);
            best = g_steal_pointer(&plan);
            best_time_s = time_s;
        }
    }
    if (best != NULL) {
        best->file = g_steal_pointer(&file);
        best->text = disks_text(best);
    }
    return g_steal_pointer(&best);
}

static bool
apply(CfsClient *cfs, HaDetachPlan *plan, GError **error)
{
    GuestConfig *config = plan->file->config;
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    GuestChange change = { .vmid = plan->file->vmid, .freed = freed };

    for (guint i = 0; i < plan->keys->len; i++) {
        const char *key = plan->keys->pdata[i];

        guest_pending_apply_key(config, key, &change);
        if (g_ptr_array_find_with_equal_func(plan->kept, key, g_str_equal, NULL)) {
            guest_change_delete(config, key, false, &change);
        } else {
            guest_change_take(config, key);
        }
    }
    return guest_file_write(cfs, plan->file, error);
}

static HaDetachPlan *
plan_now(CfsClient *cfs, const char *sid)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    HaExplainFacts facts = { .node = cfs_client_node(cfs) };
    g_autoptr(JsonObject) explanation =
        world != NULL ? ha_explain(world, &timing, sid, &facts, NULL) : NULL;

    return explanation != NULL ? ha_detach_plan(cfs, explanation) : NULL;
}

/* Without its missing disks the VM is either recovered, or held for the age of its replica.
 * Returns: it is held */
static bool
wait_for_decision(CfsClient *cfs, const char *sid)
{
    QWait wait = q_wait_begin(DECISION_MS, DECISION_POLL_MS);

    do {
        g_autoptr(HaStatus) status = ha_status_read(cfs);
        const HaService *service = ha_status_service(status, sid);

        if (service == NULL || service->state != HA_STATE_RECOVERY
            || service->loss == HA_LOSS_HELD) {
            return service != NULL && service->state == HA_STATE_RECOVERY;
        }
    } while (q_wait_pause(&wait, NULL));
    return false;
}

bool
ha_accept_loss(CfsClient *cfs, const char *sid, const char *user, char **detached, GError **error)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    const HaService *service = ha_status_service(status, sid);
    g_autoptr(HaDetachPlan) plan =
        service != NULL && service->state == HA_STATE_RECOVERY ? plan_now(cfs, sid) : NULL;

    if (plan != NULL) {
        if (!apply(cfs, plan, error)) {
            return false;
        }
        *detached =
            g_strdup_printf("VM %u starts without %s: detached; the data stays on node '%s'",
                            plan->file->vmid, plan->text, plan->file->node);
        cfs_log(cfs, LOG_WARNING, "ha-manager", user, *detached);
        if (!wait_for_decision(cfs, sid)) {
            return true;
        }
    } else if (service == NULL || service->loss != HA_LOSS_HELD) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is not held for the age of its copy, nor for a disk that it can "
                           "do without; what it does: ha-manager explain %s",
                           sid, sid);
    }
    g_autofree char *line = g_strdup_printf("accept-loss %s", sid);
    return ha_queue_command(cfs, line, error);
}
