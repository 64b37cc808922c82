#pragma once
#include "storage/restic/core/pack.h"
#include "storage/restic/core/snapshot.h"
#include "storage/restic/store.h"

/* One repository, opened with the storage's password. */
typedef struct {
    ResticStore *store; /* borrowed */
    char *name;
    ResticKey key;
    ResticKdf kdf; /* of the key file that the password opened */
    ResticConfig config;
} ResticRepository;

/** restic_repository_open: Errors: Q_ERROR_NOT_FOUND; Q_ERROR_INVALID if it is damaged;
 *  Q_ERROR_UNAUTHENTICATED for a wrong password; those of the backend */
ResticRepository *restic_repository_open(ResticStore *store, const char *name, GError **error);

/** restic_repository_create: opens it if it exists, and completes an interrupted creation. Its key
 *  file gets the salt of @catalog, so that one derivation opens all repositories of a storage. */
ResticRepository *restic_repository_create(const ResticRepository *catalog, const char *name,
                                           GError **error);
void restic_repository_free(ResticRepository *repository);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticRepository, restic_repository_free)

/** restic_repository_is_lost: whether @error of opening says that it is missing or damaged. */
bool restic_repository_is_lost(const GError *error);

/* @type: as in ResticFile. Files are named by the hash of their content. */
GArray *restic_repository_list(const ResticRepository *repository, const char *type,
                               GError **error); /* (transfer full) (element-type ResticId) */

/** restic_repository_list_sizes: (transfer full) (element-type ResticListed): sorted by ID, and
 * never from a cache */
GArray *restic_repository_list_sizes(const ResticRepository *repository, const char *type,
                                     GError **error);

/** restic_repository_load_range: (transfer full): exactly @length bytes of a pack.
 *  Errors: Q_ERROR_NOT_FOUND; Q_ERROR_INVALID: it is too short, or no pack has such a range. Other
 *  codes prove nothing about the pack. */
GBytes *restic_repository_load_range(const ResticRepository *repository, const ResticId *pack,
                                     uint64_t offset, size_t length, GError **error);

typedef struct {
    ResticId id;
    GBytes *content; /* (nullable): sealed, and with the hash @id */
    GError *error;   /* without content: Q_ERROR_NOT_FOUND, or Q_ERROR_INVALID if it is damaged */
} ResticLoaded;

/** restic_repository_load_all: (transfer full) (element-type ResticLoaded): each file that the
 *  storage lists now, sorted by ID. What the node's cache lacks is fetched in parallel.
 *  @type: "index" or "snapshots" */
GArray *restic_repository_load_all(const ResticRepository *repository, const char *type,
                                   GError **error);

/** restic_repository_load: (transfer full). Errors: Q_ERROR_NOT_FOUND; Q_ERROR_INVALID: damaged */
JsonObject *restic_repository_load(const ResticRepository *repository, const char *type,
                                   const ResticId *id, GError **error);

/** restic_repository_save_file: @file: sealed. @id: (out) (optional) */
bool restic_repository_save_file(const ResticRepository *repository, const char *type, GBytes *file,
                                 ResticId *id, GError **error) Q_MUST_CHECK;

/** restic_repository_save: @id: (out) (optional) */
bool restic_repository_save(const ResticRepository *repository, const char *type, const char *json,
                            ResticId *id, GError **error) Q_MUST_CHECK;

/** restic_repository_save_pack: finishes @pack. @id, @size_bytes: (out) */
bool restic_repository_save_pack(const ResticRepository *repository, ResticPack *pack, ResticId *id,
                                 size_t *size_bytes, GError **error) Q_MUST_CHECK;
bool restic_repository_save_snapshot(const ResticRepository *repository,
                                     const ResticSnapshot *snapshot, GError **error) Q_MUST_CHECK;
bool restic_repository_remove(const ResticRepository *repository, const char *type,
                              const ResticId *id, GError **error);

/** restic_repository_snapshots: (transfer full) (element-type ResticSnapshot): oldest first. A
 *  damaged snapshot is left out; `pvesm verify` reports it. */
GPtrArray *restic_repository_snapshots(const ResticRepository *repository, GError **error);
