#include <string.h>
#include "ops/cluster/membership.h"
#include "ops/network/apply.h"
#include "ops/setup/setup_priv.h"
#include "storage/node/command.h"

#define NODE "/nodes/localhost"
#define LEASES "/var/lib/dhcp/dhclient.%s.leases"

/* A switch with spanning tree blocks a restarted port for up to 50 s. */
enum { BRIDGE_TIMEOUT_S = 60 };

bool
setup_request(Setup *setup, const char *verb, const char *path, const char *const *pairs,
              GError **error)
{
    g_autoptr(JsonObject) parameters = json_object_new();

    for (; pairs != NULL && *pairs != NULL; pairs += 2) {
        q_json_set_optional(parameters, pairs[0], pairs[1]);
    }
    g_autoptr(JsonNode) answer = setup->host->request(setup->data, verb, path, parameters, error);
    if (answer == NULL || json_node_get_value_type(answer) != G_TYPE_STRING) {
        return answer != NULL;
    }
    return ops_await_task(setup->ops, setup->ops->node, json_node_get_string(answer),
                          &(OpsTaskWait){ .prints_log = true }, error);
}

/* dhclient keeps its client ID in each interface's lease file, and a server would give a new ID
 * another address. dhcpcd has one ID for the host. */
static bool
copy_dhcp_identity(const char *nic, GError **error)
{
    g_autofree char *from = g_strdup_printf(LEASES, nic),
                    *to = g_strdup_printf(LEASES, SETUP_BRIDGE);
    g_autofree char *leases = q_file_read_or_empty(from);
    const char *start = strstr(leases, "default-duid ");
    const char *end = start != NULL ? strchr(start, '\n') : NULL;

    return end == NULL || q_file_write_atomic(to, start, (size_t)(end - start) + 1, 0644, error);
}

static bool
write_network_plan(const Setup *setup, GError **error)
{
    const char *text = setup->plan->interfaces;
    g_autoptr(QFileLock) lock = network_lock_plan(error);
    const char *path = setup_exists(INTERFACES_PLANNED) ? INTERFACES_PLANNED : INTERFACES_FILE;
    g_autofree char *now = lock != NULL ? interfaces_file_read(path, error) : NULL;

    if (now != NULL && strcmp(now, text) != 0 && strcmp(now, setup->facts.interfaces) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "%s has changed meanwhile", path);
    }
    return now != NULL && q_file_write_atomic(INTERFACES_PLANNED, text, strlen(text), 0644, error);
}

static bool
create_bridge(Setup *setup, GError **error)
{
    const SetupFacts *facts = &setup->facts;
    const NetworkApplyOptions apply = { .timeout_s =
                                            facts->cluster == NULL ? BRIDGE_TIMEOUT_S : 0 };

    if ((!facts->shares_system && !copy_dhcp_identity(facts->address.device, error))
        || !write_network_plan(setup, error)) {
        return false;
    }
    /* The error may name options of that command. */
    return network_apply(setup->ops, &apply, error)
           || q_prefix_error(error, "'pvesh set " NODE "/network': ");
}

static bool
write_hosts(Setup *setup, GError **error)
{
    const char *text = setup->plan->hosts;
    g_autofree char *now = interfaces_file_read(SETUP_HOSTS, NULL);

    if (g_strcmp0(now, setup->facts.hosts) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, SETUP_HOSTS " has changed meanwhile");
    }
    return setup->facts.shares_system /* there, the file is a mount point */
               ? setup_write_in_place(SETUP_HOSTS, text, error)
               : q_file_write_atomic(SETUP_HOSTS, text, strlen(text), 0644, error);
}

bool
setup_join(Setup *setup, const char *link1, bool dry_run, GError **error)
{
    g_auto(Ops) silent = { .node = setup->ops->node, .is_cli = true };
    const char *links[COROSYNC_LINKS] = { setup->facts.address.text, link1 };
    const ClusterJoin join = { .hostname = setup->token.host,
                               .fingerprint = setup->token.fingerprint,
                               .token = setup->token.secret,
                               .link = (char **)links,
                               .votes = 1,
                               .replace = setup->options.replace,
                               .dry_run = dry_run,
                               .storage_cfg = &setup->storage_cfg };

    return cluster_join(dry_run ? &silent : setup->ops, &join, error);
}

static bool
enter_cluster(Setup *setup, GError **error)
{
    const SetupFacts *facts = &setup->facts;

    if (setup->options.join != NULL) {
        return setup_join(setup, facts->link1.text, false, error);
    }
    return setup_request(setup, "POST", "/cluster/config",
                         SETUP_ARGV("clustername", setup->options.create, "link0",
                                    facts->address.text, "link1", facts->link1.text),
                         error);
}

static bool
set_failure_domain(Setup *setup, GError **error)
{
    return setup_request(setup, "PUT", NODE "/config",
                         SETUP_ARGV("failure-domain", setup->options.failure_domain), error);
}

static bool
wipe_disks(Setup *setup, GError **error)
{
    for (size_t i = 0; i < setup->facts.disk_count; i++) {
        const SetupDisk *disk = &setup->facts.disks[i];

        if (disk->content != NULL
            && !setup_request(setup, "PUT", NODE "/disks/wipedisk", SETUP_ARGV("disk", disk->path),
                              error)) {
            return false;
        }
    }
    return true;
}

/* NULL for ZFS's default. A lab host's root directory is the machine's. */
static const char *
mountpoint(Setup *setup)
{
    return setup->facts.shares_system
               ? setup_keep(setup, g_strconcat("/mnt/zfs/", setup->options.storage, NULL))
               : NULL;
}

static bool
create_pool(Setup *setup, GError **error)
{
    g_autofree char *devices = g_strjoinv(",", setup->options.zfs);

    return setup_request(setup, "POST", NODE "/disks/zfs",
                         SETUP_ARGV("name", setup->options.storage, "devices", devices, "raidlevel",
                                    setup->plan->raidlevel, "mountpoint", mountpoint(setup)),
                         error);
}

static bool
add_storage(Setup *setup, GError **error)
{
    DiskPool pool = setup_pool(setup);
    g_autoptr(GError) cause = NULL;

    if (setup->facts.shares_system /* zfs-fuse has no zvols */
        && !storage_command(NULL, error, "zfs", "set", "quorate:volumes=file", pool.name, NULL)) {
        return false;
    }
    /* Sparse, or each snapshot of replication would reserve a volume's data a second time. */
    if (setup_request(setup, "POST", "/storage",
                      SETUP_ARGV("storage", pool.name, "type", "zfspool", "pool", pool.name,
                                 "sparse", "1", "content", "images", "nodes", setup->ops->node,
                                 "blocksize", setup->plan->blocksize, "mountpoint",
                                 mountpoint(setup)),
                      &cause)) {
        return true;
    }
    return cause->code == Q_ERROR_EXISTS ? setup->host->add_storage(setup->data, &pool, error)
                                         : q_propagate_error(error, &cause);
}

bool
setup_run_step(Setup *setup, SetupStep step, GError **error)
{
    static bool (*const steps[SETUP_STEPS])(Setup *, GError **) = {
        [SETUP_STEP_TIME] = setup_start_time,
        [SETUP_STEP_BRIDGE] = create_bridge,
        [SETUP_STEP_HOSTS] = write_hosts,
        [SETUP_STEP_SOFTDOG] = setup_enable_softdog,
        [SETUP_STEP_WATCHDOG] = setup_select_watchdog,
        [SETUP_STEP_VIRTUAL] = setup_accept_virtual,
        [SETUP_STEP_CLUSTER] = enter_cluster,
        [SETUP_STEP_ARC] = setup_limit_arc,
        [SETUP_STEP_ZFS] = setup_install_zfs,
        [SETUP_STEP_WIPE] = wipe_disks,
        [SETUP_STEP_POOL] = create_pool,
        [SETUP_STEP_STORAGE] = add_storage,
        [SETUP_STEP_NICS] = setup_pin_nics,
        [SETUP_STEP_DOMAIN] = set_failure_domain,
    };

    return steps[step](setup, error);
}
