#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/operation/operation.h"
#include "guest/volume/live_restore_priv.h"
#include "storage/restic/in_use.h"

/* Keeps the records of live restores and this node's overlays consistent. */

/* Only a certain result counts: the overlays may be the only copy of the guest's writes. A deleted
 * configuration can be reverted; a destroy removes the record itself. */
static bool
is_stale(CfsClient *cfs, const LiveRestore *restore)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *node = guest_find_node(cfs, restore->vmid, &error);
    g_autoptr(GuestFile) file =
        node != NULL ? guest_file_read(cfs, node, restore->vmid, NULL) : NULL;

    if (file == NULL) {
        return restore->is_rehearsal && node == NULL && error == NULL;
    }
    const GuestSection *section = guest_config_main(file->config);
    return !guest_has_restore_lock(section) && !live_restore_applies(restore, section);
}

/* The link stays while its storage is not mounted. */
static void
remove_overlays(const char *name)
{
    g_autofree char *entry = g_build_filename(LIVE_RESTORE_INDEX_DIR, name, NULL);
    g_autofree char *target = g_file_read_link(entry, NULL);

    if (target == NULL) {
        q_dir_remove(entry);
        return;
    }
    g_autofree char *parent = g_path_get_dirname(target);
    if (q_dir_remove(target) || (access(target, F_OK) != 0 && access(parent, F_OK) == 0)) {
        unlink(entry);
    }
}

void
live_restore_tidy(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *pattern = g_strdup_printf("%u-*", vmid);
    g_autoptr(GPtrArray) names = q_dir_names(LIVE_RESTORE_INDEX_DIR, pattern);
    g_autoptr(Operation) idle = names->len > 0 ? operation_try(vmid) : NULL;
    g_autoptr(LiveRestore) restore = NULL;
    uint64_t version = CFS_ABSENT;

    if (idle == NULL || !cfs_quorate(cfs, NULL)
        || !live_restore_read(cfs, vmid, &restore, &version, NULL)) {
        return;
    }
    if (restore != NULL && is_stale(cfs, restore)) {
        if (version == CFS_ABSENT || live_restore_remove_record(cfs, vmid, version)) {
            g_clear_pointer(&restore, live_restore_free);
        }
    }
    if (restore == NULL || strcmp(restore->node, cfs_client_node(cfs)) != 0) {
        live_restore_remove_local(vmid);
    }
    for (guint i = 0; i < names->len; i++) {
        if (restore == NULL || !g_str_has_suffix(names->pdata[i], restore->id)) {
            remove_overlays(names->pdata[i]);
        }
    }
}

void
live_restore_republish(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(LiveRestore) restore = NULL;
    uint64_t version = CFS_ABSENT;

    if (live_restore_read(cfs, vmid, &restore, &version, NULL) && restore != NULL
        && version == CFS_ABSENT && !is_stale(cfs, restore)) {
        live_restore_publish_local(cfs, restore);
    }
}

void
live_restore_reindex(CfsClient *cfs)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, RESTIC_RESTORES_DIR, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(((CfsEntry *)entries->pdata[i])->name, NULL, 10);
        g_autoptr(LiveRestore) restore = NULL;

        if (!live_restore_read(cfs, vmid, &restore, NULL, NULL) || restore == NULL
            || strcmp(restore->node, cfs_client_node(cfs)) != 0
            || !q_file_make_dir(LIVE_RESTORE_INDEX_DIR, 0700, NULL)) {
            continue;
        }
        g_autofree char *entry =
            g_strdup_printf(LIVE_RESTORE_INDEX_DIR "/%u-%s", vmid, restore->id);
        live_restore_save_local(restore);
        /* Either fails if the entry exists. */
        Q_BEST_EFFORT(strcmp(entry, restore->directory) == 0 ? mkdir(entry, 0700)
                                                             : symlink(restore->directory, entry));
    }
}

GArray *
live_restore_vmids(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(LIVE_RESTORE_INDEX_DIR, "*-*");
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    uint32_t last = 0;

    for (guint i = 0; i < names->len; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(names->pdata[i], NULL, 10);

        if (vmid != 0 && vmid != last) {
            g_array_append_val(vmids, vmid);
            last = vmid;
        }
    }
    return vmids;
}
