#pragma once
#include "base/flow.h"
#include "firewall/core/ruleset.h"

/*
 * Everything that a ruleset is compiled from. A daemon keeps one FwInputs and replaces what has
 * changed; a file is parsed once for each text. firewall/load.h fills it from /etc/pve.
 */

#define FW_CLUSTER_PATH "firewall/cluster.fw"
#define FW_GOOD_DIR "firewall/.good"

typedef enum { FW_FILE_CLUSTER, FW_FILE_HOST, FW_FILE_GUEST, FW_FILE_VNET } FwFileKind;

char *fw_host_path(const char *node); /* "nodes/NODE/host.fw" */
char *fw_guest_path(uint32_t vmid);   /* "firewall/VMID.fw" */
char *fw_vnet_path(const char *vnet); /* "sdn/firewall/VNET.fw" */

/** fw_path_parse: @kind and @owner (transfer full: node, VMID, vnet or "cluster") are optional.
 *  Returns: whether @path is that of a firewall file */
bool fw_path_parse(const char *path, FwFileKind *kind, char **owner);

/** fw_good_path: where the last good version of @path is stored, directly in FW_GOOD_DIR */
char *fw_good_path(const char *path);
/** fw_good_path_source: the reverse. Returns: (nullable): %NULL if it is not a good version */
char *fw_good_path_source(const char *good_path);

typedef struct FwFile FwFile;
typedef struct FwNames FwNames;

/* One file. A removed or emptied file stays in force for as long as its good version exists. */
typedef struct {
    char *path;
    FwFileKind kind;
    char *text; /* NULL: absent */
    char *good; /* the last good version, or NULL */
    char *held; /* if set, `text` counts as broken for this reason */
    uint64_t text_version, good_version, held_version; /* in /etc/pve, for the loader */
    FwFile *parsed_text, *parsed_good;                 /* caches */
} FwSource;

typedef struct {
    uint32_t vmid;
    int index;
    uint8_t mac[6];
    char bridge[32];
    bool firewall;
} FwNicConfig;

typedef struct {
    uint32_t vmid;
    uint8_t mac[6];
    QIp address;
} FwSdnAddress;

/* A running vnet. */
typedef struct {
    char zone[16];
    bool is_evpn;
    bool is_routed; /* its zone can have gateways */
    GArray *snat;   /* QCidr: its subnets with SNAT */
} FwVnetConfig;

typedef struct {
    char *node;
    QIp address;        /* of this node, as its name resolves */
    GArray *interfaces; /* QCidr: each address of this host, with the length of its network */

    GHashTable *alt_names; /* an alternative name of an interface -> its name */

    /* Flow: the node's required flows that have built-in rules. Names of nodes and arbiters are
     * resolved. */
    GPtrArray *flows;
    int64_t now_s; /* Unix time */

    GHashTable *vnets;      /* name -> FwVnetConfig; the file of any other vnet has no effect */
    bool has_name_conflict; /* a vnet is left out because an interface has its name */
    GHashTable *sdn_sets;   /* lower-case name -> GArray of QCidr, in any order */
    GArray *sdn_addresses;  /* FwSdnAddress: the IPAM */

    GArray *nics; /* FwNicConfig; those with `firewall` get chains */
    /* (nullable): VMID -> a number that grows with each start, both as pointers, of the VMs that
     * have a firewall bridge. NULL: all VMs count as running. */
    GHashTable *running;
    GHashTable *sources; /* path -> FwSource; change it only with the functions below */
    FwNames *names;
} FwInputs;

/** fw_inputs_new: @protocols and @services (nullable): the texts of these files in /etc */
FwInputs *fw_inputs_new(const char *node, const char *protocols, const char *services);
void fw_inputs_free(FwInputs *inputs);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwInputs, fw_inputs_free)

/* @path must satisfy fw_path_parse(). %NULL removes. Each returns whether anything changed. */
bool fw_inputs_set_text(FwInputs *inputs, const char *path, const char *text);
bool fw_inputs_set_good(FwInputs *inputs, const char *path, const char *text);
bool fw_inputs_set_held(FwInputs *inputs, const char *path, const char *reason);
FwSource *fw_inputs_source(const FwInputs *inputs, const char *path); /* borrowed, or NULL */

/** fw_text_is_blank: whether a file with @text (nullable) counts as removed */
bool fw_text_is_blank(const char *text);

void fw_inputs_set_nic(FwInputs *inputs, const FwNicConfig *nic); /* adds or replaces */
void fw_inputs_remove_nics(FwInputs *inputs, uint32_t vmid);      /* 0: of all VMs */
const FwNicConfig *fw_inputs_nic(const FwInputs *inputs, uint32_t vmid, int index); /* or NULL */
guint fw_inputs_count_filtered(const FwInputs *inputs, uint32_t vmid); /* NICs with firewall=1 */

FwVnetConfig *fw_inputs_add_vnet(FwInputs *inputs, const char *name); /* (transfer none): zeroed */

/** fw_inputs_interface: Returns: @name, unless that is an alternative name of an interface */
const char *fw_inputs_interface(const FwInputs *inputs, const char *name);

/** fw_inputs_connected_network: the network of this host that holds the node's address. Its family
 *  is 0 if the address is unknown. */
QCidr fw_inputs_connected_network(const FwInputs *inputs);

/** fw_inputs_enabled: FwRuleset.enabled, without compiling */
bool fw_inputs_enabled(FwInputs *inputs);

/**
 * fw_compile:
 *
 * Never fails: a broken file is reported in `errors`, and `files` says what is in force instead.
 * Takes time linear in the size of the inputs, apart from sorting sets.
 *
 * Returns: (transfer full): the ruleset of the node `inputs->node`; independent of @inputs
 */
FwRuleset *fw_compile(FwInputs *inputs);
