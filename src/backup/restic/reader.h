#pragma once
#include "backup/core/vma_reader.h"
#include "backup/restic/mount.h"
#include "base/section_config.h"
#include "storage/restic/core/manifest.h"

/* Reads a backup through `restic mount`, and presents it as a VMA archive would be. restic checks
 * every chunk. Use a reader in the thread that opened it. */
typedef struct ResticReader ResticReader;

typedef enum {
    RESTIC_READ_UNLOCKED = 1 << 0, /* it does not even try to take restic's shared lock */
    RESTIC_READ_FOR_VM = 1 << 1,   /* as for restic_mount_start() */
} ResticReadFlags;

/** restic_reader_open: @name: "backup/vm/100/TIME" on the storage of @section */
ResticReader *restic_reader_open(const QSection *section, const char *name, ResticReadFlags flags,
                                 GError **error);
void restic_reader_close(ResticReader *reader); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticReader, restic_reader_close)

const VmaHeader *restic_reader_header(const ResticReader *reader); /* borrowed */

const char *restic_reader_repository(const ResticReader *reader); /* its name; borrowed */

/** restic_reader_mount: borrowed. @directory: (out) (optional): of the backup's files; borrowed */
ResticMount *restic_reader_mount(const ResticReader *reader, const char **directory);

/** restic_reader_skip: restic_reader_run() leaves @device out. Returns: its map of data, borrowed
 */
const ResticDisk *restic_reader_skip(ResticReader *reader, const VmaDevice *device);

/** restic_reader_run: as vma_reader_run(). Chunks of zeros are not read.
 *  Errors: also Q_ERROR_BUSY after q_stop_take() */
bool restic_reader_run(ResticReader *reader, VmaContent content, gpointer data, GError **error);
