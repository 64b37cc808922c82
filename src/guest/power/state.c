#include "guest/power/state.h"
#include <string.h>
#include <unistd.h>
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/device/hardware.h"
#include "guest/qemu/migration.h"
#include "guest/qemu/volume_file.h"
#include "guest/volume/release.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "sys/clock.h"
#include "sys/progress.h"
#include "sys/space.h"

#define FD_NAME "state"
#define POLL_MS 100
#define STALL_MS 60000 /* without a byte written or read: the storage hangs */
#define SAY_MS 10000

/* ------------------------------------------------------------------ the stream */

/* The end of a migration into or out of a file; @pause: also stops at pre-switchover. */
static bool
wait_for(const GuestCall *call, Qmp *qmp, bool pause, const char *written, GError **error)
{
    int64_t said_ms = q_clock_mono_ms();
    QProgress progress = q_progress_start(STALL_MS);
    bool stopped = false;

    for (;;) {
        g_autoptr(JsonNode) answer = qmp_command_long(qmp, "query-migrate", NULL, STALL_MS, error);
        JsonObject *info =
            answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
        JsonObject *ram = info != NULL ? q_json_object(info, "ram") : NULL;
        const char *status = info != NULL ? q_json_string(info, "status", "none") : NULL;
        int64_t done = ram != NULL ? q_json_int(ram, "transferred", 0) : 0;
        int64_t now_ms = q_clock_mono_ms();

        if (status == NULL) {
            return false;
        }
        if (strcmp(status, "completed") == 0 || (pause && strcmp(status, "pre-switchover") == 0)) {
            return true;
        }
        if (q_is_word_of("failed cancelled", status)) {
            return q_set_error(error, Q_ERROR_IO, "the state was not %s: %s",
                               pause ? "saved" : "carried over",
                               q_json_string(info, "error-desc", "no reason given"));
        }
        uint64_t rest_bytes = ram != NULL ? (uint64_t)q_json_int(ram, "remaining", 0) : 0;
        if (!q_space_check(written, 1, rest_bytes, error)) {
            return false;
        }
        /* A guest that changes its memory faster than the storage takes it must stand still. */
        if (pause && ram != NULL && !stopped && done / 4 * 3 > q_json_int(ram, "total", 0)) {
            guest_say(call, "the VM changes its memory too fast: pausing it for the rest");
            stopped = qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, NULL);
        }
        /* QEMU does not count what it loads. */
        if (q_progress_is_stalled(&progress, ram != NULL ? (uint64_t)done : qmp_progress(qmp))) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the storage for the state does not respond");
        }
        if (now_ms - said_ms > SAY_MS && done > 0) {
            guest_say(call, "%" G_GINT64_FORMAT " MiB of state written", done >> 20);
            said_ms = now_ms;
        }
        if (!pause || done == 0) {
            g_usleep(POLL_MS * 1000 / (done > 0 ? 1 : 5));
        } else if (!qmp_yield(qmp, POLL_MS, STALL_MS, error)) {
            return false;
        }
    }
}

/* As fast as it goes; and a state that is cut off in the middle does not hold up the guest. A QEMU
 * that has moved here still knows how it came: encrypted, and with answers to the other side. */
static bool
prepare(Qmp *qmp, GError **error)
{
    static const char *const wanted[] = { "events", "pause-before-switchover", NULL };
    static const char *const moved[] = { "return-path",   "postcopy-ram", "dirty-bitmaps",
                                         "auto-converge", "multifd",      NULL };
    JsonObject *parameters = json_object_new();

    json_object_set_int_member(parameters, "max-bandwidth", MIGRATE_UNLIMITED_BYTES_S);
    json_object_set_int_member(parameters, "downtime-limit", 300);
    json_object_set_string_member(parameters, "tls-creds", "");
    json_object_set_string_member(parameters, "tls-hostname", "");
    return qmp_do(qmp, "migrate-set-parameters", parameters, QMP_COMMAND_MS, error)
           && migrate_set_capabilities(qmp, moved, false, error)
           && migrate_set_capabilities(qmp, wanted, true, error);
}

static bool
go_on(Qmp *qmp, GError **error)
{

    return qmp_do(qmp, "migrate-continue", q_json_with_string("state", "pre-switchover"),
                  QMP_COMMAND_MS, error);
}

static bool
save(const GuestCall *call, Qmp *qmp, int fd, const char *path, GuestRestFunc rest, gpointer data,
     GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "uri", "fd:" FD_NAME);
    if (!prepare(qmp, error) || !qmp_give_fd(qmp, FD_NAME, fd, error)) {
        json_object_unref(arguments);
        return false;
    }
    if (!qmp_do(qmp, "migrate", arguments, QMP_COMMAND_MS, error)) {
        /* QEMU keeps the descriptor of a migration that it refuses, and so the volume. */
        qmp_do(qmp, "closefd", q_json_with_string("fdname", FD_NAME), QMP_COMMAND_MS, NULL);
        return false;
    }
    bool done = wait_for(call, qmp, true, path, error) && (rest == NULL || rest(qmp, data, error))
                && go_on(qmp, error) && wait_for(call, qmp, false, NULL, error);
    if (!done) {
        qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, NULL);
    }
    return done;
}

bool
guest_state_save(const GuestCall *call, const char *path, GuestRestFunc rest, gpointer data,
                 int64_t *length, GError **error)
{
    static const char *const pausing[] = { "pause-before-switchover", NULL };
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);
    g_autoptr(VolumeFile) file = qmp != NULL ? volume_file_open(path, true, error) : NULL;

    if (file == NULL) {
        return false;
    }
    bool done = save(call, qmp, volume_file_fd(file), path, rest, data, error);
    qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, NULL);
    migrate_set_capabilities(qmp, pausing, false, NULL);
    if (length != NULL) {
        *length = lseek(volume_file_fd(file), 0, SEEK_CUR); /* QEMU shares the offset */
    }
    /* A state that is lost with the power is none. */
    return done && volume_file_sync(file, error);
}

bool
guest_state_load(const GuestCall *call, Qmp *qmp, const char *path, GError **error)
{
    g_autoptr(VolumeFile) file = volume_file_open(path, false, error);
    JsonObject *arguments;

    if (file == NULL || !qmp_give_fd(qmp, FD_NAME, volume_file_fd(file), error)) {
        return false;
    }
    arguments = json_object_new();
    json_object_set_string_member(arguments, "uri", "fd:" FD_NAME);
    return qmp_do_long(qmp, "migrate-incoming", arguments, STALL_MS, error)
           && wait_for(call, qmp, false, NULL, error);
}

/* QEMU would refuse, too, but only when a volume has been made, and by an address. */
static bool
check_savable(const GuestSection *main, GError **error)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(main);

    for (guint i = 0; i < keys->len; i++) {
        if (q_matches("(hostpci|virtiofs)\\d+", keys->pdata[i])) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "%s: the state of a device or directory of the host cannot be saved",
                               (char *)keys->pdata[i]);
        }
    }
    return true;
}

bool
guest_state_describe(const GuestCall *call, const GuestSection *main, GuestSection *to,
                     GError **error)
{
    g_auto(GuestHardware) hardware = { 0 };

    if (!check_savable(main, error) || !guest_hardware_read(call->vmid, main, &hardware, error)) {
        return false;
    }
    guest_set(to, "runningmachine", hardware.machine);
    guest_set(to, "runningcpu", hardware.cpu);
    guest_set(to, "running-nets-host-mtu", hardware.nets_mtu);
    guest_set(to, "running-padded", hardware.is_padded ? "1" : NULL);
    return true;
}

/* ------------------------------------------------------------------ its volume */

static const char *
storage_of_disks(StorageSet *set, const GuestSection *section, char **found)
{
    g_autoptr(GPtrArray) drives = guest_drives(section, NULL);
    bool shared = false;

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        g_autoptr(VolumeId) id = volume_id_parse(guest_drive_file(drive), NULL);
        Storage *storage =
            id != NULL && !drive->cdrom ? storage_get(set, volume_id_storage(id), NULL) : NULL;

        if (storage != NULL && (*found == NULL || (!shared && storage_is_shared(storage)))) {
            g_free(*found);
            *found = g_strdup(storage_id(storage));
            shared = storage_is_shared(storage);
        }
    }
    return *found;
}

/* Older releases can have left one without a journal entry. */
static bool
remove_leftover(const GuestCall *call, StorageSet *set, const char *volume, GError **error)
{
    g_autoptr(StorageVolume) there = storage_volume_stat(set, volume, NULL);
    g_autoptr(GuestFile) file =
        there != NULL ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    g_autofree char *use = file != NULL ? guest_volume_use(file->config, volume) : NULL;

    return there == NULL
           || (file != NULL
               && (use != NULL || guest_free_volume(set, call->cfs, call->vmid, volume, error)));
}

char *
guest_state_storage(StorageSet *set, const GuestSection *section, const char *storage)
{
    g_autofree char *of_disks = NULL;

    if (storage == NULL) {
        storage = guest_get(section, "vmstatestorage");
    }
    if (storage == NULL) {
        storage = storage_of_disks(set, section, &of_disks);
    }
    return g_strdup(storage != NULL ? storage : "local");
}

char *
guest_state_alloc(const GuestCall *call, StorageSet *set, const GuestSection *section,
                  const char *wanted, const char *name, GError **error)
{
    g_autofree char *storage = guest_state_storage(set, section, wanted);
    /* Twice the memory: what changes while it is written is written again. */
    uint64_t bytes = (guest_config_memory_mib(section) * 2 + 500) * 1024 * 1024;
    Storage *there = storage_get(set, storage, error);
    if (there == NULL || !storage_activate(there, error)) {
        return NULL;
    }
    bool is_file = storage_type_find(storage_type(there))->layout == STORAGE_LAYOUT_FILES;
    g_autofree char *file = g_strdup_printf("vm-%u-%s%s", call->vmid, name, is_file ? ".raw" : "");
    g_autofree char *volume = is_file ? g_strdup_printf("%s:%u/%s", storage, call->vmid, file)
                                      : g_strdup_printf("%s:%s", storage, file);
    return remove_leftover(call, set, volume, error)
               ? operation_alloc(call, set, storage, file, "raw", bytes, error)
               : NULL;
}
