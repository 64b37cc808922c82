#include <string.h>
#include "monitor/checks/cluster/upgrade_checks.h"
#include "sys/file.h"
#include "sys/process.h"

#define VM "pve/nodes/a/qemu-server/100.conf"
#define TWO_LINKS "nodelist {\nnode {\nname: a\nring0_addr: 10.0.0.1\nring1_addr: 10.0.1.1\n}\n}\n"

static void
add_id(const char *id, const char *text, const char *remedy, gpointer ids)
{
    g_assert_nonnull(strstr(text, g_str_equal(id, "two-writers") ? " of VM 100 " : ": /etc/"));
    g_string_append_printf(ids, "%s%s", ((GString *)ids)->len > 0 ? " " : "", id);
}

static void
assert_finds(const char *file, const char *text, UpgradeFrom from, const char *expected)
{
    g_autofree char *root = g_dir_make_tmp("upgrade-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(root, "etc", file, NULL);
    g_autofree char *directory = g_path_get_dirname(path);
    g_autoptr(GString) ids = g_string_new(NULL);
    const char *const remove[] = { "rm", "-r", root, NULL };

    g_test_message("%s, expecting '%s'", file, expected);
    g_assert_true(q_file_make_dir(directory, 0700, NULL));
    g_assert_true(g_file_set_contents(path, text, -1, NULL));
    upgrade_checks_run(root, from, add_id, ids);
    g_assert_true(q_run_ok(remove, NULL, NULL, NULL));
    g_assert_cmpstr(ids->str, ==, expected);
}

static void
test_files(void)
{
    /* clang-format off */
    static const struct {
        const char *file, *text, *expected;
    } cases[] = {
        { VM, "#a #note\ncpu: host\nefidisk0: a:b,efitype=4m\nname: \xff\n", "encoding" },
        { VM, "cpu: custom-a\nefidisk0: a:b\n", "efi" },
        { VM, "scsi0: a:1/vm-1-disk-0.qcow2,shared=1\nscsi1: a:1/vm-1-disk-0.qcow2,shared=1\n", "two-writers" },
        { VM, "scsi0: a:vm-1-disk-0\nscsi1: a:vm-1-disk-0,shared=1\n", "two-writers" },
        { VM, "scsi0: a:vm-1-disk-0,shared=1\nscsi1: a:vm-1-disk-0,shared=1\nscsi2: a:vm-1-disk-1\n", "" },
        { "pve/corosync.conf", "node {\nnodeid: 1\n}\n", "" },
        { "pve/corosync.conf", TWO_LINKS "totem {\nlink_mode: passive\n}\n", "link-mode" },
        { "pve/sdn/.running-config", "{\"gateway\":\"10.0.0.1\"}", "forwarding" },
        { "pve/storage.cfg", "nfs: a\n\niscsidirect: b\n", "shares" },
        { "pve/storage.cfg", "dir: a\n\ncifs: b\n", "shares" },
        { "pve/user.cfg", "acl:1:/vms/:a@pve:R:\ntoken:a@pve!t:0:1::\n", "responses" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_finds(cases[i].file, cases[i].text, UPGRADE_FROM_0_5, cases[i].expected);
    }
    assert_finds(VM, "cpu: custom-a\nefidisk0: a:b\n", UPGRADE_FROM_0_4, "efi");
    assert_finds("pve/datacenter.cfg", "pve-compat: 1\n", UPGRADE_FROM_0_5, "pve-compat");
    assert_finds("pve/datacenter.cfg", "ha: shutdown_policy=freeze\n", UPGRADE_FROM_0_5, "");
    assert_finds("pve/datacenter.cfg", "ha: tolerance=9\n", UPGRADE_FROM_0_5, "kept-settings");
    assert_finds("pve/ha/resources.cfg", "vm: 100\n\tmax-loss 0\n", UPGRADE_FROM_0_5,
                 "kept-settings");
    assert_finds("pve/user.cfg", "token:a@pve!b:0:1::\n", UPGRADE_FROM_0_5, "responses");
    assert_finds("pve/storage.cfg", "iscsi: a\n", UPGRADE_FROM_0_5, "open-iscsi");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/monitor/upgrade-checks/files", test_files);
    return g_test_run();
}
