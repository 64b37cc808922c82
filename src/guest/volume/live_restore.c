#include "guest/volume/live_restore.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json.h"
#include "cfs/client/queries.h"
#include "guest/core/qemu_args.h"
#include "guest/core/volumes.h"
#include "guest/operation/operation.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/in_use.h"
#include "sys/paths.h"

#define INDEX_DIR Q_STATE_DIR "/live-restore" /* VMID-ID: a directory, or a link to it */
#define RUN_DIR Q_RUN_DIR "/live-restore"
#define GIVE_UP "to give up, destroy the VM or restore it again with force"

enum { RECORD_MAX_BYTES = 1 << 20 };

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
    if (restore != NULL) {
        g_free(restore->id);
        g_free(restore->node);
        g_free(restore->backup);
        g_free(restore->repository);
        g_free(restore->directory);
        g_ptr_array_unref(restore->drives);
        g_ptr_array_unref(restore->volumes);
        g_ptr_array_unref(restore->replaced);
        g_free(restore);
    }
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
    return g_strdup_printf(INDEX_DIR "/%u.json", vmid);
}

static void
remove_local_record(uint32_t vmid)
{
    g_autofree char *path = local_record_path(vmid);

    unlink(path);
}

static void
read_strings(JsonObject *record, const char *name, GPtrArray *strings)
{
    JsonArray *array = q_json_array(record, name);

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        g_ptr_array_add(strings, g_strdup(q_json_string_at(array, i)));
    }
}

static LiveRestore *
parse_record(uint32_t vmid, const char *text)
{
    g_autoptr(JsonObject) record = q_json_parse_object(text, -1, NULL);

    if (record == NULL) {
        return NULL;
    }
    g_autoptr(LiveRestore) restore = live_restore_new(vmid, q_json_string(record, "node", ""));
    g_free(restore->id);
    restore->id = g_strdup(q_json_string(record, "id", ""));
    restore->backup = g_strdup(q_json_string(record, "backup", ""));
    restore->repository = g_strdup(q_json_string(record, "repository", ""));
    restore->directory = g_strdup(q_json_string(record, "directory", ""));
    restore->kib_s = q_json_int(record, "bwlimit", 0);
    restore->is_rehearsal = q_json_bool(record, "rehearsal", false);
    read_strings(record, "drives", restore->drives);
    read_strings(record, "volumes", restore->volumes);
    read_strings(record, "replaced", restore->replaced);
    return restore->directory[0] == '/' && restore->drives->len == restore->volumes->len
               ? g_steal_pointer(&restore)
               : NULL;
}

static char *
format_record(const LiveRestore *restore)
{
    g_autoptr(JsonObject) record = q_json_with_string("id", restore->id);

    json_object_set_string_member(record, "node", restore->node);
    json_object_set_string_member(record, "backup", restore->backup);
    json_object_set_string_member(record, "repository", restore->repository);
    json_object_set_string_member(record, "directory", restore->directory);
    json_object_set_int_member(record, "bwlimit", restore->kib_s);
    json_object_set_boolean_member(record, "rehearsal", restore->is_rehearsal);
    json_object_set_array_member(record, "drives", q_json_strings(restore->drives));
    json_object_set_array_member(record, "volumes", q_json_strings(restore->volumes));
    json_object_set_array_member(record, "replaced", q_json_strings(restore->replaced));
    return q_json_object_text(record, Q_JSON_COMPACT);
}

/* @restore: (out): NULL if there is no record.
 * @version: (out) (optional): CFS_ABSENT also if only the local copy exists */
static bool
read_record(CfsClient *cfs, uint32_t vmid, LiveRestore **restore, uint64_t *version, GError **error)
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
static bool
applies(const LiveRestore *restore, const GuestSection *section)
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
    if (!read_record(cfs, file->vmid, &found, NULL, error)) {
        return false;
    }
    if (found == NULL && guest_has_restore_lock(section)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the disks of VM %u may be incomplete: the record of their live restore "
                           "is missing, as after an import. If that restore had finished, run: qm "
                           "unlock %u. Otherwise destroy the VM or restore it again with force",
                           file->vmid, file->vmid);
    }
    if (found == NULL || !applies(found, section)) {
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

    remove_local_record(vmid); /* live_restore_reindex() writes the one that is committed */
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

    return read_record(cfs, vmid, &restore, NULL, NULL) && restore == NULL;
}

bool
live_restore_is_rehearsal(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(LiveRestore) restore = NULL;

    return read_record(cfs, vmid, &restore, NULL, NULL) && restore != NULL && restore->is_rehearsal;
}

/* ------------------------------------------------------------------ the overlays */

static bool
sync_directory(const char *path, GError **error)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done =
        (fd >= 0 && fsync(fd) == 0) || q_set_error_errno(error, errno, "cannot write '%s'", path);

    if (fd >= 0) {
        close(fd);
    }
    return done;
}

bool
live_restore_make_directory(LiveRestore *restore, const char *parent, GError **error)
{
    g_autofree char *entry = g_strdup_printf(INDEX_DIR "/%u-%s", restore->vmid, restore->id);

    restore->directory = parent != NULL ? g_strdup_printf("%s/.live-restore-%u-%s", parent,
                                                          restore->vmid, restore->id)
                                        : g_strdup(entry);
    return q_file_make_dir(INDEX_DIR, 0700, error)
           && (parent == NULL
               || (q_file_make_dir(parent, 0755, error)
                   && (symlink(restore->directory, entry) == 0
                       || q_set_error_errno(error, errno, "cannot create '%s'", entry))))
           && q_file_make_dir(restore->directory, 0700, error) && sync_directory(Q_STATE_DIR, error)
           && sync_directory(INDEX_DIR, error) && (parent == NULL || sync_directory(parent, error));
}

char *
live_restore_overlay(const LiveRestore *restore, const char *key)
{
    return g_strdup_printf("%s/%s.qcow2", restore->directory, key);
}

static char *
copied_path(const LiveRestore *restore, const char *key)
{
    return g_strdup_printf("%s/%s.copied", restore->directory, key);
}

bool
live_restore_is_copied(const LiveRestore *restore, const char *key)
{
    g_autofree char *path = copied_path(restore, key);

    return access(path, F_OK) == 0;
}

bool
live_restore_is_complete(const LiveRestore *restore)
{
    for (guint i = 0; i < restore->drives->len; i++) {
        if (!live_restore_is_copied(restore, restore->drives->pdata[i])) {
            return false;
        }
    }
    return true;
}

/* A rename needs no space. */
bool
live_restore_mark_copied(const LiveRestore *restore, const char *key, GError **error)
{
    g_autofree char *overlay = live_restore_overlay(restore, key);
    g_autofree char *copied = copied_path(restore, key);

    return (access(copied, F_OK) == 0 || rename(overlay, copied) == 0
            || q_set_error_errno(error, errno, "cannot rename '%s'", overlay))
           && sync_directory(restore->directory, error);
}

void
live_restore_free_overlay(const LiveRestore *restore, const char *key)
{
    g_autofree char *copied = copied_path(restore, key);

    Q_BEST_EFFORT(truncate(copied, 0));
}

static bool
use_overlay(const LiveRestore *restore, const char *key, GuestVolume *volume, GError **error)
{
    g_autofree char *path = live_restore_overlay(restore, key);
    int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    bool cached = fd < 0 && errno == EINVAL;

    if (fd >= 0) {
        close(fd);
    } else if (!cached) {
        return q_set_error_errno(error, errno,
                                 "%s: cannot open '%s', which has the writes since the live "
                                 "restore began",
                                 key, path);
    }
    g_free(volume->path);
    g_free(volume->format);
    *volume = (GuestVolume){ .path = g_steal_pointer(&path),
                             .format = g_strdup("qcow2"),
                             .cached = cached,
                             .deferred = volume->deferred,
                             .backing = live_restore_backing(restore->vmid, key) };
    return true;
}

bool
live_restore_use_overlays(const LiveRestore *restore, GHashTable *volumes, GError **error)
{
    for (guint i = 0; i < restore->drives->len; i++) {
        const char *key = restore->drives->pdata[i];
        GuestVolume *volume = g_hash_table_lookup(volumes, key);

        if (volume != NULL && !live_restore_is_copied(restore, key)
            && !use_overlay(restore, key, volume, error)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ leftovers */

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
    return !guest_has_restore_lock(section) && !applies(restore, section);
}

static bool
remove_record(CfsClient *cfs, uint32_t vmid, uint64_t version)
{
    g_autofree char *path = record_path(vmid);
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_version(txn, path, version);
    cfs_txn_remove(txn, path);
    return cfs_txn_commit(cfs, txn, NULL, NULL);
}

/* Other nodes need the record too: it keeps the backup from being pruned. */
static void
publish_local_record(CfsClient *cfs, const LiveRestore *restore)
{
    g_autofree char *node = guest_find_node(cfs, restore->vmid, NULL);
    g_autofree char *path = record_path(restore->vmid);

    if (g_strcmp0(node, restore->node) == 0) {
        CfsTxn *txn = cfs_txn_new();

        cfs_txn_if_version(txn, path, CFS_ABSENT);
        write_record(cfs, txn, restore);
        Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL));
    }
}

/* The link stays while its storage is not mounted. */
static void
remove_overlays(const char *name)
{
    g_autofree char *entry = g_build_filename(INDEX_DIR, name, NULL);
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
    g_autoptr(GPtrArray) names = q_dir_names(INDEX_DIR, pattern);
    g_autoptr(Operation) idle = names->len > 0 ? operation_try(vmid) : NULL;
    g_autoptr(LiveRestore) restore = NULL;
    uint64_t version = CFS_ABSENT;

    if (idle == NULL || !cfs_quorate(cfs, NULL)
        || !read_record(cfs, vmid, &restore, &version, NULL)) {
        return;
    }
    if (restore != NULL && is_stale(cfs, restore)) {
        if (version == CFS_ABSENT || remove_record(cfs, vmid, version)) {
            g_clear_pointer(&restore, live_restore_free);
        }
    } else if (restore != NULL && version == CFS_ABSENT) {
        publish_local_record(cfs, restore);
    }
    if (restore == NULL || strcmp(restore->node, cfs_client_node(cfs)) != 0) {
        remove_local_record(vmid);
    }
    for (guint i = 0; i < names->len; i++) {
        if (restore == NULL || !g_str_has_suffix(names->pdata[i], restore->id)) {
            remove_overlays(names->pdata[i]);
        }
    }
}

static void
save_local_record(const LiveRestore *restore)
{
    g_autofree char *path = local_record_path(restore->vmid), *text = format_record(restore);
    g_autofree char *saved = q_file_read(path, RECORD_MAX_BYTES, NULL, NULL);

    if (g_strcmp0(saved, text) != 0) {
        Q_BEST_EFFORT(q_file_write_atomic(path, text, strlen(text), 0600, NULL));
    }
}

void
live_restore_reindex(CfsClient *cfs)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, RESTIC_RESTORES_DIR, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        uint32_t vmid = (uint32_t)g_ascii_strtoull(((CfsEntry *)entries->pdata[i])->name, NULL, 10);
        g_autoptr(LiveRestore) restore = NULL;

        if (!read_record(cfs, vmid, &restore, NULL, NULL) || restore == NULL
            || strcmp(restore->node, cfs_client_node(cfs)) != 0
            || !q_file_make_dir(INDEX_DIR, 0700, NULL)) {
            continue;
        }
        g_autofree char *entry = g_strdup_printf(INDEX_DIR "/%u-%s", vmid, restore->id);
        save_local_record(restore);
        /* Either fails if the entry exists. */
        Q_BEST_EFFORT(strcmp(entry, restore->directory) == 0 ? mkdir(entry, 0700)
                                                             : symlink(restore->directory, entry));
    }
}

GArray *
live_restore_vmids(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(INDEX_DIR, "*-*");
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
