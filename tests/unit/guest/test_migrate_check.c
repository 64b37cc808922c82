#include <string.h>
#include "guest/core/volumes.h"
#include "guest/migrate/migrate.h"

static void
test_targetstorage(void)
{
    static const struct {
        const char *pairs, *here, *there;
    } cases[] = {
        { NULL, "local", "local" },          { "1", "local", "local" },
        { "fast", "local", "fast" },         { "local:fast", "local", "fast" },
        { "local:fast", "loca", "loca" },    { "old:new,local:fast", "local", "fast" },
        { "old:new,rest", "local", "rest" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *there = guest_storage_there(cases[i].pairs, cases[i].here);

        g_test_message("%s of %s", cases[i].here, cases[i].pairs);
        g_assert_cmpstr(there, ==, cases[i].there);
    }
}

static void
test_renamed(void)
{
    g_autoptr(GuestConfig) config =
        guest_config_parse("scsi0: local:100/vm-100-disk-1.qcow2,cache=none,size=1G\n"
                           "scsi1: local:100/vm-100-disk-10.raw,size=1G\n"
                           "unused0: local:100/vm-100-disk-1.raw\n");
    const GuestSection *main = guest_config_main(config);

    guest_volumes_renamed(config, NULL);
    guest_volumes_renamed(config, "local:100/vm-100-disk-1.qcow2=fast:vm-100-disk-0 "
                                  "local:100/vm-100-disk-1.raw=fast:vm-100-disk-1");
    g_assert_cmpstr(guest_get(main, "scsi0"), ==, "fast:vm-100-disk-0,cache=none,size=1G");
    g_assert_cmpstr(guest_get(main, "scsi1"), ==, "local:100/vm-100-disk-10.raw,size=1G");
    g_assert_cmpstr(guest_get(main, "unused0"), ==, "fast:vm-100-disk-1");
}

/* A disk that only a waiting change or a snapshot names is copied like the others. */
static void
test_renamed_elsewhere(void)
{
    g_autoptr(GuestConfig) config =
        guest_config_parse("scsi0: a:vm-100-disk-0\n"
                           "[PENDING]\nscsi0: a:vm-100-disk-1,size=1G\nscsi1: a:vm-100-disk-2\n"
                           "[one]\nscsi0: a:vm-100-disk-0\nscsi2: a:vm-100-disk-3\n"
                           "vmstate: a:vm-100-state-one\n");

    guest_volumes_renamed(config, "a:vm-100-disk-0=b:vm-100-disk-1 a:vm-100-disk-1=b:vm-100-disk-2 "
                                  "a:vm-100-disk-2=b:vm-100-disk-3 a:vm-100-disk-3=b:vm-100-disk-4 "
                                  "a:vm-100-state-one=b:vm-100-disk-5");
    g_autofree char *text = guest_config_text(config);
    g_assert_cmpstr(text, ==,
                    "scsi0: b:vm-100-disk-1\n\n"
                    "[PENDING]\nscsi0: b:vm-100-disk-2,size=1G\nscsi1: b:vm-100-disk-3\n\n"
                    "[one]\nscsi0: b:vm-100-disk-1\nscsi2: b:vm-100-disk-4\n"
                    "vmstate: b:vm-100-disk-5\n");
}

static void
test_use(void)
{
    static const struct {
        const char *volume, *use;
    } cases[] = {
        { "a:vm-100-disk-0", "scsi0" },        { "a:vm-100-disk-1", "efidisk0" },
        { "a:vm-100-disk-2", NULL },           { "a:vm-100-disk-3", "scsi1 (pending)" },
        { "a:vm-100-disk-4", "snapshot one" }, { "a:vm-100-state-one", "snapshot one" },
        { "a:vm-100-disk-9", NULL },
    };
    g_autoptr(GuestConfig) config =
        guest_config_parse("scsi0: a:vm-100-disk-0\nefidisk0: a:vm-100-disk-1\n"
                           "unused0: a:vm-100-disk-2\n[PENDING]\nscsi1: a:vm-100-disk-3\n"
                           "[one]\nscsi1: a:vm-100-disk-4\nvmstate: a:vm-100-state-one\n");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *use = guest_volume_use(config, cases[i].volume);

        g_assert_cmpstr(use, ==, cases[i].use);
    }
}

static void
test_exclusive(void)
{
    static const struct {
        const char *key, *value;
        bool exclusive;
    } cases[] = {
        { "scsi0", "ceph:vm-1000-disk-0", false },
        { "scsi0", "ceph:base-100-disk-0/vm-101-disk-0", false },
        { "scsi0", "ceph:vm-100-disk-0,shared=1", false },
        { "scsi0", "ceph:vm-100-disk-0,ro=1", false },
        { "scsi0", "/dev/vm-100-disk-0", false },
        { "scsi0", "ceph:base-9-disk-0/vm-100-disk-0", true },
        { "efidisk0", "ceph:vm-100-disk-1", true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(NULL);
        GuestSection *main = guest_config_main(config);

        g_test_message("%s", cases[i].value);
        guest_set(main, cases[i].key, cases[i].value);
        g_assert_cmpint(guest_volume_is_exclusive(main, cases[i].key, 100), ==, cases[i].exclusive);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/migrate-check/targetstorage", test_targetstorage);
    g_test_add_func("/migrate-check/renamed", test_renamed);
    g_test_add_func("/migrate-check/renamed-elsewhere", test_renamed_elsewhere);
    g_test_add_func("/migrate-check/use", test_use);
    g_test_add_func("/migrate-check/exclusive", test_exclusive);
    return g_test_run();
}
