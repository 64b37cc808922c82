#include "base/image_address.h"

static void
test_secret(void)
{
    g_autofree char *id = q_image_address_secret_id("san");
    JsonObject *node = json_object_new();

    json_object_set_string_member(node, "password-secret", id);
    g_autofree char *address = q_image_address_new(node);
    g_autofree char *secret = q_image_address_secret(address, "other");
    g_assert_cmpstr(
        secret, ==,
        "{\"file\":\"/etc/pve/priv/storage/san.pw\",\"id\":\"other\",\"qom-type\":\"secret\"}");
}

static void
test_other_addresses(void)
{
    static const char *const addresses[] = { "",      "/dev/sda", "iscsi://a/b/1",
                                             "json:", "json:[]",  "json:{}" };

    for (size_t i = 0; i < G_N_ELEMENTS(addresses); i++) {
        g_assert_null(q_image_address_node(addresses[i]));
        g_assert_null(q_image_address_secret(addresses[i], NULL));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/base/image-address/secret", test_secret);
    g_test_add_func("/base/image-address/others", test_other_addresses);
    return g_test_run();
}
