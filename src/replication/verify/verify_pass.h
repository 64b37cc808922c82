#pragma once
#include "replication/source/run_priv.h"

/*
 * One pass of a verification: it compares a volume from an offset on, at one sync point, until the
 * volume ends or another operation needs the VM's disks.
 *
 * Both sides are read as they are, so the VM is not paused and no scratch space is needed. A
 * mismatch counts only if a dirty bitmap shows afterwards that the VM has not written the block
 * since the sync point. That is the replica's last run or, while it is in sync, the pass's start.
 */

enum { VERIFY_WINDOW_BLOCKS = 1024 }; /* the most that one request covers */

typedef struct {
    uint64_t end_offset, size_bytes;
    uint64_t rewritten_bytes;   /* mismatches that the VM's writes explain */
    GArray *blocks;             /* uint64_t: the offsets of all other mismatches */
    GArray *replica_unreadable; /* uint64_t: mismatches that are read errors of the replica */
    GArray *source_unreadable;  /* uint64_t: read errors of the source, which are no mismatches */
    bool uncertain;             /* the VM's writes since the sync point are not known */
    char *first; /* (nullable): the offset and source content of the first mismatch */
} VerifyResult;
void verify_result_clear(VerifyResult *result);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(VerifyResult, verify_result_clear)

/** verify_result_count_unreadable: how many of its blocks the replica cannot read. */
guint verify_result_count_unreadable(const VerifyResult *result);

/** verify_hash_blocks: replication_hash_blocks(), where a block that returns an I/O error gets a
 *  hash of VERIFY_UNREADABLE bytes. */
[[nodiscard]] bool verify_hash_blocks(ReplicationImage *image, uint64_t offset, size_t count,
                                      uint8_t *hashes, GError **error);
enum { VERIFY_UNREADABLE = 0xff };

/** verify_drop_cache: the page cache would hide what the disk returns. */
void verify_drop_cache(const char *path);

/** verify_metadata: has the target check its qcow2 images, without a lock on the VM's disks. Fails
 *  only for damage: a pass reports any other error.
 *  @limit_ms: for all images; 0: none */
[[nodiscard]] bool verify_metadata(const ReplicationRun *request, int limit_ms, GError **error);

/** verify_pass: @run has one volume. The caller has begun OPERATION_VERIFY. */
[[nodiscard]] bool verify_pass(Run *run, uint64_t offset, VerifyResult *result, GError **error);

/** verify_pass_clean_up: removes the bitmaps of a pass from the VM's QEMU. */
void verify_pass_clean_up(StorageSet *set, const GuestFile *file);
