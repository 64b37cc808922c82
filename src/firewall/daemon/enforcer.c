#include "firewall/daemon/enforcer.h"
#include "base/string_list.h"
#include "firewall/daemon/host.h"
#include "firewall/daemon/log.h"
#include "sys/log.h"

struct FwEnforcer {
    FwKernel *kernel;
    FwHost *host;
    FwLinks *links;          /* (nullable) */
    FwLogger *logger;        /* (nullable) */
    GHashTable *vnet_macs;   /* (nullable): those in the kernel's rules */
    NetdevMarkFilter *guard; /* NULL: the kernel cannot have one, or it was not needed yet */
    bool guard_failed;
    char **missing_helpers;
    bool clear;              /* the kernel is known to have no rules */
    bool has_missed_packets; /* it had none since they were last applied */
    bool logger_failed;      /* and that was logged */
    void (*notify)(FwEvent event, gpointer data);
    gpointer data;
};

static void
on_tampered(gpointer data)
{
    FwEnforcer *enforcer = data;

    enforcer->notify(FW_EVENT_TAMPERED, enforcer->data);
}

static void
on_loaded(gpointer data)
{
    FwEnforcer *enforcer = data;

    enforcer->notify(FW_EVENT_LOADED, enforcer->data);
}

static void
on_links(bool addresses, gpointer data)
{
    FwEnforcer *enforcer = data;

    enforcer->notify(addresses ? FW_EVENT_ADDRESSES : FW_EVENT_DEVICES, enforcer->data);
}

FwLinks *
fw_enforcer_open_links(FwEnforcer *enforcer, GError **error)
{
    if (enforcer->links == NULL) {
        enforcer->links = fw_links_new(on_links, enforcer, error);
    }
    enforcer->clear = false;
    return enforcer->links;
}

FwLinks *
fw_enforcer_links(const FwEnforcer *enforcer)
{
    return enforcer->links;
}

static void
start_logging(FwEnforcer *enforcer, bool conntrack)
{
    g_autoptr(GError) error = NULL;

    if (enforcer->logger == NULL) {
        enforcer->logger = fw_logger_new(&error);
    }
    if (enforcer->logger != NULL) {
        fw_logger_follow_conntrack(enforcer->logger, conntrack, &error);
    }
    if (error != NULL && !enforcer->logger_failed) {
        q_warn("the firewall log will be incomplete: %s", error->message);
    }
    enforcer->logger_failed = error != NULL;
}

bool
fw_enforcer_restore(FwEnforcer *enforcer, GError **error)
{
    enforcer->clear = false;
    return fw_kernel_has_tables() || fw_host_load_saved(enforcer->kernel, error);
}

/* The rules work without the guard, so its failure must not keep VMs from starting. */
static void
give_up_guard(FwEnforcer *enforcer, const GError *error)
{
    q_warn("VMs will be unfiltered whenever another program flushes nftables, until the rules are "
           "restored: %s",
           error->message);
    enforcer->guard_failed = true;
    g_clear_pointer(&enforcer->guard, netdev_mark_filter_free);
    fw_links_guard(enforcer->links, NULL, NULL);
}

static void
load_guard(FwEnforcer *enforcer)
{
    g_autoptr(GError) error = NULL;

    if (enforcer->guard == NULL && !enforcer->guard_failed) {
        enforcer->guard = netdev_mark_filter_new(FW_NFT_MARK_PASSED, &error);
    }
    if (error != NULL) {
        give_up_guard(enforcer, error);
    }
}

/* Returns: false if the rules must be applied again, without the guard's mark */
static bool
attach_guard(FwEnforcer *enforcer)
{
    g_autoptr(GError) error = NULL;

    if (enforcer->guard != NULL && !fw_links_guard(enforcer->links, enforcer->guard, &error)) {
        give_up_guard(enforcer, error);
    }
    return error == NULL;
}

static FwNftOptions
options_for(FwEnforcer *enforcer, const FwRuleset *ruleset)
{
    g_strfreev(enforcer->missing_helpers);
    enforcer->missing_helpers =
        ruleset->enabled ? fw_host_missing_helpers(enforcer->host, &ruleset->settings) : NULL;
    return (FwNftOptions){ .marks_passed = enforcer->guard != NULL,
                           .vnet_macs = enforcer->vnet_macs,
                           .missing_helpers = fw_enforcer_missing_helpers(enforcer) };
}

static bool
load_ruleset(FwEnforcer *enforcer, const FwRuleset *ruleset, GError **error)
{
    FwNftOptions options = options_for(enforcer, ruleset);
    FwNft *nft = fw_nft_new(ruleset, &options);

    fw_links_assign_zones(enforcer->links, nft, NULL);
    fw_links_call_netfilter(enforcer->links, FW_LINKS_BEFORE, NULL); /* tried again afterwards */
    return fw_kernel_apply(enforcer->kernel, nft, error);
}

static bool
load_or_replace(FwEnforcer *enforcer, const FwRuleset *ruleset, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (fw_kernel_content(enforcer->kernel) != NULL && load_ruleset(enforcer, ruleset, &cause)) {
        return true;
    }
    if (cause != NULL) {
        q_warn("cannot apply a change, so replacing the firewall's tables: %s", cause->message);
    }
    return load_ruleset(enforcer, ruleset, error);
}

bool
fw_enforcer_is_loading(const FwEnforcer *enforcer, uint32_t vmid)
{
    return fw_kernel_is_loading(enforcer->kernel, vmid);
}

bool
fw_enforcer_apply(FwEnforcer *enforcer, const FwRuleset *ruleset, bool replace, GError **error)
{
    g_autoptr(GError) unprepared = NULL;

    /* Without br_netfilter the host's rules still work, and the NICs' packets are dropped. */
    fw_host_prepare(&unprepared);
    start_logging(enforcer, ruleset->settings.log_conntrack);
    load_guard(enforcer);
    fw_links_set_vnets(enforcer->links, ruleset);
    g_clear_pointer(&enforcer->vnet_macs, g_hash_table_unref);
    enforcer->vnet_macs = fw_links_vnet_macs(enforcer->links);

    if (replace) {
        fw_kernel_distrust(enforcer->kernel);
    }
    if (!load_or_replace(enforcer, ruleset, error)
        || !fw_links_call_netfilter(enforcer->links, FW_LINKS_AFTER, error)) {
        return false;
    }
    if (enforcer->has_missed_packets) {
        fw_links_resume_zones(enforcer->links);
        enforcer->has_missed_packets = false;
    }
    if (!attach_guard(enforcer)) {
        return fw_enforcer_apply(enforcer, ruleset, false, error);
    }
    fw_host_tune(enforcer->host, &ruleset->settings);
    if (unprepared != NULL) {
        g_propagate_error(error, g_steal_pointer(&unprepared));
        return false;
    }
    return true;
}

bool
fw_enforcer_follow_links(FwEnforcer *enforcer)
{
    FwNft *nft = fw_kernel_content(enforcer->kernel);
    g_autoptr(GHashTable) macs = fw_links_vnet_macs(enforcer->links);
    g_autoptr(GString) commands = g_string_new(NULL);

    if (nft == NULL || !q_string_tables_equal(macs, enforcer->vnet_macs)) {
        return false;
    }
    fw_links_assign_zones(enforcer->links, nft, commands);
    return fw_kernel_run(enforcer->kernel, commands->str, NULL)
           && fw_links_call_netfilter(enforcer->links, FW_LINKS_AFTER, NULL)
           && attach_guard(enforcer);
}

bool
fw_enforcer_clear(FwEnforcer *enforcer, GError **error)
{
    if (enforcer->clear) {
        return true;
    }
    /* An earlier process may have set up the bridges, even if its tables were flushed. */
    fw_enforcer_open_links(enforcer, NULL);
    if ((enforcer->links != NULL && !fw_links_guard(enforcer->links, NULL, error))
        || !fw_kernel_apply(enforcer->kernel, fw_nft_new(&(FwRuleset){ 0 }, NULL), error)
        || (enforcer->links != NULL
            && !fw_links_call_netfilter(enforcer->links, FW_LINKS_OFF, error))) {
        return false;
    }
    g_clear_pointer(&enforcer->links, fw_links_free);
    g_clear_pointer(&enforcer->logger, fw_logger_free);
    enforcer->clear = enforcer->has_missed_packets = true;
    return true;
}

void
fw_enforcer_save(FwEnforcer *enforcer, const FwRuleset *ruleset)
{
    FwNftOptions options = options_for(enforcer, ruleset);

    fw_host_save(enforcer->host, ruleset, &options);
}

const char *const *
fw_enforcer_missing_helpers(const FwEnforcer *enforcer)
{
    return (const char *const *)enforcer->missing_helpers;
}

GHashTable *
fw_enforcer_counters(FwEnforcer *enforcer, const char *prefix, GError **error)
{
    return fw_kernel_counters(enforcer->kernel, prefix, error);
}

FwEnforcer *
fw_enforcer_new(void (*notify)(FwEvent event, gpointer data), gpointer data)
{
    FwEnforcer *enforcer = g_new0(FwEnforcer, 1);

    enforcer->kernel = fw_kernel_new(on_tampered, on_loaded, enforcer);
    enforcer->host = fw_host_new();
    enforcer->notify = notify;
    enforcer->data = data;
    return enforcer;
}

void
fw_enforcer_free(FwEnforcer *enforcer)
{
    fw_kernel_free(enforcer->kernel);
    fw_host_free(enforcer->host);
    fw_links_free(enforcer->links);
    fw_logger_free(enforcer->logger);
    g_clear_pointer(&enforcer->vnet_macs, g_hash_table_unref);
    netdev_mark_filter_free(enforcer->guard);
    g_strfreev(enforcer->missing_helpers);
    g_free(enforcer);
}
