#include "guest/core/tracking_name.h"

#define TREE "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void
test_every_storage_has_a_name(void)
{
    static const char *const ids[] = { "vault", "site-b_2", "site.b", "site-b",
                                       "a-very-long-name-of-a-storage-at-the-other-site" };
    g_autoptr(GHashTable) tokens = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(ids); i++) {
        g_test_message("'%s'", ids[i]);
        char *token = tracking_storage_token(ids[i]);
        g_autofree char *text = tracking_name_text("virtio15", TREE, token);
        TrackingName name;

        g_assert_true(tracking_name_parse(text, &name));
        g_assert_cmpstr(name.drive, ==, "virtio15");
        g_assert_cmpstr(name.tree, ==, TREE);
        g_assert_cmpstr(name.storage, ==, token);
        g_assert_true(g_hash_table_add(tokens, token));
    }
}

/* A name becomes part of a path. */
static void
test_refused(void)
{
    static const char *const cases[] = { "",
                                         TRACKING_NEXT,
                                         "r-100-0-1f",
                                         "b-scsi0-1f-vault",
                                         "b-scsi0-" TREE "-",
                                         "b-scsi0-" TREE "-a.b",
                                         "b-scsi0-" TREE "-a/b",
                                         "b-scsi0-" TREE "-vault\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i]);
        g_assert_false(tracking_name_parse(cases[i], NULL));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/tracking/every-storage-has-a-name", test_every_storage_has_a_name);
    g_test_add_func("/tracking/refused", test_refused);
    return g_test_run();
}
