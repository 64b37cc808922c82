#include "monitor/facts/facts.h"
#include <string.h>
#include "base/property_string.h"
#include "cluster/corosync_conf.h"
#include "cluster/link_report.h"
#include "cluster/pki.h"
#include "ha/core/model/copies.h"
#include "notify/store.h"
#include "replication/core/plan.h"
#include "replication/state/files.h"
#include "replication/jobs/job_status.h"
#include "replication/jobs/schedule.h"
#include "replication/replica/status.h"
#include "replication/state/sync_record.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"

MonitorCluster *
monitor_cluster_read(CfsClient *cfs, GError **error)
{
    JsonObject *members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);

    if (members == NULL) {
        return NULL;
    }
    JsonObject *list = q_json_object(members, "nodelist");
    g_autoptr(GList) names =
        list != NULL ? g_list_sort(json_object_get_members(list), (GCompareFunc)strcmp) : NULL;
    MonitorCluster *cluster = g_new0(MonitorCluster, 1);
    *cluster = (MonitorCluster){ .cfs = cfs,
                                 .members = members,
                                 .cluster = q_json_object(members, "cluster"),
                                 .nodes = g_array_new(FALSE, FALSE, sizeof(MonitorNode)),
                                 .now_s = q_clock_wall_s() };
    for (GList *name = names; name != NULL; name = name->next) {
        JsonObject *member = q_json_object(list, name->data);
        MonitorNode node = { name->data, (uint32_t)q_json_int(member, "id", 0),
                             q_json_bool(member, "online", false) };

        g_array_append_val(cluster->nodes, node);
    }
    if (names == NULL) {
        MonitorNode self = { cfs_client_node(cfs), 0, true };
        g_array_append_val(cluster->nodes, self);
    }
    return cluster;
}

void
monitor_cluster_free(MonitorCluster *cluster)
{
    if (cluster != NULL) {
        json_object_unref(cluster->members);
        g_array_unref(cluster->nodes);
        g_free(cluster);
    }
}

const MonitorNode *
monitor_node(const MonitorCluster *cluster, const char *name)
{
    MONITOR_EACH_NODE (cluster, node) {
        if (g_strcmp0(node->name, name) == 0) {
            return node;
        }
    }
    return nullptr;
}

bool
monitor_is_online(const MonitorCluster *cluster, const char *name)
{
    const MonitorNode *node = monitor_node(cluster, name);

    return node != nullptr && node->online;
}

bool
monitor_is_quorate(const MonitorCluster *cluster)
{
    return cluster->cluster == nullptr || q_json_bool(cluster->cluster, "quorate", false);
}

JsonNode *
monitor_status(const MonitorCluster *cluster, const char *node, const char *key)
{
    g_autofree char *text = cfs_status_get(cluster->cfs, node, key, NULL);

    return text != NULL ? q_json_parse(text, -1, NULL) : NULL;
}

int64_t
monitor_report_age_ms(const MonitorCluster *cluster, const char *node, const char *key)
{
    constexpr int WAIT_MS = 2000;
    JsonObject *arguments = q_json_with_string("node", node);

    json_object_set_string_member(arguments, "key", key);
    g_autoptr(JsonObject) response =
        cfs_client_call(cluster->cfs, "status.get", arguments, WAIT_MS, nullptr);
    return response != nullptr ? q_json_int(response, "age_ms", 0) : -1;
}

/* ------------------------------------------------------------------ links */

static void
add_links(GArray *links, const MonitorCluster *cluster, const CorosyncConf *conf,
          const MonitorNode *node)
{
    g_autofree char *text = cfs_status_get(cluster->cfs, node->name, LINK_REPORT_KEY, NULL);
    g_autoptr(JsonObject) report = link_report_parse(text, cluster->now_s);
    CorosyncNode own;

    if (report == NULL || !corosync_conf_node(conf, node->name, &own)) {
        return;
    }
    for (int number = 0; number < COROSYNC_LINKS; number++) {
        for (guint i = 0; own.addr[number] != NULL && i < cluster->nodes->len; i++) {
            const MonitorNode *peer = &g_array_index(cluster->nodes, MonitorNode, i);
            LinkState state = link_report_link(report, peer->id, number);
            MonitorLink link = { node, peer, number, state == LINK_UP,
                                 link_report_flaps(report, number) };

            if (peer != node && state != LINK_UNKNOWN) {
                g_array_append_val(links, link);
            }
        }
    }
}

GArray *
monitor_links(const MonitorCluster *cluster)
{
    GArray *links = g_array_new(FALSE, FALSE, sizeof(MonitorLink));
    g_autofree char *text = cfs_read(cluster->cfs, "corosync.conf", NULL, NULL, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;

    for (guint i = 0; conf != NULL && i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (node->online) {
            add_links(links, cluster, conf, node);
        }
    }
    return links;
}

/* ------------------------------------------------------------------ certificates */

static bool
add_certificate(GArray *certificates, CfsClient *cfs, const char *node, const char *filename)
{
    g_autofree char *path =
        node != NULL ? g_strdup_printf("nodes/%s/%s", node, filename) : g_strdup(filename);
    g_autofree char *pem = notify_store_read(cfs, path, NULL, NULL);
    g_autoptr(PkiInfo) info = pem != NULL && *pem != '\0' ? pki_info(pem, NULL) : NULL;

    if (info != NULL) {
        MonitorCertificate certificate = { node, filename, info->until_s };
        g_array_append_val(certificates, certificate);
    }
    return pem != NULL;
}

GArray *
monitor_certificates(const MonitorCluster *cluster)
{
    g_autoptr(GArray) certificates = g_array_new(FALSE, FALSE, sizeof(MonitorCertificate));
    bool read = add_certificate(certificates, cluster->cfs, NULL, "pve-root-ca.pem");

    for (guint i = 0; read && i < cluster->nodes->len; i++) {
        const char *node = g_array_index(cluster->nodes, MonitorNode, i).name;

        read = add_certificate(certificates, cluster->cfs, node, "pve-ssl.pem")
               && add_certificate(certificates, cluster->cfs, node, "pveproxy-ssl.pem");
    }
    return read ? g_steal_pointer(&certificates) : NULL;
}

/* ------------------------------------------------------------------ replication */

static void
job_free(gpointer data)
{
    MonitorJob *job = data;

    g_free(job->id);
    g_free(job->target);
    g_free(job->sync_reason);
    g_free(job->problem);
    g_free(job->damage);
    g_free(job->not_durable);
    g_free(job->source);
    g_free(job);
}

static JsonObject *
member_of(JsonNode *node, const char *name)
{
    return node != NULL && JSON_NODE_HOLDS_OBJECT(node)
               ? q_json_object(json_node_get_object(node), name)
               : NULL;
}

static void
take_times(MonitorJob *job, JsonNode *times)
{
    JsonArray *pair = times != NULL && JSON_NODE_HOLDS_OBJECT(times)
                          ? q_json_array(json_node_get_object(times), job->id)
                          : NULL;

    if (pair != NULL && json_array_get_length(pair) >= 2) {
        job->duration_ms = job->last_try_s > 0 ? q_json_int_at(pair, 0) : -1;
        job->next_sync_s = q_json_int_at(pair, 1);
    }
}

/* After a failover, the offline node still lists its jobs; an online node's word comes first. */
static void
take_sources(const MonitorCluster *cluster, const MonitorNode *node, GHashTable *by_id)
{
    g_autoptr(JsonNode) list = monitor_status(cluster, node->name, REPLICATION_JOBS_KEY);
    g_autoptr(JsonNode) times = monitor_status(cluster, node->name, REPLICATION_TIMES_KEY);
    JsonArray *rows =
        list != NULL && JSON_NODE_HOLDS_ARRAY(list) ? json_node_get_array(list) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        MonitorJob *job = g_hash_table_lookup(by_id, q_json_string(row, "id", ""));

        if (job == NULL || (job->source != NULL && !node->online)) {
            continue;
        }
        g_free(job->source);
        job->source = g_strdup(node->name);
        job->last_sync_s = q_json_int(row, "last_sync", 0);
        job->last_try_s = q_json_int(row, "last_try", 0);
        job->fail_count = q_json_int(row, "fail_count", 0);
        take_times(job, node->online ? times : NULL);
    }
}

static void
take_replicas(const MonitorCluster *cluster, const MonitorNode *node, GPtrArray *jobs)
{
    g_autoptr(JsonNode) replicas = monitor_status(cluster, node->name, REPLICATION_STATUS_KEY);

    for (guint i = 0; i < jobs->len; i++) {
        MonitorJob *job = jobs->pdata[i];
        char vmid[16];

        if (strcmp(job->target, node->name) != 0) {
            continue;
        }
        g_snprintf(vmid, sizeof vmid, "%u", job->vmid);
        JsonObject *row = member_of(replicas, vmid);
        if (row != NULL) {
            job->replica_s = q_json_int(row, "time", q_json_int(row, "partial_time", 0));
        }
    }
}

/* As HA counts it: the VM's own max-loss, else what its rarest schedule allows. */
static int64_t
max_loss_of(const QSectionConfig *resources, uint32_t vmid, int64_t automatic_s)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    const QSection *section = q_section_config_find(resources, id);
    int64_t max_loss_s = HA_LOSS_AUTO;

    if (section != NULL
        && !ha_loss_parse(q_section_get(section, "max-loss", "auto"), &max_loss_s)) {
        max_loss_s = HA_LOSS_AUTO;
    }
    return max_loss_s == HA_LOSS_AUTO ? automatic_s : MAX(max_loss_s, 0);
}

/* @configured: (element-type ReplicationJob): in the order of @jobs */
static bool
set_max_loss(const MonitorCluster *cluster, GPtrArray *jobs, const GPtrArray *configured,
             GError **error)
{
    g_autofree char *text = notify_store_read(cluster->cfs, "ha/resources.cfg", NULL, error);
    g_autoptr(QSectionConfig) resources = q_section_config_parse(text);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();

    for (guint first = 0, end = 0; first < jobs->len; first = end) {
        uint32_t vmid = ((MonitorJob *)jobs->pdata[first])->vmid;
        int64_t automatic_s = 0;

        for (; end < jobs->len && ((MonitorJob *)jobs->pdata[end])->vmid == vmid; end++) {
            MonitorJob *job = jobs->pdata[end];
            const char *schedule = ((const ReplicationJob *)configured->pdata[end])->schedule;

            /* The target may be offline, or may not reach its storage; its replica ages anyway. */
            job->replica_s = job->replica_s > 0 ? job->replica_s : job->last_sync_s;
            int64_t allowed_s =
                job->replica_s > 0 ? replication_max_loss_s(schedule, job->replica_s, zone) : 0;
            job->late_s = allowed_s;
            automatic_s = MAX(automatic_s, allowed_s);
        }
        for (guint i = first; i < end; i++) {
            MonitorJob *job = jobs->pdata[i];

            job->max_loss_s = max_loss_of(resources, vmid, automatic_s);
            job->has_own_max_loss = max_loss_of(resources, vmid, 0) > 0;
        }
    }
    return text != NULL;
}

static bool
take_health(const MonitorCluster *cluster, GPtrArray *jobs, const GPtrArray *configured,
            GError **error)
{
    g_autoptr(JobStatusReader) reader = job_status_reader_new(cluster->cfs, error);

    for (guint i = 0; reader != NULL && i < jobs->len; i++) {
        MonitorJob *job = jobs->pdata[i];
        const ReplicationJob *settings = configured->pdata[i];
        ReplicationState state = { .last_sync_s = job->last_sync_s,
                                   .duration_s = (double)job->duration_ms / 1000 };
        g_autoptr(JsonObject) row = json_object_new();

        job_status_put(reader, settings, &state, row);
        job->enabled = !settings->disabled && settings->remove_job == NULL;
        job->disabled = settings->disabled && settings->remove_job == NULL;
        job->problem = g_strdup(q_json_string(row, "replica-problem", NULL));
        g_autoptr(Verification) verification = verify_record_read(cluster->cfs, settings, NULL);
        job->damage = verification != NULL ? verification_remedy(verification, settings) : NULL;
        if (verification != nullptr
            && q_is_word_of("ok repaired", verification_state(verification) ?: "-")) {
            job->verified_s = verification->started_s;
        }
        job->has_verify_schedule = settings->verify_schedule != nullptr;
        job->sync = sync_job_is_active(settings);
        job->in_sync = q_json_bool(row, "in-sync", false);
        job->sync_reason = g_strdup(q_json_string(row, "sync-reason", NULL));
        job->not_durable = g_strdup(q_json_string(row, "not-durable", NULL));
        job->replica_s = job->in_sync ? cluster->now_s : job->replica_s;
    }
    return reader != NULL;
}

GPtrArray *
monitor_jobs(const MonitorCluster *cluster, GError **error)
{
    g_autoptr(GPtrArray) configured = replication_read_jobs(cluster->cfs, error);
    g_autoptr(GPtrArray) jobs = g_ptr_array_new_with_free_func(job_free);
    g_autoptr(GHashTable) by_id = g_hash_table_new(g_str_hash, g_str_equal);

    if (configured == NULL || configured->len == 0) {
        return configured != NULL ? g_steal_pointer(&jobs) : NULL;
    }
    for (guint i = 0; i < configured->len; i++) {
        const ReplicationJob *from = configured->pdata[i];
        MonitorJob *job = g_new0(MonitorJob, 1);

        *job = (MonitorJob){ .id = g_strdup(from->id),
                             .target = g_strdup(from->target),
                             .vmid = from->vmid,
                             .duration_ms = -1 };
        g_ptr_array_add(jobs, job);
        g_hash_table_insert(by_id, job->id, job);
    }
    for (guint i = 0; i < cluster->nodes->len; i++) {
        take_sources(cluster, &g_array_index(cluster->nodes, MonitorNode, i), by_id);
        take_replicas(cluster, &g_array_index(cluster->nodes, MonitorNode, i), jobs);
    }
    return take_health(cluster, jobs, configured, error)
                   && set_max_loss(cluster, jobs, configured, error)
               ? g_steal_pointer(&jobs)
               : NULL;
}
