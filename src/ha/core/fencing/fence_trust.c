#include "ha/core/fencing/fence.h"
#include <string.h>
#include "base/sorted.h"

struct HaFenceTrust {
    GHashTable *tests; /* "NODE DEVICE" -> HaFenceTest; neither name has a blank */
};

static void
test_free(gpointer data)
{
    HaFenceTest *test = data;

    g_free(test->digest);
    g_free(test->why);
    g_free(test);
}

static void
read_node(HaFenceTrust *trust, const char *node, JsonObject *devices)
{
    g_autoptr(GList) names = json_object_get_members(devices);

    for (GList *item = names; item != NULL; item = item->next) {
        JsonObject *row = q_json_object(devices, item->data);
        if (row == NULL)
            continue;
        const char *why = q_json_string(row, "why", "");
        ha_fence_trust_set(trust, node, item->data, q_json_string(row, "digest", ""),
                           q_json_int(row, "tested", 0),
                           q_json_bool(row, "trusted", false) ? NULL : why);
    }
}

HaFenceTrust *
ha_fence_trust_parse(const char *text)
{
    HaFenceTrust *trust = g_new0(HaFenceTrust, 1);
    g_autoptr(JsonObject) object =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, NULL) : NULL;

    trust->tests = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, test_free);
    if (object == NULL)
        return trust;
    g_autoptr(GList) nodes = json_object_get_members(object);
    for (GList *item = nodes; item != NULL; item = item->next) {
        JsonObject *devices = q_json_object(object, item->data);
        if (devices != NULL)
            read_node(trust, item->data, devices);
    }
    return trust;
}

char *
ha_fence_trust_text(const HaFenceTrust *trust)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(trust->tests);
    g_autoptr(JsonObject) object = json_object_new();

    for (guint i = 0; i < keys->len; i++) {
        const HaFenceTest *test = g_hash_table_lookup(trust->tests, keys->pdata[i]);
        g_auto(GStrv) names = g_strsplit(keys->pdata[i], " ", 2);
        JsonObject *devices = q_json_object(object, names[0]);
        if (devices == NULL) {
            devices = json_object_new();
            json_object_set_object_member(object, names[0], devices);
        }
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "digest", test->digest);
        json_object_set_int_member(row, "tested", test->tested_s);
        json_object_set_boolean_member(row, "trusted", test->trusted);
        json_object_set_string_member(row, "why", test->why);
        json_object_set_object_member(devices, names[1], row);
    }
    return q_json_object_text(object, Q_JSON_COMPACT);
}

void
ha_fence_trust_free(HaFenceTrust *trust)
{
    if (trust == NULL)
        return;
    g_hash_table_unref(trust->tests);
    g_free(trust);
}

const HaFenceTest *
ha_fence_test(const HaFenceTrust *trust, const char *node, const char *device)
{
    g_autofree char *key = g_strdup_printf("%s %s", node, device);

    return g_hash_table_lookup(trust->tests, key);
}

void
ha_fence_trust_set(HaFenceTrust *trust, const char *node, const char *device, const char *digest,
                   int64_t tested_s, const char *why)
{
    HaFenceTest *test = g_new0(HaFenceTest, 1);

    test->digest = g_strdup(digest);
    test->tested_s = tested_s;
    test->trusted = why == NULL;
    test->why = g_strdup(why != NULL ? why : "");
    g_hash_table_replace(trust->tests, g_strdup_printf("%s %s", node, device), test);
}

bool
ha_fence_trusted(const HaFenceConfig *config, const HaFenceTrust *trust, const char *node,
                 guint try)
{
    const char *device = ha_fence_device(config, node, try);
    const HaFenceTest *test = device != NULL ? ha_fence_test(trust, node, device) : NULL;

    if (test == NULL || !test->trusted)
        return false;
    g_autofree char *digest = ha_fence_digest(config, node, try);
    return g_str_equal(test->digest, digest);
}

bool
ha_fence_any_trusted(const char *config_text, const char *status_text, const char *node)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(config_text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status_text);

    for (guint i = 0; ha_fence_device(config, node, i) != NULL; i++) {
        if (ha_fence_trusted(config, trust, node, i))
            return true;
    }
    return false;
}
