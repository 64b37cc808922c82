#pragma once
#include "guest/qemu/qmp.h"

/*
 * Callers name files and sockets by path, whether or not the VM is confined. Here the paths in a
 * command become descriptors, and the fdsets in a response become paths again. For an unconfined
 * QEMU, that applies only to the images of untrusted storages.
 */

typedef struct {
    int timeout_ms;
    int stall_ms; /* as in qmp_command_long(); 0: only the timeout counts */
} QmpLimit;

/** confined_qmp_command: as qmp_command(), which alone calls it */
JsonNode *confined_qmp_command(Qmp *qmp, uint32_t vmid, bool is_confined, const char *command,
                               JsonObject *arguments, QmpLimit limit, GError **error);

/** confined_qmp_check_start: for a new, unconfined QEMU that has got descriptors. It quits
 *  if it has opened other files for these images. */
[[nodiscard]] bool confined_qmp_check_start(uint32_t vmid, GError **error);

bool qmp_is_confined(const Qmp *qmp);

/** qmp_exchange: sends a command as it is, with @fd unless that is -1, and reads the response. */
JsonNode *qmp_exchange(Qmp *qmp, const char *command, JsonObject *arguments, int fd, QmpLimit limit,
                       GError **error);
