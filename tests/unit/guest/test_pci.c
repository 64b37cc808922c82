#include <string.h>
#include <unistd.h>
#include "guest/device/pci.h"
#include "sys/file.h"
#include "sys/process.h"

/* A directory laid out like sysfs. It records what is written, and no kernel reacts: the test bed's
 * kvm.sh binds real devices. */
typedef struct {
    char *root;
} Host;

#define TWO_NICS                                                                                   \
    "nic\n\tmap node=n1,path=0000:01:00.0,id=8086:1234\n"                                          \
    "\tmap node=n2,path=0000:09:00.0,id=8086:1234\n"                                               \
    "\tmap node=n1,path=0000:02:00.0,id=8086:1234\n"

static char *
path_in(const Host *host, const char *directory, const char *name)
{
    char *path = g_build_filename(host->root, directory, name, NULL);
    g_autofree char *parent = g_path_get_dirname(path);

    g_assert_cmpint(g_mkdir_with_parents(parent, 0755), ==, 0);
    return path;
}

static void
put(const Host *host, const char *directory, const char *name, const char *text)
{
    g_autofree char *path = path_in(host, directory, name);

    g_assert_true(g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_NONE, 0644, NULL));
}

static void
put_link(const Host *host, const char *directory, const char *name, const char *target)
{
    g_autofree char *path = path_in(host, directory, name);

    unlink(path);
    g_assert_cmpint(symlink(target, path), ==, 0);
}

static void
assert_file(const Host *host, const char *name, const char *expected)
{
    g_autofree char *path = path_in(host, "sys/bus/pci", name);
    g_autofree char *text = q_file_read_or_empty(path);

    g_assert_cmpstr(text, ==, expected);
}

static void
set_driver(const Host *host, const char *address, const char *driver)
{
    g_autofree char *device = g_strconcat("sys/bus/pci/devices/", address, NULL);
    g_autofree char *directory = g_strconcat("sys/bus/pci/drivers/", driver, NULL);
    g_autofree char *target = g_strconcat("../../drivers/", driver, NULL);

    put(host, directory, "bind", "");
    put(host, directory, "unbind", "");
    put_link(host, device, "driver", target);
}

static void
add_device(const Host *host, const char *address, int group, const char *driver)
{
    g_autofree char *device = g_strconcat("sys/bus/pci/devices/", address, NULL);
    g_autofree char *members = g_strdup_printf("sys/kernel/iommu_groups/%d/devices", group);
    g_autofree char *target = g_strdup_printf("../../../../kernel/iommu_groups/%d", group);

    put(host, device, "vendor", "0x8086\n");
    put(host, device, "device", "0x1234\n");
    put(host, device, "subsystem_vendor", "0x15d9\n");
    put(host, device, "subsystem_device", "0x0001\n");
    put(host, device, "class", strcmp(driver, "pcieport") == 0 ? "0x060400\n" : "0x020000\n");
    put(host, device, "driver_override", "(null)\n");
    put(host, members, address, "");
    put_link(host, device, "iommu_group", target);
    set_driver(host, address, driver);
}

static void
host_new(Host *host, gconstpointer data)
{
    host->root = g_dir_make_tmp("pci-XXXXXX", NULL);
    put(host, "sys/bus/pci/drivers/vfio-pci", "bind", "");
    add_device(host, "0000:01:00.0", 1, "igb");
    add_device(host, "0000:02:00.0", 2, "igb");
    add_device(host, "0000:00:03.0", 3, "pcieport");
    add_device(host, "0000:03:00.0", 3, "nouveau");
    add_device(host, "0000:03:00.1", 3, "snd_hda_intel");
}

static void
host_free(Host *host, gconstpointer data)
{
    g_assert_true(q_run_ok((const char *[]){ "rm", "-r", host->root, NULL }, NULL, NULL, NULL));
    g_free(host->root);
}

static char *
read_mappings(const char *file, gpointer text, GError **error)
{
    return g_strdup(text);
}

/* Returns: (transfer full): the error, or else the place of hostpci0 if that is mapped, or "" */
static char *
reserve(const Host *host, uint32_t vmid, const char *text, const char *mappings)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    const GuestSection *section = guest_config_main(config);
    g_autoptr(GHashTable) mapped =
        guest_mappings_find(section, "n1", read_mappings, (gpointer)mappings, &error);

    g_assert_no_error(error);
    if (!guest_pci_reserve(host->root, vmid, section, mapped, &error)) {
        return g_strdup(error->message);
    }
    guest_pci_apply(host->root, vmid, mapped);
    const GuestMapped *first = g_hash_table_lookup(mapped, "hostpci0");
    return g_strdup(first != NULL ? first->place : "");
}

static void
assert_reserve(const Host *host, uint32_t vmid, const char *text, const char *mappings,
               const char *pattern)
{
    g_autofree char *result = reserve(host, vmid, text, mappings);

    if (!g_pattern_match_simple(pattern, result)) {
        g_assert_cmpstr(result, ==, pattern);
    }
}

static void
test_each_vm_gets_a_free_device(Host *host, gconstpointer data)
{
    assert_reserve(host, 9100, "hostpci0: mapping=nic\n", TWO_NICS, "0000:01:00.0");
    assert_reserve(host, 9101, "hostpci0: mapping=nic\n", TWO_NICS, "0000:02:00.0");
    assert_reserve(host, 9102, "hostpci0: mapping=nic\n", TWO_NICS,
                   "hostpci0: *in use by VM 9100; *in use by VM 9101");
    assert_reserve(host, 9102, "hostpci0: 01:00\n", "", "hostpci0: *in use by VM 9100");
    g_assert_true(guest_pci_release(host->root, 9100, NULL));
    assert_reserve(host, 9102, "hostpci0: mapping=nic\n", TWO_NICS, "0000:01:00.0");

    /* VM 9101 has started, and does not run any more. */
    guest_pci_confirm(host->root, 9101);
    assert_reserve(host, 9103, "hostpci0: mapping=nic\n", TWO_NICS, "0000:02:00.0");
}

static void
test_several_devices_of_one_vm(Host *host, gconstpointer data)
{
    assert_reserve(host, 9100, "hostpci0: mapping=nic\nhostpci1: 01:00.0\n", TWO_NICS,
                   "0000:02:00.0");
    assert_reserve(host, 9100,
                   "hostpci0: mapping=nic\nhostpci1: mapping=nic\nhostpci2: mapping=nic\n",
                   TWO_NICS, "hostpci2: *already assigned*");
    assert_reserve(host, 9100, "hostpci0: 03:00.0\nhostpci1: 03:00.1\n", "", "");
}

static void
test_mapping_is_checked(Host *host, gconstpointer data)
{
    static const char *const cases[][2] = {
        { "id=8086:9999", "*expects device 8086:9999*has 8086:1234*" },
        { "id=8086:1234,subsystem-id=15d9:0002", "*expects subsystem-id 15d9:0002*has 15d9:0001*" },
        { "id=8086:1234,iommugroup=7", "*expects iommugroup 7*has 1:*" },
        { "id=8086:1234,iommugroup=1,subsystem-id=15D9:0001", "0000:01:00.0" },
        { "id=dead:beef\n\tmap node=n1,path=0000:02:00.0,id=8086:1234", "0000:02:00.0" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text =
            g_strconcat("nic\n\tmap node=n1,path=0000:01:00.0,", cases[i][0], "\n", NULL);

        assert_reserve(host, 9100, "hostpci0: mapping=nic\n", text, cases[i][1]);
    }
}

static void
test_group(Host *host, gconstpointer data)
{
    assert_reserve(host, 9100, "hostpci0: 03:00.0\n", "", "");
    g_assert_true(guest_pci_bind(host->root, 9100, NULL));
    assert_file(host, "drivers/nouveau/unbind", "0000:03:00.0\n");
    assert_file(host, "drivers/snd_hda_intel/unbind", "0000:03:00.1\n");
    assert_file(host, "drivers/pcieport/unbind", "");
    assert_reserve(host, 9101, "hostpci0: 03:00.1\n", "", "*IOMMU group 3) is in use by VM 9100");
}

static void
test_group_with_a_device_of_the_host(Host *host, gconstpointer data)
{
    put(host, "sys/devices/0000:03:00.1/net/eno1", "flags", "0x1003\n");
    put_link(host, "sys/class/net", "eno1", "../../devices/0000:03:00.1/net/eno1");
    assert_reserve(host, 9100, "hostpci0: 03:00.0\n", "", "*'0000:03:00.1'*interface eno1*");
    assert_reserve(host, 9100, "hostpci0: 03:00\n", "", "");
    put(host, "sys/devices/0000:03:00.1/net/eno1", "flags", "0x1002\n");
    assert_reserve(host, 9100, "hostpci0: 03:00.0\n", "", "");
    put_link(host, "sys/class/block", "sda", "../../devices/0000:03:00.1/ata1/block/sda");
    assert_reserve(host, 9100, "hostpci0: 03:00.0\n", "", "*'0000:03:00.1'*disk sda*");
}

static void
test_return_after_failed_start(Host *host, gconstpointer data)
{
    assert_reserve(host, 9100, "hostpci0: 01:00.0\n", "", "");
    g_assert_true(guest_pci_bind(host->root, 9100, NULL));
    assert_file(host, "devices/0000:01:00.0/driver_override", "vfio-pci\n");
    assert_file(host, "drivers/vfio-pci/bind", "0000:01:00.0\n");
    set_driver(host, "0000:01:00.0", "vfio-pci");

    g_assert_true(guest_pci_release(host->root, 9100, NULL));
    assert_file(host, "drivers/vfio-pci/unbind", "0000:01:00.0\n");
    assert_file(host, "drivers/igb/bind", "0000:01:00.0\n");
    assert_file(host, "devices/0000:01:00.0/driver_override", "\n");
}

static void
test_drivers_that_stay(Host *host, gconstpointer data)
{
    assert_reserve(host, 9100, "hostpci0: 01:00.0,driver=keep\n", "", "");
    g_assert_true(guest_pci_bind(host->root, 9100, NULL));
    assert_file(host, "drivers/igb/unbind", "");

    assert_reserve(host, 9101, "hostpci0: 02:00.0\n", "", "");
    set_driver(host, "0000:02:00.0", "vfio-pci");
    guest_pci_confirm(host->root, 9101);
    g_assert_true(guest_pci_release(host->root, 9101, NULL));
    assert_file(host, "drivers/vfio-pci/unbind", "");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, func) g_test_add("/guest/pci/" name, Host, NULL, host_new, func, host_free)
    ADD("free-device", test_each_vm_gets_a_free_device);
    ADD("several-devices", test_several_devices_of_one_vm);
    ADD("mapping", test_mapping_is_checked);
    ADD("group", test_group);
    ADD("group-of-the-host", test_group_with_a_device_of_the_host);
    ADD("failed-start", test_return_after_failed_start);
    ADD("drivers-that-stay", test_drivers_that_stay);
    return g_test_run();
}
