#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/config/down.h"
#include "guest/migrate/migrate_priv.h"
#include "guest/operation/operation.h"
#include "sys/file.h"
#include "sys/log.h"

/*
 * A migration whose task has died: the guest's file lock is free, though the records or QEMU say
 * "moving". Who has the guest aborts, and only then lets it run; the target lets it run if it was
 * committed, and aborts what cannot arrive any more, in case that nobody is left at the source.
 * Everything else that is left has no record, and guest_reconcile() ends it.
 */

static void
say_log(const char *line, gpointer data)
{
    q_info("%s", line);
}

static void
continue_source(const CfsMig *mig)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *status = guest_qmp_status(mig->vmid, NULL);
    g_autoptr(Qmp) qmp = qmp_connect(mig->vmid, QMP_CONNECT_MS, &error);
    MigrationProgress progress = { 0 };

    if (qmp == NULL || !migrate_query_source(qmp, &progress, &error)) {
        q_warn("VM %u: %s", mig->vmid, error->message);
        return;
    }
    if (progress.qemu != MIGRATION_QEMU_NONE && progress.qemu != MIGRATION_QEMU_FAILED
        && progress.qemu != MIGRATION_QEMU_COMPLETED) {
        qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, NULL);
    }
    migrate_tls_remove(qmp, mig->vmid);
    migration_progress_clear(&progress);
    /* Paused by its user it stays paused; by the migration it goes on. */
    g_autofree char *stopped = migrate_stopped_path(mig->vmid);
    bool ours = unlink(stopped) == 0 || g_strcmp0(status, "postmigrate") == 0;
    g_autofree char *note = migrate_paused_path(mig->vmid);
    bool paused = unlink(note) == 0;
    /* Cancelled at the switch-over, only one that ran finds back to its state by itself. */
    ours = ours || (paused && g_strcmp0(status, "finish-migrate") == 0);
    if (ours && !migrate_let_run(qmp, paused, &error)) {
        q_warn("VM %u: %s", mig->vmid, error->message);
    }
}

static Migration
migration_of(CfsClient *cfs, const CfsMig *mig, const char *source)
{
    return (Migration){ .cfs = cfs,
                        .vmid = mig->vmid,
                        .id = mig->id,
                        .source_start = mig->start_id,
                        .source = source,
                        .target = mig->target,
                        .target_boot = mig->target_boot };
}

static bool
give_up(const Migration *migration, const char *why)
{
    g_autoptr(GError) error = NULL;

    q_warn("VM %u: %s: aborting its migration to node '%s'", migration->vmid, why,
           migration->target);
    if (!migrate_abort(migration, &error)) {
        q_warn("VM %u: %s", migration->vmid, error->message);
        return false;
    }
    migrate_tell_cluster(migration, "given up", why);
    return true;
}

static void
settle_source(CfsClient *cfs, const CfsMig *mig)
{
    g_autoptr(Operation) lock = operation_try(mig->vmid);
    Migration migration = migration_of(cfs, mig, cfs_client_node(cfs));

    if (lock == NULL) {
        return; /* its task is at work */
    }
    give_up(&migration, "the migration task has died");
    if (migrate_fate(&migration) == MIGRATION_SOURCE && guest_running(mig->vmid)) {
        continue_source(mig);
    }
}

/* What waited here for the guest is gone: with its task, or with an earlier boot of this node. */
static const char *
why_it_cannot_arrive(CfsClient *cfs, const CfsMig *mig, Operation **lock)
{
    g_autoptr(JsonObject) state = guest_incoming_state(mig->vmid);

    if (strcmp(mig->target_boot, cfs_client_boot(cfs)) != 0) {
        return "this node has rebooted";
    }
    if (state == NULL || strcmp(q_json_string(state, "id", ""), mig->id) != 0) {
        return NULL; /* it has not begun */
    }
    *lock = operation_try(mig->vmid);
    return *lock != NULL ? "the receiving task has died" : NULL;
}

/* In the place of the task that died: who has sent the guest holds its lock until it hears. */
static void
tell_source(uint32_t vmid, JsonObject *state, const char *word, const char *why)
{
    g_autofree char *path = migrate_state_path(vmid);

    json_object_set_string_member(state, "state", word);
    q_json_set_optional(state, "error", why);
    g_autofree char *text = q_json_object_text(state, Q_JSON_COMPACT);
    Q_BEST_EFFORT(q_file_write_atomic(path, text, strlen(text), 0600, NULL));
}

static void
settle_waiting(CfsClient *cfs, const CfsMig *mig)
{
    g_autoptr(Operation) lock = NULL;
    const char *why = why_it_cannot_arrive(cfs, mig, &lock);
    g_autofree char *source = why != NULL ? guest_find_node(cfs, mig->vmid, NULL) : NULL;

    if (source == NULL) {
        return;
    }
    Migration migration = migration_of(cfs, mig, source);
    g_autoptr(JsonObject) state = lock != NULL ? guest_incoming_state(mig->vmid) : NULL;
    /* A task that failed has left its own reason, which the source may not have read yet. */
    bool failed = state != NULL && strcmp(q_json_string(state, "state", ""), "failed") == 0;
    if (failed) {
        give_up(&migration, q_json_string(state, "error", why));
        return;
    }
    /* Not before: a guest that was handed over after all is still to be let run. */
    if (give_up(&migration, why) && state != NULL) {
        tell_source(mig->vmid, state, "failed", why);
    }
}

static void
share_cpu(CfsClient *cfs, uint32_t vmid)
{
    GuestCall call = { .cfs = cfs, .vmid = vmid, .say = say_log };
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);

    if (file != NULL) {
        guest_share_cpu(&call, guest_config_main(file->config));
    }
}

/* Committed, but the task died before `cont`. */
static void
settle_target(CfsClient *cfs, const CfsRun *run)
{
    g_autoptr(JsonObject) state = guest_incoming_state(run->vmid);
    GuestProcess process;

    if (state == NULL || strcmp(q_json_string(state, "id", ""), run->start_id) != 0
        || strcmp(q_json_string(state, "state", ""), "running") == 0
        || !guest_process(run->vmid, &process)) {
        return;
    }
    g_autoptr(Operation) lock = operation_try(run->vmid);
    g_autofree char *start_id = guest_process_start_id(process.pid);
    g_autoptr(GError) error = NULL;
    if (lock == NULL || g_strcmp0(start_id, run->start_id) != 0) {
        return;
    }
    g_autoptr(Qmp) qmp = qmp_connect(run->vmid, QMP_CONNECT_MS, &error);
    MigrationProgress progress = { 0 };
    if (qmp != NULL && migrate_query(qmp, &progress, NULL)
        && progress.qemu == MIGRATION_QEMU_ACTIVE) {
        migration_progress_clear(&progress);
        return; /* post-copy: its devices are still to come */
    }
    migration_progress_clear(&progress);
    if (qmp == NULL || !migrate_let_run(qmp, q_json_bool(state, "stays-paused", false), &error)) {
        GuestCall call = { .cfs = cfs, .vmid = run->vmid, .say = say_log };
        q_warn("VM %u was handed over to this node, but cannot run: %s", run->vmid, error->message);
        guest_kill(&call, NULL);
        guest_down_note_start(cfs, run->vmid, error->message);
        tell_source(run->vmid, state, "failed", error->message);
        return;
    }
    q_warn("VM %u was handed over to this node, and its task has died: it runs now", run->vmid);
    migrate_tls_remove(qmp, run->vmid);
    tell_source(run->vmid, state, "running", NULL);
    share_cpu(cfs, run->vmid);
}

/* The run that moves is here; or, while it has none elsewhere, the guest itself. */
static bool
is_source(CfsClient *cfs, const CfsMig *mig, const CfsRun *run)
{
    if (run != NULL && !run->dead) {
        return strcmp(run->node, cfs_client_node(cfs)) == 0;
    }
    g_autofree char *node = guest_find_node(cfs, mig->vmid, NULL);
    return g_strcmp0(node, cfs_client_node(cfs)) == 0;
}

void
migrate_count_leaving(CfsClient *cfs, int *count)
{
    g_autoptr(GPtrArray) runs = NULL;
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, 0, &runs, NULL);

    if (migs == NULL) {
        return;
    }
    *count = 0;
    for (guint i = 0; i < migs->len; i++) {
        const CfsMig *mig = migs->pdata[i];
        *count += is_source(cfs, mig, cfs_runs_find(runs, mig->vmid));
    }
}

bool
guest_migrate_settle(CfsClient *cfs, bool *moving, GError **error)
{
    g_autoptr(GPtrArray) runs = NULL;
    g_autoptr(GPtrArray) migs = NULL;

    *moving = false;
    if (!cfs_quorate(cfs, NULL)) {
        return true;
    }
    migs = cfs_migs(cfs, 0, &runs, error);
    if (migs == NULL) {
        return false;
    }
    for (guint i = 0; i < migs->len; i++) {
        const CfsMig *mig = migs->pdata[i];
        bool source = is_source(cfs, mig, cfs_runs_find(runs, mig->vmid));
        bool target = strcmp(mig->target, cfs_client_node(cfs)) == 0;

        *moving = *moving || source || target;
        if (source) {
            settle_source(cfs, mig);
        } else if (target) {
            settle_waiting(cfs, mig);
        }
    }
    for (guint i = 0; i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (run->mig_id == NULL && strcmp(run->node, cfs_client_node(cfs)) == 0
            && strcmp(run->boot, cfs_client_boot(cfs)) == 0) {
            settle_target(cfs, run);
        }
    }
    return true;
}
