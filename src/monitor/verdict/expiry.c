#include "monitor/verdict/expiry.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "monitor/core/acceptances.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "view/samples.h"

/* (nullable) */
static const MonitorNode *
find_node(const MonitorCluster *cluster, const char *name)
{
    for (guint i = 0; name != NULL && i < cluster->nodes->len; i++) {
        if (strcmp(g_array_index(cluster->nodes, MonitorNode, i).name, name) == 0) {
            return &g_array_index(cluster->nodes, MonitorNode, i);
        }
    }
    return NULL;
}

/* Some findings are seen by one node only. So the node that took an acceptance watches it, and the
 * first online node takes over while that one is offline. */
static bool
is_watched_here(const MonitorCluster *cluster, JsonObject *entry)
{
    const MonitorNode *watcher = find_node(cluster, q_json_string(entry, "via", NULL));

    for (guint i = 0; (watcher == NULL || !watcher->online) && i < cluster->nodes->len; i++) {
        watcher = &g_array_index(cluster->nodes, MonitorNode, i);
    }
    return watcher != NULL && strcmp(watcher->name, cfs_client_node(cluster->cfs)) == 0;
}

static bool
all_are_online(const MonitorCluster *cluster)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        if (!g_array_index(cluster->nodes, MonitorNode, i).online) {
            return false;
        }
    }
    return true;
}

/* Only a running VM has findings about its restart. */
static bool
waits_for_start(const Doctor *doctor, JsonObject *entry)
{
    const char *kind = q_json_string(entry, "kind", "");
    bool is_of_any_vm = strcmp(kind, "single-node") == 0 && doctor->cluster->nodes->len == 1;

    if (strcmp(kind, "vm-unprotected") != 0 && strcmp(kind, "vm-stays-down") != 0) {
        return is_of_any_vm;
    }
    for (guint i = 0; i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];

        if (vm->vmid == q_json_int(entry, "vmid", 0)) {
            return strcmp(vm->status, "running") != 0;
        }
    }
    return false;
}

/* A node that has just booted publishes its conditions one by one, so a finding about a node has to
 * be absent for a while. @before and @now: ID -> the time since which it is absent */
static bool
has_ended(const Doctor *doctor, const char *id, JsonObject *entry, JsonObject *before,
          JsonObject *now)
{
    const char *name = q_json_string(entry, "node", NULL);
    const MonitorNode *node = find_node(doctor->cluster, name);

    if (name == NULL) {
        return all_are_online(doctor->cluster) && !waits_for_start(doctor, entry);
    }
    if (node != NULL && node->online
        && strcmp(q_json_string(entry, "kind", ""), "node-down") == 0) {
        return true;
    }
    if ((node != NULL && !node->online) || !is_watched_here(doctor->cluster, entry)) {
        return false;
    }
    int64_t since_ms = q_json_int(before, id, q_clock_mono_ms());
    json_object_set_int_member(now, id, since_ms);
    return q_clock_mono_ms() - since_ms >= VERDICT_EXPIRY_MS;
}

/* Returns: (transfer full): the entries of @acceptances whose finding has ended */
static JsonObject *
find_ended(const Doctor *doctor, JsonObject *verdict, JsonObject *acceptances)
{
    static GMutex lock;
    static JsonObject *absent;
    g_autoptr(GPtrArray) unused =
        acceptances_unused(acceptances, q_json_array(verdict, "findings"));
    JsonObject *ended = json_object_new(), *now = json_object_new();
    bool is_complete =
        q_json_int(verdict, "unknown", 0) == 0 && (!doctor->uses_ha || doctor->admission != NULL);

    g_mutex_lock(&lock);
    g_autoptr(JsonObject) before = absent != NULL ? absent : json_object_new();
    for (guint i = 0; is_complete && i < unused->len; i++) {
        JsonObject *entry = q_json_object(acceptances, unused->pdata[i]);

        if (has_ended(doctor, unused->pdata[i], entry, before, now)) {
            json_object_set_object_member(ended, unused->pdata[i], json_object_ref(entry));
        }
    }
    absent = now;
    g_mutex_unlock(&lock);
    return ended;
}

/* An entry that differs was accepted again meanwhile. */
static char *
remove_ended(const char *text, gpointer ended, GError **error)
{
    g_autoptr(JsonObject) acceptances = acceptances_parse(text, error);
    g_autoptr(GList) ids = json_object_get_members(ended);

    if (acceptances == NULL) {
        return NULL;
    }
    for (GList *id = ids; id != NULL; id = id->next) {
        JsonObject *entry = q_json_object(acceptances, id->data);

        if (entry != NULL && json_object_equal(entry, q_json_object(ended, id->data))) {
            json_object_remove_member(acceptances, id->data);
        }
    }
    return q_json_object_text(acceptances, Q_JSON_COMPACT);
}

void
verdict_expire(const Doctor *doctor, JsonObject *verdict, JsonObject *acceptances)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(JsonObject) ended = find_ended(doctor, verdict, acceptances);
    g_autoptr(GError) error = NULL;

    if (json_object_get_size(ended) > 0 && cfs_quorate(cfs, NULL)
        && !cfs_modify(cfs, ACCEPTANCES_PATH, remove_ended, ended, &error)) {
        q_debug("keeping obsolete acceptances until the next verdict: %s", error->message);
    }
}

bool
verdict_expiry_is_due(CfsClient *cfs)
{
    g_autofree char *text = cfs_read_or_empty(cfs, ACCEPTANCES_PATH, NULL, NULL);
    g_autoptr(JsonObject) acceptances = text != NULL ? acceptances_parse(text, NULL) : NULL;
    g_autoptr(GList) ids = acceptances != NULL ? json_object_get_members(acceptances) : NULL;
    g_autoptr(MonitorCluster) cluster = ids != NULL ? monitor_cluster_read(cfs, NULL) : NULL;

    for (GList *id = ids; cluster != NULL && id != NULL; id = id->next) {
        if (is_watched_here(cluster, q_json_object(acceptances, id->data))) {
            return true;
        }
    }
    return false;
}
