#include <string.h>
#include "base/json_write.h"
#include "guest/device/cpu.h"
#include "guest/migrate/source_priv.h"
#include "guest/operation/operation.h"
#include "sys/clock.h"

/* Before anything moves: what runs here, what the target offers, and the records of it. */

#define TARGET_READY_MS 60000  /* without a sign of its task */
#define TARGET_START_MS 600000 /* a hook script there may take long */
#define TARGET_GIB_MS 1000     /* more for each GiB of memory, as in a start */
#define LEASE_WAIT_MS 10000    /* until the target has its HA lease */
#define LEASE_AGAIN_US 200000
#define TARGET_POLL_MS 50
#define INTERRUPT_MS 5
#define RETRY_MS 100
#define RECORD_WAIT_MS 10000 /* until a record of unknown fate is seen */

/* ------------------------------------------------------------------ what runs here */

static bool
check_record(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    g_auto(GuestRecord) record = { 0 };

    if (!guest_process(call->vmid, &source->process)
        || !guest_check_recorded(call->cfs, call->vmid, error)
        || !guest_record_read(call->cfs, call->vmid, &record, error)) {
        return false;
    }
    source->start_id = g_strdup(record.start_id);
    source->own_generation = record.guard;
    return true;
}

static bool
look_at_state(Source *source, GError **error)
{
    g_autofree char *status = guest_qmp_status(source->job->call.vmid, error);

    source->was_running = g_strcmp0(status, "running") == 0;
    source->paused = !source->was_running;
    return status != NULL
           && (source->was_running || g_strcmp0(status, "paused") == 0
               || q_set_error(error, Q_ERROR_CONFLICT, "VM %u is '%s': it cannot be migrated live",
                              source->job->call.vmid, status));
}

bool
migrate_look_here(Source *source, GError **error)
{
    if (!check_record(source, error)
        || !guest_hardware_read(source->job->call.vmid, guest_config_main(source->file->config),
                                &source->hardware, error)
        || !look_at_state(source, error)) {
        return false;
    }
    source->must_pause = source->hardware.may_lose_writes && source->was_running;
    return !source->must_pause || !source->job->has_max_downtime
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "without KVM, this QEMU must pause the VM while its memory is sent: "
                          "migrate offline, or without --max-downtime and the cluster's option "
                          "migration_max_downtime");
}

/* ------------------------------------------------------------------ the target */

/* How its task is doing: quickly answered, without the reasons. */
JsonObject *
migrate_ask_task(Source *source, GError **error)
{
    g_autoptr(JsonObject) none = json_object_new();

    return source->job->ask(false, none, source->job->ask_data, error);
}

static JsonObject *
ask(Source *source, bool begin, GError **error)
{
    const GuestMigrate *job = source->job;
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autofree char *generation = cfs_generation_text(source->migration.generation);

    json_object_set_string_member(parameters, "source", source->migration.source);
    json_object_set_string_member(parameters, "machine", source->hardware.machine);
    json_object_set_boolean_member(parameters, "kvm", source->hardware.kvm);
    q_json_set_optional(parameters, "nets-host-mtu", source->hardware.nets_mtu);
    if (begin) {
        json_object_set_string_member(parameters, "id", source->id);
        json_object_set_string_member(parameters, "generation", generation);
        q_json_set_optional(parameters, "cpu", source->hardware.cpu);
        q_json_set_optional(parameters, "volumes", job->volumes);
        q_json_set_flag(parameters, "paused", source->paused);
        q_json_set_flag(parameters, "padded", source->hardware.is_padded);
        if (source->bitmaps != NULL) {
            json_object_set_boolean_member(parameters, "bitmaps", TRUE);
        }
        q_json_set_flag(parameters, "postcopy", job->postcopy);
        if (source->channels > 0) {
            json_object_set_int_member(parameters, "channels", source->channels);
        } else if (source->insecure) {
            json_object_set_boolean_member(parameters, "insecure", TRUE);
        } else {
            json_object_set_boolean_member(parameters, "psk", TRUE);
        }
        q_json_set_optional(parameters, "migration_network", job->network);
    }
    return job->ask(begin, parameters, job->ask_data, error);
}

static char *
join_reasons(JsonObject *answer)
{
    JsonArray *reasons = q_json_array(answer, "reasons");
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; reasons != NULL && i < json_array_get_length(reasons); i++) {
        g_string_append_printf(text, "%s%s", i > 0 ? "; " : "", q_json_string_at(reasons, i));
    }
    return text->len > 0 ? g_string_free(g_steal_pointer(&text), FALSE) : NULL;
}

static void
take_boot(Source *source, JsonObject *answer)
{
    g_free(source->target_boot);
    source->target_boot = g_strdup(q_json_string(answer, "boot", ""));
    source->migration.target_boot = source->target_boot;
}

/* @ready: under HA the target must hold its own lease: it answers for the guest from PREPARE on. */
static bool
look_once(Source *source, bool *ready, GError **error)
{
    const GuestCall *call = &source->job->call;
    g_autoptr(JsonObject) answer = ask(source, false, error);

    if (answer == NULL) {
        return q_prefix_error(error, "node '%s': ", source->job->target);
    }
    g_autofree char *reasons = join_reasons(answer);
    if (reasons != NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT, "can't migrate VM %u to node '%s': %s",
                           call->vmid, source->job->target, reasons);
    }
    JsonObject *offer = q_json_object(answer, "cpu-offer");
    if (!guest_cpu_check_target(guest_config_main(source->file->config), source->hardware.cpu,
                                source->job->target, offer, error)) {
        return q_prefix_error(error, "can't migrate VM %u to node '%s': ", call->vmid,
                              source->job->target);
    }
    source->target_channels = (int)q_json_int(answer, "channels", 0);
    take_boot(source, answer);
    *ready = !migrate_is_guarded(source->own_generation)
             || (cfs_generation_parse(q_json_string(answer, "generation", ""),
                                      &source->migration.generation)
                 && migrate_is_guarded(source->migration.generation));
    return true;
}

/* A node that had nothing under HA takes its lease only when something comes: a moment is given. */
bool
migrate_look_there(Source *source, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + LEASE_WAIT_MS;
    bool ready = false;

    while (look_once(source, &ready, error)) {
        if (ready) {
            return true;
        }
        if (migrate_interrupted() || q_clock_mono_ms() >= deadline_ms) {
            return q_set_error(
                error, Q_ERROR_BUSY,
                "node '%s' does not hold its HA lease: it cannot take over a VM that is under HA",
                source->job->target);
        }
        g_usleep(LEASE_AGAIN_US);
    }
    return false;
}

/* Between two questions: not longer than somebody who ends it wants to wait. */
static void
wait_a_little(void)
{
    for (int ms = 0; ms < TARGET_POLL_MS && !migrate_interrupted(); ms += INTERRUPT_MS) {
        g_usleep(INTERRUPT_MS * 1000);
    }
}

/* Whoever ends the task does not wait for the answer. A slow one is no refusal: NULL, without an
 * error. */
static JsonObject *
ask_task_interruptibly(Source *source)
{
    GCancellable *cancel = source->job->cancel;

    if (cancel != NULL) {
        g_cancellable_push_current(cancel);
    }
    JsonObject *answer = migrate_ask_task(source, NULL);
    if (cancel != NULL) {
        g_cancellable_pop_current(cancel);
    }
    return answer;
}

bool
migrate_wait_for_target(Source *source, GError **error)
{
    int64_t began_ms = q_clock_mono_ms(), deadline_ms = began_ms + TARGET_READY_MS;
    int64_t memory_gib = guest_config_memory_mib(guest_config_main(source->file->config)) / 1024;
    int64_t last_ms = began_ms + TARGET_START_MS + memory_gib * TARGET_GIB_MS;

    /* Had a dead run of replication stopped it, the copy of its disks has let it go on. */
    if (source->paused && !look_at_state(source, error)) {
        return false;
    }
    migrate_stamp(&source->job->call, "starting VM %u on remote node '%s'", source->job->call.vmid,
                  source->job->target);
    migrate_choose_transport(source);
    g_autoptr(JsonObject) begun = ask(source, true, error);

    if (begun == NULL) {
        return false;
    }
    while (!migrate_interrupted() && q_clock_mono_ms() < deadline_ms) {
        g_autoptr(JsonObject) answer = ask_task_interruptibly(source);
        JsonObject *task = answer != NULL ? q_json_object(answer, "task") : NULL;
        bool ours = task != NULL && strcmp(q_json_string(task, "id", ""), source->id) == 0;
        const char *state = ours ? q_json_string(task, "state", "") : "";

        if (strcmp(state, "listening") == 0) {
            source->port = (int)q_json_int(task, "port", 0);
            source->address = g_strdup(q_json_string(task, "address", ""));
            source->key = g_strdup(q_json_string(task, "key", ""));
            return true;
        }
        if (strcmp(state, "failed") == 0) {
            return q_set_error(error, Q_ERROR_IO, "node '%s': %s", source->job->target,
                               q_json_string(task, "error", "failed"));
        }
        if (strcmp(state, "starting") == 0) {
            deadline_ms = MIN(q_clock_mono_ms() + TARGET_READY_MS, last_ms);
        }
        wait_a_little();
    }
    return migrate_interrupted()
               ? q_set_error(error, Q_ERROR_CONFLICT, "received interrupt")
               : q_set_error(error, Q_ERROR_TIMEOUT, "node '%s': QEMU was not ready in time",
                             source->job->target);
}

/* ------------------------------------------------------------------ the records */

/* Seen is committed; not seen proves nothing, the update may still come (S14). */
static bool
is_on_record(const Source *source, const char *start_id)
{
    int64_t deadline_ms = q_clock_mono_ms() + RECORD_WAIT_MS;

    while (q_clock_mono_ms() < deadline_ms) {
        g_autoptr(GPtrArray) migs =
            cfs_migs(source->job->call.cfs, source->job->call.vmid, NULL, NULL);
        const CfsMig *mig = migs != NULL && migs->len > 0 ? migs->pdata[0] : NULL;

        if (mig != NULL && strcmp(mig->id, source->id) == 0
            && strcmp(mig->start_id, start_id) == 0) {
            return true;
        }
        g_usleep(RETRY_MS * 1000);
    }
    return false; /* if it still comes, guest_migrate_settle() aborts it */
}

/* @conditions (transfer full): more of them. @start_id: of the run that moves; "": only disks do */
static bool
write_record(Source *source, CfsTxn *conditions, const char *start_id, GError **error)
{
    const GuestCall *call = &source->job->call;
    g_autoptr(CfsTxn) txn = conditions;
    g_autoptr(GError) failed = NULL;

    guest_set(guest_config_main(source->file->config), "lock", "migrate");
    g_autofree char *text = guest_config_text(source->file->config);
    if (source->start_id != NULL) {
        cfs_txn_if_run(txn, call->vmid, source->start_id);
    } else {
        cfs_txn_if_dead(txn, call->vmid); /* none, or of a node that is proven lost */
    }
    cfs_txn_if_version(txn, source->file->path, source->file->version);
    cfs_txn_if_mig(txn, call->vmid, source->reserved ? source->id : NULL);
    cfs_txn_write(txn, source->file->path, text);
    cfs_txn_mig(txn, call->vmid, source->id, start_id, source->job->target, source->target_boot);
    if (cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, &failed)
        || (failed->code == Q_ERROR_UNKNOWN && is_on_record(source, start_id))) {
        return true;
    }
    return q_propagate_error(error, &failed);
}

bool
migrate_reserve(Source *source, GError **error)
{
    if (source->target_boot == NULL) {
        g_autoptr(JsonObject) answer = migrate_ask_task(source, error);
        if (answer == NULL) {
            return q_prefix_error(error, "node '%s': ", source->job->target);
        }
        take_boot(source, answer);
    }
    if (!write_record(source, cfs_txn_new(), "", error)) {
        return false;
    }
    source->reserved = true;
    return true;
}

/* The configuration as the reservation has left it. */
static bool
read_again(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    GuestFile *file = guest_file_read(call->cfs, NULL, call->vmid, error);

    if (file != NULL) {
        guest_file_free(source->file);
        source->file = file;
    }
    return file != NULL;
}

bool
migrate_prepare(Source *source, GError **error)
{
    g_autofree char *here = g_strdup_printf("ha_agent_%s_lock", source->migration.source);
    g_autofree char *there = g_strdup_printf("ha_agent_%s_lock", source->job->target);
    CfsTxn *txn;

    if (source->reserved && !read_again(source, error)) {
        return false;
    }
    txn = cfs_txn_new();
    if (migrate_is_guarded(source->own_generation)) {
        cfs_txn_if_lease(txn, here, source->own_generation);
        cfs_txn_if_lease(txn, there, source->migration.generation);
    }
    source->prepared = write_record(source, txn, source->start_id, error);
    return source->prepared;
}
