#include "guest/fault/table.h"
#include "guest/qemu/corrupt.h"

/* An operation could not be undone in a QEMU that has given up a qcow2 image. */
DiskVerdict
corrupt_image_detect(DiskProbe *probe, DiskFault *fault)
{
    uint32_t vmid = probe->call->vmid;
    g_autoptr(GError) error = nullptr;

    if (!probe->is_running || !corrupt_is_logged(vmid)) {
        return DISK_SOUND;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, &error);
    if (qmp == nullptr || !corrupt_find_drive(qmp, &fault->drive, &error)) {
        fault->text = g_strdup(error->message);
        return DISK_UNSAFE;
    }
    if (fault->drive != nullptr) {
        fault->text = g_strdup_printf("QEMU has marked the disk %s as corrupt", fault->drive);
        return DISK_FAULTY;
    }
    /* The disk was detached. Without a record, QEMU has logged the mark and still has the disk. */
    if (probe->is_recorded) {
        corrupt_forget(vmid);
    }
    return DISK_SOUND;
}
