#include <string.h>
#include "guest/core/cpu_model.h"
#include "guest/core/efi_vars.h"
#include "guest/core/no_effect.h"
#include "guest/core/ovf.h"

/* What VMs from Proxmox VE and other hypervisors bring along. */

static void
test_cpu_models(void)
{
    const char *vendor = NULL;
    g_autofree char *old =
        guest_cpu_parse_help("Available CPUs:\nx86 486   (alias)\nx86 EPYC-v2  AMD\n\n"
                             "Recognized CPUID flags:\n  3dnow abm\n");
    g_autofree char *recent =
        guest_cpu_parse_help("Available CPUs:\n  486   (alias)\n  YongFeng\n\n  abm\n");

    g_assert_cmpstr(old, ==, "486 EPYC-v2");
    g_assert_cmpstr(recent, ==, "486 YongFeng");
    g_assert_true(guest_cpu_family("EPYC-Rome-v5", &vendor));
    g_assert_cmpstr(vendor, ==, "AuthenticAMD");
    g_assert_true(guest_cpu_family("Skylake-Client-noTSX-IBRS", &vendor));
    g_assert_cmpstr(vendor, ==, "GenuineIntel");
    g_assert_false(guest_cpu_family("Nehalem,+vmx", NULL));
    g_assert_cmpstr(guest_cpu_qemu_name("Icelake-Client-noTSX"), ==, "Icelake-Server-noTSX");
}

static void
test_no_effect(void)
{
    static const char *const cases[][2] = {
        { "autostart: 0\nnuma: 0\ntags:  \n", "" },
        { "autostart: 1\n", "autostart: has no effect: use onboot, or HA to restart the VM" },
        { "audio0: device=AC97,driver=none\n", "" },
        { "usb0: spice\n", "usb0: has no effect: SPICE is not supported" },
        { "scsi0: a:b,iothread=1\nscsihw: virtio-scsi-single\n", "" },
        { "scsi0: a:b,iothread=0\n", "" },
        { "scsi0: a:b,iothread=1\n",
          "scsi0: iothread has no effect: it needs scsihw=virtio-scsi-single" },
        { "net0: e1000,bridge=vmbr0,mtu=9000\n",
          "net0: mtu has no effect: only a VirtIO NIC has this option" },
        { "ciuser: ada\nide2: a:vm-100-cloudinit,media=cdrom\n", "" },
        { "numa0: cpus=0\n", "numa0: has no effect: it needs numa=1" },
        { "hostpci0: 01:00,mdev=x\n",
          "hostpci0: mdev prevents the start: mediated devices are not supported" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestConfig) config = guest_config_parse(cases[i][0]);
        g_autoptr(GPtrArray) messages = guest_no_effect(guest_config_main(config));

        g_ptr_array_add(messages, NULL);
        g_autofree char *all = g_strjoinv("|", (char **)messages->pdata);
        g_assert_cmpstr(all, ==, cases[i][1]);
        g_assert_cmpuint(guest_config_warnings(config)->len, ==, 0);
    }
}

static GString *
read_manifest(void)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/ovf/appliance.ovf", NULL);
    g_autofree char *text = NULL;

    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    return g_string_new(text);
}

static void
test_ovf(void)
{
    g_autoptr(GString) text = read_manifest();
    g_autoptr(OvfMachine) machine = ovf_parse(text->str, NULL);
    const OvfDisk *system = machine->disks->pdata[0], *data = machine->disks->pdata[1];

    g_assert_cmpstr(machine->name, ==, "Shop-v1.2-test");
    g_assert_cmpint(machine->cores, ==, 2);
    g_assert_cmpint(machine->memory_mib, ==, 1024);
    g_assert_cmpstr(machine->ostype, ==, "l26");
    g_assert_true(machine->uefi);
    g_assert_cmpstr(system->key, ==, "scsi0");
    g_assert_cmpstr(system->file, ==, "disk 1.vmdk");
    g_assert_cmpstr(data->key, ==, "sata1");
    g_assert_cmpstr(machine->nics->pdata[0], ==, "vmxnet3");
}

static void
test_ovf_refused(void)
{
    static const char *const changes[][2] = {
        { "disk2.vmdk", "/disk2.vmdk" },
        { "disk2.vmdk", "a/../../disk2.vmdk" },
        { "disk2.vmdk", "a,cache=unsafe" },
        { "/disk/data", "/disk/other" },
        { "</Envelope>", "" },
        { "</Envelope>", "<VirtualSystem/></Envelope>" },
        { "\"file2\" ovf:h", "\"file2\" ovf:compression=\"gzip\" ovf:h" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(changes); i++) {
        g_autoptr(GString) text = read_manifest();

        g_assert_cmpuint(g_string_replace(text, changes[i][0], changes[i][1], 0), ==, 1);
        g_assert_null(ovf_parse(text->str, NULL));
    }
}

static GByteArray *
read_vars(const char *kind)
{
    g_autofree char *path = g_strdup_printf("/usr/share/OVMF/OVMF_VARS_4M%s.fd", kind);
    char *data = NULL;
    gsize length = 0;

    return g_file_get_contents(path, &data, &length, NULL)
               ? g_byte_array_new_take((guint8 *)data, length)
               : NULL;
}

/* On Debian's own stores: the one with test keys gets Microsoft's certificates. */
static void
test_efi_vars(void)
{
    g_autoptr(GByteArray) template = read_vars(".ms");
    g_autoptr(GByteArray) store = read_vars(".snakeoil");
    g_autoptr(GByteArray) blank = read_vars("");

    if (template == NULL || store == NULL || blank == NULL) {
        g_test_skip("the package ovmf is not installed");
        return;
    }
    g_assert_false(efi_vars_mention(store, "db", "Microsoft"));
    g_assert_true(efi_vars_mention(store, "db", "SnakeOil"));
    g_assert_cmpint(efi_vars_enroll(store, template, NULL), >=, 3);
    g_assert_true(efi_vars_mention(store, "db", "Microsoft Corporation UEFI CA 2011"));
    g_assert_true(efi_vars_mention(store, "KEK", "Microsoft Corporation KEK CA 2011"));
    g_assert_true(efi_vars_mention(store, "db", "SnakeOil"));
    g_assert_cmpint(efi_vars_enroll(store, template, NULL), ==, 0);
    g_assert_cmpint(efi_vars_enroll(blank, template, NULL), ==, -1);
    g_byte_array_set_size(store, 200);
    g_assert_cmpint(efi_vars_enroll(store, template, NULL), ==, -1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/compat/cpu-models", test_cpu_models);
    g_test_add_func("/compat/no-effect", test_no_effect);
    g_test_add_func("/compat/ovf", test_ovf);
    g_test_add_func("/compat/ovf-refused", test_ovf_refused);
    g_test_add_func("/compat/efi-vars", test_efi_vars);
    return g_test_run();
}
