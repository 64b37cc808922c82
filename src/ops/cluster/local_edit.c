#include "ops/cluster/local_edit.h"
#include <sys/stat.h>
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/maps.h"
#include "ops/cluster/tree.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/process.h"

enum {
    EDIT_GRACE_S = 120, /* the time to copy an edit to /etc/pve, or to the other hosts */
    RELOAD_MS = 30000,
};

static bool
is_recent(const char *path)
{
    struct stat file;

    return stat(path, &file) != 0 || ABS(q_clock_wall_s() - file.st_mtime) < EDIT_GRACE_S;
}

/* That proves that the cluster's file works. */
static bool
runs_on_another_node(const char *text, const char *node)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(GArray) members = corosync_conf_nodes(conf);
    g_autoptr(ClusterMaps) maps = cluster_maps_acquire();

    for (guint i = 0; i < members->len; i++) {
        const CorosyncNode *member = &g_array_index(members, CorosyncNode, i);

        if (!g_str_equal(member->name, node)
            && cluster_maps_member_version(maps, member->id) == corosync_conf_version(conf)) {
            return true;
        }
    }
    return false;
}

/* Returns: (transfer full) (nullable): the cluster's file, if it is to replace the host's */
static char *
find_replacement(CfsClient *cfs, const char *node)
{
    g_autofree char *present = q_file_read_or_empty(COROSYNC_CONF_FILE);
    g_autofree char *text = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, NULL);

    return text != NULL && corosync_text_version(present) > corosync_text_version(text)
                   && !corosync_file_is_committed(present) && !is_recent(COROSYNC_CONF_FILE)
                   && corosync_text_same_members(present, text) && runs_on_another_node(text, node)
               ? g_steal_pointer(&text)
               : NULL;
}

bool
local_edit_undo(CfsClient *cfs, const char *node, GError **error)
{
    const char *const reload[] = { "corosync-cfgtool", "-R", NULL };
    g_autofree char *unlocked = find_replacement(cfs, node);
    g_autoptr(QFileLock) lock = unlocked != NULL ? q_file_lock(PVECM_LOCK_FILE, 0, NULL) : NULL;
    g_autofree char *text = lock != NULL ? find_replacement(cfs, node) : NULL;

    return text == NULL
           || (corosync_file_install(COROSYNC_CONF_FILE, text, error)
               && q_run_ok(reload, &(QRunOptions){ .timeout_ms = RELOAD_MS }, NULL, error));
}
