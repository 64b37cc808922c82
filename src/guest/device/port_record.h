#pragma once
#include "guest/core/qemu_args.h"
#include "sys/file.h"

/*
 * The settings that a port was last given on this node, in a file below /run. The VM's
 * configuration cannot serve for this: it is on another node during a migration, is written after
 * a hot-plug, may have been edited by hand, and is unreadable without quorate-cfsd.
 *
 * Each port also has a lock, which is held while its devices or its record change. The VM's own
 * lock would not do, because a migration holds that for hours.
 */

typedef struct {
    int index;       /* of the tap; the record is void for a later tap of the same name */
    GuestPort *port; /* NULL: the port was removed, but a QEMU that is exiting still has the tap */
    char *text;      /* of the file */
} GuestPortRecord;

/** guest_port_record_read: Returns: (transfer full) (nullable): of the tap that exists now */
GuestPortRecord *guest_port_record_read(const char *tap);
void guest_port_record_free(GuestPortRecord *record);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestPortRecord, guest_port_record_free)

bool guest_port_record_exists(const char *tap); /* also a void one */

/* A failure of these two is logged, and must not keep a VM from starting or stopping. */
void guest_port_record_write(const GuestPort *port);
void guest_port_record_remove(const char *tap);

/** guest_port_lock: Returns: (nullable): %NULL after some seconds; the caller then continues
 *  without it, so that a hung quorate-netd holds up no start */
QFileLock *guest_port_lock(const char *tap);
QFileLock *guest_port_try_lock(const char *tap); /* NULL: it is taken */
