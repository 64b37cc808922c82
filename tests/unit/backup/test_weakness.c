#include "backup/weakness.h"

#define STORAGES                                                                                   \
    "dir: local\n\tpath /var/lib/vz\n\ndir: nas\n\tpath /mnt/nas\n\tshared 1\n\n"                  \
    "dir: vault\n\tpath /mnt/vault\n\tshared 1\n"
#define ON_LOCAL "virtio0: local:100/vm-100-disk-0.raw"
#define ON_NAS "virtio1: nas:100/vm-100-disk-1.raw"

static void
test_weakness(void)
{
    /* clang-format off */
    static const struct {
        const char *config, *target, *weakness;
    } cases[] = {
        { "memory: 32\n",                    "nas",   nullptr },
        { ON_NAS "\n",                       "nas",   BACKUP_ON_SAME_STORAGE },
        { ON_NAS "\n",                       "vault", nullptr },
        { ON_NAS "\n",                       "local", nullptr },
        { ON_NAS "\n",                       nullptr, nullptr },
        { ON_NAS ",backup=0\n",              "nas",   BACKUP_WITHOUT_DISKS },
        { ON_LOCAL "\n",                     "local", BACKUP_ON_SAME_NODE },
        { ON_LOCAL "\n",                     nullptr, BACKUP_ON_SAME_NODE },
        { ON_LOCAL "\n",                     "nas",   nullptr },
        { ON_LOCAL "\n" ON_NAS "\n",          "nas",   BACKUP_ON_SAME_STORAGE },
        { ON_LOCAL "\n" ON_NAS ",backup=0\n", "nas",   nullptr },
        { ON_LOCAL "\nide2: nas:iso/a.iso,media=cdrom\n", "nas", nullptr },
    };
    /* clang-format on */
    g_autoptr(StorageConfig) storages = storage_config_parse(STORAGES);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].config);

        g_assert_cmpstr(backup_weakness(config, storages, cases[i].target), ==, cases[i].weakness);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/backup/weakness", test_weakness);
    return g_test_run();
}
