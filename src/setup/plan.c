#include "setup/plan.h"
#include <string.h>
#include "network/core/bridge.h"
#include "setup/files.h"
#include "storage/core/disk_layout.h"

#define MIB ((uint64_t)1 << 20)
#define ARC_MIN_BYTES (128 * MIB)
#define ARC_MAX_BYTES (16384 * MIB)
#define DISK_MIN_BYTES (128 * MIB)
#define DISK_SLACK_BYTES (16 * MIB) /* zpool refuses a larger difference within a vdev */
#define ASHIFT 12                   /* the default of the API, which creates the pool */
#define OWN_BRIDGE "or use --bridge 0 and create " SETUP_BRIDGE " yourself"

#define ADD(LIST, ...) g_ptr_array_add((LIST), g_strdup_printf(__VA_ARGS__))

static void
plan_time(SetupPlan *plan, const SetupFacts *facts)
{
    if (facts->shares_system) {
        ADD(plan->skipped, "time synchronization");
    } else if (facts->time == SETUP_TIME_MISSING && facts->lacks_mirror) {
        ADD(plan->warnings, "the clock is not synchronized, and apt has no Debian mirror; add one "
                            "and install systemd-timesyncd");
    } else if (facts->time != SETUP_TIME_RUNS) {
        plan->steps[SETUP_STEP_TIME] =
            g_strdup(facts->time == SETUP_TIME_MISSING ? "install and start systemd-timesyncd"
                                                       : "start time synchronization");
    }
}

static void
plan_new_bridge(SetupPlan *plan, const SetupFacts *facts)
{
    const char *nic = facts->address.device;
    g_autoptr(GError) error = NULL;

    plan->interfaces =
        network_bridge_insert(facts->interfaces, SETUP_BRIDGE, nic, facts->mac, &error);
    if (plan->interfaces == NULL) {
        ADD(plan->blockers,
            "cannot add " SETUP_BRIDGE " to /etc/network/interfaces: %s; change that, " OWN_BRIDGE,
            error->message);
    } else if (facts->pending != NULL && strcmp(facts->pending, plan->interfaces) != 0) {
        ADD(plan->blockers, "/etc/network/interfaces.new has pending changes; apply or remove it");
    } else {
        plan->steps[SETUP_STEP_BRIDGE] =
            g_strdup_printf("create the bridge " SETUP_BRIDGE " on %s, and move %s to it", nic,
                            facts->address.text);
    }
}

static void
plan_bridge(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    const char *nic = facts->address.device;

    if (!options->bridge || facts->has_bridge) {
        return;
    }
    if (facts->address_is_bridged) {
        ADD(plan->warnings, "%s is already a bridge; use it for VMs instead of " SETUP_BRIDGE, nic);
    } else if (facts->network_owner != NULL) {
        ADD(plan->blockers,
            "%s manages %s; configure the NIC in /etc/network/interfaces, disable %s and "
            "reboot, " OWN_BRIDGE,
            facts->network_owner, nic, facts->network_owner);
    } else if (facts->bridge_is_configured) {
        ADD(plan->blockers, SETUP_BRIDGE " is configured but does not exist; start it with ifup");
    } else if (facts->lacks_ifupdown) {
        ADD(plan->blockers, "ifupdown is missing; install it and bridge-utils, " OWN_BRIDGE);
    } else if (facts->mac == NULL) {
        ADD(plan->blockers, "%s is not wired Ethernet; choose another --address, " OWN_BRIDGE, nic);
    } else {
        plan_new_bridge(plan, facts);
    }
}

static void
warn_if_dynamic(SetupPlan *plan, const SetupAddress *address)
{
    if (address->is_dynamic) {
        ADD(plan->warnings,
            "%s on %s comes from DHCP or autoconfiguration, and the node loses that Corosync link "
            "if it changes; reserve it in the DHCP server, or make it static",
            address->text, address->device);
    }
}

static void
plan_network(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    plan_bridge(plan, options, facts);
    warn_if_dynamic(plan, &facts->address);
    warn_if_dynamic(plan, &facts->link1);
    plan->hosts = setup_edit_hosts(facts->hosts, facts->node, facts->address.text);
    if (strcmp(plan->hosts, facts->hosts) != 0) {
        plan->steps[SETUP_STEP_HOSTS] =
            g_strdup_printf("map %s to %s in /etc/hosts", facts->node, facts->address.text);
        if (strstr(facts->hosts, "manage_etc_hosts") != NULL) {
            ADD(plan->warnings, "cloud-init rewrites /etc/hosts at boot; set its manage_etc_hosts "
                                "to false");
        }
    }
}

static void
plan_watchdog(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    if (facts->lacks_watchdog && facts->shares_system) {
        ADD(plan->skipped, "the software watchdog");
    } else if (facts->lacks_watchdog) {
        plan->steps[SETUP_STEP_SOFTDOG] = g_strdup(
            "enable the software watchdog; the host then reboots after a kernel error or lockup");
    }
    if (facts->watchdog_problem != NULL) {
        ADD(plan->warnings, "%s: %s",
            facts->has_watchdog || facts->lacks_watchdog ? "a watchdog is left unused"
                                                         : "this node cannot run HA VMs",
            facts->watchdog_problem);
    }
    if (facts->watchdog_choice != NULL) {
        plan->steps[SETUP_STEP_WATCHDOG] =
            g_strdup_printf("use the watchdog '%s' for HA", facts->watchdog_choice);
    }
    if (facts->is_unaccepted_vm && options->accept_virtual) {
        plan->steps[SETUP_STEP_VIRTUAL] =
            g_strdup("accept the watchdog of this virtual host; never pause, save or migrate it");
    } else if (facts->is_unaccepted_vm) {
        ADD(plan->warnings, "this host is a virtual machine and will run no HA VMs; if it is never "
                            "paused, saved or migrated, use --accept-virtual 1");
    }
}

static void
plan_link(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    if (options->link1 != NULL) {
        if (strcmp(options->link1, "none") != 0 && facts->link1.text == NULL) {
            ADD(plan->blockers, "this host has no address %s; correct --link1", options->link1);
        }
    } else if (options->create != NULL && facts->link1.text != NULL) {
        QCidr network = q_cidr_network(&facts->link1.cidr);

        ADD(plan->warnings,
            "each node will need an address in %s for link 1; if one has none, use --link1 none",
            Q_CIDR_TEXT(&network));
    } else if (facts->link1.text == NULL && facts->spare_nic != NULL) {
        ADD(plan->warnings,
            "%s has no address; for a second Corosync link, give it one on each node and run "
            "'pvecm addlink NETWORK'",
            facts->spare_nic);
    }
}

static void
plan_cluster(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    bool creates = options->create != NULL;

    if (facts->cluster_refusal != NULL
        && !(facts->clock_differs && plan->steps[SETUP_STEP_TIME] != NULL)) {
        ADD(plan->blockers, "%s", facts->cluster_refusal);
    }
    if (facts->cluster != NULL) {
        if (creates ? strcmp(options->create, facts->cluster) != 0
                    : options->join != NULL && !facts->has_token_host) {
            ADD(plan->blockers,
                "this node is already in the cluster '%s'; omit --%s, or run 'pvecm leave' first",
                facts->cluster, creates ? "create" : "join");
        }
        return;
    }
    if (strcmp(facts->node, "localhost") == 0) {
        ADD(plan->blockers, "this host is named localhost; rename it with hostnamectl and reboot");
    }
    g_auto(GStrv) losses =
        g_strsplit(facts->join_losses != NULL ? facts->join_losses : "", "\n", 0);
    for (char **loss = losses; *loss != NULL; loss++) {
        ADD(plan->warnings, "%s", *loss);
    }
    plan_link(plan, options, facts);
    g_autofree char *action =
        creates ? g_strdup_printf("create the cluster '%s'", options->create)
                : g_strdup_printf("join the cluster of %.*s%s", (int)strcspn(options->join, "#"),
                                  options->join,
                                  options->replace ? " in the place of its dead member," : "");
    plan->steps[SETUP_STEP_CLUSTER] =
        g_strconcat(action, " with link 0 on ", facts->address.text,
                    facts->link1.text != NULL ? " and link 1 on " : "", facts->link1.text, NULL);
}

/* Returns: whether apt can install what OpenZFS needs. If not, it adds why to @list. */
static bool
check_apt(GPtrArray *list, const SetupFacts *facts)
{
    if (facts->lacks_mirror) {
        ADD(list, "apt has no Debian mirror for OpenZFS; add one with the components main and "
                  "contrib to /etc/apt/sources.list, and run 'apt update'");
    } else if (facts->unsupported_kernel != NULL) {
        ADD(list,
            "no OpenZFS in apt's sources supports kernel %s; add Debian's backports to them, or "
            "boot Debian's standard kernel and remove this one",
            facts->unsupported_kernel);
    } else if (facts->apt_problem != NULL && facts->zfs_is_backport) {
        /* An upgrade replaces the libraries of ZFS, and setup removes no package. */
        ADD(list,
            "apt cannot install OpenZFS: %s; add contrib to the backports, and run 'apt update && "
            "apt install %s' yourself",
            facts->apt_problem, facts->zfs_packages);
    } else if (facts->apt_problem != NULL) {
        ADD(list,
            "apt cannot install OpenZFS: %s; check the network and apt's sources with 'apt update'",
            facts->apt_problem);
    } else if (facts->missing_headers != NULL) {
        ADD(list, "apt does not offer %s; run 'apt update && apt full-upgrade' and reboot",
            facts->missing_headers);
    } else {
        return true;
    }
    return false;
}

/* OpenZFS is installed, but will not survive a boot or an update. */
static void
plan_zfs_repair(SetupPlan *plan, const SetupFacts *facts)
{
    bool blocks = facts->disk_count > 0 && facts->next_lacks_zfs;

    /* With disks, plan_zfs_module() reports a running kernel that rejects the module. */
    if (facts->zfs_rejection != NULL && !(facts->rejects_dkms && facts->disk_count > 0)) {
        ADD(facts->disk_count > 0 ? plan->blockers : plan->warnings, "%s", facts->zfs_rejection);
    }
    if (facts->zfs_gap == NULL) {
        return;
    }
    plan->installs_zfs = check_apt(blocks ? plan->blockers : plan->warnings, facts)
                         && g_strcmp0(facts->zfs_packages, "") != 0;
    if (plan->installs_zfs) {
        plan->steps[SETUP_STEP_ZFS] =
            g_strdup_printf("install %s, because %s", facts->zfs_packages, facts->zfs_gap);
    } else {
        ADD(plan->warnings, "%s", facts->zfs_gap);
    }
}

static void
plan_zfs_module(SetupPlan *plan, const SetupFacts *facts)
{
    /* ZFS ignores a limit below its minimum, which is 1/32 of the memory. */
    uint64_t tenth = CLAMP(facts->memory_bytes / 10, ARC_MIN_BYTES, ARC_MAX_BYTES);
    plan->arc_bytes = MAX(tenth, facts->memory_bytes / 30) / MIB * MIB;
    if (!facts->has_arc_limit) {
        plan->steps[SETUP_STEP_ARC] =
            g_strdup_printf("limit ZFS's ARC to %u MiB", (unsigned)(plan->arc_bytes / MIB));
    }
    if (facts->zfs != SETUP_ZFS_USABLE && facts->rejects_dkms) {
        bool installs = facts->zfs_packages != NULL && *facts->zfs_packages != '\0';

        ADD(plan->blockers,
            "Secure Boot is on and the key of DKMS is not enrolled, so the kernel would reject "
            "OpenZFS; turn Secure Boot off, or %s%s%srun 'mokutil --import /var/lib/dkms/mok.pub', "
            "reboot and confirm the key",
            installs ? "add contrib to apt's sources, run 'apt update && apt install " : "",
            installs ? facts->zfs_packages : "", installs ? "', " : "");
    }
    if (facts->zfs == SETUP_ZFS_MISSING) {
        check_apt(plan->blockers, facts);
        plan->installs_zfs = true;
        plan->steps[SETUP_STEP_ZFS] = g_strdup_printf(
            "install OpenZFS (license: CDDL) from Debian's %s, which takes some minutes",
            facts->zfs_is_backport ? "backports" : "contrib");
        return;
    }
    plan_zfs_repair(plan, facts);
    if (facts->zfs == SETUP_ZFS_UNLOADED && plan->steps[SETUP_STEP_ZFS] == NULL) {
        plan->steps[SETUP_STEP_ZFS] = g_strdup("load the module zfs");
    }
}

/* Returns: whether the disk has to be wiped */
static bool
plan_disk(SetupPlan *plan, const SetupOptions *options, const SetupDisk *disk,
          const SetupDisk *partner)
{
    if (disk->has_pool_label) { /* even with --wipe: a repeated command must not lose the pool */
        ADD(plan->blockers,
            "%s belongs to a pool '%s' that is not imported; run 'zpool import %s', or wipe the "
            "disk in the console",
            disk->path, options->storage, options->storage);
    } else if (disk->in_use != NULL) {
        ADD(plan->blockers, "%s; name an unused disk in --zfs", disk->in_use);
    } else if (disk->size_bytes < DISK_MIN_BYTES) {
        ADD(plan->blockers, "%s is too small for ZFS; name another disk", disk->path);
    } else if (partner->in_use == NULL
               && (disk->size_bytes > partner->size_bytes + DISK_SLACK_BYTES
                   || partner->size_bytes > disk->size_bytes + DISK_SLACK_BYTES)) {
        ADD(plan->blockers, "%s and %s differ in size; name disks or partitions of equal size",
            partner->path, disk->path);
    } else if (disk->content != NULL && !options->wipe) {
        ADD(plan->blockers, "%s, or use --wipe 1 to erase it", disk->content);
    } else {
        return disk->content != NULL;
    }
    return false;
}

static void
plan_pool(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    size_t count = facts->disk_count;
    g_autoptr(GString) wiped = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    g_auto(GStrv) vdevs = disk_layout_vdevs(plan->raidlevel, NULL, options->zfs, &error);
    if (vdevs == NULL) {
        ADD(plan->blockers, "%s cannot be built from %zu disk(s); change --raidlevel or --zfs",
            plan->raidlevel, count);
    }
    for (size_t i = 0; i < count; i++) {
        size_t partner = strcmp(plan->raidlevel, "raid10") == 0 ? i - i % 2 : 0;

        if (plan_disk(plan, options, &facts->disks[i], &facts->disks[partner])) {
            g_string_append_printf(wiped, " %s", facts->disks[i].path);
        }
    }
    if (wiped->len > 0) {
        plan->steps[SETUP_STEP_WIPE] = g_strconcat("ERASE the data on", wiped->str, NULL);
    }
    g_autofree char *paths = g_strjoinv(" ", options->zfs);
    plan->steps[SETUP_STEP_POOL] = g_strdup_printf("create the ZFS pool '%s' (%s) on %s",
                                                   options->storage, plan->raidlevel, paths);
}

static void
plan_layout(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    size_t count = facts->disk_count;

    plan->raidlevel = options->raidlevel != NULL ? options->raidlevel
                      : count == 1               ? "single"
                      : count == 2               ? "mirror"
                      : count % 2 == 0           ? "raid10"
                                                 : "raidz";
    if (facts->pool_raidz != NULL) {
        plan->raidlevel = facts->pool_raidz;
        count = facts->pool_width;
    }
    bool has_no_parity = facts->has_pool && facts->pool_raidz == NULL;
    plan->blocksize =
        has_no_parity ? NULL : disk_layout_blocksize(plan->raidlevel, NULL, (guint)count, ASHIFT);
    if (options->raidlevel != NULL
        && (has_no_parity ? g_str_has_prefix(options->raidlevel, "raidz")
                          : strcmp(options->raidlevel, plan->raidlevel) != 0)) {
        ADD(plan->warnings, "the pool '%s' exists with another layout than %s, and keeps it",
            options->storage, options->raidlevel);
    }
    if (facts->storage_is_defined
        && disk_layout_is_wasteful(facts->storage_blocksize, plan->blocksize)) {
        ADD(plan->warnings,
            "the blocks of storage '%s' are too small for this pool's %s, and waste space; run "
            "'pvesm set %s --blocksize %s'",
            options->storage, plan->raidlevel, options->storage, plan->blocksize);
    }
}

static void
plan_storage(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    if (facts->disk_count == 0) {
        if (facts->storage_is_defined && !facts->storage_has_node) {
            ADD(plan->warnings,
                "this node lacks the storage '%s', so VMs on it cannot fail over here; add it with "
                "'pvecm setup --zfs DISK'",
                options->storage);
        }
        plan_zfs_repair(plan, facts);
        return;
    }
    if (!facts->shares_system) {
        plan_zfs_module(plan, facts);
    } else if (facts->zfs == SETUP_ZFS_USABLE) {
        ADD(plan->skipped, "the limit of ZFS's ARC");
    } else {
        ADD(plan->skipped, "OpenZFS, and with it the pool and its storage");
        return;
    }
    for (size_t i = 0; facts->has_pool && i < facts->disk_count; i++) {
        if (!facts->disks[i].has_pool_label) {
            ADD(plan->blockers,
                "the pool '%s' exists, and %s is not part of it; name another pool with --storage",
                options->storage, facts->disks[i].path);
        }
    }
    plan_layout(plan, options, facts);
    if (!facts->has_pool) {
        plan_pool(plan, options, facts);
    }
    if (facts->storage_refusal != NULL) {
        ADD(plan->blockers, "%s; choose another ID with --storage", facts->storage_refusal);
    } else if (!facts->storage_has_node) {
        plan->steps[SETUP_STEP_STORAGE] =
            g_strdup_printf("add the storage '%s' on this node", options->storage);
    }
}

static void
plan_nic_names(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    if (!options->pin_nics) {
        return;
    }
    if (facts->shares_system) {
        ADD(plan->skipped, "pinning the names of the NICs");
    }
    if (facts->kernel_named_nics != NULL) {
        ADD(plan->warnings,
            "cannot pin %s, because the kernel assigns such names itself; choose other names in "
            "files of systemd.link(5)",
            facts->kernel_named_nics);
    }
    if (facts->unpinned_nics != NULL) {
        plan->steps[SETUP_STEP_NICS] =
            g_strdup_printf("pin the names of %s to their MAC addresses", facts->unpinned_nics);
    }
}

/* A join replaces this node's options with the cluster's. */
static void
plan_failure_domain(SetupPlan *plan, const SetupOptions *options, const SetupFacts *facts)
{
    if (options->failure_domain != NULL
        && (g_strcmp0(options->failure_domain, facts->failure_domain) != 0
            || (options->join != NULL && facts->cluster == NULL))) {
        plan->steps[SETUP_STEP_DOMAIN] =
            g_strdup_printf("put this node into the failure domain '%s'", options->failure_domain);
    }
}

SetupPlan *
setup_plan_new(const SetupOptions *options, const SetupFacts *facts)
{
    SetupPlan *plan = g_new0(SetupPlan, 1);

    plan->blockers = g_ptr_array_new_with_free_func(g_free);
    plan->warnings = g_ptr_array_new_with_free_func(g_free);
    plan->skipped = g_ptr_array_new_with_free_func(g_free);
    plan_time(plan, facts);
    if (facts->address.text != NULL) {
        plan_network(plan, options, facts);
        plan_cluster(plan, options, facts);
    } else if (options->address != NULL) {
        ADD(plan->blockers, "this host has no address %s; correct --address", options->address);
    } else {
        ADD(plan->blockers, "this host has no address; configure a NIC in /etc/network/interfaces");
    }
    plan_failure_domain(plan, options, facts);
    plan_watchdog(plan, options, facts);
    plan_storage(plan, options, facts);
    plan_nic_names(plan, options, facts);
    /* A node that joins gets the users of the cluster. */
    if (facts->lacks_admin && (options->join == NULL || facts->cluster != NULL)) {
        ADD(plan->warnings,
            "root has no password that is valid, so the console needs another administrator");
    }
    return plan;
}

bool
setup_plan_has_steps(const SetupPlan *plan)
{
    for (int step = 0; step < SETUP_STEPS; step++) {
        if (plan->steps[step] != NULL) {
            return true;
        }
    }
    return false;
}

void
setup_plan_free(SetupPlan *plan)
{
    if (plan == NULL) {
        return;
    }
    for (int step = 0; step < SETUP_STEPS; step++) {
        g_free(plan->steps[step]);
    }
    g_ptr_array_unref(plan->blockers);
    g_ptr_array_unref(plan->warnings);
    g_ptr_array_unref(plan->skipped);
    g_free(plan->hosts);
    g_free(plan->interfaces);
    g_free(plan);
}
