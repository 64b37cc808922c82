#include "monitor/doctor_claims.h"
#include "storage/volume/claim_conflicts.h"

static void
report(const ClaimHolder *one, const ClaimHolder *other, gpointer doctor)
{
    if (one->run != CLAIM_RUN_VM || other->run != CLAIM_RUN_VM) {
        return;
    }
    /* The volume's owner keeps it. */
    bool is_owner = claim_owner_of(other->claim->volume) == other->claim->vmid;
    const VolumeClaim *stays = is_owner ? other->claim : one->claim;
    const VolumeClaim *goes = is_owner ? one->claim : other->claim;
    g_autofree char *remedy = g_strdup_printf(
        "If it is raw and the guests coordinate their writes, give both drives shared=1. "
        "Otherwise run: qm shutdown %u && qm set %u --delete %s",
        goes->vmid, goes->vmid, goes->key);
    JsonObject *row = finding_add(doctor, FAULT, "two-writers", remedy,
                                  "VM %u can lose writes, and cannot restart: its %s is '%s', to "
                                  "which %s of VM %u writes too",
                                  goes->vmid, goes->key, goes->volume, stays->key, stays->vmid);

    json_object_set_int_member(row, "vmid", goes->vmid);
}

void
doctor_check_claims(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(StorageSet) set = storage_set_read(cfs, nullptr);

    if (set == nullptr) {
        return; /* other checks report a cluster filesystem that cannot be read */
    }
    g_autoptr(ClaimView) view = claim_view_new(cfs, set);
    g_autoptr(GPtrArray) holders = claim_view_all_holders(view, nullptr);
    if (holders != nullptr) {
        claim_conflicts_find(view, holders, report, doctor);
    }
}
