#pragma once
#include "guest/core/config.h"
#include "storage/core/claim_file.h"
#include "storage/identity.h"

/*
 * The claims of VMs on volumes, in /etc/pve (docs/internals/claims.md). A view reads each file
 * once, collects changes, and adds them to an update that depends on everything that it has read.
 */
typedef struct ClaimView ClaimView;

ClaimView *claim_view_new(CfsClient *cfs, StorageSet *set); /* both must outlive it */
void claim_view_free(ClaimView *view);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClaimView, claim_view_free)

/** volume_claims_of: (transfer full) (element-type VolumeClaim): what a run of VM @vmid with
 *  @section opens. ISO images in CD-ROM drives are left out. */
GPtrArray *volume_claims_of(StorageSet *set, const GuestSection *section, uint32_t vmid);

/* A claim together with the state of its VM. */
typedef struct {
    VolumeClaim *claim;
    ClaimRun run;
    char *node; /* of the run record; NULL without one */
} ClaimHolder;

ClaimHolder *claim_holder_new(const VolumeClaim *claim, ClaimRun run, const char *node);
GPtrArray *claim_holders_new(void); /* (element-type ClaimHolder) */

/** claim_view_holders: (transfer full) (element-type ClaimHolder): the claims of VMs other than
 *  @except on what is @volume for this node. See also claim_view_reaches(). */
GPtrArray *claim_view_holders(ClaimView *view, const char *volume, uint32_t except, GError **error);

/** claim_view_all_holders: the same for all volumes. It reads a file for each running VM. */
GPtrArray *claim_view_all_holders(ClaimView *view, GError **error);

/** claim_view_overlaps: both names mean one volume on this node. */
bool claim_view_overlaps(ClaimView *view, const char *volume, const char *other);

/** claim_view_resolve: resolves the volumes of @claims with one request for each storage. */
void claim_view_resolve(ClaimView *view, const GPtrArray *claims);

/** claim_view_owners: (transfer full): VolumeClaim.owners for @volume */
char *claim_view_owners(ClaimView *view, const char *volume);

/** claim_view_is_on_all_nodes: the volume of @claim is on shared storage, or is a path that means
 *  one disk on all nodes. */
bool claim_view_is_on_all_nodes(ClaimView *view, const VolumeClaim *claim);

/**
 * claim_view_reaches: whether @theirs, for a VM on @node, is the volume of @ours on this node.
 * Local volumes with equal names on two nodes are not.
 * @finds_aliases: also if a local storage is another name for a shared one. That asks each shared
 *   storage, which can take seconds.
 */
bool claim_view_reaches(ClaimView *view, const VolumeClaim *ours, const VolumeClaim *theirs,
                        const char *node, bool finds_aliases);

/**
 * claim_view_of_run:
 * @run: (nullable): the run record of VM @vmid; without one, the claims of its last run
 * @is_stored: (out) (optional): false if @run has made no claims, as when an older release started
 *   it. The result then comes from the VM's configuration.
 *
 * Returns: (transfer full) (element-type VolumeClaim)
 */
GPtrArray *claim_view_of_run(ClaimView *view, uint32_t vmid, const CfsRun *run, bool *is_stored,
                             GError **error);

/** claim_view_set: replaces the claims of VM @vmid, without a check. @start_id: NULL only if the VM
 *  is being removed */
bool claim_view_set(ClaimView *view, uint32_t vmid, const char *start_id, const GPtrArray *claims,
                    GError **error);

/** claim_view_evict: removes the claim of @holder, whose run is not alive. The update depends on
 *  that, and keeps a suspended run from resuming (S57). */
void claim_view_evict(ClaimView *view, const ClaimHolder *holder);

/** claim_view_add_conditions: @txn fails if a file or a run that @view relies on has changed. */
void claim_view_add_conditions(ClaimView *view, CfsTxn *txn);
/** claim_view_add_changes: Returns: whether there are any */
bool claim_view_add_changes(ClaimView *view, CfsTxn *txn);

/** claim_view_is_outdated: whether such a condition fails now, so that a new view may succeed. */
bool claim_view_is_outdated(ClaimView *view);

/** volume_claims_migrate_in: @txn gives the claims of run @from to run @to. It resolves no volume,
 *  because the VM is paused meanwhile. @renamed: (nullable): "OLD=NEW OLD=NEW" */
bool volume_claims_migrate_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *from,
                              const char *to, const char *renamed, GError **error);

/** claim_holder_refuse: sets Q_ERROR_BUSY: which VM uses @volume, and how to end that.
 *  @holder: of a run that is alive */
bool claim_holder_refuse(CfsClient *cfs, const ClaimHolder *holder, const char *volume,
                         GError **error);
