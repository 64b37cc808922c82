#include "api/replication/cautions.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "monitor/checks/host.h"
#include "replication/state/files.h"
#include "replication/state/volumes.h"

/* @changed: (nullable): only these disks count */
static char *
discard_text(StorageSet *set, const ReplicationJob *job, const GuestConfig *config,
             GHashTable *changed)
{
    g_autoptr(GPtrArray) drives = replication_discarding_drives(set, config, job->vmid);
    g_autoptr(GString) keys = g_string_new(NULL);

    for (guint i = 0; i < drives->len; i++) {
        const char *key = ((const GuestDrive *)drives->pdata[i])->id;

        if (changed == NULL || g_hash_table_contains(changed, key)) {
            g_string_append_printf(keys, "%s%s", keys->len > 0 ? ", " : "", key);
        }
    }
    return keys->len == 0
               ? NULL
               : g_strdup_printf("%s: QEMU ignores the guest's discards while job '%s' is "
                                 "synchronous: plan for the full size on both nodes, or see "
                                 "'Discards' in the guide to synchronous replication "
                                 "(/usr/share/doc/quorate/guide/synchronous-replication.md)",
                                 keys->str, job->id);
}

/* The job's status reports what a target that is offline, or of an older release, cannot. */
static char *
durability_text(ApiCall *call, CfsClient *cfs, StorageSet *set, const ReplicationJob *job,
                const GuestConfig *config)
{
    g_autoptr(GPtrArray) volids = replication_needed_volumes(set, config, job->vmid, false);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    for (guint i = 0; g_hash_table_contains(online, job->target) && i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        g_autofree char *path = g_strdup_printf("/nodes/%s/storage/%.*s/durability", job->target,
                                                (int)strcspn(volid, ":"), volid);
        g_autoptr(JsonObject) parameters = q_json_with_string("volume", strchr(volid, ':') + 1);
        g_autoptr(JsonNode) response =
            api_as_node(call, job->target, API_GET, path, parameters, NULL);

        if (response == NULL || !JSON_NODE_HOLDS_OBJECT(response)) {
            return NULL;
        }
        const char *reason = q_json_string(json_node_get_object(response), "reason", NULL);
        if (reason != NULL) {
            return g_strdup_printf("writes on node '%s' are not durable: %s; if both nodes lose "
                                   "power, the replica lacks completed writes",
                                   job->target, reason);
        }
    }
    return NULL;
}

/* The target sends too, once the VM runs there. */
static char *
encryption_text(CfsClient *cfs, StorageSet *set, const ReplicationJob *job, const char *node,
                const GuestConfig *config)
{
    g_autoptr(GPtrArray) volids = replication_needed_volumes(set, config, job->vmid, false);
    char *text = NULL;

    for (guint i = 0; text == NULL && i < volids->len; i++) {
        g_autofree char *storage = g_strndup(volids->pdata[i], strcspn(volids->pdata[i], ":"));

        text = host_send_warning(cfs, node, storage);
        text = text != NULL ? text : host_send_warning(cfs, job->target, storage);
    }
    return text;
}

/* Terraform and Cluster API take a task that ends with WARNINGS for a failure. */
static void
report(ApiCall *call, const char *text)
{
    if (text != NULL && call->is_task) {
        api_log(call, "%s", text);
    } else if (text != NULL) {
        api_caution(call, text);
    }
}

void
api_sync_caution_job(ApiCall *call, const char *id)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, NULL) : NULL;
    const ReplicationJob *job = jobs != NULL ? replication_jobs_find(jobs, id) : NULL;
    g_autofree char *node = job != NULL ? guest_find_node(cfs, job->vmid, NULL) : NULL;
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, job->vmid, NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set == NULL) {
        return;
    }
    char *texts[] = { job->sync ? discard_text(set, job, file->config, NULL) : NULL,
                      job->sync ? durability_text(call, cfs, set, job, file->config) : NULL,
                      encryption_text(cfs, set, job, node, file->config) };
    g_autoptr(GString) all = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        if (texts[i] != NULL) {
            g_string_append_printf(all, "%s%s", all->len > 0 ? "\n" : "", texts[i]);
        }
        g_free(texts[i]);
    }
    report(call, all->len > 0 ? all->str : NULL);
}

void
api_sync_caution_disks(ApiCall *call, uint32_t vmid, const GuestConfig *config, GHashTable *changed)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GPtrArray) jobs = cfs != NULL ? replication_read_jobs(cfs, NULL) : NULL;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_autoptr(StorageSet) set =
            job->vmid == vmid && job->sync ? storage_set_read(cfs, NULL) : NULL;
        g_autofree char *text = set != NULL ? discard_text(set, job, config, changed) : NULL;

        report(call, text);
    }
}
