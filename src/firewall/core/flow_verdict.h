#pragma once
#include "firewall/core/verdict.h"

/* Whether a node's ruleset lets a required flow pass. */

/* One connection of a flow, as the node sees it. */
typedef struct {
    QIp local, remote;     /* family 0: unknown */
    const char *interface; /* by which the node reaches `remote`; "": unknown */
    bool incoming;
} FwConnection;

typedef struct {
    FwDecision decision;
    FwPacket packet; /* the refused one, which may be for neighbor discovery */
    char where[16];  /* whose rules have refused it: "host", a vnet, or "" for a NIC of the VM */
    bool incoming;   /* of `packet` */
    bool depends_on_interface; /* it has passed a rule for another interface */
} FwFlowVerdict;

/**
 * fw_judge_flow:
 * @ruleset: compiled from @inputs
 *
 * A probe is also judged by the NICs of its VM that are in @inputs. It passes if one of them lets
 * it, because the files do not show which NIC has the probe's address.
 */
FwFlowVerdict fw_judge_flow(const FwInputs *inputs, const FwRuleset *ruleset, const Flow *flow,
                            const FwConnection *connection);

/** fw_decision_text: Returns: (transfer full): "dropped by FILE:LINE (RULE) via FILE:LINE" */
char *fw_decision_text(const FwDecision *decision);
