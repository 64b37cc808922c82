#include "base/presence.h"
#include <string.h>
#include "base/json.h"
#include "base/json_write.h"

typedef struct {
    char *id;
    bool is_member;
    PresenceEnd end;
} Boot;

struct Presence {
    char *voters;
    int64_t floor_s; /* no boot that is not listed was a member after it */
    GArray *boots;   /* Boot */
};

static void
boot_clear(gpointer boot)
{
    g_free(((Boot *)boot)->id);
}

static Boot *
boot_at(const Presence *presence, guint index)
{
    return &g_array_index(presence->boots, Boot, index);
}

static Boot *
find_boot(const Presence *presence, const char *id)
{
    for (guint i = 0; i < presence->boots->len; i++) {
        if (strcmp(boot_at(presence, i)->id, id) == 0) {
            return boot_at(presence, i);
        }
    }
    return NULL;
}

Presence *
presence_new(const char *voters, int64_t now_s)
{
    Presence *presence = g_new(Presence, 1);

    *presence = (Presence){ g_strdup(voters), now_s, g_array_new(FALSE, FALSE, sizeof(Boot)) };
    g_array_set_clear_func(presence->boots, boot_clear);
    return presence;
}

void
presence_free(Presence *presence)
{
    if (presence != NULL) {
        g_free(presence->voters);
        g_array_unref(presence->boots);
        g_free(presence);
    }
}

const char *
presence_voters(const Presence *presence)
{
    return presence->voters;
}

/* ------------------------------------------------------------------ observations */

static void
note_seen(Boot *boot, int64_t now_s, int64_t elapsed_s)
{
    int64_t expected_s = boot->end.seen_s + (boot->is_member ? elapsed_s : 0);

    if (now_s < expected_s - PRESENCE_MARGIN_S) {
        boot->end.set_back_s += expected_s - now_s;
        boot->end.set_back_at_s = now_s;
    }
    boot->end.seen_s = now_s;
}

static void
forget_oldest(Presence *presence)
{
    guint oldest = 0;

    for (guint i = 1; i < presence->boots->len; i++) {
        const Boot *boot = boot_at(presence, i), *best = boot_at(presence, oldest);

        if (best->is_member || (!boot->is_member && boot->end.seen_s < best->end.seen_s)) {
            oldest = i;
        }
    }
    presence->floor_s = MAX(presence->floor_s, boot_at(presence, oldest)->end.seen_s);
    g_array_remove_index(presence->boots, oldest);
}

bool
presence_note(Presence *presence, const char *const *boots, int64_t now_s, int64_t elapsed_s)
{
    bool changed = false;

    for (guint i = 0; i < presence->boots->len; i++) {
        Boot *boot = boot_at(presence, i);
        bool is_member = g_strv_contains(boots, boot->id);

        if (is_member || boot->is_member) { /* one that has left may have done so just now */
            note_seen(boot, now_s, elapsed_s);
        }
        changed = changed || is_member != boot->is_member;
        boot->is_member = is_member;
    }
    for (const char *const *id = boots; *id != NULL; id++) {
        if (find_boot(presence, *id) == NULL) {
            Boot boot = { g_strdup(*id), true, { .seen_s = now_s } };

            g_array_append_val(presence->boots, boot);
            changed = true;
        }
    }
    while (presence->boots->len > PRESENCE_BOOTS_MAX) {
        forget_oldest(presence);
    }
    return changed;
}

void
presence_resume(Presence *presence)
{
    for (guint i = 0; i < presence->boots->len; i++) {
        Boot *boot = boot_at(presence, i);

        boot->end.seen_s += boot->is_member ? PRESENCE_MARGIN_S : 0;
        boot->is_member = false;
    }
}

/* ------------------------------------------------------------------ text */

static JsonObject *
boot_json(const Boot *boot, bool with_time)
{
    JsonObject *row = q_json_with_string("boot", boot->id);

    q_json_set_nonzero(row, "member", (bool)boot->is_member);
    if (with_time) {
        json_object_set_int_member(row, "seen", boot->end.seen_s);
    }
    if (with_time && boot->end.set_back_s > 0) {
        json_object_set_int_member(row, "set-back", boot->end.set_back_s);
        json_object_set_int_member(row, "set-back-at", boot->end.set_back_at_s);
    }
    return row;
}

static char *
text_of(const Presence *presence, bool with_times_of_members)
{
    g_autoptr(JsonObject) object = q_json_with_string("voters", presence->voters);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < presence->boots->len; i++) {
        const Boot *boot = boot_at(presence, i);

        json_array_add_object_element(rows,
                                      boot_json(boot, with_times_of_members || !boot->is_member));
    }
    json_object_set_int_member(object, "floor", presence->floor_s);
    json_object_set_array_member(object, "boots", rows);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

char *
presence_text(const Presence *presence)
{
    return text_of(presence, true);
}

char *
presence_report(const Presence *presence)
{
    return text_of(presence, false);
}

static int64_t
read_time(JsonObject *row, const char *name)
{
    return CLAMP(q_json_int(row, name, 0), 0, G_MAXINT64 / 4);
}

static bool
read_boot(Presence *presence, JsonNode *node)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;
    const char *id = row != NULL ? q_json_string(row, "boot", NULL) : NULL;

    if (id == NULL) {
        return false;
    }
    Boot boot = { g_strdup(id),
                  q_json_bool(row, "member", false),
                  { read_time(row, "seen"), read_time(row, "set-back"),
                    read_time(row, "set-back-at") } };
    g_array_append_val(presence->boots, boot);
    return boot.is_member || boot.end.seen_s > 0;
}

Presence *
presence_parse(const char *text)
{
    g_autoptr(JsonObject) object =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonArray *rows = object != NULL ? q_json_array(object, "boots") : NULL;

    if (rows == NULL || read_time(object, "floor") == 0) {
        return NULL;
    }
    g_autoptr(Presence) presence =
        presence_new(q_json_string(object, "voters", ""), read_time(object, "floor"));
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        if (!read_boot(presence, json_array_get_element(rows, i))) {
            return NULL;
        }
    }
    return g_steal_pointer(&presence);
}

/* ------------------------------------------------------------------ the bound */

PresenceEnd
presence_end(const GPtrArray *reports, const char *boot)
{
    PresenceEnd end = { 0 };
    bool is_listed = false;

    for (guint i = 0; i < reports->len; i++) {
        const Presence *report = reports->pdata[i], *first = reports->pdata[0];
        const Boot *found = report != NULL ? find_boot(report, boot) : NULL;

        if (report == NULL || strcmp(report->voters, first->voters) != 0
            || (found != NULL && found->is_member)) {
            return (PresenceEnd){ 0 };
        }
        PresenceEnd own = found != NULL ? found->end : (PresenceEnd){ .seen_s = report->floor_s };
        end.seen_s = MAX(end.seen_s, own.seen_s);
        end.set_back_s = MAX(end.set_back_s, own.set_back_s);
        end.set_back_at_s = MAX(end.set_back_at_s, own.set_back_at_s);
        is_listed = is_listed || found != NULL;
    }
    return is_listed ? end : (PresenceEnd){ 0 };
}
