#include <string.h>
#include "api/ha/ha_priv.h"
#include "api/ha/methods.h"
#include "ha/core/fencing/fence.h"
#include "ops/ha/fence.h"

static JsonNode *
test_run(ApiCall *call, const void *data, GError **error)
{
    return ha_fence_run_test(api_ops(call), data, error) ? q_json_node_null() : NULL;
}

static const ApiParam test_params[] = {
    API_PARAM(HaFenceTestOptions, node, API_NODE, .doc = "Node whose power is cut and restored."),
    API_PARAM(HaFenceTestOptions, device, API_STRING, .optional = true,
              .doc = "Test only this device instead of each that the node is connected to."),
    { 0 },
};

const ApiMethod api_ha_fence_test = {
    .name = "ha_fence_test",
    .doc = "Test a node's fence devices by powering it off and on. A device is used for fencing "
           "only after this test. No VM may run on the node.",
    .params = test_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = test_run,
};

static char *
device_text(const HaFenceConfig *config, const HaFenceTrust *trust, const char *node, guint try)
{
    const char *device = ha_fence_device(config, node, try);
    const HaFenceTest *test = ha_fence_test(trust, node, device);

    if (ha_fence_trusted(config, trust, node, try)) {
        return g_strdup_printf("%s tested", device);
    }
    if (test == NULL) {
        return g_strdup_printf("%s NOT TESTED, not used", device);
    }
    return g_strdup_printf("%s NOT TRUSTED, not used: %s", device,
                           test->trusted ? "changed since its test" : test->why);
}

static void
add_off_text(JsonObject *answer, const char *node, GString *text)
{
    JsonArray *offs = answer != NULL ? q_json_array(answer, "offs") : NULL;

    for (guint i = 0; offs != NULL && i < json_array_get_length(offs); i++) {
        JsonObject *off = json_array_get_object_element(offs, i);
        if (strcmp(q_json_string(off, "node", ""), node) != 0) {
            continue;
        }
        JsonObject *boots = q_json_object(answer, "boots");
        const char *boot = boots != NULL ? q_json_string(boots, node, "") : "";
        const char *state = q_json_string(off, "state", "");
        if (strcmp(boot, q_json_string(off, "boot", "-")) == 0) {
            g_string_append_printf(text, "; fencing of its current boot: %s",
                                   strcmp(state, "done") == 0 ? "off, confirmed" : state);
        }
    }
}

void
ha_fence_rows(CfsClient *cfs, GPtrArray *nodes, JsonArray *rows)
{
    g_autofree char *file = cfs_read(cfs, FENCE_FILE, NULL, NULL, NULL);
    g_autofree char *status = cfs_read(cfs, FENCE_STATUS, NULL, NULL, NULL);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(file);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status);
    g_autoptr(JsonObject) answer =
        file != NULL ? cfs_client_call(cfs, "records", NULL, CFS_TIMEOUT_MS, NULL) : NULL;
    GPtrArray *problems = ha_fence_problems(config);
    enum { PROBLEMS_SHOWN = 3 };

    for (guint i = 0; file != NULL && i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        g_autofree char *id = g_strdup_printf("fencing:%s", node);
        g_autoptr(GString) text = g_string_new(NULL);
        if (ha_fence_device(config, node, 0) == NULL) {
            g_string_append_printf(text, "%s: no fence device", node);
        } else {
            g_string_append_printf(text, "%s: ", node);
            for (guint t = 0; ha_fence_device(config, node, t) != NULL; t++) {
                g_autofree char *device = device_text(config, trust, node, t);
                g_string_append_printf(text, "%s%s", t > 0 ? ", " : "", device);
            }
            add_off_text(answer, node, text);
        }
        for (guint p = 0; p < MIN(problems->len, PROBLEMS_SHOWN); p++) {
            g_autofree char *line = ha_fence_problem_text(problems->pdata[p]);
            g_string_append_printf(text, "; %s", line);
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "id", id);
        json_object_set_string_member(row, "type", "fencing");
        json_object_set_string_member(row, "node", node);
        json_object_set_string_member(row, "status", text->str);
        json_array_add_object_element(rows, row);
    }
}
