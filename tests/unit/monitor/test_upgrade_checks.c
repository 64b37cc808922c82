#include <string.h>
#include "monitor/upgrade_checks.h"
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
        const char *file, *text, *from_0_1, *from_0_2;
    } cases[] = {
        { VM, "#a #note\ncpu: host\nefidisk0: a:b,efitype=4m\nname: \xff\n", "encoding", "encoding" },
        { VM, "cpu: custom-a\nefidisk0: a:b\n", "efi", "efi" },
        { VM, "cores: 2 # note\nhostpci0: 01:00,x-vga=1\nscsi0: /dev/sdb\n", "comments gpu root-options", "" },
        { VM, "scsi0: a:1/vm-1-disk-0.qcow2,shared=1\nscsi1: a:1/vm-1-disk-0.qcow2,shared=1\n", "two-writers", "two-writers" },
        { VM, "scsi0: a:vm-1-disk-0\nscsi1: a:vm-1-disk-0,shared=1\n", "two-writers", "two-writers" },
        { VM, "scsi0: a:vm-1-disk-0,shared=1\nscsi1: a:vm-1-disk-0,shared=1\nscsi2: a:vm-1-disk-1\n", "", "" },
        { "pve/mapping/pci.cfg", "a\n\tmap id=1:2,iommugroup=3\n", "pci-mapping", "pci-mapping" },
        { "systemd/system/quorate-lrmd.service.d/a.conf", "[Service]\nLimitNOFILE=9\n", "drop-in", "drop-in" },
        { "pve/corosync.conf", "node {\nnodeid: 1\n}\n", "", "" },
        { "pve/corosync.conf", TWO_LINKS "totem {\nlink_mode: passive\n}\n", "link-mode", "link-mode" },
        { "pve/corosync.conf", TWO_LINKS "totem {\nlink_mode: active\n}\n", "", "" },
        { "pve/corosync.conf", TWO_LINKS "totem {\ninterface {\nlinknumber: 1\nknet_link_priority: 5\n}\n}\n", "", "" },
        { "pve/domains.cfg", "openid: a\n", "", "" },
        { "pve/sdn/.running-config", "{\"gateway\":\"10.0.0.1\"}", "forwarding", "forwarding" },
        { "vzdump.conf", "#script: a\n", "", "" },
        { "vzdump.conf", "script: /a\n", "backup-script", "backup-script" },
        { "pve/jobs.cfg", "vzdump: a\n\tenabled 0\n\trepeat-missed 1\n", "", "" },
        { "pve/jobs.cfg", "vzdump: a\n\tall 1\n\nvzdump: b\n\tenabled 0\n\trepeat-missed 1\n", "backup-missed backup-jobs", "backup-missed" },
        { "pve/storage.cfg", "nfs: a\n\niscsidirect: b\n", "shares iscsi", "shares iscsi" },
        { "pve/storage.cfg", "dir: a\n\ncifs: b\n", "shares mounts", "shares mounts" },
        { "pve/ha/rules.cfg", "node-affinity: a\n\tnodes b\n", "", "" },
        { "pve/ha/rules.cfg", "node-affinity: a\n\nresource-affinity: b\n", "affinity", "" },
        { "pve/user.cfg", "user:a@pve:1:0:::\npool:p::100::\n", "", "" },
        { "pve/user.cfg", "acl:1:/:a@pve:R:\nacl:1:/vms/1:a@pve:R:\n", "storage-rights", "" },
        { "pve/user.cfg", "acl:1:/vms/:a@pve:R:\ntoken:a@pve!t:0:1::\n", "responses acl storage-rights tokens", "responses" },
        { "pve/user.cfg", "pool:p::100:nas:\n", "acl", "" },
        { "default/pveproxy", "TLS_KEY_FILE=\"/etc/pve/local/a.key\"\n", "", "" },
        { "default/pveproxy", "TLS_KEY_FILE=\"/etc/pve/a.key\"\n", "tls-key", "" },
        { "pve/replication.cfg", "local: 100-0\n", "verify notifications", "verify" },
        { "pve/firewall/cluster.fw", "[OPTIONS]\nenable: 0\n", "", "" },
        { "pve/firewall/cluster.fw", "[OPTIONS]\nenable: 1\n", "firewall", "" },
        { "pve/sdn/.running-config", "{\"zones\":{\"ids\":{\"a\":{\"type\":\"simple\"}}}}", "sdn", "" },
        { "pve/ha/fence.cfg", "device a fence_ipmilan password=b\n", "fence-passwords", "" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_finds(cases[i].file, cases[i].text, UPGRADE_FROM_0_1, cases[i].from_0_1);
        assert_finds(cases[i].file, cases[i].text, UPGRADE_FROM_0_2, cases[i].from_0_2);
    }
    assert_finds(VM, "cpu: custom-a\nefidisk0: a:b\n", UPGRADE_FROM_0_3, "efi");
    assert_finds("pve/datacenter.cfg", "migration: secure\n", UPGRADE_FROM_0_3, "");
    assert_finds("pve/datacenter.cfg", "migration: type=insecure\npve-compat: 1\n",
                 UPGRADE_FROM_0_3, "pve-compat insecure");
    assert_finds("pve/datacenter.cfg", "migration_unsecure: 1\n", UPGRADE_FROM_0_3, "insecure");
    assert_finds("pve/datacenter.cfg", "migration-unsecure: Yes # fast\n", UPGRADE_FROM_0_3,
                 "insecure");
    assert_finds("pve/datacenter.cfg", "migration_unsecure: 1\nmigration: secure\n",
                 UPGRADE_FROM_0_3, "");
    assert_finds("pve/datacenter.cfg", "replication: insecure\npve_compat: ON\n", UPGRADE_FROM_0_3,
                 "pve-compat insecure");
    assert_finds("pve/datacenter.cfg", "pve-compat: 1\n", UPGRADE_FROM_0_5, "pve-compat");
    assert_finds("pve/datacenter.cfg", "ha: shutdown_policy=freeze\n", UPGRADE_FROM_0_5, "");
    assert_finds("pve/datacenter.cfg", "ha: tolerance=9\n", UPGRADE_FROM_0_5, "kept-settings");
    assert_finds("pve/ha/resources.cfg", "vm: 100\n\tmax-loss 0\n", UPGRADE_FROM_0_5,
                 "kept-settings");
    assert_finds("pve/user.cfg", "token:a@pve!b:0:1::\n", UPGRADE_FROM_0_5, "responses");
    assert_finds("pve/storage.cfg", "iscsi: a\n", UPGRADE_FROM_0_5, "open-iscsi");
    assert_finds("pve/jobs.cfg", "vzdump: a\n\tenabled no\n\trepeat-missed yes\n", UPGRADE_FROM_0_1,
                 "");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/monitor/upgrade-checks/files", test_files);
    return g_test_run();
}
