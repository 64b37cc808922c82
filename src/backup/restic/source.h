#pragma once
#include "backup/restic/contents.h"

/*
 * Loads from one backup while its repository changes, and tells damage from what only looks like
 * it. After a failed load it reloads the index if a prune has replaced that, and then searches the
 * packs that no index lists. Only a load that fails twice, with the same index and with the backup
 * still listed, is Q_ERROR_INVALID (storage/restic/blobs.h).
 *
 * Counted by references, because a storage that hangs can hold a thread for longer than a reader
 * lasts. For several threads.
 */
typedef struct ResticSource ResticSource;

/** restic_source_open: @store: (transfer full), also after an error */
ResticSource *restic_source_open(ResticStore *store, const char *repository,
                                 const ResticId *snapshot, GError **error);
ResticSource *restic_source_ref(ResticSource *source);
void restic_source_unref(ResticSource *source);

const ResticRepository *restic_source_repository(const ResticSource *source);
int64_t restic_source_time_s(const ResticSource *source);

/** restic_source_contents: as restic_contents_load(). Call it first.
 *  @for_restic: what would stop the program restic is damage too, such as a lost index */
ResticContents *restic_source_contents(ResticSource *source, bool for_restic, GError **error);

/** restic_source_load: as restic_blobs_load() */
bool restic_source_load(ResticSource *source, const ResticId *ids, size_t count, GBytes **contents,
                        GError **error);

/** restic_source_lacks_index: whether a load has needed a pack that no index lists. */
bool restic_source_lacks_index(const ResticSource *source);
