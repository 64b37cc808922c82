#include "view/zones.h"
#include <string.h>
#include "rpc/frame.h"
#include "sdn/core/status.h"
#include "view/view_priv.h"

struct ViewZones {
    CfsClient *cfs;
    void (*changed)(gpointer data);
    gpointer data;
    SdnConfig *running;
    GHashTable *statuses; /* node -> SdnStatus */
    int asked;
};

typedef struct {
    ViewZones *zones;
    char *node;
} Request;

static void
send_request(ViewZones *zones, const char *op, JsonObject *arguments, CfsReplyFunc reply,
             gpointer data)
{
    zones->asked++;
    cfs_client_send(zones->cfs, op, arguments, reply, data);
}

/* An error of the connection is followed by a new connection, or by the view's end. */
static void
finish_request(ViewZones *zones, const GError *error)
{
    zones->asked--;
    if (!g_error_matches(error, Q_ERROR, Q_ERROR_UNKNOWN)) {
        zones->changed(zones->data);
    }
}

static void
on_status(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    g_autofree Request *request = data;
    SdnStatus *status = ok != NULL ? sdn_status_parse(q_json_string(ok, "text", NULL)) : NULL;

    g_hash_table_replace(request->zones->statuses, request->node, status);
    finish_request(request->zones, error);
}

static void
ask_status(ViewZones *zones, const char *node)
{
    JsonObject *arguments = json_object_new();
    Request *request = g_new0(Request, 1);

    *request = (Request){ zones, g_strdup(node) };
    json_object_set_string_member(arguments, "node", node);
    json_object_set_string_member(arguments, "key", SDN_STATUS_KEY);
    send_request(zones, "status.get", arguments, on_status, request);
}

static void
on_members(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    JsonObject *list = ok != NULL ? q_json_object(ok, "nodelist") : NULL;
    g_autoptr(GList) nodes = list != NULL ? json_object_get_members(list) : NULL;

    if (ok != NULL && nodes == NULL) {
        ask_status(data, cfs_client_node(client));
    }
    for (GList *node = nodes; node != NULL; node = node->next) {
        ask_status(data, node->data);
    }
    finish_request(data, error);
}

static void
on_running(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ViewZones *zones = data;
    g_autofree char *text = ok != NULL ? cfs_json_content(ok) : NULL;
    SdnConfig *running = ok != NULL || error->code == Q_ERROR_NOT_FOUND
                             ? sdn_config_parse_running(text, NULL)
                             : NULL;

    if (running != NULL) {
        sdn_config_free(zones->running);
        zones->running = running;
    }
    if (running != NULL && running->items[SDN_ZONE]->len > 0) {
        send_request(zones, "members", NULL, on_members, zones);
    }
    finish_request(zones, error);
}

void
view_zones_connected(ViewZones *zones)
{

    send_request(zones, "get", q_json_with_string("path", SDN_RUNNING_PATH), on_running, zones);
}

static void
on_watch(CfsClient *client, JsonObject *message, gpointer data)
{
    JsonArray *pairs = message != NULL ? q_json_array(message, "status") : NULL;

    if (message != NULL
        && (q_json_bool(message, "reread", false) || q_json_array(message, "paths") != NULL)) {
        view_zones_connected(data);
    }
    for (guint i = 0; pairs != NULL && i < json_array_get_length(pairs); i++) {
        JsonArray *pair = json_array_get_array_element(pairs, i);

        if (strcmp(json_array_get_string_element(pair, 1), SDN_STATUS_KEY) == 0) {
            ask_status(data, json_array_get_string_element(pair, 0));
        }
    }
}

ViewZones *
view_zones_new(CfsClient *cfs, void (*changed)(gpointer data), gpointer data)
{
    static const char *const prefixes[] = { SDN_RUNNING_PATH, NULL };
    static const char *const what[] = { "status", NULL };
    ViewZones *zones = g_new0(ViewZones, 1);

    *zones = (ViewZones){ cfs, changed, data, sdn_config_parse_running(NULL, NULL) };
    zones->statuses =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)sdn_status_free);
    cfs_client_watch(cfs, prefixes, what, on_watch, zones);
    return zones;
}

void
view_zones_free(ViewZones *zones)
{
    sdn_config_free(zones->running);
    g_hash_table_unref(zones->statuses);
    g_free(zones);
}

bool
view_zones_settled(const ViewZones *zones)
{
    return zones->asked == 0;
}

GPtrArray *
view_zones_rows(const ViewZones *zones, const char *node, bool online)
{
    const SdnStatus *status = g_hash_table_lookup(zones->statuses, node);
    GPtrArray *rows = g_ptr_array_new();

    g_ptr_array_add(rows, view_zone_row(node, SDN_LOCAL_ZONE, online ? "ok" : "unknown"));
    for (guint i = 0; i < zones->running->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = zones->running->items[SDN_ZONE]->pdata[i];

        if (sdn_zone_is_on(zone, node)) {
            SdnState state = sdn_status_of(status, zones->running, zone, NULL);
            g_ptr_array_add(
                rows, view_zone_row(node, zone->id, online ? sdn_state_name(state) : "unknown"));
        }
    }
    return rows;
}
