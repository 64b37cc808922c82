#include "guest/node/corrupt_disk.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/qemu/qmp.h"
#include "storage/storage.h"

enum { QMP_MS = 3000 };

static bool
is_on_local_storage(CfsClient *cfs, const char *volid)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const Storage *storage = set != NULL ? storage_get(set, id, NULL) : NULL;

    return storage != NULL && !storage_is_shared(storage);
}

/* A device is "scsi0", or "/machine/peripheral/virtio0/virtio-backend". */
static bool
has_failed_read(uint32_t vmid, const char *drive)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, NULL);
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-blockstats", NULL, QMP_MS, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_auto(GStrv) names = g_strsplit(q_json_string(row, "qdev", ""), "/", -1);

        if (g_strv_contains((const char *const *)names, drive)) {
            return q_json_int(q_json_object(row, "stats"), "failed_rd_operations", 0) > 0;
        }
    }
    return false;
}

bool
guest_corrupt_disk_needs_replica(CfsClient *cfs, uint32_t vmid, const char *drive, bool is_paused)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    const GuestSection *section = file != NULL ? guest_config_main(file->config) : NULL;
    g_autofree char *volid = section != NULL ? guest_volume_of(section, drive) : NULL;
    /* NULL for the EFI disk, which has neither option */
    g_autoptr(GuestDrive) disk =
        volid != NULL ? guest_drive_parse(drive, guest_get(section, drive), NULL) : NULL;

    if (volid == NULL || (disk != NULL && !q_property_bool(disk->options, "replicate", true))
        || !is_on_local_storage(cfs, volid)) {
        return false;
    }
    /* With another action, the administrator has left errors to the guest, as for its own RAID. */
    return is_paused
           || (disk != NULL && g_str_equal(q_property_get(disk->options, "werror", "stop"), "stop")
               && has_failed_read(vmid, drive));
}
