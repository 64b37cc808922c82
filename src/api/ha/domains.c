#include "api/ha/domains.h"
#include "api/ha/ha_priv.h"
#include "ha/core/model/domains.h"
#include "ha/crm_socket.h"
#include "monitor/domains.h"

static bool
names_domain(const char *const *names)
{
    for (; names != NULL && *names != NULL; names++) {
        if (g_str_has_prefix(*names, HA_DOMAIN_PREFIX)) {
            return true;
        }
    }
    return false;
}

static void
add_unlocated_storages(ApiCall *call, const HaWorld *world, JsonArray *unknown)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(JsonArray) storages =
        cfs != NULL ? monitor_unlocated_storages(cfs, world) : json_array_new();

    for (guint i = 0; i < json_array_get_length(storages); i++) {
        g_autofree char *text = g_strdup_printf(
            "the failure domain of the shared storage '%s'",
            q_json_string(json_array_get_object_element(storages, i), "storage", ""));

        json_array_add_string_element(unknown, text);
    }
}

JsonObject *
ha_what_if_of_domains(ApiCall *call, const HaWorld *world, const HaTiming *timing,
                      const HaQuestion *question, GError **error)
{
    g_auto(GStrv) fail = NULL, maintenance = NULL;
    HaQuestion expanded = *question;

    if (!ha_domains_expand(world, question->fail, &fail, error)
        || !ha_domains_expand(world, question->maintenance, &maintenance, error)) {
        return NULL;
    }
    expanded.fail = (const char *const *)fail;
    expanded.maintenance = (const char *const *)maintenance;
    JsonObject *answer = ha_what_if(world, timing, &expanded, error);
    if (answer != NULL && names_domain(question->fail)) {
        add_unlocated_storages(call, world, q_json_array(answer, "unknown"));
    }
    return answer;
}

static const ApiColumn domains_columns[] = {
    { "domains", API_ANY,
      .doc = "Each domain that has a label: domain, nodes, online, votes, cluster-votes and "
             "findings. If its loss leaves a majority, also restarts and seconds." },
    { "findings", API_ANY, .doc = "Shared storages whose failure domain is unknown." },
    { 0 },
};

static JsonNode *
domains_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(MonitorCluster) cluster = cfs != NULL ? monitor_cluster_read(cfs, error) : NULL;
    HaTiming timing;

    if (cluster == NULL) {
        return NULL;
    }
    if (!monitor_has_domains(cluster)) { /* the console of every cluster polls this */
        JsonObject *none = json_object_new();

        json_object_set_array_member(none, "domains", json_array_new());
        json_object_set_array_member(none, "findings", json_array_new());
        return q_json_node_object(none);
    }
    g_autoptr(HaWorld) world = crm_world_ask(&timing, error);
    return world != NULL ? q_json_node_object(monitor_domains(cfs, world, &timing)) : NULL;
}

const ApiMethod api_ha_domains = {
    .verb = API_GET,
    .path = "/cluster/failure-domains",
    .name = "ha_domains",
    .doc = "List the failure domains, and predict the loss of each.",
    .returns = API_OBJECT,
    .columns = domains_columns,
    .access = MAY_LOOK,
    .as_root = true,
    .run = domains_run,
};
