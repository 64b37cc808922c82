#include "guest/device/resources.h"
#include <errno.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>
#include "base/sorted.h"
#include "guest/config/host.h"
#include "guest/device/cpu.h"
#include "guest/device/devices.h"
#include "guest/device/folders.h"
#include "guest/device/hook_script.h"
#include "guest/operation/stored.h"
#include "guest/qemu/process_setup.h"
#include "guest/volume/disks.h"
#include "netd/client.h"
#include "netd/firewall_client.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "needs/apart.h"
#include "storage/config/state.h"
#include "storage/files/backing.h"
#include "storage/volume/reserve.h"
#include "sys/wait.h"

enum { FACTS_WAIT_MS = 2000, FACTS_POLL_MS = 20 };

#define REPLICAS_KEY "replica"

typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    SdnLookup *sdn;
    bool activate;
} Lookup;

/* ------------------------------------------------------------------ host resources */

static bool
check_bridge(const Lookup *lookup, const char *subject, GError **error)
{
    g_auto(GStrv) words = g_strsplit(subject, " ", 2);
    const char *name = words[0] != NULL ? words[0] : "";
    int64_t wanted = words[0] != NULL && words[1] != NULL ? g_ascii_strtoll(words[1], NULL, 10) : 0;
    const SdnItem *vnet = sdn_lookup_vnet(lookup->sdn, name);

    if ((vnet != NULL && !sdn_lookup_check(lookup->sdn, vnet, lookup->activate, error))
        || !sdn_lookup_check_name(lookup->sdn, name, error)) {
        return false;
    }
    int mtu = guest_host_interface_mtu(name);
    if (mtu == 0) {
        return vnet != NULL /* it is pending */
               || q_set_error(error, Q_ERROR_NOT_FOUND, "bridge '%s' does not exist on this node",
                              name);
    }
    /* A vnet's MTU is the same on every node. A start checks it, and a running VM may migrate. */
    return wanted <= mtu || vnet != NULL
           || q_set_error(error, Q_ERROR_INVALID,
                          "an MTU of %" G_GINT64_FORMAT " is more than the %d of bridge '%s'",
                          wanted, mtu, name);
}

static bool
check_tags(const Lookup *lookup, const char *bridge, GError **error)
{
    const SdnItem *vnet = sdn_lookup_vnet(lookup->sdn, bridge);

    return vnet == NULL || sdn_vnet_check_tags(vnet, error);
}

static bool
check_device(const Lookup *lookup, const char *subject, GError **error)
{
    g_auto(GStrv) words = g_strsplit(subject, " ", 2);
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    g_autoptr(GError) cause = NULL;

    guest_set(guest_config_main(config), words[0], words[1]);
    if (guest_devices_free(lookup->cfs, guest_config_main(config), &cause)) {
        return true;
    }
    /* The caller puts the VM's own key in front. */
    return q_wrap_error(error, cause, cause->code, "%s", q_error_message_without(cause, words[0]));
}

static bool
check_file(const Lookup *lookup, const char *path, GError **error)
{
    return access(path, F_OK) == 0
           || (errno == ENOENT
                   ? q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' does not exist on this node", path)
                   : q_set_error_errno(error, errno, "'%s'", path));
}

static bool
check_cpu(const Lookup *lookup, const char *model, GError **error)
{
    return guest_host_check_cpu(model, error);
}

static bool
check_cpu_features(const Lookup *lookup, const char *option, GError **error)
{
    return guest_cpu_check_option(lookup->cfs, option, error);
}

static bool
check_program(const Lookup *lookup, const char *name, GError **error)
{
    g_autofree char *path = guest_program_path(name);

    return path != NULL || (strcmp(name, "virtiofsd") == 0 && guest_folders_have_server())
           || q_set_error(error, Q_ERROR_NOT_FOUND, "%s is not installed on this node", name);
}

/* In its default mode, the kernel refuses a mapping that is larger than memory and swap together.
 * Source: Linux, Documentation/mm/overcommit-accounting.rst */
static bool
check_memory(const Lookup *lookup, const char *mib, GError **error)
{
    g_autofree char *mode = NULL;
    struct sysinfo host;

    if (sysinfo(&host) != 0) {
        return true;
    }
    uint64_t limit_mib = ((uint64_t)host.totalram + host.totalswap) * host.mem_unit >> 20;
    return g_ascii_strtoull(mib, NULL, 10) <= limit_mib
           || !g_file_get_contents("/proc/sys/vm/overcommit_memory", &mode, NULL, NULL)
           || mode[0] != '0'
           || q_set_error(error, Q_ERROR_INVALID,
                          "%s MiB are more than this node's memory and swap", mib);
}

/* quorate-netd publishes its other faults itself. A start waits for it, and needs no check. */
static bool
check_firewall(const Lookup *lookup, const char *subject, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (lookup->activate || !netd_firewall_may_be_on(lookup->cfs)) {
        return true;
    }
    g_autoptr(JsonObject) row = netd_call("firewall.status", NULL, NETD_TIMEOUT_MS, &cause);
    return row != NULL || cause->code != Q_ERROR_UNREACHABLE
           || q_set_error(error, Q_ERROR_UNREACHABLE,
                          "node '%s' cannot apply the firewall: quorate-netd does not respond",
                          cfs_client_node(lookup->cfs));
}

/* @path: (out): NULL if the volume is not to be looked up */
static bool
find_volume(const Lookup *lookup, const char *volume, char **path, GError **error)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    Storage *storage = storage_get(lookup->set, id, NULL);

    *path = NULL;
    /* The checks report the storage itself. */
    if (storage == NULL || !storage_is_readable(storage)) {
        return true;
    }
    g_autofree char *directory = storage_section_path(storage_set_section(lookup->set, id, NULL));
    if (!lookup->activate && directory == NULL) {
        return true;
    }
    if (lookup->activate
        && (!storage_activate(storage, error) || !storage_open(lookup->set, volume, error))) {
        return false;
    }
    *path = storage_path(lookup->set, volume, NULL, NULL, NULL, error);
    return *path != NULL;
}

/* A linked clone at @path needs its base image, unless it was rebased by hand. */
static bool
check_base(const Lookup *lookup, const char *volume, const char *path, GError **error)
{
    const char *colon = strchr(volume, ':');
    g_auto(FileVolume) parsed = { 0 };

    if (colon == NULL || !file_volume_parse(colon + 1, &parsed, NULL) || parsed.base == NULL) {
        return true;
    }
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *base = g_build_filename(directory, "..", parsed.base, NULL);
    if (access(base, F_OK) == 0 || errno != ENOENT) {
        return true;
    }
    g_autoptr(StorageVolume) image = storage_volume_stat(lookup->set, volume, NULL);
    return image == NULL || g_strcmp0(image->parent, parsed.base) != 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "the base image of volume '%s' does not exist",
                          volume);
}

/* Returns: (transfer full) (nullable): the volume of @effect under its new name */
static char *
find_renamed(const Lookup *lookup, const Effect *effect)
{
    if (effect->kind == EFFECT_VOLUME_REASSIGNED && effect->target != NULL) {
        return stored_find_volume(lookup->set, (uint32_t)effect->number, effect->target, NULL);
    }
    return effect->kind == EFFECT_VOLUME_CONVERTED ? guest_find_base(lookup->set, effect->volume)
                                                   : NULL;
}

/* An interrupted operation may have renamed it. The node that recovers the VM corrects that. */
static bool
exists_renamed(const Lookup *lookup, const char *volume)
{
    g_autoptr(GPtrArray) effects = storage_journal_entries(lookup->cfs, NULL);

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];
        g_autofree char *found =
            g_strcmp0(effect->volume, volume) == 0 ? find_renamed(lookup, effect) : NULL;

        if (found != NULL) {
            return true;
        }
    }
    return false;
}

/* @writes: only the file system is checked for that: the image of a template is immutable */
static bool
check_access(const Lookup *lookup, const char *volume, bool writes, GError **error)
{
    g_autofree char *path = NULL;

    if (!find_volume(lookup, volume, &path, error)) {
        return false;
    }
    if (path != NULL && path[0] != '/' && lookup->activate) {
        g_autoptr(StorageVolume) found = storage_volume_stat(lookup->set, volume, error);
        return found != NULL;
    }
    if (path == NULL || path[0] != '/') {
        return true;
    }
    if (access(path, F_OK) == 0) {
        if (writes && access(path, W_OK) < 0 && errno == EROFS) {
            return q_set_error(error, Q_ERROR_IO, "volume '%s' is on a read-only file system",
                               volume);
        }
        return lookup->activate /* QEMU reports it */ || check_base(lookup, volume, path, error);
    }
    if (errno != ENOENT) {
        return q_set_error_errno(error, errno, "volume '%s'", volume);
    }
    return (!lookup->activate && exists_renamed(lookup, volume))
           || q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volume);
}

static bool
check_volume(const Lookup *lookup, const char *volume, GError **error)
{
    return check_access(lookup, volume, false, error);
}

/* A directory is shared only because storage.cfg says so, and may be empty on this node. */
static bool
is_in_shared_directory(const Lookup *lookup, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = storage_set_section(lookup->set, id, NULL);

    return section != NULL && storage_section_is_shared(section)
           && storage_type_is_host_directory(storage_type_of(section));
}

static bool
check_disk(const Lookup *lookup, const char *volume, GError **error)
{
    return !is_in_shared_directory(lookup, volume) || check_access(lookup, volume, true, error);
}

static bool
check_readonly_disk(const Lookup *lookup, const char *volume, GError **error)
{
    return !is_in_shared_directory(lookup, volume) || check_volume(lookup, volume, error);
}

/* A start leaves this to QEMU. */
static bool
check_backing(const Lookup *lookup, const char *volume, GError **error)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = storage_set_section(lookup->set, id, NULL);
    g_autofree char *path = NULL;

    return lookup->activate || section == NULL || !storage_section_is_shared(section)
           || !find_volume(lookup, volume, &path, NULL) || path == NULL || path[0] != '/'
           || storage_check_backing_files(section, path, error);
}

static bool
check_hook(const Lookup *lookup, const char *volume, GError **error)
{
    g_autofree char *path = NULL;

    if (!find_volume(lookup, volume, &path, error)) {
        return false;
    }
    g_autoptr(HookScript) script =
        path != NULL ? hook_script_open(lookup->cfs, lookup->set, volume, error) : NULL;
    return path == NULL || script != NULL;
}

bool
guest_resource_check(CfsClient *cfs, StorageSet *set, SdnLookup *sdn, const char *resource,
                     bool activate, GError **error)
{
    static const struct {
        const char *prefix;
        bool (*check)(const Lookup *lookup, const char *subject, GError **error);
    } kinds[] = {
        { "bridge ", check_bridge },   { "tags ", check_tags },
        { "device ", check_device },   { "file ", check_file },
        { "program ", check_program }, { "hook ", check_hook },
        { "snippet ", check_volume },  { "iso ", check_volume },
        { "volume ", check_disk },     { "readonly-volume ", check_readonly_disk },
        { "memory ", check_memory },   { GUEST_FIREWALL_RESOURCE, check_firewall },
        { "cpu ", check_cpu },         { GUEST_CPU_RESOURCE " ", check_cpu_features },
        { "backing ", check_backing },
    };
    Lookup lookup = { cfs, set, sdn, activate };

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (g_str_has_prefix(resource, kinds[i].prefix)) {
            return kinds[i].check(&lookup, resource + strlen(kinds[i].prefix), error);
        }
    }
    g_assert_not_reached();
}

bool
guest_resource_may_hang(const char *resource)
{
    static const char *const safe[] = { "bridge ",        "tags ",      "program ",
                                        "device hostpci", "device usb", "file /usr/",
                                        "file /dev/",     "file /sys/", "cpu ",
                                        "cpu-features ",  "memory " };

    for (size_t i = 0; i < G_N_ELEMENTS(safe); i++) {
        if (g_str_has_prefix(resource, safe[i])) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ nodes */

static void
read_firewall(CfsClient *cfs, GuestNode *node)
{
    g_autofree char *here = cfs_status_get(cfs, NULL, GUEST_FIREWALL_KEY, NULL);

    /* With a reason in it, this node's own key may be out of date. */
    if (g_strcmp0(here, "on") == 0
        || (g_strcmp0(here, "off") != 0 && netd_firewall_may_be_on(cfs))) {
        g_autofree char *ability = cfs_status_get(cfs, node->name, GUEST_FIREWALL_KEY, NULL);
        guest_node_check_firewall(node, ability);
    }
}

GuestNode *
guest_node_read(CfsClient *cfs, StorageSet *set, const char *name, bool facts)
{
    g_autofree char *published = facts ? cfs_status_get(cfs, name, GUEST_FACTS_KEY, NULL) : NULL;
    g_autofree char *replicas = facts ? cfs_status_get(cfs, name, REPLICAS_KEY, NULL) : NULL;
    GuestNode *node = guest_node_new(name, storage_set_config(set), published, replicas);
    g_autoptr(JsonObject) states = storage_states_read(cfs, name);
    g_autoptr(GList) ids = states != NULL ? json_object_get_members(states) : NULL;

    for (GList *id = ids; id != NULL; id = id->next) {
        g_autoptr(GError) lost = NULL;

        if (!storage_state_check(states, name, id->data, &lost)) {
            guest_node_lose_storage(node, id->data, lost->message, false,
                                    storage_state_check_readable(states, name, id->data, NULL));
        }
        JsonArray *apart = q_json_array(q_json_object(states, id->data), "apart");
        for (guint i = 0; apart != NULL && i < json_array_get_length(apart); i++) {
            guest_node_set_apart(node, id->data, q_json_string_at(apart, i));
        }
    }
    read_firewall(cfs, node);
    g_autofree char *conditions = cfs_status_get(cfs, name, NODE_CONDITIONS_KEY, NULL);
    node_conditions_parse(node->conditions, conditions);
    return node;
}

GuestNode *
guest_node_probe(CfsClient *cfs, StorageSet *set, const GuestNeeds *needs)
{
    GuestNode *node = guest_node_read(cfs, set, cfs_client_node(cfs), false);
    g_autoptr(GPtrArray) resources = guest_needs_resources(needs);
    g_autoptr(SdnLookup) sdn = sdn_lookup_new(cfs);

    for (guint i = 0; i < resources->len; i++) {
        g_autoptr(GError) error = NULL;

        if (!guest_resource_check(cfs, set, sdn, resources->pdata[i], true, &error)) {
            guest_node_lose_resource(node, resources->pdata[i], error->message);
        }
    }
    return node;
}

/* (transfer full): name -> whether it is online, as a pointer */
static GHashTable *
read_members(CfsClient *cfs)
{
    GHashTable *members = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(JsonObject) answer = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = answer != NULL ? q_json_object(answer, "nodelist") : NULL;
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;

    for (GList *name = names; name != NULL; name = name->next) {
        bool online = q_json_bool(q_json_object(list, name->data), "online", false);
        g_hash_table_insert(members, g_strdup(name->data), GINT_TO_POINTER(online));
    }
    g_hash_table_replace(members, g_strdup(cfs_client_node(cfs)), GINT_TO_POINTER(true));
    return members;
}

GPtrArray *
guest_nodes_read(CfsClient *cfs, StorageSet *set, GHashTable **online)
{
    g_autoptr(GHashTable) members = read_members(cfs);
    g_autoptr(GPtrArray) names = q_sorted_keys(members);
    GPtrArray *nodes = g_ptr_array_new_with_free_func((GDestroyNotify)guest_node_free);

    if (online != NULL) {
        *online = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    }
    for (guint i = 0; i < names->len; i++) {
        GuestNode *node = guest_node_read(cfs, set, names->pdata[i], true);

        node->offline = g_hash_table_lookup(members, node->name) == NULL;
        g_ptr_array_add(nodes, node);
        if (online != NULL && !node->offline) {
            g_hash_table_add(*online, g_strdup(names->pdata[i]));
        }
    }
    guest_nodes_compare(nodes);
    return nodes;
}

static bool
is_behind(CfsClient *cfs, const char *node, uint64_t version)
{
    g_autofree char *seen = cfs_status_get(cfs, node, GUEST_FACTS_SEEN_KEY, NULL);

    return seen != NULL && seen[0] != '\0' && g_ascii_strtoull(seen, NULL, 10) < version;
}

void
guest_facts_wait(CfsClient *cfs, uint64_t version)
{
    g_autoptr(GHashTable) members = read_members(cfs);
    g_autoptr(GPtrArray) names = q_sorted_keys(members);
    QWait wait = q_wait_begin(FACTS_WAIT_MS, FACTS_POLL_MS);

    for (guint i = 0; i < names->len; i++) {
        while (g_hash_table_lookup(members, names->pdata[i]) != NULL
               && is_behind(cfs, names->pdata[i], version)) {
            if (!q_wait_pause(&wait, NULL)) {
                return;
            }
        }
    }
}
