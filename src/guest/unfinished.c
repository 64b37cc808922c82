#include "guest/unfinished.h"
#include <string.h>
#include <unistd.h>
#include "guest/agent.h"
#include "guest/copy.h"
#include "guest/frozen.h"
#include "guest/import_hold.h"
#include "guest/making.h"
#include "guest/migrate/migrate_priv.h"
#include "guest/onboot.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "task/task.h"

#define STILL_DIR Q_RUN_DIR "/still"
#define NOTE_MAX 4096
#define START_POLL_MS 10
#define RETRY_FIRST_MS 10000
#define RETRY_MAX_MS (24 * 3600 * 1000L)
#define REMOVE_METHOD "DELETE /nodes/{node}/qemu/{vmid}/snapshot/{snapname}"

/* ------------------------------------------------------------------ guests that stand still */

#define STILL ""           /* stopped by a command */
#define STORAGE ".storage" /* by an error there */
#define START ".start"     /* not yet let run */
#define COPY ".copy"       /* a disk is copied */
#define FROZEN ".frozen"   /* its file systems */
#define PAUSED ".paused"   /* by its user, and a migration may take its disks */
#define REBOOT ".reboot"   /* shut down, to be started again */

static char *
note_path(uint32_t vmid, const char *kind)
{
    return g_strdup_printf(STILL_DIR "/%u%s", vmid, kind);
}

/* (transfer full): the run of which a note is; NULL: it does not run */
static char *
present_run(uint32_t vmid)
{
    GuestProcess process;

    return guest_process(vmid, &process) ? guest_process_start_id(process.pid) : NULL;
}

/* @run: (nullable): there is none, and nothing to note */
static bool
note(uint32_t vmid, const char *kind, const char *run, GError **error)
{
    g_autofree char *path = note_path(vmid, kind);

    return run == NULL
           || (q_file_make_dir(STILL_DIR, 0700, error)
               && q_file_write_atomic(path, run, strlen(run), 0600, error));
}

static void
forget_note(uint32_t vmid, const char *kind)
{
    g_autofree char *path = note_path(vmid, kind);

    unlink(path);
}

static void
note_for(const GuestCall *call, const char *kind, const char *run)
{
    g_autoptr(GError) error = NULL;

    if (!note(call->vmid, kind, run, &error)) {
        guest_say(call, "WARN: %s", error->message);
    }
}

void
guest_still_begin(const GuestCall *call)
{
    g_autofree char *run = present_run(call->vmid);

    note_for(call, STILL, run);
}

void
guest_freeze_begin(const GuestCall *call)
{
    g_autofree char *run = present_run(call->vmid);

    note_for(call, FROZEN, run);
}

void
guest_freeze_end(const GuestCall *call)
{
    forget_note(call->vmid, FROZEN);
}

void
guest_migration_begin(const GuestCall *call, bool is_paused)
{
    g_autofree char *run = present_run(call->vmid);

    note_for(call, is_paused ? PAUSED : STILL, run);
}

void
guest_migration_end(const GuestCall *call)
{
    forget_note(call->vmid, STILL);
    forget_note(call->vmid, PAUSED);
}

void
guest_start_begin(const GuestCall *call, const char *start_id)
{
    note_for(call, START, start_id);
}

void
guest_start_end(const GuestCall *call)
{
    forget_note(call->vmid, START);
}

bool
guest_start_is_noted(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid, START);

    return access(path, F_OK) == 0;
}

void
guest_start_wait(uint32_t vmid, int timeout_ms)
{
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;

    while (guest_start_is_noted(vmid) && guest_running(vmid) && q_clock_mono_ms() < deadline_ms) {
        g_usleep(START_POLL_MS * 1000);
    }
}

void
guest_copy_begin(const GuestCall *call)
{
    g_autofree char *run = present_run(call->vmid);

    note_for(call, COPY, run);
}

void
guest_still_end(const GuestCall *call)
{
    forget_note(call->vmid, STILL);
}

bool
guest_still_is_noted(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid, STILL);

    return access(path, F_OK) == 0;
}

void
guest_storage_note(uint32_t vmid)
{
    g_autofree char *run = present_run(vmid);
    g_autoptr(GError) error = NULL;

    if (!note(vmid, STORAGE, run, &error)) {
        q_warn("VM %u: %s", vmid, error->message);
    }
}

/* RUN PID TICKS DEADLINE_MS: whoever sees to it, and until when the guest may take to shut down */
bool
guest_reboot_begin(const GuestCall *call, int timeout_s, GError **error)
{
    g_autofree char *run = present_run(call->vmid);
    g_autofree char *text =
        run != NULL
            ? g_strdup_printf("%s %d %" G_GUINT64_FORMAT " %" G_GINT64_FORMAT, run, getpid(),
                              q_process_start_ticks(getpid()), q_clock_mono_ms() + timeout_s * 1000)
            : NULL;

    return note(call->vmid, REBOOT, text, error);
}

bool
guest_reboot_is_noted(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid, REBOOT);

    return access(path, F_OK) == 0;
}

void
guest_reboot_end(uint32_t vmid)
{
    forget_note(vmid, REBOOT);
}

static GArray *
noted_guests(const char *kind)
{
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GDir) dir = g_dir_open(STILL_DIR, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        char *end;
        guint64 number = g_ascii_strtoull(name, &end, 10);

        if (end != name && strcmp(end, kind) == 0 && number <= G_MAXUINT32) {
            uint32_t vmid = number;
            g_array_append_val(vmids, vmid);
        }
    }
    return vmids;
}

bool
guest_still_any(void)
{
    static const char *const kinds[] = { STILL, PAUSED, FROZEN, START, REBOOT };
    bool any = guest_making_any_dead();

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        g_autoptr(GArray) vmids = noted_guests(kinds[i]);
        any = any || vmids->len > 0;
    }
    return any;
}

static void
say_log(const char *line, gpointer data)
{
    q_info("%s", line);
}

/* Its memory may have been on the way into a file. */
static bool
stop_saving(const GuestCall *call, GError **error)
{
    MigrationProgress progress = { 0 };
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);

    if (qmp == NULL || !migrate_query(qmp, &progress, error)) {
        return false;
    }
    bool saving = progress.qemu == MIGRATION_QEMU_ACTIVE
                  || progress.qemu == MIGRATION_QEMU_PRE_SWITCHOVER
                  || progress.qemu == MIGRATION_QEMU_DEVICE;
    migration_progress_clear(&progress);
    return !saving || qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, error);
}

static bool
let_go_on(const GuestCall *call, const GuestFile *file, GError **error)
{
    const GuestSection *main = guest_config_main(file->config);
    const char *lock = guest_get(main, "lock");

    if (lock != NULL && strcmp(lock, "suspended") == 0) {
        return guest_suspend_settle(call, file, error);
    }
    if (!guest_check_recorded(call->cfs, call->vmid, error) || !stop_saving(call, error)) {
        return false;
    }
    if (lock != NULL && strcmp(lock, "suspending") == 0) {
        return guest_suspend_settle(call, file, error);
    }
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, error);
    if (qmp == NULL || !qmp_let_run(qmp, error)) {
        return false;
    }
    g_clear_pointer(&qmp, qmp_free);
    if (guest_agent_is_enabled(main)) {
        guest_agent_thaw(call);
    }
    return true;
}

/* Lets the guest go on. Returns: true: the note has served */
typedef bool (*GoOnFunc)(const GuestCall *call, const GuestFile *file);

static void
settle(CfsClient *cfs, uint32_t vmid, const char *kind, GoOnFunc go_on)
{
    if (guest_is_frozen(vmid)) {
        return; /* the note waits until the LRM has resumed or killed the VM (S56) */
    }
    GuestCall call = { .cfs = cfs, .vmid = vmid, .say = say_log };
    g_autoptr(QFileLock) lock = guest_lock_file(vmid, 0, NULL, NULL, NULL);
    g_autofree char *path = note_path(vmid, kind);
    g_autofree char *noted = lock != NULL ? q_file_read(path, NOTE_MAX, NULL, NULL) : NULL;
    g_autoptr(GError) unread = NULL;
    g_autoptr(GuestFile) file = noted != NULL ? guest_file_read(cfs, NULL, vmid, &unread) : NULL;
    g_autofree char *run = present_run(vmid);

    /* Without the lock: whoever has stopped it is at work. */
    if (noted != NULL
        && (g_strcmp0(run, noted) != 0 || g_error_matches(unread, Q_ERROR, Q_ERROR_NOT_FOUND)
            || (file != NULL && go_on(&call, file)))) {
        unlink(path);
    }
}

static bool
after_command(const GuestCall *call, const GuestFile *file)
{
    g_autoptr(GError) error = NULL;

    q_warn("VM %u was left paused by an interrupted command", call->vmid);
    if (!let_go_on(call, file, &error)) {
        q_warn("VM %u: %s", call->vmid, error->message);
        return false; /* the next round tries again */
    }
    return true;
}

bool
guest_paused_settle(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Qmp) qmp =
        guest_check_recorded(call->cfs, call->vmid, &error) && stop_saving(call, &error)
            ? qmp_connect(call->vmid, QMP_CONNECT_MS, &error)
            : NULL;
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, &error) : NULL;

    if (status == NULL
        || (q_is_word_of("finish-migrate postmigrate", status)
            && !migrate_let_run(qmp, true, &error))) {
        q_warn("VM %u: %s", call->vmid, error->message);
        return false;
    }
    return true;
}

static bool
after_migration(const GuestCall *call, const GuestFile *file)
{
    return guest_paused_settle(call);
}

/* The agent responds only while the VM runs. The guest may have booted without one since, so a
 * running VM gets one more attempt, which removes the note if it succeeds. */
static bool
after_freeze(const GuestCall *call, const GuestFile *file)
{
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);

    if (g_strcmp0(status, "running") != 0) {
        return false;
    }
    guest_agent_thaw(call);
    g_autofree char *after = guest_qmp_status(call->vmid, NULL);
    return g_strcmp0(after, "running") == 0;
}

/* QEMU asks its storage anew: if that is still full or away, the guest is paused again at once. */
static bool
after_error(const GuestCall *call, const GuestFile *file)
{
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);
    g_autoptr(GError) error = NULL;

    if (g_strcmp0(status, "io-error") != 0) {
        return status != NULL;
    }
    if (!guest_resume(call, &error)) {
        q_warn("VM %u: %s", call->vmid, error->message);
    }
    return false; /* the next round sees whether it runs */
}

/* Whoever has started it has died before it ran. What was not taken from its file, memory saved to
 * disk, is still there: it ends. Else it has that memory, and nobody else has. */
static bool
after_start(const GuestCall *call, const GuestFile *file)
{
    const char *lock = guest_get(guest_config_main(file->config), "lock");
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);
    g_autoptr(GError) error = NULL;

    if (g_strcmp0(status, "running") == 0) {
        return true;
    }
    q_warn("the start of VM %u was interrupted", call->vmid);
    bool loaded = g_strcmp0(status, "paused") == 0 && g_strcmp0(lock, "suspended") != 0;
    if (loaded ? guest_resume(call, &error) : guest_kill(call, &error)) {
        return true;
    }
    q_warn("VM %u: %s", call->vmid, error->message);
    return false;
}

bool
guest_copies_settle(const GuestCall *call, const GuestFile *file, GError **error)
{
    g_autofree char *path = note_path(call->vmid, COPY);

    if (access(path, F_OK) < 0 || !guest_running(call->vmid)) {
        return true;
    }
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);
    g_autoptr(Qmp) qmp = set != NULL ? qmp_connect(call->vmid, QMP_CONNECT_MS, error) : NULL;
    GuestCopy copy = {
        .call = call, .set = set, .section = guest_config_main(file->config), .qmp = qmp
    };
    if (qmp == NULL || !guest_mirrors_settle(&copy, error)) {
        return false;
    }
    unlink(path);
    return true;
}

static bool
after_copy(const GuestCall *call, const GuestFile *file)
{
    g_autoptr(GError) error = NULL;

    if (!guest_check_recorded(call->cfs, call->vmid, &error)
        || !guest_copies_settle(call, file, &error)) {
        q_warn("VM %u: %s", call->vmid, error->message);
        return false;
    }
    return true;
}

/* ------------------------------------------------------------------ reboots */

static bool
is_under_way(char **noted, const char *run)
{
    if (g_strv_length(noted) != 4) {
        return false;
    }
    return q_process_alive((pid_t)g_ascii_strtoll(noted[1], NULL, 10),
                           g_ascii_strtoull(noted[2], NULL, 10))
           || (g_strcmp0(run, noted[0]) == 0 /* it may have heard that it is to shut down */
               && q_clock_mono_ms() < g_ascii_strtoll(noted[3], NULL, 10));
}

/* Whoever was to start it again has died. What somebody else has done with it since stands: then
 * there is another run, no note, or no such guest here; one under HA is the manager's. */
static void
go_on_with_reboot(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(QFileLock) lock = guest_lock_file(vmid, 0, NULL, NULL, NULL);
    g_autofree char *path = note_path(vmid, REBOOT);
    g_autofree char *text = lock != NULL ? q_file_read(path, NOTE_MAX, NULL, NULL) : NULL;
    g_auto(GStrv) noted = g_strsplit(text != NULL ? text : "", " ", -1);
    g_autofree char *run = present_run(vmid);
    g_auto(GuestHa) ha = { 0 };
    g_autoptr(GError) unread = NULL;

    if (text == NULL || is_under_way(noted, run) || !guest_ha_read(cfs, vmid, &ha, NULL)) {
        return;
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, &unread);
    if (file == NULL && !g_error_matches(unread, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return;
    }
    unlink(path); /* before its start: nobody is started twice */
    if (run == NULL && file != NULL && !ha.managed) {
        g_clear_pointer(&lock, q_file_unlock);
        q_warn("the reboot of VM %u was interrupted: starting it", vmid);
        guest_start_by_task(cfs, vmid);
    }
}

/* ------------------------------------------------------------------ snapshots */

static const char *
half_snapshot(const GuestConfig *config)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    const char *lock = guest_get(guest_config_main(config), "lock");
    bool is_ours =
        lock == NULL /* HA has removed it */ || q_is_word_of("snapshot snapshot-delete", lock);

    for (guint i = 0; is_ours && i < names->len; i++) {
        if (guest_get(guest_config_snapshot(config, names->pdata[i]), "snapstate") != NULL) {
            return names->pdata[i];
        }
    }
    return NULL;
}

/* A removal that has changed nothing is repeated after a wait that doubles: its storage may only
 * have been away. The note is "DIGEST WAIT_MS END_MS". */
static bool
is_tried(const GuestFile *file)
{
    g_autofree char *path = g_strdup_printf(STILL_DIR "/%u.removed", file->vmid);
    g_autofree char *text = q_file_read_or_empty(path);
    g_auto(GStrv) last = g_strsplit(text, " ", 3);
    bool failed = g_strv_length(last) == 3 && strcmp(last[0], file->digest) == 0;
    int64_t now_ms = q_clock_mono_ms();

    if (failed && now_ms < g_ascii_strtoll(last[2], NULL, 10)) {
        return true;
    }
    int64_t wait_ms =
        failed ? MIN(2 * g_ascii_strtoll(last[1], NULL, 10), RETRY_MAX_MS) : RETRY_FIRST_MS;
    g_autofree char *next = g_strdup_printf("%s %" G_GINT64_FORMAT " %" G_GINT64_FORMAT,
                                            file->digest, wait_ms, now_ms + wait_ms);
    return !q_file_make_dir(STILL_DIR, 0700, NULL)
           || !q_file_write_atomic(path, next, strlen(next), 0600, NULL);
}

static void
remove_half_snapshot(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(QFileLock) lock = guest_lock_file(vmid, 0, NULL, NULL, NULL);
    g_autoptr(GuestFile) file = lock != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    const char *name = file != NULL ? half_snapshot(file->config) : NULL;
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autoptr(JsonObject) arguments = json_object_new();
    g_autoptr(GError) error = NULL;
    TaskSpec spec = { .type = "qmdelsnapshot",
                      .id = id,
                      .user = "root@pam",
                      .method = REMOVE_METHOD,
                      .arguments = arguments };

    /* The old cluster may still be taking this snapshot of an imported VM, on the same disks. */
    if (name == NULL || guest_is_frozen(vmid) || !guest_import_check(cfs, NULL) || is_tried(file)) {
        return;
    }
    json_object_set_string_member(arguments, "node", cfs_client_node(cfs));
    json_object_set_string_member(arguments, "vmid", id);
    json_object_set_string_member(arguments, "snapname", name);
    g_clear_pointer(&lock, q_file_unlock);
    g_autofree char *upid = task_start(&spec, &error);
    q_warn("VM %u: creating or deleting snapshot '%s' was interrupted: %s", vmid, name,
           upid != NULL ? "removing its remains" : error->message);
}

void
guest_unfinished_settle(CfsClient *cfs)
{
    static const struct {
        const char *kind;
        GoOnFunc go_on;
    } kinds[] = { { START, after_start },   { STILL, after_command }, { PAUSED, after_migration },
                  { FROZEN, after_freeze }, { STORAGE, after_error }, { COPY, after_copy } };
    g_autoptr(GArray) all = NULL;

    if (!cfs_quorate(cfs, NULL)) {
        return;
    }
    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        g_autoptr(GArray) vmids = noted_guests(kinds[k].kind);

        for (guint i = 0; i < vmids->len; i++) {
            settle(cfs, g_array_index(vmids, uint32_t, i), kinds[k].kind, kinds[k].go_on);
        }
    }
    g_autoptr(GArray) rebooted = noted_guests(REBOOT);
    for (guint i = 0; i < rebooted->len; i++) {
        go_on_with_reboot(cfs, g_array_index(rebooted, uint32_t, i));
    }
    guest_making_settle_all(cfs);
    all = guest_list(cfs, cfs_client_node(cfs), NULL);
    for (guint i = 0; all != NULL && i < all->len; i++) {
        g_autoptr(GuestFile) file =
            guest_file_read(cfs, NULL, g_array_index(all, uint32_t, i), NULL);

        if (file != NULL && half_snapshot(file->config) != NULL) {
            remove_half_snapshot(cfs, file->vmid);
        }
    }
}
