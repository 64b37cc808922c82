#include <string.h>
#include "guest/config/unlisted.h"
#include "guest/core/volumes.h"
#include "guest/fault/disk_list.h"
#include "guest/fault/table.h"
#include "guest/core/line_faults.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "storage/core/volume_id.h"
#include "storage/identity.h"
#include "storage/volume/volume.h"
#include "sys/wait.h"

/* D3: a disk whose line was deleted, or cut off with the end of the file, is still the VM's. */

constexpr int HOTPLUG_MS = 3000; /* between QEMU's new device and its line in the file */
constexpr int HOTPLUG_POLL_MS = 100;
constexpr int READ_TRIES = 5;

#define DISK_DEVICES "child<(virtio-blk.*|ide-hd|scsi-(hd|block))>"

/* Unlike query-block, this asks no storage server.
 * Returns: (transfer full) (nullable) (element-type utf8): the keys of QEMU's disks */
static GPtrArray *
running_disks(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, nullptr);
    g_autoptr(JsonNode) answer =
        qmp != nullptr
            ? qmp_command(qmp, "qom-list", q_json_with_string("path", "/machine/peripheral"),
                          QMP_COMMAND_MS, nullptr)
            : nullptr;
    JsonArray *rows = q_json_rows(answer);

    if (rows == nullptr) {
        return nullptr;
    }
    GPtrArray *keys = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *id = q_json_string(row, "name", "");
        const GuestKey *key = guest_key_find(id, nullptr);

        if (key != nullptr && guest_key_is_disk(key)
            && q_matches(DISK_DEVICES, q_json_string(row, "type", ""))) {
            g_ptr_array_add(keys, g_strdup(id));
        }
    }
    return keys;
}

/* (nullable) */
static const char *
first_unlisted(const GuestConfig *config, const GPtrArray *keys)
{
    const GuestSection *section = guest_config_main(config);
    const char *args = guest_get(section, "args");

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *id = g_strconcat("id=", keys->pdata[i], nullptr);

        if (guest_get(section, keys->pdata[i]) == nullptr
            && (args == nullptr || strstr(args, id) == nullptr)) {
            return keys->pdata[i];
        }
    }
    return nullptr;
}

static DiskVerdict
report_running(const GuestCall *call, const char *key, DiskFault *fault)
{
    fault->drive = g_strdup(key);
    fault->text = g_strdup_printf("it runs with a disk %s that its configuration lacks. Revert the "
                                  "edit of that line, which this command lists: "
                                  "pvecm history qemu-server/%u.conf",
                                  key, call->vmid);
    fault->blocks &= ~(DISK_USE_PREPARATION | DISK_USE_START);
    return DISK_FAULTY;
}

/* The file is read after QEMU's list, because a hot-plug changes it last. */
static DiskVerdict
compare_with_qemu(const DiskProbe *probe, DiskFault *fault)
{
    const GuestCall *call = probe->call;
    g_autoptr(GPtrArray) keys = running_disks(call->vmid);
    QWait wait = q_wait_begin(HOTPLUG_MS, HOTPLUG_POLL_MS);

    while (keys != nullptr) {
        g_autoptr(GuestFile) file = guest_file_read(call->cfs, nullptr, call->vmid, nullptr);

        if (file == nullptr) {
            break;
        }
        const char *key = first_unlisted(file->config, keys);
        if (key == nullptr) {
            return DISK_SOUND;
        }
        if (guest_get(guest_config_pending(file->config), key) == nullptr
            || !q_wait_pause(&wait, nullptr)) {
            return report_running(call, key, fault);
        }
    }
    return DISK_UNKNOWN;
}

static bool
exists(StorageSet *set, const char *volume)
{
    if (volume[0] == '/') {
        return g_file_test(volume, G_FILE_TEST_EXISTS);
    }
    g_autoptr(StorageVolume) found = storage_volume_stat(set, volume, nullptr);
    return found != nullptr;
}

/* Finds what QEMU's list of devices does not show: a mistyped volume, or a lost EFI or TPM disk. */
static DiskVerdict
compare_with_run(DiskProbe *probe, const GPtrArray *claims, DiskFault *fault)
{
    StorageSet *set = disk_probe_storages(probe);

    if (set == nullptr) {
        return DISK_UNKNOWN;
    }
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);
    for (guint i = 0; i < claims->len; i++) {
        const VolumeClaim *claim = claims->pdata[i];
        g_autofree char *listed =
            guest_volume_of(guest_config_main(probe->file->config), claim->key);

        if (listed != nullptr ? !volume_identity_overlaps(volume_resolve(resolver, listed),
                                                          volume_resolve(resolver, claim->volume))
                              : q_is_word_of("efidisk0 tpmstate0", claim->key)) {
            report_running(probe->call, claim->key, fault);
            if (listed != nullptr && exists(set, listed)) {
                g_free(fault->text);
                fault->text = g_strdup_printf(
                    "it runs with '%s' as %s, and its configuration has '%s'. Revert the edit of "
                    "that line, or apply it: qm reboot %u",
                    claim->volume, claim->key, listed, probe->call->vmid);
            }
            return DISK_FAULTY;
        }
    }
    return DISK_SOUND;
}

/* Another volume that exists is the user's choice. A mistyped digit names a disk that belongs to
 * another VM or drive. */
static bool
is_replaced(const GuestFile *file, StorageSet *set, const ListedDisk *disk)
{
    g_autofree char *volume = guest_volume_of(guest_config_main(file->config), disk->key);

    if (volume == nullptr || disk->is_key_reused || g_str_equal(volume, disk->volume)) {
        return false;
    }
    uint32_t owner = claim_owner_of(volume);
    return (owner == 0 || owner == file->vmid || owner == claim_owner_of(disk->volume))
           && exists(set, volume);
}

static bool
still_counts(DiskProbe *probe, const GuestFile *file, const ListedDisk *disk)
{
    StorageSet *set = disk_probe_storages(probe);

    return set == nullptr || !(is_replaced(file, set, disk) || disk_is_deleted(set, disk->volume));
}

/* A running VM is compared with its QEMU, whose list of devices lacks only the EFI and TPM disks.
 */
static DiskVerdict
report_lacking(DiskProbe *probe, const GuestFile *file, const GPtrArray *lacking, DiskFault *fault)
{
    for (guint i = 0; i < lacking->len; i++) {
        const ListedDisk *disk = lacking->pdata[i];

        if ((probe->is_running && !q_is_word_of("efidisk0 tpmstate0", disk->key))
            || !still_counts(probe, file, disk)) {
            continue;
        }
        if (probe->is_running) {
            return report_running(probe->call, disk->key, fault);
        }
        fault->drive = g_strdup(disk->key);
        fault->text = g_strdup_printf("its configuration lacks its disk %s, '%s'. Restore that "
                                      "line, or accept the edit: qm disk rescan --vmid %u",
                                      disk->key, disk->volume, file->vmid);
        return DISK_FAULTY;
    }
    return DISK_SOUND;
}

static DiskVerdict
compare_with_list(DiskProbe *probe, DiskFault *fault)
{
    CfsClient *cfs = probe->call->cfs;
    g_autoptr(GuestFile) newer = nullptr;
    const GuestFile *file = probe->file;

    for (int tries = 0; file != nullptr && tries < READ_TRIES; tries++) {
        g_autoptr(GPtrArray) lacking = disk_list_lacking(cfs, file, nullptr);

        if (lacking != nullptr) {
            return report_lacking(probe, file, lacking, fault);
        }
        guest_file_free(newer);
        file = newer = guest_file_read(cfs, probe->file->node, probe->file->vmid, nullptr);
    }
    return DISK_UNKNOWN;
}

static bool
stays_listed(const ListedDisk *disk, gpointer data)
{
    DiskProbe *probe = data;

    return !disk_probe_is_home(probe) || guest_config_fault(probe->file->config) != nullptr
           || still_counts(probe, probe->file, disk);
}

/* After a failure, the VM's next operation or start updates the list. */
void
unlisted_disk_follow(DiskProbe *probe, bool has_changed)
{
    const GuestCall *call = probe->call;
    const GuestFile *file = disk_probe_file(probe);

    if (file != nullptr || probe->is_gone) {
        Q_BEST_EFFORT(disk_list_update(call->cfs, call->vmid, file, stays_listed, probe, nullptr));
    }
}

static bool
is_current_run(uint32_t vmid, const char *run)
{
    GuestProcess process;
    g_autofree char *current =
        guest_process(vmid, &process) ? guest_process_start_id(process.pid) : nullptr;

    return current != nullptr && g_strcmp0(current, run) == 0;
}

DiskVerdict
unlisted_disk_detect(DiskProbe *probe, DiskFault *fault)
{
    const GuestFile *file = probe->since_ms == 0 ? disk_probe_file(probe) : nullptr;

    if (file == nullptr) {
        return DISK_UNKNOWN;
    }
    if (guest_config_fault(file->config) != nullptr
        && guest_config_fault(file->config)->is_attached) {
        return DISK_SOUND; /* the row before this one names the line */
    }
    DiskVerdict listed = compare_with_list(probe, fault);
    if (listed == DISK_FAULTY || !probe->is_running) {
        return listed;
    }
    g_autofree char *run = nullptr;
    g_autoptr(GPtrArray) claims =
        guest_unlisted_claims(probe->call->cfs, file->vmid, file->text, &run);
    if (claims == nullptr) {
        return DISK_UNKNOWN;
    }
    if (claims->len > 0 && is_current_run(file->vmid, run)
        && compare_with_run(probe, claims, fault) == DISK_FAULTY) {
        return DISK_FAULTY;
    }
    return compare_with_qemu(probe, fault);
}
