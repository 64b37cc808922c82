#include "guest/core/drive.h"
#include "guest/device/cloudinit.h"
#include "guest/disk/cloudinit_update.h"
#include "guest/disk/plug.h"
#include "guest/operation/hold.h"
#include "guest/operation/write.h"

typedef struct {
    const GuestCall *call;
    StorageSet *set;
    const GuestSection *section;
} Update;

static bool
write_now(gpointer data, GError **error)
{
    const Update *update = data;
    g_autoptr(GuestHold) hold = guest_hold_beside(update->call, error);

    return hold != NULL && guest_cloudinit_write(update->call, update->set, update->section, error);
}

static const char *
drive_key(GPtrArray *drives)
{
    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        if (guest_drive_is_cloudinit(drives->pdata[i])) {
            return ((GuestDrive *)drives->pdata[i])->id;
        }
    }
    return NULL;
}

bool
guest_cloudinit_update(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_CONFIGURE, &operation, error);
    g_autoptr(StorageSet) set = file != NULL && guest_file_check_lock(file, call->skiplock, error)
                                    ? storage_set_read(call->cfs, error)
                                    : NULL;

    if (set == NULL) {
        return false;
    }
    const GuestSection *main = guest_config_main(file->config);
    Update update = { call, set, main };
    g_autoptr(GPtrArray) drives = guest_drives(main, error);
    const char *key = drive_key(drives);
    if (key == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "VM %u has no cloud-init drive: qm set %u --ide2 STORAGE:cloudinit",
                           call->vmid, call->vmid);
    }
    bool done = guest_running(call->vmid)
                    ? guest_change_medium(call, key, write_now, &update, error)
                    : write_now(&update, error);
    if (!done) {
        return false;
    }
    guest_cloudinit_written(file->config);
    return guest_file_write(call->cfs, file, error);
}
