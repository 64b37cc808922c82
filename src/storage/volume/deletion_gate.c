#include "storage/volume/deletion_gate.h"
#include "storage/core/volume_id.h"
#include "storage/files/openers.h"
#include "storage/plugins/plugin.h"
#include "storage/volume/claims.h"
#include "sys/wait.h"

/* For a listing, udev, or a helper that was just killed. */
constexpr int CLOSE_WAIT_MS = 3000;
constexpr int CLOSE_POLL_MS = 100;

/* clang-format off */
static const struct {
    const char *verb;
    bool checks_processes;
    Openers openers;
} deletions[] = {
    [DELETION_FREE]      = { "delete",             true, OPENERS_ALL },
    [DELETION_ROLLBACK]  = { "roll back",          true, OPENERS_ALL },
    [DELETION_OVERWRITE] = { "overwrite",          true, OPENERS_ALL },
    [DELETION_RENAME]    = { "rename",             true, OPENERS_WRITERS },
    [DELETION_REPLICA]   = { "update the replica", false },
};
/* clang-format on */

/* @suspended: (nullable): receives the conditions that end suspended runs on other nodes */
static bool
check_claims(StorageSet *set, CfsClient *cfs, const char *volid, uint32_t except,
             bool finds_aliases, CfsTxn **suspended, GError **error)
{
    g_autoptr(ClaimView) view = claim_view_new(cfs, set);
    g_autoptr(GPtrArray) holders = claim_view_holders(view, volid, except, error);
    VolumeClaim ours = { .mode = CLAIM_WRITE, .volume = (char *)volid };

    for (guint i = 0; holders != nullptr && i < holders->len; i++) {
        const ClaimHolder *holder = holders->pdata[i];
        bool is_here = g_strcmp0(holder->node, cfs_client_node(cfs)) == 0;
        bool blocks = claim_blocks_deletion(holder->run, is_here);
        bool may_resume = holder->run == CLAIM_RUN_SUSPENDED && suspended != nullptr && !is_here;

        if (!(blocks || may_resume)
            || !claim_view_reaches(view, &ours, holder->claim, holder->node, finds_aliases)) {
            continue;
        }
        if (blocks) {
            return claim_holder_refuse(cfs, holder, volid, error);
        }
        *suspended = *suspended != nullptr ? *suspended : cfs_txn_new();
        cfs_txn_if_dead(*suspended, holder->claim->vmid);
    }
    return holders != nullptr;
}

static bool
check_processes(const char *volid, const char *path, Openers openers, GError **error)
{
    QWait wait = q_wait_begin(CLOSE_WAIT_MS, CLOSE_POLL_MS);

    for (;;) {
        g_autofree char *opener = image_find_opener(path, openers);

        if (opener == nullptr) {
            return true;
        }
        if (!q_wait_pause(&wait, nullptr)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "'%s' is in use by %s; try again when that has closed it", volid,
                               opener);
        }
    }
}

/* Returns: (transfer full) (nullable): NULL for other content, and for an ID that the storage does
 * not understand, with which it can do nothing either */
static char *
image_path(StorageSet *set, const char *volid)
{
    g_autofree char *content = nullptr;
    g_autofree char *path = storage_path(set, volid, nullptr, nullptr, &content, nullptr);

    return g_strcmp0(content, "images") == 0 ? g_steal_pointer(&path) : nullptr;
}

static bool
check_all(StorageSet *set, CfsClient *cfs, const char *volid, const char *path, Deletion deletion,
          GError **error)
{
    g_autoptr(CfsClient) own = nullptr;
    g_autoptr(CfsTxn) suspended = nullptr;

    if (cfs == nullptr && storage_set_is_of_cluster(set)) {
        own = cfs_client_connect("deletion-gate", error);
        if (own == nullptr) {
            return false;
        }
        cfs = own;
    }
    if (cfs != nullptr
        && !check_claims(set, cfs, volid, 0, deletion != DELETION_REPLICA, &suspended, error)) {
        return false;
    }
    if (deletions[deletion].checks_processes
        && !check_processes(volid, path, deletions[deletion].openers, error)) {
        return false;
    }
    return suspended == nullptr || cfs_txn_commit(cfs, g_steal_pointer(&suspended), nullptr, error);
}

bool
deletion_gate_pass(StorageSet *set, CfsClient *cfs, const char *volid, Deletion deletion,
                   GError **error)
{
    g_autofree char *path = image_path(set, volid);

    return path == nullptr || check_all(set, cfs, volid, path, deletion, error)
           || q_prefix_error(error, "cannot %s: ", deletions[deletion].verb);
}

bool
deletion_gate_check_claims(StorageSet *set, CfsClient *cfs, const char *volid, uint32_t except,
                           GError **error)
{
    g_autofree char *path = image_path(set, volid);

    return path == nullptr || check_claims(set, cfs, volid, except, true, nullptr, error);
}

bool
deletion_gate_check_processes(StorageSet *set, const char *volid, GError **error)
{
    g_autofree char *path = image_path(set, volid);
    g_autoptr(VolumeId) id = path != nullptr ? volume_id_parse(volid, nullptr) : nullptr;
    const Storage *storage =
        id != nullptr ? storage_get(set, volume_id_storage(id), nullptr) : nullptr;

    return storage == nullptr || storage_is_lost(storage)
           || check_processes(volid, path, OPENERS_ALL, error);
}
