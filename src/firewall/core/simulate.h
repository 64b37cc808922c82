#pragma once
#include "firewall/core/verdict.h"

/* Follows the first packet of a connection through all the filters on its way. */

typedef enum { FW_END_HOST, FW_END_OUTSIDE, FW_END_VM } FwEndKind;

typedef struct {
    FwEndKind kind;
    uint32_t vmid;
    int index;
    char bridge[32]; /* of FW_END_OUTSIDE */
} FwEnd;

/** fw_end_parse: "host", "outside", "vmID", "vmIDiN" or "BRIDGE/PORT" */
bool fw_end_parse(const char *text, FwEnd *end, GError **error);

typedef struct {
    char *where;           /* "host", "vm100i0", or a vnet */
    const char *direction; /* "IN", "OUT" or "FORWARD" */
    FwDecision decision;
    GPtrArray *tried; /* FwRule: see fw_judge_traced() */
} FwStep;

/** fw_simulate_packet: fills in the family of @packet, the ICMP type of an echo request, and the
 *  missing address of a host. Errors: Q_ERROR_INVALID if the addresses differ in family. */
bool fw_simulate_packet(const FwInputs *inputs, const FwEnd *from, const FwEnd *to,
                        FwPacket *packet, GError **error);

/**
 * fw_simulate:
 * @ruleset: compiled from @inputs, which has the NICs of both ends
 *
 * Returns: (transfer full) (element-type FwStep): up to the first step that does not accept; empty
 *   if the packet passes no filter. %NULL with Q_ERROR_NOT_FOUND if a NIC does not exist.
 */
GArray *fw_simulate(const FwInputs *inputs, const FwRuleset *ruleset, const FwEnd *from,
                    const FwEnd *to, const FwPacket *packet, GError **error);
