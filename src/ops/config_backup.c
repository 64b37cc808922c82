#include "ops/config_backup.h"
#include <string.h>
#include "backup/config_archive.h"
#include "backup/config_job.h"
#include "backup/jobs.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/snapshot.h"
#include "ops/ha/files.h"
#include "ops/site/config.h"
#include "sys/clock.h"
#include "sys/version.h"

enum { PREVIOUS_WAIT_MS = 60000 };

static JsonNode *
fetch_host(Ops *ops, const char *node, bool online, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/host-files", node);
    g_autoptr(JsonObject) none = json_object_new();

    if (strcmp(node, ops->node) == 0) {
        return q_json_node_object(config_host_files());
    }
    if (!online) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "it is offline");
        return NULL;
    }
    return ops->host->call_node(ops->data, node, "GET", path, none, error);
}

static void
add_host(Ops *ops, GHashTable *files, const char *node, bool online)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) response = fetch_host(ops, node, online, &error);

    if (response == NULL || !JSON_NODE_HOLDS_OBJECT(response)) {
        ops_warn(ops, "the archive lacks the host settings of node '%s': %s", node,
                 error != NULL ? error->message : "invalid response");
        return;
    }
    g_autoptr(GList) names = json_object_get_members(json_node_get_object(response));
    for (const GList *name = names; name != NULL; name = name->next) {
        const char *encoded = q_json_string(json_node_get_object(response), name->data, NULL);
        gsize size;

        if (encoded == NULL) {
            ops_warn(ops, "the archive lacks /%s of node '%s': it is unreadable or too large",
                     (char *)name->data, node);
            continue;
        }
        guchar *data = g_base64_decode(encoded, &size);
        g_hash_table_insert(files, g_strconcat(CONFIG_ARCHIVE_HOSTS, node, "/", name->data, NULL),
                            g_bytes_new_take(data, size));
    }
}

bool
config_backup_write(Ops *ops, const char *path, guint *count, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GHashTable) online = NULL, files = config_archive_new();
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;
    g_autoptr(GHashTable) tree = nodes != NULL ? cfs_snapshot(cfs, NULL, error) : NULL;
    g_autoptr(JsonObject) manifest = q_json_with_int("time", q_clock_wall_s());
    GHashTableIter iter;
    gpointer name, content;

    if (tree == NULL) {
        return false;
    }
    /* After the snapshot, so that the version covers all its files. */
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, error);
    if (cluster == NULL) {
        return false;
    }
    if (!cfs_quorate(cfs, NULL)) {
        ops_warn(ops, "this node has no quorum, so its /etc/pve may be out of date");
    }
    json_object_set_string_member(manifest, "cluster", cfs_client_cluster(cfs));
    json_object_set_string_member(manifest, "node", ops->node);
    json_object_set_string_member(manifest, "version", q_version());
    json_object_set_int_member(manifest, "cluster-version", cluster->version);
    for (g_hash_table_iter_init(&iter, tree); g_hash_table_iter_next(&iter, &name, &content);) {
        g_hash_table_insert(files, g_strconcat(CONFIG_ARCHIVE_PVE, name, NULL),
                            g_bytes_ref(content));
    }
    for (guint i = 0; i < nodes->len; i++) {
        add_host(ops, files, nodes->pdata[i], g_hash_table_contains(online, nodes->pdata[i]));
    }
    if (count != NULL) {
        *count = g_hash_table_size(files);
    }
    return config_archive_write(path, files, manifest, error);
}

bool
config_backup(Ops *ops, const char *path, GError **error)
{
    guint count = 0;

    if (!config_backup_write(ops, path, &count, error)) {
        return false;
    }
    ops_log(
        ops,
        "Wrote %u files to '%s'. It contains the cluster's keys and passwords: keep it private.",
        count, path);
    return true;
}

static bool
write_and_prune(Ops *ops, const QSection *job, int64_t run_s, GError **error)
{
    g_autofree char *name = g_strconcat(q_section_id(job), " config", NULL);
    g_autoptr(QFileLock) lock = backup_job_lock(name, PREVIOUS_WAIT_MS, error);

    if (lock == NULL) {
        return q_prefix_error(error, "its previous task has not ended: ");
    }
    g_autofree char *path = config_job_path(ops->cfs, job, run_s, error);
    if (path != NULL && g_file_test(path, G_FILE_TEST_EXISTS)) {
        ops_log(ops, "'%s' is already written", path);
        return true;
    }
    return path != NULL && config_backup(ops, path, error)
           && config_job_prune(ops->cfs, job, path, error);
}

bool
config_backup_for_job(Ops *ops, const QSection *job, int64_t run_s, GError **error)
{
    g_autoptr(GError) cause = NULL, unsaved = NULL;

    if (ops_cfs(ops, error) == NULL) {
        return false;
    }
    if (q_section_get(job, BACKUP_CONFIG_DIR, NULL) != NULL) {
        write_and_prune(ops, job, run_s, &cause);
    }
    if (q_section_get(job, BACKUP_CONFIG_STORAGE, NULL) != NULL
        && !site_config_save_for_job(ops, job, run_s, &unsaved)) {
        if (cause != NULL) {
            ops_warn(ops, "%s", unsaved->message);
        } else {
            cause = g_steal_pointer(&unsaved);
        }
    }
    if (cause == NULL) {
        g_autoptr(GError) unrecorded = NULL;

        if (!backup_record_config_success(ops->cfs, run_s, &unrecorded)) {
            ops_warn(ops, "cannot record the time of this backup: %s", unrecorded->message);
        }
        return true;
    }
    config_job_report(ops->cfs, job, run_s, cause->message);
    return q_propagate_error(error, &cause);
}
