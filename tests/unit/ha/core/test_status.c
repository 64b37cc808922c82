#include "ha/core/model/env.h"
#include <string.h>
#include "ha/core/model/json_out.h"
#include "ha/core/model/status_groups.h"

static void
test_round_trip(void)
{
    static const char text[] =
        "{\"disarm\":{\"mode\":\"freeze\",\"state\":\"disarming\"},\"master_node\":\"node1\","
        "\"node_request\":{\"node2\":{\"maintenance\":1}},\"node_status\":{\"node1\":\"online\","
        "\"node2\":\"maintenance\"},"
        "\"service_status\":{\"vm:100\":{\"cmd\":[\"migrate\",\"node2\"],\"failed_nodes\":["
        "\"node3\",\"node3\"],"
        "\"node\":\"node1\",\"own_move\":{\"again\":20,\"failed\":2,\"to\":\"node2\",\"why\":\"no "
        "room\"},\"running\":1,\"state\":\"started\",\"uid\":\"1.2-3\"},"
        "\"vm:101\":{\"cmd\":[\"stop\",60],\"node\":\"node2\",\"state\":\"request_stop\","
        "\"timeout\":0}},\"timestamp\":10}";
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);
    g_assert_nonnull(status);
    g_autoptr(HaStatus) copy = ha_status_copy(status);
    g_autofree char *again = ha_status_text(copy);

    g_assert_cmpstr(again, ==, text);
}

static void
test_bad(void)
{
    static const char *const cases[] = { "[]",
                                         "{",
                                         "{\"service_status\":{\"vm:1\":{\"state\":\"odd\"}}}",
                                         "{\"service_status\":{\"vm:1\":{\"state\":\"started\"}}}",
                                         "{\"service_status\":{\"vm:1\":3}}",
                                         "{\"service_status\":{\"groups\":[[{}]]}}" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_test_message("%s", cases[i]);
        g_assert_null(ha_status_parse(cases[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
    g_autoptr(HaStatus) empty = ha_status_parse("", NULL);
    g_assert_nonnull(empty);
}

static void
test_generation(void)
{
    HaGeneration parsed;

    g_assert_true(ha_generation_parse("3.17", &parsed));
    g_assert_cmpint(ha_generation_compare(parsed, (HaGeneration){ 3, 17 }), ==, 0);
    g_assert_cmpint(ha_generation_compare((HaGeneration){ 2, 99 }, parsed), <, 0);
    g_assert_false(ha_generation_parse("3", &parsed));
    g_assert_false(ha_generation_parse("3.1x", &parsed));
    g_assert_false(ha_generation_parse("u", &parsed));
}

/* All of them migrate between 32 nodes with long names. */
static void
test_most_resources(void)
{
    g_autoptr(HaStatus) status = ha_status_new();

    for (int i = 0; i < HA_RESOURCES_MAX; i++) {
        char *sid = g_strdup_printf("vm:%d", 999000000 + i);
        g_autofree char *node = g_strdup_printf("compute-rack-17-node-%02d", i % 32);
        HaService *service = ha_service_new(sid, HA_STATE_MIGRATE, node);

        service->target = g_strdup_printf("compute-rack-17-node-%02d", i % 31);
        service->uid = i > 0 ? g_strdup_printf("1234.56789012-%d", 1000000 + i) : NULL;
        service->guarded = service->running = true;
        g_hash_table_insert(status->services, sid, service);
    }
    g_autofree char *text = ha_status_text(status);
    g_assert_cmpuint(strlen(text), <=, HA_STATUS_PLAIN_MAX_BYTES);
    g_autoptr(HaStatus) parsed = ha_status_parse(text, NULL);
    g_assert_cmpuint(g_hash_table_size(parsed->services), ==, HA_RESOURCES_MAX);
    g_autoptr(GList) sids = g_hash_table_get_keys(status->services);
    for (const GList *sid = sids; sid != NULL; sid = sid->next) {
        g_autoptr(GString) before = g_string_new(NULL), after = g_string_new(NULL);

        ha_put_service(before, ha_status_service(status, sid->data));
        ha_put_service(after, ha_status_service(parsed, sid->data));
        g_assert_cmpstr(after->str, ==, before->str);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/status/round-trip", test_round_trip);
    g_test_add_func("/ha/core/status/bad", test_bad);
    g_test_add_func("/ha/core/env/generation", test_generation);
    g_test_add_func("/ha/core/status/most-resources", test_most_resources);
    return g_test_run();
}
