#include "guest/core/monitor_command.h"
#include <string.h>
#include "base/property_string.h"

/* QEMU compares the whole name with each alias of a command, and completes no prefix. Commands with
 * free-form options, such as device_add, qom-set and qemu-io, can name a file in them.
 * Source: QEMU's documentation, "QEMU Monitor". */
static const char allowed[] =
    "? announce_self balloon block_job_cancel block_job_complete block_job_pause block_job_resume "
    "block_job_set_speed block_resize block_set_io_throttle boot_set c calc_dirty_rate "
    "cancel_vcpu_dirty_limit chardev-remove chardev-send-break cont cpu delvm device_del drive_del "
    "eject expire_password gva2gpa help hostfwd_remove i info loadvm mce migrate_cancel "
    "mouse_button mouse_move mouse_set netdev_del nmi o object_del one-insn-per-tb p "
    "pcie_aer_inject_error print q qom-get qom-list quit ringbuf_read ringbuf_write s savevm "
    "sendkey set_link set_password set_vcpu_dirty_limit singlestep snapshot_blkdev_internal "
    "snapshot_delete_blkdev_internal stop sum sync-profile system_powerdown system_reset "
    "system_wakeup watchdog_action x xp";

enum { SHOWN_NAME_BYTES = 40 };

bool
guest_monitor_check(const char *line, GError **error)
{
    g_autofree char *command = g_strstrip(g_strdup(line));

    /* QEMU runs one command for each request. The list does not rely on that. */
    for (const char *c = command; *c != '\0'; c++) {
        if (*c == ';' || (!g_ascii_isprint(*c) && *c != '\t')) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "only root can send a monitor command with several lines, a "
                               "semicolon or characters other than ASCII");
        }
    }
    if (*command == '\0') {
        return true;
    }
    command[strcspn(command, " \t/")] = '\0'; /* "x/10i $pc" is the command "x" */
    return q_is_word_of(allowed, command)
           || q_set_error(error, Q_ERROR_DENIED,
                          "only root can run the monitor command '%.*s': others are limited to "
                          "commands that cannot reach the host",
                          SHOWN_NAME_BYTES, command);
}
