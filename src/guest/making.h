#pragma once
#include "guest/file.h"
#include "guest/lifecycle.h"
#include "storage/storage.h"

/*
 * Volumes that were made for a guest, or changed, and that no configuration names so yet; and
 * guests of which there is only a reservation. They are noted on this node, so that nothing stays
 * of a command that was killed, or of a power cut. Whoever makes them has the guest's file lock all
 * the time.
 */

/** guest_making: @volume was made; NULL: the guest itself is being made. */
void guest_making(const GuestCall *call, const char *volume);

/** guest_making_alloc: storage_alloc() of the VM's next disk, noted as soon as it has a name.
 *  Returns: (transfer full): the volume ID */
char *guest_making_alloc(const GuestCall *call, StorageSet *set, const char *storage,
                         const char *format, uint64_t size_bytes, GError **error);

/** guest_making_obsolete: the next write of the configuration drops @volumes. If the process dies
 *  between that write and guest_disks_drop(), the node deletes them. */
void guest_making_obsolete(const GuestCall *call, GPtrArray *volumes);

/** guest_making_keep: takes that back after the write has failed with @failure. */
void guest_making_keep(const GuestCall *call, GPtrArray *volumes, const GError *failure);

/** guest_making_write: guest_file_write() of a configuration that drops the volumes @obsolete. */
bool guest_making_write(const GuestCall *call, GuestFile *file, GPtrArray *obsolete,
                        GError **error);

/** guest_making_larger: a disk of the guest is about to grow, of which the configuration does not
 * know yet. */
void guest_making_larger(const GuestCall *call);

/** guest_making_gift: @volume is about to become guest @to's, as @name. Until both configurations
 * say so it is taken back if the command dies. */
void guest_making_gift(const GuestCall *call, const char *volume, uint32_t to, const char *name);

/** guest_making_end: the configuration names @volume, or there is none any more: its name may soon
 * be somebody else's. NULL: all that this process made. Not if an update may still name it (S14):
 * that is seen when the notes are settled. */
void guest_making_end(uint32_t vmid, const char *volume);

/** guest_making_free: deletes what is noted and not named by @file, which was just written: no
 *  update that is still under way can name it. What cannot be deleted now stays noted. */
void guest_making_free(const GuestCall *call, StorageSet *set, const GuestFile *file);

/** guest_making_settle: ends what commands that have died were making. Under the guest's file lock.
 */
void guest_making_settle(const GuestCall *call);

/** guest_making_settle_all: the same for every guest that nobody works on. */
void guest_making_settle_all(CfsClient *cfs);

bool guest_making_any_dead(void); /* cheap: a command has ended, and its notes are there */
