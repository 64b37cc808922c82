#pragma once
#include "storage/storage.h"

/*
 * Attaching existing volumes excludes freeing or renaming them (guest/volume/release.h): either the
 * release finds the new reference, or the attachment finds the volume gone.
 */
typedef struct GuestAttach GuestAttach;

/**
 * guest_attach_begin: call it right before a configuration is written, and end it afterwards
 * @before: (nullable): the text of the present configuration
 * @after: the text of the new one
 * @made: (element-type utf8): volumes that the caller has just allocated
 *
 * Locks the disks that only @after has, and checks that they still exist.
 *
 * Errors: Q_ERROR_CONFLICT: one is gone; Q_ERROR_BUSY: one is being deleted or renamed
 */
GuestAttach *guest_attach_begin(StorageSet *set, CfsClient *cfs, const char *before,
                                const char *after, GPtrArray *made, GError **error);
void guest_attach_end(GuestAttach *attach);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestAttach, guest_attach_end)
