#include "sim/rules_check.h"
#include "base/json.h"
#include "base/sorted.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/rules/rules.h"
#include "sim/differences.h"
#include "sim/outcome.h"

static JsonArray *
string_array(GPtrArray *names)
{
    JsonArray *array = json_array_new();

    for (guint i = 0; names != NULL && i < names->len; i++)
        json_array_add_string_element(array, names->pdata[i]);
    return array;
}

static char *
difference(JsonObject *expect, const char *part, JsonNode *got)
{
    JsonNode *wanted = json_object_get_member(expect, part);
    g_autofree char *got_text = q_json_text(got, Q_JSON_COMPACT);
    g_autofree char *wanted_text =
        wanted != NULL ? q_json_text(wanted, Q_JSON_COMPACT) : g_strdup("nothing");

    json_node_unref(got);
    if (g_str_equal(got_text, wanted_text))
        return NULL;
    return g_strdup_printf("%s\n  expected %s\n  got      %s", part, wanted_text, got_text);
}

/* ------------------------------------------------------------------ rules */

/* A rule file is judged by these facts (outcome.h): "dropped RULE" -> the reason, and
 * "node-affinity SID", "positive SID", "negative SID" -> what holds for that resource, as JSON. */
static void
add_fact(GHashTable *facts, const char *kind, const char *name, char *value)
{
    g_hash_table_insert(facts, g_strjoin(" ", kind, name, NULL), value);
}

static GHashTable *
expected_facts(JsonObject *expect)
{
    static const char *const kinds[] = { "node-affinity", "positive", "negative" };
    JsonArray *dropped = q_json_array(expect, "dropped");
    JsonObject *compiled = q_json_object(expect, "compiled");
    GHashTable *facts = outcome_new();

    for (guint i = dropped != NULL ? json_array_get_length(dropped) : 0; i-- > 0;) {
        JsonObject *row = json_array_get_object_element(dropped, i);
        add_fact(facts, "dropped", q_json_string(row, "rule", ""),
                 g_strdup(q_json_string(row, "reason", "")));
    }
    for (size_t i = 0; compiled != NULL && i < G_N_ELEMENTS(kinds); i++) {
        JsonObject *table = q_json_object(compiled, kinds[i]);
        g_autoptr(GList) sids = table != NULL ? json_object_get_members(table) : NULL;
        for (GList *sid = sids; sid != NULL; sid = sid->next)
            add_fact(facts, kinds[i], sid->data,
                     q_json_text(json_object_get_member(table, sid->data), Q_JSON_COMPACT));
    }
    return facts;
}

static void
add_partners(GHashTable *facts, const char *kind, const char *sid, GPtrArray *partners)
{
    if (partners == NULL)
        return;
    g_autoptr(JsonNode) list = q_json_node_array(string_array(partners));
    add_fact(facts, kind, sid, q_json_text(list, Q_JSON_COMPACT));
}

static void
add_priorities(GHashTable *facts, const char *sid, GHashTable *nodes)
{
    if (nodes == NULL)
        return;
    g_autoptr(JsonObject) object = json_object_new();
    g_autoptr(GPtrArray) names = q_sorted_keys(nodes);
    for (guint i = 0; i < names->len; i++)
        json_object_set_int_member(object, names->pdata[i],
                                   GPOINTER_TO_INT(g_hash_table_lookup(nodes, names->pdata[i])));
    add_fact(facts, "node-affinity", sid, q_json_object_text(object, Q_JSON_COMPACT));
}

static GHashTable *
found_facts(GPtrArray *rules, GPtrArray *nodes)
{
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    g_autoptr(HaAffinity) affinity = ha_affinity_new(rules, nodes);
    g_autoptr(GPtrArray) sids = ha_affinity_sids(affinity);
    GHashTable *facts = outcome_new();

    for (guint i = problems->len; i-- > 0;) {
        const HaRuleProblem *problem = problems->pdata[i];
        add_fact(facts, "dropped", problem->id, g_strdup(problem->reason));
    }
    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i];
        add_priorities(facts, sid, ha_affinity_nodes(affinity, sid));
        add_partners(facts, "positive", sid, ha_affinity_together(affinity, sid));
        add_partners(facts, "negative", sid, ha_affinity_apart(affinity, sid));
    }
    return facts;
}

static char *
check(JsonObject *object)
{
    JsonObject *expect = q_json_object(object, "expect");
    JsonArray *names = q_json_array(object, "nodes");
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();
    g_autoptr(GPtrArray) rules = ha_rules_parse(q_json_string(object, "input", ""), NULL);

    if (expect == NULL)
        return g_strdup("it expects nothing");
    for (guint i = 0; names != NULL && i < json_array_get_length(names); i++)
        g_ptr_array_add(nodes, (gpointer)json_array_get_string_element(names, i));
    g_autoptr(GHashTable) expected = expected_facts(expect);
    g_autoptr(GHashTable) found = found_facts(rules, nodes);
    differences_apply(q_json_string(object, "name", ""), expected);
    return outcome_compare(expected, found);
}

/* ------------------------------------------------------------------ fence devices */

static JsonArray *
problems_array(const HaFenceConfig *config)
{
    JsonArray *array = json_array_new();
    GPtrArray *problems = ha_fence_problems(config);

    for (guint i = 0; i < problems->len; i++) {
        const HaFenceProblem *problem = problems->pdata[i];
        JsonObject *object = json_object_new();
        json_object_set_int_member(object, "line", problem->line);
        json_object_set_string_member(object, "name", problem->name);
        json_object_set_string_member(object, "reason", problem->reason);
        json_array_add_object_element(array, object);
    }
    return array;
}

/* The last try is the first that has no command for any node. */
static JsonArray *
tries_array(const HaFenceConfig *config, JsonArray *nodes)
{
    JsonArray *array = json_array_new();
    bool any = true;

    for (guint try = 0; any; try++) {
        JsonObject *object = json_object_new();
        any = false;
        for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
            const char *node = json_array_get_string_element(nodes, i);
            g_autoptr(GPtrArray) commands = ha_fence_commands(config, node, try);
            any = any || commands->len > 0;
            json_object_set_array_member(object, node, string_array(commands));
        }
        json_array_add_object_element(array, object);
    }
    return array;
}

static char *
check_fence(JsonObject *object)
{
    JsonObject *expect = q_json_object(object, "expect");
    g_autoptr(HaFenceConfig) config = ha_fence_parse(q_json_string(object, "input", ""));

    if (expect == NULL)
        return g_strdup("it expects nothing");
    if (ha_fence_problems(config)->len > 0)
        return difference(expect, "errors", q_json_node_array(problems_array(config)));
    return difference(expect, "tries",
                      q_json_node_array(tries_array(config, q_json_array(object, "nodes"))));
}

/* ------------------------------------------------------------------ files */

static char *
check_file(const char *path, char **name, char *(*check_object)(JsonObject *object))
{
    g_autofree char *text = NULL;
    gsize length;
    g_autoptr(GError) error = NULL;

    *name = g_strdup(path);
    if (!g_file_get_contents(path, &text, &length, &error))
        return g_strdup(error->message);
    g_autoptr(JsonObject) object = q_json_parse_object(text, (gssize)length, &error);
    if (object == NULL)
        return g_strdup(error->message);
    g_free(*name);
    *name = g_strdup(q_json_string(object, "name", path));
    return check_object(object);
}

char *
rules_check(const char *path, char **name)
{
    return check_file(path, name, check);
}

char *
fence_check(const char *path, char **name)
{
    return check_file(path, name, check_fence);
}
