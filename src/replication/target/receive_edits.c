#include <string.h>
#include "replication/target/receive_priv.h"
#include "sys/log.h"

/*
 * G2: another program may edit a replica during a run or a session. While the changes are collected
 * beside an image, its mark shows that. An image that is written in place is watched instead.
 */

/* The start of an arriving VM writes its TPM state and its cloud-init drive, which are no larger.
 */
enum { FIRMWARE_MAX_BYTES = 4 << 20 };

void
receive_note_marks(Receiver *receiver)
{
    for (guint i = 0; receiver->mode == RECEIVE_STAGED && i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        volume->matched_mark = replica_matches_mark(receiver->replica, volume->volid, volume->path);
    }
}

static bool
is_untouched(const Receiver *receiver, const Volume *volume)
{
    return volume->matched_mark && receive_is_staged(receiver, volume) && volume->offered == NULL
           && volume->base == NULL;
}

GPtrArray *
receive_untouched(const Receiver *receiver)
{
    GPtrArray *volids = g_ptr_array_new();

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (is_untouched(receiver, volume)) {
            g_ptr_array_add(volids, volume->volid);
        }
    }
    return volids;
}

static bool
is_raw(const Volume *volume)
{
    return strcmp(volume->format, "raw") == 0;
}

/* The twin snapshots of another format would be taken by qemu-img, which we run too. */
static bool
is_watchable(const Volume *volume, const struct stat *file)
{
    return S_ISREG(file->st_mode) && (is_raw(volume) || volume->base == NULL)
           && volume->offered == NULL && volume->size > FIRMWARE_MAX_BYTES;
}

static void
watch_image(Receiver *receiver, const Volume *volume)
{
    g_autoptr(GError) error = NULL;

    if (receiver->foreign_writes == NULL) {
        receiver->foreign_writes = foreign_writes_new();
    }
    if (!foreign_writes_watch(receiver->foreign_writes, volume->path, &error)) {
        q_warn("VM %u: another program's writes to '%s' would not be noticed: %s", receiver->vmid,
               volume->volid, error->message);
    }
}

void
receive_watch_images(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];
        struct stat file;

        if (receive_is_staged(receiver, volume) || stat(volume->path, &file) != 0) {
            continue;
        }
        if (receiver->mode == RECEIVE_SESSION) {
            volume->noted = file;
        }
        if (is_watchable(volume, &file)) {
            watch_image(receiver, volume);
        }
    }
}

void
receive_stamp_images(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];
        g_autofree char *path = replica_stamp_path(receiver->replica, volume->volid);
        g_autoptr(GError) error = NULL;

        /* qemu-nbd, which writes the other formats, also writes after we have been killed. */
        if (is_raw(volume) && is_watchable(volume, &volume->noted)
            && write_stamp_is_possible(volume->path)) {
            volume->stamp = write_stamp_new(path, volume->path, &error);
        }
        if (error != NULL) {
            q_warn("VM %u: some edits of '%s' would not be noticed: %s", receiver->vmid,
                   volume->volid, error->message);
        }
    }
}

bool
receive_watches_unstamped(const Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->stamp == NULL && is_watchable(volume, &volume->noted)) {
            return true;
        }
    }
    return false;
}

/* Writes to a deleted image still succeed. */
static bool
is_replaced(const Volume *volume)
{
    struct stat now;

    return S_ISREG(volume->noted.st_mode)
           && (stat(volume->path, &now) != 0 || now.st_ino != volume->noted.st_ino
               || now.st_dev != volume->noted.st_dev
               || (is_raw(volume) && now.st_size < volume->noted.st_size));
}

/* G4: a file that was moved into the image's place may have the only copy of its data. */
static bool
is_other_file(const Volume *volume)
{
    struct stat now;

    return stat(volume->path, &now) == 0 && now.st_ino != volume->noted.st_ino
           && now.st_dev == volume->noted.st_dev;
}

/* A job's complete replica stays, so that an administrator can still choose to start from it. */
static void
record_damage(Replica *replica, const char *volid, bool is_lost)
{
    if (is_lost || replica_is_of_move(replica) || !replica_note_edit(replica, volid)) {
        replica_lose(replica, volid);
        replica_set_mark(replica, volid, NULL);
    }
}

/* The next run sets the image aside if its mark shows the edit, or else compares it in full. */
static bool
check_image(Receiver *receiver, const Volume *volume, GError **error)
{
    bool was_replaced = is_replaced(volume);

    if (was_replaced || write_stamp_shows_edit(volume->stamp)
        || foreign_writes_seen(receiver->foreign_writes, volume->path)) {
        record_damage(receiver->replica, volume->volid, was_replaced && !is_other_file(volume));
    } else if (!is_untouched(receiver, volume)
               || !replica_is_edited(receiver->replica, volume->volid, volume->path)) {
        return true;
    }
    receiver->asks_repeat = receiver->mode == RECEIVE_STAGED;
    return q_set_error(error, Q_ERROR_IO, "the replica of '%s' was %s", volume->volid,
                       was_replaced ? "deleted or replaced" : "modified by another program");
}

bool
receive_check_images(Receiver *receiver, GError **error)
{
    bool are_intact = true;

    for (guint i = 0; i < receiver->volumes->len; i++) {
        are_intact = check_image(receiver, receiver->volumes->pdata[i], are_intact ? error : NULL)
                     && are_intact;
    }
    return are_intact;
}
