#include <string.h>
#include "../cfs/socket_world.h"
#include "storage/config/lock.h"
#include "storage/node/command.h"

/* The cluster lock of a shared volume group, against a real quorate-cfsd. */

#define LEASE "storage-lock-test"

static void
test_covers_each_command(const char *socket)
{
    g_autoptr(CfsClient) cfs = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    StorageSet *set = storage_set_parse("lvm: lock-test\n\tvgname none\n\tshared 1\n", "node1");
    StorageLock *lock = storage_lock(cfs, storage_set_section(set, "lock-test", NULL), 0, &error);

    g_assert_no_error(error);
    g_assert_true(storage_command(NULL, &error, "true", NULL));
    g_autoptr(CfsLease) lease = cfs_lease_get(cfs, LEASE, &error);
    g_assert_cmpint(lease->heard_ms, >, 0);
    g_assert_cmpint(lease->left_ms, >, STORAGE_COMMAND_MS);

    /* No command starts once the lease is lost. */
    g_assert_true(cfs_lease_release(cfs, LEASE, lease->generation, &error));
    g_assert_false(storage_command(NULL, &error, "true", NULL));
    g_assert_nonnull(strstr(error->message, "cannot renew the cluster lock"));

    storage_unlock(lock);
    g_assert_true(storage_command(NULL, NULL, "true", NULL));
    storage_set_free(set);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    socket_test("storage-lock/covers-each-command", test_covers_each_command);
    return g_test_run();
}
