#include <stdio.h>
#include <string.h>
#include "api/ha/domains.h"
#include "api/ha/faults.h"
#include "api/ha/insight.h"
#include "api/ha/ha_priv.h"
#include "base/sorted.h"
#include "guest/config/file.h"
#include "guest/device/resources.h"
#include "guest/node/paused.h"
#include "api/caution.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/admission_statements.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/rules/rules.h"
#include "ha/crm_socket.h"
#include "ha/world/fitness.h"
#include "ops/ha/detach.h"

/* What the manager would say if it could be asked: explanations, what-if, admission. */

typedef struct {
    char *sid;
    char **fail;
    char **maintenance;
    char **add_rule;
} InsightArgs;

/* ------------------------------------------------------------------ what the asker knows more */

/* How long the leases that matter may still live: of the manager, and of nodes that are away. */
static GHashTable *
leases_left(CfsClient *cfs, const HaWorld *world)
{
    GHashTable *left = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) names = q_sorted_keys(world->leases);

    for (guint i = 0; i < names->len; i++) {
        const HaLeaseView *view = g_hash_table_lookup(world->leases, names->pdata[i]);
        if (view->state != HA_LEASE_HELD || ha_world_online(world, view->node)) {
            continue;
        }
        g_autoptr(CfsLease) lease = cfs_lease_get(cfs, names->pdata[i], NULL);
        if (lease != NULL && lease->left_ms > 0) {
            g_hash_table_insert(left, g_strdup(names->pdata[i]),
                                g_memdup2(&lease->left_ms, sizeof lease->left_ms));
        }
    }
    return left;
}

/* ------------------------------------------------------------------ explain */

static const ApiParam explain_params[] = {
    API_PARAM(InsightArgs, sid, API_STRING, .doc = "HA resource ID: vm:VMID, or just the VMID.",
              .format = "pve-ha-resource-or-vm-id"),
    { 0 },
};

static const ApiColumn explain_columns[] = {
    { "sid", API_STRING, .doc = "HA resource ID." },
    { "node", API_STRING, .optional = true, .doc = "Node of the resource." },
    { "state", API_STRING, .optional = true, .doc = "State in the CRM." },
    { "request", API_STRING, .optional = true, .doc = "Requested state." },
    { "next", API_STRING, .optional = true,
      .doc = "Node where it stays or goes; absent if there is none." },
    { "replica", API_STRING, .optional = true, .doc = "Node whose replica a recovery would use." },
    { "loss", API_INTEGER, .optional = true,
      .doc = "Seconds of writes that this would lose at most; 0: none." },
    { "why", API_STRINGS, .doc = "Constraints that apply to it, with their sources." },
    { "waits", API_ANY,
      .doc = "What it waits for: what, reason, automatic; left_ms, remedy, command and run-on "
             "where they apply." },
    { "wait", API_ANY, .optional = true,
      .doc = "The most important of those, as a sentence in text, if it should run and does not." },
    { "qmpstatus", API_STRING, .optional = true,
      .doc = "QEMU's state while the VM is paused; absent while it executes or is stopped." },
    { "pause-cause", API_STRING, .optional = true, .doc = "Why the VM is paused." },
    { "missing-disks", API_STRING, .optional = true,
      .doc = "Disks without which accept-loss would start it." },
    { "nodes", API_ANY, .optional = true, .doc = "Verdict, reason and score of each node." },
    { 0 },
};

/* What a failover among @decisions has cost, in words. */
static void
add_loss(JsonArray *decisions, JsonArray *why)
{
    for (guint i = 0; why != NULL && i < json_array_get_length(decisions); i++) {
        JsonArray *events = q_json_array(json_array_get_object_element(decisions, i), "events");

        for (guint k = 0; events != NULL && k < json_array_get_length(events); k++) {
            char node[64];
            int lost_s;

            if (sscanf(q_json_string_at(events, k), "replica-used sid=%*s node=%63s seconds=%d",
                       node, &lost_s)
                == 2) {
                g_autofree char *line = g_strdup_printf(
                    "it was recovered from its replica on %s; at most %d s of writes are lost",
                    node, lost_s);
                json_array_add_string_element(why, line);
            } else if (sscanf(q_json_string_at(events, k), "replica-in-sync sid=%*s node=%63s",
                              node)
                       == 1) {
                g_autofree char *line = g_strdup_printf(
                    "it was recovered from its replica on %s, which was in sync: no write is lost",
                    node);
                json_array_add_string_element(why, line);
            }
        }
    }
}

/* The newest decision about it that is on record with whoever is master: how it came there. */
static void
add_last_decision(ApiCall *call, const HaWorld *world, const char *sid, JsonObject *answer)
{
    const char *master = world->status->master_node;

    if (master == NULL || !ha_world_online(world, master)) {
        return;
    }
    g_autofree char *path = g_strdup_printf("/nodes/%s/ha/history", master);
    g_autoptr(JsonObject) arguments = json_object_new();
    json_object_set_string_member(arguments, "sid", sid);
    json_object_set_int_member(arguments, "limit", 5);
    g_autoptr(JsonNode) rows = api_on_node(call, master, API_GET, path, arguments, NULL);
    if (rows != NULL && JSON_NODE_HOLDS_ARRAY(rows)) {
        json_object_set_array_member(answer, "decisions", json_node_dup_array(rows));
        add_loss(json_node_get_array(rows), q_json_array(answer, "why"));
    }
}

/* The manager knows that it failed, the task's log knows why. */
static void
add_last_failure(ApiCall *call, const HaWorld *world, const char *sid, JsonObject *answer)
{
    const HaService *service = ha_status_service(world->status, sid);
    GPtrArray *failed = service != NULL ? service->failed_nodes : NULL;
    const char *node = failed != NULL && failed->len > 0 ? failed->pdata[failed->len - 1]
                       : service != NULL && service->state == HA_STATE_ERROR ? service->node
                                                                             : NULL;

    if (node == NULL || !ha_world_online(world, node)) {
        return;
    }
    g_autofree char *path = g_strdup_printf("/nodes/%s/tasks", node);
    g_autoptr(JsonObject) arguments = json_object_new();
    json_object_set_int_member(arguments, "vmid", ha_sid_vmid(sid));
    json_object_set_int_member(arguments, "errors", 1);
    json_object_set_int_member(arguments, "limit", 1);
    g_autoptr(JsonNode) rows = api_on_node(call, node, API_GET, path, arguments, NULL);
    if (rows == NULL || !JSON_NODE_HOLDS_ARRAY(rows)
        || json_array_get_length(json_node_get_array(rows)) == 0) {
        return;
    }
    JsonObject *task = json_array_get_object_element(json_node_get_array(rows), 0);
    g_autofree char *line = g_strdup_printf(
        "what failed last on %s (%s): %s", node, q_json_string(task, "type", "task"),
        q_json_string(task, "status", "its log gives no reason"));
    json_array_add_string_element(q_json_array(answer, "why"), line);
}

/* The manager's status goes on saying "stopped" of a guest whose configuration somebody has
 * removed. Returns: (transfer full) (nullable): where it was, if that is so; the core then sees a
 * stranger */
static char *
forget_missing(const HaWorld *world, const char *sid)
{
    const HaConfig *config = ha_world_config(world, sid);
    const HaService *service = ha_status_service(world->status, sid);

    if (service == NULL || config == NULL || config->unmanaged || config->node != NULL) {
        return NULL;
    }
    char *node = g_strdup(service->node);
    g_hash_table_remove(world->status->services, sid);
    return node;
}

/* Disarmed so that people do its work, HA has let go of it: what its status says is from before. */
static void
forget_ignored(CfsClient *cfs, const HaWorld *world, const char *sid)
{
    HaConfig *config = g_hash_table_lookup(world->configs, sid);

    if (config != NULL && !config->unmanaged && guest_ha_ignores_all(cfs)) {
        config->state = HA_REQUEST_IGNORED;
        g_hash_table_remove(world->status->services, sid);
    }
}

static void
add_missing(JsonObject *answer, const char *sid, const char *node)
{
    g_autofree char *way_out =
        g_strdup_printf("restore it, or remove the resource: ha-manager remove %s", sid);

    json_object_set_string_member(answer, "state", "not found");
    json_object_set_string_member(answer, "node", node);
    json_array_add_string_element(q_json_array(answer, "why"), way_out);
}

static void
add_way_out(CfsClient *cfs, const char *sid, JsonObject *answer)
{
    g_autoptr(HaDetachPlan) plan = ha_detach_plan(cfs, answer);

    if (plan != NULL) {
        g_autofree char *what = g_strdup_printf("its disks without a replica: %s", plan->text);
        JsonArray *waits = q_json_array(answer, "waits");

        json_array_add_object_element(waits,
                                      ha_wait_new(HA_WAIT_MISSING_DISKS, sid, plan->node, what));
        json_object_set_object_member(answer, "wait", ha_wait_choose(waits));
        json_object_set_string_member(answer, "missing-disks", plan->text);
    }
}

/* The most important line comes first. */
static void
add_pause(CfsClient *cfs, const HaWorld *world, const char *sid, JsonObject *answer)
{
    const HaConfig *config = ha_world_config(world, sid);
    g_autoptr(GPtrArray) pauses =
        config != NULL && config->node != NULL && ha_world_online(world, config->node)
            ? guest_pauses_read(cfs, config->node)
            : NULL;
    g_autofree char *line = ha_add_pause(pauses, ha_sid_vmid(sid), answer);
    JsonArray *rest = q_json_array(answer, "why");

    if (line == NULL) {
        return;
    }
    JsonArray *why = json_array_new();
    json_array_add_string_element(why, line);
    for (guint i = 0; i < json_array_get_length(rest); i++) {
        json_array_add_element(why, json_array_dup_element(rest, i));
    }
    json_object_set_array_member(answer, "why", why);
}

static JsonNode *
explain_run(ApiCall *call, const void *data, GError **error)
{
    const InsightArgs *args = data;
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;
    HaTiming timing;
    g_autoptr(HaWorld) world = cfs != NULL ? crm_world_ask(&timing, error) : NULL;

    if (world == NULL) {
        return NULL;
    }
    g_autoptr(GHashTable) left = leases_left(cfs, world);
    g_autofree char *missing_from = forget_missing(world, sid);
    forget_ignored(cfs, world, sid);
    HaExplainFacts facts = { .lease_left = left, .node = call->node };
    JsonObject *answer = ha_explain(world, &timing, sid, &facts, error);
    if (answer == NULL) {
        return NULL;
    }
    if (missing_from != NULL) {
        add_missing(answer, sid, missing_from);
    }
    add_pause(cfs, world, sid, answer);
    add_way_out(cfs, sid, answer);
    ha_outage_explain(cfs, sid, answer);
    add_last_failure(call, world, sid, answer);
    add_last_decision(call, world, sid, answer);
    return q_json_node_object(answer);
}

const ApiMethod api_ha_explain = {
    .verb = API_GET,
    .path = "/cluster/ha/explain/{sid}",
    .name = "ha_explain",
    .doc = "Explain the placement of an HA resource, and what it waits for.",
    .params = explain_params,
    .returns = API_OBJECT,
    .columns = explain_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = explain_run,
};

/* ------------------------------------------------------------------ what-if */

static const ApiParam what_if_params[] = {
    API_PARAM(InsightArgs, fail, API_LIST, .optional = true, .format = "node-or-domain-list",
              .doc = "Nodes that lose power at the same instant. domain:NAME stands for the nodes "
                     "of a failure domain."),
    API_PARAM(InsightArgs, maintenance, API_LIST, .optional = true, .format = "node-or-domain-list",
              .doc = "Nodes that go into maintenance, or domain:NAME."),
    API_PARAM(InsightArgs, add_rule, API_ARRAY, API_NAME("add-rule"), .optional = true,
              .doc = "A rule to assume: 'TYPE NAME KEY=VALUE …', with keys and values as in "
                     "rules.cfg. It replaces a rule of the same name."),
    { 0 },
};

static const ApiColumn what_if_columns[] = {
    { "quorate", API_BOOLEAN, .doc = "Whether a majority of votes remains." },
    { "settled", API_BOOLEAN, .doc = "Whether the placement became stable." },
    { "pending", API_ANY, .doc = "Migrations that would happen anyway." },
    { "moves", API_ANY,
      .doc = "Moves that follow: sid, from, to, via, action, warning, in-sync, replica, loss "
             "(seconds)." },
    { "unplaced", API_ANY, .doc = "Resources that would not run, with the reason for each node." },
    { "others", API_ANY,
      .doc = "Other VMs that are affected: sid, node and outcome. A VM outside HA is 'down' with a "
             "statement, or 'stays' on a node in maintenance. Without quorum, a VM of a remaining "
             "node is 'suspended', 'killed' with a reason, or 'runs'." },
    { "all-run", API_BOOLEAN, .doc = "Quorum remains, and no VM would be down." },
    { "staying", API_ANY, .optional = true,
      .doc = "Resources that cannot leave a node for its maintenance or a rule, with the reason "
             "for each "
             "node." },
    { "rules", API_ANY, .doc = "Rules that would not be in force, and why." },
    { "nodes", API_ANY,
      .doc = "Load of each node, before and after. max_memory is its memory, and vm_memory the "
             "part that is not reserved for the host." },
    { "overcommitted", API_ANY,
      .doc = "Nodes whose VMs would have more memory than the node has for them: node, "
             "memory_after, vm_memory." },
    { "unknown", API_STRINGS,
      .doc = "Facts that are missing or stale, and were assumed to be good." },
    { "warning", API_STRING, .optional = true,
      .doc = "How the failure harms the VMs of the remaining nodes." },
    { "time", API_ANY,
      .doc = "Seconds until all resources that can be placed run again, by phase." },
    { 0 },
};

static bool
set_of_rule(QSection *section, char *word, GError **error)
{
    static const char *const keys[] = { "resources", "nodes",   "strict",  "affinity",
                                        "scope",     "disable", "comment", NULL };
    char *equals = strchr(word, '=');

    if (equals == NULL || equals == word) {
        return api_blame(error, "add-rule", "'%s': expected KEY=VALUE", word);
    }
    *equals = '\0';
    if (!g_strv_contains(keys, word)) {
        return api_blame(error, "add-rule",
                         "unknown rule option '%s'; expected resources, nodes, strict, affinity, "
                         "scope, disable or comment",
                         word);
    }
    bool sids = strcmp(word, "resources") == 0 && equals[1] != '\0';
    g_autofree char *full = sids ? ha_full_sids(equals + 1, error) : g_strdup(equals + 1);
    q_section_set(section, word, full);
    return full != NULL;
}

/* "resource-affinity web resources=vm:1,vm:2 affinity=negative" */
static bool
add_rule(const HaWorld *world, QSectionConfig *config, const char *text, GError **error)
{
    g_auto(GStrv) words = NULL;

    if (strchr(text, '\n') != NULL || !g_shell_parse_argv(text, NULL, &words, NULL)
        || g_strv_length(words) < 3) {
        return api_blame(error, "add-rule",
                         "'%s': expected 'TYPE NAME KEY=VALUE …', such as 'resource-affinity web "
                         "resources=vm:100,vm:101 affinity=negative'",
                         text);
    }
    q_section_config_remove(config, words[1]); /* one that is changed */
    QSection *section = q_section_config_add(config, words[0], words[1], error);
    if (section == NULL) {
        return false;
    }
    for (int i = 2; words[i] != NULL; i++) {
        if (!set_of_rule(section, words[i], error)) {
            return false;
        }
    }
    g_autoptr(GError) cause = NULL;
    HaRule *rule = ha_rule_parse(section, &cause);
    if (rule == NULL) {
        return api_blame(error, "add-rule", "%s", cause->message);
    }
    bool ok =
        rule->resources->len > 0 || api_blame(error, "add-rule", "'%s' names no resources", text);
    g_autoptr(GPtrArray) nodes =
        rule->nodes != NULL ? q_sorted_keys(rule->nodes) : g_ptr_array_new();
    for (guint i = 0; i < nodes->len; i++) {
        if (ha_world_node(world, nodes->pdata[i]) == NULL) {
            ok = api_blame(error, "add-rule", "no such cluster node '%s'", (char *)nodes->pdata[i]);
        }
    }
    for (guint i = 0; i < rule->resources->len; i++) {
        const HaConfig *managed = ha_world_config(world, rule->resources->pdata[i]);
        if (managed == NULL || managed->unmanaged) {
            ok = api_blame(error, "add-rule", "'%s' is not managed by HA",
                           (char *)rule->resources->pdata[i]);
        }
    }
    ha_rule_free(rule);
    return ok;
}

static char *
rules_with(const HaWorld *world, char **added, GError **error)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(world->rules_text);

    for (int i = 0; added[i] != NULL; i++) {
        if (!add_rule(world, config, added[i], error)) {
            return NULL;
        }
    }
    return q_section_config_text(config);
}

static bool
names_any(char **list)
{
    return list != NULL && list[0] != NULL;
}

static JsonNode *
what_if_run(ApiCall *call, const void *data, GError **error)
{
    const InsightArgs *args = data;
    bool asked = names_any(args->fail) || names_any(args->maintenance) || names_any(args->add_rule);
    HaTiming timing;
    g_autoptr(HaWorld) world = NULL;
    g_autofree char *rules = NULL;

    if (!asked) {
        api_blame(error, "fail", "specify fail, maintenance or add-rule");
        return NULL;
    }
    world = crm_world_ask(&timing, error);
    if (world == NULL) {
        return NULL;
    }
    if (args->add_rule != NULL) {
        rules = rules_with(world, args->add_rule, error);
        if (rules == NULL) {
            return NULL;
        }
    }
    HaQuestion question = { (const char *const *)args->fail, (const char *const *)args->maintenance,
                            rules };
    JsonObject *answer = ha_what_if_of_domains(call, world, &timing, &question, error);
    return answer != NULL ? q_json_node_object(answer) : NULL;
}

const ApiMethod api_ha_what_if = {
    .verb = API_POST,
    .path = "/cluster/ha/what-if",
    .name = "ha_what_if",
    .doc = "Predict the effect of a node failure, maintenance or a rule. Changes nothing.",
    .params = what_if_params,
    .returns = API_OBJECT,
    .columns = what_if_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = what_if_run,
};

char *
ha_rules_with(const char *rule, GError **error)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, error);

    return world != NULL ? rules_with(world, (char *[]){ (char *)rule, NULL }, error) : NULL;
}

JsonNode *
ha_preview_rules(const char *rules_text, GError **error)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, error);
    HaQuestion question = { NULL, NULL, rules_text };
    JsonObject *answer = world != NULL ? ha_what_if(world, &timing, &question, error) : NULL;

    return answer != NULL ? q_json_node_object(answer) : NULL;
}

/* ------------------------------------------------------------------ admission */

static const ApiColumn safety_columns[] = {
    { "summary", API_STRING, .doc = "The result in one sentence." },
    { "survives", API_ANY, .optional = true,
      .doc = "If a node may fail, the facts of summary: failures and only-ha." },
    { "statement", API_ANY, .optional = true,
      .doc = "Otherwise the finding that summary quotes. Absent without quorum." },
    { "quorate", API_BOOLEAN, .doc = "The cluster has quorum." },
    { "disarmed", API_BOOLEAN, .doc = "HA is disarmed." },
    { "one", API_ANY,
      .doc = "Whether any one node can fail, the failures that cannot be tolerated, and those that "
             "overcommit memory." },
    { "two", API_ANY, .optional = true, .doc = "The same for any two." },
    { "unknown", API_STRINGS, .doc = "Nodes whose memory size is unknown, and so is not a limit." },
    { "doubts", API_STRINGS,
      .doc = "Facts that are missing or stale. With any, nothing is promised." },
    { "faults", API_ANY, .doc = "Daemons, votes and witnesses that do not work: node, text." },
    { "fencing", API_ANY,
      .doc = "Each node's fence devices, tested or not; none configured: empty." },
    { 0 },
};

JsonObject *
ha_admission_now(GError **error)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_for_admission(&timing, error);

    return world != NULL ? ha_admission(world, &timing) : NULL;
}

static JsonNode *
safety_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;
    JsonObject *answer = nodes != NULL ? ha_admission_now(error) : NULL;

    if (answer == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    ha_fence_rows(cfs, nodes, rows);
    json_object_set_array_member(answer, "fencing", rows);
    return q_json_node_object(answer);
}

const ApiMethod api_ha_safety = {
    .verb = API_GET,
    .path = "/cluster/safety",
    .name = "ha_safety",
    .doc = "Report whether the cluster tolerates the failure of any one node, and of any two.",
    .returns = API_OBJECT,
    .columns = safety_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = safety_run,
};

/* The verdict lists the rest. */
static void
caution_with_first(ApiCall *call, JsonArray *statements)
{
    enum { STATEMENTS_MAX = 3 };

    for (guint i = 0; i < MIN(json_array_get_length(statements), STATEMENTS_MAX); i++) {
        api_caution_with(call, json_array_get_object_element(statements, i));
    }
}

/* @world: as it is after the change */
static void
warn_if_less(ApiCall *call, JsonObject *before, const HaWorld *world, const HaTiming *timing)
{
    g_autoptr(JsonObject) after = ha_admission(world, timing);
    g_autoptr(JsonArray) changes = ha_admission_changes(before, after, "one");
    bool is_less = ha_admission_tolerates(after, true) < ha_admission_tolerates(before, true)
                   || ha_admission_tolerates(after, false) < ha_admission_tolerates(before, false);

    if (is_less && json_array_get_length(changes) == 0) {
        json_array_unref(changes);
        changes = ha_admission_changes(before, after, "two");
    }
    caution_with_first(call, changes);
}

/* The snapshot does not tell where a VM can go that is no resource yet. */
static void
add_fitness(ApiCall *call, HaConfig *config)
{
    CfsClient *cfs = g_str_has_prefix(config->sid, "vm:") ? api_cfs(call, NULL) : NULL;
    g_autoptr(GuestFile) file =
        cfs != NULL ? guest_file_read(cfs, config->node, ha_sid_vmid(config->sid), NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set != NULL) {
        guest_facts_wait(cfs, file->version);
        g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
        g_autoptr(GPtrArray) nodes = guest_nodes_read(cfs, set, NULL);
        ha_fitness_apply(config, needs, nodes, false);
    }
}

void
ha_warn_admission(ApiCall *call, const char *sid)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    HaConfig *config = world != NULL ? g_hash_table_lookup(world->configs, sid) : NULL;

    if (config == NULL || config->node == NULL) {
        return;
    }
    g_hash_table_remove(world->status->services, sid); /* stopped, or removed a moment ago */
    config->unmanaged = true;
    config->runs = config->run != NULL;
    g_autoptr(JsonObject) before = ha_admission(world, &timing);
    /* It is not this service that breaks it; but there it runs on longer without HA. */
    if (ha_admission_tolerates(before, true) == 0 && g_hash_table_size(world->nodes) == 2
        && !world->witness) {
        g_autoptr(JsonArray) statements = ha_admission_statements(before, "one");

        caution_with_first(call, statements);
    }
    add_fitness(call, config);
    /* Its LRM will protect it in a moment, if it can. */
    if (ha_world_refusal(world, config->node) == NULL) {
        g_clear_pointer(&config->run, ha_run_free);
    }
    config->unmanaged = false;
    config->state = HA_REQUEST_STARTED;
    g_hash_table_insert(world->status->services, g_strdup(sid),
                        ha_service_new(sid, HA_STATE_STARTED, config->node));
    warn_if_less(call, before, world, &timing);
}

void
ha_warn_admission_of_rules(ApiCall *call, const char *rules_text)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);

    if (world == NULL) {
        return;
    }
    g_autoptr(JsonObject) before = ha_admission(world, &timing);
    g_free(world->rules_text);
    world->rules_text = g_strdup(rules_text);
    warn_if_less(call, before, world, &timing);
}

const ApiMethod *const api_ha_insight_methods[] = { &api_ha_explain, &api_ha_what_if,
                                                    &api_ha_safety, &api_ha_domains, NULL };
