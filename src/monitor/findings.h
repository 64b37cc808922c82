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

    /* Kept for the verdict; both are nullable. */
    JsonObject *admission;
    GPtrArray *jobs; /* MonitorJob */
} Doctor;

/**
 * finding_add:
 * @check: the kind of finding, e.g. "watchdog"
 *
 * Returns: (transfer none): the row; set its "node" and "vmid" if it concerns one. The verdict also
 *   uses its "kind", which is @check unless it is set, and a "command" that ends the finding.
 */
JsonObject *finding_add(Doctor *doctor, Severity severity, const char *check, const char *remedy,
                        const char *format, ...) G_GNUC_PRINTF(5, 6);

/* Marks a row that the verdict states in its own way (monitor/verdict). Clients do not see it. */
#define FINDING_RESTATED "restated"

/** doctor_admission: (transfer none) (nullable): ha_admission(); NULL if the CRM does not respond
 */
JsonObject *doctor_admission(Doctor *doctor);
