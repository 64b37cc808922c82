#include "guest/operation/write.h"
#include <string.h>
#include "guest/core/round_trip.h"
#include "guest/operation/addresses.h"
#include "guest/operation/restore_guard.h"

static bool
write_text(CfsClient *cfs, const GuestFile *file, const char *text, OperationUpdate update,
           GError **error)
{
    g_autoptr(GuestConfig) before = guest_config_parse(file->text);
    /* A VM that is marked as destroyed does not start again, so its addresses are free. */
    const GuestConfig *after =
        g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "destroyed") != 0
            ? file->config
            : NULL;

    return restore_guard_check_write(before, file, error)
           && guest_addresses_write(cfs, (GuestUpdate){ file->vmid, before, after, update },
                                    file->path, file->version, text, error);
}

bool
operation_write(const GuestCall *call, GuestFile *file, OperationUpdate update, GError **error)
{
    g_autofree char *text = guest_config_checked_text(file->config, error);
    bool is_needed = text != NULL
                     && (strcmp(text, file->text) != 0 || update.begun != NULL
                         || (update.dropped != NULL && update.dropped->len > 0));

    return is_needed ? write_text(call->cfs, file, text, update, error) : text != NULL;
}

bool
guest_file_write(CfsClient *cfs, GuestFile *file, GError **error)
{
    return operation_write(&(GuestCall){ .cfs = cfs }, file, (OperationUpdate){ 0 }, error);
}
