#include "ha/core/insight/timeline.h"
#include <string.h>
#include "base/sorted.h"

enum {
    SAME_LOSS_S = 60, /* what is said of a node within this time is of one loss */
    RATE_AGE_S = 180, /* an older figure says nothing of a guest's last minute */
};

/* A node that is lost, and what became of everything that it had. */
typedef struct {
    JsonObject *row;
    JsonArray *steps, *services; /* the row's */
    GHashTable *waiting;         /* sids that are to be placed */
    int64_t opened_s;
    bool empty; /* nothing was there that it would be fenced for */
    bool missed, fenced, back;
} Incident;

/* A service of a lost node, until its outage is over. */
typedef struct {
    Incident *incident;
    JsonObject *row; /* among the incident's services once it is placed */
    bool is_down;    /* its last recorded state is fence or recovery */
} Casualty;

typedef struct {
    GPtrArray *all;         /* Incident, by time */
    GHashTable *away;       /* node -> Incident */
    GHashTable *casualties; /* sid -> Casualty */
} Timeline;

typedef struct {
    JsonObject *fields;
    const char *text;
    int64_t at_s;
} Event;

static const char *
field(const Event *event, const char *name)
{
    return q_json_string(event->fields, name, "");
}

static bool
is(const Event *event, const char *name, const char *value)
{
    return strcmp(field(event, name), value) == 0;
}

static void
copy_field(JsonObject *row, const char *name, const Event *event, const char *from)
{
    if (json_object_has_member(event->fields, from))
        json_object_set_member(row, name, json_object_dup_member(event->fields, from));
}

/* ------------------------------------------------------------------ nodes */

static void
incident_free(gpointer data)
{
    Incident *incident = data;

    g_hash_table_unref(incident->waiting);
    json_object_unref(incident->row);
    g_free(incident);
}

static Incident *
incident_new(const Event *event)
{
    Incident *incident = g_new0(Incident, 1);

    incident->row = json_object_new();
    incident->steps = json_array_new();
    incident->services = json_array_new();
    incident->waiting = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    incident->opened_s = event->at_s;
    copy_field(incident->row, "node", event, "node");
    json_object_set_array_member(incident->row, "services", incident->services);
    json_object_set_array_member(incident->row, "steps", incident->steps);
    return incident;
}

static void
take_loss(Incident *incident, const Event *loss)
{
    int64_t silent_s = q_json_int(loss->fields, "seconds", -1);

    if (silent_s >= 0)
        json_object_set_int_member(incident->row, "seen_s", loss->at_s - silent_s);
    json_object_set_int_member(incident->row, "begin_s", loss->at_s);
    incident->missed = true;
    incident->empty = q_json_int(loss->fields, "services", -1) == 0;
}

static void
add_step(Incident *incident, const Event *event)
{
    JsonObject *step = json_object_new();

    json_object_set_int_member(step, "at_s", event->at_s);
    json_object_set_string_member(step, "event", field(event, "event"));
    json_object_set_string_member(step, "text", event->text);
    json_array_add_object_element(incident->steps, step);
}

static bool
is_loss(const Event *event)
{
    return is(event, "event", "node-state")
           && (is(event, "from", "online") || is(event, "from", "maintenance"))
           && (is(event, "to", "unknown") || is(event, "to", "fence"));
}

/* A lost master is switched off before its successor misses it. And the return between two losses
 * may be in the record of a node that is away. @open: (nullable) */
static bool
opens_another(const Incident *open, const Event *event)
{
    bool old = open == NULL || open->fenced || event->at_s - open->opened_s > SAME_LOSS_S;

    if (is(event, "event", "power-begun"))
        return old && (open == NULL || !open->missed);
    return old && is_loss(event);
}

static void
take_node_event(Timeline *timeline, const Event *event)
{
    const char *node = field(event, "node");
    Incident *incident = g_hash_table_lookup(timeline->away, node);

    if (opens_another(incident, event)) {
        incident = incident_new(event);
        g_hash_table_insert(timeline->away, g_strdup(node), incident);
        g_ptr_array_add(timeline->all, incident);
    }
    if (incident == NULL)
        return;
    add_step(incident, event);
    if (is_loss(event)) {
        take_loss(incident, event);
    } else if (is(event, "event", "power-begun")
               && !json_object_has_member(incident->row, "power_s")) {
        json_object_set_int_member(incident->row, "power_s", event->at_s);
    } else if (is(event, "event", "fence-acknowledged") && !incident->fenced) {
        incident->fenced = true;
        json_object_set_int_member(incident->row, "fenced_s", event->at_s);
    } else if (is(event, "to", "online") || is(event, "to", "gone")) {
        incident->back = is(event, "to", "online");
        g_hash_table_remove(timeline->away, node);
    }
}

/* ------------------------------------------------------------------ services */

static void
casualty_free(gpointer data)
{
    Casualty *casualty = data;

    json_object_unref(casualty->row);
    g_free(casualty);
}

/* Nothing more will come of it. @state: (nullable): why it did not get as far as it should */
static void
end_casualty(Timeline *timeline, Casualty *casualty, const char *state)
{
    g_autofree char *sid = g_strdup(q_json_string(casualty->row, "sid", ""));

    if (state != NULL)
        json_object_set_string_member(casualty->row, "state", state);
    if (g_hash_table_remove(casualty->incident->waiting, sid))
        json_array_add_object_element(casualty->incident->services, json_object_ref(casualty->row));
    g_hash_table_remove(timeline->casualties, sid);
}

/* An unconfirmed decision may have failed, as may any in the record of an earlier release. */
static bool
refutes_fencing(const Casualty *casualty, const Event *change)
{
    return casualty->is_down && (is(change, "from", "started") || is(change, "from", "stopped"));
}

/* Returns: (nullable): the casualty that @event is about, or makes of its service */
static Casualty *
find_casualty(Timeline *timeline, const Event *event)
{
    const char *sid = field(event, "sid");
    Casualty *casualty = g_hash_table_lookup(timeline->casualties, sid);
    bool changes = is(event, "event", "service-state");
    bool hit = changes && (is(event, "to", "fence") || is(event, "to", "recovery"));
    Incident *incident = hit ? g_hash_table_lookup(timeline->away, field(event, "node")) : NULL;

    if (changes && casualty != NULL && refutes_fencing(casualty, event)) {
        g_hash_table_remove(casualty->incident->waiting, sid);
        g_hash_table_remove(timeline->casualties, sid);
        casualty = NULL;
    }
    if (incident != NULL && (casualty == NULL || casualty->incident != incident)) {
        if (casualty != NULL)
            end_casualty(timeline, casualty, "lost-again");
        casualty = g_new(Casualty, 1);
        *casualty = (Casualty){ incident, json_object_new() };
        copy_field(casualty->row, "sid", event, "sid");
        g_hash_table_insert(timeline->casualties, g_strdup(sid), casualty);
        g_hash_table_add(incident->waiting, g_strdup(sid));
    } else if (changes && casualty != NULL && json_object_has_member(casualty->row, "started_s")) {
        end_casualty(timeline, casualty, "left"); /* that is another story */
        return NULL;
    }
    if (changes && casualty != NULL)
        casualty->is_down = hit;
    return casualty;
}

static void
take_placed(Casualty *casualty, const Event *event)
{
    Incident *incident = casualty->incident;

    copy_field(casualty->row, "to", event, "to");
    copy_field(casualty->row, "cause", event, "cause");
    json_object_set_int_member(casualty->row, "placed_s", event->at_s);
    json_object_set_int_member(incident->row, "end_s", event->at_s);
    if (g_hash_table_remove(incident->waiting, field(event, "sid")))
        json_array_add_object_element(incident->services, json_object_ref(casualty->row));
}

/* The manager counts until the VM's last possible write, and has waited since. A node that is
 * fenced writes nothing any more. */
static void
take_copy(Casualty *casualty, const Event *event)
{
    int64_t copy_s = event->at_s - q_json_int(event->fields, "seconds", 0)
                     - q_json_int(event->fields, "waited", 0);
    int64_t dead_s = q_json_int(casualty->incident->row, "fenced_s", event->at_s);

    json_object_set_int_member(casualty->row, "copy_s", copy_s);
    json_object_set_int_member(casualty->row, "lost_s", MAX(dead_s - copy_s, 0));
}

static void
take_running(Casualty *casualty, const Event *event)
{
    if (g_strcmp0(q_json_string(casualty->row, "to", NULL), field(event, "node")) != 0)
        json_object_remove_member(casualty->row, "cause"); /* it did not start there */
    copy_field(casualty->row, "to", event, "node");
    copy_field(casualty->row, "probe", event, "with");
    json_object_set_int_member(casualty->row, "started_s", event->at_s);
}

static void
take_service_event(Timeline *timeline, const Event *event)
{
    Casualty *casualty = find_casualty(timeline, event);

    if (casualty == NULL)
        return;
    add_step(casualty->incident, event);
    if (is(event, "event", "replica-used")) {
        take_copy(casualty, event);
    } else if (is(event, "event", "replica-in-sync")) {
        json_object_set_int_member(casualty->row, "lost_s", 0);
        json_object_set_int_member(casualty->row, "in_sync", 1);
    } else if (is(event, "event", "service-recovered")) {
        take_placed(casualty, event);
    } else if (is(event, "event", "service-runs")) {
        take_running(casualty, event);
        if (!json_object_has_member(casualty->row, "probe"))
            end_casualty(timeline, casualty, NULL);
    } else if (is(event, "event", "service-answers")) {
        json_object_set_int_member(casualty->row, "answers_s", event->at_s);
        end_casualty(timeline, casualty, NULL);
    } else if (is(event, "event", "service-removed")) {
        end_casualty(timeline, casualty, "removed");
    } else if (is(event, "to", "stopped") || is(event, "to", "error")) {
        end_casualty(timeline, casualty, field(event, "to"));
    }
}

/* ------------------------------------------------------------------ all of it */

static void
take_decision(Timeline *timeline, JsonObject *decision)
{
    JsonArray *events = q_json_array(decision, "data"), *texts = q_json_array(decision, "events");

    for (guint i = 0; events != NULL && i < json_array_get_length(events); i++) {
        bool worded = texts != NULL && i < json_array_get_length(texts);
        Event event = { json_array_get_object_element(events, i),
                        worded ? q_json_string_at(texts, i) : "", q_json_int(decision, "at_s", 0) };

        if (json_object_has_member(event.fields, "sid"))
            take_service_event(timeline, &event);
        else
            take_node_event(timeline, &event);
    }
}

static const char *
phase_of(const Incident *incident)
{
    if (!incident->fenced)
        return incident->back ? "back" : incident->empty ? "empty" : "waiting";
    return g_hash_table_size(incident->waiting) > 0 ? "recovering" : "done";
}

static JsonObject *
finished_row(const Incident *incident)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(incident->waiting);
    JsonArray *waiting = q_json_strings(sids);

    json_object_set_array_member(incident->row, "waiting", waiting);
    json_object_set_string_member(incident->row, "phase", phase_of(incident));
    return json_object_ref(incident->row);
}

JsonArray *
ha_timeline(JsonArray *decisions)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new_with_free_func(incident_free);
    g_autoptr(GHashTable) away = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) casualties =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, casualty_free);
    Timeline timeline = { all, away, casualties };
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < json_array_get_length(decisions); i++)
        take_decision(&timeline, json_array_get_object_element(decisions, i));
    for (guint i = all->len; i-- > 0;) {
        const Incident *incident = all->pdata[i];
        if (incident->missed)
            json_array_add_object_element(rows, finished_row(incident));
    }
    return rows;
}

int64_t
ha_timeline_lost_bytes(JsonObject *failover, JsonObject *service, JsonArray *rates)
{
    int64_t seen_s = q_json_int(failover, "seen_s", q_json_int(failover, "begin_s", 0));
    int64_t copy_s = q_json_int(service, "copy_s", 0);
    double sum = 0;
    int count = 0;

    if (!json_object_has_member(service, "lost_s"))
        return -1;
    /* Rows that end later also count what it wrote as it booted elsewhere. */
    for (guint i = json_array_get_length(rates); i-- > 0;) {
        JsonObject *row = json_array_get_object_element(rates, i);
        int64_t end_s = q_json_int(row, "time", 0);

        if (end_s > seen_s || !json_object_has_member(row, "diskwrite"))
            continue;
        if (end_s <= copy_s && (count > 0 || end_s < seen_s - RATE_AGE_S))
            break;
        sum += json_object_get_double_member(row, "diskwrite");
        count++;
    }
    return count > 0 ? (int64_t)(sum / count * (double)MAX(seen_s - copy_s, 0)) : -1;
}
