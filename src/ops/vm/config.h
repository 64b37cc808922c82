#pragma once
#include "guest/config/file.h"
#include "guest/core/schema.h"
#include "guest/power/lifecycle.h"
#include "ops/ops.h"
#include "storage/storage.h"

/* What creating, cloning and changing a VM share: values, their checks, and its pool. */

/** qemu_check_section: what no key shows alone: the boot order, the balloon against the memory,
 *  a volume in two drives.
 * Only for keys in @changed: a file edited by hand can still be changed elsewhere. */
[[nodiscard]] bool qemu_check_section(Ops *ops, const GuestSection *section, GHashTable *changed,
                                      GError **error);

/**
 * qemu_prepare_value: what is written for what a user gave: makes disks, MAC addresses, ids, puts
 * tags in order. @made: volumes made are added. Returns: (transfer full); NULL with an error that
 * blames @key
 */
char *qemu_prepare_value(Ops *ops, StorageSet *set, uint32_t vmid, const char *arch,
                         const char *key, const char *value, GPtrArray *made, GError **error);

/** qemu_imports: whether a value of @keys copies an image from elsewhere: that is done in the
 * guest's gate (guest/operation/hold.h), which a daemon cannot enter. */
bool qemu_imports(GHashTable *keys);

void qemu_set_pool(Ops *ops, uint32_t vmid, const char *pool); /* NULL: out; failure warns */

/** qemu_hash_password: (transfer full): as a guest of @ostype (nullable) is told of it */
char *qemu_hash_password(const char *password, const char *ostype);

char *qemu_new_mac(Ops *ops); /* (transfer full): by `mac_prefix` of datacenter.cfg */

/** qemu_claim_disks: GuestCall's claim: what was replicated to this node is the guest's now. */
bool qemu_claim_disks(const GuestCall *call, GError **error);

/** ops_guest_call: fills @guest for guest/power/lifecycle.h, logging through @ops. */
bool ops_guest_call(Ops *ops, uint32_t vmid, GuestCall *guest, GError **error);

/** qemu_trim_value: (transfer full): @value without the white space that has no meaning at its ends
 */
char *qemu_trim_value(const GuestKey *key, const char *value);
