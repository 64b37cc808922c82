#pragma once
#include "guest/core/config.h"

/* Lines of a VM's file that may name a volume, and do not count. Such a file does not prove that
 * the VM has no other volumes (D3). Other faulty lines are only warnings. */

typedef struct {
    int line;          /* from 1 */
    bool is_attached;  /* it may be a disk of the VM itself, not of a snapshot or an unused one */
    const char *cause; /* static; completes "line 7 …" */
} GuestLineFault;

/** guest_config_fault: (nullable): the first line that may be an attached disk, or else the first
 *  other one, as @config was parsed */
const GuestLineFault *guest_config_fault(const GuestConfig *config);

/** guest_config_set_encoding_fault: the file is not UTF-8, so any line may be a disk. @message
 *  replaces the warnings. guest_config_encoding_fault() returns it, or NULL. */
void guest_config_set_encoding_fault(GuestConfig *config, const char *message);
const char *guest_config_encoding_fault(const GuestConfig *config);

/** guest_config_set_lossy: the file has bytes that are not UTF-8, which @config has as U+FFFD. */
void guest_config_set_lossy(GuestConfig *config);
[[nodiscard]] bool guest_config_is_lossy(const GuestConfig *config);

/** guest_line_volume: (transfer full) (nullable): the ID of a VM's volume anywhere in @line */
char *guest_line_volume(const char *line);
