#include "api/bind.h"
#include "api/call.h"
#include "api/compat.h"
#include "cfs/client/datacenter_merge.h"
#include "guest/core/node_config.h"
#include "ops/vm/retained.h"

static void
test_fields(void)
{
    static const char rule[] = "{\"pos\":0}", one[] = "{\"pos\":\"0\"}";
    static const char list[] = "[{\"pos\":0}]";
    static const struct {
        const char *path, *before, *after;
    } cases[] = {
        { "/cluster/firewall/rules/0", rule, one },
        { "/cluster/firewall/groups/web/0", rule, one },
        { "/cluster/sdn/vnets/inner/firewall/rules/0", rule, one },
        { "/nodes/a/firewall/rules/0", rule, one },
        { "/nodes/a/qemu/100/firewall/rules/0", rule, one },
        { "/cluster/firewall/rules", list, list },
        { "/cluster/firewall/groups/web", list, list },
        { "/nodes/a/qemu/100/firewall/rules", list, list },
        { "/cluster/mapping/dir/a", "{\"description\":\"\"}", "{}" },
        { "/cluster/mapping/usb", "[{\"description\":\"0\"}]", "[{\"description\":\"0\"}]" },
        { "/cluster/mapping/pci/a", "{\"live-migration-capable\":0,\"mdev\":1}", "{\"mdev\":1}" },
        { "/access/domains", "[{\"comment\":\"\"}]", "[{}]" },
        { "/nodes/a/qemu/100/snapshot", "[{\"description\":\"\"}]", "[{\"description\":\"\"}]" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) raw = json_object_new();
        const ApiMethod *method = api_find(API_GET, cases[i].path, false, raw, NULL);
        g_autoptr(JsonNode) answer = q_json_parse(cases[i].before, -1, NULL);

        g_test_message("%s", cases[i].path);
        api_compat_adjust(method, answer);
        g_autofree char *text = q_json_text(answer, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, cases[i].after);
    }
}

static void
check_empty(const char *names, bool accepted)
{
    g_auto(GStrv) list = q_split_list(names);

    for (char **name = list; *name != NULL; name++) {
        g_autoptr(JsonObject) raw = json_object_new();
        const ApiMethod *method = api_find(API_PUT, "/nodes/a/qemu/100/config", false, raw, NULL);

        json_object_set_string_member(raw, *name, "");
        g_autoptr(ApiArgs) args = api_bind(method->params, raw, API_FROM_HTTP, "a", NULL);
        g_test_message("%s", *name);
        g_assert_true((args != NULL) == accepted);
    }
}

static void
test_empty_values(void)
{
    check_empty("affinity agent args boot bootdisk cicustom cipassword ciuser cpu description "
                "hookscript ipconfig0 ipconfig31 machine nameserver searchdomain sshkeys "
                "startdate startup tags vga vmstatestorage watchdog",
                true);
    check_empty("bios cores efidisk0 hostpci0 hotplug lock memory name net0 onboot scsi0 serial0 "
                "tpmstate0 unused0 usb0 smbios1 vmgenid",
                false);
}

#define HA "ha: shutdown_policy=freeze,tolerance=37,grace=5\n"

static void
test_datacenter_keys(void)
{
    static const struct {
        const char *text, *option, *value, *delete, *expected;
    } cases[] = {
        { HA, "ha", NULL, "ha.grace", "shutdown_policy=freeze,tolerance=37" },
        { HA, "ha", NULL, "ha.grace ha.tolerance ha.shutdown_policy", NULL },
        { HA, "ha", "shutdown_policy=migrate", "", "shutdown_policy=migrate,tolerance=37,grace=5" },
        { HA, "ha", "tolerance=9", "", "tolerance=9,grace=5" },
        { HA, "ha", "tolerance=9", "ha.grace", "tolerance=9" },
        { HA, "ha", NULL, "ha", "tolerance=37,grace=5" },
        { HA, "ha", NULL, "ha ha.grace ha.tolerance", NULL },
        { HA, "ha", NULL, "ha.tolerance", "shutdown_policy=freeze,grace=5" },
        { "ha: tolerance=soon, grace=5,typo=1\n", "ha", "profile=fast", "",
          "profile=fast,grace=5" },
        { "migration: insecure,network=10.0.0.0/8,postcopy=1\n", "migration", "secure", "",
          "secure,postcopy=1" },
        { "crs: ha=static,ha-rebalance-on-start=1\n", "crs", "ha=basic", "", "ha=basic" },
        { "", "ha", NULL, "ha.grace", NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GHashTable) options = g_hash_table_new(g_str_hash, g_str_equal);
        g_auto(GStrv) delete = q_split_list(cases[i].delete);

        if (cases[i].value != NULL) {
            g_hash_table_insert(options, (char *)cases[i].option, (char *)cases[i].value);
        }
        g_autoptr(GHashTable) changes =
            datacenter_merge(cases[i].text, options, delete, true, NULL);
        g_test_message("case %zu", i);
        g_assert_true(g_hash_table_contains(changes, cases[i].option));
        g_assert_cmpstr(g_hash_table_lookup(changes, cases[i].option), ==, cases[i].expected);
    }
    g_assert_true(datacenter_is_key("ha.grace"));
    g_assert_false(datacenter_is_key("ha") || datacenter_is_key("ha.") || datacenter_is_key("")
                   || datacenter_is_key("ha.nope") || datacenter_is_key("keyboard.de"));
}

static void
test_retained(void)
{
    g_autoptr(QSectionConfig) deleted =
        q_section_config_parse("vm: 100\n\tstate stopped\n\tmax-loss 0\n\tof-tomorrow 7\n\n"
                               "local: 100-0\n\ttarget b\n\trate 5\n\tsync 1\n\n"
                               "local: 100-1\n\ttarget c\n\tschedule */5\n\n");
    g_autoptr(QSectionConfig) retained = q_section_config_parse(NULL);
    const GPtrArray *sections = q_section_config_sections(deleted);
    static const struct {
        const char *present, *predecessor; /* the first section is the new one */
    } cases[] = {
        { "vm: 100\n", "100" },
        { "local: 100-0\n\ttarget c\n", "100-0" },
        { "local: 100-1\n\ttarget d\n", "100-1" },
        { "local: 100-2\n\ttarget c\n", "100-1" },
        { "local: 100-2\n\ttarget d\n", "100-0" },
        { "local: 100-2\n\ttarget d\n\nlocal: 100-0\n\tremove_job full\n", "100-0" },
        { "local: 100-2\n\ttarget d\n\nlocal: 100-0\n\ttarget b\n", NULL },
    };

    for (guint i = 0; i < sections->len; i++) {
        retained_add(retained, sections->pdata[i]);
    }
    g_autofree char *text = q_section_config_text(retained);
    g_assert_cmpstr(g_strchomp(text), ==,
                    "vm: 100\n\tmax-loss 0\n\tof-tomorrow 7\n\n"
                    "local: 100-0\n\ttarget b\n\tsync 1\n\nlocal: 100-1\n\ttarget c");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(QSectionConfig) present = q_section_config_parse(cases[i].present);
        const QSection *found =
            retained_find(retained, present, q_section_config_sections(present)->pdata[0]);

        g_test_message("case %zu", i);
        g_assert_cmpstr(found != NULL ? q_section_id(found) : NULL, ==, cases[i].predecessor);
    }
}

static void
test_node_description(void)
{
    static const char *const cases[] = { "rack 1",
                                         "a\n",
                                         "\n",
                                         " a  \r\n\nb\t",
                                         "100%20 of ü",
                                         "#a\n# b",
                                         "a\nstartall-onboot-delay: 9" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = node_config_with("#old\nother: 1\n", "description", cases[i]);
        g_autofree char *read = node_config_description(text);
        g_autofree char *without = node_config_with(text, "description", "");

        g_assert_cmpstr(read, ==, cases[i]);
        g_assert_cmpint(node_config_number(text, NODE_CONFIG_ONBOOT_DELAY, 300), ==, -1);
        g_assert_cmpstr(without, ==, "other: 1\n");
        g_assert_null(node_config_description(without));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/compat/fields", test_fields);
    g_test_add_func("/compat/empty-values", test_empty_values);
    g_test_add_func("/compat/datacenter-keys", test_datacenter_keys);
    g_test_add_func("/compat/retained", test_retained);
    g_test_add_func("/compat/node-description", test_node_description);
    return g_test_run();
}
