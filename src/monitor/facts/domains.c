#include "monitor/facts/domains.h"
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/core/node_config.h"
#include "ha/core/insight/domain_loss.h"
#include "monitor/core/finding.h"
#include "ha/core/model/domains.h"
#include "needs/needs.h"
#include "replication/core/job.h"
#include "replication/state/files.h"
#include "storage/storage.h"

bool
monitor_has_domains(const MonitorCluster *cluster)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const char *node = g_array_index(cluster->nodes, MonitorNode, i).name;
        g_autofree char *path = g_strdup_printf("nodes/%s/config", node);
        g_autofree char *text = cfs_read_or_empty(cluster->cfs, path, NULL, NULL);
        g_autofree char *domain = node_config_domain(text);

        if (domain != NULL) {
            return true;
        }
    }
    return false;
}

static bool
is_to_run(const HaConfig *config)
{
    return !config->unmanaged && config->state == HA_REQUEST_STARTED && config->node != NULL;
}

/* ------------------------------------------------------------------ shared storage */

static JsonObject *
unlocated_storage(const char *id)
{
    JsonObject *finding = FINDING_NEW(FINDING_DOMAIN_STORAGE_UNKNOWN, .storage = id);

    json_object_set_array_member(finding, "vmids", json_array_new());
    return finding;
}

/* (transfer full): ID -> its statement */
static GHashTable *
shared_storages(CfsClient *cfs)
{
    GHashTable *shared =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);

        if (section != NULL && storage_section_is_shared(section)) {
            g_hash_table_insert(shared, g_strdup(ids->pdata[i]), unlocated_storage(ids->pdata[i]));
        }
    }
    return shared;
}

/* Stopped VMs are among the "vmids" too, so that a stop changes no finding of the verdict. */
JsonArray *
monitor_unlocated_storages(CfsClient *cfs, const HaWorld *world)
{
    g_autoptr(GHashTable) shared = shared_storages(cfs);
    g_autoptr(GHashTable) listed = g_hash_table_new(NULL, NULL);
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);
    JsonArray *statements = json_array_new();

    for (guint i = 0; configs[i] != NULL && g_hash_table_size(shared) > 0; i++) {
        uint32_t vmid = ha_sid_vmid(configs[i]->sid);
        g_autoptr(GuestFile) file = !configs[i]->unmanaged && configs[i]->node != NULL
                                        ? guest_file_read(cfs, configs[i]->node, vmid, NULL)
                                        : NULL;

        if (file == NULL) {
            continue;
        }
        g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
        g_autoptr(GPtrArray) ids = guest_needs_storages(needs, false);
        for (guint k = 0; k < ids->len; k++) {
            JsonObject *statement = g_hash_table_lookup(shared, ids->pdata[k]);

            if (statement == NULL) {
                continue;
            }
            json_array_add_int_element(q_json_array(statement, "vmids"), vmid);
            if (is_to_run(configs[i]) && g_hash_table_add(listed, statement)) {
                json_array_add_object_element(statements, json_object_ref(statement));
            }
        }
    }
    return statements;
}

/* ------------------------------------------------------------------ VMs outside the trials */

/* A job names its source as the target until the VM's new node has reversed it. */
static bool
leaves_domain(const HaWorld *world, const ReplicationJob *job, const char *node)
{
    const char *other = replication_job_peer(job, node);

    return !job->disabled && other != NULL && !ha_domain_is_shared(world, node, other);
}

static void
add_replicated_vms(const HaWorld *world, const GPtrArray *jobs, JsonObject *row)
{
    const char *label = q_json_string(row, "domain", "");
    g_autoptr(GHashTable) inside = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) outside = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_autofree char *sid = g_strdup_printf("vm:%u", job->vmid);
        const HaConfig *config = ha_world_config(world, sid);

        if (config != NULL && !is_to_run(config) && job->remove_job == NULL
            && g_strcmp0(ha_domain_of(world, config->node), label) == 0) {
            g_hash_table_add(leaves_domain(world, job, config->node) ? outside : inside,
                             config->sid);
        }
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(inside);
    for (guint i = 0; i < sids->len; i++) {
        if (!g_hash_table_contains(outside, sids->pdata[i])) {
            FINDING_ADD(q_json_array(row, "findings"), FINDING_DOMAIN_NO_COPY,
                        .vmid = ha_sid_vmid(sids->pdata[i]), .domain = label);
        }
    }
}

JsonObject *
monitor_domains(CfsClient *cfs, const HaWorld *world, const HaTiming *timing)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);
    JsonArray *rows = ha_domain_losses(world, timing);
    JsonObject *result = json_object_new();
    bool has_several = false;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (json_array_get_length(q_json_array(row, "nodes")) == g_hash_table_size(world->nodes)) {
            continue;
        }
        has_several = true;
        if (jobs != NULL) {
            add_replicated_vms(world, jobs, row);
        }
    }
    json_object_set_array_member(result, "domains", rows);
    json_object_set_array_member(result, "findings",
                                 has_several ? monitor_unlocated_storages(cfs, world)
                                             : json_array_new());
    return result;
}
