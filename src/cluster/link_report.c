#include "cluster/link_report.h"
#include "base/json_write.h"

char *
link_report_text(const char *node, const GArray *peers, int flapping, int64_t now_s)
{
    g_autoptr(JsonObject) report = json_object_new();
    JsonObject *state = json_object_new(), *up = json_object_new();

    for (guint i = 0; i < peers->len; i++) {
        const LinkPeer *peer = &g_array_index(peers, LinkPeer, i);
        g_autofree char *id = g_strdup_printf("%u", peer->id);
        if (peer->links != 0 && !peer->is_connecting) { /* else its links are unknown */
            json_object_set_int_member(up, id, link_peer_connected(peer));
        }
        q_json_set_flag(state, "passive", peer->is_passive);
    }
    json_object_set_string_member(state, "node", node);
    json_object_set_object_member(state, "up", up);
    if (flapping >= 0) {
        json_object_set_int_member(state, "flapping", flapping);
    }
    json_object_set_int_member(report, "time", now_s);
    json_object_set_object_member(report, "state", state);
    return q_json_object_text(report, Q_JSON_COMPACT);
}

JsonObject *
link_report_parse(const char *text, int64_t now_s)
{
    g_autoptr(JsonObject) report = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *state = report != NULL ? q_json_object(report, "state") : NULL;
    int64_t told_s = report != NULL ? q_json_int(report, "time", 0) : 0;

    if (state == NULL || told_s < now_s - LINK_REPORT_GOOD_S
        || told_s > now_s + LINK_REPORT_GOOD_S) {
        return NULL;
    }
    return json_object_ref(state);
}

LinkState
link_report_link(JsonObject *state, uint32_t peer_id, int link)
{
    g_autofree char *id = g_strdup_printf("%u", peer_id);
    JsonObject *up = state != NULL ? q_json_object(state, "up") : NULL;
    int64_t bits = up != NULL ? q_json_int(up, id, -1) : -1;

    return bits < 0 ? LINK_UNKNOWN : bits >> link & 1 ? LINK_UP : LINK_DOWN;
}

bool
link_report_is_passive(JsonObject *state)
{
    return state != NULL && q_json_bool(state, "passive", false);
}

bool
link_report_flaps(JsonObject *state, int link)
{
    return state != NULL && q_json_int(state, "flapping", -1) == link;
}
