#include "ops/cluster/local_edit.h"
#include <string.h>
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
#include "sys/wait.h"

enum {
    EDIT_GRACE_S = 120, /* the time to copy an edit to /etc/pve, or to the other hosts */
    RELOAD_MS = 30000,
    RELOAD_PAUSE_MS = 100,
};

static bool
is_recent(const char *path)
{
    struct stat file;

    return stat(path, &file) != 0 || ABS(q_clock_wall_s() - file.st_mtime) < EDIT_GRACE_S;
}

/* That proves that the cluster's file works. A node that the edit keeps out is in the ring for a
 * moment each time that it tries. */
static bool
works_on_another_node(const char *text, const char *node)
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

/* An edit of the nodes or their addresses may be a repair. A difference that comes from a later
 * change of the cluster's file is none. */
static bool
may_be_repair(const char *edit, const char *text)
{
    return !corosync_text_same_members(edit, text) && !corosync_file_has_committed_members(edit);
}

/* Returns: (transfer full) (nullable): the cluster's file, if it is to replace the host's */
static char *
find_replacement(CfsClient *cfs, const char *node)
{
    g_autofree char *present = q_file_read_or_empty(COROSYNC_CONF_FILE);
    g_autofree char *text = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, NULL);

    return text != NULL && corosync_text_version(present) > corosync_text_version(text)
                   && !corosync_file_is_committed(present) && !is_recent(COROSYNC_CONF_FILE)
                   && !may_be_repair(present, text) && works_on_another_node(text, node)
               ? g_steal_pointer(&text)
               : NULL;
}

/* Corosync refuses a reload while its membership changes, and a node that is kept out changes it
 * every few seconds. */
static bool
reload(GError **error)
{
    const char *const argv[] = { "corosync-cfgtool", "-R", NULL };
    QWait wait = q_wait_begin(RELOAD_MS, RELOAD_PAUSE_MS);
    g_autoptr(GError) why = NULL;

    do {
        g_clear_error(&why);
        if (q_run_ok(argv, &(QRunOptions){ .timeout_ms = RELOAD_MS }, NULL, &why)) {
            return true;
        }
    } while (strstr(q_error_quote(why), "CS_ERR_TRY_AGAIN") != NULL && q_wait_pause(&wait, NULL));
    return q_propagate_error(error, &why);
}

bool
local_edit_undo(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *unlocked = find_replacement(cfs, node);
    g_autoptr(QFileLock) lock = unlocked != NULL ? q_file_lock(PVECM_LOCK_FILE, 0, NULL) : NULL;
    g_autofree char *text = lock != NULL ? find_replacement(cfs, node) : NULL;

    return text == NULL
           || (corosync_file_install(COROSYNC_CONF_FILE, text, error) && reload(error));
}
