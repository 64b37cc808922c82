#pragma once
#include "api/method.h"
#include "ops/vm/restore.h"

/* A restore, for POST /nodes/{node}/qemu and for qmrestore. */
typedef struct {
    VmRestore vm;
    bool start;
    int64_t kib_s; /* the option bwlimit */
} ApiRestore;

/** api_restore_prepare: refuses early what can be refused. The task checks everything again. */
bool api_restore_prepare(ApiCall *call, const ApiRestore *restore, GError **error);
bool api_restore_run(ApiCall *call, const ApiRestore *restore, GError **error);

/* The ApiRestore of a method's arguments, which have RESTORE_PARAMS among them. */
#define API_RESTORE_OF(args)                                                                       \
    ((ApiRestore){ .vm = { .vmid = (args)->vmid,                                                   \
                           .archive = (args)->archive,                                             \
                           .storage = (args)->storage,                                             \
                           .pool = (args)->pool,                                                   \
                           .keys = (args)->keys,                                                   \
                           .force = (args)->force,                                                 \
                           .unique = (args)->unique },                                             \
                   .start = (args)->start,                                                         \
                   .kib_s = (args)->bwlimit })

#define RESTORE_PARAMS(Type)                                                                       \
    API_PARAM(Type, force, API_BOOLEAN, .optional = true,                                          \
              .doc = "Replace the VM if it exists; it must be stopped."),                          \
        API_PARAM(Type, unique, API_BOOLEAN, .optional = true,                                     \
                  .doc = "Give the restored VM new MAC addresses and a new SMBIOS UUID."),         \
        API_PARAM(Type, bwlimit, API_KIB_S, .optional = true, API_MIN(0),                          \
                  .doc = "Limit for writing the restored disks, in KiB/s; 0: none."),              \
        API_REFUSED("live-restore", API_BOOLEAN,                                                   \
                    "Live restore is not supported: use start to start the VM afterwards.")
