#pragma once
#include "api/qemu/methods.h"
#include "guest/config/file.h"
#include "guest/operation/hold.h"
#include "guest/power/lifecycle.h"
#include "ops/vm/config.h"
#include "ops/vm/migrate.h"
#include "ops/vm/obstacles.h"
#include "storage/storage.h"

#define QEMU_PARAM_NODE(Type) API_PARAM(Type, node, API_NODE, .doc = "Node that the VM is on.")
#define QEMU_PARAM_VMID(Type) API_PARAM(Type, vmid, API_VMID, .doc = "VM id.")
#define QEMU_PARAM_SKIPLOCK(Type)                                                                  \
    API_PARAM(Type, skiplock, API_BOOLEAN, .optional = true,                                       \
              .doc = "Ignore `lock` (root@pam only).")

/* The keys of guest/core/schema.c as parameters. */
extern const ApiSplice qemu_keys;

/** qemu_blame: as api_blame(); in a task, whose only answer is its last line, the message itself
 *  names the key. Returns: always false. */
bool qemu_blame(ApiCall *call, GError **error, const char *key, const char *why);

/** qemu_vnc_password: of the guest's screen, for 40 s; VNC looks at its first 8 characters. */
bool qemu_vnc_password(uint32_t vmid, const char *password, GError **error);

/** qemu_check_value: what can be told of a drive before anything is made: storage, image, size. */
[[nodiscard]] bool qemu_check_value(ApiCall *call, StorageSet *set, const char *key,
                                    const char *value, GError **error);

/** qemu_report_no_effect: reports the options of @section that have no effect, if they are in
 *  @changed or had one until now. @before: (nullable): guest_no_effect() before the change */
void qemu_report_no_effect(ApiCall *call, const GPtrArray *before, const GuestSection *section,
                           GHashTable *changed);

/** qemu_check_storage: is there such a storage (nullable)? Else blames parameter "storage". */
[[nodiscard]] bool qemu_check_storage(ApiCall *call, const char *storage, GError **error);

/** qemu_check_skiplock: Errors: DENIED "Only root may use this option." */
[[nodiscard]] bool qemu_check_skiplock(ApiCall *call, bool skiplock, GError **error);

/** qemu_check_key: may the caller set or delete @key of guest @vmid? @value NULL: delete.
 *  @pool (nullable): that the guest is being made in: rights on it are rights on the guest
 *  @present (nullable): what is there now */
[[nodiscard]] bool qemu_check_key(ApiCall *call, uint32_t vmid, const char *pool, const char *key,
                                  const char *value, const char *present, GError **error);

/** qemu_check_snapshot_confinement: a rollback or clone keeps the present option `confine`. Can the
 * VM start with the args and disks of @snapshot? */
[[nodiscard]] bool qemu_check_snapshot_confinement(ApiCall *call, const GuestFile *file,
                                                   const char *snapshot, GError **error);

/** qemu_check_network: may the caller use the bridge that @value (nullable) of a `netN` names? */
[[nodiscard]] bool qemu_check_network(ApiCall *call, const char *value, GError **error);

/** qemu_check_mapping: may the caller use the mapping, if any, that @value (nullable) of @key
 *  names? */
[[nodiscard]] bool qemu_check_mapping(ApiCall *call, const char *key, const char *value,
                                      GError **error);

/** qemu_uses_host_device: whether @value of @key gives a guest a device of the host itself: that is
 *  root's to give; what is made of software, or mapped by an administrator, is not. */
bool qemu_uses_host_device(const char *key, const char *value);

/** qemu_named_volumes: (transfer full) (element-type utf8): volumes, paths and words in place of
 *  them ("none") that @value (nullable) of @key names, also as a source to copy */
GPtrArray *qemu_named_volumes(const char *key, const char *value);

/** qemu_volume_owner: the guest whose image @volume is by its name, on any kind of storage; 0: none
 *  or not known */
uint32_t qemu_volume_owner(const char *volume);

/** qemu_check_pool: may the caller put guests into @pool (nullable)? */
[[nodiscard]] bool qemu_check_pool(ApiCall *call, const char *pool, GError **error);

/** qemu_check_drive: the privilege on the VM for the kind of drive that @value (nullable) is */
[[nodiscard]] bool qemu_check_drive(ApiCall *call, uint32_t vmid, const char *pool, const char *key,
                                    const char *value, GError **error);

/** qemu_check_space: Datastore.AllocateSpace on a storage. @id: of the storage or of one of its
 *  volumes; a path of the host needs root. */
[[nodiscard]] bool qemu_check_space(ApiCall *call, const char *id, GError **error);

/** qemu_check_state_space: the same on the storage that the VM's memory would be saved to.
 *  @storage: (nullable): the one that the request names */
[[nodiscard]] bool qemu_check_state_space(ApiCall *call, uint32_t vmid, const char *storage,
                                          GError **error);

/** qemu_take_cdrom: the old option `cdrom` as the key that it means, `ide2`; and "none" alone as an
 * empty CD drive */
void qemu_take_cdrom(GHashTable *keys, const char *cdrom);
[[nodiscard]] bool qemu_check_cdrom(const char *name, const char *value,
                                    GError **error); /* as ide2 is checked */
#define QEMU_PARAM_CDROM(Type)                                                                     \
    API_PARAM(Type, cdrom, API_STRING, .optional = true, .check = qemu_check_cdrom,                \
              .doc = "Alias of ide2.")

/** qemu_take_smp: the old parameter `smp` (0: not given) becomes as many sockets of one core. */
void qemu_take_smp(GHashTable *keys, int64_t smp);
#define QEMU_PARAM_SMP(Type)                                                                       \
    API_PARAM(Type, smp, API_INTEGER, .optional = true, API_MIN(1), API_MAX(64),                   \
              .doc = "Deprecated: number of sockets with one core each.")
#define QEMU_PARAM_WORKING_STORAGE                                                                 \
    API_REFUSED("import-working-storage", API_STORAGE,                                             \
                "Leave it out: images are imported in place, and no archives are unpacked.")

/** qemu_update_cloudinit: the guest's cloud-init image, made anew and put into its drive. Takes the
 *  guest's lock; waits for a worker if called in a daemon. */
bool qemu_update_cloudinit(ApiCall *call, uint32_t vmid, GError **error);

/** qemu_guest_call: for guest/power/lifecycle.h, logging to the task. */
bool qemu_guest_call(ApiCall *call, uint32_t vmid, GuestCall *guest, GError **error);

/** qemu_check_exists: an early, clear refusal. */
[[nodiscard]] bool qemu_check_exists(ApiCall *call, uint32_t vmid, GError **error);

/** qemu_value_json: (transfer full): @value in the JSON type of option @name; secrets masked. */
JsonNode *qemu_value_json(const char *name, const char *value);

/** qemu_config_json: the keys of @section as an answer: numbers where the key is one. */
JsonObject *qemu_config_json(const GuestSection *section);

/** qemu_check_target: is there such a node, and does it answer, if @is_online? Blames `target`. */
[[nodiscard]] bool qemu_check_target(ApiCall *call, const char *target, bool is_online,
                                     GError **error);

/** qemu_migration_limit: @asked: KiB/s, -1: nothing. Returns: what holds, as api_bandwidth() */
int64_t qemu_migration_limit(ApiCall *call, CfsClient *cfs, uint32_t vmid, int64_t asked);
