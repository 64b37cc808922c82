#pragma once
#include "base/ip.h"
#include "base/key.h"

/* The objects of the SDN configuration and their options: one table for files, API and checks. */

typedef enum { SDN_ZONE, SDN_VNET, SDN_SUBNET, SDN_CONTROLLER } SdnKind;
enum { SDN_KINDS = SDN_CONTROLLER + 1 };

#define SDN_DIR "sdn"
#define SDN_RUNNING_PATH "sdn/.running-config"
#define SDN_PREVIOUS_PATH "sdn/.running-config.previous"
#define SDN_LOCK_PATH "sdn/.lock"
#define SDN_IPAM_PATH "sdn/pve-ipam-state.json"
#define SDN_LOCAL_ZONE "localnetwork" /* stands for a node's ordinary bridges */

enum { SDN_VLAN_MAX = 4094, SDN_VNI_MAX = 16777215, SDN_VXLAN_PORT = 4789, SDN_MTU_MIN = 576 };

/* A Q_KEY_SET is an object in the running configuration. The values of Q_KEY_LINES are joined by
 * line breaks. */
extern const QKey sdn_zone_keys[], sdn_vnet_keys[], sdn_subnet_keys[], sdn_controller_keys[];

typedef struct {
    const char *noun;                      /* "zone"; also the name of its ID in the API */
    const char *plural;                    /* "zones": its member of the running configuration */
    const char *path;                      /* of the pending file */
    const char *types, *unsupported_types; /* blank separated */
    const QKey *keys;
} SdnSchema;

const SdnSchema *sdn_schema(SdnKind kind);
const QKey *sdn_key(SdnKind kind, const char *name); /* or NULL */

/** sdn_id_complaint: (transfer full) (nullable): why @id is invalid */
char *sdn_id_complaint(SdnKind kind, const char *id);

/** sdn_subnet_id: (transfer full): "ZONE-NETWORK-LENGTH" */
char *sdn_subnet_id(const char *zone, const QCidr *network);
bool sdn_subnet_id_parse(const char *id, QCidr *network);

/** sdn_cidr_text: (transfer full): with the length also for a single address */
char *sdn_cidr_text(const QCidr *network);

typedef struct {
    QIp first, last;
} SdnRange;

/** sdn_range_parse: "start-address=A,end-address=B", with A <= B */
bool sdn_range_parse(const char *text, SdnRange *range);

bool sdn_mac_parse(const char *text, uint8_t mac[6]); /* unicast, and not zero */
