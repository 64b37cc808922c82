#include "ha/core/insight/event_sentence.h"
#include <string.h>
#include "ha/core/model/event.h"

/* The first row that fits is used. @when lists FIELD=VALUE conditions; a row also needs every
 * {field} of its text. ui/src/words/de-events.ts translates these sentences. */
/* clang-format off */
static const struct { const char *event, *when, *text; } sentences[] = {
    { "crm-status", "to=master", "{master} became the HA master" },
    { "crm-status", "to=slave", "{master} is ready to become the HA master" },
    { "crm-status", "to=lost_manager_lock", "{master} is no longer the HA master: its lease has expired" },
    { "crm-status", "to=wait_for_quorum", "{master} waits for quorum" },
    { "lock-acquired", "lock=manager", "{master} holds the master's lease" },
    { "lock-acquired", "lock=agent", "the master holds the lease of {node}" },
    { "node-state", "from=maintenance to=online", "{node} has left maintenance mode" },
    { "node-state", "to=online", "{node} is online" },
    { "node-state", "to=maintenance", "{node} is in maintenance mode" },
    { "node-state", "to=fence", "{node} is being fenced" },
    { "node-state", "to=gone", "{node} was removed from the cluster" },
    { "node-state", "from=fence to=unknown", "{node} is offline, and its VMs may be recovered" },
    { "node-state", "to=unknown", "{node} is unreachable; it was last heard {seconds} s ago" },
    { "node-state", "to=unknown", "{node} is unreachable" },
    { "notification", "kind=fence-started", "a notification reports that the fencing of {node} has begun" },
    { "notification", "kind=fence-succeeded", "a notification reports that the fencing of {node} has succeeded" },
    { "fence-acknowledged", "", "{node} is fenced" },
    { "power-begun", "", "{node} is being powered off" },
    { "power-off", "", "the power of {node} is off" },
    { "power-failed", "", "{node} could not be powered off: {reason}" },
    { "service-added", "", "{sid} came under HA on {node}" },
    { "service-removed", "", "{sid} left HA" },
    { "service-state", "to=fence", "{sid} waits until its node is fenced" },
    { "service-state", "to=recovery", "{sid} waits for a node to be recovered on" },
    { "service-state", "from=migrate to=started", "the migration of {sid} has ended; it is on {node}" },
    { "service-state", "from=freeze to=started", "{sid} is managed again" },
    { "service-state", "to=started", "{sid} is to run on {node}" },
    { "service-state", "to=started", "{sid} is to run" },
    { "service-state", "to=request_start", "{sid} is to be started" },
    { "service-state", "to=request_start_balance", "{sid} is to be started on the best node" },
    { "service-state", "to=request_stop", "{sid} is being stopped" },
    { "service-state", "to=stopped", "{sid} is stopped" },
    { "service-state", "to=migrate", "{sid} is migrating to {target}" },
    { "service-state", "to=relocate", "{sid} is being stopped, to be started on {target}" },
    { "service-state", "to=freeze", "{sid} is left as it is for now (frozen)" },
    { "service-state", "to=error", "{sid} is in state error: disable it, then start it again" },
    { "service-recovered", "cause=alive", "{sid} had not stopped, and stays on {to}" },
    { "service-recovered", "cause=moved", "{sid} had already moved to {to}, and stays there" },
    { "service-recovered", "from={to}", "{sid} is recovered on its own node, {to}, which is back" },
    { "service-recovered", "", "{sid} is recovered from {from} on {to}" },
    { "service-runs", "", "{sid} runs on {node}" },
    { "service-answers", "", "{sid} responds on {node}" },
    { "replica-used", "", "{sid} is recovered from its replica on {node}: at most {seconds} s of writes are lost" },
    { "replica-in-sync", "", "{sid} is recovered from its replica on {node}, which was in sync: nothing is lost" },
    { "recovery-held", "", "{sid} needs your confirmation: its newest replica, on {node}, is {seconds} s old" },
    { "replica-needs-consent", "", "{sid} needs your confirmation to use its replica on {node}: {reason}" },
    { "no-recovery-node", "", "no node can take {sid}: {reason}" },
    { "no-recovery-node", "", "no node can take {sid}" },
    { "move-decided", "cause=command", "{sid} moves to {to} on request" },
    { "move-decided", "cause=policy", "{sid} moves to {to} because of a rule, maintenance, a shutdown or a failed start" },
    { "move-failed", "", "the migration of {sid} failed" },
    { "start-failed-relocating", "", "{sid} did not start on {node}: another node is tried" },
    { "start-policy-exhausted", "", "{sid} did not start on any node" },
    { "disarm-complete", "", "HA is disarmed" },
    { "rearming", "", "HA is armed again" },
};
/* clang-format on */

/* (transfer full) (nullable): NULL if @event has no such field */
static char *
field_text(JsonObject *event, const char *master, const char *name)
{
    JsonNode *value = json_object_get_member(event, name);

    if (strcmp(name, "master") == 0) {
        return g_strdup(master);
    }
    if (value == NULL || !JSON_NODE_HOLDS_VALUE(value)) {
        return NULL;
    }
    return json_node_get_value_type(value) == G_TYPE_STRING ? json_node_dup_string(value)
                                                            : q_json_text(value, Q_JSON_COMPACT);
}

/* (transfer full) (nullable): NULL if a field of @form is absent */
static char *
fill(const char *form, JsonObject *event, const char *master)
{
    g_auto(GStrv) parts = g_strsplit_set(form, "{}", -1);
    g_autoptr(GString) text = g_string_new(NULL);

    for (int i = 0; parts[i] != NULL; i++) {
        g_autofree char *part =
            i % 2 == 0 ? g_strdup(parts[i]) : field_text(event, master, parts[i]);

        if (part == NULL) {
            return NULL;
        }
        g_string_append(text, part);
    }
    return g_string_free(g_steal_pointer(&text), FALSE);
}

static bool
holds(const char *when, JsonObject *event, const char *master)
{
    g_auto(GStrv) words = g_strsplit_set(when, " =", -1);

    for (int i = 0; words[i] != NULL && words[i + 1] != NULL; i += 2) {
        g_autofree char *actual = field_text(event, master, words[i]);
        g_autofree char *wanted = fill(words[i + 1], event, master);

        if (actual == NULL || g_strcmp0(actual, wanted) != 0) {
            return false;
        }
    }
    return true;
}

char *
ha_event_sentence(JsonObject *event, const char *master)
{
    const char *name = q_json_string(event, "event", "");

    for (size_t i = 0; i < G_N_ELEMENTS(sentences); i++) {
        char *text =
            strcmp(sentences[i].event, name) == 0 && holds(sentences[i].when, event, master)
                ? fill(sentences[i].text, event, master)
                : NULL;

        if (text != NULL) {
            return text;
        }
    }
    g_autoptr(HaEvent) parsed = ha_event_parse(event);
    return parsed != NULL ? ha_event_text(parsed) : g_strdup(name);
}
