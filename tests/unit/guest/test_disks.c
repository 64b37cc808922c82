#include "guest/volume/disks.h"
#include "storage/storage.h"

/* Read as an image of its own choice, an ISO could stand on any file of the host. */
static void
test_iso_is_raw(void)
{
    static const struct {
        const char *value, *why; /* NULL: it is fine */
    } cases[] = {
        { "test:iso/x.iso,media=cdrom", NULL },
        { "test:iso/x.iso,media=cdrom,format=raw", NULL },
        { "test:iso/x.iso,media=cdrom,format=qcow", "an ISO image cannot have format 'qcow'" },
        { "test:iso/x.iso,media=disk", NULL },
        { "test:iso/x.iso,media=disk,format=qcow", "an ISO image cannot have format 'qcow'" },
        { "test:iso/x.iso", "'test:iso/x.iso' is not a disk image" },
    };
    g_autofree char *path = g_dir_make_tmp("disks-XXXXXX", NULL);
    g_autofree char *folder = g_build_filename(path, "template", "iso", NULL);
    g_autofree char *iso = g_build_filename(folder, "x.iso", NULL);
    g_autofree char *text = g_strdup_printf("dir: test\n\tpath %s\n\tcontent iso\n", path);
    StorageSet *set = storage_set_parse(text, "node1");
    const char *const argv[] = { "rm", "-rf", path, NULL };

    g_assert_cmpint(g_mkdir_with_parents(folder, 0755), ==, 0);
    g_assert_true(g_file_set_contents(iso, "hello", -1, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_assert_cmpint(guest_disk_check(set, "ide2", cases[i].value, &error), ==,
                        cases[i].why == NULL);
        g_assert_cmpstr(error != NULL ? error->message : NULL, ==, cases[i].why);
    }
    storage_set_free(set);
    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                               NULL, NULL, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/disks/iso", test_iso_is_raw);
    return g_test_run();
}
