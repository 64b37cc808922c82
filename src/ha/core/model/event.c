#include "ha/core/model/event.h"
#include <stdarg.h>
#include <string.h>

typedef enum {
    VALUE_NONE,
    VALUE_STRING,
    VALUE_LIST,
    VALUE_INT,
    VALUE_DOUBLE,
    VALUE_BOOL
} ValueType;

/* clang-format off */
static const struct { const char *name; ValueType type; } fields[HA_FIELDS] = {
    [HA_F_SID] = { "sid", VALUE_STRING },         [HA_F_NODE] = { "node", VALUE_STRING },
    [HA_F_FROM] = { "from", VALUE_STRING },       [HA_F_TO] = { "to", VALUE_STRING },
    [HA_F_TARGET] = { "target", VALUE_STRING },   [HA_F_ACTION] = { "action", VALUE_STRING },
    [HA_F_CAUSE] = { "cause", VALUE_STRING },     [HA_F_REASON] = { "reason", VALUE_STRING },
    [HA_F_LOCK] = { "lock", VALUE_STRING },       [HA_F_MODE] = { "mode", VALUE_STRING },
    [HA_F_OP] = { "op", VALUE_STRING },           [HA_F_ROLE] = { "role", VALUE_STRING },
    [HA_F_KIND] = { "kind", VALUE_STRING },       [HA_F_PLAN] = { "plan", VALUE_STRING },
    [HA_F_POLICY] = { "policy", VALUE_STRING },   [HA_F_IGNORED] = { "ignored", VALUE_STRING },
    [HA_F_STATE] = { "state", VALUE_STRING },     [HA_F_STEP] = { "step", VALUE_STRING },
    [HA_F_VERSION] = { "version", VALUE_STRING }, [HA_F_BLOCKER] = { "blocker", VALUE_STRING },
    [HA_F_WITH] = { "with", VALUE_STRING },       [HA_F_WAS] = { "was", VALUE_STRING },
    [HA_F_TEXT] = { "text", VALUE_STRING },       [HA_F_GENERATION] = { "generation", VALUE_STRING },
    [HA_F_ARGV] = { "argv", VALUE_LIST },         [HA_F_NODES] = { "nodes", VALUE_LIST },
    [HA_F_RC] = { "rc", VALUE_INT },              [HA_F_TIMEOUT] = { "timeout", VALUE_INT },
    [HA_F_TRIES] = { "tries", VALUE_INT },        [HA_F_ROUNDS] = { "rounds", VALUE_INT },
    [HA_F_SERVICES] = { "services", VALUE_INT },  [HA_F_SECONDS] = { "seconds", VALUE_INT },
    [HA_F_WAITED] = { "waited", VALUE_INT },
    [HA_F_BEFORE] = { "before", VALUE_DOUBLE },   [HA_F_AFTER] = { "after", VALUE_DOUBLE },
    [HA_F_MOVED] = { "moved", VALUE_BOOL },       [HA_F_MAINTENANCE] = { "maintenance", VALUE_BOOL },
};

/*
 * Name, level, and the line for people: {field} is replaced by its value; what stands between
 * [ and ] appears only if all fields in it are there.
 */
static const struct { const char *name; HaLevel level; const char *text; } kinds[HA_EVENT_KINDS] = {
    [HA_EVENT_SIM_START] = { "sim-start", HA_INFO, "simulation begins" },
    [HA_EVENT_SIM_END] = { "sim-end", HA_INFO, "simulation ends" },
    [HA_EVENT_COMMAND] = { "command", HA_INFO, "execute {argv}" },
    [HA_EVENT_WATCHDOG_POWEROFF] = { "watchdog-poweroff", HA_INFO, "{node}: its watchdog expired, it is off" },
    [HA_EVENT_KILLED] = { "killed", HA_INFO, "killed by power off" },
    [HA_EVENT_EXITED] = { "exited", HA_INFO, "shut down cleanly" },
    [HA_EVENT_CRM_STATUS] = { "crm-status", HA_INFO, "cluster manager: {from} => {to}" },
    [HA_EVENT_LRM_STATUS] = { "lrm-status", HA_INFO, "local manager: {from} => {to}" },
    [HA_EVENT_LOCK_ACQUIRED] = { "lock-acquired", HA_INFO, "got the {lock} lease[ of {node}][ at {generation}]" },
    [HA_EVENT_CFS_ERROR] = { "cfs-error", HA_ERR, "cluster filesystem: {op} failed[: {text}]" },
    [HA_EVENT_SCHEDULER_MODE] = { "scheduler-mode", HA_INFO, "placement by '{mode}' load" },
    [HA_EVENT_CRM_SHUTDOWN_REQUESTED] = { "crm-shutdown-requested", HA_INFO, "shutdown requested" },
    [HA_EVENT_MANAGER_LOCK_RELEASED] = { "manager-lock-released", HA_INFO, "released the manager lease" },
    [HA_EVENT_CRM_IDLE] = { "crm-idle", HA_INFO, "nothing to manage for {rounds} rounds: passive" },
    [HA_EVENT_NODE_STATE] = { "node-state", HA_INFO, "node {node}: {from} => {to}[, last heard {seconds} s ago]" },
    [HA_EVENT_SERVICE_ADDED] = { "service-added", HA_INFO, "service {sid} on {node}: under management" },
    [HA_EVENT_SERVICE_REMOVED] = { "service-removed", HA_INFO, "service {sid}: no longer managed ({reason})" },
    [HA_EVENT_SERVICE_STATE] = { "service-state", HA_INFO, "service {sid}: {from} => {to}[, node {node}][, target {target}][, timeout {timeout} s][ ({reason})]" },
    [HA_EVENT_NOTIFICATION] = { "notification", HA_NOTIFY, "node {node}: {kind}" },
    [HA_EVENT_FENCE_ACKNOWLEDGED] = { "fence-acknowledged", HA_INFO, "node {node} is fenced: its lease has ended, so its HA VMs have stopped" },
    [HA_EVENT_FENCE_WITHOUT_SERVICES] = { "fence-without-services", HA_NOTICE, "node {node} waits to be fenced, although no service waits for it" },
    [HA_EVENT_SERVICE_RECOVERED] = { "service-recovered", HA_INFO, "service {sid} recovered from {from} to {to}[ ({cause})]" },
    [HA_EVENT_NO_RECOVERY_NODE] = { "no-recovery-node", HA_ERR, "service {sid}, lost with {node}: no node may take it now[: {reason}]" },
    [HA_EVENT_LEFTOVER_LOCK_REMOVED] = { "leftover-lock-removed", HA_WARN, "service {sid}: removed the lock '{lock}' that its lost node left" },
    [HA_EVENT_MOVE_DECIDED] = { "move-decided", HA_INFO, "service {sid}: {action} to {to} ({cause})" },
    [HA_EVENT_MOVE_FAILED] = { "move-failed", HA_ERR, "service {sid}: the migration failed[, result {rc}]" },
    [HA_EVENT_MOVE_WRONG_NODE] = { "move-wrong-node", HA_ERR, "service {sid}: not moved, the configuration says it is elsewhere" },
    [HA_EVENT_START_BALANCE] = { "start-balance", HA_INFO, "service {sid}: to be started on {node} (another node: {moved})" },
    [HA_EVENT_START_BALANCE_IGNORED] = { "start-balance-ignored", HA_INFO, "service {sid}: runs already, not placed again" },
    [HA_EVENT_AUTO_REBALANCE] = { "auto-rebalance", HA_INFO, "rebalancing: {action} {sid} to {to}, imbalance {before} => {after}" },
    [HA_EVENT_START_FAILED_RELOCATING] = { "start-failed-relocating", HA_WARN, "service {sid}: did not start on {node}, trying another node" },
    [HA_EVENT_START_RELOCATION_SUCCEEDED] = { "start-relocation-succeeded", HA_INFO, "service {sid}: started on {node} after failures on {nodes}" },
    [HA_EVENT_START_POLICY_EXHAUSTED] = { "start-policy-exhausted", HA_ERR, "service {sid}: failed on {nodes}, no attempts left: error" },
    [HA_EVENT_ALL_NODES_TRIED] = { "all-nodes-tried", HA_WARN, "service {sid}: tried {nodes}, no other node is left: retrying here" },
    [HA_EVENT_STOP_FAILED] = { "stop-failed", HA_ERR, "service {sid}: did not stop[, result {rc}]" },
    [HA_EVENT_CRM_COMMAND] = { "crm-command", HA_INFO, "command: {argv}" },
    [HA_EVENT_CRM_COMMAND_REJECTED] = { "crm-command-rejected", HA_ERR, "command '{argv}' refused: {reason}" },
    [HA_EVENT_CRM_COMMAND_BLOCKED] = { "crm-command-blocked", HA_ERR, "command '{argv}' refused: {blocker}, which must be kept separate from {sid}, is on {node}" },
    [HA_EVENT_CO_MOVE] = { "co-move", HA_INFO, "command '{argv}': {action} {sid} to {to} too, it stays with {with}" },
    [HA_EVENT_REQUEST_IGNORED] = { "request-ignored", HA_INFO, "service {sid}: {action} ignored ({reason})" },
    [HA_EVENT_STOP_REQUESTED] = { "stop-requested", HA_INFO, "service {sid}: stop within {timeout} s" },
    [HA_EVENT_MAINTENANCE_RETURN] = { "maintenance-return", HA_INFO, "service {sid}: returns to {node} after its maintenance" },
    [HA_EVENT_MAINTENANCE_NODE_CLEARED] = { "maintenance-node-cleared", HA_INFO, "service {sid}: still on {node} after its maintenance" },
    [HA_EVENT_DISARM_FREEZE] = { "disarm-freeze", HA_INFO, "disarm: service {sid} frozen, was {was}" },
    [HA_EVENT_DISARM_SUSPEND] = { "disarm-suspend", HA_INFO, "disarm: service {sid} not tracked" },
    [HA_EVENT_DISARM_DEFERRED] = { "disarm-deferred", HA_WARN, "disarm waits for service {sid} in state {state}" },
    [HA_EVENT_DISARM_COMPLETE] = { "disarm-complete", HA_INFO, "disarmed: no node will be reset" },
    [HA_EVENT_DISARM_WATCHDOG_RELEASED] = { "disarm-watchdog-released", HA_INFO, "disarmed: closed the manager's watchdog" },
    [HA_EVENT_REARMING] = { "rearming", HA_INFO, "armed again" },
    [HA_EVENT_DISARM_IGNORED] = { "disarm-ignored", HA_NOTICE, "disarm ignored: already {state}" },
    [HA_EVENT_ARM_IGNORED] = { "arm-ignored", HA_NOTICE, "arm ignored: not disarmed" },
    [HA_EVENT_SERVICE_NODE_UPDATED] = { "service-node-updated", HA_INFO, "service {sid}: moved manually from {from} to {to}" },
    [HA_EVENT_GROUPS_MIGRATION] = { "groups-migration", HA_NOTICE, "groups to rules: {step}" },
    [HA_EVENT_GROUPS_CHECK_NODE] = { "groups-check-node", HA_NOTICE, "groups to rules: node {node} is {state}" },
    [HA_EVENT_GROUPS_CHECK_LRM] = { "groups-check-lrm", HA_NOTICE, "groups to rules: local manager of {node}: {state}, {mode}" },
    [HA_EVENT_GROUPS_CHECK_VERSION] = { "groups-check-version", HA_NOTICE, "groups to rules: {node} has {version}" },
    [HA_EVENT_GROUPS_MIGRATION_ABORT] = { "groups-migration-abort", HA_ERR, "groups to rules: not yet, {node}: {reason}[, {version} needed]" },
    [HA_EVENT_GROUPS_MIGRATION_RETRY] = { "groups-migration-retry", HA_NOTICE, "groups to rules: again in {rounds} rounds" },
    [HA_EVENT_LRM_DISARMED] = { "lrm-disarmed", HA_INFO, "disarmed: released lease and watchdog" },
    [HA_EVENT_SHUTDOWN_REQUESTED] = { "shutdown-requested", HA_INFO, "the node shuts down, policy {policy}" },
    [HA_EVENT_SHUTDOWN_PLAN] = { "shutdown-plan", HA_INFO, "{kind}: {plan}[ (ignored: {ignored})]" },
    [HA_EVENT_LRM_IDLE] = { "lrm-idle", HA_INFO, "no service here for {rounds} rounds: released lease and watchdog" },
    [HA_EVENT_SERVICE_STARTING] = { "service-starting", HA_INFO, "service {sid}: starting" },
    [HA_EVENT_SERVICE_STARTED] = { "service-started", HA_INFO, "service {sid}: started" },
    [HA_EVENT_START_FAILED] = { "start-failed", HA_WARN, "service {sid}: did not start" },
    [HA_EVENT_START_RETRY] = { "start-retry", HA_WARN, "service {sid}: restarting here, retry {tries}" },
    [HA_EVENT_START_RETRIES_EXHAUSTED] = { "start-retries-exhausted", HA_ERR, "service {sid}: did not start, {tries} retries used up here" },
    [HA_EVENT_SERVICE_STOPPING] = { "service-stopping", HA_INFO, "service {sid}: stopping[ within {timeout} s][ ({reason})]" },
    [HA_EVENT_SERVICE_STOPPED] = { "service-stopped", HA_INFO, "service {sid}: stopped" },
    [HA_EVENT_MOVE_BEGIN] = { "move-begin", HA_INFO, "service {sid}: {action} to {to} begins" },
    [HA_EVENT_MOVE_END] = { "move-end", HA_INFO, "service {sid}: {action} to {to} done" },
    [HA_EVENT_SERVICE_LOCKED] = { "service-locked", HA_ERR, "service {sid}: {action} refused, it is locked ({lock})" },
    [HA_EVENT_SERVICE_NOT_HERE] = { "service-not-here", HA_ERR, "service {sid}: the configuration says it is not on this node" },
    [HA_EVENT_SERVICE_IN_ERROR] = { "service-in-error", HA_ERR, "service {sid} is in state error: disable it, then start it again" },
    [HA_EVENT_REPORT] = { "report", HA_INFO, "[{sid}: ]{text}" },
    [HA_EVENT_LOCAL_END] = { "local-end", HA_ERR, "lease {generation} ran out: ending the guests that it guards[ ({reason})]" },
    [HA_EVENT_LOCAL_END_PROVEN] = { "local-end-proven", HA_NOTICE, "lease {generation}: its VMs are dead, the watchdog is closed" },
    [HA_EVENT_LEASE_ADOPTED] = { "lease-adopted", HA_NOTICE, "going on with lease {generation} of the local manager before" },
    [HA_EVENT_LEASE_GIVEN] = { "lease-given", HA_INFO, "node {node} may take its lease again" },
    [HA_EVENT_RECOVERY_UNPROVEN] = { "recovery-unproven", HA_ERR, "service {sid} stays on {node}: it may still run there. If that node is off: qm recover VMID --node-is-off {node}" },
    [HA_EVENT_COPY_USED] = { "replica-used", HA_WARN, "service {sid}: recovered from its replica on {node}; at most {seconds} s of writes are lost" },
    [HA_EVENT_COPY_IN_SYNC] = { "replica-in-sync", HA_INFO, "service {sid}: recovered from its replica on {node}, which was in sync: no write is lost" },
    [HA_EVENT_RECOVERY_HELD] = { "recovery-held", HA_ERR, "service {sid}: its newest usable replica, on {node}, is {seconds} s old, which exceeds max-loss: bring its node back, or accept the loss: ha-manager accept-loss {sid}" },
    [HA_EVENT_COPY_IN_DOUBT] = { "copy-in-doubt", HA_ERR, "service {sid}: cannot be recovered from its replica on {node}: {reason}" },
    [HA_EVENT_COPY_NEEDS_CONSENT] = { "replica-needs-consent", HA_ERR, "service {sid}: not recovered from its replica on {node}: {reason}. To use it anyway: ha-manager accept-loss {sid}" },
    [HA_EVENT_FENCE_BRAKE] = { "fence-brake", HA_WARN, "fencing {nodes} would affect most of the cluster: checking again" },
    [HA_EVENT_POWER_BEGUN] = { "power-begun", HA_NOTICE, "node {node}: powering it off through {with}" },
    [HA_EVENT_POWER_OFF] = { "power-off", HA_NOTICE, "node {node}: its fence device confirms that the power is off" },
    [HA_EVENT_POWER_FAILED] = { "power-failed", HA_WARN, "node {node}: power-off failed: {reason}" },
    [HA_EVENT_POWER_LIED] = { "power-lied", HA_ERR, "ALARM: node {node} is still running although its fence device reported it as off: its devices are no longer trusted, and the node is refused until it reboots: reboot it, check its cables, then run ha-manager fence-test {node}" },
    [HA_EVENT_GUEST_GUARDED] = { "guest-guarded", HA_INFO, "service {sid}: guarded by lease {generation}" },
    [HA_EVENT_GUEST_UNGUARDED] = { "guest-unguarded", HA_INFO, "service {sid}: runs on, no longer guarded" },
    [HA_EVENT_SERVICE_RUNS] = { "service-runs", HA_INFO, "service {sid}: runs on {node}[; waiting for its {with} probe]" },
    [HA_EVENT_SERVICE_ANSWERS] = { "service-answers", HA_INFO, "service {sid}: answers on {node}" },
    [HA_EVENT_SERVICE_FOUND_DEAD] = { "service-found-dead", HA_WARN, "service {sid}: stopped unexpectedly" },
    [HA_EVENT_SERVICE_POWERED_OFF] = { "service-powered-off", HA_INFO, "service {sid}: the guest has powered off; starting it again" },
    [HA_EVENT_SERVICE_STAYS_OFF] = { "service-stays-off", HA_NOTICE, "service {sid}: the guest has powered off, and on-poweroff is stop: its requested state is now stopped" },
    [HA_EVENT_SERVICE_UNHEALTHY] = { "service-unhealthy", HA_WARN, "service {sid}: {text}; reset {tries} within an hour" },
    [HA_EVENT_SERVICE_GIVEN_UP] = { "service-given-up", HA_ERR, "service {sid}: {text}; after {tries} resets within an hour another node is tried" },
    [HA_EVENT_START_PAUSED] = { "start-paused", HA_WARN, "service {sid}: stopped {tries} times within ten minutes; restarting in {seconds} s" },
    [HA_EVENT_START_WAITS] = { "start-waits", HA_INFO, "service {sid}: waits until {with} is up" },
    [HA_EVENT_NODE_FLAPS] = { "node-flaps", HA_WARN, "node {node} is flapping, {tries} times within {seconds} s: it gets no new services until it is stable for as long" },
    [HA_EVENT_NODE_QUIET] = { "node-quiet", HA_NOTICE, "node {node} is stable, and may get services again" },
    [HA_EVENT_CANNOT_LEAVE] = { "cannot-leave", HA_WARN, "service {sid}: stays on {node} despite its maintenance, because no other node can take it now: {reason}" },
    [HA_EVENT_MOVE_AGAIN] = { "move-again", HA_WARN, "service {sid}: migration to {to} failed (attempt {tries})[: {reason}]; retrying in {seconds} s" },
    [HA_EVENT_SUSPENDING] = { "suspending", HA_ERR, "HA lease {generation} has expired: suspending the HA VMs of this node" },
    [HA_EVENT_SUSPENSION_DONE] = { "suspension-done", HA_NOTICE, "HA lease {generation}: VMs suspended: {services}, and no other is left[, after {text}]" },
    [HA_EVENT_SERVICE_SUSPENDED] = { "service-suspended", HA_WARN, "service {sid}: suspended[; {reason}]" },
    [HA_EVENT_SERVICE_RESUMED] = { "service-resumed", HA_NOTICE, "service {sid}: resumed" },
    [HA_EVENT_SERVICE_KILLED] = { "service-killed", HA_ERR, "[service {sid}: ]killed by self-fencing: {reason}" },
    [HA_EVENT_RESET_DUE] = { "reset-due", HA_ERR, "the HA VMs of an expired lease are not yet suspended or proven dead[ ({reason})]: the watchdog will reset this node" },
    [HA_EVENT_SELF_RESET] = { "self-reset", HA_ERR, "the watchdog will reset this node: {reason}" },
    [HA_EVENT_ROUND_ENDLESS] = { "round-endless", HA_ERR, "internal error: the HA decisions still change after {tries} passes; the next round continues from the last one" },
};
/* clang-format on */

static const char *const level_names[] = { "info", "notice", "warn", "err", "notify" };

typedef struct {
    HaField field;
    char *string;
    char **list;
    int number;
    double real;
} Value;

struct HaEvent {
    HaEventKind kind;
    HaLevel level;
    GArray *values; /* Value */
};

static void
value_clear(gpointer data)
{
    Value *value = data;

    g_free(value->string);
    g_strfreev(value->list);
}

/* Takes the next argument; false: it is absent and the field with it. */
static bool
value_take(Value *value, va_list *arguments)
{
    switch (fields[value->field].type) {
    case VALUE_STRING:
        value->string = g_strdup(va_arg(*arguments, const char *));
        return value->string != NULL;
    case VALUE_LIST:
        value->list = g_strdupv((char **)va_arg(*arguments, const char *const *));
        return value->list != NULL;
    case VALUE_DOUBLE:
        value->real = va_arg(*arguments, double);
        return true;
    default:
        value->number = va_arg(*arguments, int);
        return value->number != -1 || value->field == HA_F_RC;
    }
}

HaEvent *
ha_event_new(HaEventKind kind, ...)
{
    HaEvent *event = g_new0(HaEvent, 1);
    va_list arguments;

    event->kind = kind;
    event->level = kinds[kind].level;
    event->values = g_array_new(FALSE, TRUE, sizeof(Value));
    g_array_set_clear_func(event->values, value_clear);
    va_start(arguments, kind);
    for (HaField field; (field = va_arg(arguments, HaField)) != HA_F_END;) {
        Value value = { .field = field };
        if (value_take(&value, &arguments))
            g_array_append_val(event->values, value);
    }
    va_end(arguments);
    return event;
}

void
ha_event_set_level(HaEvent *event, HaLevel level)
{
    event->level = level;
}

void
ha_event_free(HaEvent *event)
{
    if (event == NULL)
        return;
    g_array_unref(event->values);
    g_free(event);
}

HaEventKind
ha_event_kind(const HaEvent *event)
{
    return event->kind;
}

const char *
ha_event_name(const HaEvent *event)
{
    return kinds[event->kind].name;
}

HaLevel
ha_event_level(const HaEvent *event)
{
    return event->level;
}

const char *
ha_event_level_name(const HaEvent *event)
{
    return level_names[event->level];
}

static const Value *
find_value(const HaEvent *event, const char *name, size_t length)
{
    for (guint i = 0; i < event->values->len; i++) {
        const Value *value = &g_array_index(event->values, Value, i);
        const char *own = fields[value->field].name;
        if (strlen(own) == length && memcmp(own, name, length) == 0)
            return value;
    }
    return NULL;
}

const char *
ha_event_string(const HaEvent *event, HaField field)
{
    const Value *value = find_value(event, fields[field].name, strlen(fields[field].name));
    return value != NULL ? value->string : NULL;
}

static void
append_plain(GString *text, const Value *value)
{
    switch (fields[value->field].type) {
    case VALUE_STRING:
        g_string_append(text, value->string);
        break;
    case VALUE_LIST: {
        g_autofree char *joined = g_strjoinv(" ", value->list);
        g_string_append(text, joined);
        break;
    }
    case VALUE_DOUBLE: {
        char number[G_ASCII_DTOSTR_BUF_SIZE];
        g_string_append(text, g_ascii_formatd(number, sizeof number, "%.2f", value->real));
        break;
    }
    case VALUE_BOOL:
        g_string_append(text, value->number ? "yes" : "no");
        break;
    default:
        g_string_append_printf(text, "%d", value->number);
    }
}

/* Appends @form up to @end; false if a field in it is absent. */
static bool
append_form(GString *text, const HaEvent *event, const char *form, const char *end)
{
    bool complete = true;

    for (const char *c = form; c < end; c++) {
        if (*c == '[') {
            const char *close = memchr(c, ']', end - c);
            gsize before = text->len;
            if (!append_form(text, event, c + 1, close))
                g_string_truncate(text, before);
            c = close;
        } else if (*c == '{') {
            const char *close = memchr(c, '}', end - c);
            const Value *value = find_value(event, c + 1, close - c - 1);
            if (value != NULL)
                append_plain(text, value);
            else
                complete = false;
            c = close;
        } else {
            g_string_append_c(text, *c);
        }
    }
    return complete;
}

char *
ha_event_text(const HaEvent *event)
{
    GString *text = g_string_new(NULL);
    const char *form = kinds[event->kind].text;

    append_form(text, event, form, form + strlen(form));
    return g_string_free(text, FALSE);
}

static void
append_json_string(GString *text, const char *string)
{
    g_string_append_c(text, '"');
    for (const unsigned char *c = (const unsigned char *)string; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\')
            g_string_append_printf(text, "\\%c", *c);
        else if (*c < 0x20)
            g_string_append_printf(text, "\\u%04x", *c);
        else
            g_string_append_c(text, *c);
    }
    g_string_append_c(text, '"');
}

static void
append_json(GString *text, const Value *value)
{
    switch (fields[value->field].type) {
    case VALUE_STRING:
        append_json_string(text, value->string);
        break;
    case VALUE_LIST:
        g_string_append_c(text, '[');
        for (char **word = value->list; *word != NULL; word++) {
            if (word != value->list)
                g_string_append(text, ", ");
            append_json_string(text, *word);
        }
        g_string_append_c(text, ']');
        break;
    case VALUE_DOUBLE: {
        /* Two decimals at most, one at least: 1.41, 0.5, 1.0 */
        char number[G_ASCII_DTOSTR_BUF_SIZE];
        g_ascii_formatd(number, sizeof number, "%.2f", value->real);
        if (number[strlen(number) - 1] == '0')
            number[strlen(number) - 1] = '\0';
        g_string_append(text, number);
        break;
    }
    case VALUE_BOOL:
        g_string_append(text, value->number ? "true" : "false");
        break;
    default:
        g_string_append_printf(text, "%d", value->number);
    }
}

char *
ha_event_json(const HaEvent *event, double t, const char *by)
{
    GString *text = g_string_new(NULL);
    char time[G_ASCII_DTOSTR_BUF_SIZE];

    g_ascii_formatd(time, sizeof time, "%.15g", t);
    g_string_append_printf(text, "{\"t\": %s, \"by\": ", time);
    append_json_string(text, by);
    g_string_append_printf(text, ", \"event\": \"%s\", \"level\": \"%s\"", ha_event_name(event),
                           ha_event_level_name(event));
    for (guint i = 0; i < event->values->len; i++) {
        const Value *value = &g_array_index(event->values, Value, i);
        g_string_append_printf(text, ", \"%s\": ", fields[value->field].name);
        append_json(text, value);
    }
    g_string_append_c(text, '}');
    return g_string_free(text, FALSE);
}

static bool
value_parse(Value *value, JsonObject *object)
{
    const char *name = fields[value->field].name;
    JsonNode *node = json_object_get_member(object, name);
    JsonArray *list = q_json_array(object, name);

    if (fields[value->field].type == VALUE_LIST && list != NULL) {
        value->list = g_new0(char *, json_array_get_length(list) + 1);
        for (guint i = 0; i < json_array_get_length(list); i++) {
            const char *word = json_node_get_string(json_array_get_element(list, i));
            value->list[i] = g_strdup(word != NULL ? word : "");
        }
        return true;
    }
    if (node == NULL || !JSON_NODE_HOLDS_VALUE(node) || fields[value->field].type == VALUE_LIST)
        return false;
    value->string = json_node_dup_string(node);
    value->number = (int)json_node_get_int(node);
    value->real = json_node_get_double(node);
    return value->string != NULL || fields[value->field].type != VALUE_STRING;
}

HaEvent *
ha_event_parse(JsonObject *object)
{
    for (HaEventKind kind = 0; kind < HA_EVENT_KINDS; kind++) {
        if (g_strcmp0(kinds[kind].name, q_json_string(object, "event", "")) != 0)
            continue;
        HaEvent *event = ha_event_new(kind, HA_F_END);
        for (HaField field = HA_F_END + 1; field < HA_FIELDS; field++) {
            Value value = { .field = field };
            if (value_parse(&value, object))
                g_array_append_val(event->values, value);
        }
        return event;
    }
    return NULL;
}
