#include <string.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "cluster/host_address.h"
#include "guest/core/node_config.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/tree.h"
#include "ops/network/apply.h"
#include "ops/network/tools.h"
#include "ops/setup/setup_priv.h"
#include "storage/core/disk_health.h"
#include "sys/conf.h"
#include "sys/process.h"
#include "sys/service.h"

#define LAB_SOCKET "/run/lab/init"

enum { QUERY_MS = 120000, SECTOR_BYTES = 512 };

char *
setup_keep(Setup *setup, char *text)
{
    g_ptr_array_add(setup->strings, text);
    return text;
}

const char *
setup_keep_error(Setup *setup, const GError *error)
{
    return error != NULL ? setup_keep(
               setup, g_strdelimit(g_strchomp(setup->host->error_text(error, false)), "\n", ' '))
                         : NULL;
}

bool
setup_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static int
query(const char *const *argv, char **out)
{
    const QRunOptions options = { .timeout_ms = QUERY_MS, .env = SETUP_ARGV("LC_ALL=C") };
    g_autofree char *complaints = NULL;

    return q_run(argv, &options, out, &complaints, NULL);
}

char *
setup_output(const char *const *argv)
{
    char *out = NULL;

    return query(argv, &out) >= 0 ? out : g_strdup("");
}

bool
setup_succeeds(const char *const *argv)
{
    g_autofree char *out = NULL;

    return query(argv, &out) == 0;
}

/* ------------------------------------------------------------------ the network */

static bool
device_has(const char *device, const char *entry)
{
    g_autofree char *path = g_build_filename("/sys/class/net", device, entry, NULL);

    return setup_exists(path);
}

static const char *
find_network_owner(JsonObject *device)
{
    int index = (int)q_json_int(device, "ifindex", 0);
    g_autofree char *manager_path = g_strdup_printf("/run/NetworkManager/devices/%d", index);
    g_autofree char *networkd_path = g_strdup_printf("/run/systemd/netif/links/%d", index);
    g_autofree char *manager = q_file_read_or_empty(manager_path);
    g_autofree char *networkd = q_file_read_or_empty(networkd_path);

    if (strstr(manager, "managed=true") != NULL) {
        return "NetworkManager";
    }
    if (strstr(networkd, "NETWORK_FILE=") == NULL) {
        return NULL;
    }
    return strstr(networkd, "netplan") != NULL ? "netplan" : "systemd-networkd";
}

static const char *
find_spare_nic(JsonObject *state)
{
    g_autoptr(GPtrArray) devices = q_json_objects(state, "devices");

    for (guint i = 0; i < devices->len; i++) {
        const char *name = q_json_string(devices->pdata[i], "ifname", "");

        if (device_has(name, "device") && !device_has(name, "wireless")
            && !device_has(name, "master") && !network_state_has_address(devices->pdata[i], NULL)) {
            return name;
        }
    }
    return NULL;
}

/* Only an address that returns after a reboot, and not that of a bridge without ports. */
static SetupAddress
find_second_link(const Setup *setup, const Interfaces *file)
{
    g_autoptr(GArray) others = setup_address_others(setup->network, &setup->facts.address);

    for (guint i = 0; i < others->len; i++) {
        SetupAddress other = g_array_index(others, SetupAddress, i);
        const char *ports = interfaces_get(file, other.device, INTERFACES_IPV4, "bridge-ports");

        if (interfaces_has(file, other.device) && g_strcmp0(ports, "none") != 0
            && !device_has(other.device, "wireless")) {
            return other;
        }
    }
    return (SetupAddress){ 0 };
}

static void
gather_network(Setup *setup)
{
    const SetupOptions *options = &setup->options;
    SetupFacts *facts = &setup->facts;
    g_autoptr(Interfaces) file = interfaces_file_expand(facts->interfaces);
    g_autofree char *resolved = host_address_of(facts->node, NULL);

    facts->address = options->address != NULL
                         ? setup_address_find(setup->network, options->address)
                         : setup_address_choose(setup->network, resolved, setup->token.host);
    if (facts->address.text == NULL) {
        return;
    }
    const char *nic = facts->address.device;
    JsonObject *device = network_state_device(setup->network, nic);
    if (strcmp(q_json_string(device, "link_type", ""), "ether") == 0
        && !device_has(nic, "wireless")) {
        facts->mac = q_json_string(device, "address", NULL);
    }
    facts->address.is_dynamic |=
        g_strcmp0(interfaces_method(file, nic, INTERFACES_IPV4), "dhcp") == 0;
    facts->link1 = options->link1 == NULL && options->create != NULL
                       ? find_second_link(setup, file)
                       : setup_address_find(setup->network, options->link1);
    facts->pending =
        setup_keep(setup, q_file_read(INTERFACES_PLANNED, INTERFACES_MAX_BYTES, NULL, NULL));
    facts->network_owner = find_network_owner(device);
    facts->spare_nic = find_spare_nic(setup->network);
    facts->has_bridge = network_state_device(setup->network, SETUP_BRIDGE) != NULL;
    facts->bridge_is_configured = interfaces_has(file, SETUP_BRIDGE);
    facts->address_is_bridged = device_has(nic, "bridge");
    facts->lacks_ifupdown = !network_can_apply(NULL);
}

/* ------------------------------------------------------------------ the watchdog */

bool
setup_is_unaccepted_vm(void)
{
    return !setup_exists(LAB_SOCKET)
           && setup_succeeds(SETUP_ARGV("grep", "-qw", "hypervisor", "/proc/cpuinfo"))
           && (!q_conf_bool("watchdog", "accept_virtual", false)
               || setup_exists(SETUP_RESTART_MARK));
}

/* ------------------------------------------------------------------ the cluster */

/* A token gives no access to the cluster's configuration, so dry runs find the second link. */
static void
check_join(Setup *setup, GError **error)
{
    SetupFacts *facts = &setup->facts;
    g_autoptr(GArray) others = setup_address_others(setup->network, &facts->address);
    g_autoptr(GError) cause = NULL;

    if (setup_join(setup, facts->link1.text, true, &cause)) {
        return;
    }
    bool needs_link = q_error_has_reason(cause, Q_REASON_LINK1_MISSING);
    for (guint i = 0; needs_link && setup->options.link1 == NULL && i < others->len; i++) {
        g_clear_error(&cause);
        if (setup_join(setup, g_array_index(others, SetupAddress, i).text, true, &cause)) {
            facts->link1 = g_array_index(others, SetupAddress, i);
            return;
        }
    }
    facts->clock_differs = q_error_has_reason(cause, Q_REASON_CLOCK_SKEW);
    g_autoptr(GString) text = g_string_new(cause->message);
    g_string_replace(text, "An error occurred on the cluster node: ", "", 1);
    g_string_replace(text, "\nCluster join aborted!", "", 1);
    g_string_replace(text, "detected the following error(s):\n* ", "", 1);
    g_string_replace(text, "\nCheck if node may join a cluster failed!", "", 1);
    g_string_replace(text, "\n* ", "; ", 0);
    g_string_replace(text, "virtual guests", "VMs (back them up and destroy them first)", 1);
    if (needs_link) {
        g_string_append(text, "; give this host an address on the network of the cluster's link 1");
    } else if (cause->code == Q_ERROR_UNREACHABLE) {
        g_string_append(text, "; check that the node is up, and that no firewall blocks it");
    }
    q_set_error(error, Q_ERROR_INVALID, "cannot join %s: %s", setup->token.host, text->str);
}

/* The same warnings as those of `pvecm add`. */
static void
gather_join_losses(Setup *setup)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("action", "join");
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) report =
        setup->host->request(setup->data, "GET", "/cluster/preflight", parameters, &error);
    g_autoptr(GString) lines = g_string_new(NULL);
    JsonArray *warnings =
        report != NULL ? q_json_array(json_node_get_object(report), "warnings") : NULL;

    if (report == NULL) {
        g_string_printf(lines, "cannot check which storages, users and jobs the join removes: %s",
                        error->message);
    }
    for (guint i = 0; warnings != NULL && i < json_array_get_length(warnings); i++) {
        g_string_append_printf(lines, "%s%s", i > 0 ? "\n" : "", q_json_string_at(warnings, i));
    }
    setup->facts.join_losses = setup_keep(setup, g_strdup(lines->str));
}

static void
gather_failure_domain(Setup *setup)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", setup->facts.node);
    g_autofree char *text = cfs_read_or_empty(ops_cfs(setup->ops, NULL), path, NULL, NULL);

    setup->facts.failure_domain = setup_keep(setup, node_config_domain(text));
}

static void
gather_cluster(Setup *setup)
{
    SetupFacts *facts = &setup->facts;
    Ops *ops = setup->ops;
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(ops_cfs(ops, NULL), NULL, NULL);
    g_autoptr(GError) refusal = NULL;

    if (conf != NULL) {
        facts->cluster = setup_keep(setup, g_strdup(corosync_conf_cluster_name(conf)));
        facts->has_token_host =
            setup->token.host != NULL && corosync_conf_node(conf, setup->token.host, NULL);
        cluster_wait_quorum(CLUSTER_SETTLE_MS, &refusal);
    } else if (facts->address.text != NULL && setup->options.join != NULL) {
        check_join(setup, &refusal);
        gather_join_losses(setup);
    } else if (facts->address.text != NULL) {
        const char *links[COROSYNC_LINKS] = { facts->address.text, facts->link1.text };

        (void)cluster_create_check(ops, &(ClusterCreate){ .link = (char **)links }, &refusal);
    }
    facts->cluster_refusal = setup_keep_error(setup, refusal);
}

/* ------------------------------------------------------------------ disks and storage */

DiskPool
setup_pool(const Setup *setup)
{
    return (DiskPool){ .kind = &disk_pool_zfs, .name = setup->options.storage };
}

static SetupDisk
inspect_disk(Setup *setup, size_t index)
{
    SetupDisk found = { .path = setup->options.zfs[index] };
    g_autoptr(GError) in_use = NULL, content = NULL;
    g_autoptr(Disk) disk = disk_find(found.path, &in_use);

    if (disk == NULL) {
        found.in_use = setup_keep_error(setup, in_use);
        return found;
    }
    for (size_t i = 0; in_use == NULL && i < index; i++) {
        if (disk_overlaps(disk, setup->options.zfs[i])) {
            q_set_error(&in_use, Q_ERROR_INVALID, "%s is given twice", found.path);
        }
    }
    for (guint i = 0; i < disk->parts->len; i++) {
        g_autofree char *label = disk_read_tag(disk->parts->pdata[i], "LABEL");

        found.has_pool_label |= g_strcmp0(label, setup->options.storage) == 0;
    }
    if (in_use == NULL && disk_check_idle(disk, &in_use)
        && setup->host->check_disk(setup->data, disk, &in_use)) {
        (void)disk_check_empty(disk, &content);
    }
    g_autofree char *sectors = setup_output(SETUP_ARGV("blockdev", "--getsz", disk->path));
    found.size_bytes = g_ascii_strtoull(sectors, NULL, 10) * SECTOR_BYTES;
    found.in_use = setup_keep_error(setup, in_use);
    found.content = setup_keep_error(setup, content);
    return found;
}

static void
gather_pool_layout(Setup *setup, const char *name)
{
    static const char *const levels[] = { "raidz", "raidz2", "raidz3" };
    g_autofree char *text = setup_output(SETUP_ARGV("zpool", "status", name));
    g_autoptr(JsonObject) status = disk_health_pool(text);
    JsonArray *tops = q_json_array(status, "children");
    JsonArray *vdevs = tops != NULL && json_array_get_length(tops) > 0
                           ? q_json_array(json_array_get_object_element(tops, 0), "children")
                           : NULL;

    for (guint i = 0; vdevs != NULL && i < json_array_get_length(vdevs); i++) {
        JsonObject *vdev = json_array_get_object_element(vdevs, i);
        const char *label = q_json_string(vdev, "name", "");
        JsonArray *disks = q_json_array(vdev, "children");

        if (q_matches("raidz[123]-\\d+", label) && disks != NULL) {
            setup->facts.pool_raidz = levels[label[strlen("raidz")] - '1'];
            setup->facts.pool_width = json_array_get_length(disks);
        }
    }
}

static bool
gather_storage(Setup *setup, GError **error)
{
    SetupFacts *facts = &setup->facts;
    DiskPool pool = setup_pool(setup);
    g_autoptr(GError) refusal = NULL;

    for (size_t i = 0; i < facts->disk_count; i++) {
        facts->disks[i] = inspect_disk(setup, i);
    }
    facts->has_pool =
        facts->disk_count > 0 && facts->zfs == SETUP_ZFS_USABLE && pool.kind->exists(&pool);
    if (facts->has_pool) {
        gather_pool_layout(setup, pool.name);
    }
    g_autoptr(StorageSet) set = facts->cluster == NULL && setup->options.join != NULL
                                    ? storage_set_parse(setup->storage_cfg, facts->node)
                                    : storage_set_read(ops_cfs(setup->ops, NULL), error);
    if (set == NULL) {
        return false;
    }
    const QSection *storage = storage_set_section(set, pool.name, NULL);
    if (storage != NULL) {
        g_auto(GStrv) nodes = q_split_list(q_section_get(storage, "nodes", facts->node));

        facts->storage_is_defined = true;
        facts->storage_has_node = g_strv_contains((const char *const *)nodes, facts->node);
        facts->storage_blocksize =
            setup_keep(setup, g_strdup(q_section_get(storage, "blocksize", NULL)));
        setup->host->check_storage_id(set, &pool, &refusal);
    } else if (g_regex_match_simple("^(mirror|raidz|draid|spare|log$)", pool.name, 0, 0)) {
        q_set_error(&refusal, Q_ERROR_INVALID, "ZFS reserves the name '%s'", pool.name);
    }
    facts->storage_refusal = setup_keep_error(setup, refusal);
    return true;
}

bool
setup_gather(Setup *setup, GError **error)
{
    SetupFacts *facts = &setup->facts;

    *facts = (SetupFacts){
        .node = setup->ops->node,
        .shares_system = setup_exists(LAB_SOCKET) || !q_service_has_systemd()
                         || setup_exists("/run/systemd/container"),
        .disk_count = setup->options.zfs != NULL ? g_strv_length(setup->options.zfs) : 0,
    };
    g_clear_pointer(&setup->network, json_object_unref);
    ops_clear(setup->ops); /* a join restarts cfsd */
    if (ops_cfs(setup->ops, error) == NULL || (setup->network = network_tools_state(error)) == NULL
        || (facts->hosts = setup_keep(setup, interfaces_file_read(SETUP_HOSTS, error))) == NULL
        || (facts->interfaces = setup_keep(setup, interfaces_file_read(INTERFACES_FILE, error)))
               == NULL) {
        return false;
    }
    gather_network(setup);
    gather_cluster(setup);
    gather_failure_domain(setup);
    setup_gather_watchdog(setup);
    setup_gather_nics(setup);
    facts->lacks_admin = setup_find_admin(setup) == NULL;
    setup_gather_system(setup);
    return gather_storage(setup, error);
}
