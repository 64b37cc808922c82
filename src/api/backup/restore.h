#pragma once
#include "api/method.h"
#include "ops/vm/restore.h"

/* A restore, for POST /nodes/{node}/qemu and for qmrestore. */
typedef struct {
    VmRestore vm;
    bool start;
    int64_t kib_s; /* the option bwlimit */
    int64_t rehearse_timeout_s;
} ApiRestore;

/* The fields of RESTORE_PARAMS in a method's arguments. */
#define RESTORE_FIELDS                                                                             \
    bool force, unique, live_restore, rehearse, allow_damaged;                                     \
    char *storage_map, *bridge_map, *rehearse_bridge;                                              \
    int64_t bwlimit, rehearse_timeout

/** api_restore_check_none: refuses the options of a restore in a request without an archive. */
[[nodiscard]] bool api_restore_check_none(ApiCall *call, const ApiRestore *restore, GError **error);

/** api_restore_prepare: refuses early what can be refused. The task checks everything again. */
bool api_restore_prepare(ApiCall *call, const ApiRestore *request, GError **error);
bool api_restore_run(ApiCall *call, const ApiRestore *request, GError **error);

/* The ApiRestore of a method's arguments, which have RESTORE_PARAMS among them. */
#define API_RESTORE_OF(args)                                                                       \
    ((ApiRestore){ .vm = { .vmid = (args)->vmid,                                                   \
                           .archive = (args)->archive,                                             \
                           .storage = (args)->storage,                                             \
                           .pool = (args)->pool,                                                   \
                           .keys = (args)->keys,                                                   \
                           .force = (args)->force,                                                 \
                           .unique = (args)->unique,                                               \
                           .allows_damage = (args)->allow_damaged,                                 \
                           .storage_map = (args)->storage_map,                                     \
                           .bridge_map = (args)->bridge_map,                                       \
                           .is_live = (args)->live_restore,                                        \
                           .rehearses = (args)->rehearse,                                          \
                           .rehearse_bridge = (args)->rehearse_bridge },                           \
                   .start = (args)->start,                                                         \
                   .kib_s = (args)->bwlimit,                                                       \
                   .rehearse_timeout_s = (args)->rehearse_timeout })

#define RESTORE_PARAMS(Type)                                                                       \
    API_PARAM(Type, force, API_BOOLEAN, .optional = true,                                          \
              .doc = "Replace the VM if it exists; it must be stopped."),                          \
        API_PARAM(Type, unique, API_BOOLEAN, .optional = true,                                     \
                  .doc = "Give the restored VM new MAC addresses and a new SMBIOS UUID."),         \
        API_PARAM(Type, bwlimit, API_KIB_S, .optional = true, API_MIN(0),                          \
                  .doc = "Limit for writing the restored disks, in KiB/s; 0: none."),              \
        API_PARAM(Type, storage_map, API_STRING, API_NAME("storage-map"), .optional = true,        \
                  .format = "storage-pair-list",                                                   \
                  .doc = "Storages for the restored disks: OLD:NEW,..., or one for all."),         \
        API_PARAM(Type, bridge_map, API_STRING, API_NAME("bridge-map"), .optional = true,          \
                  .format = "bridge-pair-list",                                                    \
                  .doc = "Bridges for the restored NICs: OLD:NEW,..., or one for all."),           \
        API_PARAM(Type, live_restore, API_BOOLEAN, API_NAME("live-restore"), .optional = true,     \
                  .def = "0",                                                                      \
                  .doc = "Start the VM at once, and copy its disks while it runs. Only for a "     \
                         "storage of the type restic."),                                           \
        API_PARAM(Type, allow_damaged, API_BOOLEAN, API_NAME("allow-damaged"), .optional = true,   \
                  .def = "0",                                                                      \
                  .doc = "Also restore a damaged backup: unreadable ranges become zeros, and the " \
                         "log names them. Only for a storage of the type restic."),                \
        API_PARAM(Type, rehearse, API_BOOLEAN, .optional = true, .def = "0",                       \
                  .doc = "Only test that the backup boots, in an isolated temporary VM. It gets "  \
                         "vmid if that is free, or else another ID."),                             \
        API_PARAM(Type, rehearse_bridge, API_STRING, API_NAME("rehearse-bridge"),                  \
                  .optional = true, .format = "pve-bridge-id",                                     \
                  .doc = "An isolated bridge for a rehearsal; default: the links are down."),      \
        API_PARAM(Type, rehearse_timeout, API_INTEGER, API_NAME("rehearse-timeout"),               \
                  .optional = true, .def = "600", API_MIN(1), API_MAX(86400),                      \
                  .doc = "Seconds that a rehearsal waits for the guest agent.")
