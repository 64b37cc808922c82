#include <string.h>
#include <unistd.h>
#include "guest/core/volumes.h"
#include "guest/operation/operation_priv.h"
#include "sys/record.h"

/* The notes that 0.3.0 and earlier releases have left on the disk become stored entries. */

#define MAKING_DIR Q_STATE_DIR "/making"
#define BACKUP_DIR Q_STATE_DIR "/backup"

static char *
read_note(const char *directory, uint32_t vmid, char **path)
{
    *path = g_strdup_printf("%s/%u", directory, vmid);
    if (q_records_predate_cluster(Q_STATE_DIR, *path)) {
        unlink(*path); /* it is about another VM with this ID */
    }
    return q_file_read(*path, 1 << 20, NULL, NULL);
}

GArray *
legacy_vmids(void)
{
    GArray *all = q_dir_numbers(MAKING_DIR, "");
    g_autoptr(GArray) locked = q_dir_numbers(BACKUP_DIR, "");

    return g_array_append_vals(all, locked->data, locked->len);
}

static bool
store(const GuestCall *call, Effect effect)
{
    g_autofree char *id = g_uuid_string_random();

    effect.id = effect.owner = id;
    effect.node = cfs_client_node(call->cfs);
    return stored_replace(call->cfs, call->vmid, NULL, &effect, NULL);
}

/* "PID TICKS" and a volume, "guest", "larger", or "gift VOLUME TO NAME". The note does not say
 * which volume had that name then, so none is deleted. */
static bool
adopt_making(const GuestCall *call, const GuestFile *file, const char *line)
{
    g_auto(GStrv) words = g_strsplit(line, " ", 3);
    const char *what = g_strv_length(words) == 3 ? words[2] : "";
    g_auto(GStrv) gift = g_strsplit(what, " ", 4);
    bool done = true;

    if (strcmp(what, "guest") == 0) {
        return file == NULL || store(call, (Effect){ .kind = EFFECT_VM_CREATED });
    }
    if (g_strv_length(gift) == 4 && strcmp(gift[0], "gift") == 0) {
        g_autofree char *target =
            g_strdup_printf("%.*s:%s", (int)strcspn(gift[1], ":"), gift[1], gift[3]);

        return store(call, (Effect){ EFFECT_VOLUME_REASSIGNED, .volume = gift[1], .target = target,
                                     .number = g_ascii_strtoll(gift[2], NULL, 10) });
    }
    if (strcmp(what, "larger") != 0) {
        return strchr(what, ':') == NULL
               || store(call, (Effect){ EFFECT_VOLUME_REPORTED, .volume = what });
    }
    g_autoptr(GPtrArray) volumes =
        file != NULL ? guest_disks_owned(file->config, call->vmid) : NULL;
    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        done = done && store(call, (Effect){ EFFECT_VOLUME_RESIZED, .volume = volumes->pdata[i] });
    }
    return done;
}

static void
adopt_volumes(const GuestCall *call)
{
    g_autofree char *path = NULL, *text = read_note(MAKING_DIR, call->vmid, &path);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    bool done = text != NULL && cfs_quorate(call->cfs, NULL);
    g_autoptr(GuestFile) file = done ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;

    for (int i = 0; done && lines[i] != NULL; i++) {
        done = adopt_making(call, file, lines[i]);
    }
    if (done) {
        unlink(path);
    }
}

/* The lock of a VM that has left this node is another backup's. */
static bool
adopt_backup_lock(const GuestCall *call)
{
    g_autoptr(GError) missing = NULL;

    if (!cfs_quorate(call->cfs, NULL)) {
        return false;
    }
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, &missing);
    return file != NULL ? store(call, (Effect){ EFFECT_LOCKED, .subject = "backup" })
                        : missing->code == Q_ERROR_NOT_FOUND;
}

void
legacy_adopt(const GuestCall *call)
{
    g_autofree char *path = NULL, *backup = read_note(BACKUP_DIR, call->vmid, &path);

    if (backup != NULL && adopt_backup_lock(call)) {
        unlink(path);
    }
    adopt_volumes(call);
}
