#include <string.h>
#include <unistd.h>
#include "guest/core/volumes.h"
#include "guest/operation/operation_priv.h"
#include "guest/qemu/process.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/record.h"

/* The notes that 0.3.0 and earlier releases leave become entries of the journals. */

#define STILL_DIR Q_RUN_DIR "/still"
#define REPLICATION_DIR Q_RUN_DIR "/replication"
#define MAKING_DIR Q_STATE_DIR "/making"
#define BACKUP_DIR Q_STATE_DIR "/backup"

/* In the order in which they are written. */
static const struct {
    const char *directory, *suffix;
    EffectKind kind;
    const char *subject;
} notes[] = {
    { BACKUP_DIR, "", EFFECT_FILTER, "backup" },
    { STILL_DIR, ".reboot", EFFECT_REBOOT },
    { STILL_DIR, ".start", EFFECT_STARTED },
    { STILL_DIR, ".copy", EFFECT_MIRROR },
    { STILL_DIR, ".frozen", EFFECT_FROZEN },
    { REPLICATION_DIR, ".frozen", EFFECT_FROZEN },
    { REPLICATION_DIR, ".paused", EFFECT_PAUSED, "running" },
    { STILL_DIR, ".paused", EFFECT_STREAMED, "paused" },
    { STILL_DIR, "", EFFECT_STREAMED, "running" },
};

static char *
read_note(const char *directory, uint32_t vmid, const char *suffix, char **path)
{
    *path = g_strdup_printf("%s/%u%s", directory, vmid, suffix);
    if (q_records_predate_cluster(Q_STATE_DIR, *path)) {
        unlink(*path); /* it is about another VM with this ID */
    }
    return q_file_read(*path, 1 << 20, NULL, NULL);
}

GArray *
legacy_vmids(void)
{
    GArray *all = q_dir_numbers(MAKING_DIR, "");

    for (size_t i = 0; i < G_N_ELEMENTS(notes); i++) {
        g_autoptr(GArray) vmids = q_dir_numbers(notes[i].directory, notes[i].suffix);

        g_array_append_vals(all, vmids->data, vmids->len);
    }
    return all;
}

bool
legacy_has_paused(uint32_t vmid)
{
    g_autofree char *still = g_strdup_printf(STILL_DIR "/%u", vmid);
    g_autofree char *paused = g_strdup_printf(REPLICATION_DIR "/%u.paused", vmid);

    return access(still, F_OK) == 0 || access(paused, F_OK) == 0;
}

/* @words: "PID TICKS …" */
static pid_t
live_pid(char **words)
{
    pid_t pid = g_strv_length(words) >= 2 ? (pid_t)g_ascii_strtoll(words[0], NULL, 10) : 0;

    return pid > 0 && q_process_alive(pid, g_ascii_strtoull(words[1], NULL, 10)) ? pid : 0;
}

pid_t
legacy_backup_worker(uint32_t vmid)
{
    g_autofree char *path = NULL, *text = read_note(BACKUP_DIR, vmid, "", &path);
    g_auto(GStrv) words = g_strsplit(text != NULL ? text : "", " ", 3);
    g_autofree char *boot = text != NULL ? q_boot_id() : NULL;

    return g_strv_length(words) == 3 && g_strcmp0(boot, words[2]) == 0 ? live_pid(words) : 0;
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
    g_autofree char *path = NULL, *text = read_note(MAKING_DIR, call->vmid, "", &path);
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

/* A note in STILL_DIR begins with the start ID; that of a reboot continues "PID TICKS DEADLINE". */
static void
adopt_note(const GuestCall *call, size_t n, Journal **journal)
{
    g_autofree char *path = NULL;
    g_autofree char *text = read_note(notes[n].directory, call->vmid, notes[n].suffix, &path);
    g_auto(GStrv) words = g_strsplit(text != NULL ? text : "", " ", 4);
    bool has_run = strcmp(notes[n].directory, STILL_DIR) == 0,
         is_reboot = has_run && g_strv_length(words) == 4;
    GuestProcess process;

    if (text == NULL || (is_reboot && live_pid(words + 1) != 0)) {
        return;
    }
    bool of_replication = strcmp(notes[n].directory, REPLICATION_DIR) == 0;
    g_autoptr(QFileLock) idle = of_replication
                                    ? lock_take(call, operation_row(OPERATION_REPLICATE),
                                                LOCK_REPLICAS, OPERATION_EXCLUSIVE, 0, NULL, NULL)
                                    : NULL;
    if ((of_replication && idle == NULL)
        || (notes[n].kind == EFFECT_FILTER
            && (legacy_backup_worker(call->vmid) != 0 || !adopt_backup_lock(call)))) {
        return;
    }
    g_autofree char *run =
        guest_process(call->vmid, &process) ? guest_process_start_id(process.pid) : NULL;
    Effect effect = { notes[n].kind,
                      .id = path,
                      .operation = "",
                      .subject = notes[n].subject,
                      .run = has_run ? words[0] : run,
                      .time_s = q_clock_wall_s(),
                      .number = is_reboot ? g_ascii_strtoll(words[3], NULL, 10) : 0 };
    if (*journal == NULL) {
        *journal = journal_create(call->vmid, &(Effect){ EFFECT_BEGIN, .id = "" }, NULL);
    }
    if (*journal != NULL && journal_add(*journal, &effect, NULL)) {
        unlink(path);
    }
}

void
legacy_adopt(const GuestCall *call)
{
    g_autoptr(Journal) journal = NULL;

    for (size_t n = 0; n < G_N_ELEMENTS(notes); n++) {
        adopt_note(call, n, &journal);
    }
    adopt_volumes(call);
}
