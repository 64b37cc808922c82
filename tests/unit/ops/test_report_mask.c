#include <string.h>
#include "backup/config_archive.h"
#include "ops/report/mask.h"

/* In all cases, "hush" must go and "kept" must stay. */

static void
assert_masked(const char *text, const char *masked)
{
    g_autofree char *escaped = g_strescape(text, NULL);

    g_test_message("%s", escaped);
    g_assert_nonnull(masked);
    g_assert_null(strstr(masked, "hush"));
    g_assert_nonnull(strstr(masked, "kept"));
    g_assert_true(g_utf8_validate(masked, -1, NULL));
}

static GBytes *
bytes_of(const char *text)
{
    return g_bytes_new_static(text, strlen(text));
}

#define VM "nodes/n1/qemu-server/100.conf"

static void
test_config(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { VM, "#hush\nname: kept\ncipassword: hush\n[snap]\n#hush\ndescription: hush\ncipassword: hush" },
        { VM, "args: -fw_cfg name=opt/x,string=hush\r\nname: kept\r\n" },
        { VM, "smbios1: serial=hush,uuid=kept\n" },
        { "user.cfg", "user:kept@pve:1:0:::a@b.c:hush:hush:\ntoken:a@pve!t:0:1:hush:\ngroup:g::hush:\npool:p:hush:::\n" },
        { "datacenter.cfg", "http_proxy: http://me:a/hush@x@kept:3128\n" },
        { "storage.cfg", "restic: kept\n\trepository rest:https://me:hush@host/\n\toptions vers=3,pass=hush\n\tcomment hush\n" },
        { "domains.cfg", "openid: kept\n\tclient-key hush\n" },
        { "status.cfg", "influxdb: kept\n\ttoken hush\n" },
        { "notifications.cfg", "webhook: kept\n\turl https://host/hush\n\theader name=a,value=hush\n\tbody hush\n" },
        { "ha/fence.cfg", "device a fence_ipmilan ip=kept password='a hush' -p hush\n# device b x passwd=hush\n" },
        { "ha/fence.cfg", "device a fence_ipmilan ip=kept hexadecimal_kg=hush\n" },
        { "ceph.conf", "[kept]\n\trgw keystone admin password = hush\n" },
        { "ha/fence-old.cfg", "device a fence_ipmilan ip=kept -p hush\n" },
        { "ha/resources.cfg", "vm: 100\n\tprobe http://kept/health?auth=hush\n" },
        { "firewall/100.fw", "IN ACCEPT -source kept # hush\n" },
        { "corosync.conf", "totem {\n  token: kept\n  key: hush\n}\n" },
    };
    /* clang-format on */
    g_autoptr(ReportMask) mask = report_mask_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GBytes) content = bytes_of(cases[i][1]);
        g_autofree char *masked = report_mask_config(mask, cases[i][0], content);

        assert_masked(cases[i][1], masked);
    }
}

static void
test_left_out(void)
{
    static const char *const paths[] = {
        "priv/shadow.cfg",
        "priv/x.fw",
        "priv/rolling-update.json",
        "pve-www.key",
        "notes.txt",
        "passwords",
        "own.cfg",
        "storage.cfg.bak",
        "hook.sh",
        "nodes/n1/priv/a",
        "nodes/n1/pve-ssl.key",
        "sdn/.running-config",
    };
    g_autoptr(ReportMask) mask = report_mask_new(NULL);
    g_autoptr(GBytes) content = bytes_of("hush");

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        g_test_message("%s", paths[i]);
        g_assert_null(report_mask_config(mask, paths[i], content));
    }
}

#define HEX "0123456789abcdef"

static void
test_logs(void)
{
    static const char *const cases[] = {
        "-----BEGIN EC PRIVATE KEY-----\nhush\n-----END EC PRIVATE KEY-----\nkept",
        "kept\n-----BEGIN PRIVATE KEY-----\nhush",
        "kept \xff PVE:root@pam:6B05AB47::hush",
        "Authorization: Bearer hush\nkept",
        "kept ci@pve!build=hush",
        "kept --join 192.0.2.1#" HEX HEX HEX HEX "#hush",
        "kept $5$salt$hushhushhushhush",
        "mount -o username=kept,password=hush",
        "{ \"secret\" : \"a hush\", \"id\" : \"kept\" }",
        "tool --password 'a hush' kept",
        "POST /x by kept: args=\"-a \\\" hush\" comment=\"a hush\" header=[\"a\",\"hush\"]",
        "Token has not been received in 750 ms: token: kept",
        "UPID:pve:0000004E:005D36F6:6B38B619:startall::kept@pve:",
    };
    g_autoptr(ReportMask) mask = report_mask_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *masked = report_mask_log(mask, cases[i]);

        assert_masked(cases[i], masked);
    }
}

static void
test_host_files(void)
{
    static const char text[] = "iface kept inet dhcp\n  wpa-psk a hush\n  up curl -u me:hush host\n"
                               "PrivateKey = hush\nneighbor x password hush\n# hush\n"
                               "//nas/a /mnt cifs user=me,pass=hush 0 0\n";
    g_autoptr(ReportMask) mask = report_mask_new(NULL);
    g_autofree char *masked = report_mask_host_file(mask, text);

    assert_masked(text, masked);

    static const char hooks[] = "post-up /sbin/ip link set kept up\n\tup mysql -phush\n"
                                "pre-down ip a && curl https://host/hush\n";
    g_autofree char *masked_hooks = report_mask_host_file(mask, hooks);
    assert_masked(hooks, masked_hooks);
}

static void
test_learned(void)
{
    static const char *const files[][2] = {
        { "priv/storage/a.pw", "password=one hush\n" },
        { "priv/realm/b.pw", "two-hush\n" },
        { "priv/realm/weak.pw", "password\n" }, /* must not hide the name before another secret */
        { "priv/realm/short.pw", "kept\n" },
        { "priv/token.cfg", "a@pve!t three-hush\n" },
        { "priv/notifications.cfg", "webhook: w\n\tsecret name=a,value=Zm91ci1odXNo\n" },
        { "ha/fence.cfg", "device a fence_ipmilan password='five hush'\n" },
        { "datacenter.cfg", "http_proxy: http://me:six-hush@host\n" },
        { VM, "args: -object 'secret,data=seven hush' -name kept\n" },
    };
    static const char text[] =
        "kept one hush, two-hush three-hush four-hush five hush six-hush password=hush "
        "-object secret,data=seven hush: Invalid parameter";
    g_autoptr(GHashTable) tree = config_archive_new();

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_hash_table_insert(tree, g_strdup(files[i][0]), bytes_of(files[i][1]));
    }
    g_autoptr(ReportMask) mask = report_mask_new(tree);
    g_autofree char *masked = report_mask_log(mask, text);
    assert_masked(text, masked);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/report-mask/config", test_config);
    g_test_add_func("/report-mask/left-out", test_left_out);
    g_test_add_func("/report-mask/logs", test_logs);
    g_test_add_func("/report-mask/host-files", test_host_files);
    g_test_add_func("/report-mask/learned", test_learned);
    return g_test_run();
}
