#pragma once
#include "cfs/client/client.h"
#include "firewall/core/ruleset.h"

/* What this node reports about its firewall: the row of netd/firewall_client.h, the status key of
 * needs/node.h, and errors in the journal and the cluster log. */
typedef struct FwStatus FwStatus;

typedef struct {
    bool enabled, stopped;
    bool behind;              /* the files could not be read, or rules are being loaded */
    bool uses_saved_files;    /* see saved_files.h */
    const char *failure;      /* (nullable): why the kernel does not have the rules */
    const char *unfiltered;   /* (nullable): why a running VM is not filtered yet */
    const char *off_by_error; /* (nullable): cluster.fw seems to enable it, but is broken */
    uint64_t applied;
    uint64_t files; /* the sum of the versions of the files that were applied */
    int64_t applied_at_s, revert_at_s;
} FwNodeState;

FwStatus *fw_status_new(CfsClient *cfs);
void fw_status_free(FwStatus *status);

/** fw_status_note: takes the errors and warnings of @ruleset, and logs those that are new. */
void fw_status_note(FwStatus *status, const FwRuleset *ruleset, const char *const *missing_helpers);
bool fw_status_has_errors(const FwStatus *status);

/** fw_status_warnings: Returns: (transfer full): the errors in the files that apply to a VM */
JsonArray *fw_status_warnings(const FwStatus *status, uint32_t vmid);

JsonObject *fw_status_row(const FwStatus *status, const FwNodeState *state); /* (transfer full) */

/** fw_status_publish: sends what has changed, or (@all) everything. */
void fw_status_publish(FwStatus *status, const FwNodeState *state, bool all);

/** fw_status_announce: a warning in the journal and the cluster log. */
void fw_status_announce(CfsClient *cfs, const char *format, ...) G_GNUC_PRINTF(2, 3);
