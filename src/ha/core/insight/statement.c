#include "ha/core/insight/statement.h"

/* reason: NULL if the trial's own clause is used. ui/src/words/de-verdict.ts translates them. */
/* clang-format off */
static const struct {
    const char *id, *reason, *command;
} causes[] = {
    [HA_DOWN_NO_QUORUM]       = { "no-quorum" },
    [HA_DOWN_NOT_HA]          = { "not-ha",          "it is not protected by HA",       "ha-manager protect {vmid}" },
    [HA_DOWN_DISARMED]        = { "disarmed",        "HA is disarmed",                  "ha-manager crm-command arm-ha" },
    [HA_DOWN_NO_MASTER]       = { "no-master",       "quorate-crmd works on none of the remaining nodes" },
    [HA_DOWN_ERROR]           = { "error",           "it is in HA state error",         "ha-manager recover vm:{vmid}" },
    [HA_DOWN_FROZEN]          = { "frozen" },
    [HA_DOWN_NOT_FENCED]      = { "not-fenced" },
    [HA_DOWN_UNGUARDED]       = { "unguarded",       "HA has not taken over the running VM yet" },
    [HA_DOWN_REPLICA_HELD]    = { "replica-held" },
    [HA_DOWN_NO_MEMORY]       = { "no-memory" },
    [HA_DOWN_NO_NODE]         = { "no-node" },
    [HA_DOWN_CANNOT_START]    = { "cannot-start" },
    [HA_DOWN_LOCAL_DISK]      = { "local-disk",      "its disk is only on that node",   "ha-manager protect {vmid}" },
    [HA_DOWN_LOCAL_DISKS]     = { "local-disk",      "its disks are only on that node", "ha-manager protect {vmid}" },
    [HA_DOWN_NO_REPLICA_LEFT] = { "no-replica-left" },
    [HA_DOWN_NO_STORAGE]      = { "no-storage" },
    [HA_DOWN_RULES]           = { "rules" },
};
/* clang-format on */

JsonObject *
ha_statement_new(const char *kind, const char *severity, const char *format, ...)
{
    JsonObject *statement = q_json_with_string("kind", kind);
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    json_object_set_string_member(statement, "severity", severity);
    json_object_set_string_member(statement, "text", text);
    return statement;
}

char *
ha_statement_list(const char *const *words)
{
    GString *list = g_string_new(NULL);

    for (size_t i = 0; words[i] != NULL; i++) {
        g_string_append(list, i == 0 ? "" : words[i + 1] != NULL ? ", " : " and ");
        g_string_append(list, words[i]);
    }
    return g_string_free(list, FALSE);
}

static void
set_command(JsonObject *statement, const char *pattern, uint32_t vmid)
{
    g_autoptr(GString) command = g_string_new(pattern);
    g_autofree char *id = g_strdup_printf("%u", vmid);

    g_string_replace(command, "{vmid}", id, 0);
    json_object_set_string_member(statement, "command", command->str);
}

JsonObject *
ha_statement_stays_down(uint32_t vmid, const char *const *nodes, HaDownCause cause, const char *why)
{
    guint count = nodes != NULL ? g_strv_length((char **)nodes) : 0;
    const char *reason = causes[cause].reason != NULL ? causes[cause].reason
                         : why != NULL                ? why
                                                      : "no node can take it";
    g_autoptr(GString) clause = g_string_new(reason);
    g_autofree char *list = count > 0 ? ha_statement_list(nodes) : NULL;

    if (count != 1) {
        g_string_replace(clause, "on that node", "on its own node", 0);
    }
    JsonObject *statement =
        count == 0 ? ha_statement_new("vm-stays-down", "warning", "VM %u would not run: %s", vmid,
                                      clause->str)
                   : ha_statement_new("vm-stays-down", "warning",
                                      count == 1 ? "VM %u would not restart if %s fails: %s"
                                                 : "VM %u would not restart if %s fail: %s",
                                      vmid, list, clause->str);
    json_object_set_int_member(statement, "vmid", vmid);
    json_object_set_array_member(statement, "nodes",
                                 count > 0 ? q_json_strv((char **)nodes) : json_array_new());
    json_object_set_string_member(statement, "cause", causes[cause].id);
    json_object_set_string_member(statement, "reason", clause->str);
    if (causes[cause].command != NULL) {
        set_command(statement, causes[cause].command, vmid);
    }
    return statement;
}

char *
ha_statement_line(JsonObject *statement)
{
    const char *command = q_json_string(statement, "command", NULL);

    return g_strconcat(q_json_string(statement, "text", ""), ".", command != NULL ? " Run: " : NULL,
                       command, NULL);
}
