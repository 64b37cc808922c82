#pragma once
#include "cfs/client/queries.h"
#include "guest/power/lifecycle.h"
#include "ops/ops.h"

/* The source's side of a migration. */
typedef struct {
    const char *target;
    bool online;
    bool force;                /* local devices do not hold back a stopped VM */
    bool postcopy;             /* allowed; datacenter.cfg may allow it too */
    int64_t bwlimit_kib_s;     /* 0: no limit; -1: the configured one */
    const char *type;          /* "secure", "insecure"; NULL: the configured one */
    double max_downtime_s;     /* 0: the configured one */
    const char *network;       /* (nullable): CIDR */
    const char *targetstorage; /* (nullable) */
} VmMigrate;

/** vm_migrate: migrates the VM of @guest, live if it runs. Under HA, @guest has the lease
 * generation. */
bool vm_migrate(Ops *ops, const GuestCall *guest, const VmMigrate *options, GError **error);

/** vm_migrate_storages: (transfer full) (element-type utf8): the storages whose disks are copied */
GPtrArray *vm_migrate_storages(CfsClient *cfs, uint32_t vmid);

typedef struct {
    Ops *ops;
    const char *target;
    uint32_t vmid;
} VmMigratePeer;

/** vm_migrate_ask: asks the target in @data, a VmMigratePeer, whether it can take the VM, or with
 *  @begin to wait for it. Returns: (transfer full) */
JsonObject *vm_migrate_ask(bool begin, JsonObject *parameters, gpointer data, GError **error);
