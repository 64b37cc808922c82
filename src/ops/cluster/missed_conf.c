#include "ops/cluster/missed_conf.h"
#include <string.h>
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"

enum { CONF_MAX_BYTES = 1024 * 1024 };

static bool
is_newer(const char *text, const char *present)
{
    g_autoptr(CorosyncConf) offered = corosync_conf_parse(text, NULL);
    g_autoptr(CorosyncConf) own = corosync_conf_parse(present, NULL);

    return offered != NULL && own != NULL
           && corosync_conf_version(offered) > corosync_conf_version(own);
}

bool
cluster_install_missed_conf(CfsClient *cfs, const char *node, const char *text, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL);
    g_autofree char *present =
        lock != NULL ? q_file_read(COROSYNC_CONF_FILE, CONF_MAX_BYTES, NULL, NULL) : NULL;

    /* A join or leave is under way, or cfsd has the file by now. */
    if (present == NULL || !is_newer(text, present) || cfs_quorate(cfs, NULL)) {
        return true;
    }
    if (!corosync_conf_check_missed(present, text, node, error)
        || !q_file_write_atomic(COROSYNC_CONF_FILE, text, strlen(text), 0644, error)) {
        return false;
    }
    q_notice(
        "corosync.conf changed while this node was offline: restarting Corosync with the new file");
    return q_service_restart(COROSYNC_SERVICE, error);
}
