#pragma once
#include "cfs/client/client.h"
#include "sdn/core/ipam.h"
#include "sdn/core/status.h"

/* The SDN files in /etc/pve, read with their versions so that an update can depend on them. */

typedef struct {
    const char *path; /* static */
    char *text;       /* NULL: absent */
    uint64_t version;
} SdnFile;

bool sdn_file_read(CfsClient *cfs, const char *path, SdnFile *file, GError **error);
void sdn_file_clear(SdnFile *file);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SdnFile, sdn_file_clear)

/** sdn_running_read: Returns: (transfer full): an empty configuration if none was ever applied */
SdnConfig *sdn_running_read(CfsClient *cfs, GError **error);

/** sdn_status_read: Returns: (transfer full) (nullable): what @node has published */
SdnStatus *sdn_status_read(CfsClient *cfs, const char *node);

/** sdn_zone_of: Returns: (transfer full) (nullable): the zone of the running vnet @vnet, else of
 *  the pending one; %NULL if there is neither */
char *sdn_zone_of(CfsClient *cfs, const char *vnet);

typedef struct {
    CfsClient *cfs;
    SdnFile files[SDN_KINDS], running_file, lock_file, ipam_file;
    QSectionConfig *sections[SDN_KINDS];
    SdnConfig *pending, *running;
    GError *running_error; /* (nullable): why `running` is empty although its file is not */
    SdnIpam *ipam;         /* NULL until sdn_store_ipam() */
} SdnStore;

SdnStore *sdn_store_read(CfsClient *cfs, GError **error);
void sdn_store_free(SdnStore *store);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnStore, sdn_store_free)

SdnIpam *sdn_store_ipam(SdnStore *store, GError **error); /* (transfer none) */

/** sdn_store_digest: (transfer full): SHA-1 of the pending file of @kind */
char *sdn_store_digest(const SdnStore *store, SdnKind kind);

/** sdn_store_state: (transfer full): names the versions of the pending and running files */
char *sdn_store_state(const SdnStore *store);

/** sdn_store_read_state: waits briefly for this node to catch up with the one that had @state.
 *  Errors: Q_ERROR_CONFLICT if the files have changed since */
SdnStore *sdn_store_read_state(CfsClient *cfs, const char *state, GError **error);

/** sdn_store_begin: Returns: (transfer full): an update on condition that nothing that was read has
 *  changed. It writes the IPAM if that was changed. */
CfsTxn *sdn_store_begin(SdnStore *store, GError **error);

/** sdn_store_write: adds `sections[kind]` to @txn if it differs from the file */
bool sdn_store_write(const SdnStore *store, SdnKind kind, CfsTxn *txn, GError **error) Q_MUST_CHECK;

/* ------------------------------------------------------------------ the lock */

const char *sdn_lock_token(const SdnStore *store); /* NULL: it is not held */

/** sdn_lock_check: passes if the lock is free and there is no @token, or if @token is the lock's.
 *  Errors: Q_ERROR_BUSY, with who took the lock and when */
[[nodiscard]] bool sdn_lock_check(const SdnStore *store, const char *token, GError **error);

void sdn_lock_take(CfsTxn *txn, const char *token, const char *user);
void sdn_lock_release(const SdnStore *store, CfsTxn *txn); /* fine if it is not held */
