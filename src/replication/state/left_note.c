#include "replication/state/left_note.h"
#include <sys/stat.h>
#include "guest/config/file.h"
#include "replication/state/volumes.h"
#include "sys/cluster_time.h"
#include "sys/paths.h"
#include "sys/record.h"
#include "sys/system_disk.h"

#define LEFT_DIR Q_STATE_DIR "/left"

enum { AGAIN_S = 30 };

/* Without the note, the disks that the VM leaves here are only not removed. */
static char *
note_path(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(LEFT_DIR "/%u.json", vmid);

    return q_system_disk_record_path(path);
}

QFileLock *
left_lock(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = g_strdup_printf(Q_RUN_DIR "/replication/left-%u.lock", vmid);

    return q_file_make_dir(Q_RUN_DIR "/replication", 0700, error)
               ? q_file_lock(path, wait_ms, error)
               : NULL;
}

/* {"volumes": […], "mig": of which migration, "target": node}, as it is on disk. */
static bool
write_note(uint32_t vmid, JsonObject *note, GError **error)
{
    q_file_make_dir(LEFT_DIR, 0700, NULL); /* waits for a slow disk; the write reports a failure */
    g_autofree char *path = note_path(vmid);

    return q_record_write(Q_RECORD_LEFT_DISKS, path, note, error);
}

JsonObject *
left_read_note(uint32_t vmid, GError **error)
{
    g_autofree char *path = note_path(vmid);
    JsonObject *note = NULL;

    q_record_read(Q_RECORD_LEFT_DISKS, path, &note, error);
    return note;
}

/* Local volumes that the configuration names and this node does not have. @sent: all others */
static JsonArray *
absent_volumes(CfsClient *cfs, uint32_t vmid, GPtrArray *sent)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) all =
        set != NULL ? replication_volumes(set, file->config, vmid, true, NULL) : NULL;
    JsonArray *absent = json_array_new();

    for (guint i = 0; all != NULL && i < all->len; i++) {
        if (!g_ptr_array_find_with_equal_func(sent, all->pdata[i], g_str_equal, NULL)) {
            json_array_add_string_element(absent, all->pdata[i]);
        }
    }
    return absent;
}

bool
left_note(CfsClient *cfs, uint32_t vmid, GPtrArray *volumes, GError **error)
{
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, vmid, NULL, error);

    if (migs == NULL) {
        return false;
    }
    if (migs->len == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "no migration of VM %u is recorded", vmid);
    }
    g_autoptr(JsonObject) note = json_object_new();
    JsonArray *rows = json_array_new();
    const CfsMig *mig = migs->pdata[0];

    json_object_set_string_member(note, "mig", mig->id);
    json_object_set_string_member(note, "target", mig->target);
    for (guint i = 0; i < volumes->len; i++) {
        json_array_add_string_element(rows, volumes->pdata[i]);
    }
    json_object_set_array_member(note, "volumes", rows);
    json_object_set_array_member(note, "absent", absent_volumes(cfs, vmid, volumes));
    return write_note(vmid, note, error);
}

bool
left_is_noted(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);

    return q_record_read(Q_RECORD_LEFT_DISKS, path, NULL, NULL) != Q_RECORD_MISSING;
}

void
left_forget(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);
    g_autofree char *proof = guest_moved_path(cfs_client_node(cfs), vmid);
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (left_is_noted(vmid) && q_record_remove(Q_RECORD_LEFT_DISKS, path, NULL)) {
        cfs_txn_remove(txn, proof);
        Q_BEST_EFFORT(
            cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, NULL)); /* there may be none */
    }
}

/* ------------------------------------------------------------------ notes of dead tasks */

static bool
is_orphan(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);
    struct stat found;

    if (stat(path, &found) != 0 || llabs(q_clock_system_s() - found.st_mtim.tv_sec) < AGAIN_S) {
        return false;
    }
    g_autoptr(QFileLock) lock = left_lock(vmid, 0, NULL);
    g_autoptr(JsonObject) note = lock != NULL ? left_read_note(vmid, NULL) : NULL;
    /* The file's time records this check. */
    return note != NULL && write_note(vmid, note, NULL);
}

GArray *
left_orphans(void)
{
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GDir) dir = g_dir_open(LEFT_DIR, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(name, NULL, 10);
        if (vmid != 0 && is_orphan(vmid)) {
            g_array_append_val(vmids, vmid);
        }
    }
    return vmids;
}
