#pragma once
#include "runner/runner.h"

/*
 * The HA VMs that a network outage would kill instead of suspending them (S53 to S55). Only a VM's
 * node knows where it writes, so each LRM publishes its list as a status key of cfsd.
 */
extern const JobRow outage_risks_job;

/**
 * outage_risks_read:
 *
 * Returns: (transfer full): the list of @node, sorted by VMID: objects with "vmid", "node",
 *   "certain" (false: only if QEMU does not finish its writes in time) and "reason"
 */
JsonArray *outage_risks_read(CfsClient *cfs, const char *node);

/** outage_risk_text: (transfer full): "a network outage kills @subject …" for one of those objects.
 */
char *outage_risk_text(JsonObject *risk, const char *subject);
