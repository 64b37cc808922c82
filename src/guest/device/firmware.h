#pragma once
#include "guest/config/call.h"
#include "guest/core/qemu_args.h"
#include "storage/storage.h"

/** guest_firmware_start: what QEMU needs beside it before it runs: a TPM (swtpm, in the guest's
 * gate, ends with QEMU), variables of a firmware that has no efidisk0. */
bool guest_firmware_start(const GuestCall *call, const GuestCommand *command, GError **error);

/**
 * guest_firmware_prepare:
 * @arch: (nullable): the guest's
 * @key: "efidisk0" or "tpmstate0"; @value as the user gave it: "local:1" makes the volume
 * @made: as in guest_disk_prepare()
 *
 * Returns: (transfer full): the value for the configuration
 */
char *guest_firmware_prepare(StorageSet *set, const GuestCall *call, const char *arch,
                             const char *key, const char *value, GPtrArray *made, GError **error);
