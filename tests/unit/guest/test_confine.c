#include <string.h>
#include "guest/core/ceph_keyring.h"
#include "guest/core/confine_rule.h"
#include "storage/core/qcow2_links.h"
#include "guest/core/snapshot.h"

static void
test_rule(void)
{
    static const struct {
        const char *text;
        bool by_default;
        GuestConfineRule rule;
    } cases[] = {
        { "", false, GUEST_CONFINE_UNSET },
        { "", true, GUEST_CONFINE_ON },
        { "confine: 0\n", true, GUEST_CONFINE_DISABLED },
        { "confine: 1\n", false, GUEST_CONFINE_ON },
        { "args: -S\n", true, GUEST_CONFINE_HAS_ARGS },
        { "args: -S\nconfine: 1\n", false, GUEST_CONFINE_ON },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].text);

        g_test_message("'%s', default %d", cases[i].text, cases[i].by_default);
        g_assert_cmpint(guest_confine_rule(guest_config_main(config), cases[i].by_default), ==,
                        cases[i].rule);
    }
}

static void
test_weakening(void)
{
    g_assert_true(guest_confine_may_weaken(NULL, "0"));
    g_assert_true(guest_confine_may_weaken(NULL, "off"));
    g_assert_true(guest_confine_may_weaken("1", "0"));
    g_assert_true(guest_confine_may_weaken("1", NULL));
    g_assert_false(guest_confine_may_weaken("0", "0"));
    g_assert_false(guest_confine_may_weaken("0", NULL));
    g_assert_false(guest_confine_may_weaken(NULL, "yes"));
}

static void
test_rollback_keeps_option(void)
{
    static const char *const texts[] = { "confine: 1\n[old]\nconfine: 0\n", "[old]\nconfine: 0\n",
                                         "confine: 1\n[old]\ncores: 2\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(texts[i]);
        g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *before = g_strdup(guest_get(guest_config_main(config), "confine"));

        guest_snapshot_restore(config, "old", NULL, &(GuestChange){ .vmid = 100, .freed = freed });
        g_assert_cmpstr(guest_get(guest_config_main(config), "confine"), ==, before);
    }
}

static void
test_qcow2_links(void)
{
    static const char extensions[] = "\xe2\x79\x2a\xca\0\0\0\3raw\0\0\0\0\0"
                                     "DATA\0\0\0\4data\0\0\0\0";
    uint8_t head[512] = { 'Q',      'F',         'I',         0xfb, [7] = 3, [14] = 1, [19] = 4,
                          [79] = 4, [103] = 104, [256] = 'b', 'a',  's',     'e' };
    g_auto(Qcow2Links) links = { 0 };

    memcpy(head + 104, extensions, sizeof extensions);
    g_assert_true(qcow2_links_parse(head, sizeof head, &links, NULL));
    g_assert_cmpstr(links.backing, ==, "base");
    g_assert_cmpstr(links.backing_format, ==, "raw");
    g_assert_cmpstr(links.data_file, ==, "data");
    g_assert_false(qcow2_links_parse(head, 258, &links, NULL));

    /* No offset or length leads out of the buffer. */
    for (size_t i = 0; i < 140; i++) {
        g_autofree uint8_t *damaged = g_memdup2(head, sizeof head);

        damaged[i] = 0xff;
        qcow2_links_clear(&links);
        if (qcow2_links_parse(damaged, sizeof head, &links, NULL) && links.backing != NULL) {
            g_assert_cmpuint(strlen(links.backing), <=, 4);
        }
    }
}

static void
test_ceph_keyrings(void)
{
    static const char *const cases[][2] = {
        { "[global]\nmon_host = a\n", "/etc/ceph/ceph.client.vms.keyring" },
        { "[global]\nkeyring = /a # old\n", "/a" },
        { "[client]\n\tkeyring = /priv/$cluster.$name.keyring\n[global]\nkeyring=/a\n",
          "/priv/ceph.client.vms.keyring" },
        { "[client.vms]\nkeyring = /own\n[client]\nkeyring = /a\n", "/own" },
        { "[global]\nkeyring = /a\n[mon]\nkeyring = /mon\n[client.admin]\nkeyring = /b\n", "/a" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *rest = NULL;
        g_auto(GStrv) paths = guest_ceph_conf_keyrings(cases[i][0], "vms", &rest);

        g_assert_cmpstr(paths[0], ==, cases[i][1]);
        g_assert_null(strstr(rest, "keyring"));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/confine/rule", test_rule);
    g_test_add_func("/confine/weakening", test_weakening);
    g_test_add_func("/confine/rollback-keeps-option", test_rollback_keeps_option);
    g_test_add_func("/confine/qcow2-links", test_qcow2_links);
    g_test_add_func("/confine/ceph-keyrings", test_ceph_keyrings);
    return g_test_run();
}
