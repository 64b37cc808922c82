#include "guest/fault/table.h"
#include "guest/qemu/corrupt.h"

#define START DISK_USE_START
#define RUN DISK_USE_RUN
#define COPY DISK_USE_COPY
#define MIGRATION DISK_USE_MIGRATION
#define OFFLINE_MIGRATION DISK_USE_OFFLINE_MIGRATION
#define BACKUP DISK_USE_BACKUP
#define REPLICATION DISK_USE_REPLICATION
#define RECOVERY DISK_USE_RECOVERY
#define PREPARATION DISK_USE_PREPARATION
#define REMOVAL DISK_USE_REMOVAL
#define NEEDS_ALL_DISKS                                                                            \
    (PREPARATION | START | COPY | MIGRATION | OFFLINE_MIGRATION | BACKUP | REPLICATION)

#define CHECK_BOTH_DISKS                                                                           \
    "Do as the message says. If the VM was running, it may have used the other disk meanwhile, "   \
    "so check both disks."

/* The rows run in this order, and the first refusal is reported. */
/* clang-format off */
const DiskFaultRow disk_fault_rows[] = {
    { "faulty-line", faulty_line_detect, NEEDS_ALL_DISKS | REMOVAL,
      "Correct the VM's configuration. Nothing is deleted meanwhile." },

    { "unlisted-disk", unlisted_disk_detect, NEEDS_ALL_DISKS,
      "Do as the message says. Nothing is deleted meanwhile.",
      .follow = unlisted_disk_follow },

    { DISK_FAULT_CORRUPT, corrupt_image_detect, COPY | MIGRATION | BACKUP | RECOVERY,
      "Stop the VM, or detach that disk.",
      .is_polled = corrupt_is_logged },

    { "lun-device", lun_device_detect, RUN | COPY | MIGRATION | BACKUP,
      CHECK_BOTH_DISKS,
      .field = "lun-fault", .is_polled = lun_is_used },

    { "lun", lun_detect, START | RUN | COPY | MIGRATION | BACKUP | RECOVERY,
      CHECK_BOTH_DISKS,
      .field = "lun-fault", .is_polled = lun_is_used, .follow = lun_follow },

    { "other-volume", other_volume_detect, MIGRATION | BACKUP | REPLICATION,
      "Correct the VM's configuration, or restart the VM." },

    { "other-writer", other_writer_detect, START,
      "Stop the other VM, detach the volume, or give each drive of a raw volume shared=1." },

    /* QEMU still has the data, so this blocks nothing that could save it. */
    { "missing-disk", missing_disk_detect, RECOVERY,
      "Do not stop the VM: QEMU may have the only copy of that disk. If the file was deleted, back "
      "the VM up while it runs, and restore that backup.",
      .is_routine = true },

    { 0 },
};
/* clang-format on */
