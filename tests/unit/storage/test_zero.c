#include "storage/node/zero.h"
#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>

constexpr size_t SIZE_BYTES = 1 << 20;
constexpr size_t KEPT_BYTES = 8192;

typedef bool (*Zero)(const char *path, uint64_t offset_bytes, GError **error);

/* Returns: (transfer full): the path of a file full of old data */
static char *
make_file(void)
{
    g_autofree char *old = g_strnfill(SIZE_BYTES, 'x');
    char *path = nullptr;

    close(g_file_open_tmp("zero-XXXXXX", &path, nullptr));
    g_assert_true(g_file_set_contents(path, old, SIZE_BYTES, nullptr));
    return path;
}

static void
assert_zero_from(const char *path, size_t offset)
{
    g_autofree char *wanted = g_malloc0(SIZE_BYTES), *found = nullptr;
    size_t length = 0;

    memset(wanted, 'x', offset);
    g_assert_true(g_file_get_contents(path, &found, &length, nullptr));
    g_assert_cmpmem(found, length, wanted, SIZE_BYTES);
    g_unlink(path);
}

static void
test_from_offset(void)
{
    static const Zero ways[] = { storage_zero_device, storage_zero_thin_device };

    for (size_t i = 0; i < G_N_ELEMENTS(ways); i++) {
        g_autofree char *path = make_file();

        g_assert_true(ways[i](path, KEPT_BYTES, nullptr));
        assert_zero_from(path, KEPT_BYTES);
    }
}

static bool
refuse(const void *data, GError **error)
{
    return q_set_error(error, Q_ERROR_BUSY, "the VM has exited");
}

static void
test_guard(void)
{
    g_autofree char *path = make_file();
    g_autoptr(GError) error = nullptr;

    storage_zero_set_guard(refuse, nullptr);
    g_assert_false(storage_zero_device(path, 0, &error));
    storage_zero_set_guard(nullptr, nullptr);
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    assert_zero_from(path, SIZE_BYTES);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/zero/from-offset", test_from_offset);
    g_test_add_func("/zero/guard", test_guard);
    return g_test_run();
}
