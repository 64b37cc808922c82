#include "ha/core/insight/statement.h"

/* reason: NULL if the trial's own clause is used. */
/* clang-format off */
static const struct {
    const char *id, *reason;
    FindingKind kind; /* if a command helps */
} causes[] = {
    [HA_DOWN_NO_QUORUM]       = { "no-quorum" },
    [HA_DOWN_NOT_HA]          = { "not-ha",          "it is not protected by HA",       FINDING_STAYS_DOWN_UNPROTECTED },
    [HA_DOWN_DISARMED]        = { "disarmed",        "HA is disarmed",                  FINDING_STAYS_DOWN_DISARMED },
    [HA_DOWN_NO_MASTER]       = { "no-master",       "quorate-crmd works on none of the remaining nodes" },
    [HA_DOWN_ERROR]           = { "error",           "it is in HA state error",         FINDING_STAYS_DOWN_IN_ERROR },
    [HA_DOWN_FROZEN]          = { "frozen" },
    [HA_DOWN_NOT_FENCED]      = { "not-fenced" },
    [HA_DOWN_UNGUARDED]       = { "unguarded",       "HA has not taken over the running VM yet" },
    [HA_DOWN_REPLICA_HELD]    = { "replica-held" },
    [HA_DOWN_NO_MEMORY]       = { "no-memory" },
    [HA_DOWN_NO_NODE]         = { "no-node" },
    [HA_DOWN_CANNOT_START]    = { "cannot-start" },
    [HA_DOWN_LOCAL_DISK]      = { "local-disk",      "its disk is only on that node",   FINDING_STAYS_DOWN_UNPROTECTED },
    [HA_DOWN_LOCAL_DISKS]     = { "local-disk",      "its disks are only on that node", FINDING_STAYS_DOWN_UNPROTECTED },
    [HA_DOWN_NO_REPLICA_LEFT] = { "no-replica-left" },
    [HA_DOWN_NO_STORAGE]      = { "no-storage" },
    [HA_DOWN_RULES]           = { "rules" },
    [HA_DOWN_ALREADY]         = { "already-down",    "it is down already, because its node is offline" },
};
/* clang-format on */

JsonObject *
ha_statement_stays_down(uint32_t vmid, const char *const *nodes, HaDownCause cause, const char *why)
{
    guint count = nodes != NULL ? g_strv_length((char **)nodes) : 0;
    const char *reason = causes[cause].reason != NULL ? causes[cause].reason
                         : why != NULL                ? why
                                                      : "no node can take it";
    g_autoptr(GString) clause = g_string_new(reason);

    if (count != 1) {
        g_string_replace(clause, "on that node", "on its own node", 0);
    }
    return FINDING_NEW(causes[cause].kind ?: FINDING_STAYS_DOWN, .vmid = vmid,
                       .nodes = nodes ?: (const char *const[]){ NULL }, .cause = causes[cause].id,
                       .reason = clause->str);
}
