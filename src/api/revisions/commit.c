/* Writes a revert as one conditional update. If it is too large for that, the files that do not
 * exist are created first, in updates of their own: that is safe to interrupt and to repeat. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "cfs/client/constants.h"
#include "cfs/client/queries.h"
#include "firewall/load.h"
#include "guest/core/config.h"
#include "guest/operation/core/effect.h"
#include "netd/firewall_revert.h"
#include "ops/cluster/tree.h"

enum { PART_BYTES = 128 }; /* of a change and its condition, without paths and content */

typedef struct {
    Revert *revert;
    GPtrArray *updates;      /* CfsTxn */
    GHashTable *directories; /* a set of those that exist by now */
    size_t parts, bytes;     /* of the last update */
} Commit;

static CfsTxn *
last_update(const Commit *commit)
{
    return commit->updates->pdata[commit->updates->len - 1];
}

static bool
fits(size_t parts, size_t bytes)
{
    return parts <= UPDATE_PARTS_MAX && bytes + (parts * PART_BYTES) <= UPDATE_BYTES_MAX;
}

static void
make_room(Commit *commit, size_t parts, size_t bytes)
{
    if (commit->updates->len == 0 || !fits(commit->parts + parts, commit->bytes + bytes)) {
        g_ptr_array_add(commit->updates, cfs_txn_new());
        commit->parts = commit->bytes = 0;
    }
    commit->parts += parts;
    commit->bytes += bytes;
}

static bool
add_parents(Commit *commit, const char *path, GError **error)
{
    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        char *directory = g_strndup(path, slash - path);
        bool exists = true;

        if (g_hash_table_add(commit->directories, directory)
            && !cluster_tree_has(commit->revert->cfs, directory, &exists, error)) {
            return false;
        }
        if (!exists) {
            make_room(commit, 1, 2 * strlen(directory));
            cfs_txn_if_version(last_update(commit), directory, CFS_ABSENT);
            cfs_txn_mkdir(last_update(commit), directory);
        }
    }
    return true;
}

static bool
is_host_firewall(const HistoryWrite *write)
{
    FwFileKind kind;

    return fw_path_parse(write->path, &kind, NULL)
           && (kind == FW_FILE_CLUSTER || kind == FW_FILE_HOST);
}

/* Directories have no history, but a node without these cannot lock anything or take over a VM. */
static bool
add_directories(Commit *commit, GError **error)
{
    const GPtrArray *writes = commit->revert->plan->writes;
    g_autoptr(GList) nodes = json_object_get_members(commit->revert->members);
    bool ok = add_parents(commit, "priv/lock/", error) && add_parents(commit, "ha/", error)
              && add_parents(commit, "virtual-guest/", error);

    for (const GList *node = nodes; ok && node != NULL; node = node->next) {
        static const char *const names[] = { "qemu-server", "lxc", "priv" };

        for (size_t i = 0; ok && i < G_N_ELEMENTS(names); i++) {
            g_autofree char *path =
                g_strdup_printf("nodes/%s/%s/", (const char *)node->data, names[i]);

            ok = add_parents(commit, path, error);
        }
    }
    for (guint i = 0; ok && i < writes->len; i++) {
        const HistoryWrite *write = writes->pdata[i];

        ok = add_parents(commit, write->path, error)
             && (!is_host_firewall(write) || add_parents(commit, FW_GOOD_DIR "/", error));
    }
    return ok;
}

/* A disk move, import or restore sets no lock word, but fails at its end if the file has changed.
 */
static bool
check_no_disk_copy(CfsClient *cfs, const HistoryWrite *write, GError **error)
{
    g_autofree char *path = g_strdup_printf(EFFECT_DIR "/%u", history_vmid(write->key));
    g_autofree char *node = history_node_of(write->path);
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, error);
    g_autoptr(GPtrArray) effects = text != NULL ? effects_parse(text) : NULL;

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        if (effect->kind == EFFECT_VOLUME_CREATED && !effect->abandoned
            && g_strcmp0(effect->node, node) == 0) {
            return q_set_error(error, Q_ERROR_BUSY, "cannot revert %s: VM is locked (%s)",
                               write->path, effect->operation);
        }
    }
    return effects != NULL;
}

static bool
require_idle_vm(const Commit *commit, const HistoryWrite *write, const char *text, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    const CfsRun *run = revert_run_of(commit->revert, write->key);
    const char *lock = run != NULL && run->mig_id != NULL
                           ? "migrate"
                           : guest_get(guest_config_main(config), "lock");

    cfs_txn_if_run(last_update(commit), history_vmid(write->key),
                   run != NULL ? run->start_id : NULL);
    if (lock != NULL) {
        return q_set_error(error, Q_ERROR_BUSY, "cannot revert %s: VM is locked (%s)", write->path,
                           lock);
    }
    return write->restores || check_no_disk_copy(commit->revert->cfs, write, error);
}

static bool
require_unchanged(const Commit *commit, const HistoryWrite *write, GError **error)
{
    uint64_t version = CFS_ABSENT;
    size_t length = 0;
    g_autofree char *text =
        write->current != NULL ? cfs_read(commit->revert->cfs, write->path, &version, &length, NULL)
                               : NULL;
    g_autoptr(GBytes) whole = g_bytes_new(text, length);
    g_autoptr(GBytes) content = text != NULL ? history_content(write->key, whole) : NULL;

    if (!history_bytes_equal(content, write->current)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "%s has changed meanwhile; try again",
                           write->path);
    }
    cfs_txn_if_version(last_update(commit), write->path, version);
    return text == NULL || history_kind(write->key) != HISTORY_VM
           || require_idle_vm(commit, write, text, error);
}

static bool
add_write(const Commit *commit, const HistoryWrite *write, GError **error)
{
    if (write->result == NULL) {
        cfs_txn_remove(last_update(commit), write->path);
    } else {
        cfs_txn_write_bytes(last_update(commit), write->path, g_bytes_get_data(write->result, NULL),
                            g_bytes_get_size(write->result));
    }
    if (is_host_firewall(write)) {
        g_autofree char *text = write->result != NULL ? history_text(write->result) : NULL;

        netd_firewall_approve(last_update(commit), write->path, text);
    }
    return require_unchanged(commit, write, error);
}

/* HA must not see its resources before their VMs. */
static bool
may_come_first(const HistoryWrite *write)
{
    return write->current == NULL && !g_str_has_prefix(write->path, "ha/")
           && strcmp(write->path, "replication.cfg") != 0;
}

static bool
build(Commit *commit, GError **error)
{
    const GPtrArray *writes = commit->revert->plan->writes;
    size_t last_parts = 0, last_bytes = 0;

    for (guint i = 0; i < writes->len; i++) {
        const HistoryWrite *write = writes->pdata[i];
        size_t parts = write->current != NULL || is_host_firewall(write) ? 2 : 1;
        size_t bytes = (2 * strlen(write->path))
                       + (write->result != NULL ? g_bytes_get_size(write->result) : 0);

        if (!may_come_first(write)) {
            last_parts += parts;
            last_bytes += bytes;
            continue;
        }
        make_room(commit, parts, bytes);
        if (!add_write(commit, write, error)) {
            return false;
        }
    }
    if (!fits(last_parts, last_bytes)) {
        return q_set_error(
            error, Q_ERROR_FULL,
            "the revert is too large for one atomic update; revert one path at a time");
    }
    make_room(commit, last_parts, last_bytes);
    for (guint i = 0; i < writes->len; i++) {
        if (!may_come_first(writes->pdata[i]) && !add_write(commit, writes->pdata[i], error)) {
            return false;
        }
    }
    return true;
}

bool
revert_commit(Revert *revert, GError **error)
{
    g_autoptr(GPtrArray) updates = g_ptr_array_new_with_free_func((GDestroyNotify)cfs_txn_free);
    g_autoptr(GHashTable) directories =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    Commit commit = { revert, updates, directories };

    if (!add_directories(&commit, error) || !build(&commit, error)) {
        return false;
    }
    for (guint i = 0; !revert->args->dry_run && i < updates->len; i++) {
        if (!cfs_txn_commit(revert->cfs, g_steal_pointer(&updates->pdata[i]), NULL, error)) {
            return q_prefix_error(error, "%s",
                                  i > 0 ? "only some files were restored; repeat the revert: "
                                        : "cannot revert: ");
        }
    }
    return true;
}
