#pragma once
#include "firewall/daemon/links.h"

/* Puts rulesets into force on this node: the tables, the bridges, the sysctls and the log. */
typedef struct FwEnforcer FwEnforcer;

typedef enum {
    FW_EVENT_TAMPERED,  /* another program has changed the tables */
    FW_EVENT_LOADED,    /* a load in the background has ended: apply the ruleset again */
    FW_EVENT_DEVICES,   /* bridges or taps have changed */
    FW_EVENT_ADDRESSES, /* the host's IP addresses have changed, and perhaps its devices */
} FwEvent;

FwEnforcer *fw_enforcer_new(void (*notify)(FwEvent event, gpointer data), gpointer data);
void fw_enforcer_free(FwEnforcer *enforcer); /* the rules stay in force */

/** fw_enforcer_restore: for when the files cannot be read. Loads the stored rules of the host
 *  unless the kernel has the tables. */
bool fw_enforcer_restore(FwEnforcer *enforcer, GError **error);

/** fw_enforcer_open_links: Returns: (transfer none): the devices, followed until
 * fw_enforcer_clear() */
FwLinks *fw_enforcer_open_links(FwEnforcer *enforcer, GError **error);
FwLinks *fw_enforcer_links(const FwEnforcer *enforcer); /* NULL if they are not open */

/** fw_enforcer_apply: @ruleset must be enabled, and the links open. @replace: not as a difference
 */
bool fw_enforcer_apply(FwEnforcer *enforcer, const FwRuleset *ruleset, bool replace,
                       GError **error);

/** fw_enforcer_is_loading: as fw_kernel_is_loading() */
bool fw_enforcer_is_loading(const FwEnforcer *enforcer, uint32_t vmid);

/** fw_enforcer_follow_links: filters new firewall bridges of NICs that the last ruleset has.
 *  Returns: false if a ruleset must be applied instead */
bool fw_enforcer_follow_links(FwEnforcer *enforcer);

/** fw_enforcer_clear: removes all rules from the kernel. */
bool fw_enforcer_clear(FwEnforcer *enforcer, GError **error);

/** fw_enforcer_save: @ruleset is loaded at the next boot. */
void fw_enforcer_save(FwEnforcer *enforcer, const FwRuleset *ruleset);

/** fw_enforcer_missing_helpers: Returns: (transfer none) (nullable): those of the last ruleset */
const char *const *fw_enforcer_missing_helpers(const FwEnforcer *enforcer);

/** fw_enforcer_counters: as fw_kernel_counters() */
GHashTable *fw_enforcer_counters(FwEnforcer *enforcer, const char *prefix, GError **error);
