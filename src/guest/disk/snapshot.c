#include "guest/disk/snapshot.h"
#include <string.h>
#include "guest/config/history.h"
#include "guest/config/import_hold.h"
#include "guest/config/sync.h"
#include "guest/core/snapshot.h"
#include "guest/device/agent.h"
#include "guest/device/tpm.h"
#include "guest/operation/stored.h"
#include "guest/power/state.h"
#include "guest/volume/disks.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/fd.h"

#define DISK_MS 120000 /* an internal snapshot writes the image's tables */

typedef struct {
    const GuestCall *call;
    const char *name;
    StorageSet *set;
    GPtrArray *disks;   /* GuestImage: what is snapshotted */
    GPtrArray *present; /* GuestImage: what the guest has now */
    int64_t state_bytes;
    bool running;
    bool half; /* an earlier rollback was cut off */
} Work;

static void
work_clear(Work *work)
{
    g_clear_pointer(&work->set, storage_set_free);
    g_clear_pointer(&work->disks, g_ptr_array_unref);
    g_clear_pointer(&work->present, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Work, work_clear)

/* ------------------------------------------------------------------ what has to be snapshotted */

char *
guest_snapshot_unable(StorageSet *set, const GuestSection *section)
{
    g_autoptr(GPtrArray) images = guest_images(section);

    if (guest_get_bool(section, "template", false)) {
        return g_strdup("it is a template");
    }
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (image->volume[0] == '/') {
            return g_strdup_printf("%s: '%s' belongs to no storage", image->key, image->volume);
        }
        if (!storage_can(set, image->volume, STORAGE_CAN_SNAPSHOT, NULL)) {
            return g_strdup_printf("%s: '%s' can have no snapshots: move it to a storage that "
                                   "makes them, or to format qcow2 (qm disk move)",
                                   image->key, image->volume);
        }
    }
    return NULL;
}

bool
guest_snapshot_check_volume(StorageSet *set, const GuestConfig *config, const char *name,
                            const char *volid, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    Storage *storage = storage_get(set, id, error);

    /* Only local volumes are replicated, and a storage server may have another clock. */
    if (storage == NULL || storage_is_shared(storage)) {
        return storage != NULL;
    }
    g_autoptr(GPtrArray) snapshots = storage_snapshots(set, volid, error);
    const StorageSnapshot *found =
        snapshots != NULL ? storage_snapshots_find(snapshots, name) : NULL;
    if (found != NULL
        && guest_snapshot_is_newer(guest_config_snapshot(config, name), found->created_s)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "'%s' does not have snapshot '%s', only an older, deleted one with the "
                           "same name: remove it with qm delsnapshot",
                           volid, name);
    }
    return snapshots != NULL;
}

static bool
work_open(Work *work, const GuestFile *file, const GuestSection *section, GError **error)
{
    work->set = storage_set_read(work->call->cfs, error);
    work->disks = guest_images(section);
    work->present = guest_images(guest_config_main(file->config));
    work->running = guest_running(work->call->vmid);
    return work->set != NULL;
}

/* ------------------------------------------------------------------ disks of a running guest */

static JsonObject *
node_and_name(const char *key, const char *name)
{
    JsonObject *arguments = json_object_new();
    g_autofree char *node = g_strdup_printf("drive-%s", key);

    json_object_set_string_member(arguments, "device", node);
    json_object_set_string_member(arguments, "name", name);
    return arguments;
}

/* All images of QEMU's in one transaction: of one moment, or none. */
static bool
snapshot_by_qemu(const Work *work, Qmp *qmp, GError **error)
{
    JsonArray *actions = json_array_new();
    JsonObject *arguments = json_object_new();

    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];

        if (image->in_qemu && storage_snapshot_by_qemu(work->set, image->volume)) {
            JsonObject *action = json_object_new();
            json_object_set_string_member(action, "type", "blockdev-snapshot-internal-sync");
            json_object_set_object_member(action, "data", node_and_name(image->key, work->name));
            json_array_add_object_element(actions, action);
        }
    }
    bool any = json_array_get_length(actions) > 0;
    json_object_set_array_member(arguments, "actions", actions);
    if (!any) {
        json_object_unref(arguments);
        return true;
    }
    return qmp_do_long(qmp, "transaction", arguments, DISK_MS, error);
}

/* The drive as which QEMU has @image open and keeps its snapshots; NULL: the storage does it. A
 * disk may have moved since its snapshot, or been taken out. */
static const char *
key_in_qemu(const Work *work, const GuestImage *image)
{
    for (guint i = 0; work->running && i < work->present->len; i++) {
        const GuestImage *now = work->present->pdata[i];

        if (strcmp(now->volume, image->volume) == 0
            && (now->in_qemu || strcmp(now->key, "tpmstate0") == 0)
            && storage_snapshot_by_qemu(work->set, image->volume)) {
            return now->key;
        }
    }
    return NULL;
}

/* The state of a TPM is open in its storage daemon, every other image in the VM's QEMU. */
static Qmp *
connect_for(const Work *work, const char *key, GError **error)
{
    if (strcmp(key, "tpmstate0") == 0) {
        return guest_tpm_connect(work->call->vmid, error);
    }
    g_autoptr(Qmp) qmp = qmp_connect(work->call->vmid, QMP_CONNECT_MS, error);
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, error) : NULL;

    /* QEMU has released its images then, and aborts at a write to one. */
    if (g_strcmp0(status, "postmigrate") == 0) {
        q_set_error(error, Q_ERROR_BUSY, "VM %u is still paused by an interrupted command",
                    work->call->vmid);
        return NULL;
    }
    return status != NULL ? g_steal_pointer(&qmp) : NULL;
}

/* A device's snapshot lacks what is in the page cache, and with cache=unsafe QEMU never flushes. */
static bool
flush_device(const Work *work, const GuestImage *image, GError **error)
{
    g_autofree char *path = storage_path(work->set, image->volume, NULL, NULL, NULL, NULL);

    return path == NULL || !g_str_has_prefix(path, "/dev/")
           || !g_file_test(path, G_FILE_TEST_EXISTS) || q_sync_path(path, 0, error);
}

/* Of an image that is not in QEMU's transaction. */
static bool
snapshot_other(const Work *work, const GuestImage *image, GError **error)
{
    if (key_in_qemu(work, image) == NULL) {
        return flush_device(work, image, error)
               && storage_snapshot(work->set, image->volume, work->name, error);
    }
    if (image->in_qemu) {
        return true;
    }
    g_autoptr(Qmp) qmp = connect_for(work, image->key, error);
    return qmp != NULL
           && qmp_do_long(qmp, "blockdev-snapshot-internal-sync",
                          node_and_name(image->key, work->name), DISK_MS, error);
}

/* @qmp: NULL: the guest does not run. */
static bool
snapshot_disks(Qmp *qmp, gpointer data, GError **error)
{
    const Work *work = data;

    if (qmp != NULL && !snapshot_by_qemu(work, qmp, error)) {
        return false;
    }
    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];

        if (!operation_step(work->call->vmid, image->key, error)
            || !snapshot_other(work, image, error)) {
            return q_prefix_error(error, "%s: ", image->key);
        }
    }
    return true;
}

static bool
remove_one(const Work *work, const GuestImage *image, GError **error)
{
    const char *key = key_in_qemu(work, image);

    if (key == NULL) {
        return storage_snapshot_remove(work->set, image->volume, work->name, error);
    }
    g_autoptr(Qmp) qmp = connect_for(work, key, error);
    g_autoptr(GError) failed = NULL;
    if (qmp == NULL) {
        return false;
    }
    if (qmp_do_long(qmp, "blockdev-snapshot-delete-internal-sync", node_and_name(key, work->name),
                    DISK_MS, &failed)) {
        return true;
    }
    /* What is not there is removed. */
    return strstr(q_error_quote(failed), "does not exist") != NULL
           || (g_propagate_error(error, g_steal_pointer(&failed)), false);
}

/* Returns: false with the first error; with @force it goes on behind it, and says it. */
static bool
remove_disks(const Work *work, bool force, GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];
        g_autoptr(GError) failed = NULL;

        if (!operation_step(work->call->vmid, image->key, error)) {
            return false;
        }
        if (remove_one(work, image, &failed)) {
            continue;
        }
        if (!force) {
            g_propagate_prefixed_error(error, g_steal_pointer(&failed), "%s: ", image->key);
            return false;
        }
        guest_say(work->call, "WARN: %s: the snapshot stays in the image: %s", image->key,
                  failed->message);
    }
    return true;
}

/* ------------------------------------------------------------------ taking one */

static bool
snapshot_paused(Work *work, GError **error)
{
    g_autoptr(Qmp) qmp = operation_pause(work->call->vmid, error)
                             ? qmp_connect(work->call->vmid, QMP_CONNECT_MS, error)
                             : NULL;

    return qmp != NULL && snapshot_disks(qmp, work, error);
}

static bool
snapshot_with_ram(Work *work, const char *volume, GError **error)
{
    g_autofree char *path = storage_path(work->set, volume, NULL, NULL, NULL, error);

    if (path == NULL) {
        return false;
    }
    guest_say(work->call, "saving the VM's memory to '%s'", volume);
    return operation_record_run_state(work->call->vmid, EFFECT_STREAMED, error)
           && guest_state_save(work->call, path, snapshot_disks, work, &work->state_bytes, error);
}

/* Frozen by its agent and standing still: all disks are of one moment, and so is @state (nullable),
 * the volume for its memory. */
static bool
snapshot_running(Work *work, const GuestSection *section, const char *state, GError **error)
{
    const GuestCall *call = work->call;
    g_autoptr(GuestHold) hold = guest_hold_beside(call, error);

    if (hold == NULL) {
        return false;
    }
    if (state == NULL) {
        guest_agent_freeze(call, section);
    }
    bool done =
        state != NULL ? snapshot_with_ram(work, state, error) : snapshot_paused(work, error);
    bool keeps_sync = !done || guest_sync_snapshot(call->cfs, call->vmid, work->name);
    g_autoptr(GError) paused = NULL;
    if (!operation_undo(call->vmid, EFFECT_STREAMED, NULL, &paused)) {
        guest_say(call, "WARN: VM %u: %s", call->vmid, paused->message);
    }
    guest_resume_after_copy(call);
    if (done && keeps_sync && state != NULL && guest_sync_is_mirrored(call->vmid)) {
        JsonObject *request = q_json_with_string("memory", state);

        json_object_set_int_member(request, "length", work->state_bytes);
        /* Each step of the transfer has its own time limit. */
        guest_say(call, "waiting for the synchronous replica");
        keeps_sync = guest_sync_ask(call->vmid, request, -1, NULL);
    }
    if (!keeps_sync) {
        q_file_unlock(guest_sync_suspend(call->vmid, "a snapshot", NULL));
    }
    return done;
}

static bool
snapshot_stopped(Work *work, GError **error)
{
    g_autoptr(GuestHold) hold = guest_hold_take(work->call, error);

    return hold != NULL && snapshot_disks(NULL, work, error);
}

/* Reads the file again, changes it and writes it: @work's long part was without the lock. */
typedef void (*ChangeFunc)(GuestConfig *config, const char *name, const GuestChange *change);

static bool
write_end(const Work *work, ChangeFunc change, GError **error)
{
    const GuestCall *call = work->call;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    GuestChange how = { .vmid = call->vmid, .running = work->running, .freed = freed };

    if (file == NULL) {
        return false;
    }
    change(file->config, work->name, &how);
    return operation_write(call, file, (OperationUpdate){ freed }, error);
}

static void
end_taken(GuestConfig *config, const char *name, const GuestChange *change)
{
    guest_snapshot_done(config, name);
}

static bool delete_snapshot(const GuestCall *call, const char *name, bool force, GError **error);

/* A snapshot of this name that somebody else has made (by hand, by a tool of the storage's) must
 * not be taken for ours: when ours fails, it is removed. */
static bool
check_name(const Work *work, GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];
        g_autoptr(GPtrArray) there = storage_snapshots(work->set, image->volume, error);

        if (there == NULL) {
            return q_prefix_error(error, "%s: ", image->key);
        }
        for (guint k = 0; k < there->len; k++) {
            if (strcmp(((StorageSnapshot *)there->pdata[k])->name, work->name) == 0) {
                return q_set_error(
                    error, Q_ERROR_EXISTS,
                    "%s: '%s' has a snapshot '%s' that is not this VM's: choose another name",
                    image->key, image->volume, work->name);
            }
        }
    }
    return true;
}

static bool
check_able(StorageSet *set, const GuestFile *file, GError **error)
{
    g_autofree char *why = guest_snapshot_unable(set, guest_config_main(file->config));

    return why == NULL || q_set_error(error, Q_ERROR_UNSUPPORTED, "VM %u: %s", file->vmid, why);
}

bool
guest_snapshot_check(const GuestCall *call, gconstpointer unused, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(call->cfs, error) : NULL;

    return set != NULL && check_able(set, file, error);
}

static bool
begin(Work *work, const char *description, bool with_ram, char **state, GuestFile **taken,
      GError **error)
{
    const GuestCall *call = work->call;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);

    if (file == NULL || !guest_file_check_lock(file, call->skiplock, error)
        || !work_open(work, file, guest_config_main(file->config), error)
        || !check_able(work->set, file, error)) {
        return false;
    }
    GuestSection *main = guest_config_main(file->config);
    if (work->running && !guest_check_recorded(call->cfs, call->vmid, error)) {
        return false;
    }
    GuestSection *section =
        guest_snapshot_begin(file->config, work->name, description, q_clock_wall_s(), error);
    if (section == NULL || !check_name(work, error)) {
        return false;
    }
    if (with_ram && !work->running) {
        guest_say(call, "VM %u is not running: there is no memory to save", call->vmid);
    } else if (with_ram) {
        g_autofree char *name = g_strdup_printf("state-%s", work->name);
        if (!guest_state_describe(call, main, section, error)
            || (*state = guest_state_alloc(call, work->set, main, NULL, name, error)) == NULL) {
            return false;
        }
        guest_set(section, "vmstate", *state);
    }
    if (!guest_file_write(call->cfs, file, error)) {
        return false;
    }
    *taken = g_steal_pointer(&file);
    return true;
}

/* Under the configuration's lock, which keeps the answer true. */
static bool
is_in_image(const GuestCall *call, const GuestFile *file)
{
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, NULL);
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));
    bool in_image = false;

    for (guint i = 0; set != NULL && i < images->len; i++) {
        in_image =
            in_image || storage_snapshot_by_qemu(set, ((GuestImage *)images->pdata[i])->volume);
    }
    return in_image;
}

static OperationKind
kind_of_snapshot(const GuestCall *call, bool in_image, bool with_ram)
{
    return with_ram && guest_running(call->vmid) ? OPERATION_SNAPSHOT_MEMORY
           : in_image                            ? OPERATION_SNAPSHOT_IMAGE
                                                 : OPERATION_SNAPSHOT;
}

bool
guest_snapshot(const GuestCall *call, const char *name, const char *description, bool with_ram,
               GError **error)
{
    g_auto(Work) work = { .call = call, .name = name };
    g_autoptr(Operation) outer = NULL;
    g_autoptr(GuestFile) before = operation_begin_read(call, OPERATION_SNAPSHOT, &outer, error);
    bool in_image = before != NULL && is_in_image(call, before);
    g_autoptr(Operation) operation =
        before != NULL ? operation_begin(call, kind_of_snapshot(call, in_image, with_ram), error)
                       : NULL;
    bool ends_sync = operation != NULL && in_image && with_ram;
    g_autoptr(QFileLock) suspended =
        ends_sync ? guest_sync_suspend(call->vmid, "a snapshot with memory", error) : NULL;
    g_autoptr(GuestFile) file = NULL;
    g_autofree char *state = NULL;
    g_autoptr(GError) cause = NULL, staying = NULL;

    if (operation == NULL || (ends_sync && suspended == NULL)
        || !begin(&work, description, with_ram, &state, &file, error)) {
        return false;
    }
    if ((work.running ? snapshot_running(&work, guest_config_main(file->config), state, &cause)
                      : snapshot_stopped(&work, &cause))
        && write_end(&work, end_taken, &cause)) {
        return true;
    }
    /* After an unknown result the snapshot may be complete. Else the node removes it too. */
    if (cause->code != Q_ERROR_UNKNOWN && !delete_snapshot(call, name, false, &staying)) {
        guest_say(call, "WARN: %s; the node retries that", staying->message);
    }
    return q_propagate_error(error, &cause);
}

/* ------------------------------------------------------------------ deleting one */

static bool
set_lock(const GuestCall *call, const char *value, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);

    if (file == NULL) {
        return false;
    }
    guest_set(guest_config_main(file->config), "lock", value);
    return guest_file_write(call->cfs, file, error);
}

static bool
delete_snapshot(const GuestCall *call, const char *name, bool force, GError **error)
{
    g_auto(Work) work = { .call = call, .name = name };
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(GuestHold) hold = NULL;

    if (file == NULL) {
        return false;
    }
    const GuestSection *section = guest_config_snapshot(file->config, name);
    const char *lock_value = guest_get(guest_config_main(file->config), "lock");
    /* What a dead task has left half made or half removed is removed to the end. */
    bool half = section != NULL && guest_get(section, "snapstate") != NULL && lock_value != NULL
                && q_is_word_of("snapshot snapshot-delete", lock_value);
    if (!guest_file_check_lock(file, call->skiplock || half, error)
        || !guest_snapshot_begin_delete(file->config, name, error)
        || !work_open(&work, file, section, error) || !guest_file_write(call->cfs, file, error)) {
        return false;
    }
    bool in_qemu = false;
    for (guint i = 0; i < work.disks->len; i++) {
        in_qemu = in_qemu || key_in_qemu(&work, work.disks->pdata[i]) != NULL;
    }
    g_autoptr(QFileLock) suspended =
        in_qemu ? guest_sync_suspend(call->vmid, "the removal of a snapshot", error) : NULL;
    hold = !in_qemu || suspended != NULL ? guest_hold_beside(call, error) : NULL;
    if (hold != NULL && remove_disks(&work, force, error)
        && guest_history_record(call->cfs, call->vmid, DISK_EVENT_SNAPSHOT_DELETED, name, error)) {
        return write_end(&work, guest_snapshot_forget, error);
    }
    set_lock(call, NULL, NULL); /* the guest is whole, and the snapshot says that it is not */
    return q_prefix_error(error, "snapshot '%s' is not removed yet: ", name);
}

bool
guest_snapshot_delete(const GuestCall *call, const char *name, bool force, GError **error)
{
    g_autoptr(Operation) operation =
        operation_begin(call, force ? OPERATION_SNAPSHOT_FORCE : OPERATION_SNAPSHOT_DELETE, error);

    return operation != NULL && delete_snapshot(call, name, force, error);
}

void
guest_snapshot_unlock(const GuestCall *call)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);

    if (file != NULL && guest_get(guest_config_main(file->config), "lock") != NULL
        && guest_snapshot_partial(file->config) != NULL && guest_import_check(call->cfs, NULL)) {
        guest_set(guest_config_main(file->config), "lock", NULL);
        Q_BEST_EFFORT(guest_file_write(call->cfs, file, NULL));
    }
}

bool
guest_snapshot_delete_later(const GuestCall *call, GuestFile *file, const char *name,
                            const char *volume, GError **error)
{
    const GuestSection *main = guest_config_main(file->config);
    GuestSection *section = guest_config_snapshot(file->config, name);
    g_autoptr(GPtrArray) images = guest_images(main);

    if (section != NULL && guest_get(section, "snapstate") == NULL) {
        return true; /* the name belongs to a new snapshot */
    }
    section = section != NULL ? section : guest_config_add_snapshot(file->config, name);
    guest_set(section, "snapstate", "delete");
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if (strcmp(image->volume, volume) == 0) {
            guest_set(section, image->key, guest_get(main, image->key));
        }
    }
    return guest_file_write(call->cfs, file, error);
}

/* ------------------------------------------------------------------ going back to one */

static void
end_rollback(GuestConfig *config, const char *name, const GuestChange *change)
{
    g_autofree char *generation = g_uuid_string_random();

    guest_snapshot_restore(config, name, generation, change);
    guest_set(guest_config_main(config), "lock", NULL);
}

static bool
check_rollback(const GuestCall *call, const GuestFile *file, const char *name, GError **error)
{
    const GuestSection *section = guest_config_snapshot(file->config, name);
    g_auto(GuestHa) ha = { 0 };

    if (section == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "snapshot '%s' does not exist", name);
    }
    if (guest_get(section, "snapstate") != NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "snapshot '%s' is not complete: qm delsnapshot %u %s", name, call->vmid,
                           name);
    }
    if (!guest_ha_read(call->cfs, call->vmid, &ha, error)) {
        return false;
    }
    /* HA would start what it finds ended, in the middle of it. */
    return !ha.managed || !q_is_word_of("started enabled", ha.state)
           || q_set_error(error, Q_ERROR_BUSY,
                          "VM %u is kept running by HA: ha-manager set vm:%u --state stopped first",
                          call->vmid, call->vmid);
}

/* Before the guest is stopped for it. */
static bool
check_disks(const Work *work, const GuestConfig *config, GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];

        if (!storage_check_rollback(work->set, image->volume, work->name, error)
            || !guest_snapshot_check_volume(work->set, config, work->name, image->volume, error)) {
            return q_prefix_error(error, "%s: ", image->key);
        }
    }
    return true;
}

static bool
roll_back_disks(const Work *work, guint *done, GError **error)
{
    /* A refusal for a later disk would leave the VM partly rolled back. */
    for (guint i = 0; i < work->disks->len; i++) {
        const GuestImage *image = work->disks->pdata[i];

        if (!deletion_gate_pass(work->set, work->call->cfs, image->volume, DELETION_ROLLBACK,
                                error)) {
            return q_prefix_error(error, "%s: ", image->key);
        }
    }
    for (*done = 0; *done < work->disks->len; (*done)++) {
        const GuestImage *image = work->disks->pdata[*done];
        Effect effect = { EFFECT_ROLLED_BACK, .subject = work->name, .volume = image->volume };

        if (!operation_store(work->call, &effect, error)
            || !storage_rollback(work->set, image->volume, work->name, error)) {
            return q_prefix_error(error, "%s: ", image->key);
        }
    }
    return true;
}

static bool
end_guest(const GuestCall *call, GError **error)
{
    GuestCall stop = *call;

    stop.timeout_s = 0;
    if (!guest_running(call->vmid)) {
        return true;
    }
    guest_say(call, "VM %u is running: stopping it, like a power cut", call->vmid);
    return guest_stop(&stop, error);
}

static bool
roll_back(Work *work, GError **error)
{
    const GuestCall *call = work->call;
    g_autoptr(GuestHold) hold = guest_hold_take(call, error);
    g_autoptr(GError) failed = NULL;
    guint done = 0;

    if (hold == NULL || !set_lock(call, "rollback", error)) {
        return false;
    }
    if (roll_back_disks(work, &done, &failed)) {
        return guest_history_record(call->cfs, call->vmid, DISK_EVENT_ROLLBACK, work->name, error)
               && write_end(work, end_rollback, error);
    }
    /* Disks may be of two times now, one alone too if it was cut off in the middle: the lock stays
     * until somebody has rolled back in full. */
    bool begun = g_error_matches(failed, Q_ERROR, Q_ERROR_TIMEOUT)
                 || g_error_matches(failed, Q_ERROR, Q_ERROR_IO);
    if (done == 0 && !begun && !work->half) {
        set_lock(call, NULL, NULL);
        return q_propagate_error(error, &failed);
    }
    return q_wrap_error(error, failed, Q_ERROR_IO,
                        "%s; the disks may be inconsistent or partly rolled back: the VM stays "
                        "locked until a rollback succeeds",
                        failed->message);
}

bool
guest_rollback(const GuestCall *call, const char *name, bool start, GError **error)
{
    g_auto(Work) work = { .call = call, .name = name };
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_ROLLBACK, &operation, error);

    if (file == NULL) {
        return false;
    }
    const char *lock = guest_get(guest_config_main(file->config), "lock");
    work.half = g_strcmp0(lock, "rollback") == 0;
    if (!guest_file_check_lock(file, call->skiplock || work.half, error)
        || !check_rollback(call, file, name, error)
        || !work_open(&work, file, guest_config_snapshot(file->config, name), error)
        || !check_disks(&work, file->config, error) || !end_guest(call, error)
        || !roll_back(&work, error)) {
        return false;
    }
    GuestCall again_running = *call;
    const GuestSection *section = guest_config_snapshot(file->config, name);
    if (guest_get(section, "vmstate") != NULL) {
        again_running.state_of = name;
    } else if (!start) {
        return true;
    }
    again_running.timeout_s = 0;
    return guest_start(&again_running, error);
}
