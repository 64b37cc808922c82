#pragma once
#include <stdatomic.h>
#include "storage/restic/core/listing.h"

/* The files of a storage's repositories, in a directory or on a server. Every call has a time
 * limit, and may be made from several threads. A request to a server is retried as core/response.h
 * decides, and fails with Q_ERROR_BUSY when a deferred signal stops it. */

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

    /** load_range: (transfer full): exactly @length bytes, 1 to RESTIC_LOAD_MAX_BYTES.
     *  Errors: as load; Q_ERROR_INVALID only if the file is too short */
    GBytes *(*load_range)(ResticBackend *backend, ResticFile file, uint64_t offset, size_t length,
                          GError **error);

    /** list_sizes: adds the files of that type to @listing, also packs */
    bool (*list_sizes)(ResticBackend *backend, ResticFile type, GArray *listing, GError **error);

    /** list: (transfer full) (element-type utf8): the names of the files of that type */
    GPtrArray *(*list)(ResticBackend *backend, ResticFile type, GError **error);
    bool (*remove)(ResticBackend *backend, ResticFile file, GError **error); /* fine if missing */

    /** age_s: (nullable): since the file was written, by the storage's own clock; -1 if unknown */
    int64_t (*age_s)(ResticBackend *backend, ResticFile file);

    /** sweep: (nullable): deletes the temporary files of writers that were killed */
    void (*sweep)(ResticBackend *backend, const char *repository);
    void (*free)(ResticBackend *backend);

    atomic_uint_fast64_t *ticks; /* (nullable): rises while a call makes progress */
    bool is_patient;             /* no client waits, so retries last longer; implied by @ticks */
};

enum { RESTIC_RESPONSE_MS = 30000, RESTIC_LOAD_MAX_BYTES = 64 << 20 };

ResticBackend *restic_backend_dir(const char *path);

typedef struct {
    const char *url;           /* "rest:…" or "s3:…" */
    const char *user, *secret; /* (nullable) */
    const char *region;
    bool is_virtual_host; /* S3: the bucket is a part of the host name */
} ResticServerOptions;

ResticBackend *restic_backend_http(const ResticServerOptions *options, GError **error);

static inline void
restic_backend_tick(ResticBackend *backend)
{
    if (backend->ticks != NULL) {
        (*backend->ticks)++;
    }
}
