#pragma once
#include "guest/config/call.h"
#include "guest/core/cloudinit.h"
#include "storage/storage.h"

/** guest_cloudinit_write: makes the image of every cloud-init drive of @section anew; the volume
 * too, if it is not there. For tasks in the guest's gate (S52), while no QEMU has it open. */
bool guest_cloudinit_write(const GuestCall *call, StorageSet *set, const GuestSection *section,
                           GError **error);

/**
 * guest_cloudinit_arrive, guest_cloudinit_leave: the images of a guest that moves are not copied:
 * where both nodes do not share their storage they are made anew on the one to which it comes, as
 * its QEMU knows them, and removed from the one that it has left.
 */
bool guest_cloudinit_arrive(const GuestCall *call, const GuestConfig *config, GError **error);
void guest_cloudinit_leave(const GuestCall *call, const GuestConfig *config);

/** guest_cloudinit_show: (transfer full): one of its texts, see guest_cloudinit_text() */
char *guest_cloudinit_show(const GuestCall *call, StorageSet *set, const GuestSection *section,
                           const char *type, GError **error);

/** guest_cloudinit_restore: for a start from saved memory, which must not change the drive: creates
 *  it only if this node lacks it, as after a failover. */
bool guest_cloudinit_restore(const GuestCall *call, StorageSet *set, const GuestConfig *config,
                             GError **error);
