#include "ops/ha/release.h"
#include "ops/ha/node_down.h"

/* The LRM's status, which an offline node has too, lacks a field in those releases. */
bool
ha_node_is_outdated(CfsClient *cfs, const char *node)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) status = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;

    return status == NULL || !status->reports_shutdown;
}

bool
ha_check_master_release(CfsClient *cfs, const HaStatus *status, const char *request, GError **error)
{
    const char *master = status->master_node;

    return master == NULL || !node_down_is_online(cfs, master) || !ha_node_is_outdated(cfs, master)
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "cannot %s: the HA master on '%s' runs an older release. Upgrade that "
                          "node, or stop its quorate-crmd so that another node becomes the master",
                          request, master);
}
