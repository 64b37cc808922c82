#include <string.h>
#include "guest/core/volumes.h"
#include "guest/migrate/migrate.h"

static const char *const storages = "dir: local\n\tpath /var/lib/vz\n\tcontent images\n\n"
                                    "dir: other\n\tpath /srv\n\tcontent images\n\n"
                                    "btrfs: tank\n\tpath /tank\n\tcontent images\n\n"
                                    "nfs: far\n\tserver s\n\texport /e\n\tcontent images\n\n"
                                    "iscsi: san\n\tportal 10.0.0.1\n\ttarget t\n";

/* Snapshots of local disks go along inside the image of a stopped guest, or not at all, whether or
 * not the guest still has the disk. */
static void
test_snapshots(void)
{
    static const struct {
        const char *config, *reason;
        bool stopped;
        const char *pairs;
    } cases[] = {
        { "scsi0: local:100/a.qcow2\n", NULL },
        { "scsi0: local:100/a.qcow2\n[one]\nscsi0: local:100/a.qcow2\n", NULL, true },
        { "scsi0: local:100/a.qcow2\n[one]\nscsi0: local:100/a.qcow2\n", NULL, true, "other" },
        { "scsi0: local:100/a.qcow2\n[one]\nscsi0: local:100/a.qcow2\n",
          "'local:100/a.qcow2': its snapshots would stay here", true, "tank" },
        { "scsi0: local:100/a.qcow2\n", NULL, true, "far" },
        { "scsi0: local:100/a.qcow2\n", "scsi0: storage 'san': volumes of type 'iscsi' are made on",
          false, "san" },
        { "[one]\nscsi0: local:100/a.raw\n", "'local:100/a.raw' of snapshot 'one'", true },
        { "scsi0: local:100/a.qcow2\nscsi1: local:100/b.raw\n[one]\nscsi0: local:100/a.qcow2\n",
          NULL, true },
        { "scsi0: far:100/a.qcow2\n[one]\nscsi0: far:100/a.qcow2\n", NULL },
        { "scsi0: local:100/a.qcow2\n[one]\nscsi0: local:100/a.qcow2\n", "'local:100/a.qcow2'" },
        { "scsi0: far:100/a.qcow2\n[one]\nscsi1: local:100/b.qcow2\n", "'local:100/b.qcow2'" },
        { "unused0: local:100/b.qcow2\n[one]\nscsi1: local:100/b.qcow2\n[two]\nscsi1: "
          "local:100/b.qcow2\n",
          "'local:100/b.qcow2' of snapshot 'one'" },
        { "efidisk0: local:100/e.qcow2\n[one]\nefidisk0: local:100/e.qcow2\n",
          "'local:100/e.qcow2'" },
    };
    g_autoptr(StorageSet) set = storage_set_parse(storages, "node1");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].config);
        g_autoptr(GPtrArray) reasons = guest_migrate_obstacles(
            set, config, "node1", "node2", cases[i].pairs, !cases[i].stopped, false);

        g_test_message("%s", cases[i].config);
        g_assert_cmpint(reasons->len, ==, cases[i].reason != NULL);
        g_assert_true(cases[i].reason == NULL
                      || strstr(reasons->pdata[0], cases[i].reason) != NULL);
    }
}

static void
test_others(void)
{
    static const struct {
        const char *config, *reason;
        bool forced;
    } cases[] = {
        { "ide2: cdrom,media=cdrom\n", "can't migrate local cdrom drive 'ide2'", false },
        { "ide2: none,media=cdrom\n[one]\nide2: cdrom,media=cdrom\n",
          "can't migrate local cdrom drive 'ide2' of snapshot 'one'", false },
        { "[one]\nide2: local:iso/a.iso,media=cdrom\n",
          "can't migrate local disk 'local:iso/a.iso' of snapshot 'one': local cdrom image",
          false },
        { "[one]\nide2: far:iso/a.iso,media=cdrom\n", NULL, false },
        { "hostpci0: 01:00\nusb0: host=1-2\nusb1: spice\nserial0: socket\n",
          "can't migrate VM which uses local devices: hostpci0, usb0", false },
        { "usb0: host=1-2\n", NULL, true },
    };
    g_autoptr(StorageSet) set = storage_set_parse(storages, "node1");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].config);
        g_autoptr(GPtrArray) reasons =
            guest_migrate_obstacles(set, config, "node1", "node2", NULL, false, cases[i].forced);

        g_test_message("%s", cases[i].config);
        g_assert_cmpint(reasons->len, ==, cases[i].reason != NULL);
        g_assert_cmpstr(reasons->len > 0 ? reasons->pdata[0] : NULL, ==, cases[i].reason);
    }
}

static void
test_volumes(void)
{
    static const struct {
        const char *config, *reason, *pairs;
    } cases[] = {
        { "scsi0: local:101/vm-101-disk-0.raw\n", "not owned by VM 100" },
        { "[PENDING]\nscsi0: local:101/vm-101-disk-0.raw\n", "not owned by VM 100" },
        { "scsi0: near:101/vm-101-disk-0.raw\n", NULL },
        { "scsi0: local:9/base-9-disk-0.raw/100/vm-100-disk-0.qcow2\n", NULL },
        { "efidisk0: mine:100/vm-100-disk-0.raw\n", "efidisk0: storage 'mine' is not available" },
        { "tpmstate0: mine:100/vm-100-disk-0.raw\n", "tpmstate0: storage 'mine' is not available" },
        { "unused0: mine:100/vm-100-disk-0.raw\n", "unused0: storage 'mine' is not available" },
        { "unused0: mine:100/vm-100-disk-0.raw\n", NULL, "local" },
        { "[one]\nvmstate: mine:100/vm-100-state-one.raw\n", "vmstate: storage 'mine'" },
        { "ide2: far:iso/a.iso,media=cdrom\n", "ide2: storage 'far' on node 'node2' is lost" },
        { "scsi0: local:100/vm-100-disk-0.raw\n", "storage 'far' on node 'node2' is lost", "far" },
        { "unused0: far:100/vm-100-disk-0.raw\n", NULL },
    };
    g_autofree char *text = g_strconcat(storages, "\ndir: mine\n\tpath /mine\n\tnodes node1\n",
                                        "\ndir: near\n\tpath /near\n\tshared 1\n", NULL);
    g_autoptr(StorageSet) set = storage_set_parse(text, "node1");
    g_autoptr(JsonObject) states = q_json_parse_object("{\"far\":{\"state\":\"lost\"}}", -1, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i].config);
        g_autoptr(GPtrArray) reasons = g_ptr_array_new_with_free_func(g_free);
        GuestFile file = { .vmid = 100, .config = config };

        g_test_message("%s", cases[i].config);
        guest_migrate_volume_obstacles(set, &file, "node2", cases[i].pairs, states, reasons);
        g_assert_cmpint(reasons->len, ==, cases[i].reason != NULL);
        g_assert_true(cases[i].reason == NULL
                      || strstr(reasons->pdata[0], cases[i].reason) != NULL);
    }
}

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
    g_test_add_func("/guest/migrate-check/snapshots", test_snapshots);
    g_test_add_func("/migrate-check/others", test_others);
    g_test_add_func("/migrate-check/volumes", test_volumes);
    g_test_add_func("/migrate-check/targetstorage", test_targetstorage);
    g_test_add_func("/migrate-check/renamed", test_renamed);
    g_test_add_func("/migrate-check/renamed-elsewhere", test_renamed_elsewhere);
    g_test_add_func("/migrate-check/use", test_use);
    g_test_add_func("/migrate-check/exclusive", test_exclusive);
    return g_test_run();
}
