#pragma once
#include "guest/config/call.h"
#include "guest/core/config.h"

/*
 * D5: a volume has one writer in the cluster, unless each drive that writes to it has shared=1
 * (docs/internals/claims.md).
 *
 * Errors, of the functions that claim: Q_ERROR_BUSY names the other VM and the way out;
 * Q_ERROR_INVALID: two drives of this VM would write to one volume
 */

/** GuestRunUpdate: returns a new update that commits the run record (transfer full). */
typedef CfsTxn *(*GuestRunUpdate)(gconstpointer data, GError **error);

/** guest_claims_commit_run: commits the update of @build together with the claims of run @start_id.
 *  @section: (nullable): whose volumes the run opens */
[[nodiscard]] bool guest_claims_commit_run(const GuestCall *call, const GuestSection *section,
                                           const char *start_id, GuestRunUpdate build,
                                           gconstpointer data, GError **error);

/** guest_claims_check: whether a start with @section could claim its volumes now.
 *  @key: (nullable): only that of this drive */
[[nodiscard]] bool guest_claims_check(const GuestCall *call, const GuestSection *section,
                                      const char *key, GError **error);

/* These change the claims of the VM that runs on this node. They can be repeated. */

/** guest_claims_add: before QEMU opens the volume that @key has in @section. */
[[nodiscard]] bool guest_claims_add(const GuestCall *call, const GuestSection *section,
                                    const char *key, GError **error);

/** guest_claims_release: the drive @key does not use @volume after all. */
[[nodiscard]] bool guest_claims_release(const GuestCall *call, const char *key, const char *volume,
                                        GError **error);

/** guest_claims_keep_only: after QEMU has closed every volume of @key but the one in @section. */
[[nodiscard]] bool guest_claims_keep_only(const GuestCall *call, const GuestSection *section,
                                          const char *key, GError **error);

/** guest_claims_adopt: stores the claims of a @run that has none, from its configuration. It
 *  refuses nothing: the VM has opened its volumes already. */
[[nodiscard]] bool guest_claims_adopt(CfsClient *cfs, const CfsRun *run, GError **error);

/** guest_claims_remove_in: @txn, which removes VM @vmid, also removes its claims. */
[[nodiscard]] bool guest_claims_remove_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid,
                                          GError **error);
