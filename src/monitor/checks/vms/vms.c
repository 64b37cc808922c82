#include "monitor/checks/table.h"
#include "storage/volume/claim_conflicts.h"
#include "view/samples.h"

/* Without quorum, a VM of an offline node may run on the other side. */
static bool
is_known_to_be_off(const Survey *survey, const ViewSample *vm)
{
    return monitor_is_quorate(survey->cluster) && !g_str_equal(vm->status, "running")
           && (g_str_equal(vm->status, "stopped") || !monitor_is_online(survey->cluster, vm->node));
}

void
check_vms(Survey *survey)
{
    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];
        const char *const nodes[] = { vm->node, nullptr };
        const char *state = vm->ha_state ?: "";

        if (!g_str_equal(vm->status, "running")) {
            if ((g_str_equal(state, "started") || g_str_equal(state, "fence"))
                && is_known_to_be_off(survey, vm)) {
                FOUND(survey, FINDING_VM_NOT_RUNNING, .vmid = vm->vmid);
            }
        } else if (survey->cluster->nodes->len < 2) {
            FOUND(survey, FINDING_SINGLE_NODE, .nodes = nodes);
        } else if (*state == '\0') {
            FOUND(survey, FINDING_VM_UNPROTECTED, .vmid = vm->vmid, .nodes = nodes,
                  .cause = "not-ha");
        } else if (g_str_equal(state, "ignored")) {
            FOUND(survey, FINDING_VM_IGNORED, .vmid = vm->vmid, .nodes = nodes, .cause = "ignored");
        }
    }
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
          .volume = goes->volume, .subject = stays->key,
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
