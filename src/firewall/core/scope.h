#pragma once
#include "firewall/core/file.h"

/* Finds the alias, IP set or group that a name in a file refers to. */

#define FW_LOCAL_NETWORK "local_network" /* an alias that always exists */
#define FW_MANAGEMENT "management"       /* an IP set that always exists */

typedef struct {
    const FwInputs *inputs;
    const FwFile *file;    /* that holds the reference; cluster.fw for the rules of a group */
    const FwFile *cluster; /* or NULL */
} FwScope;

/** fw_scope: @cluster (nullable) is not used if @file is cluster.fw itself */
FwScope fw_scope(const FwInputs *inputs, const FwFile *file, const FwFile *cluster);

typedef enum { FW_REF_ALIAS, FW_REF_SET, FW_REF_GROUP } FwRefKind;

/* In the order in which they are searched. */
typedef enum { FW_LEVEL_GUEST, FW_LEVEL_DC, FW_LEVEL_SDN } FwLevel;

const char *fw_level_name(FwLevel level); /* "guest", "dc", "sdn" */

typedef struct {
    FwRefKind kind;
    FwLevel level;
    bool qualified;           /* the reference names the level */
    const char *name;         /* as written, without "+" and level */
    QCidr prefix;             /* of an alias; family 0 if local_network is unknown */
    const FwSection *section; /* of a set or group; NULL for SDN's and an undeclared `management` */
} FwRef;

/** fw_scope_find: @text: "[LEVEL/]NAME", without the "+" of a set; @ref points into it */
bool fw_scope_find(const FwScope *scope, FwRefKind kind, const char *text, FwRef *ref,
                   GError **error);

/** fw_scope_entry: the network of an entry of an IP set, which may name an alias */
bool fw_scope_entry(const FwScope *scope, const FwItem *entry, QCidr *prefix, GError **error);

/** fw_scope_sdn_set: Returns: (element-type QCidr) (nullable): borrowed */
const GArray *fw_scope_sdn_set(const FwScope *scope, const char *name);

/** fw_looks_like_name: whether @text is to be read as an alias rather than as an address */
bool fw_looks_like_name(const char *text);
