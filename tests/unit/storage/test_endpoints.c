#include "storage/core/endpoints.h"
#include "storage/core/type.h"

static void
test_endpoints(void)
{
    static const char ceph_conf[] =
        "[global]\n\tmon_host = [v2:10.0.0.1:3300/0,v1:10.0.0.1:6790/0] # 1\n";
    /* clang-format off */
    static const char *const cases[][2] = {
        { "dir: st\n\tpath /srv",                            "" },
        { "nfs: st\n\tserver nas\n\texport /a",              "nas 2049;" },
        { "nfs: st\n\tserver fd00::5\n\toptions vers=3",     "fd00::5 2049;fd00::5 111;" },
        { "cifs: st\n\tserver nas\n\toptions ro,port=4455",  "nas 4455;" },
        { "pbs: st\n\tserver 10.0.0.9\n\tport 443",          "10.0.0.9 443;" },
        { "iscsi: st\n\tportal [fd00::5]:3261",              "fd00::5 3261;" },
        { "zfs: st\n\tportal san",                           "san 3260;san 22;" },
        { "cifs: st\n\tserver nas\n\tshare a",               "nas 445;" },
        { "restic: st\n\trepository /srv/a:b",               "" },
        { "restic: st\n\trepository s3:https://s3/bucket",   "s3 443;" },
        { "restic: st\n\trepository rest:http://[fd00::5]:8000/a", "fd00::5 8000;" },
        { "unknown: st\n\tserver a",                         "" },
        { "rbd: st\n\tmonhost a:6790; b",                    "a 6790;a 3300;a 6800;b 6789;b 3300;b 6800;" },
        { "cephfs: st\n\tmonhost [v2:[fd00::1]:3301/0]",     "fd00::1 3301;fd00::1 3300;fd00::1 6800;" },
        { "rbd: st\n\tpool vms", "10.0.0.1 3300;10.0.0.1 3300;10.0.0.1 6800;10.0.0.1 6790;10.0.0.1 3300;10.0.0.1 6800;" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(QSectionConfig) config = q_section_config_parse(cases[i][0]);
        g_autoptr(GArray) endpoints =
            storage_endpoints(q_section_config_find(config, "st"), ceph_conf);
        g_autoptr(GString) text = g_string_new(NULL);

        for (guint k = 0; k < endpoints->len; k++) {
            const StorageEndpoint *endpoint = &g_array_index(endpoints, StorageEndpoint, k);

            g_string_append_printf(text, "%s %d;", endpoint->host, endpoint->port);
        }
        g_assert_cmpstr(text->str, ==, cases[i][1]);
    }
}

static void
test_every_type(void)
{
    for (const StorageType *type = storage_types; type->type != NULL; type++) {
        g_autofree char *keys = g_strconcat(type->required, " ", type->optional, NULL);
        g_autofree char *text = g_strdup_printf(
            "%s: st\n\tserver a\n\tportal a\n\tmonhost a\n%s", type->type,
            strstr(keys, "repository") != NULL ? "\trepository rest:https://a/\n" : "");
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);
        g_autoptr(GArray) endpoints = storage_endpoints(q_section_config_find(config, "st"), NULL);

        g_test_message("%s", type->type);
        g_assert_cmpint(endpoints->len > 0, ==,
                        g_regex_match_simple("server|portal|monhost|repository", keys, 0, 0));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/endpoints/cases", test_endpoints);
    g_test_add_func("/storage/endpoints/every-type", test_every_type);
    return g_test_run();
}
