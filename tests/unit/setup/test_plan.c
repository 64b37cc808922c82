#include "setup/plan.h"

#define GIB ((uint64_t)1 << 30)

static const char *const disks[] = { "/dev/sdb", "/dev/sdc", NULL };
static const SetupOptions create = {
    .create = (char *)"home", .storage = (char *)"local-zfs", .zfs = (char **)disks, .bridge = true
};
static const SetupFacts installed = {
    .node = "n1",
    .hosts = "127.0.1.1 n1\n",
    .address = { "192.0.2.1", "eno1" },
    .mac = "52:54:00:00:00:01",
    .interfaces = "iface eno1 inet dhcp\n",
    .time = SETUP_TIME_MISSING,
    .lacks_watchdog = true,
    .zfs = SETUP_ZFS_MISSING,
    .memory_bytes = 40 * GIB,
    .disks = { { "/dev/sdb", .size_bytes = GIB }, { "/dev/sdc", .size_bytes = GIB } },
    .disk_count = 2,
};

/* @pattern matches the blockers ("!"), a letter for each step in brackets, and the warnings. */
static void
check(const SetupOptions *options, const SetupFacts *facts, const char *pattern)
{
    g_autoptr(SetupPlan) plan = setup_plan_new(options, facts);
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < plan->blockers->len; i++) {
        g_string_append_printf(text, "!%s", (char *)plan->blockers->pdata[i]);
    }
    g_string_append_c(text, '[');
    for (int step = 0; step < SETUP_STEPS; step++) {
        g_string_append_len(text, &"tbhdDvcrazwpsn"[step], plan -> steps[step] != NULL);
    }
    g_string_append_c(text, ']');
    for (guint i = 0; i < plan->warnings->len; i++) {
        g_string_append(text, plan->warnings->pdata[i]);
    }
    if (!g_pattern_match_simple(pattern, text->str)) {
        g_test_fail_printf("expected '%s', got '%s'", pattern, text->str);
    }
}

/* Changes the options o and the facts f of a newly installed host. */
#define CASE(PATTERN, ...)                                                                         \
    {                                                                                              \
        SetupOptions o = create;                                                                   \
        SetupFacts f = installed;                                                                  \
        __VA_ARGS__;                                                                               \
        check(&o, &f, PATTERN);                                                                    \
    }

static void
test_steps(void)
{
    check(&create, &installed, "[tbhdcazps]");
    CASE("[tbhdcaps]", f.zfs = SETUP_ZFS_USABLE, f.rejects_dkms = true);
    CASE("[tbhdcazwps]", f.disks[1].content = "ext4", o.wipe = true);
    CASE("[tbhdcazps]", o.wipe = true);
    CASE("[tbhdvcazps]", f.is_unaccepted_vm = o.accept_virtual = true);
    CASE("[thdcazps]", f.network_owner = "netplan", o.bridge = false);
    CASE("[tbhdcazps]", f.cluster_refusal = "clock", f.clock_differs = true);
    CASE("[tbhdcrazps]", o.failure_domain = (char *)"a", f.failure_domain = "b");
    CASE("[tbhdcazps]", o.failure_domain = (char *)"a", f.failure_domain = "a");
    CASE("[tbhdcazps]", f.failure_domain = "a");
    CASE("[tbhdcazps]*loses a storage*loses a user*", o.create = NULL, o.join = (char *)"n0#x",
         f.join_losses = "loses a storage\nloses a user");
    CASE("[bhc]", f.shares_system = true);
    CASE("[bhcps]", f.shares_system = true, f.zfs = SETUP_ZFS_USABLE);
}

static void
test_repeated(void)
{
    g_autoptr(SetupPlan) plan = setup_plan_new(&create, &installed);
    SetupFacts facts = installed;

    g_assert_cmpuint(plan->arc_bytes, ==, 4 * GIB);
    g_assert_cmpstr(plan->raidlevel, ==, "mirror");
    facts.time = SETUP_TIME_RUNS;
    facts.pending = plan->interfaces;
    check(&create, &facts, "[bhdcazps]");
    facts.hosts = plan->hosts;
    facts.lacks_watchdog = false;
    facts.cluster = "home";
    facts.zfs = SETUP_ZFS_USABLE;
    facts.has_bridge = facts.has_arc_limit = true;
    check(&create, &facts, "[ps]");
    facts.has_pool = facts.disks[0].has_pool_label = facts.disks[1].has_pool_label = true;
    check(&create, &facts, "[s]");
    facts.storage_has_node = true;
    check(&create, &facts, "[]");
}

static void
test_blockers(void)
{
    CASE("!NetworkManager*--bridge 0*!Secure Boot*mokutil*", f.network_owner = "NetworkManager",
         f.rejects_dkms = true);
    CASE("!*pending changes*", f.pending = "");
    CASE("!*not wired*", f.mac = NULL);
    CASE("!*no address*", f.address.text = NULL);
    CASE("!*no Debian mirror*", f.lacks_mirror = true);
    CASE("!*Failed to fetch*apt update*", f.apt_problem = "Failed to fetch");
    CASE("!*linux-headers-6*reboot*", f.missing_headers = "linux-headers-6");
    CASE("!*already in the cluster 'work'*", f.cluster = "work");
    CASE("!clock*", f.cluster_refusal = "clock", f.clock_differs = true, f.time = SETUP_TIME_RUNS);
    CASE("!ext4*--wipe 1*", f.disks[0].content = "ext4");
    CASE("!mounted*", f.disks[0].in_use = "mounted", o.wipe = true);
    CASE("!*zpool import*", f.disks[0].has_pool_label = o.wipe = true);
    CASE("!*differ in size*", f.disks[1].size_bytes *= 2);
    CASE("!*not part of it*", f.has_pool = true);
    CASE("!raidz2*", o.raidlevel = (char *)"raidz2");
}

static void
test_warnings(void)
{
    CASE("[*]*DHCP*", f.address.is_dynamic = true);
    CASE("[tbhdcazps]*--accept-virtual 1", f.is_unaccepted_vm = true);
    CASE("[*]eno2*addlink*", f.spare_nic = "eno2");
    CASE("[*]cloud-init*", f.hosts = "# 'manage_etc_hosts' is True\n");
    CASE("[tbhdc]*lacks the storage*", f.disk_count = 0, f.storage_is_defined = true);
}

static void
test_next_kernel(void)
{
#define INSTALLED f.zfs = SETUP_ZFS_USABLE, f.zfs_gap = "gap", f.zfs_packages = "headers"
    CASE("[tbhdcazps]", INSTALLED);
    CASE("[tbhdcz]", INSTALLED, f.disk_count = 0);
    CASE("[tbhdcaps]gap", INSTALLED, f.zfs_packages = "");
    CASE("[tbhdcaps]*offline*gap", INSTALLED, f.apt_problem = "offline");
    CASE("!*offline*", INSTALLED, f.apt_problem = "offline", f.next_lacks_zfs = true);
    CASE("[tbhdc]*offline*gap", INSTALLED, f.apt_problem = "offline", f.next_lacks_zfs = true,
         f.disk_count = 0);
    CASE("!*apt install zfs-dkms' yourself*", f.apt_problem = "removal", f.zfs_is_backport = true,
         f.zfs_packages = "zfs-dkms");
    CASE("!unsigned[*", f.zfs = SETUP_ZFS_USABLE, f.zfs_rejection = "unsigned");
    CASE("*]not enrolled*", f.disk_count = 0, f.zfs = SETUP_ZFS_UNLOADED, f.rejects_dkms = true,
         f.zfs_rejection = "not enrolled");
    CASE("!*supports kernel 6.12*backports*", f.unsupported_kernel = "6.12");
    CASE("!Secure Boot*apt install linux-headers-amd64 zfs-dkms', run 'mokutil*",
         f.rejects_dkms = true, f.zfs_packages = "linux-headers-amd64 zfs-dkms");
}

static void
test_host(void)
{
    CASE("[tbhdDcazps]a watchdog is left unused: alarm", f.watchdog_problem = "alarm",
         f.watchdog_choice = "Software Watchdog");
    CASE("[tbhcazps]this node cannot run HA VMs: busy", f.watchdog_problem = "busy",
         f.lacks_watchdog = false);
    CASE("[tbhdcazps]", f.unpinned_nics = "eno1");
    CASE("[tbhdcazpsn]", f.unpinned_nics = "eno1", o.pin_nics = true);
    CASE("[tbhdcazps]cannot pin eth0*", f.kernel_named_nics = "eth0", o.pin_nics = true);
    CASE("[*]root has no password*", f.lacks_admin = true);
#define RAIDZ o.raidlevel = (char *)"raidz", f.storage_is_defined = true
    CASE("*]*--blocksize 16k'", RAIDZ);
    CASE("*]", RAIDZ, f.storage_blocksize = "64k");
#define POOL                                                                                       \
    f.has_pool = f.storage_is_defined = true, f.pool_raidz = "raidz", f.pool_width = 4,            \
    f.disks[0].has_pool_label = f.disks[1].has_pool_label = true
    CASE("*]*--blocksize 64k'", POOL);
    CASE("*]*another layout than raidz2*", POOL, o.raidlevel = (char *)"raidz2");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/setup/plan/steps", test_steps);
    g_test_add_func("/setup/plan/repeated", test_repeated);
    g_test_add_func("/setup/plan/blockers", test_blockers);
    g_test_add_func("/setup/plan/warnings", test_warnings);
    g_test_add_func("/setup/plan/next-kernel", test_next_kernel);
    g_test_add_func("/setup/plan/host", test_host);
    return g_test_run();
}
