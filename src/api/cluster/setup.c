#include "api/cluster/setup.h"
#include "api/call.h"
#include "api/nodes/disk_users.h"
#include "ops/setup/command.h"

static JsonNode *
host_request(gpointer data, const char *verb_name, const char *path, JsonObject *parameters,
             GError **error)
{
    ApiCall *call = data;
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return api_on_node(call, call->node, verb, path, parameters, error);
}

static bool
host_is_given(gpointer call, const char *option)
{
    return api_given(call, option);
}

static bool
host_check_disk(gpointer call, const Disk *disk, GError **error)
{
    return disk_users_check_disk(call, disk, error);
}

static bool
host_add_storage(gpointer call, const DiskPool *pool, GError **error)
{
    return disk_users_add_storage(call, pool, error);
}

static JsonNode *
setup_method_run(ApiCall *call, const void *options, GError **error)
{
    static const SetupHost host = { .request = host_request,
                                    .is_given = host_is_given,
                                    .check_disk = host_check_disk,
                                    .check_storage_id = disk_users_check_id,
                                    .add_storage = host_add_storage,
                                    .error_text = api_error_text };

    return setup_run(api_ops(call), options, &host, call, error);
}

/* clang-format off */
#define OPTION(FIELD, KIND, ...) API_PARAM(SetupOptions, FIELD, KIND, .optional = true, __VA_ARGS__)
static const ApiParam setup_params[] = {
    OPTION(create, API_STRING, .doc = "Create a cluster of this name."),
    OPTION(join, API_STRING, .secret = true, .doc = "Join a cluster with this token, from 'pvecm setup' or 'pvecm token' on a member."),
    OPTION(replace, API_BOOLEAN, .def = "0", .requires = "join",
           .doc = "Take the place of the dead member of the same name, with its ID, votes, VMs, rules and jobs."),
    OPTION(zfs, API_LIST, .doc = "Unused disks for a ZFS pool, separated by commas."),
    OPTION(storage, API_STORAGE, .def = "local-zfs", .max_length = 100, .doc = "Name of the pool and ID of its storage."),
    OPTION(raidlevel, API_ENUM, .requires = "zfs", API_VALUES("single", "mirror", "raid10", "raidz", "raidz2", "raidz3"),
           .doc = "By default a mirror for two disks, raid10 for a larger even number, and raidz for an odd one."),
    OPTION(wipe, API_BOOLEAN, .def = "0", .doc = "Erase old partitions and file systems on the named disks. A disk in use is still refused."),
    OPTION(address, API_STRING, .doc = "Address of this host for its name, the bridge and Corosync's link 0; detected by default."),
    OPTION(link1, API_STRING, .doc = "Address of this host for a second Corosync link, or 'none'; detected by default."),
    OPTION(failure_domain, API_STRING, API_NAME("failure-domain"), .format = "failure-domain",
           .doc = "Name of the room or rack whose nodes can fail together with this one."),
    OPTION(bridge, API_BOOLEAN, .def = "1", .doc = "Create the bridge vmbr0."),
    OPTION(pin_nics, API_BOOLEAN, API_NAME("pin-nics"), .def = "1", .doc = "Pin the present name of each NIC to its MAC address."),
    OPTION(accept_virtual, API_BOOLEAN, API_NAME("accept-virtual"), .def = "0",
           .doc = "Allow HA on a host that is a virtual machine. It must never be paused, saved or migrated."),
    OPTION(yes, API_BOOLEAN, .def = "0", .doc = "Ask no questions."),
    OPTION(dry_run, API_BOOLEAN, API_NAME("dry-run"), .def = "0", .doc = "Print the plan, and change nothing."),
    { 0 },
};
/* clang-format on */

const ApiMethod api_pvecm_setup = {
    .name = "pvecm_setup",
    .doc = "Prepare a new Debian host (name, time, bridge, watchdog, ZFS), and create or join a "
           "cluster. It can be repeated.",
    .params = setup_params,
    .returns = API_OBJECT,
    .access = "root",
    .talks = true,
    .run = setup_method_run,
};
