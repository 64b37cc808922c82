#pragma once
#include "base/json.h"
#include "base/section_config.h"
#include "sdn/core/schema.h"

/* The pending or the running SDN configuration as a value. Reading keeps what it does not know;
 * validate.h finds the errors. */

typedef struct SdnItem SdnItem;
struct SdnItem {
    SdnKind kind;
    char *id, *type;
    char *subject;         /* "zone east": unique over all kinds */
    GHashTable *values;    /* key -> text */
    const SdnItem *parent; /* (nullable): the zone of a vnet, the vnet of a subnet */
    GPtrArray *children;   /* SdnItem, borrowed, sorted by ID: the reverse */
    QCidr network;         /* of a subnet; family 0 if its ID is invalid */
};

typedef struct {
    int64_t version;             /* 0: pending, or never applied */
    GPtrArray *items[SDN_KINDS]; /* SdnItem, sorted by ID */
    GHashTable *by_id[SDN_KINDS];
    GHashTable *mtus;  /* zone -> its default MTU as fixed at apply, as a pointer */
    GPtrArray *syntax; /* char *: "FILE: line N: problem" */
} SdnConfig;

SdnConfig *sdn_config_from_files(QSectionConfig *const files[SDN_KINDS]);

/** sdn_config_from_texts: @texts: of the pending files, each nullable */
SdnConfig *sdn_config_from_texts(const char *const texts[SDN_KINDS]);

/** sdn_config_parse_running: @text: %NULL or blank is an empty configuration.
 *  Errors: Q_ERROR_INVALID if it is not JSON of the right shape */
SdnConfig *sdn_config_parse_running(const char *text, GError **error);
char *sdn_config_running_text(const SdnConfig *config);

void sdn_config_free(SdnConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnConfig, sdn_config_free)

const SdnItem *sdn_config_find(const SdnConfig *config, SdnKind kind, const char *id); /* or NULL */

/** sdn_config_equal: whether both have the same objects with the same values */
bool sdn_config_equal(const SdnConfig *a, const SdnConfig *b);

/** sdn_config_equal_on: likewise for the objects that concern @node */
bool sdn_config_equal_on(const SdnConfig *a, const SdnConfig *b, const char *node);

/** sdn_config_restore: makes @file hold the objects of @config. Comments and the spelling of
 *  unchanged values stay. */
void sdn_config_restore(const SdnConfig *config, SdnKind kind, QSectionConfig *file);

/** sdn_section_set: as q_section_set(), but splits a value of Q_KEY_LINES into its lines */
void sdn_section_set(QSection *section, const char *key, const char *value);

/* ------------------------------------------------------------------ items */

const char *sdn_get(const SdnItem *item, const char *key); /* or NULL */
int64_t sdn_get_int(const SdnItem *item, const char *key, int64_t fallback);
bool sdn_get_bool(const SdnItem *item, const char *key);
bool sdn_get_ip(const SdnItem *item, const char *key, QIp *address);
GArray *sdn_get_ips(const SdnItem *item, const char *key); /* (transfer full): QIp, no repeats */
GArray *sdn_get_ranges(const SdnItem *subnet);             /* (transfer full): SdnRange, sorted */
bool sdn_lists(const SdnItem *item, const char *key, const char *element);
bool sdn_is(const SdnItem *item, const char *types); /* blank separated */

bool sdn_zone_is_on(const SdnItem *zone, const char *node);
bool sdn_zone_has_ipam(const SdnItem *zone);
bool sdn_zone_has_dhcp(const SdnItem *zone);

/** sdn_vnet_check_tags: Errors: Q_ERROR_INVALID unless NICs may have `tag` or `trunks` on @vnet */
[[nodiscard]] bool sdn_vnet_check_tags(const SdnItem *vnet, GError **error);

/** sdn_subnet_gateway: whether nodes have a gateway address for it: only in simple and evpn zones
 */
bool sdn_subnet_gateway(const SdnItem *subnet, QIp *gateway);

/** sdn_node_controller: (nullable): the bgp controller of @node */
const SdnItem *sdn_node_controller(const SdnConfig *config, const char *node);

/* ------------------------------------------------------------------ for the API */

JsonObject *sdn_item_json(const SdnItem *item);

/** sdn_item_pending_json: the running values, with `state` and `pending` if @pending differs.
 *  One of the two may be %NULL. */
JsonObject *sdn_item_pending_json(const SdnItem *running, const SdnItem *pending);
