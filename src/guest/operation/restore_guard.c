#include "guest/operation/restore_guard.h"
#include <string.h>
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/operation/operation.h"

bool
restore_guard_refuse(const GuestSection *section, uint32_t vmid, GError **error)
{
    const char *lock = guest_get(section, "lock");

    if (g_strcmp0(lock, GUEST_LOCK_REHEARSAL) == 0) {
        return q_set_error(
            error, Q_ERROR_BUSY,
            "VM is locked (%s): VM %u only tests a backup, and is removed afterwards", lock, vmid);
    }
    return q_set_error(error, Q_ERROR_BUSY,
                       "VM is locked (%s): the disks of VM %u are not completely restored yet; the "
                       "copy continues while the VM runs",
                       lock, vmid);
}

bool
guest_file_check_power_lock(const GuestFile *file, bool skiplock, GError **error)
{
    return guest_has_restore_lock(guest_config_main(file->config))
           || guest_file_check_lock(file, skiplock, error);
}

static bool
keeps_disks(const GuestSection *before, const GuestSection *after)
{
    g_autoptr(GPtrArray) images = guest_images(before);

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autofree char *volume = guest_volume_of(after, image->key);

        if (g_strcmp0(volume, image->volume) != 0) {
            return false;
        }
    }
    return true;
}

bool
restore_guard_check_write(const GuestConfig *before, const GuestFile *file, GError **error)
{
    const GuestSection *old = guest_config_main(before);
    const char *lock = guest_get(guest_config_main(file->config), "lock");

    if (!guest_has_restore_lock(old) || g_strcmp0(lock, "destroyed") == 0) {
        return true;
    }
    g_autoptr(GuestConfig) next = guest_config_effective(file->config);
    return (g_strcmp0(lock, guest_get(old, "lock")) == 0
            && keeps_disks(old, guest_config_main(next)))
           || restore_guard_refuse(old, file->vmid, error);
}

bool
restore_guard_check_replication(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file =
        call->cfs != NULL ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;

    return file == NULL || !guest_has_restore_lock(guest_config_main(file->config))
           || restore_guard_refuse(guest_config_main(file->config), call->vmid, error);
}
