#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/operation/operation_priv.h"
#include "guest/qemu/process.h"
#include "sys/wait.h"

/*
 * A journal is only appended to, with one write for each line. Its operation locks the first byte,
 * and a recovery locks the second. These locks belong to the open file, so threads of one
 * process exclude each other, and can be tested without being taken.
 */
enum { OWNER_BYTE, RECOVERY_BYTE };
enum { JOURNAL_MAX_BYTES = 64 << 20, CREATE_TRIES = 8, POLL_MS = 10 };

static char *
journal_path(uint32_t vmid, const char *name)
{
    return g_strdup_printf(OPERATION_DIR "/%u/%.*s", vmid, (int)strcspn(name, "./"), name);
}

static bool
lock_byte(int fd, int byte)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };

    return fcntl(fd, F_OFD_SETLK, &lock) == 0;
}

static bool
has_owner(int fd)
{
    struct flock lock = { .l_type = F_WRLCK, .l_start = OWNER_BYTE, .l_len = 1 };

    return fcntl(fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

/* The line begins with its separator, so that one that was cut off does not damage the next. */
static bool
append(int fd, const Effect *effect, GError **error)
{
    g_autofree char *text = effect_text(effect), *line = g_strconcat("\n", text, NULL);
    ssize_t written = write(fd, line, strlen(line));

    return written == (ssize_t)strlen(line)
           || q_set_error_errno(error, written < 0 ? errno : ENOSPC,
                                "cannot write a journal in " OPERATION_DIR);
}

/* The file gets its name when it is locked and has its header. */
static bool
create_file(Journal *journal, GError **error)
{
    g_autofree char *path = journal_path(journal->vmid, journal->name);
    g_autofree char *directory = g_path_get_dirname(path);

    if (!q_file_make_dir(OPERATION_DIR, 0700, error)) {
        return false;
    }
    journal->fd = open(OPERATION_DIR, O_TMPFILE | O_RDWR | O_APPEND | O_CLOEXEC, 0600);
    if (journal->fd < 0 || !lock_byte(journal->fd, OWNER_BYTE)) {
        return q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    if (!append(journal->fd, journal->header, error)) {
        return false;
    }
    g_autofree char *nameless = g_strdup_printf("/proc/self/fd/%d", journal->fd);
    /* Another operation removes the directory when it leaves it empty. */
    for (int tries = 0; tries < CREATE_TRIES; tries++) {
        if (q_file_make_dir(directory, 0700, NULL)
            && linkat(AT_FDCWD, nameless, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0) {
            return true;
        }
    }
    return q_set_error_errno(error, errno, "cannot create '%s'", path);
}

Journal *
journal_create(uint32_t vmid, const Effect *header, GError **error)
{
    g_autoptr(Journal) journal = g_new0(Journal, 1);

    *journal = (Journal){ .vmid = vmid,
                          .name = g_uuid_string_random(),
                          .fd = -1,
                          .alive = true,
                          .header = effect_copy(header),
                          .effects = effects_parse("") };
    journal->held = create_file(journal, error);
    return journal->held ? g_steal_pointer(&journal) : NULL;
}

void
journal_close(Journal *journal)
{
    if (journal == NULL) {
        return;
    }
    if (journal->held && journal->effects->len == 0) {
        g_autofree char *path = journal_path(journal->vmid, journal->name);
        g_autofree char *directory = g_path_get_dirname(path);

        unlink(path);
        rmdir(directory);
    }
    if (journal->fd >= 0) {
        close(journal->fd);
    }
    g_clear_pointer(&journal->effects, g_ptr_array_unref);
    effect_free(journal->header);
    g_free(journal->name);
    g_free(journal);
}

static gboolean
is_kind(gconstpointer effect, gconstpointer kind)
{
    return ((const Effect *)effect)->kind == *(const EffectKind *)kind;
}

static bool
read_file(Journal *journal)
{
    g_autofree char *path = journal_path(journal->vmid, journal->name);
    g_autofree char *text = q_file_read(path, JOURNAL_MAX_BYTES, NULL, NULL);
    g_autoptr(GPtrArray) effects = effects_parse(text != NULL ? text : "");

    if (effects->len == 0 || ((const Effect *)effects->pdata[0])->kind != EFFECT_BEGIN) {
        return false;
    }
    effect_free(journal->header);
    g_clear_pointer(&journal->effects, g_ptr_array_unref);
    journal->header = g_ptr_array_steal_index(effects, 0);
    /* A later header replaces the first. */
    for (guint place = 0; g_ptr_array_find_with_equal_func(effects, &(EffectKind){ EFFECT_BEGIN },
                                                           is_kind, &place);) {
        effect_free(journal->header);
        journal->header = g_ptr_array_steal_index(effects, place);
    }
    journal->effects = g_steal_pointer(&effects);
    return true;
}

GPtrArray *
journal_list(uint32_t vmid)
{
    GPtrArray *journals = g_ptr_array_new_with_free_func((GDestroyNotify)journal_close);
    g_autofree char *directory = journal_path(vmid, "");
    g_autoptr(GDir) dir = g_dir_open(directory, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autoptr(Journal) journal = g_new0(Journal, 1);
        g_autofree char *path = journal_path(vmid, name);

        journal->vmid = vmid;
        journal->name = g_strdup(name);
        journal->fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
        journal->alive = journal->fd >= 0 && has_owner(journal->fd);
        if (journal->fd >= 0 && read_file(journal)) {
            g_ptr_array_add(journals, g_steal_pointer(&journal));
        }
    }
    return journals;
}

bool
journal_is_alive(uint32_t vmid, const char *owner, bool until_recovered)
{
    g_autofree char *path = journal_path(vmid, owner);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    bool alive = fd >= 0 ? until_recovered || has_owner(fd) : errno != ENOENT && errno != EISDIR;

    if (fd >= 0) {
        close(fd);
    }
    return alive;
}

bool
journal_claim(Journal *journal, int wait_ms)
{
    QWait wait = q_wait_begin(wait_ms, POLL_MS);

    while (!lock_byte(journal->fd, RECOVERY_BYTE)) {
        if (!q_wait_pause(&wait, NULL)) {
            return false;
        }
    }
    journal->held = read_file(journal);
    if (!journal->held) {
        g_ptr_array_set_size(journal->effects, 0); /* another process has recovered it */
    }
    return true;
}

bool
journal_add(Journal *journal, const Effect *effect, GError **error)
{
    if (!append(journal->fd, effect, error)) {
        return false;
    }
    if (effect->kind != EFFECT_STEP && effect->kind != EFFECT_BEGIN) {
        g_ptr_array_add(journal->effects, effect_copy(effect));
    }
    return true;
}

/* If the line cannot be written and the process dies, the effect is undone once more. */
void
journal_remove(Journal *journal, const Effect *effect)
{
    append(journal->fd, &(Effect){ .kind = EFFECT_END, .id = effect->id }, NULL);
    for (guint i = 0; i < journal->effects->len; i++) {
        if (strcmp(((const Effect *)journal->effects->pdata[i])->id, effect->id) == 0) {
            g_ptr_array_remove_index(journal->effects, i);
            return;
        }
    }
}

const Effect *
journal_find(const Journal *journal, EffectKind kind)
{
    for (guint i = 0; i < journal->effects->len; i++) {
        if (((const Effect *)journal->effects->pdata[i])->kind == kind) {
            return journal->effects->pdata[i];
        }
    }
    return NULL;
}

char *
journal_describe(const Journal *journal)
{
    const Effect *header = journal->header;
    const OperationRow *row = operation_row_named(header->operation);
    const char *what = row != NULL ? row->description : "an operation";

    return header->task != NULL ? g_strdup_printf("%s (task %s)", what, header->task)
                                : g_strdup_printf("%s (process %d)", what, (int)header->number);
}

/* ------------------------------------------------------------------ queries */

GArray *
operation_vmids(void)
{
    return q_dir_numbers(OPERATION_DIR, "");
}

static bool
any_effect(uint32_t vmid, GEqualFunc test, gconstpointer data)
{
    g_autoptr(GPtrArray) journals = journal_list(vmid);
    bool found = false;

    for (guint i = 0; !found && i < journals->len; i++) {
        found = g_ptr_array_find_with_equal_func(((Journal *)journals->pdata[i])->effects, data,
                                                 test, NULL);
    }
    return found;
}

bool
operation_has_effect(uint32_t vmid, EffectKind kind)
{
    return any_effect(vmid, is_kind, &kind);
}

static gboolean
is_pause(gconstpointer data, gconstpointer unused)
{
    const Effect *effect = data;

    return effect_is(effect, EFFECT_RUN_STATE) && g_strcmp0(effect->subject, "running") == 0;
}

bool
operation_has_paused(uint32_t vmid)
{
    return any_effect(vmid, is_pause, NULL);
}

static gboolean
is_mirror_of(gconstpointer data, gconstpointer volume)
{
    const Effect *effect = data;

    return effect->kind == EFFECT_MIRROR
           && (g_strcmp0(effect->volume, volume) == 0 || g_strcmp0(effect->target, volume) == 0);
}

bool
journal_mirrors_volume(const char *volume)
{
    g_autoptr(GArray) vmids = operation_vmids();
    bool found = false;

    for (guint i = 0; !found && i < vmids->len; i++) {
        found = any_effect(g_array_index(vmids, uint32_t, i), is_mirror_of, volume);
    }
    return found;
}

static pid_t
find_worker(uint32_t vmid, OperationKind kind, bool only_alive)
{
    g_autoptr(GPtrArray) journals = journal_list(vmid);

    for (guint i = 0; i < journals->len; i++) {
        const Journal *journal = journals->pdata[i];

        if ((journal->alive || !only_alive)
            && operation_row_named(journal->header->operation) == operation_row(kind)) {
            return (pid_t)journal->header->number;
        }
    }
    return 0;
}

bool
operation_has_journal(uint32_t vmid, OperationKind kind)
{
    return find_worker(vmid, kind, false) != 0;
}

pid_t
operation_worker(uint32_t vmid, OperationKind kind)
{
    return find_worker(vmid, kind, true);
}

char *
operation_with_lock(uint32_t vmid, const char *word)
{
    g_autoptr(GPtrArray) journals = journal_list(vmid);
    const char *own = operation_owner(vmid);

    for (guint i = 0; i < journals->len; i++) {
        const Journal *journal = journals->pdata[i];
        const OperationRow *row = operation_row_named(journal->header->operation);

        if (journal->alive && row != NULL && g_strcmp0(row->lock, word) == 0
            && (own == NULL || !g_str_has_prefix(own, journal->name))) {
            return journal_describe(journal);
        }
    }
    return NULL;
}

void
operation_cancel_reboot(uint32_t vmid)
{
    g_autoptr(GPtrArray) journals = journal_list(vmid);

    for (guint i = 0; i < journals->len; i++) {
        const Effect *reboot = journal_find(journals->pdata[i], EFFECT_REBOOT);

        if (reboot != NULL) {
            journal_remove(journals->pdata[i], reboot);
        }
    }
}

void
operation_wait_for_start(uint32_t vmid, int timeout_ms)
{
    QWait wait = q_wait_begin(timeout_ms, POLL_MS);

    while (operation_has_effect(vmid, EFFECT_STARTED) && guest_running(vmid)) {
        if (!q_wait_pause(&wait, NULL)) {
            return;
        }
    }
}
