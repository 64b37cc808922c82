#include "ops/preflight/preflight.h"
#include <string.h>
#include "backup/core/selection.h"
#include "guest/config/file.h"
#include "guest/device/resources.h"
#include "ha/crm_socket.h"
#include "ha/outage_risks.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/ha/node_down.h"
#include "ops/preflight/files.h"
#include "ops/update/control.h"
#include "ops/update/evacuate.h"
#include "ops/update/plan.h"
#include "ops/vm/obstacles.h"
#include "preflight/node.h"
#include "replication/core/job.h"
#include "replication/jobs/schedule.h"
#include "replication/state/files.h"

/* ------------------------------------------------------------------ requests */

/* @node: (transfer full). Returns: (transfer full) */
static JsonNode *
deep_copy(JsonNode *node)
{
    g_autoptr(JsonNode) original = node;
    g_autofree char *text = q_json_text(original, Q_JSON_COMPACT);

    return q_json_parse(text, -1, NULL);
}

/* A file in /etc/pve need not be valid UTF-8, so it cannot pass through JSON text. */
static JsonObject *
copy_files(JsonObject *files)
{
    JsonObject *copy = json_object_new();
    g_autoptr(GList) paths = json_object_get_members(files);

    for (const GList *path = paths; path != NULL; path = path->next)
        json_object_set_string_member(copy, path->data, q_json_string(files, path->data, ""));
    return copy;
}

PreflightRequest *
preflight_request_copy(const PreflightRequest *request)
{
    PreflightRequest *copy = g_memdup2(request, sizeof *request);
    g_autoptr(JsonNode) plan =
        request->plan != NULL ? deep_copy(q_json_node_array(json_array_ref(request->plan))) : NULL;

    copy->node = g_strdup(request->node);
    copy->id = g_strdup(request->id);
    copy->nodes = g_strdupv(request->nodes);
    copy->plan = plan != NULL ? json_node_dup_array(plan) : NULL;
    copy->files = request->files != NULL ? copy_files(request->files) : NULL;
    return copy;
}

void
preflight_request_free(PreflightRequest *copy)
{
    g_free((char *)copy->node);
    g_free((char *)copy->id);
    g_strfreev(copy->nodes);
    g_clear_pointer(&copy->plan, json_array_unref);
    g_clear_pointer(&copy->files, json_object_unref);
    g_free(copy);
}

/* ------------------------------------------------------------------ actions on nodes */

static bool
run_evacuation(Ops *ops, const PreflightRequest *request, const Prediction *prediction,
               GError **error)
{
    g_autoptr(JsonArray) vms = evacuation_plan(ops, request->node, error);
    g_autoptr(GError) refusal = NULL;

    if (vms == NULL)
        return false;
    if (!evacuation_check_plan(vms, request->node, request->allow_shutdown, &refusal))
        FINDING_ADD(prediction->consequences, FINDING_WILL_BE_REFUSED, .reason = refusal->message);
    predict_evacuation(prediction,
                       &(PredictedEvacuation){ request->node, vms, request->allow_shutdown });
    return true;
}

static bool
run_update(Ops *ops, const PreflightRequest *request, const Prediction *prediction, GError **error)
{
    UpdateOptions options = { .nodes = request->nodes, .allow_shutdown = request->allow_shutdown };
    g_autoptr(JsonArray) plan =
        request->plan != NULL ? json_array_ref(request->plan) : update_plan(ops, &options, error);

    for (guint i = 0; plan != NULL && i < json_array_get_length(plan); i++) {
        JsonObject *step = json_array_get_object_element(plan, i);
        PredictedEvacuation evacuation = { q_json_string(step, "node", ""),
                                           q_json_array(step, "vms"), request->allow_shutdown,
                                           .reboots = !request->stays_up };

        if (json_object_has_member(step, "problem"))
            FINDING_ADD(prediction->consequences, FINDING_WILL_BE_REFUSED, .node = evacuation.node,
                        .reason = q_json_string(step, "problem", ""));
        predict_evacuation(prediction, &evacuation);
    }
    return plan != NULL;
}

/* @name: or an address. No other node keeps the configuration of the last member. */
static bool
run_leave(CfsClient *cfs, const Prediction *prediction, const char *name, GError **error)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, NULL);
    CorosyncNode node;

    if (conf == NULL || !corosync_conf_node(conf, name, &node))
        return true;
    if (g_hash_table_size(prediction->world->nodes) == 1)
        return preflight_discard_files(cfs, prediction->consequences, error);
    predict_leave(prediction, node.name);
    return true;
}

static bool
starts_at_boot(CfsClient *cfs, const char *node, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    const char *text = file != NULL ? guest_get(guest_config_main(file->config), "onboot") : NULL;
    bool onboot = false;

    return file == NULL || (text != NULL && q_parse_bool(text, &onboot) && onboot);
}

GHashTable *
preflight_outage_cache_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_array_unref);
}

const char *
preflight_why_killed(CfsClient *cfs, GHashTable *cache, const char *node, uint32_t vmid)
{
    if (!g_hash_table_contains(cache, node))
        g_hash_table_insert(cache, g_strdup(node), outage_risks_read(cfs, node));
    JsonArray *risks = g_hash_table_lookup(cache, node);
    for (guint i = 0; i < json_array_get_length(risks); i++) {
        JsonObject *risk = json_array_get_object_element(risks, i);

        if (q_json_int(risk, "vmid", 0) == vmid && q_json_bool(risk, "certain", false))
            return q_json_string(risk, "reason", NULL);
    }
    return NULL;
}

/* Adds what the CRM's snapshot does not have. */
static void
refine_stops(CfsClient *cfs, JsonArray *consequences)
{
    g_autoptr(GHashTable) risks = preflight_outage_cache_new();

    for (guint i = 0; i < json_array_get_length(consequences); i++) {
        JsonObject *one = json_array_get_object_element(consequences, i);
        const char *kind = q_json_string(one, "kind", ""), *node = q_json_string(one, "node", "");
        uint32_t vmid = (uint32_t)q_json_int(one, "vmid", 0);
        const char *why =
            strcmp(kind, "vm-suspended") == 0 ? preflight_why_killed(cfs, risks, node, vmid) : NULL;

        if (why != NULL) {
            json_object_set_string_member(one, "kind", "vm-killed");
            json_object_set_string_member(one, "reason", why);
        } else if (strcmp(kind, "vm-stops") == 0
                   && strcmp(q_json_string(one, "cause", ""), "not-ha") == 0
                   && !starts_at_boot(cfs, node, vmid)) {
            json_object_set_string_member(one, "kind", "vm-stays-off");
            json_object_remove_member(one, "reason");
        }
    }
}

/* The CRM's snapshot has the obstacles of HA VMs only, and not their pending changes. */
static void
add_failed_starts(CfsClient *cfs, const char *node, JsonArray *consequences)
{
    for (guint i = 0, count = json_array_get_length(consequences); i < count; i++) {
        JsonObject *one = json_array_get_object_element(consequences, i);
        const char *kind = q_json_string(one, "kind", "");
        uint32_t vmid = (uint32_t)q_json_int(one, "vmid", 0);
        g_autofree char *why =
            q_is_word_of("vm-stops vm-stays-off", kind) && json_object_has_member(one, "node")
                ? vm_why_no_restart(cfs, node, vmid)
                : NULL;

        if (why != NULL && strcmp(kind, "vm-stops") == 0)
            json_object_remove_member(one, "node");
        if (why != NULL)
            FINDING_ADD(consequences, FINDING_WILL_NOT_START, .vmid = vmid, .reason = why);
    }
}

static bool
is_migration(JsonObject *consequence)
{
    return strcmp(q_json_string(consequence, "kind", ""), "vm-migrates") == 0;
}

static bool
is_of_this_node(CfsClient *cfs, JsonObject *consequence)
{
    return strcmp(q_json_string(consequence, "node", ""), cfs_client_node(cfs)) == 0;
}

/* One search for all VMs spares one for each. */
static bool
any_disk_has_other_user(CfsClient *cfs, StorageSet *set, JsonArray *consequences)
{
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; i < json_array_get_length(consequences); i++) {
        JsonObject *one = json_array_get_object_element(consequences, i);
        uint32_t vmid = (uint32_t)q_json_int(one, "vmid", 0);

        if (is_migration(one) && is_of_this_node(cfs, one))
            g_array_append_val(vmids, vmid);
    }
    g_autofree char *why = vm_disk_of_other_user(cfs, set, (uint32_t *)vmids->data, vmids->len);
    return why != NULL;
}

/* @targets: name -> GuestNode, as far as they have been read. Returns: (transfer full) (nullable)
 */
static char *
why_no_migration(CfsClient *cfs, StorageSet *set, const HaWorld *world, GHashTable *targets,
                 JsonObject *migration, bool checks_users)
{
    uint32_t vmid = (uint32_t)q_json_int(migration, "vmid", 0);
    const char *target = q_json_string(migration, "target", NULL);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    const HaConfig *config = ha_world_config(world, sid);
    GuestReplica replica;

    if (config != NULL && config->corruption != NULL)
        return g_strdup(config->corruption);
    /* A VM without HA has obstacles only from disk faults. */
    if (config != NULL && config->unmanaged
        && ha_obstacles_at(config->obstacles, target)->migration != NULL)
        return g_strdup(ha_obstacles_at(config->obstacles, target)->migration);
    if (target != NULL && !g_hash_table_contains(targets, target))
        g_hash_table_insert(targets, g_strdup(target), guest_node_read(cfs, set, target, true));
    if (target != NULL && guest_node_replica(g_hash_table_lookup(targets, target), vmid, &replica)
        && replica.locked_by != NULL)
        return g_strdup_printf("%s has locked the replica on node '%s'", replica.locked_by, target);
    if (!is_of_this_node(cfs, migration))
        return NULL;
    char *why = vm_deleted_disk(cfs, set, vmid);
    return why == NULL && checks_users ? vm_disk_of_other_user(cfs, set, &vmid, 1) : why;
}

/* Adds what HA finds only when it tries. */
static void
refine_migrations(CfsClient *cfs, const HaWorld *world, JsonArray *consequences)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GHashTable) targets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_node_free);
    bool checks_users = set != NULL && any_disk_has_other_user(cfs, set, consequences);

    for (guint i = 0; set != NULL && i < json_array_get_length(consequences); i++) {
        JsonObject *one = json_array_get_object_element(consequences, i);
        g_autofree char *why = is_migration(one)
                                   ? why_no_migration(cfs, set, world, targets, one, checks_users)
                                   : NULL;

        if (why != NULL) {
            json_object_set_string_member(one, "kind", "vm-cannot-migrate");
            json_object_set_string_member(one, "reason", why);
            json_object_remove_member(one, "target");
        }
    }
}

/* Without the CRM, cfsd still knows the votes, and the VMs that are tied to a lease. */
static void
check_quorum_only(Ops *ops, const char *node, JsonArray *consequences)
{
    g_autoptr(GError) error = NULL;

    if (!cfs_quorate(ops->cfs, NULL) || node_down_check(ops, node, "stops", &error)
        || !g_error_matches(error, Q_ERROR, Q_ERROR_NO_QUORUM))
        return;
    g_autoptr(GPtrArray) runs = cfs_runs(ops->cfs, 0, NULL);
    FINDING_ADD(consequences, FINDING_WILL_LOSE_QUORUM, .node = node);
    for (guint i = 0; runs != NULL && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (!run->dead && run->guard.epoch != 0 && strcmp(run->node, node) != 0)
            FINDING_ADD(consequences, FINDING_WILL_BE_SUSPENDED, .vmid = run->vmid,
                        .node = run->node);
    }
}

static bool
predict_action(Ops *ops, const PreflightRequest *request, Prediction *prediction, GError **error)
{
    switch (request->action) {
    case PREFLIGHT_MAINTENANCE:
        if (request->all_vms)
            return run_evacuation(ops, request, prediction, error);
        predict_maintenance(prediction, request->node);
        return true;
    case PREFLIGHT_END_MAINTENANCE: {
        g_autoptr(JsonObject) evacuated = evacuation_record(ops->cfs, request->node, error);

        predict_maintenance_end(prediction, request->node, evacuated);
        return evacuated != NULL;
    }
    case PREFLIGHT_UPDATE:
        return run_update(ops, request, prediction, error);
    case PREFLIGHT_ADD_NODE:
        predict_join(prediction, request->node, (int)CLAMP(request->votes, 0, G_MAXINT16));
        return true;
    case PREFLIGHT_LEAVE:
        return run_leave(ops->cfs, prediction, request->node, error);
    default:
        predict_node_down(prediction, request->node, request->action == PREFLIGHT_REBOOT);
        refine_stops(ops->cfs, prediction->consequences);
        add_failed_starts(ops->cfs, request->node, prediction->consequences);
        return true;
    }
}

/* The last run of such a job, after its VM has stopped, would fail too. */
static void
disable_failing_jobs(CfsClient *cfs, const char *node, GPtrArray *jobs)
{
    g_autofree char *text = cfs_status_get(cfs, node, REPLICATION_JOBS_KEY, NULL);
    g_autoptr(JsonNode) list = text != NULL ? q_json_parse(text, -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(list);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        ReplicationJob *job = replication_jobs_find(jobs, q_json_string(row, "id", ""));

        if (job != NULL && q_json_int(row, "fail_count", 0) > 0)
            job->disabled = true;
    }
}

/* The next run of a job to such a node fails, even if the last one has succeeded. */
static void
disable_unreachable_jobs(CfsClient *cfs, GPtrArray *jobs)
{
    g_autoptr(StorageSet) set = jobs->len > 0 ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GHashTable) targets =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)guest_node_free);

    for (guint i = 0; set != NULL && i < jobs->len; i++) {
        ReplicationJob *job = jobs->pdata[i];

        if (!g_hash_table_contains(targets, job->target))
            g_hash_table_insert(targets, job->target, guest_node_read(cfs, set, job->target, true));
        if (guest_node_lacks(g_hash_table_lookup(targets, job->target), GUEST_REPLICATION_RESOURCE)
            != NULL)
            job->disabled = true;
    }
}

static bool
run_on_nodes(Ops *ops, const PreflightRequest *request, JsonArray *consequences, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(ops->cfs, error);
    HaTiming timing;
    g_autoptr(HaWorld) world = jobs != NULL ? crm_world_ask(&timing, error) : NULL;
    Prediction prediction = { world, &timing, jobs, consequences };
    bool stops_node = request->action == PREFLIGHT_REBOOT || request->action == PREFLIGHT_SHUTDOWN;

    if (world != NULL && stops_node) {
        disable_failing_jobs(ops->cfs, request->node, jobs);
        disable_unreachable_jobs(ops->cfs, jobs);
    }
    if (world == NULL) {
        if (stops_node)
            check_quorum_only(ops, request->node, consequences);
        return false;
    }
    predict_stale_facts(&prediction);
    bool is_known = predict_action(ops, request, &prediction, error);
    predict_unready_targets(&prediction);
    refine_migrations(ops->cfs, world, consequences);
    return is_known;
}

/* ------------------------------------------------------------------ changes of files */

static bool
has_ha_resources(CfsClient *cfs)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);

    return resources != NULL && q_section_config_sections(resources->config)->len > 0;
}

static bool
concerns_ha(CfsClient *cfs, JsonObject *files)
{
    g_autoptr(GList) paths = json_object_get_members(files);

    for (const GList *path = paths; path != NULL; path = path->next) {
        if (q_matches("((storage|replication|ha/.*)\\.cfg|.*/qemu-server/.*)", path->data))
            return has_ha_resources(cfs);
    }
    return false;
}

/* Without the CRM, the consequences for storages and jobs are still known. */
static bool
run_change(CfsClient *cfs, JsonObject *files, JsonArray *consequences, GError **error)
{
    g_autoptr(GError) no_crm = NULL;
    HaTiming timing;
    g_autoptr(HaWorld) world = concerns_ha(cfs, files) ? crm_world_ask(&timing, &no_crm) : NULL;
    Prediction prediction = { world, &timing, .consequences = consequences };

    if (world != NULL)
        predict_stale_facts(&prediction);
    return preflight_files(cfs, &prediction, files, error)
           && (no_crm == NULL || q_propagate_error(error, &no_crm));
}

static bool
run_removal(CfsClient *cfs, const char *path, const char *id, JsonArray *consequences,
            GError **error)
{
    g_autoptr(HaSections) sections = ha_sections_read(cfs, path, error);

    if (sections == NULL)
        return false;
    q_section_config_remove(sections->config, id);
    g_autofree char *text = q_section_config_text(sections->config);
    g_autoptr(JsonObject) files = q_json_with_string(path, text);
    return run_change(cfs, files, consequences, error);
}

static bool
run(Ops *ops, const PreflightRequest *request, JsonArray *consequences, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    if (cfs == NULL)
        return false;
    switch (request->action) {
    case PREFLIGHT_JOIN:
        return preflight_discard_files(cfs, consequences, error);
    case PREFLIGHT_ADD_NODE:
        return !has_ha_resources(cfs) || run_on_nodes(ops, request, consequences, error);
    case PREFLIGHT_REMOVE_STORAGE:
        return run_removal(cfs, "storage.cfg", request->id, consequences, error);
    case PREFLIGHT_REMOVE_REPLICATION: {
        g_autofree char *id = replication_id_parse(request->id, NULL, NULL);

        return id == NULL || run_removal(cfs, REPLICATION_CFG, id, consequences, error);
    }
    case PREFLIGHT_REMOVE_BACKUP:
        return run_removal(cfs, BACKUP_JOBS_FILE, request->id, consequences, error);
    case PREFLIGHT_CHANGE:
        return run_change(cfs, request->files, consequences, error);
    default:
        return run_on_nodes(ops, request, consequences, error);
    }
}

JsonArray *
preflight_run(Ops *ops, const PreflightRequest *request)
{
    JsonArray *consequences = json_array_new();
    g_autoptr(GError) error = NULL;

    if (!run(ops, request, consequences, &error))
        FINDING_ADD(consequences, FINDING_WILL_BE_UNKNOWN, .cause = "failed",
                    .reason = error->message);
    return consequences;
}
