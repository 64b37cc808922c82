#pragma once
#include "sdn/core/config.h"

/* The built-in IPAM: which addresses of the subnets are in use. It has no pending state. */

typedef struct {
    QIp ip;
    bool gateway;
    uint32_t vmid;  /* 0: none */
    char *mac;      /* (nullable) */
    char *hostname; /* (nullable) */
} SdnAddress;

typedef struct SdnIpam SdnIpam;

/** sdn_ipam_parse: @text: %NULL or blank is an empty IPAM. Errors: Q_ERROR_INVALID */
SdnIpam *sdn_ipam_parse(const char *text, GError **error);
char *sdn_ipam_text(const SdnIpam *ipam);
bool sdn_ipam_changed(const SdnIpam *ipam); /* since it was parsed */
void sdn_ipam_free(SdnIpam *ipam);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnIpam, sdn_ipam_free)

/** sdn_ipam_addresses: (transfer none) (nullable) (element-type SdnAddress): those of @subnet */
const GPtrArray *sdn_ipam_addresses(const SdnIpam *ipam, const SdnItem *subnet);

/** sdn_ipam_first_user: (nullable): an address of @subnet other than its gateway */
const SdnAddress *sdn_ipam_first_user(const SdnIpam *ipam, const SdnItem *subnet);

/** sdn_address_write: sets the members `gateway`, `vmid`, `mac` and `hostname` that it has */
void sdn_address_write(const SdnAddress *address, JsonObject *entry);

/** sdn_address_user: (transfer full): "VM 100", "MAC address …", "the gateway" */
char *sdn_address_user(const SdnAddress *address);

/**
 * sdn_ipam_follow:
 *
 * Enters the gateways of @pending, and forgets subnets that are in neither configuration.
 *
 * Errors: Q_ERROR_EXISTS if a gateway has an address that is in use. The rest is done even then.
 */
bool sdn_ipam_follow(SdnIpam *ipam, const SdnConfig *pending, const SdnConfig *running,
                     GError **error);

/** sdn_subnet_is_for_hosts: false for the gateway, the network and the broadcast address */
bool sdn_subnet_is_for_hosts(const SdnItem *subnet, const QIp *ip);

/** sdn_ipam_add: copies @address into @subnet. Errors: Q_ERROR_EXISTS, Q_ERROR_INVALID */
bool sdn_ipam_add(SdnIpam *ipam, const SdnItem *subnet, const SdnAddress *address, GError **error);
void sdn_ipam_remove(SdnIpam *ipam, const SdnItem *subnet, const QIp *ip);
const SdnAddress *sdn_ipam_find(const SdnIpam *ipam, const SdnItem *subnet, const QIp *ip);

/** sdn_ipam_find_mac: (nullable): the address of @mac on @vnet. @subnet: (out) (optional) */
const SdnAddress *sdn_ipam_find_mac(const SdnIpam *ipam, const SdnItem *vnet, int family,
                                    const char *mac, const SdnItem **subnet);

typedef struct {
    char key[8]; /* "net0" */
    char bridge[32];
    char mac[18];
    bool is_tagged; /* it has `tag` or `trunks` */
    bool allocate;  /* false: it keeps its addresses, but gets no new one */
} SdnNic;

/**
 * sdn_ipam_assign:
 * @hostname: (nullable)
 * @nics: (element-type SdnNic): all NICs of the VM; none if it is removed
 *
 * Frees the addresses of the VM that belong to none of @nics, and allocates the missing ones in
 * zones with IPAM and DHCP. An address that this call frees is the first choice. DHCP knows a
 * NIC only by its MAC address, so a NIC gets none while another VM has one for that MAC address.
 *
 * Errors: Q_ERROR_FULL names the first NIC without an address. The others have theirs even then.
 */
bool sdn_ipam_assign(SdnIpam *ipam, const SdnConfig *running, uint32_t vmid, const char *hostname,
                     const GArray *nics, GError **error);

/** sdn_ipam_hand_over: gives VM @to the addresses that VM @from has for @mac on @vnet */
void sdn_ipam_hand_over(SdnIpam *ipam, const SdnItem *vnet, const char *mac, uint32_t from,
                        uint32_t to, const char *hostname);
