#include "guest/core/mapping.h"

#define GPU "gpu\n\tdescription a: b\n\tmap node=n1,path=0000:01:00.0,id=10de:0001\n\tmdev 1\n"
#define OTHERS "\n# not in use\n#old\n#\tmap node=n1\n\nnic\n\tmap node=n2,path=0000:02:00\n"

static void
test_list(void)
{
    g_autoptr(GPtrArray) all = guest_mapping_list(GPU OTHERS);
    const GuestMapping *gpu = all->pdata[0];

    g_assert_cmpuint(all->len, ==, 2);
    g_assert_cmpstr(gpu->description, ==, "a: b");
    g_assert_true(gpu->mdev);
    g_assert_false(gpu->live);
    g_assert_cmpuint(guest_mapping_count(gpu, "n1"), ==, 1);
    g_assert_cmpuint(guest_mapping_count(gpu, "n2"), ==, 0);
}

static void
test_replace(void)
{
    g_autoptr(GPtrArray) all = guest_mapping_list(GPU);
    GuestMapping *gpu = all->pdata[0];
    g_autofree char *same = guest_mapping_replace(GPU "\tfuture 1\n" OTHERS, "gpu", gpu);
    g_autofree char *removed = guest_mapping_replace(GPU OTHERS, "gpu", NULL);
    g_autofree char *added = guest_mapping_replace("nic\n\tmap node=n2", "gpu", gpu);

    g_assert_cmpstr(same, ==, GPU "\tfuture 1\n" OTHERS);
    g_assert_cmpstr(removed, ==, &OTHERS[1]);
    g_assert_cmpstr(added, ==, "nic\n\tmap node=n2\n\n" GPU);
}

static void
test_check(void)
{
    static const struct {
        const char *kind, *entries;
        bool valid;
    } cases[] = {
        { "dir", "", false },
        { "dir", "node=n1,path=srv", false },
        { "dir", "node=n1,path=/srv\nother", false },
        { "dir", "node=n1,path=/a|node=n1,path=/b", false },
        { "dir", "node=n1,path=/a|node=n2,path=/b", true },
        { "pci", "node=n1,path=0000:01:00.0", false },
        { "pci", "node=n1,path=0000:01:00.0;0000:01:00.1,id=10de:0001,iommugroup=3", true },
        { "usb", "node=n1,id=1234:5678", true },
        { "usb", "id=1234:5678", false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) map = g_strsplit(cases[i].entries, "|", -1);
        GuestMapping mapping = { .map = map };

        g_test_message("%s", cases[i].entries);
        g_assert_true(guest_mapping_check(guest_mapping_kind(cases[i].kind), &mapping, NULL)
                      == cases[i].valid);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/mapping/list", test_list);
    g_test_add_func("/mapping/replace", test_replace);
    g_test_add_func("/mapping/check", test_check);
    return g_test_run();
}
