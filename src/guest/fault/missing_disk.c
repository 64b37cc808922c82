#include <errno.h>
#include <sys/stat.h>
#include "guest/core/volumes.h"
#include "guest/fault/table.h"
#include "storage/core/type.h"
#include "storage/node/deadline.h"
#include "storage/volume/claims.h"

/* Another program has moved or deleted the image file of a running VM. QEMU keeps the file open, so
 * only the next start would fail. Other kinds of volumes are not checked: that needs a command. */

constexpr int STAT_MS = 2000; /* a hung server must not delay the VM's other rows */

typedef struct {
    char *path;
    int failure; /* errno */
} Lookup;

static void
lookup_free(gpointer data)
{
    g_free(((Lookup *)data)->path);
    g_free(data);
}

static void
lookup_run(gpointer data)
{
    Lookup *lookup = data;
    struct stat info;

    lookup->failure = lstat(lookup->path, &info) == 0 ? 0 : errno;
}

static DiskVerdict
check_volume(StorageSet *set, const char *volume)
{
    g_autoptr(VolumeId) id = nullptr;
    Storage *storage = storage_of_volume(set, volume, &id, nullptr);

    if (storage == nullptr || guest_volume_is_cloudinit(volume)
        || storage_type_of(storage_section(storage))->layout != STORAGE_LAYOUT_FILES) {
        return DISK_SOUND;
    }
    g_autofree char *path = storage_is_lost(storage)
                                ? nullptr
                                : storage_path(set, volume, nullptr, nullptr, nullptr, nullptr);
    if (path == nullptr || path[0] != '/') {
        return DISK_UNKNOWN;
    }
    Lookup *lookup = g_new0(Lookup, 1);
    lookup->path = g_steal_pointer(&path);
    if (!storage_within(STAT_MS, lookup_run, lookup, lookup_free)) {
        return DISK_UNKNOWN;
    }
    int failure = lookup->failure;
    lookup_free(lookup);
    return failure == 0                                        ? DISK_SOUND
           : failure == ENOENT && disk_is_deleted(set, volume) ? DISK_FAULTY
                                                               : DISK_UNKNOWN;
}

/* An operation that deletes or renames a volume changes the VM's file first, or locks it. */
static bool
is_unchanged(const DiskProbe *probe, const GuestFile *file)
{
    g_autoptr(GuestFile) now = guest_file_read(probe->call->cfs, nullptr, file->vmid, nullptr);

    return now != nullptr && now->version == file->version
           && guest_get(guest_config_main(now->config), "lock") == nullptr;
}

DiskVerdict
missing_disk_detect(DiskProbe *probe, DiskFault *fault)
{
    if (!probe->is_running || !disk_probe_is_home(probe)) {
        return DISK_SOUND;
    }
    const GuestFile *file = disk_probe_file(probe);
    StorageSet *set = file != nullptr ? disk_probe_storages(probe) : nullptr;
    if (set == nullptr) {
        return DISK_UNKNOWN;
    }
    g_autoptr(GPtrArray) drives = volume_claims_of(set, disk_probe_section(probe), file->vmid);
    DiskVerdict verdict = DISK_SOUND;
    for (guint i = 0; i < drives->len; i++) {
        const VolumeClaim *drive = drives->pdata[i];
        DiskVerdict found = check_volume(set, drive->volume);

        if (found == DISK_FAULTY && is_unchanged(probe, file)) {
            fault->drive = g_strdup(drive->key);
            fault->text =
                g_strdup_printf("the file of its disk %s is missing, so it cannot start "
                                "again. Move the file back to the path that this command prints: "
                                "pvesm path %s",
                                drive->key, drive->volume);
            return DISK_FAULTY;
        }
        verdict = found != DISK_SOUND ? DISK_UNKNOWN : verdict;
    }
    return verdict;
}
