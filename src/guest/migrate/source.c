#include <signal.h>
#include "cfs/client/conditions.h"
#include "guest/core/volumes.h"
#include "guest/device/cloudinit.h"
#include "guest/device/tpm.h"
#include "guest/fault/disk_faults.h"
#include "guest/migrate/source_priv.h"
#include "guest/operation/addresses.h"
#include "guest/operation/stored.h"
#include "guest/disk/tracking.h"
#include "sys/clock.h"

/*
 * The side from which a guest goes: PREPARE, the target, the stream, and the decision. What comes
 * next is always migration_source_next()'s word on what is committed and what QEMU says.
 */

#define INTERRUPT_MS 5 /* longest delay until the disk copy sees a cancellation */

static void
source_clear(Source *source)
{
    guest_file_free(source->file);
    migration_progress_clear(&source->progress);
    memory_stream_free(source->memory);
    migrate_connections_free(source->connections);
    g_clear_pointer(&source->bitmaps, g_ptr_array_unref);
    g_clear_object(&source->socket);
    g_free(source->address);
    g_free(source->key);
    g_free(source->id);
    g_free(source->start_id);
    guest_hardware_clear(&source->hardware);
    g_free(source->target_boot);
    g_free(source->why);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Source, source_clear)

/* Set by SIGTERM: whoever stops the task wants the guest to stay. */
static volatile sig_atomic_t interrupted;

static void
on_interrupt(int number)
{
    interrupted = 1;
}

bool
migrate_interrupted(void)
{
    return interrupted != 0;
}

static bool
is_wanted(GError **error)
{
    return !migrate_interrupted() || q_set_error(error, Q_ERROR_CONFLICT, "received interrupt");
}

void
migrate_give_reason(Source *source, const char *format, ...)
{
    va_list args;

    if (source->why != NULL) {
        return; /* the first one explains the others */
    }
    va_start(args, format);
    source->why = g_strdup_vprintf(format, args);
    va_end(args);
}

bool
migrate_copy_all(const Source *source, GError **error)
{
    const GuestMigrate *job = source->job;
    g_auto(GStrv) names = g_strsplit_set(job->volumes, " =", -1); /* here, there, here, … */
    guint count = g_strv_length(names);

    for (guint i = 0; i + 1 < count; i += 2) {
        g_autofree char *use = guest_volume_use(source->file->config, names[i]);
        migrate_stamp(&job->call, "found local disk '%s' (%s)", names[i],
                      use == NULL                         ? "unused"
                      : guest_key_find(use, NULL) != NULL ? "attached"
                                                          : use);
    }
    if (!job->copy_disks(GUEST_COPY_ALL, job->copy_data, error)) {
        return false;
    }
    for (guint i = 0; i + 1 < count; i += 2) {
        migrate_stamp(&job->call, "volume '%s' is '%s' on the target", names[i], names[i + 1]);
    }
    return true;
}

/* Disks that are here alone go first, and take long: what the target had to say may be old then. */
static bool
copy_ahead(Source *source, GError **error)
{
    const GuestMigrate *job = source->job;

    return job->copy_disks == NULL
           || (migrate_copy_all(source, error) && migrate_look_there(source, error)
               && migrate_prepare(source, error));
}

static bool
mirror_disks(const Source *source, GError **error)
{
    const GuestMigrate *job = source->job;

    if (job->copy_disks == NULL) {
        return true;
    }
    if (!job->copy_disks(GUEST_COPY_MIRROR, job->copy_data, error)) {
        return false;
    }
    migrate_stamp(&job->call, "all 'mirror' jobs are ready");
    return true;
}

/* All that comes before the stream: until then nobody but the records need be told that it ends. */
static bool
go_ahead(Source *source, GError **error)
{
    /* The target has just opened the disks. */
    return copy_ahead(source, error) && migrate_wait_for_target(source, error)
           && disk_faults_confirm(&source->job->call, DISK_USE_MIGRATION, source->began_ms, error)
           && mirror_disks(source, error);
}

/* Also while QEMU is told to send: that takes it a while if its guest is busy. */
static bool
begin(Source *source, GError **error)
{
    if (migrate_interrupted()) { /* before anything was asked of the target */
        return q_set_error(error, Q_ERROR_CONFLICT, "received interrupt");
    }
    g_atomic_int_set(&source->ahead, 1);
    bool begun = go_ahead(source, error);
    if (begun) {
        migrate_connections_begin(source);
        begun = migrate_begin_stream(source, error);
    }
    g_atomic_int_set(&source->ahead, 0);
    return begun && is_wanted(error);
}

/* From here on a record stands that has to be ended, whatever happens. */
static bool
move(Source *source, GError **error)
{
    g_autoptr(GError) failed = NULL;

    source->began_ms = q_clock_mono_ms();
    if (!begin(source, &failed)) {
        /* Told by us to end, the target may say so before we do. */
        migrate_give_reason(source, "%s",
                            migrate_interrupted() ? "received interrupt" : failed->message);
        source->view.cancel = true; /* nothing flows: what follows aborts */
    }
    bool moved = migrate_finish(source, migrate_follow(source), error);
    if (source->job->copy_disks != NULL) {
        source->job->copy_disks(GUEST_COPY_END, source->job->copy_data, NULL);
    }
    return moved;
}

static bool
migrate_running(Source *source, GError **error)
{
    const GuestMigrate *job = source->job;

    if (!job->online) {
        return q_set_error(error, Q_ERROR_INVALID, "can't migrate running VM without --online");
    }
    if (!migrate_look_here(source, error)
        || !guest_tpm_prepare_migration(job->call.cfs, source->file, error)) {
        return false;
    }
    if (migrate_is_guarded(job->call.generation)
        && cfs_generation_compare(job->call.generation, source->own_generation) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u is not under this lease",
                           job->call.vmid);
    }
    source->migration.source_start = source->start_id;
    return is_wanted(error) && migrate_look_there(source, error) && is_wanted(error)
           && (job->copy_disks != NULL ? migrate_reserve(source, error)
                                       : migrate_prepare(source, error))
           && move(source, error);
}

/* ------------------------------------------------------------------ both */

static bool
check_obstacles(const Source *source, bool running, GError **error)
{
    const GuestMigrate *job = source->job;
    g_autoptr(StorageSet) set = storage_set_read(job->call.cfs, error);

    if (set == NULL) {
        return false;
    }
    GuestMigrationOptions options = { .targetstorage = job->targetstorage,
                                      .running = running,
                                      .forced = job->force,
                                      .ejects_media = migrate_is_guarded(job->call.generation) };
    g_autoptr(GPtrArray) reasons =
        guest_migrate_obstacles(job->call.cfs, set, source->file, job->target, options);
    for (guint i = 0; i < reasons->len; i++) {
        migrate_stamp(&job->call, "ERROR: %s", (char *)reasons->pdata[i]);
    }
    if (reasons->len == 0) {
        g_autofree char *warning = guest_nics_left_behind(job->call.cfs, source->file->config);
        if (warning != NULL) {
            migrate_stamp(&job->call, "warning: %s", warning);
        }
        return true;
    }
    migrate_stamp(&job->call, "ERROR: can't migrate VM - check log");
    return q_set_error(error, Q_ERROR_CONFLICT, "%s", (char *)reasons->pdata[0]);
}

/* ------------------------------------------------------------------ while it may be ended */

typedef struct {
    Source *source;
    int over;
} Watch;

/* Whoever copies tidies up for a while before it comes to that: the target must not wait for it. */
static void
abort_ahead(const Source *source)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-migrate", NULL);
    Migration migration = source->migration;

    migration.cfs = cfs;
    if (cfs != NULL) {
        cfs_client_set_relay(cfs, true);
        migrate_abort(&migration, NULL); /* if it fails, it is done in its turn */
    }
}

static void
report_pause(const Source *source)
{
    int64_t since_ms = source->paused_since_ms;
    GuestDowntime pause = { .paused_ms = since_ms != 0 ? q_clock_mono_ms() - since_ms : 0,
                            .limit_ms = source->pause_limit_ms,
                            .is_expected = source->expects_pause };

    if (source->job->copy_disks != NULL) {
        source->job->limit_pause(&pause, source->job->copy_data);
    }
}

/* QEMU does not respond while it sends the rest of the memory, but fails when its stream ends. */
static void
limit_switchover(Source *source)
{
    int64_t deadline_ms = source->switch_deadline_ms;

    if (deadline_ms != 0 && q_clock_mono_ms() > deadline_ms && !source->is_switch_overdue) {
        source->is_switch_overdue = true;
        migrate_hang_up(source);
    }
}

/* A signal cannot wake whoever waits for the network in the middle of a copy: a thread does. */
static gpointer
watch_interrupt(gpointer data)
{
    Watch *watch = data;
    Source *source = watch->source;

    while (!g_atomic_int_get(&watch->over)) {
        report_pause(source);
        limit_switchover(source);
        if (migrate_interrupted()) {
            g_cancellable_cancel(source->job->cancel);
            if (g_atomic_int_get(&source->ahead)) {
                migrate_hang_up(source);
                abort_ahead(source);
                break;
            }
        }
        g_usleep(INTERRUPT_MS * 1000);
    }
    return NULL;
}

static bool
migrate_interruptibly(Source *source, bool running, GError **error)
{
    struct sigaction on = { .sa_handler = on_interrupt }, old_term, old_int;
    Watch watch = { .source = source };
    GThread *thread =
        source->job->cancel != NULL ? g_thread_new("interrupt", watch_interrupt, &watch) : NULL;

    sigaction(SIGTERM, &on, &old_term);
    sigaction(SIGINT, &on, &old_int);
    bool moved = check_obstacles(source, running, error) && is_wanted(error)
                 && (running ? migrate_running(source, error) : migrate_stopped(source, error));
    if (thread != NULL) {
        g_atomic_int_set(&watch.over, 1);
        g_thread_join(thread);
    }
    sigaction(SIGTERM, &old_term, NULL);
    sigaction(SIGINT, &old_int, NULL);
    if (!moved && !source->prepared && migrate_interrupted()) {
        g_clear_error(error);
        q_set_error(error, Q_ERROR_CONFLICT, "received interrupt");
    }
    return moved;
}

static bool
try_to_move(Source *source, bool running, GError **error)
{
    g_autoptr(GError) failed = NULL;

    source->asked_ms = q_clock_mono_ms();
    if (migrate_interruptibly(source, running, &failed)) {
        return true;
    }
    if (!source->prepared && failed->code != Q_ERROR_UNKNOWN) {
        migrate_say_aborted(source, failed->message);
        q_prefix_error(&failed, "migration aborted: ");
    }
    return q_propagate_error(error, &failed);
}

bool
guest_migrate(const GuestMigrate *job, GError **error)
{
    const GuestCall *call = &job->call;
    /* Not "gone" before it is seen to be: what is left of a QEMU that is gone gets killed. */
    g_auto(Source) source = { .job = job, .view.qemu = MIGRATION_QEMU_NONE };

    source.id = g_uuid_string_random();
    source.migration = (Migration){ .cfs = call->cfs,
                                    .vmid = call->vmid,
                                    .id = source.id,
                                    .source_start = "",
                                    .source = cfs_client_node(call->cfs),
                                    .target = job->target,
                                    .volumes = job->volumes };
    source.file = guest_file_read(call->cfs, NULL, call->vmid, error);
    if (source.file == NULL || !guest_file_check_lock(source.file, false, error)) {
        return false;
    }
    bool running = guest_running(call->vmid);
    g_autofree char *stopped = migrate_stopped_path(call->vmid);
    unlink(stopped); /* of an earlier migration, whose task was killed */
    operation_cancel_reboot(call->vmid);
    migrate_stamp(call, "starting migration of VM %u to node '%s'%s%s%s", call->vmid, job->target,
                  job->address != NULL ? " (" : "", job->address != NULL ? job->address : "",
                  job->address != NULL ? ")" : "");
    migrate_bitmaps_plan(&source);
    if (!try_to_move(&source, running, error)) {
        return false;
    }
    tracking_forget(call->vmid, NULL);
    guest_cloudinit_leave(call, source.file->config);
    return true;
}
