#pragma once
#include "ops/ops.h"

/* ha-manager protect, on the VM's node. It stores nothing of its own: each run plans from the
 * present state (ha/protect_plan.h), so the next one continues after an interruption. */

#define HA_PROTECT_SCHEDULE "*/1" /* of a new job */

typedef struct {
    uint32_t vmid;
    bool sync, dry_run;
    char **targets;           /* (nullable) */
    const char *schedule;     /* (nullable) */
    const char *storage_loss; /* (nullable): the resource's option; else it stays as it is */

    /** change: a POST if @create, else a PUT, in the user's name. @data: that of the Ops */
    bool (*change)(gpointer data, bool create, const char *path, JsonObject *parameters,
                   GError **error);
} HaProtect;

/** ha_protect_preview: (transfer full): {problems, warnings, unknown, steps, outcome, replicated,
 *  offers-relocate} */
JsonObject *ha_protect_preview(Ops *ops, const HaProtect *options, GError **error);

/** ha_protect: succeeds only if what-if recovers the VM in the end, or after a dry run would. */
bool ha_protect(Ops *ops, const HaProtect *options, GError **error);
