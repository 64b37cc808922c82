#pragma once
#include "base/error.h"
#include "base/ip.h"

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

typedef enum {
    SDN_TEXT,
    SDN_BOOLEAN,
    SDN_INTEGER,
    SDN_LIST,     /* separated by commas, kept as given */
    SDN_NODE_SET, /* likewise, but an object in the running configuration */
    SDN_LINES,    /* repeated in the file; its values are joined by newlines */
} SdnValueType;

typedef struct {
    const char *name; /* NULL ends the table */
    SdnValueType type;
    const char *types;    /* of the objects that take it, blank separated; NULL: all */
    const char *required; /* likewise; NULL: none */
    const char *doc;
    int64_t min, max;
    const char *words;                 /* the allowed values, blank separated */
    bool (*is_valid)(const char *one); /* of the value, or of each element */
    const char *expected;              /* what is_valid() accepts */
    const char *fallback;              /* the default, for the reference */
    const char *unsupported;           /* the feature that it belongs to, which we do not have */
    bool ignored;                      /* the object works without that feature */
} SdnKey;

typedef struct {
    const char *noun;                      /* "zone"; also the name of its ID in the API */
    const char *plural;                    /* "zones": its member of the running configuration */
    const char *path;                      /* of the pending file */
    const char *types, *unsupported_types; /* blank separated */
    const SdnKey *keys;
} SdnSchema;

const SdnSchema *sdn_schema(SdnKind kind);
const SdnKey *sdn_key(SdnKind kind, const char *name); /* or NULL */

/* Each returns NULL for a valid value, and otherwise the reason (transfer full). */
char *sdn_key_complaint(const SdnKey *key, const char *value);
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
