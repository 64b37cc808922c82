#include "setup/addresses.h"

/* clang-format off */
#define DEVICE(NAME, TYPE, STATE, ADDRESS) \
    "{'ifname':'" NAME "','link_type':'" TYPE "','operstate':'" STATE "'," \
    "'addr_info':[{'scope':'global','prefixlen':24,'dynamic':true,'local':'" ADDRESS "'}]}"
static const char host[] = "{'routes':[{'dst':'default','dev':'eno2'}],'devices':["
    DEVICE("eno1", "ether", "UP", "10.0.1.1") ","
    DEVICE("eno2", "ether", "UP", "192.0.2.1") ","
    DEVICE("eno3", "ether", "UP", "192.0.2.2") ","
    DEVICE("eno4", "ether", "DOWN", "10.0.4.1") ","
    DEVICE("eno5", "ether", "UP", "169.254.3.1") ","
    DEVICE("wg0", "none", "UNKNOWN", "10.0.6.1") "]}";
/* clang-format on */

static void
test_choice(void)
{
    g_autofree char *text = g_strdelimit(g_strdup(host), "'", '"');
    g_autoptr(JsonObject) state = q_json_parse_object(text, -1, NULL);
    SetupAddress first = setup_address_choose(state, "203.0.113.1", NULL);
    g_autoptr(GArray) others = setup_address_others(state, &first);

    g_assert_cmpstr(first.text, ==, "192.0.2.1");
    g_assert_true(first.is_dynamic);
    g_assert_cmpuint(others->len, ==, 1);
    g_assert_cmpstr(g_array_index(others, SetupAddress, 0).device, ==, "eno1");
    g_assert_cmpstr(setup_address_choose(state, NULL, "10.0.1.9").device, ==, "eno1");
    g_assert_cmpstr(setup_address_choose(state, "192.0.2.2", "10.0.1.9").device, ==, "eno3");
    g_assert_cmpstr(setup_address_find(state, "10.0.6.1").device, ==, "wg0");
    g_assert_null(setup_address_find(state, "none").text);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/setup/addresses/choice", test_choice);
    return g_test_run();
}
