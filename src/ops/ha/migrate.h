#pragma once
#include "ops/vm/migrate.h"

/**
 * ha_migrate:
 *
 * Asks the CRM to migrate the HA VM @vmid, which is on this node, and waits. The LRM runs the
 * migration in another task; its log is copied to this one's, and SIGTERM is passed on to it. Of
 * @options, the target, bandwidth limit, network and postcopy count.
 *
 * Errors: the migration's own; Q_ERROR_CONFLICT if HA refuses; Q_ERROR_TIMEOUT if no CRM takes the
 *   command
 */
bool ha_migrate(Ops *ops, uint32_t vmid, const VmMigrate *options, GError **error);

/** ha_migrate_options_text: (transfer full): one word for the CRM's queue,
 *  "bwlimit=1024&network=10.0.0.0/24&postcopy=1"; NULL if all options have their defaults */
char *ha_migrate_options_text(const VmMigrate *options);

/** ha_migrate_options_parse: sets those three fields from @text (nullable). Unknown and malformed
 *  options are ignored. The network is an interned string. */
void ha_migrate_options_parse(const char *text, VmMigrate *options);
