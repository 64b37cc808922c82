#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/** fw_load_sdn: replaces the vnets, sets, accepted packets and addresses that come from SDN. While
 * a file does not parse, @inputs keeps what it has. */
bool fw_load_sdn(FwInputs *inputs, CfsClient *cfs, GError **error);

/** fw_load_sdn_texts: the same from the texts of the running configuration and the IPAM, both
 *  nullable */
void fw_load_sdn_texts(FwInputs *inputs, const char *running_text, const char *ipam_text);

bool fw_load_sdn_reads(const char *path); /* whether a change of @path concerns it */
