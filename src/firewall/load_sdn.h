#pragma once
#include "cfs/client.h"
#include "firewall/core/inputs.h"

/** fw_load_sdn: replaces the sets, accepted packets and addresses that come from SDN. While a file
 *  does not parse, @inputs keeps what it has. */
bool fw_load_sdn(FwInputs *inputs, CfsClient *cfs, GError **error);

bool fw_load_sdn_reads(const char *path); /* whether a change of @path concerns it */
