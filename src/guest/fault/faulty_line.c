#include "guest/core/line_faults.h"
#include "guest/fault/table.h"

/* D3: a file with a line that may be a disk does not prove which disks the VM has. */
DiskVerdict
faulty_line_detect(DiskProbe *probe, DiskFault *fault)
{
    /* A copy that began with a correct file has all disks. */
    const GuestFile *file = probe->since_ms == 0 ? disk_probe_file(probe) : nullptr;

    if (file == nullptr) {
        return DISK_UNKNOWN;
    }
    if (guest_config_encoding_fault(file->config) != nullptr) {
        fault->text = g_strdup(guest_config_encoding_fault(file->config));
        return DISK_FAULTY;
    }
    const GuestLineFault *line = guest_config_fault(file->config);
    if (line != nullptr) {
        fault->text = g_strdup_printf("line %d of its configuration %s. Correct or delete that "
                                      "line: editor +%d /etc/pve/%s",
                                      line->line, line->cause, line->line, file->path);
        if (!line->is_attached) {
            fault->blocks &=
                ~(DISK_USE_PREPARATION | DISK_USE_START | DISK_USE_BACKUP | DISK_USE_REPLICATION);
        }
        return DISK_FAULTY;
    }
    if (guest_section_is_empty(guest_config_main(file->config))) {
        fault->text = g_strdup_printf("its configuration is empty. Revert the last change, which "
                                      "this command lists: pvecm history qemu-server/%u.conf",
                                      file->vmid);
        fault->blocks &= ~DISK_USE_REMOVAL;
        return DISK_FAULTY;
    }
    return DISK_SOUND;
}
