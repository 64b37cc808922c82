#include "guest/making.h"
#include <string.h>
#include <unistd.h>
#include "firewall/store.h"
#include "guest/core/volumes.h"
#include "guest/disk_change.h"
#include "guest/disks.h"
#include "guest/history.h"
#include "guest/lifecycle_priv.h"
#include "guest/release.h"
#include "guest/unfinished.h"
#include "storage/core/volume_id.h"
#include "storage/reserve.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define MAKING_DIR Q_STATE_DIR "/making"
#define NOTES_MAX (1 << 20)
#define ITSELF "guest"
#define LARGER "larger" /* no volume, but what has to be looked at again */
#define GIFT "gift "    /* VOLUME TO NAME */

/* ------------------------------------------------------------------ notes: PID TICKS WHAT */

typedef struct {
    pid_t pid;
    uint64_t ticks;
    char *what; /* a volume, or one of the words above */
} Note;

static void
note_free(Note *note)
{
    g_free(note->what);
    g_free(note);
}

static char *
notes_path(uint32_t vmid)
{
    return g_strdup_printf(MAKING_DIR "/%u", vmid);
}

static GPtrArray *
read_notes(uint32_t vmid)
{
    GPtrArray *notes = g_ptr_array_new_with_free_func((GDestroyNotify)note_free);
    g_autofree char *path = notes_path(vmid);
    g_autofree char *text = q_file_read(path, NOTES_MAX, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (int i = 0; lines[i] != NULL; i++) {
        g_auto(GStrv) words = g_strsplit(lines[i], " ", 3);

        if (g_strv_length(words) == 3) {
            Note *note = g_new0(Note, 1);
            note->pid = (pid_t)g_ascii_strtoll(words[0], NULL, 10);
            note->ticks = g_ascii_strtoull(words[1], NULL, 10);
            note->what = g_strdup(words[2]);
            g_ptr_array_add(notes, note);
        }
    }
    return notes;
}

static bool
write_notes(uint32_t vmid, GPtrArray *notes, GError **error)
{
    g_autofree char *path = notes_path(vmid);
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < notes->len; i++) {
        const Note *note = notes->pdata[i];
        g_string_append_printf(text, "%d %" G_GUINT64_FORMAT " %s\n", note->pid, note->ticks,
                               note->what);
    }
    return notes->len == 0 ? unlink(path) == 0
                           : q_file_make_dir(MAKING_DIR, 0700, error)
                                 && q_file_write_atomic(path, text->str, text->len, 0600, error);
}

static void
add_note(const GuestCall *call, const char *what)
{
    g_autoptr(GPtrArray) notes = read_notes(call->vmid);
    g_autoptr(GError) error = NULL;
    Note *note = g_new0(Note, 1);

    note->pid = getpid();
    note->ticks = q_process_start_ticks(note->pid);
    note->what = g_strdup(what);
    g_ptr_array_add(notes, note);
    if (!write_notes(call->vmid, notes, &error)) {
        guest_say(call, "WARN: %s", error->message);
    }
}

/* A new volume can get the name of a disk that is missing. That disk's replicas stay valid. */
static bool
is_attached(const GuestCall *call, const char *volume)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autofree char *use = file != NULL ? guest_volume_use(file->config, volume) : NULL;

    return use != NULL && !g_str_has_prefix(use, "snapshot ");
}

void
guest_making(const GuestCall *call, const char *volume)
{
    g_autoptr(GError) error = NULL;

    add_note(call, volume != NULL ? volume : ITSELF);
    if (volume != NULL && !is_attached(call, volume)
        && !guest_history_record(call->cfs, call->vmid, DISK_EVENT_VOLUME_REPLACED, volume,
                                 &error)) {
        guest_say(call, "WARN: %s", error->message);
    }
}

typedef struct {
    const GuestCall *call;
    char *noted;
} Allocation;

static void
note_reserved(const char *volume, gpointer data)
{
    Allocation *allocation = data;

    allocation->noted = g_strdup(volume);
    guest_making(allocation->call, volume);
}

char *
guest_making_alloc(const GuestCall *call, StorageSet *set, const char *storage, const char *format,
                   uint64_t size_bytes, GError **error)
{
    Allocation allocation = { .call = call };
    char *volume = storage_alloc_noted(set, call->cfs, storage, call->vmid, NULL, format,
                                       size_bytes, note_reserved, &allocation, error);

    if (volume == NULL && allocation.noted != NULL) {
        guest_making_end(call->vmid, allocation.noted);
    }
    g_free(allocation.noted);
    return volume;
}

void
guest_making_obsolete(const GuestCall *call, GPtrArray *volumes)
{
    for (guint i = 0; i < volumes->len; i++) {
        if (guest_volume_is_owned(volumes->pdata[i], call->vmid)) {
            add_note(call, volumes->pdata[i]);
        }
    }
}

void
guest_making_keep(const GuestCall *call, GPtrArray *volumes, const GError *failure)
{
    for (guint i = 0; failure->code != Q_ERROR_UNKNOWN && i < volumes->len; i++) {
        guest_making_end(call->vmid, volumes->pdata[i]);
    }
}

bool
guest_making_write(const GuestCall *call, GuestFile *file, GPtrArray *obsolete, GError **error)
{
    g_autoptr(GError) failure = NULL;

    guest_making_obsolete(call, obsolete);
    if (guest_file_write(call->cfs, file, &failure)) {
        return true;
    }
    guest_making_keep(call, obsolete, failure);
    return q_propagate_error(error, &failure);
}

void
guest_making_larger(const GuestCall *call)
{
    add_note(call, LARGER);
}

void
guest_making_gift(const GuestCall *call, const char *volume, uint32_t to, const char *name)
{
    g_autofree char *what = g_strdup_printf(GIFT "%s %u %s", volume, to, name);

    add_note(call, what);
}

void
guest_making_end(uint32_t vmid, const char *volume)
{
    g_autoptr(GPtrArray) notes = read_notes(vmid);
    guint all = notes->len;

    for (guint i = notes->len; i > 0; i--) {
        const Note *note = notes->pdata[i - 1];

        if (note->pid == getpid() && (volume == NULL || strcmp(note->what, volume) == 0)) {
            g_ptr_array_remove_index(notes, i - 1);
        }
    }
    if (notes->len < all) {
        write_notes(vmid, notes, NULL); /* what is noted and named is left alone all the same */
    }
}

/* ------------------------------------------------------------------ what has died */

static bool
is_itself(const Note *note)
{
    return strcmp(note->what, ITSELF) == 0;
}

static bool
is_change(const Note *note)
{
    return strcmp(note->what, LARGER) == 0 || g_str_has_prefix(note->what, GIFT);
}

/* What has to wait is tried again, but not all the time: its notes are ours, and we live. */
static void
take_over(uint32_t vmid, GPtrArray *notes)
{
    for (guint i = 0; i < notes->len; i++) {
        Note *note = notes->pdata[i];
        note->pid = getpid();
        note->ticks = q_process_start_ticks(note->pid);
    }
    write_notes(vmid, notes, NULL);
}

/* Returns: false: it is there, and the node tries again each minute */
static bool
free_volume(const GuestCall *call, StorageSet *set, const char *volume)
{
    g_autoptr(GError) error = NULL;
    VolumeRelease release = { .set = set, .cfs = call->cfs, .vmid = call->vmid };

    /* A retry would delete it as soon as its new user detaches it. */
    if (!volume_release_check_one(&release, volume, &error)
        && g_error_matches(error, Q_ERROR, Q_ERROR_BUSY)) {
        guest_say(call, "VM %u: keeping the volume of an interrupted command: %s", call->vmid,
                  error->message);
        return true;
    }
    g_clear_error(&error);
    if (guest_free_volume(set, call->cfs, call->vmid, volume, &error)) {
        guest_say(call, "VM %u: deleted '%s', left over from an interrupted command", call->vmid,
                  volume);
        return true;
    }
    if (g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return true;
    }
    guest_say(call, "VM %u: cannot delete '%s' yet, retrying every minute: %s", call->vmid, volume,
              error->message);
    return false;
}

static bool
is_named(GPtrArray *named, const Note *note)
{
    return g_ptr_array_find_with_equal_func(named, note->what, g_str_equal, NULL);
}

void
guest_making_free(const GuestCall *call, StorageSet *set, const GuestFile *file)
{
    g_autoptr(GPtrArray) notes = read_notes(call->vmid);
    g_autoptr(GPtrArray) named = guest_disks_owned(file->config, call->vmid);

    for (guint i = notes->len; i > 0; i--) {
        const Note *note = notes->pdata[i - 1];

        if (is_change(note)) {
            continue;
        }
        if (is_itself(note) || is_named(named, note) || free_volume(call, set, note->what)) {
            g_ptr_array_remove_index(notes, i - 1);
        }
    }
    take_over(call->vmid, notes);
}

/* An update of the dead command may still be under way, and name what it has made: not after this.
 */
static bool
shut_out(const GuestCall *call, GuestFile *file, GError **error)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_write(txn, file->path, file->text);
    if (!cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    g_autofree char *text = cfs_read(call->cfs, file->path, &file->version, NULL, error);
    return text != NULL;
}

static void
remove_half_made(const GuestCall *call, const GuestFile *file)
{
    g_autoptr(GPtrArray) left = read_notes(call->vmid);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autoptr(GError) error = NULL;

    if (left->len > 0) {
        return; /* with it one could not tell whose they are */
    }
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_remove(txn, file->path);
    bool removed = fw_store_remove_guest(call->cfs, txn, call->vmid, &error)
                   && cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, &error);
    guest_say(call, "VM %u was left incomplete by an interrupted command: %s", call->vmid,
              removed ? "removed it" : error->message);
}

/* ------------------------------------------------------------------ what was changed */

static bool
names(CfsClient *cfs, uint32_t vmid, const char *volume)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;
    g_autoptr(GPtrArray) owned = file != NULL ? guest_disks_owned(file->config, vmid) : NULL;

    return owned != NULL && g_ptr_array_find_with_equal_func(owned, volume, g_str_equal, NULL);
}

/* The volume that was called @name when it became guest @vmid's, on the storage of @volume. */
static char *
find_given(StorageSet *set, const char *volume, uint32_t vmid, const char *name, GError **error)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    Storage *storage = storage_get(set, id, error);
    g_autoptr(GPtrArray) all =
        storage != NULL ? storage_list(storage, "images", vmid, error) : NULL;

    for (guint i = 0; all != NULL && i < all->len; i++) {
        const StorageVolume *one = all->pdata[i];

        if (strcmp(volume_own_name(one->volid), name) == 0) {
            return g_strdup(one->volid);
        }
    }
    return NULL;
}

/* Returns: true: it is this guest's, as ever, or the other's with the word of both files */
static bool
take_back(const GuestCall *call, StorageSet *set, const GuestFile *file, const char *gift)
{
    g_auto(GStrv) words = g_strsplit(gift, " ", 3);
    g_autoptr(GPtrArray) owned = guest_disks_owned(file->config, call->vmid);
    g_autoptr(GError) error = NULL;

    if (g_strv_length(words) != 3
        || !g_ptr_array_find_with_equal_func(owned, words[0], g_str_equal, NULL)) {
        return true;
    }
    g_autoptr(StorageVolume) there = storage_volume_stat(set, words[0], &error);
    if (there != NULL || !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return there != NULL;
    }
    g_clear_error(&error);
    uint32_t to = (uint32_t)g_ascii_strtoull(words[1], NULL, 10);
    g_autofree char *given = find_given(set, words[0], to, words[2], &error);
    if (given == NULL || names(call->cfs, to, given)) {
        return error == NULL;
    }
    VolumeRelease release = { .set = set, .cfs = call->cfs, .vmid = to };
    g_autofree char *back =
        volume_release_rename(&release, given, call->vmid, volume_own_name(words[0]), &error);
    guest_say(call, "VM %u: '%s', which an interrupted command was reassigning to VM %u: %s",
              call->vmid, words[0], to, back != NULL ? "rolled back" : error->message);
    return back != NULL;
}

static void
settle_changes(const GuestCall *call, StorageSet *set, GuestFile *file)
{
    g_autoptr(GPtrArray) notes = read_notes(call->vmid);

    for (guint i = notes->len; i > 0; i--) {
        const char *what = ((Note *)notes->pdata[i - 1])->what;

        if (strcmp(what, LARGER) == 0
                ? guest_sizes_correct(call, set, file)
                : g_str_has_prefix(what, GIFT) && take_back(call, set, file, what + strlen(GIFT))) {
            g_ptr_array_remove_index(notes, i - 1);
        }
    }
    write_notes(call->vmid, notes, NULL);
}

void
guest_making_settle(const GuestCall *call)
{
    g_autoptr(GPtrArray) notes = read_notes(call->vmid);
    /* Without a configuration here nobody can say what it named: the notes wait for one. */
    g_autoptr(GuestFile) file =
        notes->len > 0 ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;
    g_autoptr(GError) error = NULL;

    if (notes->len == 0) {
        return;
    }
    if (file == NULL || !guest_copies_settle(call, file, NULL)) {
        take_over(call->vmid, notes);
        return;
    }
    g_autoptr(GPtrArray) named = guest_disks_owned(file->config, call->vmid);
    const char *lock = guest_get(guest_config_main(file->config), "lock");
    bool itself = false, all = true, changed = false;
    for (guint i = 0; i < notes->len; i++) {
        itself = itself || is_itself(notes->pdata[i]);
        changed = changed || is_change(notes->pdata[i]);
        all = all && (is_itself(notes->pdata[i]) || is_named(named, notes->pdata[i]));
    }
    bool half = itself && lock != NULL && q_is_word_of("create clone", lock);
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, &error);
    if (set == NULL || ((half || !all) && !shut_out(call, file, &error))) {
        guest_say(call, "VM %u: cannot clean up after an interrupted command: %s", call->vmid,
                  error->message);
        return;
    }
    if (changed) {
        settle_changes(call, set, file);
    }
    guest_making_free(call, set, file);
    if (half) {
        remove_half_made(call, file);
    }
}

/* ------------------------------------------------------------------ all of them */

bool
guest_making_any_dead(void)
{
    g_autoptr(GArray) vmids = q_dir_numbers(MAKING_DIR, "");
    bool dead = false;

    for (guint i = 0; i < vmids->len; i++) {
        g_autoptr(GPtrArray) notes = read_notes(g_array_index(vmids, uint32_t, i));

        for (guint n = 0; n < notes->len; n++) {
            const Note *note = notes->pdata[n];
            dead = dead || !q_process_alive(note->pid, note->ticks);
        }
    }
    return dead;
}

static void
say_log(const char *line, gpointer data)
{
    q_notice("%s", line);
}

void
guest_making_settle_all(CfsClient *cfs)
{
    g_autoptr(GArray) vmids = q_dir_numbers(MAKING_DIR, "");

    for (guint i = 0; i < vmids->len; i++) {
        GuestCall call = { .cfs = cfs, .vmid = g_array_index(vmids, uint32_t, i), .say = say_log };
        g_autoptr(QFileLock) lock = guest_lock_file(call.vmid, 0, NULL, NULL, NULL);

        if (lock != NULL) { /* else somebody is at work on it */
            guest_making_settle(&call);
        }
    }
}
