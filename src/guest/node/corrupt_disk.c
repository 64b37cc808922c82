#include "guest/node/corrupt_disk.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/qemu/corrupt.h"
#include "guest/qemu/process.h"
#include "storage/storage.h"

enum { QMP_MS = 3000 };

/* (transfer full) (nullable) */
static char *
find_drive(uint32_t vmid, const char *known)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, NULL);
    char *drive = NULL;

    if (!corrupt_find_drive(qmp, &drive, NULL)) {
        return g_strdup(known);
    }
    /* Not without @known: QEMU logs the mark before it gives the disk up. */
    if (known != NULL && drive == NULL) {
        corrupt_forget(vmid);
    }
    return drive;
}

JsonObject *
guest_find_corrupt_disks(JsonObject *known, bool *is_incomplete)
{
    g_autoptr(GArray) vmids = guest_list_running();
    JsonObject *drives = json_object_new();

    *is_incomplete = false;
    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *name = g_strdup_printf("%u", vmid);
        bool is_logged = corrupt_is_logged(vmid);
        g_autofree char *drive =
            is_logged ? find_drive(vmid, q_json_string(known, name, NULL)) : NULL;

        *is_incomplete |= is_logged && drive == NULL;
        q_json_set_optional(drives, name, drive);
    }
    return drives;
}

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
