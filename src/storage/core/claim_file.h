#pragma once
#include <stdint.h>
#include <glib.h>

/*
 * Claims on volumes (D5) as values: docs/internals/claims.md.
 *
 * The file CLAIM_DIR/VMID has the claims of that VM. It also has a copy of each claim of another VM
 * on a volume whose name says that it belongs to VMID, so that a start finds all rivals there.
 * Volumes without an owner, such as LUNs, have the file 0.
 */
#define CLAIM_DIR "priv/claims" /* in /etc/pve */

typedef enum : uint8_t {
    CLAIM_READ,
    CLAIM_WRITE,
    CLAIM_SHARED, /* writes, and the drive has shared=1 */
} ClaimMode;

typedef struct {
    uint32_t vmid;
    ClaimMode mode;
    char *owners; /* the files with a copy: "100", "100,101"; NULL before it is stored */
    char *key;    /* "scsi0" */
    char *volume; /* a volume ID or an absolute path */
} VolumeClaim;

VolumeClaim *volume_claim_copy(const VolumeClaim *claim);
void volume_claim_free(VolumeClaim *claim);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VolumeClaim, volume_claim_free)
GPtrArray *volume_claims_new(void); /* (element-type VolumeClaim) */

/** volume_claim_equal: a GEqualFunc that ignores the owners. */
gboolean volume_claim_equal(gconstpointer one, gconstpointer other);

typedef struct {
    char *run;         /* the start ID under which the VM made its claims; NULL: none */
    GPtrArray *claims; /* VolumeClaim */
} ClaimFile;

/** claim_file_parse: a file with an invalid line has no run, so its VM is judged by its
 *  configuration until its node has rewritten the file. */
ClaimFile *claim_file_parse(const char *text);
char *claim_file_text(const ClaimFile *file); /* (transfer full): sorted; "" if it has nothing */
void claim_file_free(ClaimFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClaimFile, claim_file_free)

/** claim_owner_of: the VM that a volume's ID, path or device name belongs to; 0: none */
uint32_t claim_owner_of(const char *name);

/* What the run record says about the VM that has a claim. */
typedef enum : uint8_t {
    CLAIM_RUN_NONE,
    CLAIM_RUN_VOID,      /* ended for good */
    CLAIM_RUN_SUSPENDED, /* dead, but it may resume unless its record is removed (S57) */
    CLAIM_RUN_TASK,      /* a task works on the disks of the stopped VM (S52) */
    CLAIM_RUN_VM,
} ClaimRun;

/** claim_modes_conflict: D5: whether two drives must not have the same volume. */
[[nodiscard]] bool claim_modes_conflict(ClaimMode one, ClaimMode other);

/** claim_run_is_alive: whether a process of that run may use its volumes now. */
[[nodiscard]] bool claim_run_is_alive(ClaimRun run);

/** claim_blocks_deletion: D4. A task on this node may be the one that deletes; the VM's locks and
 *  the check for open files protect it from others. */
[[nodiscard]] bool claim_blocks_deletion(ClaimRun run, bool is_on_this_node);
