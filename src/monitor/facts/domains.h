#pragma once
#include "ha/core/model/env.h"
#include "monitor/facts/facts.h"

/* The failure domains of the cluster, for the doctor and the API. */

bool monitor_has_domains(const MonitorCluster *cluster); /* a node has a label */

/**
 * monitor_domains:
 *
 * Returns: (transfer full):
 *   domains   ha_domain_losses(), also with the replicated VMs that HA is not to start
 *   findings  statements of the kind domain-storage-unknown, with storage and vmids
 */
JsonObject *monitor_domains(CfsClient *cfs, const HaWorld *world, const HaTiming *timing);

/** monitor_unlocated_storages: (transfer full): such a statement for each shared storage that an HA
 *  VM needs. No option says in which failure domain it stands. */
JsonArray *monitor_unlocated_storages(CfsClient *cfs, const HaWorld *world);
