#include "cfs/client/queries.h"
#include "guest/fault/table.h"
#include "storage/core/volume_id.h"
#include "storage/volume/claims.h"

/* An editor has changed the volume of a running VM's drive. The target of a migration would open
 * that one, which the VM has not claimed and which has other data. */

/* An administrator may have renamed the storage, in storage.cfg and in the VM's file. */
static bool
is_same(ClaimView *view, StorageSet *set, const char *claimed, const char *configured)
{
    g_autoptr(VolumeId) id = volume_id_parse(claimed, nullptr);

    if (g_str_equal(claimed, configured)) {
        return true;
    }
    if (id != nullptr && storage_set_section(set, volume_id_storage(id), nullptr) == nullptr) {
        return g_str_equal(volume_own_name(claimed), volume_own_name(configured));
    }
    return claim_view_overlaps(view, claimed, configured);
}

/* Returns: (nullable): what the drive of @configured has claimed instead. During a move it has two
 * claims. */
static const VolumeClaim *
find_other(ClaimView *view, StorageSet *set, const GPtrArray *claims, const VolumeClaim *configured)
{
    const VolumeClaim *other = nullptr;

    for (guint i = 0; i < claims->len; i++) {
        const VolumeClaim *claim = claims->pdata[i];

        if (!g_str_equal(claim->key, configured->key)) {
            continue;
        }
        if (is_same(view, set, claim->volume, configured->volume)) {
            return nullptr;
        }
        other = claim;
    }
    return other;
}

DiskVerdict
other_volume_detect(DiskProbe *probe, DiskFault *fault)
{
    const GuestCall *call = probe->call;

    if (!probe->is_running) {
        return DISK_SOUND;
    }
    const GuestFile *file = probe->since_ms == 0 ? disk_probe_file(probe) : nullptr;
    StorageSet *set = file != nullptr ? disk_probe_storages(probe) : nullptr;
    g_autoptr(GPtrArray) runs = set != nullptr ? cfs_runs(call->cfs, call->vmid, nullptr) : nullptr;
    const CfsRun *run = runs != nullptr ? cfs_runs_find(runs, call->vmid) : nullptr;
    if (run == nullptr) {
        return DISK_UNKNOWN;
    }
    g_autoptr(ClaimView) view = claim_view_new(call->cfs, set);
    g_autoptr(GPtrArray) claims = claim_view_of_run(view, call->vmid, run, nullptr, nullptr);
    g_autoptr(GPtrArray) drives =
        volume_claims_of(set, guest_config_main(file->config), call->vmid);
    for (guint i = 0; claims != nullptr && i < drives->len; i++) {
        const VolumeClaim *drive = drives->pdata[i], *other = find_other(view, set, claims, drive);

        /* A hot-plug changes the claim before the configuration. */
        if (other != nullptr
            && guest_get(guest_config_pending(file->config), drive->key) == nullptr) {
            fault->drive = g_strdup(drive->key);
            fault->text =
                g_strdup_printf("it runs with '%s' as %s, but its configuration names '%s'. "
                                "Correct that line, or switch to that volume with: qm reboot %u",
                                other->volume, drive->key, drive->volume, call->vmid);
            return DISK_FAULTY;
        }
    }
    return claims != nullptr ? DISK_SOUND : DISK_UNKNOWN;
}
