#pragma once
#include <stdatomic.h>
#include "base/error.h"

/* The files of a storage's repositories, in a directory or on a server. Every call has a time
 * limit, and may be made from several threads. */

typedef struct {
    const char *repository; /* "catalog" */
    const char *type;       /* "data", "index", "keys", "locks" or "snapshots"; NULL: the config */
    const char *name;
} ResticFile;

typedef struct ResticBackend ResticBackend;

struct ResticBackend {
    bool (*make)(ResticBackend *backend, const char *repository, GError **error); /* repeatable */

    /** save: true only if the file is complete and durable */
    bool (*save)(ResticBackend *backend, ResticFile file, GBytes *content, GError **error);

    /** load: (transfer full). Not for packs. Errors: Q_ERROR_NOT_FOUND only if it does not exist */
    GBytes *(*load)(ResticBackend *backend, ResticFile file, GError **error);

    /** list: (transfer full) (element-type utf8): the names of the files of that type */
    GPtrArray *(*list)(ResticBackend *backend, ResticFile type, GError **error);
    bool (*remove)(ResticBackend *backend, ResticFile file, GError **error); /* fine if missing */

    /** age_s: (nullable): since the file was written, by the storage's own clock; -1 if unknown */
    int64_t (*age_s)(ResticBackend *backend, ResticFile file);

    /** sweep: (nullable): deletes the temporary files of writers that were killed */
    void (*sweep)(ResticBackend *backend, const char *repository);
    void (*free)(ResticBackend *backend);

    atomic_uint_fast64_t *ticks; /* (nullable): rises while a call makes progress */
};

enum { RESTIC_RESPONSE_MS = 30000, RESTIC_LOAD_MAX_BYTES = 64 << 20 };

ResticBackend *restic_backend_dir(const char *path);

/** restic_backend_http: @url: "rest:…" or "s3:…". The other arguments may be NULL. */
ResticBackend *restic_backend_http(const char *url, const char *user, const char *secret,
                                   const char *region, GError **error);

static inline void
restic_backend_tick(ResticBackend *backend)
{
    if (backend->ticks != NULL) {
        (*backend->ticks)++;
    }
}
