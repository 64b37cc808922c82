#pragma once
#include "guest/config/call.h"
#include "guest/core/config.h"
#include "storage/core/disk_fault.h"

/*
 * Consults the table of disk faults (table.c) for one VM. A check runs the rows that can block its
 * use, and updates the node's record with what they find. Call none of these functions while
 * connected to the VM's monitor.
 *
 * Errors: Q_ERROR_IO, with the cause and the command that ends it
 */

/** disk_faults_check: operation_begin() calls it for the use that an operation makes of the disks.
 */
[[nodiscard]] bool disk_faults_check(const GuestCall *call, DiskUse use, GError **error);

/** disk_faults_confirm: before a copy counts that began at @since_ms, by the monotonic clock. It
 *  also fails for a fault that has ended since. */
[[nodiscard]] bool disk_faults_confirm(const GuestCall *call, DiskUse use, int64_t since_ms,
                                       GError **error);

/** disk_faults_check_start: after the pre-start hook, which may provide the disks of @section. A
 *  start by HA returns a refusal only once the LRM knows the fault, so that it spends no attempt.
 *  @section: NULL for the check before, DISK_USE_PREPARATION
 */
[[nodiscard]] bool disk_faults_check_start(const GuestCall *call, const GuestSection *section,
                                           GError **error);

/** disk_faults_check_opened: QEMU has opened the disks of @section, and has not run yet. */
[[nodiscard]] bool disk_faults_check_opened(const GuestCall *call, const GuestSection *section,
                                            GError **error);

/** disk_faults_follow: lets the rows follow a change of the configuration, under its lock.
 *  @has_changed: false before the change, when only an editor can have changed the file */
void disk_faults_follow(const GuestCall *call, bool has_changed);

/* For the node's watcher. */
bool disk_faults_need_poll(uint32_t vmid);    /* it reads only files of this node */
void disk_faults_poll(const GuestCall *call); /* @call may lack a connection to the cluster */
