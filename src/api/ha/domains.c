#include "api/ha/domains.h"
#include "api/ha/ha_priv.h"
#include "base/sorted.h"
#include "ha/core/insight/other_vms.h"
#include "ha/core/model/domains.h"
#include "ha/crm_socket.h"
#include "monitor/facts/domains.h"
#include "ops/preflight/preflight.h"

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

/* The CRM's snapshot does not show which VMs cannot be suspended. */
static void
mark_killed(ApiCall *call, JsonArray *others)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GHashTable) risks = preflight_outage_cache_new();

    for (guint i = 0; cfs != NULL && i < json_array_get_length(others); i++) {
        JsonObject *row = json_array_get_object_element(others, i);
        const char *why = g_str_equal(q_json_string(row, "outcome", ""), "suspended")
                              ? preflight_why_killed(cfs, risks, q_json_string(row, "node", ""),
                                                     ha_sid_vmid(q_json_string(row, "sid", "")))
                              : NULL;

        if (why != NULL) {
            json_object_set_string_member(row, "outcome", "killed");
            json_object_set_string_member(row, "reason", why);
        }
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
    if (answer == NULL) {
        return NULL;
    }
    mark_killed(call, q_json_array(answer, "others"));
    if (names_domain(question->fail)) {
        add_unlocated_storages(call, world, q_json_array(answer, "unknown"));
    }
    return answer;
}

static const ApiColumn domains_columns[] = {
    { "domains", API_ANY,
      .doc = "Each domain that has a label: domain, nodes, online, votes, cluster-votes and "
             "findings. outside-ha lists its running VMs that HA would not restart. If its loss "
             "leaves a majority, also restarts and seconds." },
    { "findings", API_ANY, .doc = "Shared storages whose failure domain is unknown." },
    { 0 },
};

static void
add_outside_ha(const HaWorld *world, JsonObject *domain)
{
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);
    JsonArray *sids = json_array_new();

    for (guint i = 0; configs[i] != NULL; i++) {
        if (ha_is_outside_ha(world, configs[i])
            && g_strcmp0(ha_domain_of(world, configs[i]->node), q_json_string(domain, "domain", ""))
                   == 0) {
            json_array_add_string_element(sids, configs[i]->sid);
        }
    }
    json_object_set_array_member(domain, "outside-ha", sids);
}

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
    if (world == NULL) {
        return NULL;
    }
    JsonObject *result = monitor_domains(cfs, world, &timing);
    JsonArray *domains = q_json_array(result, "domains");
    for (guint i = 0; i < json_array_get_length(domains); i++) {
        add_outside_ha(world, json_array_get_object_element(domains, i));
    }
    return q_json_node_object(result);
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
