#include "replication/target/repair_backup.h"
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>
#include "block/image.h"
#include "replication/wire/stream.h"
#include "replication/state/verify_record.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/space.h"

#define REPAIR_BACKUP_DIR Q_STATE_DIR "/repaired"

enum {
    REPAIR_BACKUP_BLOCKS_MAX = 256, /* for each verification */
    REPAIR_BACKUP_DAYS = 30,
    DAY_S = 86400,
};

typedef struct {
    ReplicationImage *image;
    const char *directory, *prefix;
    guint count; /* of the files in the directory */
} Backup;

static bool
save_block(Backup *backup, uint64_t offset, GError **error)
{
    size_t length = MIN(replication_image_size(backup->image) - offset, REPLICATION_BLOCK_BYTES);
    g_autofree char *path =
        g_strdup_printf("%s/%s@%" PRIu64, backup->directory, backup->prefix, offset);
    g_autofree uint8_t *block = g_malloc(length);

    if (access(path, F_OK) == 0) {
        return true; /* an earlier attempt may have overwritten the replica's block since */
    }
    if (backup->count++ >= REPAIR_BACKUP_BLOCKS_MAX) {
        return q_set_error(error, Q_ERROR_FULL, "more than %d blocks differ",
                           REPAIR_BACKUP_BLOCKS_MAX);
    }
    return q_space_check(path, length, 0, error)
           && replication_image_read(backup->image, block, length, offset, error)
           && q_file_write_atomic(path, block, length, 0600, error);
}

static bool
save_ranges(ReplicationImage *image, const DamagedVolume *damage, const char *directory,
            GError **error)
{
    g_autofree char *prefix = g_strdelimit(g_strdup(damage->volid), "/", '_');
    g_autoptr(GPtrArray) saved = q_dir_names(directory, "*");
    Backup backup = { image, directory, prefix, saved->len };
    bool ok = q_file_make_dir(directory, 0700, error);

    for (guint i = 0; ok && i < damage->ranges->len; i++) {
        ByteRange range = g_array_index(damage->ranges, ByteRange, i);
        uint64_t end = MIN(range.offset + range.length, replication_image_size(image));

        for (uint64_t at = range.offset; ok && at < end; at += REPLICATION_BLOCK_BYTES) {
            ok = save_block(&backup, at, error);
        }
    }
    return ok;
}

void
repair_backup_save(CfsClient *cfs, const char *job, const char *volid, const char *path,
                   const char *format)
{
    ReplicationJob to_here = { .id = (char *)job, .target = (char *)cfs_client_node(cfs) };
    g_autoptr(Verification) record = verify_record_read(cfs, &to_here, NULL);
    const DamagedVolume *damage = record != NULL ? verification_find(record, volid) : NULL;
    g_autoptr(GError) error = NULL;

    if (damage == NULL || damage->ranges->len == 0) {
        return;
    }
    g_autofree char *directory =
        g_strdup_printf(REPAIR_BACKUP_DIR "/%s-%" PRId64, job, record->started_s);
    g_autoptr(ReplicationImage) image = replication_image_open(path, format, false, &error);
    if (image != NULL && save_ranges(image, damage, directory, &error)) {
        q_notice("job %s: saved the differing blocks of '%s' in '%s'", job, volid, directory);
    } else {
        q_warn("job %s: cannot save all differing blocks of '%s' in '%s', the repair continues: %s",
               job, volid, directory, error->message);
    }
}

void
repair_backup_expire(int64_t now_s)
{
    g_autoptr(GPtrArray) names = q_dir_names(REPAIR_BACKUP_DIR, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(REPAIR_BACKUP_DIR, names->pdata[i], NULL);
        struct stat status;

        if (lstat(path, &status) == 0 && S_ISDIR(status.st_mode)
            && (now_s - status.st_mtime) / DAY_S >= REPAIR_BACKUP_DAYS) {
            q_dir_remove(path);
        }
    }
}
