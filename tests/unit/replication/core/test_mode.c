#include "replication/core/mode.h"

/* Other nodes and stored records depend on this ID. */
static void
test_migration_id(void)
{
    g_autofree char *id = replication_migration_id(100);

    g_assert_cmpstr(id, ==, "100-999999999");
    g_assert_true(replication_id_is_migration(id));
    g_assert_false(replication_id_is_migration("100-99999999"));
    g_assert_false(replication_id_is_migration("999999999-0"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/mode/migration-id", test_migration_id);
    return g_test_run();
}
