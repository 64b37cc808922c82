#include <string.h>
#include "storage/core/prune.h"

/* clang-format off */
static const struct {
    const char *options;
    const char *backups; /* of guest 100, time and "!" if protected */
    const char *kept;    /* k keep, r remove, p protected, newest first */
} cases[] = {
    { "keep-all=1",    "2026_02_01-00_00_00 2026_02_02-00_00_00", "kk" },
    { "keep-last=0",   "2026_02_01-00_00_00 2026_02_02-00_00_00", "kk" }, /* all zero: everything */
    { "keep-last=1",   "2026_02_01-00_00_00 2026_02_02-00_00_00", "kr" },
    { "keep-last=1",   "2026_02_01-00_00_00 2026_02_02-00_00_00! 2026_02_03-00_00_00", "kpr" },
    { "keep-last=1",   "2026_02_01-00_00_00 2026_02_02-00_00_00 2026_02_03-00_00_00!", "pkr" },
    { "keep-daily=2",  "2026_02_01-01_00_00 2026_02_01-02_00_00 2026_02_02-01_00_00 2026_02_03-01_00_00", "kkrr" },
    /* The newest covers its day; days are counted behind it. */
    { "keep-last=1,keep-daily=1", "2026_02_01-01_00_00 2026_02_02-01_00_00 2026_02_02-09_00_00", "krk" },
    /* 2026-01-04 is a Sunday, the last day of its ISO week. */
    { "keep-weekly=2", "2026_01_03-00_00_00 2026_01_04-00_00_00 2026_01_05-00_00_00", "kkr" },
    /* The week of 2026-01-26 ends on February 1. It covers January 31, so January keeps an older one. */
    { "keep-weekly=1,keep-monthly=1", "2026_01_20-00_00_00 2026_01_31-00_00_00 2026_02_01-00_00_00", "krk" },
    { "keep-monthly=1,keep-yearly=1", "2024_12_31-00_00_00 2025_12_31-00_00_00 2026_01_01-00_00_00", "kkr" },
    /* It is noon on 2026-06-01. Backups from the future stay, and displace none. */
    { "keep-last=1",   "2026_05_30-00_00_00 2026_06_01-11_59_00 2027_01_01-00_00_00 2027_01_02-00_00_00", "kkkr" },
    { "keep-daily=1",  "2026_05_30-00_00_00 2026_06_01-11_59_00 2026_06_01-14_00_00", "kkr" },
};
/* clang-format on */

static void
prune_at_noon(const StoragePrune *prune, GPtrArray *backups)
{
    g_autoptr(GDateTime) now = g_date_time_new_utc(2026, 6, 1, 12, 0, 0);

    storage_prune(prune, backups, now);
}

static void
test_marks(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) times = g_strsplit(cases[i].backups, " ", -1);
        g_autoptr(GPtrArray) backups = g_ptr_array_new_with_free_func(g_free);
        g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
        g_autoptr(GError) error = NULL;
        g_autoptr(GString) got = g_string_new(NULL);
        StoragePrune prune;

        g_test_message("%s: %s", cases[i].options, cases[i].backups);
        g_assert_true(storage_prune_parse(cases[i].options, &prune, &error));
        for (int n = 0; times[n] != NULL; n++) {
            StorageBackup *backup = g_new0(StorageBackup, 1);
            char *name = g_strdup_printf("nas:backup/vzdump-qemu-100-%.19s.vma.zst", times[n]);

            g_ptr_array_add(names, name);
            backup->volid = name;
            backup->is_protected = strchr(times[n], '!') != NULL;
            g_ptr_array_add(backups, backup);
        }
        prune_at_noon(&prune, backups);
        for (guint n = 0; n < backups->len; n++) {
            g_string_append_c(got, ((StorageBackup *)backups->pdata[n])->mark[0]);
        }
        g_assert_cmpstr(got->str, ==, cases[i].kept);
    }
}

static void
test_other_names(void)
{
    StorageBackup renamed = { .volid = "nas:backup/before-upgrade.vma" };
    StorageBackup other = { .volid = "nas:backup/vzdump-qemu-101-2026_02_01-00_00_00.vma" };
    StorageBackup one = { .volid = "nas:backup/vzdump-qemu-100-2026_02_02-00_00_00.vma" };
    g_autoptr(GPtrArray) backups = g_ptr_array_new();
    StoragePrune prune = { .last = 1 };

    g_ptr_array_add(backups, &renamed);
    g_ptr_array_add(backups, &other);
    g_ptr_array_add(backups, &one);
    prune_at_noon(&prune, backups);
    g_assert_cmpstr(renamed.mark, ==, "renamed");
    g_assert_cmpstr(other.mark, ==, "keep"); /* each guest has its own */
    g_assert_cmpstr(one.mark, ==, "keep");
}

static void
test_owners(void)
{
    const StorageOwner owners[] = {
        storage_owner_make("ab", "nightly"),  storage_owner_make("ab", "monthly"),
        storage_owner_make("ab", nullptr),    storage_owner_make("cd", "nightly"),
        storage_owner_make(nullptr, nullptr), storage_owner_make("ab", "nightly"),
    };
    StorageBackup all[G_N_ELEMENTS(owners)];
    g_autoptr(GPtrArray) backups = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(owners); i++) {
        all[i] = (StorageBackup){ .volid = "", .guest = "qemu/100", .owner = owners[i] };
        g_snprintf(all[i].made, sizeof all[i].made, "2026_02_0%d-00_00_00", (int)i + 1);
        g_ptr_array_add(backups, &all[i]);
    }
    prune_at_noon(&(StoragePrune){ .last = 1 }, backups);
    for (size_t i = 0; i < G_N_ELEMENTS(owners); i++) {
        g_assert_cmpstr(all[i].mark, ==, i == 0 ? "remove" : "keep");
    }
}

static void
test_refused(void)
{
    static const char *const texts[] = { "keep-last", "keep-last=-1", "last=1",
                                         "keep-all=1,keep-last=2" };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(GError) error = NULL;
        StoragePrune prune;

        g_test_message("'%s'", texts[i]);
        g_assert_false(storage_prune_parse(texts[i], &prune, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/prune/marks", test_marks);
    g_test_add_func("/storage/prune/other-names", test_other_names);
    g_test_add_func("/storage/prune/owners", test_owners);
    g_test_add_func("/storage/prune/refused", test_refused);
    return g_test_run();
}
