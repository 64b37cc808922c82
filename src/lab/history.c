#include "lab/history.h"

struct LabHistory {
    GArray *intervals; /* LabInterval, in the order in which they were seen */
    GArray *pairs;     /* Pair: those where the older one ran after the younger one had begun */
    GArray *freezes;   /* Freeze, in the order in which they began */
};

typedef struct {
    guint number;
    int64_t from_ms, to_ms; /* to_ms -1: it has not thawed */
} Freeze;

typedef struct {
    guint older, younger, times;
} Pair;

enum { TIMES_MIN = 2 };

LabHistory *
lab_history_new(void)
{
    LabHistory *history = g_new0(LabHistory, 1);

    history->intervals = g_array_new(FALSE, FALSE, sizeof(LabInterval));
    history->pairs = g_array_new(FALSE, FALSE, sizeof(Pair));
    history->freezes = g_array_new(FALSE, FALSE, sizeof(Freeze));
    return history;
}

void
lab_history_free(LabHistory *history)
{
    if (history == NULL) {
        return;
    }
    g_array_unref(history->intervals);
    g_array_unref(history->pairs);
    g_array_unref(history->freezes);
    g_free(history);
}

guint
lab_history_add(LabHistory *history, const LabInterval *interval)
{
    g_array_append_vals(history->intervals, interval, 1);
    return history->intervals->len - 1;
}

LabInterval *
lab_history_at(LabHistory *history, guint number)
{
    return &g_array_index(history->intervals, LabInterval, number);
}

guint
lab_history_length(const LabHistory *history)
{
    return history->intervals->len;
}

static Pair *
find_pair(const LabHistory *history, guint older, guint younger)
{
    for (guint i = 0; i < history->pairs->len; i++) {
        Pair *pair = &g_array_index(history->pairs, Pair, i);
        if (pair->older == older && pair->younger == younger) {
            return pair;
        }
    }
    return NULL;
}

static bool
ran_at_once(const LabHistory *history, guint older, guint younger)
{
    const Pair *pair = find_pair(history, older, younger);

    return pair != NULL && pair->times >= TIMES_MIN;
}

void
lab_history_ran(LabHistory *history, guint number, int64_t from_ms, int64_t to_ms)
{
    LabInterval *older = lab_history_at(history, number);
    bool steady = older->ran_ms >= from_ms;

    older->cont_ms = older->cont_ms < 0 ? to_ms : older->cont_ms;
    older->ran_ms = to_ms;
    if (!steady) {
        return;
    }
    older->steady_ms = older->steady_ms == 0 ? to_ms : older->steady_ms;
    for (guint i = number + 1; i < history->intervals->len; i++) {
        const LabInterval *younger = lab_history_at(history, i);
        if (younger->vmid != older->vmid || (!younger->incoming && !older->incoming)
            || younger->steady_ms == 0 || younger->steady_ms > from_ms
            || (younger->end_ms >= 0 && younger->end_ms < to_ms)) {
            continue;
        }
        Pair *known = find_pair(history, number, i);
        if (known != NULL) {
            known->times++;
        } else {
            g_array_append_vals(history->pairs, &(Pair){ number, i, 1 }, 1);
        }
    }
}

static Freeze *
open_freeze(const LabHistory *history, guint number)
{
    for (guint i = 0; i < history->freezes->len; i++) {
        Freeze *freeze = &g_array_index(history->freezes, Freeze, i);
        if (freeze->number == number && freeze->to_ms < 0) {
            return freeze;
        }
    }
    return NULL;
}

void
lab_history_set_frozen(LabHistory *history, guint number, bool frozen, int64_t at_ms)
{
    Freeze *freeze = open_freeze(history, number);

    if (frozen && freeze == NULL) {
        g_array_append_vals(history->freezes, &(Freeze){ number, at_ms, -1 }, 1);
    } else if (!frozen && freeze != NULL) {
        freeze->to_ms = at_ms;
    }
}

static JsonArray *
freezes_json(const LabHistory *history, guint number)
{
    JsonArray *list = json_array_new();

    for (guint i = 0; i < history->freezes->len; i++) {
        const Freeze *freeze = &g_array_index(history->freezes, Freeze, i);
        if (freeze->number != number) {
            continue;
        }
        JsonArray *pair = json_array_new();
        json_array_add_int_element(pair, freeze->from_ms);
        if (freeze->to_ms < 0) {
            json_array_add_null_element(pair);
        } else {
            json_array_add_int_element(pair, freeze->to_ms);
        }
        json_array_add_array_element(list, pair);
    }
    return list;
}

static void
add_time(JsonObject *object, const char *name, int64_t time_ms)
{
    if (time_ms < 0) {
        json_object_set_null_member(object, name);
    } else {
        json_object_set_int_member(object, name, time_ms);
    }
}

static JsonObject *
interval_json(const LabHistory *history, guint number)
{
    const LabInterval *interval = &g_array_index(history->intervals, LabInterval, number);
    JsonObject *object = json_object_new();
    g_autofree char *node = g_strdup_printf("node%d", interval->node);

    json_object_set_int_member(object, "vmid", interval->vmid);
    json_object_set_string_member(object, "node", node);
    json_object_set_int_member(object, "pid", interval->pid);
    add_time(object, "start_ms", interval->start_ms);
    add_time(object, "end_ms", interval->end_ms);
    json_object_set_string_member(object, "how", interval->incoming ? "incoming" : "started");
    add_time(object, "cont_ms", interval->cont_ms);
    add_time(object, "ran_ms", interval->ran_ms);
    json_object_set_array_member(object, "suspended", freezes_json(history, number));
    if (interval->end != NULL) {
        json_object_set_string_member(object, "end", interval->end);
    } else {
        json_object_set_null_member(object, "end");
    }
    return object;
}

JsonArray *
lab_history_json(const LabHistory *history, int vmid)
{
    JsonArray *array = json_array_new();

    for (guint i = 0; i < history->intervals->len; i++) {
        const LabInterval *interval = &g_array_index(history->intervals, LabInterval, i);
        if (vmid == 0 || interval->vmid == vmid) {
            json_array_add_object_element(array, interval_json(history, i));
        }
    }
    return array;
}

/* A restart on one node follows the end within milliseconds, so a late look must not count. */
static bool
have_common_time(const LabInterval *a, const LabInterval *b)
{
    int64_t late_ms = a->node == b->node ? a->late_ms : 0;

    return (b->end_ms < 0 || a->start_ms < b->end_ms)
           && (a->end_ms < 0 || b->start_ms < a->end_ms - late_ms);
}

/* The older process was frozen before the younger one began, and was never thawed. Its CPU time
 * says nothing: SIGKILL wakes its threads. */
static bool
stayed_frozen(const LabHistory *history, guint older, const LabInterval *younger)
{
    const Freeze *freeze = open_freeze(history, older);

    return freeze != NULL && freeze->from_ms <= younger->start_ms;
}

JsonArray *
lab_history_overlaps(const LabHistory *history, int vmid)
{
    JsonArray *array = json_array_new();

    for (guint b = 0; b < history->intervals->len; b++) {
        const LabInterval *second = &g_array_index(history->intervals, LabInterval, b);
        for (guint a = 0; a < b; a++) {
            const LabInterval *first = &g_array_index(history->intervals, LabInterval, a);

            if (first->vmid != second->vmid || (vmid != 0 && first->vmid != vmid)) {
                continue;
            }
            if (first->incoming || second->incoming
                    ? ran_at_once(history, a, b)
                    : have_common_time(first, second) && !stayed_frozen(history, a, second)) {
                JsonArray *pair = json_array_new();
                json_array_add_object_element(pair, interval_json(history, a));
                json_array_add_object_element(pair, interval_json(history, b));
                json_array_add_array_element(array, pair);
            }
        }
    }
    return array;
}
