#pragma once
#include "guest/core/migration.h"
#include "guest/qemu/qmp.h"

/* QEMU's migration of memory, to another node or to a file. */

#define MIGRATE_UNLIMITED_BYTES_S ((int64_t)10 << 30)

bool migrate_set_capabilities(Qmp *qmp, const char *const *names, bool on, GError **error);
bool migrate_query(Qmp *qmp, MigrationProgress *progress, GError **error);
