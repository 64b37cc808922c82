#include "replication/core/mode.h"
#include "replication/core/job.h"

#define MIGRATION_SUFFIX "-" G_STRINGIFY(REPLICATION_MOVING)

bool
replication_mode_migrates(ReplicationMode mode)
{
    return mode == REPLICATION_MODE_MIGRATE_TO_REPLICA || mode == REPLICATION_MODE_MIGRATE_AND_FREE;
}

char *
replication_migration_id(uint32_t vmid)
{
    return g_strdup_printf("%u" MIGRATION_SUFFIX, vmid);
}

bool
replication_id_is_migration(const char *id)
{
    return g_str_has_suffix(id, MIGRATION_SUFFIX);
}
