#include "host/grub.h"
#include "host/kernel.h"
#include "host/zfs_module.h"
#include "sys/process.h"

#define OLD "6.12.74+deb13-amd64"
#define NEW "6.12.74+deb13+1-amd64"

/* In the shape of grub-mkconfig's output. */
#define MENU(DEFAULT)                                                                              \
    "if [ \"${next_entry}\" ] ; then\n  set default=\"${next_entry}\"\nelse\n"                     \
    "  set default=\"" DEFAULT "\"\nfi\nfunction load_video {\n  insmod all_video\n}\n"            \
    "menuentry 'Debian' --class os $menuentry_id_option 'simple' {\n"                              \
    "\tlinux\t/boot/vmlinuz-" NEW " root=/dev/sda1 ro\n}\n"                                        \
    "submenu 'Advanced options' $menuentry_id_option 'advanced' {\n"                               \
    "\tmenuentry 'Debian, new' $menuentry_id_option 'new' {\n\t\tlinux /vmlinuz-" NEW "\n\t}\n"    \
    "\tmenuentry 'Debian, old' $menuentry_id_option 'old' {\n\t\tlinux /vmlinuz-" OLD " ro\n\t}\n" \
    "}\nmenuentry 'Firmware' --id firmware {\n\tfwsetup\n}\n"

static void
test_grub(void)
{
    static const struct {
        const char *config, *environment, *expected;
    } cases[] = {
        { "", "", NULL },
        { "submenu 'never closed {\n}\n}\n", "", NULL },
        { MENU("0"), "saved_entry=1>1\nnext_entry=\n", NEW },
        { MENU("1>1"), "", OLD },
        { MENU("1 > 1"), "", OLD },
        { MENU("1"), "", NEW },
        { MENU("2"), "", NULL },
        { MENU("9"), "", NEW },
        { MENU("old"), "", NEW }, /* not in the top menu */
        { MENU("advanced>old"), "", OLD },
        { MENU("Advanced options>Debian, old"), "", OLD },
        { MENU("${saved_entry}"), "", NEW },
        { MENU("${saved_entry}"), "# GRUB\nsaved_entry=advanced>old\n####", OLD },
        { MENU("0"), "next_entry=1>1\n", OLD },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *kernel = grub_default_kernel(cases[i].config, cases[i].environment);

        g_test_message("case %zu", i);
        g_assert_cmpstr(kernel, ==, cases[i].expected);
    }
}

static void
test_order(void)
{
    static const char *const pairs[][2] = {
        { NEW, OLD },
        { "6.12.74+deb13+1-cloud-amd64", "6.12.74+deb13-cloud-amd64" },
        { "6.12.90+deb12.1-amd64", "6.12.90+deb12-amd64" },
        { "6.12.100+deb13-amd64", NEW },
        { "6.1.0-10-amd64", "6.1.0-9-amd64" },
        { "6.12.43+deb12-amd64", "6.1.0-50-amd64" },
        { "6.13-amd64", "6.13-rc7-amd64" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        g_test_message("%s", pairs[i][0]);
        g_assert_true(kernel_is_newer(pairs[i][0], pairs[i][1]));
        g_assert_false(kernel_is_newer(pairs[i][1], pairs[i][0]));
    }
    g_assert_false(kernel_is_newer("6.1.0-9-cloud-amd64", "6.1.0-9-amd64"));
    g_assert_cmpstr(kernel_flavour("6.1.0-9-cloud-amd64"), ==, "cloud-amd64");
    g_assert_cmpstr(kernel_flavour("6.12.1"), ==, "");
}

static void
change(const char *root, const char *script)
{
    g_autofree char *all = g_strconcat(
        "cd \"$0\"; old=" OLD " new=" NEW "\n"
        "put() { mkdir -p \"$(dirname \"$1\")\"; printf \"${2:-x}\" >> \"$1\"; }\n"
        "package() { put var/lib/dpkg/status \"Package: $1\\nStatus: install ok installed\\n"
        "Version: 1\\nArchitecture: all\\nMaintainer: x\\nDescription: x\\n\\n\"; }\n"
        "build() { put lib/modules/$1/updates/zfs.ko.xz; put lib/modules/$1/updates/spl.ko.xz\n"
        "  put lib/modules/$1/modules.dep 'a.ko: updates/zfs.ko.xz\\nupdates/zfs.ko.xz: "
        "updates/spl.ko.xz\\n'; }\n",
        script, NULL);

    g_assert_true(
        q_run_ok((const char *const[]){ "sh", "-ec", all, root, NULL }, NULL, NULL, NULL));
}

/* @pattern matches the fault, or else the warning. */
static void
check(const char *root, const char *script, const char *pattern)
{
    change(root, script);
    g_auto(ZfsBoot) boot = zfs_boot_read(root, OLD);
    g_autofree char *fault = zfs_boot_fault(&boot), *warning = zfs_boot_warning(&boot);
    const char *text = fault != NULL ? fault : warning != NULL ? warning : "";

    if (!g_pattern_match_simple(pattern, text)) {
        g_test_fail_printf("after '%s': expected '%s', got '%s'", script, pattern, text);
    }
}

static void
test_next_boot(void)
{
    g_autofree char *root = g_dir_make_tmp("kernel-XXXXXX", NULL);

    g_assert_false(zfs_module_is_installed(root, OLD));
    check(root, "put boot/vmlinuz-$old; package linux-image-amd64; build $old", "");
    g_assert_true(zfs_module_is_installed(root, OLD));
    check(root, "put usr/src/zfs-2/dkms.conf; put lib/modules/$old/build/Makefile",
          "linux-headers-amd64 is not installed*");
    check(root, "package linux-headers-amd64; put boot/vmlinuz-$new.dpkg-new", "");
    check(root, "put boot/vmlinuz-$new", "kernel " NEW ", which boots next, has no ZFS module");
    check(root, "put boot/grub/grub.cfg \"menuentry x {\\nlinux /vmlinuz-$old\\n}\\n\"", "");
    check(root, "rm boot/vmlinuz-$old", "kernel " NEW "*");
    check(root, "build $new", "linux-headers-" NEW " is not installed*");
    check(root, "put lib/modules/$new/build/Makefile", "");
    check(root, ": > lib/modules/$new/updates/spl.ko.xz", "*has no ZFS module");
    check(root, "echo updates/zfs.ko.xz: > lib/modules/$new/modules.dep", "*has no ZFS module");
    g_assert_false(zfs_module_has_pools(root));
    change(root, "put proc/spl/kstat/zfs/arcstats; put proc/spl/kstat/zfs/tank/state");
    g_assert_true(zfs_module_has_pools(root));
    change(root, "rm -r \"$0\"");
}

static void
test_send_fault(void)
{
    static const struct {
        const char *version;
        bool has_fault;
    } cases[] = {
        { "", false },        { "2.1.11-1+deb12u1", true }, { "2.2.7-1~bpo12+1", true },
        { "2.2.8-1", false }, { "2.2.10-1", false },        { "2.3.1-1", true },
        { "2.3.2-1", true },  { "2.3.2-2", false },         { "2.3.10-1", false },
        { "2.4.0-1", false },
    };
    const char *script =
        "mkdir -p \"$0/sys/module/zfs\"; echo \"$1\" > \"$0/sys/module/zfs/version\"";
    g_autofree char *root = g_dir_make_tmp("zfs-XXXXXX", NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const char *const argv[] = { "sh", "-ec", script, root, cases[i].version, NULL };

        g_assert_true(q_run_ok(argv, NULL, NULL, NULL));
        g_autofree char *found = zfs_module_send_fault(root);
        g_assert_cmpstr(found, ==, cases[i].has_fault ? cases[i].version : NULL);
    }
    g_assert_true(q_run_ok((const char *[]){ "rm", "-r", root, NULL }, NULL, NULL, NULL));
}

int
main(int argc, char **argv)
{
    g_autofree char *dpkg = g_find_program_in_path("dpkg");

    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/host/grub", test_grub);
    g_test_add_func("/host/send-fault", test_send_fault);
    if (dpkg != NULL) {
        g_test_add_func("/host/order", test_order);
        g_test_add_func("/host/next-boot", test_next_boot);
    }
    return g_test_run();
}
