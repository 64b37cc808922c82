#pragma once
#include "guest/qemu/qmp.h"

/*
 * For qmp.c alone. Callers name files and sockets by path, whether or not the VM is confined. Here
 * the paths in a command become descriptors, and the fdsets in a response become paths again.
 */

typedef struct {
    int timeout_ms;
    int stall_ms; /* as in qmp_command_long(); 0: only the timeout counts */
} QmpLimit;

/** confined_qmp_command: as qmp_command(), for a confined QEMU */
JsonNode *confined_qmp_command(Qmp *qmp, uint32_t vmid, const char *command, JsonObject *arguments,
                               QmpLimit limit, GError **error);

/** qmp_exchange: sends a command as it is, with @fd unless that is -1, and reads the response. */
JsonNode *qmp_exchange(Qmp *qmp, const char *command, JsonObject *arguments, int fd, QmpLimit limit,
                       GError **error);
