#pragma once
#include "base/data_position.h"
#include "base/node_condition.h"
#include "storage/core/storage_cfg.h"

/* What one node offers to VMs: the other input of the checks in needs.h. */

/* Status keys that quorate-schedd publishes. A node of an older version has neither. */
#define GUEST_FACTS_KEY "vm-facts"           /* guest_facts_text() */
#define GUEST_FACTS_SEEN_KEY "vm-facts-seen" /* the newest file version that the facts cover */

/* The status key of quorate-netd: "on" or "off", as the cluster's firewall is, and then a blank and
 * the reason if this node cannot filter. A node of an older version has no such key. */
#define GUEST_FIREWALL_KEY "firewall-ability"
#define GUEST_FIREWALL_RESOURCE "firewall rules"         /* what a NIC with firewall=1 needs */
#define GUEST_QEMU_RESOURCE "qemu"                       /* every VM needs it */
#define GUEST_MIGRATION_RESOURCE "migration-network"     /* an address in that of datacenter.cfg */
#define GUEST_REPLICATION_RESOURCE "replication-network" /* likewise */
#define GUEST_CPU_RESOURCE                                                                         \
    "cpu-features" /* the kind of resource that a VM's `cpu` needs with KVM */

/* What only the node itself can find out. Whatever is unknown does not rule the node out. */
typedef struct {
    int cpus;                   /* 0: unknown */
    int qemu_major, qemu_minor; /* 0: unknown */
    bool has_kvm, lacks_kvm;    /* neither: unknown */
    GHashTable *missing;        /* (nullable): host resource (needs.h) -> why it is not usable */

    /* Interned strings, all NULL if unknown. The lists are names between blanks: what VMs can have.
     */
    const char *cpu_vendor, *cpu_features, *cpu_models;

    /* (nullable): the VMs that run here with the model `host` or `max`, by the features that they
     * have turned off: { "": "100 101", "aes avx": "102" } */
    JsonObject *host_cpu_vms;
} GuestFacts;

/** guest_facts_text: (transfer full): JSON of at most @max_bytes.
 *  @omitted: (out): how many missing resources did not fit; CD-ROM images go first */
char *guest_facts_text(const GuestFacts *facts, size_t max_bytes, guint *omitted);

typedef struct {
    const QSection *section;
    bool shared, disabled;
    bool on_node;      /* by the storage's `nodes` */
    bool takes_images; /* by its `content` */
    char *lost;        /* why it does not respond on this node; NULL: it does */
    bool lost_for_long;
    bool is_readable; /* although it is lost: it only refuses writes */
} GuestNodeStorage;

typedef struct {
    char *name;
    GuestFacts facts;
    GHashTable *storages;  /* ID -> GuestNodeStorage, all of storage.cfg */
    JsonObject *replicas;  /* (nullable): VMID -> row, see guest_node_replica() */
    GPtrArray *conditions; /* NodeCondition; the caller adds them with node_conditions_parse() */
    bool kvm_elsewhere;    /* another node has KVM, so emulation is a last resort */
    bool offline;          /* its facts are the last that it published */
    guint peer; /* index of the first node that differs from this one only in name and replicas */
} GuestNode;

/** guest_node_new: @storages: must outlive the node. @facts, @replicas: (nullable): the texts of
 *  the node's status keys. */
GuestNode *guest_node_new(const char *name, const StorageConfig *storages, const char *facts,
                          const char *replicas);
void guest_node_free(GuestNode *node);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestNode, guest_node_free)

/** guest_node_lose_storage: @why: (nullable): a whole message. An unknown @id is ignored. */
void guest_node_lose_storage(GuestNode *node, const char *id, const char *why, bool for_long,
                             bool is_readable);

/** guest_node_lacks: (nullable): why @node lacks @resource; borrowed */
const char *guest_node_lacks(const GuestNode *node, const char *resource);
void guest_node_lose_resource(GuestNode *node, const char *resource, const char *why);

/** guest_node_ignore_configured_cpu: for a VM that continues with the CPU that it had. */
void guest_node_ignore_configured_cpu(GuestNode *node);

bool guest_firewall_is_on(const char *ability); /* @ability: (nullable): of GUEST_FIREWALL_KEY */

/** guest_node_check_firewall: call it if the firewall is on. @ability: (nullable): the node's */
void guest_node_check_firewall(GuestNode *node, const char *ability);

/** guest_nodes_compare: sets kvm_elsewhere and peer. @nodes: (element-type GuestNode): the cluster,
 *  all made from one StorageConfig */
void guest_nodes_compare(GPtrArray *nodes);

/* The replica of one VM on a node. Strings are borrowed from the node. */
typedef struct {
    int64_t time_s;        /* when its disks were captured */
    int64_t max_loss_s;    /* as in HaCopy */
    const char *doubt;     /* (nullable): why its disks may be of different times */
    const char *outdated;  /* (nullable): the rollback, resize or replacement that it predates */
    const char *tags;      /* (nullable): guest_replica_tag() of each volume; NULL: it has all */
    const char *session;   /* (nullable): of a synchronous job */
    DataPosition position; /* unknown if an older release has written it */
    const char *locked_by; /* (nullable): another VM or program that prevents a migration */
    bool is_locked_by_vm;  /* that prevents a failover too */
    bool damaged;          /* it has failed its verification, and awaits its repair */
} GuestReplica;

/**
 * guest_node_replica:
 *
 * A row has "time" if the replica is complete for the configuration that its node saw last, which
 * is all that an older CRM reads, and "partial_time" otherwise. "has" lists its volumes, so that a
 * disk counts as missing from the moment it is added.
 *
 * Returns: false: @node has no usable replica of @vmid
 */
bool guest_node_replica(const GuestNode *node, uint32_t vmid, GuestReplica *replica);

/** guest_node_own_fault: why the disks of the stopped VM @vmid, which is on @node, are not usable
 * as they are (G6, G8). If they are only old, guest_node_replica() describes them.
 *  @version: of the VM's data history, 0 without one: a verdict on another version does not count
 *  Returns: (nullable): borrowed */
const char *guest_node_own_fault(const GuestNode *node, uint32_t vmid, uint64_t version);

/** guest_node_own_is_replaced: A8: the fault is that they were replaced by hand. */
bool guest_node_own_is_replaced(const GuestNode *node, uint32_t vmid);

/* A status key holds 32 KiB, so a volume is listed by a hash. A start checks the full names. */
enum { GUEST_REPLICA_TAG_LENGTH = 6 };
char *guest_replica_tag(const char *volume); /* (transfer full) */
bool guest_replica_has(const GuestReplica *replica, const char *tag);
