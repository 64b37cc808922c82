#include <string.h>
#include "cfs/client/datacenter.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/fencing/fence_edit.h"
#include "validate/validate.h"

#define VM "nodes/a/qemu-server/100.conf"

/* Problems are "LINE" and i(nvalid), d(angling) or u(nknown). No message may have "s3cret". */
/* clang-format off */
static const struct {
    const char *path, *text, *problems;
} cases[] = {
    { VM, "#note\nname: web\nscsi0: local:100/vm-100-disk-0.raw,size=1G\nide2: none,media=cdrom\nlock: destroyed\n", "" },
    { VM, "cores: two\nmemroy: 1\nscsi0: nas:100/a.raw\nostype: linux\ncpu: custom-x\nusb0: mapping=stick\n", "1i 2u 3d 4i 5d 6d" },
    { VM, "cipassword s3cret\nhookscript: nas:snippets/a\n\n[one]\nscsi0: nas:100/a.raw\n", "1i 2d 5d" },
    { "nodes/a/qemu-server/web.conf", "", "0u" },
    { "nodes/a/config", "#note\nballooning-target: 200\n", "2i" },
    { "datacenter.cfg", "migration: network=10.0.0.1/24\nmigration_max_downtime: 2\n", "" },
    { "datacenter.cfg", "ha: grace=x,profile=y\nkeybaord: de\nhttp_proxy: u:s3cret@h\nmigration: network=1.2.3/99\n", "1i 1i 2u 3i 4i" },
    { "storage.cfg", "dir: aa\n\tpath /a\n\tshared maybe\n\tnodes a,b\n\tcolour red\n\ndir: bb\n\tshared 1\n", "3i 4d 5u 7i" },
    { "replication.cfg", "local: 100-0\n\ttarget b\n\tschedule often\n\trate fast\n\nlocal: 101-0\n\ttarget a\n", "2d 3i 4i 6d" },
    { "replication.cfg", "local: 100-0\n\ttarget a\n\nlocal: 100-1\n\ttarget a\n", "4i" },
    { "jobs.cfg", "vzdump: j\n\tschedule daily\n\tall 1\n\tenabled 1\n\tstorage local\n", "" },
    { "jobs.cfg", "vzdump: j\n\tschedule often\n\tvmid 100,101\n\tmode fast\n\tstorage nas\n\tenabled nein\n", "2i 3d 4i 5d 6i" },
    { "ha/resources.cfg", "vm: 100\n\tmax_restart x\n\tstate startd\n\tgroup g\n\nvm: 101\n", "2i 3i 4d 6d" },
    { "ha/rules.cfg", "node-affinity: r\n\tresources vm:100,vm:101\n\tnodes a:1,b\n\tstrict ja\n", "2d 3d 4i" },
    { "ha/groups.cfg", "group: g\n\tnodes a:high\n", "2i" },
    { "ha/fence.cfg", "device d fence_a\nconnect d node=b plug=1\nconnect d node=a plug = 4\ndevice e fence_a password s3cret\n", "2d 3i 4i" },
    { "user.cfg", "user:u@pve:1:0::::::\ngroup:g:u@pve::\nacl:1:/vms/700:@g,root@pam:PVEAuditor:\npool:p::100:local:\n", "" },
    { "user.cfg", "user:u@ad:1:0::::::\ngroup:g:x@pve::\nacl:nein:/:@h:Boss:\npool:p::101::\nusr:x\n", "1d 2d 3i 3d 3d 4d 5i" },
    { "domains.cfg", "ad: corp\n\tdomain x\n\tmode ssl\n\tclient-key s3cret\n", "1i 3i 4u" },
    { "notifications.cfg", "matcher: m\n\ttarget mail-to-root\n\ttarget pager\n\tmatch-severity bad\n", "3d 4i" },
    { "priv/notifications.cfg", "s3cret\n", "1i" },
    { "priv/tfa.cfg", "{s3cret", "0i" },
    { "mapping/usb.cfg", "stick\n\tmap node=a,id=12\n\tmap node=b,id=1234:5678\n", "2i 3d" },
    { "virtual-guest/cpu-models.conf", "cpu-model: m\n\tflags +aes\n\thidden maybe\n", "3i" },
    { "firewall/101.fw", "[RULES]\nIN ACCEPT\nGROUP none\n", "0d 3i" },
    { "sdn/vnets.cfg", "vnet: net1\n\tzone none\n", "2i" },
    { "corosync.conf", "totem {\nnonsense\n}\n", "2i" },
    { "notes.txt", "anything", "" },
};
/* clang-format on */

static void
test_files(gconstpointer line_end)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(ConfigTree) tree = config_tree_new();
        g_autoptr(GString) found = g_string_new(NULL), text = g_string_new(cases[i].text);

        g_string_replace(text, "\n", line_end, 0);
        config_tree_set(tree, VM, "");
        config_tree_set(tree, "ha/resources.cfg", "vm: 100\n");
        config_tree_set(tree, cases[i].path, text->str);
        g_autoptr(GPtrArray) problems = config_validate(tree, cases[i].path);
        for (guint k = 0; k < problems->len; k++) {
            const ConfigProblem *problem = problems->pdata[k];

            g_test_message("%s:%d: %s", cases[i].path, problem->line, problem->text);
            g_assert_null(strstr(problem->text, "s3cret"));
            g_string_append_printf(found, "%s%d%c", k > 0 ? " " : "", problem->line,
                                   "idu"[problem->kind]);
        }
        g_assert_cmpstr(found->str, ==, cases[i].problems);
    }
}

static void
test_options_in_force(void)
{
    /* clang-format off */
    static const struct {
        const char *text, *name, *in_force, *shown;
    } options[] = {
        { "HA = grace=5, tolerance=0", "ha", "grace=5", "{\"ha\":{\"grace\":5}}" },
        { "ha: grace=5\nha: profile=fats", "ha", NULL, "{}" },
        { "ha: grace=5  # short, for tests", "ha", "grace=5", "{\"ha\":{\"grace\":5}}" },
        { "webauthn: rp=Lab #2", "webauthn", "rp=Lab #2", "{\"webauthn\":{\"rp\":\"Lab #2\"}}" },
        { "ha: grace=5,grace=6", "ha", "grace=6", "{\"ha\":{\"grace\":6}}" },
        { "bwlimit: move=1, clone=2,default=3M", "bwlimit", "move=1,clone=2", "{\"bwlimit\":\"move=1,clone=2\"}" },
        { "migration: network=::1/64,x=1", "migration", "network=::1/64", "{\"migration\":{\"network\":\"::1/64\"}}" },
        { "migration: network=lan", "migration", "network=lan", "{\"migration\":{\"network\":\"lan\"}}" },
        { "migration_max_downtime: 2.5", "migration_max_downtime", "2.5", "{\"migration_max_downtime\":2.5}" },
        { "migration_max_downtime: 500ms", "migration_max_downtime", NULL, "{}" },
        { "max_workers: 8x", "max_workers", NULL, "{}" },
        { "user-tag-access: user-allow=lits", "user-tag-access", "user-allow=none", "{\"user-tag-access\":{\"user-allow\":\"none\"}}" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_autofree char *value = datacenter_value(options[i].text, options[i].name);
        g_autoptr(JsonObject) all = datacenter_parse(options[i].text);
        g_autofree char *shown = q_json_object_text(all, Q_JSON_COMPACT);

        g_assert_cmpstr(value, ==, options[i].in_force);
        g_assert_cmpstr(shown, ==, options[i].shown);
    }
}

static void
test_split_outlet(void)
{
    static const char *const options[] = { "plug = 4", "plug =4", "plug= 4", "plug 4",
                                           "plug",     "-n 4",    "port A4" };

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_autofree char *text = g_strdup_printf(
            "device d fence_a\nconnect d node=a plug=1\nconnect d node=b %s\n", options[i]);
        g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
        g_autoptr(GPtrArray) entries = ha_fence_entries(text);
        HaFenceEntry *entry = entries->pdata[0];
        g_autofree char *rewritten = ha_fence_replace(text, "d", entry);

        g_assert_nonnull(ha_fence_device(config, "a", 0));
        g_assert_null(ha_fence_device(config, "b", 0));
        g_assert_cmpuint(entry->connections->len, ==, 1);
        g_assert_cmpstr(rewritten, ==, text);
        ha_fence_entry_connect(entry, (const char *const[]){ "b=4", NULL });
        g_autofree char *corrected = ha_fence_replace(text, "d", entry);
        g_assert_cmpstr(corrected, ==, "device d fence_a\nconnect d node=b plug=4\n");
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_set_nonfatal_assertions();
    g_test_add_data_func("/validate/files", "\n", test_files);
    g_test_add_data_func("/validate/files-of-windows", " \r\n", test_files);
    g_test_add_func("/validate/options-in-force", test_options_in_force);
    g_test_add_func("/validate/split-outlet", test_split_outlet);
    return g_test_run();
}
