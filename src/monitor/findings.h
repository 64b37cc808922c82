#pragma once
#include "base/json.h"
#include "monitor/facts.h"

/* How a check of `pvecm doctor` reports. A check is a function that takes a Doctor, and that
 * monitor_doctor() calls. It must not ask another node or need quorum. */

typedef enum { WARNING, FAULT } Severity;

typedef struct {
    const MonitorCluster *cluster;
    GPtrArray *vms; /* ViewSample */
    bool uses_ha;
    JsonArray *rows[2]; /* by Severity */
} Doctor;

/**
 * finding_add:
 * @check: the kind of finding, e.g. "watchdog"
 *
 * Returns: (transfer none): the row; set its "node" and "vmid" if it concerns one
 */
JsonObject *finding_add(Doctor *doctor, Severity severity, const char *check, const char *remedy,
                        const char *format, ...) G_GNUC_PRINTF(5, 6);
