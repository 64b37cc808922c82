#pragma once
#include "base/json.h"

/*
 * What is known to be good about one VM, and since when. Zero means that no node has reported the
 * fact, and never reads as safe. Times are Unix times, and strings are borrowed.
 */

typedef enum : uint8_t {
    VM_STATUS_UNKNOWN,
    VM_STATUS_RUNNING,
    VM_STATUS_STOPPED,
    VM_STATUS_DOWN, /* it should run, or has stopped without a request */
} VmStatus;

constexpr int64_t REPLICA_VERIFIED_WITHIN_S = 21 * 24 * 3600; /* three weekly turns */
constexpr int64_t BACKUP_SEEN_WITHIN_S = 2 * 24 * 3600;

typedef struct {
    const char *job, *node;
    int64_t time_s;     /* of its data */
    int64_t verified_s; /* when a comparison with its source last passed */
    bool is_usable;     /* the job is reported, and a failover would use the replica */
    bool has_verify_schedule;
} ReplicaEvidence;

typedef struct {
    const char *storage;
    int64_t time_s;
    int64_t seen_s;     /* when a node last found it on its storage, at its full size */
    int64_t verified_s; /* when its repository last passed a verification */
    bool can_verify;    /* a VMA archive cannot: only a restore checks its content */
    bool is_exempt;     /* the temporary VM of a rehearsal */
    const char *job_storage, *job_directory; /* (nullable): as the VM's job names them */
} BackupEvidence;

typedef struct {
    uint32_t vmid;
    const char *name, *node;
    const char *ha_state; /* NULL: it is outside HA, or ignored */

    VmStatus status;
    int64_t status_s; /* when its node, or for an offline one the quorum, last confirmed it */
    bool is_paused;   /* for VM_STATUS_RUNNING: its QEMU exists, but does not execute the guest */
    /* For VM_STATUS_DOWN outside HA: */
    const char *down_node, *down_cause;
    bool is_node_offline;

    /* If its node fails now: */
    const char *restart_node;
    bool is_loss_known;
    int64_t loss_s; /* of writes */

    const ReplicaEvidence *replicas; /* of its enabled jobs */
    size_t replica_count;
    BackupEvidence backup;
} VmEvidence;

/**
 * evidence_add_findings:
 * @findings: (inout): of all other checks
 * @is_alone: the node is in no cluster
 *
 * Adds a finding for each piece of evidence that one of @vms lacks, unless one of @findings already
 * names the cause. So a VM without findings has all its evidence.
 */
void evidence_add_findings(JsonArray *findings, const VmEvidence *vms, size_t count, bool is_alone,
                           int64_t now_s);

/** evidence_json: (transfer full): docs/guide/verdict.md describes its members */
JsonObject *evidence_json(const VmEvidence *vm);
