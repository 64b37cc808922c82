#include "storage/restic/completeness.h"
#include <stdckdint.h>
#include "storage/restic/backups.h"
#include "storage/restic/blobs.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/tree.h"
#include "storage/restic/damage.h"

constexpr uint64_t NEWEST_TREE_BYTES = 128 << 20;
constexpr guint NEWEST_TREES = 100;
constexpr int64_t INCOMPLETE = -1;
constexpr char CONFIG_NAME[] = "qemu-server.conf";

typedef struct {
    const ResticInventory *inventory;
    GHashTable *sizes; /* ResticId of a tree -> int64_t: of the disks in it, or INCOMPLETE */
    uint64_t loaded_bytes;
} Walk;

static Walk
walk_new(const ResticInventory *inventory)
{
    return (Walk){ inventory,
                   g_hash_table_new_full(restic_id_hash, restic_id_equal, g_free, g_free) };
}

static void
walk_clear(Walk *walk)
{
    g_hash_table_unref(walk->sizes);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Walk, walk_clear)

static bool
has_chunks(const ResticInventory *inventory, const ResticNode *file)
{
    for (size_t i = 0; i < file->chunk_count; i++) {
        if (!restic_inventory_has(inventory, RESTIC_DATA, &file->chunks[i])) {
            return false;
        }
    }
    return true;
}

/* @tree: (out) (transfer full): NULL if it is lost */
static bool
load_tree(Walk *walk, const ResticId *id, GPtrArray **tree, GError **error)
{
    const ResticInventory *inventory = walk->inventory;
    g_autoptr(GError) cause = nullptr;

    if (!restic_inventory_has(inventory, RESTIC_TREE, id)) {
        return true;
    }
    g_autoptr(GBytes) text =
        restic_blob_load(inventory->repository, inventory->index, RESTIC_TREE, id, &cause);
    if (text == nullptr) {
        return (cause->code != Q_ERROR_INVALID
                || restic_inventory_check_present(inventory->repository, error))
               && q_propagate_error(error, &cause);
    }
    walk->loaded_bytes += g_bytes_get_size(text);
    *tree = restic_tree_parse(text, nullptr);
    return true;
}

/* @disk_bytes: (out): the size of the disks in that tree, or INCOMPLETE */
static bool
measure(Walk *walk, const ResticId *id, bool is_root, int64_t *disk_bytes, GError **error)
{
    const int64_t *known = g_hash_table_lookup(walk->sizes, id);
    g_autoptr(GPtrArray) tree = nullptr;

    if (known != nullptr) {
        *disk_bytes = *known;
        return true;
    }
    if (!load_tree(walk, id, &tree, error)) {
        return false;
    }
    const ResticNode *main_file =
        tree != nullptr ? restic_tree_find(tree, is_root ? RESTIC_MANIFEST_NAME : RESTIC_DISK_NAME)
                        : nullptr;
    const ResticNode *config = tree != nullptr ? restic_tree_find(tree, CONFIG_NAME) : nullptr;
    bool is_complete = main_file != nullptr && main_file->size_bytes > 0
                       && (config == nullptr || config->size_bytes > 0)
                       && !ckd_add(disk_bytes, 0, is_root ? 0 : main_file->size_bytes);
    for (guint i = 0; is_complete && i < tree->len; i++) {
        const ResticNode *node = tree->pdata[i];
        int64_t bytes = 0;

        if (is_root && node->is_directory && !measure(walk, &node->subtree, false, &bytes, error)) {
            return false;
        }
        is_complete = bytes != INCOMPLETE && !ckd_add(disk_bytes, *disk_bytes, bytes)
                      && has_chunks(walk->inventory, node);
    }
    *disk_bytes = is_complete ? *disk_bytes : INCOMPLETE;
    g_hash_table_insert(walk->sizes, g_memdup2(id, sizeof *id),
                        g_memdup2(disk_bytes, sizeof *disk_bytes));
    return true;
}

/* `restic repair snapshots` removes lost chunks from a disk, which is then smaller than the tag
 * states, and from any other file. It tags the result, unless it deletes the original. */
static bool
examine(Walk *walk, const ResticSnapshot *snapshot, bool *is_complete, GError **error)
{
    int64_t bytes = 0;

    if (!measure(walk, &snapshot->tree, true, &bytes, error)) {
        return false;
    }
    restic_backend_tick(walk->inventory->repository->store->backend);
    *is_complete = !restic_snapshot_has_tag(snapshot, "repaired") && bytes != INCOMPLETE
                   && (uint64_t)bytes >= restic_snapshot_number(snapshot, RESTIC_TAG_SIZE);
    return true;
}

bool
restic_check_complete(const ResticInventory *inventory, const ResticSnapshot *snapshot,
                      GError **error)
{
    g_auto(Walk) walk = walk_new(inventory);
    bool is_complete = false;

    return examine(&walk, snapshot, &is_complete, error)
           && (is_complete
               || q_set_error(error, Q_ERROR_INVALID, "repository '%s' lacks data of the backup",
                              inventory->repository->name));
}

/* Adds the backups up to @newest_s, which were not examined, as far as they are in doubt. */
static void
add_unexamined(ResticPeriod *period, const ResticInventory *inventory, ResticPeriod recorded,
               int64_t newest_s)
{
    bool is_known = period->last_s != 0 && period->first_s >= recorded.first_s
                    && period->last_s <= recorded.last_s;

    if (inventory->loss != nullptr || (period->last_s != 0 && !is_known)) {
        *period = (ResticPeriod){ 0, MAX(period->last_s, newest_s) };
    } else if (recorded.last_s != 0 && recorded.first_s <= newest_s) {
        *period =
            (ResticPeriod){ recorded.first_s, MAX(period->last_s, MIN(recorded.last_s, newest_s)) };
    }
}

bool
restic_find_incomplete(const ResticInventory *inventory, const GPtrArray *snapshots,
                       ResticExamine which, ResticPeriod *incomplete, GError **error)
{
    g_auto(Walk) walk = walk_new(inventory);
    ResticPeriod period = {};

    for (guint i = snapshots->len; i > 0; i--) {
        const ResticSnapshot *snapshot = snapshots->pdata[i - 1];
        bool is_complete = false;

        if (which == RESTIC_EXAMINE_NEWEST
            && (walk.loaded_bytes > NEWEST_TREE_BYTES
                || g_hash_table_size(walk.sizes) > NEWEST_TREES)) {
            add_unexamined(&period, inventory, *incomplete, snapshot->time_s);
            break;
        }
        if (!examine(&walk, snapshot, &is_complete, error)) {
            return false;
        }
        if (!is_complete) {
            restic_period_extend(&period, snapshot->time_s);
        }
    }
    *incomplete = period;
    return true;
}

bool
restic_examine_backups(const ResticInventory *inventory, const GPtrArray *snapshots,
                       ResticExamine which, ResticPeriod *incomplete, GError **error)
{
    const ResticRepository *repository = inventory->repository;
    ResticPeriod period = restic_damage_recorded(repository->store, repository->name).incomplete;

    if (!restic_find_incomplete(inventory, snapshots, which, &period, error)) {
        return false;
    }
    restic_damage_set_incomplete(repository->store, repository->name, period);
    *incomplete = period;
    return true;
}

ResticInventory *
restic_examine_repository(const ResticRepository *repository, pid_t holder,
                          ResticPeriod *incomplete, GError **error)
{
    g_autoptr(ResticLock) lock = restic_lock_take(repository, holder, error);

    if (lock == nullptr) {
        return nullptr;
    }
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(repository, error);
    if (snapshots == nullptr) {
        return nullptr;
    }
    g_autoptr(ResticInventory) inventory = restic_inventory_take(repository, lock, error);
    return inventory != nullptr
                   && restic_examine_backups(inventory, snapshots, RESTIC_EXAMINE_NEWEST,
                                             incomplete, error)
               ? g_steal_pointer(&inventory)
               : nullptr;
}
