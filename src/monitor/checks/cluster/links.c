#include "cluster/corosync_conf.h"
#include "monitor/checks/table.h"
#include "notify/planned_work.h"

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

    MONITOR_EACH_NODE (cluster, node) {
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
blame_nodes(Survey *survey, GPtrArray *down, const char *number)
{
    for (const MonitorNode *node; (node = most_affected(survey->cluster, down)) != nullptr;) {
        g_autoptr(GPtrArray) peers = g_ptr_array_new_null_terminated(1, nullptr, TRUE);

        for (guint i = 0; i < down->len;) {
            const MonitorLink *link = down->pdata[i];
            const char *peer = link->node == node ? link->peer->name : link->node->name;

            if (!touches(link, node)) {
                i++;
                continue;
            }
            if (!g_ptr_array_find(peers, peer, nullptr)) {
                g_ptr_array_add(peers, (char *)peer);
            }
            g_ptr_array_remove_index(down, i);
        }
        FOUND(survey, FINDING_LINK_DOWN, .node = node->name, .subject = number,
              .nodes = (const char *const *)peers->pdata);
    }
}

/* A member is reached over some link, so a report that shows none is from before its join or boot.
 */
static bool
is_outdated(const Survey *survey, const GArray *links, const MonitorLink *link)
{
    for (guint i = 0; i < links->len; i++) {
        const MonitorLink *other = &g_array_index(links, MonitorLink, i);

        if (other->up && other->node == link->node && other->peer == link->peer) {
            return false;
        }
    }
    return planned_work_is_starting(survey->cfs, link->peer->name)
           || planned_work_is_starting(survey->cfs, link->node->name);
}

static void
check_link(Survey *survey, const GArray *links, int number)
{
    g_autofree char *name = g_strdup_printf("%d", number);
    g_autoptr(GPtrArray) down = g_ptr_array_new();
    const MonitorNode *flapping = NULL;

    for (guint i = 0; i < links->len; i++) {
        const MonitorLink *link = &g_array_index(links, MonitorLink, i);

        if (link->link != number) {
            continue;
        }
        if (link->flapping && link->node != flapping) {
            flapping = link->node;
            FOUND(survey, FINDING_LINK_FLAPS, .node = flapping->name, .subject = name);
        }
        if (!link->up && link->peer->online && !is_outdated(survey, links, link)) {
            g_ptr_array_add(down, (gpointer)link);
        }
    }
    blame_nodes(survey, down, name);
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

void
check_links(Survey *survey)
{
    g_autoptr(GArray) links = monitor_links(survey->cluster);

    for (int number = 0; number < COROSYNC_LINKS; number++) {
        check_link(survey, links, number);
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        if (survey->cluster->nodes->len > 1 && !reports_online_peer(links, node)) {
            survey_unknown(survey, "link/%s/", node->name);
        }
    }
}
