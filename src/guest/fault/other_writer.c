#include "guest/config/volume_claims.h"
#include "guest/fault/table.h"

/* D5. The commit of the run record is what refuses a second writer. This row only lets HA wait for
 * the volume, instead of using up its attempts. */
DiskVerdict
other_writer_detect(DiskProbe *probe, DiskFault *fault)
{
    bool is_ha_start = probe->use == DISK_USE_START && guest_is_guarded(probe->call);

    if (probe->is_running || !(is_ha_start || probe->is_recorded)) {
        return DISK_SOUND;
    }
    const GuestSection *section = disk_probe_section(probe);
    if (section == nullptr) {
        return probe->is_gone ? DISK_SOUND : DISK_UNKNOWN;
    }
    g_autoptr(GError) cause = nullptr;
    if (!disk_probe_is_home(probe) || guest_claims_check(probe->call, section, nullptr, &cause)) {
        return DISK_SOUND;
    }
    if (cause->code != Q_ERROR_BUSY && cause->code != Q_ERROR_INVALID) {
        return DISK_UNKNOWN;
    }
    fault->text = g_strdup(cause->message);
    return DISK_FAULTY;
}
