#include "storage/core/iscsi_text.h"

static char *
join(GPtrArray *words)
{
    g_autoptr(GPtrArray) owned = words;

    g_ptr_array_add(owned, NULL);
    return g_strjoinv(" ", (char **)owned->pdata);
}

static void
test_wwids(void)
{
    /* clang-format off */
    static const unsigned char page[] = {
        0, 0x83, 0, 44,
        1, 0x02, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8,    /* EUI-64 */
        1, 0x13, 0, 8, 9, 9, 9, 9, 9, 9, 9, 9,    /* NAA of the port */
        2, 0x01, 0, 4, 'I', 'E', 'T', ' ',        /* vendor text */
        1, 0x03, 0, 8, 0x50, 0, 0, 0, 0, 0, 0, 0xab,
    };
    /* clang-format on */
    g_autofree char *all = join(iscsi_text_wwids(page, sizeof page));
    g_autofree char *cut = join(iscsi_text_wwids(page, sizeof page - 1));
    g_autofree char *none = join(iscsi_text_wwids(NULL, 0));

    g_assert_cmpstr(all, ==, "350000000000000ab 20102030405060708");
    g_assert_cmpstr(cut, ==, "20102030405060708");
    g_assert_cmpstr(none, ==, "");
}

static void
test_volume_wwid(void)
{
    g_autofree char *wwid = iscsi_text_volume_wwid("0.0.12.scsi-350000000000000ab");

    g_assert_cmpstr(wwid, ==, "350000000000000ab");
    g_assert_null(iscsi_text_volume_wwid("0.0.1.lun1"));
    g_assert_null(iscsi_text_volume_wwid("0.0.1.scsi-350000000000000ab/../../sda"));
}

static void
test_portals(void)
{
    g_autofree char *portals = join(iscsi_text_portals("Target:iqn.a Portal:10.0.0.1:3260,1\n"
                                                       "Target:iqn.ab Portal:10.0.0.2:3260,1\n"
                                                       "Target:iqn.a Portal:[fe80::1]:3260,1\n"
                                                       "Target:iqn.a Portal:--logout\n"
                                                       "Target:iqn.a Portal:[fd00::1]:3261,2\n",
                                                       "iqn.a"));

    g_assert_cmpstr(portals, ==, "10.0.0.1:3260,1 [fd00::1]:3261,2");
}

static void
test_chap(void)
{
    g_autofree char *once = iscsi_text_set_chap(
        "node.session.auth.authmethod = None\nnode.session.auth.password_in = b\n", "ada", "a");
    g_autofree char *twice = iscsi_text_set_chap(once, "ada", "a");

    g_assert_cmpstr(once, ==,
                    "node.session.auth.password_in = b\nnode.session.auth.authmethod = CHAP\n"
                    "node.session.auth.username = ada\nnode.session.auth.password = a\n");
    g_assert_cmpstr(twice, ==, once);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/iscsi-text/wwids", test_wwids);
    g_test_add_func("/iscsi-text/volume-wwid", test_volume_wwid);
    g_test_add_func("/iscsi-text/portals", test_portals);
    g_test_add_func("/iscsi-text/chap", test_chap);
    return g_test_run();
}
