#include "guest/operation/addresses.h"
#include <string.h>
#include "firewall/budget.h"
#include "guest/config/file.h"
#include "guest/config/host.h"
#include "netdev/name.h"
#include "sdn/store.h"
#include "sys/clock.h"

enum {
    NICS_MAX = 32,
    COMMIT_MS = 60000, /* of retries while other VMs get their addresses */
    START_COMMIT_MS = 3000,
    BACKOFF_FIRST_MS = 10,
    BACKOFF_MAX_MS = 500,
    ETHERNET_MTU = 1500,
};

/* ------------------------------------------------------------------ NICs */

static bool
read_nic(const GuestSection *section, const char *key, SdnNic *nic)
{
    g_autoptr(QPropertyString) net =
        guest_get(section, key) != NULL ? guest_get_properties(section, key, NULL) : NULL;
    const char *bridge = net != NULL ? q_property_get(net, "bridge", NULL) : NULL;

    if (bridge == NULL) {
        return false;
    }
    *nic = (SdnNic){ .is_tagged = q_property_get(net, "tag", NULL) != NULL
                                  || q_property_get(net, "trunks", NULL) != NULL };
    g_strlcpy(nic->key, key, sizeof nic->key);
    g_strlcpy(nic->bridge, bridge, sizeof nic->bridge);
    g_strlcpy(nic->mac, q_property_get(net, "macaddr", ""), sizeof nic->mac);
    nic->allocate = nic->mac[0] != '\0';
    return true;
}

/* A pending NIC that replaces one on the same vnet takes over its address when it is applied. */
GArray *
guest_nics(const GuestConfig *config)
{
    GArray *nics = g_array_new(FALSE, FALSE, sizeof(SdnNic));

    for (int n = 0; config != NULL && n < NICS_MAX; n++) {
        g_autofree char *key = g_strdup_printf("net%d", n);
        SdnNic current = { 0 }, next;

        if (read_nic(guest_config_main(config), key, &current)) {
            g_array_append_val(nics, current);
        }
        if (read_nic(guest_config_pending(config), key, &next)) {
            next.allocate = next.allocate && strcmp(next.bridge, current.bridge) != 0;
            g_array_append_val(nics, next);
        }
    }
    return nics;
}

/* The most NICs with firewall=1 that the VM has, before or after its pending changes. */
static guint
count_filtered(const GuestConfig *config)
{
    guint count = 0;

    for (int n = 0; config != NULL && n < NICS_MAX; n++) {
        const GuestSection *sections[] = { guest_config_main(config),
                                           guest_config_pending(config) };
        g_autofree char *key = g_strdup_printf("net%d", n);
        bool is_filtered = false;

        for (size_t i = 0; i < G_N_ELEMENTS(sections); i++) {
            g_autoptr(QPropertyString) net = guest_get(sections[i], key) != NULL
                                                 ? guest_get_properties(sections[i], key, NULL)
                                                 : NULL;

            is_filtered |= net != NULL && q_property_bool(net, "firewall", false);
        }
        count += is_filtered;
    }
    return count;
}

static const char *
name_of(const GuestConfig *config)
{
    return config != NULL ? guest_get(guest_config_main(config), "name") : NULL;
}

char *
guest_nics_left_behind(CfsClient *cfs, const GuestConfig *config)
{
    g_autoptr(GArray) nics = guest_nics(config);
    g_autoptr(SdnConfig) running = nics->len > 0 ? sdn_running_read(cfs, NULL) : NULL;

    for (guint i = 0; running != NULL && i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);
        const SdnItem *vnet = sdn_config_find(running, SDN_VNET, nic->bridge);

        if (vnet != NULL && vnet->parent != NULL && sdn_is(vnet->parent, "simple")) {
            return g_strdup_printf(
                "%s: vnet '%s' of simple zone '%s' is separate on each node: the "
                "VM leaves its neighbours behind and loses its SNAT connections",
                nic->key, vnet->id, vnet->parent->id);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ the update */

typedef struct {
    const GuestUpdate *update;
    const char *path, *text; /* no text: the configuration is only a condition */
    uint64_t version;
    GArray *before, *after;
    GError **shortage; /* NULL: a NIC without an address is an error */
    SdnFile running, ipam;
    bool keeps_addresses;
} Commit;

static void
commit_clear(Commit *commit)
{
    g_array_unref(commit->before);
    g_array_unref(commit->after);
    sdn_file_clear(&commit->running);
    sdn_file_clear(&commit->ipam);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Commit, commit_clear)

/* Returns: (nullable): the NIC of @nics with the MAC address and bridge of @nic */
static const SdnNic *
find_nic(const GArray *nics, const SdnNic *nic)
{
    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *other = &g_array_index(nics, SdnNic, i);

        if (strcmp(other->bridge, nic->bridge) == 0
            && g_ascii_strcasecmp(other->mac, nic->mac) == 0) {
            return other;
        }
    }
    return NULL;
}

/* Another VM with the MAC address of @nic on the same bridge, such as a restored copy.
 * @name: (out) (optional) (nullable). Returns: its ID, or 0 */
static uint32_t
find_twin(CfsClient *cfs, uint32_t vmid, const SdnNic *nic, char **name)
{
    int64_t after = 0;

    for (bool more = nic->mac[0] != '\0'; more;) {
        JsonObject *arguments = json_object_new();

        json_object_set_int_member(arguments, "after", after);
        json_object_set_string_member(arguments, "containing", nic->mac);
        g_autoptr(JsonObject) page =
            cfs_client_call(cfs, "guests", arguments, CFS_TIMEOUT_MS, NULL);
        JsonArray *rows = page != NULL ? q_json_array(page, "guests") : NULL;

        for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
            JsonObject *row = json_array_get_object_element(rows, i);
            g_autoptr(GuestConfig) config = guest_config_parse(q_json_string(row, "config", ""));
            g_autoptr(GArray) nics = guest_nics(config);

            after = q_json_int(row, "vmid", 0);
            if (after != vmid && find_nic(nics, nic) != NULL) {
                if (name != NULL) {
                    *name = g_strdup(name_of(config));
                }
                return (uint32_t)after;
            }
        }
        more = page != NULL && q_json_bool(page, "more", false);
    }
    return 0;
}

/* DHCP gives the address to both VMs, so it must outlive the NIC that it was allocated for. */
static void
hand_over_to_twins(CfsClient *cfs, const Commit *commit, const SdnConfig *running, SdnIpam *ipam)
{
    for (guint i = 0; i < commit->before->len; i++) {
        const SdnNic *nic = &g_array_index(commit->before, SdnNic, i);
        const SdnItem *vnet = sdn_config_find(running, SDN_VNET, nic->bridge);
        g_autofree char *name = NULL;
        uint32_t twin = vnet != NULL && find_nic(commit->after, nic) == NULL
                            ? find_twin(cfs, commit->update->vmid, nic, &name)
                            : 0;

        if (twin != 0) {
            sdn_ipam_hand_over(ipam, vnet, nic->mac, commit->update->vmid, twin, name);
        }
    }
}

static bool
check_networks(const Commit *commit, const SdnConfig *running, GError **error)
{
    for (guint i = 0; i < commit->after->len; i++) {
        const SdnNic *nic = &g_array_index(commit->after, SdnNic, i);
        const SdnNic *old = find_nic(commit->before, nic);
        const SdnItem *vnet = sdn_config_find(running, SDN_VNET, nic->bridge);

        if ((old == NULL && !netdev_name_check_attach(running, nic->bridge, error))
            || (nic->is_tagged && vnet != NULL && (old == NULL || !old->is_tagged)
                && !sdn_vnet_check_tags(vnet, error))) {
            return q_prefix_error(error, "%s: ", nic->key);
        }
    }
    return true;
}

static bool
needs_address(const GArray *nics, const SdnConfig *running)
{
    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);
        const SdnItem *vnet = sdn_config_find(running, SDN_VNET, nic->bridge);

        if (nic->allocate && vnet != NULL && vnet->parent != NULL
            && sdn_zone_has_dhcp(vnet->parent)) {
            return true;
        }
    }
    return false;
}

/* Broken SDN files stop only the VMs that need a new address. @text: (out): NULL if unchanged */
static bool
assign(CfsClient *cfs, Commit *commit, char **text, GError **error)
{
    const GuestUpdate *update = commit->update;

    if (!sdn_file_read(cfs, SDN_RUNNING_PATH, &commit->running, error)
        || !sdn_file_read(cfs, SDN_IPAM_PATH, &commit->ipam, error)) {
        return false;
    }
    g_autoptr(SdnConfig) running = sdn_config_parse_running(commit->running.text, NULL);
    if (running == NULL || !check_networks(commit, running, error)) {
        return running == NULL;
    }
    bool is_needed = needs_address(commit->after, running);
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(commit->ipam.text, is_needed ? error : NULL);
    if (ipam == NULL) {
        return !is_needed;
    }
    if (commit->shortage != NULL) {
        g_clear_error(commit->shortage);
    }
    hand_over_to_twins(cfs, commit, running, ipam);
    if (!sdn_ipam_assign(ipam, running, update->vmid, name_of(update->after), commit->after,
                         commit->shortage != NULL ? commit->shortage : error)
        && commit->shortage == NULL) {
        return false;
    }
    *text = sdn_ipam_changed(ipam) ? sdn_ipam_text(ipam) : NULL;
    return true;
}

static bool
has_changed(CfsClient *cfs, const SdnFile *file)
{
    g_auto(SdnFile) now = { 0 };

    return sdn_file_read(cfs, file->path, &now, NULL) && now.version != file->version;
}

static bool
commit_with_addresses(CfsClient *cfs, Commit *commit, int limit_ms, GError **error)
{
    int64_t end_ms = q_clock_mono_ms() + limit_ms;

    for (int backoff_ms = BACKOFF_FIRST_MS;; backoff_ms = MIN(2 * backoff_ms, BACKOFF_MAX_MS)) {
        g_autofree char *text = NULL;
        g_autoptr(GError) cause = NULL;

        if (!commit->keeps_addresses && !assign(cfs, commit, &text, error)) {
            return false;
        }
        if (text == NULL && commit->text == NULL) {
            return true;
        }
        g_autoptr(CfsTxn) txn = cfs_txn_new();
        uint32_t vmid = commit->update->vmid;
        uint64_t journal = CFS_ABSENT;
        cfs_txn_if_version(txn, commit->path, commit->version);
        if (commit->text != NULL) {
            cfs_txn_write(txn, commit->path, commit->text);
            if (!operation_amend(cfs, txn, vmid, commit->text, commit->update->journal, &journal,
                                 error)) {
                return false;
            }
        }
        if (text != NULL) {
            cfs_txn_if_version(txn, SDN_RUNNING_PATH, commit->running.version);
            cfs_txn_if_version(txn, SDN_IPAM_PATH, commit->ipam.version);
            cfs_txn_write(txn, SDN_IPAM_PATH, text);
        }
        if (cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || q_clock_mono_ms() > end_ms
            || !((text != NULL
                  && (has_changed(cfs, &commit->ipam) || has_changed(cfs, &commit->running)))
                 || (commit->text != NULL && operation_journal_has_changed(cfs, vmid, journal)))) {
            return q_propagate_error(error, &cause);
        }
        g_usleep((gulong)g_random_int_range(0, backoff_ms * 1000));
    }
}

bool
guest_addresses_write(CfsClient *cfs, GuestUpdate update, const char *path, uint64_t version,
                      const char *text, GError **error)
{
    g_auto(Commit) commit = {
        &update, path, text, version, guest_nics(update.before), guest_nics(update.after)
    };
    bool is_same = update.after != NULL && commit.before->len == commit.after->len
                   && (commit.after->len == 0
                       || (g_strcmp0(name_of(update.before), name_of(update.after)) == 0
                           && memcmp(commit.before->data, commit.after->data,
                                     commit.after->len * sizeof(SdnNic))
                                  == 0));
    guint filtered = count_filtered(update.after);

    if (filtered > count_filtered(update.before)
        && !fw_budget_check_nics(cfs, update.vmid, filtered, error)) {
        return false;
    }
    commit.keeps_addresses = is_same;
    /* An old NIC without an address must not make an unrelated change fail. */
    for (guint i = 0; i < commit.after->len; i++) {
        SdnNic *nic = &g_array_index(commit.after, SdnNic, i);
        const SdnNic *old = find_nic(commit.before, nic);

        nic->allocate = nic->allocate && (old == NULL || !old->allocate);
    }
    return commit_with_addresses(cfs, &commit, COMMIT_MS, error);
}

/* ------------------------------------------------------------------ the start */

static char *
mtu_warning(const GuestSection *section, const SdnNic *nic, const SdnConfig *running)
{
    g_autoptr(QPropertyString) net = guest_get_properties(section, nic->key, NULL);
    int mtu = guest_host_interface_mtu(nic->bridge);

    if (net == NULL || sdn_config_find(running, SDN_VNET, nic->bridge) == NULL || mtu == 0
        || mtu >= ETHERNET_MTU || strcmp(q_property_get(net, "model", ""), "virtio") == 0) {
        return NULL;
    }
    return g_strdup_printf(
        "%s: vnet '%s' has an MTU of %d, which only a VirtIO NIC receives: set it "
        "in the guest, or larger frames are lost",
        nic->key, nic->bridge, mtu);
}

static void
warn_of_twins(const GuestCall *call, const GuestConfig *config)
{
    g_autoptr(GArray) nics = guest_nics(config);

    for (guint i = 0; i < nics->len; i++) {
        const SdnNic *nic = &g_array_index(nics, SdnNic, i);
        uint32_t twin =
            find_nic(nics, nic) == nic ? find_twin(call->cfs, call->vmid, nic, NULL) : 0;

        if (twin != 0) {
            guest_say(call,
                      "WARN: %s: VM %u has the same MAC address %s on '%s': change it before both "
                      "VMs run",
                      nic->key, twin, nic->mac, nic->bridge);
        }
    }
}

void
guest_addresses_prepare(const GuestCall *call)
{
    CfsClient *cfs = call->cfs;
    g_autoptr(SdnConfig) running = sdn_running_read(cfs, NULL);
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, call->vmid, NULL);
    g_autoptr(GError) shortage = NULL, error = NULL;

    if (file != NULL) {
        warn_of_twins(call, file->config);
    }
    if (file == NULL || running == NULL || running->items[SDN_VNET]->len == 0) {
        return;
    }
    GuestUpdate update = { call->vmid, file->config, file->config };
    g_auto(Commit) commit = { &update,
                              file->path,
                              NULL,
                              file->version,
                              guest_nics(file->config),
                              guest_nics(file->config),
                              &shortage };
    if (!commit_with_addresses(cfs, &commit, START_COMMIT_MS, &error)) {
        q_prefix_error(&error, "cannot allocate addresses: ");
    }
    if (error != NULL || shortage != NULL) {
        guest_say(call, "WARN: %s", error != NULL ? error->message : shortage->message);
    }
    for (guint i = 0; i < commit.after->len; i++) {
        g_autofree char *text = mtu_warning(guest_config_main(file->config),
                                            &g_array_index(commit.after, SdnNic, i), running);
        if (text != NULL) {
            guest_say(call, "WARN: %s", text);
        }
    }
}
