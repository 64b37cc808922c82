#include "sim/outcome.h"
#include <string.h>
#include "base/sorted.h"
#include "sim/differences.h"

/* The reference decides in rounds of this length. */
enum { REFERENCE_ROUND_S = 20 };
/* A list of events ends here: how often an endless retry repeats depends on timing. */
enum { LIST_MAX_BYTES = 400 };

/* Follows a list of events. */
typedef struct {
    GHashTable *facts;
    GHashTable *states;    /* sid -> state */
    GHashTable *nodes;     /* sid -> node */
    GHashTable *lost;      /* nodes that are unreachable and not fenced yet (a set) */
    GHashTable *fenced;    /* since the last recorded batch (a set) */
    GHashTable *unsettled; /* numbers of batches that are not recorded (a set) */
    bool detects_unsettled;
    bool with_events;
    const char *master; /* "NODE/crm"; NULL: there is none */
    guint batch;
    double changed_s;
} Reader;

GHashTable *
outcome_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
}

static void
put(GHashTable *table, const char *key, const char *value)
{
    if (key != NULL && value != NULL)
        g_hash_table_insert(table, g_strdup(key), g_strdup(value));
}

static void
read_first_status(Reader *reader, const Story *story)
{
    JsonObject *status = q_json_object(story->object, "manager_status");
    JsonObject *services = status != NULL ? q_json_object(status, "service_status") : NULL;
    g_autoptr(GList) sids = services != NULL ? json_object_get_members(services) : NULL;

    for (GList *sid = sids; sid != NULL; sid = sid->next) {
        JsonObject *service = q_json_object(services, sid->data);
        put(reader->states, sid->data, q_json_string(service, "state", NULL));
        put(reader->nodes, sid->data, q_json_string(service, "node", NULL));
    }
}

static bool
is_settled(const Reader *reader, double now_s)
{
    static const char *const resting[] = { "started",  "stopped", "error", "freeze",
                                           "recovery", "ignored", NULL };
    g_autoptr(GPtrArray) sids = q_sorted_keys(reader->states);

    for (guint i = 0; i < sids->len; i++) {
        const char *state = g_hash_table_lookup(reader->states, sids->pdata[i]);
        const char *node = g_hash_table_lookup(reader->nodes, sids->pdata[i]);
        bool awaits_fencing = node != NULL && g_hash_table_contains(reader->lost, node)
                              && (g_str_equal(state, "started") || g_str_equal(state, "stopped"));
        if (awaits_fencing || !g_strv_contains(resting, state))
            return false;
    }
    return reader->master != NULL && now_s - reader->changed_s >= REFERENCE_ROUND_S;
}

static void
record_batch(Reader *reader)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(reader->states);
    g_autoptr(GPtrArray) fenced = q_sorted_keys(reader->fenced);

    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i], *node = g_hash_table_lookup(reader->nodes, sid);
        g_hash_table_insert(reader->facts, g_strdup_printf("%u %s", reader->batch, sid),
                            g_strjoin(" ", g_hash_table_lookup(reader->states, sid), node, NULL));
    }
    if (fenced->len == 0)
        return;
    g_ptr_array_add(fenced, NULL);
    g_hash_table_insert(reader->facts, g_strdup_printf("%u fenced", reader->batch),
                        g_strjoinv(",", (char **)fenced->pdata));
    g_hash_table_remove_all(reader->fenced);
}

static void
end_batch(Reader *reader, double now_s)
{
    gpointer number = GUINT_TO_POINTER(reader->batch);

    if (reader->detects_unsettled && !is_settled(reader, now_s))
        g_hash_table_add(reader->unsettled, number);
    if (reader->batch > 0 && !g_hash_table_contains(reader->unsettled, number))
        record_batch(reader);
}

/* Appends the event to the list of its resource: a state by its name, others as NAME[>NODE]. */
static void
list_event(Reader *reader, JsonObject *event, const char *name, const char *sid)
{
    const char *daemon = strchr(q_json_string(event, "by", ""), '/');
    const char *to = q_json_string(event, "to", NULL);

    if (daemon == NULL)
        return;
    char *key = g_strdup_printf("%u %s %s", reader->batch, sid, daemon + 1);
    const char *before = g_hash_table_lookup(reader->facts, key);
    if (before != NULL && strlen(before) > LIST_MAX_BYTES) {
        g_free(key);
        return;
    }
    g_autofree char *word =
        g_str_equal(name, "service-state") ? g_strdup(to) : g_strjoin(">", name, to, NULL);
    g_hash_table_insert(reader->facts, key,
                        before != NULL ? g_strjoin(" ", before, word, NULL) : g_strdup(word));
}

static void
read_service_event(Reader *reader, JsonObject *event, const char *name, const char *sid)
{
    const char *node = q_json_string(event, "node", NULL), *to = q_json_string(event, "to", NULL);

    if (reader->with_events)
        list_event(reader, event, name, sid);
    if (g_str_equal(name, "service-added") || g_str_equal(name, "service-state")) {
        put(reader->states, sid, to != NULL ? to : "added");
        put(reader->nodes, sid, node);
    } else if (g_str_equal(name, "service-node-updated")) {
        put(reader->nodes, sid, to);
    } else if (g_str_equal(name, "disarm-freeze")) {
        put(reader->states, sid, "freeze");
    } else if (g_str_equal(name, "service-removed")) {
        g_hash_table_remove(reader->states, sid);
    } else {
        return;
    }
    reader->changed_s = json_object_get_double_member_with_default(event, "t", 0);
}

static void
read_event(Reader *reader, JsonObject *event)
{
    static const char *const ends_mastership[] = { "crm-status", "killed", "exited", NULL };
    const char *name = q_json_string(event, "event", "");
    const char *sid = q_json_string(event, "sid", NULL), *node = q_json_string(event, "node", "");
    const char *to = q_json_string(event, "to", ""), *by = q_json_string(event, "by", "");

    if (sid != NULL) {
        read_service_event(reader, event, name, sid);
    } else if (g_str_equal(name, "crm-status") && g_str_equal(to, "master")) {
        reader->master = by;
    } else if (g_strv_contains(ends_mastership, name) && g_strcmp0(by, reader->master) == 0) {
        reader->master = NULL;
    } else if (g_str_equal(name, "fence-acknowledged")) {
        put(reader->fenced, node, "");
        g_hash_table_remove(reader->lost, node);
    } else if (g_str_equal(name, "node-state")) {
        if (g_str_equal(to, "online") || g_str_equal(to, "maintenance"))
            g_hash_table_remove(reader->lost, node);
        else if (!g_str_equal(q_json_string(event, "from", ""), "fence"))
            put(reader->lost, node, "");
    }
}

static bool
is_scenario_command(JsonObject *event)
{
    return g_str_equal(q_json_string(event, "event", ""), "command")
           && g_str_equal(q_json_string(event, "by", ""), "cmdlist");
}

/* An empty batch leaves no event, and counts as more time for the batch before it. */
static GHashTable *
read_events(Reader reader, const Story *story, JsonArray *events)
{
    g_autoptr(GPtrArray) batches = story_batches(story);
    g_autoptr(GHashTable) states = reader.states = outcome_new();
    g_autoptr(GHashTable) nodes = reader.nodes = outcome_new();
    g_autoptr(GHashTable) lost = reader.lost = outcome_new();
    g_autoptr(GHashTable) fenced = reader.fenced = outcome_new();
    guint commands_left = 0;

    reader.facts = outcome_new();
    read_first_status(&reader, story);
    for (guint i = 0; i < json_array_get_length(events); i++) {
        JsonObject *event = json_array_get_object_element(events, i);
        if (event == NULL)
            continue;
        if (!is_scenario_command(event)) {
            read_event(&reader, event);
            continue;
        }
        if (commands_left == 0)
            end_batch(&reader, json_object_get_double_member_with_default(event, "t", 0));
        while (commands_left == 0 && reader.batch < batches->len)
            commands_left = g_strv_length(batches->pdata[reader.batch++]);
        commands_left -= commands_left > 0;
    }
    record_batch(&reader);
    return reader.facts;
}

static JsonArray *
parse_events(GPtrArray *lines)
{
    JsonArray *events = json_array_new();

    for (guint i = 0; i < lines->len; i++)
        json_array_add_object_element(events, q_json_parse_object(lines->pdata[i], -1, NULL));
    return events;
}

GHashTable *
outcome_of_events(const Story *story, GPtrArray *events)
{
    g_autoptr(JsonArray) parsed = parse_events(events);
    g_autoptr(GHashTable) none = g_hash_table_new(NULL, NULL);

    return read_events((Reader){ .unsettled = none, .with_events = true }, story, parsed);
}

char *
outcome_compare_reference(const Story *story, GPtrArray *events)
{
    g_autoptr(JsonArray) parsed = parse_events(events);
    g_autoptr(GHashTable) unsettled = g_hash_table_new(NULL, NULL);
    g_autoptr(GHashTable) expected =
        read_events((Reader){ .unsettled = unsettled, .detects_unsettled = true }, story,
                    q_json_array(story->object, "expect"));
    g_autoptr(GHashTable) got = read_events((Reader){ .unsettled = unsettled }, story, parsed);

    differences_apply(story->name, expected);
    return outcome_compare(expected, got);
}

char *
outcome_compare(GHashTable *expected, GHashTable *got)
{
    g_autoptr(GHashTable) all = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTable *both[] = { expected, got };
    GString *out = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(both); i++) {
        g_autoptr(GPtrArray) own = q_sorted_keys(both[i]);
        for (guint k = 0; k < own->len; k++)
            g_hash_table_add(all, own->pdata[k]);
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(all);
    for (guint i = 0; i < keys->len; i++) {
        const char *wanted = g_hash_table_lookup(expected, keys->pdata[i]);
        const char *found = g_hash_table_lookup(got, keys->pdata[i]);
        if (g_strcmp0(wanted, found) != 0)
            g_string_append_printf(out, "%s  %s: expected %s, got %s", out->len > 0 ? "\n" : "",
                                   (char *)keys->pdata[i], wanted != NULL ? wanted : "nothing",
                                   found != NULL ? found : "nothing");
    }
    return g_string_free(out, out->len == 0);
}
