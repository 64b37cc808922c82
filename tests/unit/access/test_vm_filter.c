#include "access/core/vm_filter.h"
#include "base/error.h"

static const char users_text[] =
    "user:all@pve:1:0::::::\nuser:eve@pve:1:0::::::\nuser:bob@pve:1:0::::::\n"
    "user:kim@pve:1:0::::::\nuser:sys@pve:1:0::::::\ntoken:eve@pve!ci:0:0::\ntoken:all@pve!ci:0:1::"
    "\n"
    "group:ops:kim@pve::\npool:lab::100::\nrole:Sys:Sys.Audit:\n"
    "acl:1:/:all@pve,eve@pve,bob@pve,kim@pve:PVEAuditor:\nacl:1:/:sys@pve:Sys:\n"
    "acl:1:/vms/100:eve@pve:NoAccess:\nacl:1:/vms/101:bob@pve:Sys:\n"
    "acl:1:/pool/lab:@ops:NoAccess:\nacl:1:/vms/101:all@pve:PVEVMAdmin:\n"
    "acl:1:/storage/nas:all@pve:NoAccess:\n";

static void
test_permissions(void)
{
    static const struct {
        const char *subject;
        bool hides_100, hides_101, has_no_access;
    } cases[] = {
        { "eve@pve", true, false, true }, { "eve@pve!ci", true, false, true },
        { "kim@pve", true, false, true }, { "bob@pve", false, true, false },
        { "sys@pve", true, true, false }, { "all@pve!ci", true, true, false },
    };
    g_autoptr(UserCfg) users = user_cfg_parse(users_text);

    g_assert_null(vm_filter_new(users, ACCESS_ROOT));
    g_assert_null(vm_filter_new(users, "all@pve"));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].subject);
        g_autoptr(VmFilter) filter = vm_filter_new(users, cases[i].subject);

        g_assert_true(vm_filter_hides(filter, 100) == cases[i].hides_100);
        g_assert_true(vm_filter_hides(filter, 101) == cases[i].hides_101);
        vm_filter_relax(filter);
        g_assert_true(vm_filter_hides(filter, 100) == cases[i].has_no_access);
    }
}

static void
test_text(void)
{
    /* clang-format off */
    static const char *const mentions[] = {
        "VM 100: paused", "vm:100", "VMs 101, 102 and 100 stop", "vm:101, vm:100", "id=\"qemu/100\"", "tank:vm-100-disk-0",
        "pve-vm--100--disk--0", "backup/vzdump-qemu-100-2026", "tap100i0-IN", "firewall/100.fw", "Job: '100-0' failed",
        "qm disk rescan 100", "--vmid 100", "vmid=[\"101\",\"100\"]", "UPID:n:1:2:3:qmstart:100:root@pam:",
        "UPID:n:1:2:3:hamigrate:vm_100:root@pam:", "UPID:n:1:2:3:imgdel:100@tank:root@pam:",
    };
    static const char *const others[] = {
        "100", "100% of 100 GiB", "VM 1000", "VM 101 has 100 MiB", "per VM 100 MiB", "10.0.0.100", "tag=100", "vm100", "web-100",
        "vm-100-pool", "kvm:100", "100-1", "qm set 101 --cpuunits 100", "UPID:n:100:100:100:qmstart:101:root@pam:",
    };
    /* clang-format on */
    g_autoptr(UserCfg) users = user_cfg_parse(users_text);
    g_autoptr(VmFilter) filter = vm_filter_new(users, "eve@pve");

    for (size_t i = 0; i < G_N_ELEMENTS(mentions); i++) {
        g_test_message("%s", mentions[i]);
        g_assert_cmpuint(vm_filter_find(filter, "", mentions[i]), ==, 100);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(others); i++) {
        g_test_message("%s", others[i]);
        g_assert_cmpuint(vm_filter_find(filter, "", others[i]), ==, 0);
    }
}

static void
test_json(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "{'vmid':100,'name':'a'}", nullptr },
        { "[{'vmid':100},{'vmid':101,'maxmem':100}]", "[{'maxmem':100,'vmid':101}]" },
        { "[{'id':'100-0'},{'sid':'vm:100'},{'vmid':'100'},{'id':100}]", "[{'id':100}]" },
        { "{'vmid':'100,101','exclude':'100'}", "{'vmid':'101'}" },
        { "{'vms':[100,101,'100','vm:100'],'guests':100}", "{'guests':100,'vms':[101]}" },
        { "{'guests':{'100':1,'101':1},'vm:100':{},'100':1}", "{'100':1,'guests':{'101':1}}" },
        { "{'why':'vm:100 is there','command':'qm stop 100'}", "{'why':'" VM_FILTER_WITHHELD "'}" },
        { "{'name':'vm-100-disk','comment':'like VM 100'}", "{'comment':'like VM 100','name':'vm-100-disk'}" },
        { "[{'text':'Idle VMs: 100, 101','vmids':[100,101]},{'text':'Idle VMs: 101 and 2 more'}]",
          "[{'text':'" VM_FILTER_WITHHELD "','vmids':[101]},{'text':'Idle VMs: 101 and 2 more'}]" },
        { "{'faults':3,'warnings':1,'findings':[{'severity':'fault','more':1},{'severity':'fault','vmid':100}]}",
          "{'faults':2,'findings':[{'more':1,'severity':'fault'}],'warnings':0}" },
        { "[{'last-run':1,'pending':2},{'services':1,'services_after':2},{'pending':2}]", "[{'last-run':1},{},{'pending':2}]" },
        { "{'upid':'UPID:n:1:2:3:qmstart:101:eve@pve:','status':'VM 100 has it'}",
          "{'status':'" VM_FILTER_WITHHELD "','upid':'UPID:n:1:2:3:qmstart:101:eve@pve:'}" },
        { "['1\\nqemu/100 1\\nqemu/101 1']", "['1\\nqemu/101 1']" },
        { "[{'upid':'UPID:n:1:2:3:qmstop:100:eve@pve!ci:'},{'upid':'UPID:n:1:2:3:qmstop:100:bob@pve:'}]",
          "[{'upid':'UPID:n:1:2:3:qmstop:100:eve@pve!ci:'}]" },
    };
    /* clang-format on */
    g_autoptr(UserCfg) users = user_cfg_parse(users_text);
    g_autoptr(VmFilter) filter = vm_filter_new(users, "eve@pve");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *json = g_strdelimit(g_strdup(cases[i][0]), "'", '"');
        g_autoptr(JsonNode) all = q_json_parse(json, -1, nullptr);
        g_autoptr(JsonNode) rest = vm_filter_json(filter, all);
        g_autofree char *text =
            rest != nullptr ? g_strdelimit(q_json_text(rest, Q_JSON_COMPACT), "\"", '\'') : nullptr;

        g_assert_cmpstr(text, ==, cases[i][1]);
    }
}

static void
test_error(void)
{
    g_autoptr(UserCfg) users = user_cfg_parse(users_text);
    g_autoptr(VmFilter) filter = vm_filter_new(users, "sys@pve");
    g_autoptr(JsonNode) named = q_json_node_string("101"), comment = q_json_node_string("VM 100");
    g_autoptr(GError) error = nullptr, blame = nullptr;

    vm_filter_show_named(filter, "newid", named);
    vm_filter_show_named(filter, "comment", comment);
    q_set_error(&error, Q_ERROR_BUSY, "VM 101 is locked\nVM 100 has the volume");
    vm_filter_error(filter, error);
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_cmpstr(error->message, ==, "VM 101 is locked\n" VM_FILTER_WITHHELD);
    q_error_blame(&blame, "scsi0", "it belongs to VM 100");
    vm_filter_error(filter, blame);
    g_assert_cmpstr(q_error_blames(blame)->pdata[1], ==, VM_FILTER_WITHHELD);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/vm-filter/permissions", test_permissions);
    g_test_add_func("/vm-filter/text", test_text);
    g_test_add_func("/vm-filter/json", test_json);
    g_test_add_func("/vm-filter/error", test_error);
    return g_test_run();
}
