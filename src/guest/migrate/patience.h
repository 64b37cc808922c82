#pragma once
#include <gio/gio.h>

/* Limits this thread's requests to the target once the VM belongs there. HA recovers the VM only
 * after the source's task has exited, so that task must not wait for a target that has failed. */
typedef struct MigratePatience MigratePatience;

/** migrate_patience_begin: requests are cancelled after @limit_ms, or when @target is offline. */
MigratePatience *migrate_patience_begin(const char *target, int limit_ms);
bool migrate_patience_is_over(const MigratePatience *patience);
void migrate_patience_end(MigratePatience *patience);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(MigratePatience, migrate_patience_end)
