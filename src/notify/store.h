#pragma once
#include "cfs/client/client.h"
#include "notify/core/ledger.h"
#include "notify/core/request.h"

/* The notification system's files in /etc/pve. All calls wait for quorate-cfsd. */

/** notify_store_read: as cfs_read(), but a missing file is "" with version CFS_ABSENT. */
char *notify_store_read(CfsClient *cfs, const char *path, uint64_t *version, GError **error);

/* The configuration as it was read, to be changed and written back. */
typedef struct {
    NotifyConfig *config;
    uint64_t version, private_version;
} NotifyConfigFile;

void notify_config_file_free(NotifyConfigFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyConfigFile, notify_config_file_free)

NotifyConfigFile *notify_config_file_read(CfsClient *cfs, GError **error);
/** notify_config_file_write: both halves in one update. Errors: Q_ERROR_CONFLICT */
bool notify_config_file_write(CfsClient *cfs, const NotifyConfigFile *file, GError **error);

/** notify_context_read: everything that building a request needs; works without quorum */
NotifyContext *notify_context_read(CfsClient *cfs, GError **error);
void notify_context_free(NotifyContext *context);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyContext, notify_context_free)

/** notify_ledger_read: @version: (out) (optional) */
NotifyLedger *notify_ledger_read(CfsClient *cfs, uint64_t *version, GError **error);

/** notify_store_record_test: @failure: (nullable): of a test of @target with @context */
bool notify_store_record_test(CfsClient *cfs, const NotifyContext *context, const char *target,
                              const char *failure, GError **error);

/** notify_store_forget_target: so that a new target of this name does not inherit its results */
bool notify_store_forget_target(CfsClient *cfs, const char *target, GError **error);
