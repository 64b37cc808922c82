#pragma once
#include "ha/core/insight/statement.h"
#include "monitor/findings.h"
#include "view/samples.h"

/* Each of these appends its findings (monitor/core/verdict.h) to @findings. */

void verdict_add_doctor_rows(Doctor *doctor, Severity severity, JsonArray *findings);
void verdict_add_reports(Doctor *doctor, JsonArray *findings);
void verdict_add_backups(Doctor *doctor, JsonArray *findings);
void verdict_add_delivery(Doctor *doctor, JsonArray *findings);
void verdict_add_late_replicas(Doctor *doctor, JsonArray *findings);
void verdict_add_tight_max_loss(Doctor *doctor, JsonArray *findings);
void verdict_add_starting(Doctor *doctor, JsonArray *findings);

/** verdict_add_unprotected: Returns: whether a VM runs that HA would not restart */
bool verdict_add_unprotected(Doctor *doctor, JsonArray *findings);

/** verdict_add_recovery: after verdict_add_reports(), whose findings it does not repeat.
 *  Returns: how many nodes may fail for certain: 0, 1 or 2 */
int verdict_add_recovery(Doctor *doctor, JsonArray *findings);

/** verdict_bind_to_vms: adds the VMs of "vmid" and "vmids" to the facts of each finding, with their
 *  names, because another VM may get an ID. So an acceptance covers no later VM. */
void verdict_bind_to_vms(const Doctor *doctor, JsonArray *findings);

/** verdict_add_for_vm: @finding: (transfer full). Returns: @finding */
JsonObject *verdict_add_for_vm(JsonArray *findings, const ViewSample *vm, JsonObject *finding);

bool verdict_is_online(const MonitorCluster *cluster, const char *name);

/** verdict_set: a member of @finding, such as "command" */
void verdict_set(JsonObject *finding, const char *name, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
