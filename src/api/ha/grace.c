#include "api/ha/ha_priv.h"
#include "api/ha/methods.h"
#include "cfs/client/constants.h"

/* The wait for the nodes that are missing since an outage (S59): showing it, and ending it. */

/* Returns: (transfer full): cfsd's `grace_wait`; empty if there is none */
static JsonObject *
read_wait(CfsClient *cfs, GError **error)
{
    g_autoptr(JsonObject) quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, error);

    if (quorum == NULL) {
        return NULL;
    }
    JsonObject *wait =
        q_json_bool(quorum, "quorate", false) ? q_json_object(quorum, "grace_wait") : NULL;
    return wait != NULL ? json_object_ref(wait) : json_object_new();
}

static int64_t
left_s(JsonObject *wait)
{
    return (q_json_int(wait, "left_ms", 0) + 999) / 1000;
}

void
ha_grace_row(CfsClient *cfs, JsonArray *rows)
{
    g_autoptr(JsonObject) wait = read_wait(cfs, NULL);
    JsonArray *nodes = wait != NULL ? q_json_array(wait, "nodes") : NULL;

    if (nodes == NULL) {
        return;
    }
    g_autoptr(GString) text = g_string_new(NULL);
    g_string_printf(text, "%" G_GINT64_FORMAT " s left: the cluster had lost quorum and waits for ",
                    left_s(wait));
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? ", " : "", q_json_string_at(nodes, i));
    }
    g_string_append(text, " before it recovers VMs from there. To recover them now: ha-manager "
                          "end-grace");
    JsonObject *row = q_json_with_string("id", "grace");
    json_object_set_string_member(row, "type", "grace");
    json_object_set_string_member(row, "node", cfs_client_node(cfs));
    json_object_set_string_member(row, "status", text->str);
    json_array_add_object_element(rows, row);
}

static JsonNode *
get_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) wait = cfs != NULL ? read_wait(cfs, error) : NULL;

    if (wait == NULL) {
        return NULL;
    }
    JsonArray *nodes = q_json_array(wait, "nodes");
    JsonObject *answer = q_json_with_int("left", left_s(wait));
    json_object_set_array_member(answer, "nodes",
                                 nodes != NULL ? json_array_ref(nodes) : json_array_new());
    return q_json_node_object(answer);
}

static const ApiColumn columns[] = {
    { "left", API_INTEGER, .doc = "Seconds until the grace ends; 0: there is none." },
    { "nodes", API_STRINGS, .doc = "The nodes that the cluster waits for." },
    { 0 },
};

const ApiMethod api_ha_grace = {
    .verb = API_GET,
    .path = "/cluster/ha/status/grace",
    .name = "ha_grace",
    .doc = "Get the grace: the wait for the nodes that are missing since the cluster lost quorum.",
    .returns = API_OBJECT,
    .columns = columns,
    .access = MAY_LOOK,
    .run = get_run,
};

static JsonNode *
end_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(JsonObject) wait = cfs != NULL ? read_wait(cfs, error) : NULL;

    if (wait == NULL) {
        return NULL;
    }
    const char *id = q_json_string(wait, "id", NULL);
    if (id == NULL) {
        api_caution(call, "no grace is running; nothing was changed");
        return q_json_node_null();
    }
    g_autofree char *text = g_strconcat(id, "\n", NULL);
    if (!ha_make_folder(cfs, error)
        || !cfs_write(cfs, REPLICA_GRACE_ENDED_FILE, text, CFS_ANY, error)) {
        q_prefix_error(error, "cannot end the grace: ");
        return NULL;
    }
    return q_json_node_null();
}

const ApiMethod api_ha_end_grace = {
    .verb = API_POST,
    .path = "/cluster/ha/status/end-grace",
    .name = "ha_end_grace",
    .doc = "End the grace after an outage. The VMs of the missing nodes are recovered as soon as "
           "their leases have expired.",
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = end_run,
};
