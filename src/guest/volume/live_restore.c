#include "guest/volume/live_restore.h"
#include <string.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "cfs/client/queries.h"
#include "guest/core/volumes.h"
#include "guest/qemu/process.h"
#include "guest/volume/live_restore_priv.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/in_use.h"

#define RUN_DIR Q_RUN_DIR "/live-restore"
#define GIVE_UP "to give up, destroy the VM or restore it again with force"

enum { RECORD_MAX_BYTES = 1 << 20 };

static const QJsonField fields[] = {
    Q_JSON_FIELD(LiveRestore, id, "id", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, node, "node", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, backup, "backup", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, repository, "repository", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, directory, "directory", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, kib_s, "bwlimit", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(LiveRestore, is_rehearsal, "rehearsal", Q_FIELD_FLAG, .is_required = true),
    Q_JSON_FIELD(LiveRestore, drives, "drives", Q_FIELD_STRINGS),
    Q_JSON_FIELD(LiveRestore, volumes, "volumes", Q_FIELD_STRINGS),
    Q_JSON_FIELD(LiveRestore, replaced, "replaced", Q_FIELD_STRINGS),
    { 0 },
};

LiveRestore *
live_restore_new(uint32_t vmid, const char *node)
{
    LiveRestore *restore = g_new0(LiveRestore, 1);

    restore->vmid = vmid;
    restore->id = g_strdup_printf("%08x%08x", g_random_int(), g_random_int());
    restore->node = g_strdup(node);
    restore->drives = g_ptr_array_new_with_free_func(g_free);
    restore->volumes = g_ptr_array_new_with_free_func(g_free);
    restore->replaced = g_ptr_array_new_with_free_func(g_free);
    return restore;
}

void
live_restore_free(LiveRestore *restore)
{
    q_json_fields_free(fields, restore);
}

/* ------------------------------------------------------------------ the record */

static char *
record_path(uint32_t vmid)
{
    return g_strdup_printf(RESTIC_RESTORES_DIR "/%u.json", vmid);
}

/* The node keeps a copy of the record, because /etc/pve may be deleted and restored without it. */
static char *
local_record_path(uint32_t vmid)
{
    return g_strdup_printf(LIVE_RESTORE_INDEX_DIR "/%u.json", vmid);
}

void
live_restore_remove_local(uint32_t vmid)
{
    g_autofree char *path = local_record_path(vmid);

    unlink(path);
}

static LiveRestore *
parse_record(uint32_t vmid, const char *text)
{
    g_autoptr(LiveRestore) restore = q_json_fields_parse(fields, text, sizeof *restore);

    if (restore == NULL) {
        return NULL;
    }
    restore->vmid = vmid;
    return restore->directory[0] == '/' && restore->drives->len == restore->volumes->len
               ? g_steal_pointer(&restore)
               : NULL;
}

static char *
format_record(const LiveRestore *restore)
{
    return q_json_fields_text(fields, restore);
}

bool
live_restore_read(CfsClient *cfs, uint32_t vmid, LiveRestore **restore, uint64_t *version,
                  GError **error)
{
    g_autofree char *path = record_path(vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, version, error);

    *restore = text != NULL && *text != '\0' ? parse_record(vmid, text) : NULL;
    if (text != NULL && *text == '\0') {
        g_autofree char *local_path = local_record_path(vmid);
        g_autofree char *local = q_file_read(local_path, RECORD_MAX_BYTES, NULL, NULL);

        *restore = local != NULL ? parse_record(vmid, local) : NULL;
    }
    return text != NULL
           && (*text == '\0' || *restore != NULL
               || q_set_error(error, Q_ERROR_INVALID, Q_PVE_DIR "/%s is damaged; " GIVE_UP, path));
}

/* An editor can remove the lock, and a new VM with that ID gets volumes of the same names. */
bool
live_restore_applies(const LiveRestore *restore, const GuestSection *section)
{
    if (!guest_has_restore_lock(section) && guest_get(section, GUEST_RESTORE_STORAGE) == NULL) {
        return false;
    }
    for (guint i = 0; i < restore->drives->len; i++) {
        g_autofree char *volume = guest_volume_of(section, restore->drives->pdata[i]);

        if (g_strcmp0(volume, restore->volumes->pdata[i]) != 0) {
            return false;
        }
    }
    return restore->drives->len > 0 || guest_has_restore_lock(section);
}

bool
live_restore_find(CfsClient *cfs, const GuestFile *file, LiveRestore **restore, GError **error)
{
    const GuestSection *section = guest_config_main(file->config);
    g_autoptr(LiveRestore) found = NULL;

    *restore = NULL;
    if (!live_restore_read(cfs, file->vmid, &found, NULL, error)) {
        return false;
    }
    if (found == NULL && guest_has_restore_lock(section)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the disks of VM %u may be incomplete: the record of their live restore "
                           "is missing, as after an import. If that restore had finished, run: qm "
                           "unlock %u. Otherwise destroy the VM or restore it again with force",
                           file->vmid, file->vmid);
    }
    if (found == NULL || !live_restore_applies(found, section)) {
        return !guest_has_restore_lock(section)
               || q_set_error(error, Q_ERROR_CONFLICT,
                              "the disks of VM %u are incomplete, and the record of their live "
                              "restore names other volumes; " GIVE_UP,
                              file->vmid);
    }
    if (strcmp(found->node, cfs_client_node(cfs)) != 0) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "VM %u can run only on node '%s', which has the writes of its unfinished "
            "live restore; " GIVE_UP,
            file->vmid, found->node);
    }
    *restore = g_steal_pointer(&found);
    return true;
}

static void
write_record(CfsClient *cfs, CfsTxn *txn, const LiveRestore *restore)
{
    g_autofree char *path = record_path(restore->vmid), *text = format_record(restore);

    cfs_try_mkdir(cfs, "priv");
    cfs_try_mkdir(cfs, RESTIC_RESTORES_DIR);
    cfs_txn_write(txn, path, text);
}

bool
live_restore_commit_in(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const LiveRestore *restore,
                       GError **error)
{
    g_autofree char *path = record_path(vmid);
    uint64_t version = CFS_ABSENT;
    g_autofree char *present = cfs_read_or_empty(cfs, path, &version, error);

    live_restore_remove_local(vmid); /* live_restore_reindex() writes the one that is committed */
    if (present == NULL || restore == NULL) {
        if (present != NULL && version != CFS_ABSENT) {
            cfs_txn_remove(txn, path);
        }
        return present != NULL;
    }
    write_record(cfs, txn, restore);
    return true;
}

bool
live_restore_lacks_record(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(LiveRestore) restore = NULL;

    return live_restore_read(cfs, vmid, &restore, NULL, NULL) && restore == NULL;
}

bool
live_restore_is_rehearsal(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(LiveRestore) restore = NULL;

    return live_restore_read(cfs, vmid, &restore, NULL, NULL) && restore != NULL
           && restore->is_rehearsal;
}

bool
live_restore_remove_record(CfsClient *cfs, uint32_t vmid, uint64_t version)
{
    g_autofree char *path = record_path(vmid);
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_version(txn, path, version);
    cfs_txn_remove(txn, path);
    return cfs_txn_commit(cfs, txn, NULL, NULL);
}

/* Other nodes need the record too: it keeps the backup from being pruned, also while the VM runs
 * without its configuration. */
void
live_restore_publish_local(CfsClient *cfs, const LiveRestore *restore)
{
    g_autofree char *node = guest_find_node(cfs, restore->vmid, NULL);
    g_autofree char *path = record_path(restore->vmid);

    if (node != NULL ? strcmp(node, restore->node) == 0 : guest_running(restore->vmid)) {
        CfsTxn *txn = cfs_txn_new();

        cfs_txn_if_version(txn, path, CFS_ABSENT);
        write_record(cfs, txn, restore);
        Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL));
    }
}

void
live_restore_save_local(const LiveRestore *restore)
{
    g_autofree char *path = local_record_path(restore->vmid), *text = format_record(restore);
    g_autofree char *saved = q_file_read(path, RECORD_MAX_BYTES, NULL, NULL);

    if (g_strcmp0(saved, text) != 0) {
        Q_BEST_EFFORT(q_file_write_atomic(path, text, strlen(text), 0600, NULL));
    }
}

/* ------------------------------------------------------------------ files in /run */

char *
live_restore_run_path(uint32_t vmid, const char *name)
{
    return g_strdup_printf(RUN_DIR "/%u.%s", vmid, name);
}

QFileLock *
live_restore_lock(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = live_restore_run_path(vmid, "lock");
    g_autoptr(GError) cause = NULL;
    QFileLock *lock =
        q_file_make_dir(RUN_DIR, 0700, &cause) ? q_file_lock(path, wait_ms, &cause) : NULL;

    if (lock == NULL && cause->code == Q_ERROR_BUSY) {
        q_set_error(error, Q_ERROR_BUSY, "another task is restoring VM %u", vmid);
    } else if (lock == NULL) {
        q_propagate_error(error, &cause);
    }
    return lock;
}

char *
live_restore_backing(uint32_t vmid, const char *key)
{
    return g_strdup_printf(RUN_DIR "/%u.backup/%s/" RESTIC_DISK_NAME, vmid, key);
}
