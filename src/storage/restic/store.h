#pragma once
#include "base/section_config.h"
#include "storage/restic/backend.h"
#include "storage/restic/core/key.h"

/* One storage of the type restic: where its repositories are, and the secrets that open them. */
typedef struct {
    char *id;
    char *location;      /* the option `repository` */
    char *password;      /* (nullable) */
    char *user, *secret; /* (nullable): for the server */
    char *region;
    bool is_virtual_host; /* S3: the bucket is a part of the host name */
    bool append_only, read_only;
    ResticBackend *backend;

    char *key_cache;     /* (nullable): a directory for derived keys, which only root can read */
    char *file_cache;    /* (nullable): the directory of file_cache.h */
    char *watched_locks; /* a directory that tells when this node first saw an old lock */
    char *started_pids;  /* a directory with the PIDs of its unfinished prunes and checks */
    bool has_user_key;
    ResticId user_key_name;
    ResticKey user_key;
} ResticStore;

bool restic_is_storage(const QSection *section);

/** restic_store_open: does not touch the storage. @secrets: (nullable): option -> value; the others
 *  are read from /etc/pve. */
ResticStore *restic_store_open(const QSection *section, GHashTable *secrets, GError **error);
void restic_store_free(ResticStore *store);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticStore, restic_store_free)

/** restic_store_user_key: derives it only once for each salt. Errors: there is no password */
bool restic_store_user_key(ResticStore *store, const ResticKdf *kdf, ResticKey *key,
                           GError **error);

/* Errors: Q_ERROR_DENIED if the storage's options forbid it */
[[nodiscard]] bool restic_store_check_writable(const ResticStore *store, GError **error);
[[nodiscard]] bool restic_store_check_deletable(const ResticStore *store, GError **error); /* B8 */

void restic_random(void *bytes, size_t length);
ResticNonce restic_nonce(void);
