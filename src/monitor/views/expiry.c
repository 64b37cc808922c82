#include "monitor/views/expiry.h"
#include <string.h>
#include "base/json_write.h"
#include "cfs/client/queries.h"
#include "monitor/core/acceptances.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "view/samples.h"

/* Some findings are seen by one node only. So the node that took an acceptance watches it, and the
 * first online node takes over while that one is offline. */
static bool
is_watched_here(const MonitorCluster *cluster, JsonObject *entry)
{
    const MonitorNode *watcher = monitor_node(cluster, q_json_string(entry, "via", NULL));

    for (guint i = 0; (watcher == NULL || !watcher->online) && i < cluster->nodes->len; i++) {
        watcher = &g_array_index(cluster->nodes, MonitorNode, i);
    }
    return watcher != NULL && strcmp(watcher->name, cfs_client_node(cluster->cfs)) == 0;
}

static bool
all_are_online(const MonitorCluster *cluster)
{
    MONITOR_EACH_NODE (cluster, node) {
        if (!node->online) {
            return false;
        }
    }
    return true;
}

static bool
waits_for_start(Survey *survey, JsonObject *entry)
{
    if (!finding_has_flag(entry, FINDING_NEEDS_RUN)) {
        return false;
    }
    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        if (vm->vmid == q_json_int(entry, "vmid", 0)) {
            return strcmp(vm->status, "running") != 0;
        }
    }
    return !json_object_has_member(entry, "vmid") && survey->cluster->nodes->len == 1;
}

/* A node that has just booted publishes its conditions one by one, so a finding about a node has to
 * be absent for a while. @before and @now: ID -> the time since which it is absent */
static bool
has_ended(Survey *survey, const char *id, JsonObject *entry, JsonObject *before, JsonObject *now)
{
    const char *name = q_json_string(entry, "node", NULL);
    const MonitorNode *node = monitor_node(survey->cluster, name);

    if (name == NULL) {
        return all_are_online(survey->cluster) && !waits_for_start(survey, entry);
    }
    if (node != NULL && node->online
        && strcmp(q_json_string(entry, "kind", ""), "node-down") == 0) {
        return true;
    }
    if ((node != NULL && !node->online) || !is_watched_here(survey->cluster, entry)) {
        return false;
    }
    int64_t since_ms = q_json_int(before, id, q_clock_mono_ms());
    json_object_set_int_member(now, id, since_ms);
    return q_clock_mono_ms() - since_ms >= VERDICT_EXPIRY_MS;
}

static void
remove_ended(Survey *survey, JsonObject *verdict, JsonObject *acceptances)
{
    static GMutex lock;
    static JsonObject *absent;
    g_autoptr(GPtrArray) unused =
        acceptances_unused(acceptances, q_json_array(verdict, "findings"));
    JsonObject *now = json_object_new();
    bool is_complete = q_json_int(verdict, "unknown", 0) == 0
                       && (!survey->uses_ha || survey_admission(survey) != NULL);

    g_mutex_lock(&lock);
    g_autoptr(JsonObject) before = absent != NULL ? absent : json_object_new();
    for (guint i = 0; is_complete && i < unused->len; i++) {
        JsonObject *entry = q_json_object(acceptances, unused->pdata[i]);

        if (has_ended(survey, unused->pdata[i], entry, before, now)) {
            json_object_remove_member(acceptances, unused->pdata[i]);
        }
    }
    absent = now;
    g_mutex_unlock(&lock);
}

typedef struct {
    const char *before;
    char *after;
} Change;

/* The next verdict repeats a change that an acceptance has overtaken. */
static char *
change_unless_overtaken(const char *text, gpointer data, GError **error)
{
    const Change *change = data;

    return g_strdup(g_str_equal(text, change->before) ? change->after : text);
}

void
verdict_expire(Survey *survey, JsonObject *verdict, const char *text, JsonObject *acceptances)
{
    g_autoptr(GError) error = NULL;

    remove_ended(survey, verdict, acceptances);
    g_autofree char *after = q_json_object_text(acceptances, Q_JSON_COMPACT);
    if (*text != '\0' && !g_str_equal(text, after) && cfs_quorate(survey->cfs, NULL)
        && !cfs_modify(survey->cfs, ACCEPTANCES_PATH, change_unless_overtaken,
                       &(Change){ text, after }, &error)) {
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
