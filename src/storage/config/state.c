#include "storage/config/state.h"
#include <string.h>
#include "storage/config/state_medium.h"
#include "sys/clock.h"

#define STALE_S 60 /* a monitor that lives speaks every 30 s */
#define GONE_S 30  /* longer than a server takes to start anew */

JsonObject *
storage_states_parse(const char *text, int64_t now_s)
{
    g_autoptr(JsonObject) states = q_json_parse_object(text, -1, NULL);
    g_autoptr(GList) ids = states != NULL ? json_object_get_members(states) : NULL;

    for (GList *id = ids; id != NULL; id = id->next) {
        JsonObject *state = q_json_object(states, id->data);

        if (state == NULL || q_json_int(state, "at", 0) < now_s - STALE_S) {
            return NULL;
        }
    }
    return ids != NULL ? g_steal_pointer(&states) : NULL;
}

JsonObject *
storage_states_read(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, STORAGE_STATUS_KEY, NULL);

    return text != NULL ? storage_states_parse(text, q_clock_wall_s()) : NULL;
}

bool
storage_state_check(JsonObject *states, const char *node, const char *id, GError **error)
{
    JsonObject *state = states != NULL ? q_json_object(states, id) : NULL;

    if (state == NULL || strcmp(q_json_string(state, "state", ""), "lost") != 0) {
        return true;
    }
    g_autoptr(GDateTime) since = g_date_time_new_from_unix_local(q_json_int(state, "since", 0));
    g_autofree char *time = since != NULL ? g_date_time_format(since, "%H:%M:%S") : NULL;
    q_set_error(error, Q_ERROR_IO, "storage '%s' on node '%s' is lost since %s: %s", id, node,
                time != NULL ? time : "?", q_json_string(state, "error", "unknown"));
    return q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
}

bool
storage_state_check_readable(JsonObject *states, const char *node, const char *id, GError **error)
{
    JsonObject *state = states != NULL ? q_json_object(states, id) : NULL;

    return (state != NULL && q_json_bool(state, "read-only", false))
           || storage_state_check(states, node, id, error);
}

MediumVerdict
storage_state_medium(JsonObject *states, const char *id)
{
    JsonObject *state = states != NULL ? q_json_object(states, id) : NULL;

    return medium_verdict_parse(state != NULL ? q_json_string(state, "medium", "") : "");
}

char *
storage_states_lost(const char *text, int64_t now_s)
{
    g_autoptr(JsonObject) states = storage_states_parse(text, now_s);
    g_autoptr(GList) ids = states != NULL ? json_object_get_members(states) : NULL;
    GString *lost = g_string_new(NULL);

    ids = g_list_sort(ids, (GCompareFunc)strcmp);
    for (GList *id = ids; id != NULL; id = id->next) {
        JsonObject *state = q_json_object(states, id->data);

        if (strcmp(q_json_string(state, "state", ""), "lost") == 0) {
            int64_t lasts_s = q_json_int(state, "at", 0) - q_json_int(state, "since", 0);
            g_string_append_printf(lost, "%s%s%s%s", lost->len > 0 ? " " : "",
                                   q_json_bool(state, "read-only", false) ? STORAGE_READABLE_MARK
                                                                          : "",
                                   (char *)id->data, lasts_s >= GONE_S ? STORAGE_GONE_MARK : "");
        }
        JsonArray *apart = q_json_array(state, "apart");
        for (guint i = 0; apart != NULL && i < json_array_get_length(apart); i++) {
            g_string_append_printf(lost, "%s" STORAGE_APART_MARK "%s@%s", lost->len > 0 ? " " : "",
                                   (char *)id->data, q_json_string_at(apart, i));
        }
    }
    return g_string_free(lost, FALSE);
}

bool
storage_states_name(const char *lost, const char *id)
{
    size_t length = strlen(id);

    while (lost != NULL && lost[0] != '\0') {
        size_t word = strcspn(lost, " "), name = strcspn(lost, " " STORAGE_GONE_MARK);
        if (name == length && strncmp(lost, id, length) == 0) {
            return true;
        }
        lost += word + (lost[word] == ' ');
    }
    return false;
}
