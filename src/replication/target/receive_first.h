#pragma once
#include "base/json.h"
#include "storage/volume/stage.h"

/*
 * The target of a first transfer as snapshots, which a later run resumes. The stage keeps the
 * snapshots that are complete. OpenZFS also keeps an unfinished stream. On other storages, the
 * stream is saved in a file as it arrives; the next run replays that, and the source skips as much.
 */
typedef struct FirstTransfer FirstTransfer;

/** first_transfer_new: @is_resumable: else only complete snapshots are kept
 *  @snapshots: (out) (transfer full): those of earlier runs */
FirstTransfer *first_transfer_new(StorageSet *set, const char *volid, bool is_resumable,
                                  GPtrArray **snapshots, GError **error);
void first_transfer_free(FirstTransfer *first);

/** first_transfer_offer: (transfer full): for the source: "name", "id" and "base" of the unfinished
 *  snapshot, and "token" or "offset". It is empty if there is none. */
JsonObject *first_transfer_offer(const FirstTransfer *first);

/** first_transfer_begin: before a stream. @request: the source's; with "resume", it sends the rest
 *  of what was offered. @stream: (inout): gets is_rest */
bool first_transfer_begin(FirstTransfer *first, JsonObject *request, StorageStream *stream,
                          GError **error);

/** first_transfer_replay: writes the saved part of a resumed stream to @fd.
 *  Returns: (transfer full): its SHA-256, or "" if there is none */
char *first_transfer_replay(FirstTransfer *first, int fd, GError **error);

void first_transfer_save(FirstTransfer *first, const void *data, size_t length);
void first_transfer_end(FirstTransfer *first); /* the snapshot is complete */
