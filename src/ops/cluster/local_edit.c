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

/* A node that runs the cluster's file proves that it works. One that the edit keeps out is in the
 * ring for a moment each time that it tries. An edit that is not loaded keeps no node out, and the
 * other hosts may have it too: the reload would activate it there, and cut this node off. */
static bool
is_loaded_only_here(const char *text, const char *node)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(GArray) members = corosync_conf_nodes(conf);
    g_autoptr(ClusterMaps) maps = cluster_maps_acquire();
    bool is_loaded = false, is_proven = false;

    for (guint i = 0; i < members->len; i++) {
        const CorosyncNode *member = &g_array_index(members, CorosyncNode, i);
        int64_t version = cluster_maps_member_version(maps, member->id);

        if (g_str_equal(member->name, node)) {
            is_loaded = version > corosync_conf_version(conf);
        } else if (version == corosync_conf_version(conf)) {
            is_proven = true;
        }
    }
    return is_loaded && is_proven;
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
                   && !may_be_repair(present, text) && is_loaded_only_here(text, node)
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

static bool
refuse(const char *what, const char *edited, GError **error)
{
    return q_set_error(error, Q_ERROR_CONFLICT,
                       "no node can %s, because an edit of " COROSYNC_CONF_FILE
                       " has given node '%s' a higher config_version than the cluster's. "
                       "'pvecm doctor' shows how to keep or undo the edit",
                       what, edited);
}

/* The next version of @conf would not replace the host's file. */
static bool
is_own_file_ahead(const CorosyncConf *conf)
{
    g_autofree char *present = q_file_read_or_empty(COROSYNC_CONF_FILE);

    return corosync_text_version(present) > corosync_conf_version(conf) + 1
           && !corosync_file_is_committed(present)
           && !g_str_has_prefix(present, COROSYNC_FALLBACK_MARK);
}

bool
local_edit_check_join(CfsClient *cfs, GError **error)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, NULL, error);

    if (conf == NULL) {
        return false;
    }
    g_autoptr(GArray) members = corosync_conf_nodes(conf);
    g_autoptr(ClusterMaps) maps = cluster_maps_acquire();

    for (guint i = 0; i < members->len; i++) {
        const CorosyncNode *member = &g_array_index(members, CorosyncNode, i);

        if (cluster_maps_is_joined(maps, member->id)
            && cluster_maps_member_version(maps, member->id) > corosync_conf_version(conf) + 1) {
            return refuse("join", member->name, error);
        }
    }
    return !is_own_file_ahead(conf) || refuse("join", cfs_client_node(cfs), error);
}

bool
local_edit_check_removal(const CorosyncConf *conf, const char *own, GError **error)
{
    return !is_own_file_ahead(conf) || refuse("be removed", own, error);
}
