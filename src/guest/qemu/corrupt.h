#pragma once
#include "guest/qemu/qmp.h"

/* A QEMU that finds damage in the metadata of a qcow2 image marks the image as corrupt, and fails
 * each request to it from then on. QEMU crashes if it is asked to describe such a disk. */

/** corrupt_is_logged: whether the VM's QEMU has done that since corrupt_forget(). It does not ask
 * QEMU. */
bool corrupt_is_logged(uint32_t vmid);

/** corrupt_forget: the corrupt disk has been detached */
void corrupt_forget(uint32_t vmid);

/** corrupt_find_drive: @drive: (out) (transfer full): "scsi0"; NULL if no such disk is attached.
 *  Returns: false if QEMU does not tell */
bool corrupt_find_drive(Qmp *qmp, char **drive, GError **error);

/** corrupt_check_command: refuses @command if it would describe a corrupt disk.
 *  @arguments: (nullable) */
[[nodiscard]] bool corrupt_check_command(Qmp *qmp, uint32_t vmid, const char *command,
                                         JsonObject *arguments, GError **error);

/* The reason of each I/O error of a corrupt disk, except for the one that has found the damage. */
#define CORRUPT_IO_ERROR "No medium found"
