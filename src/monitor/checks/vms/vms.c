#include "monitor/checks/table.h"
#include "monitor/facts/vm_evidence.h"
#include "storage/volume/claim_conflicts.h"

void
check_evidence(Survey *survey)
{
    g_autoptr(GArray) vms = vm_evidence_read(survey);

    evidence_add_findings(survey->findings, (const VmEvidence *)(void *)vms->data, vms->len,
                          survey->cluster->nodes->len < 2, survey->cluster->now_s);
}

static void
add_writers(const ClaimHolder *one, const ClaimHolder *other, gpointer data)
{
    if (one->run != CLAIM_RUN_VM || other->run != CLAIM_RUN_VM) {
        return;
    }
    /* The volume's owner keeps it. */
    bool is_owner = claim_owner_of(other->claim->volume) == other->claim->vmid;
    const VolumeClaim *stays = is_owner ? other->claim : one->claim;
    const VolumeClaim *goes = is_owner ? one->claim : other->claim;
    g_autoptr(GArray) keeper = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    FOUND((Survey *)data, FINDING_TWO_WRITERS, .vmid = goes->vmid, .drive = goes->key,
          .node = (is_owner ? one : other)->node, .volume = goes->volume, .subject = stays->key,
          .vmids = g_array_append_val(keeper, stays->vmid));
}

void
check_claims(Survey *survey)
{
    g_autoptr(StorageSet) set = storage_set_read(survey->cfs, nullptr);

    if (set == nullptr) {
        return; /* other checks report a cluster filesystem that cannot be read */
    }
    g_autoptr(ClaimView) view = claim_view_new(survey->cfs, set);
    g_autoptr(GPtrArray) holders = claim_view_all_holders(view, nullptr);
    if (holders != nullptr) {
        claim_conflicts_find(view, holders, add_writers, survey);
    }
}
