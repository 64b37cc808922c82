#pragma once
#include "backup/core/vma_reader.h"
#include "base/section_config.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/store.h"

/* Reads a backup, and presents it as a VMA archive would be. Each chunk is checked, and has the
 * offset that the manifest gives it. Damage is recorded (storage/restic/damage.h), and fails with
 * Q_ERROR_IO. Use a reader in one thread. */
typedef struct ResticReader ResticReader;

typedef enum {
    RESTIC_READ_UNLOCKED = 1 << 0, /* writes nothing to the storage, not even the shared lock */
    RESTIC_READ_FOR_VM = 1 << 1,   /* fails unless `restic mount` can open the backup too */
    RESTIC_READ_DAMAGED = 1 << 2,  /* damage does not fail it: unreadable chunks are zeros */
} ResticReadFlags;

/** restic_reader_open: @name: "backup/vm/100/TIME" on the storage of @section */
ResticReader *restic_reader_open(const QSection *section, const char *name, ResticReadFlags flags,
                                 GError **error);

/** restic_reader_open_snapshot: @store: (transfer full), also after an error */
ResticReader *restic_reader_open_snapshot(ResticStore *store, const char *repository,
                                          const ResticId *snapshot, ResticReadFlags flags,
                                          GError **error);
void restic_reader_close(ResticReader *reader); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticReader, restic_reader_close)

const VmaHeader *restic_reader_header(const ResticReader *reader); /* borrowed */

const char *restic_reader_repository(const ResticReader *reader); /* its name; borrowed */

/** restic_reader_skip: restic_reader_run() leaves @device out. Returns: its map of data, borrowed
 */
const ResticDisk *restic_reader_skip(ResticReader *reader, const VmaDevice *device);

/** restic_reader_run: as vma_reader_run(). Chunks of zeros are not read.
 *  Errors: also Q_ERROR_BUSY after q_stop_take() */
bool restic_reader_run(ResticReader *reader, VmaContent content, gpointer data, GError **error);

/** restic_reader_read: any range within @device. The last chunks that it has read stay in memory.
 */
bool restic_reader_read(ResticReader *reader, const VmaDevice *device, uint64_t offset, void *bytes,
                        size_t length, GError **error);

/** restic_reader_damage: (transfer full) (element-type utf8): a line for each damage that it has
 *  worked around so far, and for each range that restic_reader_run() has replaced by zeros */
GPtrArray *restic_reader_damage(const ResticReader *reader);
