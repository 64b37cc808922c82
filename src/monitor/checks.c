#include "monitor/checks.h"
#include <inttypes.h>
#include <string.h>
#include "base/plural.h"
#include "cluster/corosync_conf.h"
#include "monitor/doctor_media.h"
#include "storage/config/state.h"
#include "storage/config/state_medium.h"

enum { STORAGE_LOST_MS = 30 * 1000, LINK_DOWN_MS = 30 * 1000, DAY_S = 24 * 3600 };

/* ------------------------------------------------------------------ storages */

static void
add_lost_storage(NotifyFindings *findings, const char *node, const char *id, const char *why,
                 MediumVerdict verdict)
{
    g_autofree char *key = g_strdup_printf("storage/%s/%s", node, id);
    g_autofree char *title = g_strdup_printf("Storage '%s' is offline on node '%s'", id, node);
    g_autofree char *end =
        g_strdup_printf("Storage '%s' is no longer offline on node '%s'", id, node);
    g_autofree char *body =
        g_strdup_printf("%s\n\nFor the current state, run on that node: pvesm status\n", why);
    NotifyEvent *event = notify_event_new("storage", node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "storage", id);
    if (medium_verdict_refuses(verdict)) {
        notify_event_set_field(event, MONITOR_MEDIUM_FIELD, medium_verdict_name(verdict));
    }
    notify_findings_add(findings, key, STORAGE_LOST_MS, 0, event, end);
}

bool
monitor_check_storages(const MonitorCluster *cluster, NotifyFindings *findings)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(JsonObject) states =
            node->online ? storage_states_read(cluster->cfs, node->name) : NULL;
        g_autoptr(GList) ids = states != NULL ? json_object_get_members(states) : NULL;
        g_autofree char *prefix = g_strdup_printf("storage/%s/", node->name);

        if (states == NULL) {
            notify_findings_unknown(findings, prefix);
        }
        for (GList *id = ids; id != NULL; id = id->next) {
            const char *state = q_json_string(q_json_object(states, id->data), "state", "");
            g_autofree char *key = g_strconcat(prefix, id->data, NULL);
            g_autoptr(GError) why = NULL;

            if (!storage_state_check(states, node->name, id->data, &why)) {
                add_lost_storage(findings, node->name, id->data, why->message,
                                 storage_state_medium(states, id->data));
            } else if (strcmp(state, "unknown") == 0) {
                notify_findings_unknown(findings, key); /* its monitor has just restarted */
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ links */

static void
add_bad_link(NotifyFindings *findings, const char *node, int link, const char *peers)
{
    g_autofree char *number = g_strdup_printf("%d", link);
    g_autofree char *key = g_strdup_printf("link/%s/%d", node, link);
    g_autofree char *title = g_strdup_printf("Corosync link %d of node '%s' is %s", link, node,
                                             peers != NULL ? "down" : "flapping");
    g_autofree char *end = g_strdup_printf("Corosync link %d of node '%s' works again", link, node);
    g_autofree char *body = g_strdup_printf(
        "%s%s%s.\nCheck its cable and switch port. For all links, run: pvesh get /cluster/links\n",
        title, peers != NULL ? ". It does not reach" : "", peers != NULL ? peers : "");
    NotifyEvent *event = notify_event_new("link", node, NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "link", number);
    notify_findings_add(findings, key, peers != NULL ? LINK_DOWN_MS : 0, 0, event, end);
}

static bool
touches(const MonitorLink *link, const MonitorNode *node)
{
    return link->node == node || link->peer == node;
}

/* Returns: (nullable): the node at the end of the most of @down */
static const MonitorNode *
most_affected(const MonitorCluster *cluster, const GPtrArray *down)
{
    const MonitorNode *worst = NULL;
    guint most = 0;

    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        guint count = 0;

        for (guint k = 0; k < down->len; k++) {
            count += touches(down->pdata[k], node);
        }
        if (count > most) {
            most = count;
            worst = node;
        }
    }
    return worst;
}

/* One pulled cable shows at both ends of all its node's connections; it is reported once. */
static void
blame_nodes(const MonitorCluster *cluster, GPtrArray *down, int number, NotifyFindings *findings)
{
    const MonitorNode *node;

    while ((node = most_affected(cluster, down)) != NULL) {
        g_autoptr(GString) peers = g_string_new(NULL);

        for (guint i = 0; i < down->len;) {
            const MonitorLink *link = down->pdata[i];
            g_autofree char *peer =
                g_strdup_printf(" '%s'", link->node == node ? link->peer->name : link->node->name);

            if (!touches(link, node)) {
                i++;
                continue;
            }
            if (strstr(peers->str, peer) == NULL) {
                g_string_append_printf(peers, "%s%s", peers->len > 0 ? "," : "", peer);
            }
            g_ptr_array_remove_index(down, i);
        }
        add_bad_link(findings, node->name, number, peers->str);
    }
}

static void
check_link(const MonitorCluster *cluster, const GArray *links, int number, NotifyFindings *findings)
{
    g_autoptr(GPtrArray) down = g_ptr_array_new();
    const MonitorNode *flapping = NULL;

    for (guint i = 0; i < links->len; i++) {
        const MonitorLink *link = &g_array_index(links, MonitorLink, i);

        if (link->link != number) {
            continue;
        }
        if (link->flapping && link->node != flapping) {
            flapping = link->node;
            add_bad_link(findings, flapping->name, number, NULL);
        }
        if (!link->up && link->peer->online) {
            g_ptr_array_add(down, (gpointer)link);
        }
    }
    blame_nodes(cluster, down, number, findings);
}

static bool
reports_online_peer(const GArray *links, const MonitorNode *node)
{
    for (guint i = 0; i < links->len; i++) {
        const MonitorLink *link = &g_array_index(links, MonitorLink, i);

        if (link->node == node && link->peer->online) {
            return true;
        }
    }
    return false;
}

bool
monitor_check_links(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GArray) links = monitor_links(cluster);

    for (int number = 0; number < COROSYNC_LINKS; number++) {
        check_link(cluster, links, number, findings);
    }
    for (guint i = 0; cluster->nodes->len > 1 && i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autofree char *prefix = g_strdup_printf("link/%s/", node->name);

        if (!reports_online_peer(links, node)) {
            notify_findings_unknown(findings, prefix);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ replicas */

static void
add_old_replica(NotifyFindings *findings, const MonitorJob *job, int64_t age_s, const char *key)
{
    g_autofree char *vmid = g_strdup_printf("%u", job->vmid);
    g_autofree char *title = g_strdup_printf("The newest replica of VM %s is too old", vmid);
    g_autofree char *end = g_strdup_printf("The replica of VM %s is no longer too old", vmid);
    g_autofree char *body = g_strdup_printf(
        "The newest replica of VM %s, on node '%s', is %" PRId64 " s old; its max-loss is %" PRId64
        " s.\nHA does not recover a VM from such a replica without confirmation.\n\n"
        "For the state of job %s, run on the VM's node: pvesr status\n",
        vmid, job->target, age_s, job->max_loss_s, job->id);
    NotifyEvent *event =
        notify_event_new("replica-age", job->source != NULL ? job->source : job->target,
                         NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_event_set_field(event, "job-id", job->id);
    notify_findings_add(findings, key, 0, 0, event, end);
}

/* Operations on a VM leave sync for some seconds. */
static void
add_out_of_sync(NotifyFindings *findings, const MonitorJob *job)
{
    enum { DELAY_MS = 60000 };
    g_autofree char *vmid = g_strdup_printf("%u", job->vmid);
    g_autofree char *key = g_strdup_printf("replica/%s/sync", vmid);
    g_autofree char *title = g_strdup_printf("The replica of VM %s is not in sync", vmid);
    g_autofree char *end =
        g_strdup_printf("The replica of VM %s is in sync, or no longer synchronous", vmid);
    g_autofree char *body =
        g_strdup_printf("The synchronous replica of VM %s, on node '%s', is not in sync: %s\n"
                        "A failover would lose writes.\n\n"
                        "For the state of job %s, run on the VM's node: pvesr status\n",
                        vmid, job->target, job->sync_reason, job->id);
    NotifyEvent *event =
        notify_event_new("replica-sync", job->source != NULL ? job->source : job->target,
                         NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_event_set_field(event, "job-id", job->id);
    notify_findings_add(findings, key, DELAY_MS, 0, event, end);
}

bool
monitor_check_replicas(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GPtrArray) jobs = monitor_jobs(cluster, NULL);

    for (guint i = 0; jobs != NULL && i < jobs->len;) {
        const MonitorJob *newest = jobs->pdata[i];
        g_autofree char *key = g_strdup_printf("replica/%u/", newest->vmid);

        for (; i < jobs->len && ((MonitorJob *)jobs->pdata[i])->vmid == newest->vmid; i++) {
            const MonitorJob *job = jobs->pdata[i];

            newest = job->replica_s > newest->replica_s ? job : newest;
            if (job->sync && !job->in_sync) {
                add_out_of_sync(findings, job);
            }
        }
        int64_t age_s = cluster->now_s - newest->replica_s;
        if (newest->replica_s == 0) {
            notify_findings_unknown(findings, key);
        } else if (newest->max_loss_s > 0 && age_s > newest->max_loss_s) {
            add_old_replica(findings, newest, age_s, key);
        }
    }
    return jobs != NULL;
}

/* ------------------------------------------------------------------ certificates */

static const char *
renewal_of(const MonitorCertificate *certificate)
{
    return strcmp(certificate->filename, MONITOR_CUSTOM_CERTIFICATE) == 0
               ? MONITOR_CUSTOM_CERTIFICATE_REMEDY
               : "Renew it with: pvecm updatecerts --force";
}

static void
check_certificate(const MonitorCluster *cluster, const MonitorCertificate *certificate,
                  NotifyFindings *findings)
{
    int64_t left_s = certificate->expires_s - cluster->now_s;
    int stage = (left_s <= 30L * DAY_S) + (left_s <= 7L * DAY_S) + (left_s <= DAY_S);

    if (stage == 0) {
        return;
    }
    const char *node = certificate->node;
    int64_t days = (left_s + DAY_S - 1) / DAY_S;
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(certificate->expires_s);
    g_autofree char *date = time != NULL ? g_date_time_format(time, "%F %T %Z") : g_strdup("?");
    g_autofree char *key =
        g_strdup_printf("certificate/%s/%s", node != NULL ? node : "", certificate->filename);
    g_autofree char *name =
        node != NULL ? g_strdup_printf("Certificate %s of node '%s'", certificate->filename, node)
                     : g_strdup_printf("Certificate %s of the cluster", certificate->filename);
    g_autofree char *title = left_s <= 0 ? g_strdup_printf("%s has expired", name)
                                         : g_strdup_printf("%s expires within %" PRId64 " %s", name,
                                                           days, q_plural(days, "day", "days"));
    g_autofree char *end = g_strdup_printf("%s was replaced or removed", name);
    g_autofree char *body =
        g_strdup_printf("%s is valid until %s.\n%s\n", name, date, renewal_of(certificate));
    NotifyEvent *event =
        notify_event_new("certificate", node != NULL ? node : cfs_client_node(cluster->cfs),
                         stage > 1 ? NOTIFY_ERROR : NOTIFY_WARNING, title, body);
    notify_event_set_field(event, "filename", certificate->filename);
    notify_findings_add(findings, key, 0, stage, event, end);
}

bool
monitor_check_certificates(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GArray) certificates = monitor_certificates(cluster);

    for (guint i = 0; certificates != NULL && i < certificates->len; i++) {
        check_certificate(cluster, &g_array_index(certificates, MonitorCertificate, i), findings);
    }
    return certificates != NULL;
}
