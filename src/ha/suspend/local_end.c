#include "ha/suspend/local_end.h"
#include <unistd.h>
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/gate_boost.h"
#include "ha/suspend/blocks.h"
#include "sys/paths.h"
#include "sys/realtime.h"

enum {
    PROOF_WAIT_MS = 60000, /* far beyond W: by then the device has reset this host */
    THREAD_PRIORITY = 80,
    HOLD_WAIT_MS = 3000, /* the gate is frozen meanwhile; without the files there is no proof */
    KILL_WAIT_MS = 3000,
    KILL_PAUSE_MS = 200,
    KILLERS_MAX = 16,
    THAW_POLL_MS = 5,
    SWEEP_MS = 2000,
};

/* A step, or else the end of a generation; with neither, the thread returns. */
typedef struct {
    HaStep *step;
    int kill_ms;
    HaGeneration generation;
} Order;

typedef struct {
    HaGeneration generation;
    bool proven;
    char *why;
} Ended;

struct HaLocalEnd {
    HaLocalEndNews news;
    gpointer data;
    GMainContext *context;
    GThread *thread;
    GAsyncQueue *orders; /* Order */
    GThreadPool *killers;
    Freezer *freezer;
    Blocks *blocks;
    int block_failed; /* atomic */
    GMutex lock;
    FreezerPlan *plan; /* under lock */
    GPtrArray *ends;   /* Ended, under lock: each generation that was asked for */
};

/* ------------------------------------------------------------------ S29 */

static FreezerPlan *
plan_of(HaLocalEnd *end)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&end->lock);

    return freezer_plan_ref(end->plan);
}

/* Returns: (element-type pid_t): the processes that the end of @generation kills; NULL on errors */
static GArray *
find_victims(HaGeneration generation, GError **error)
{
    g_autoptr(GPtrArray) gates = gate_list(error);
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();

    if (gates == NULL) {
        return NULL;
    }
    GArray *victims = g_array_new(FALSE, FALSE, sizeof(pid_t));
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];

        if (cfs_generation_compare(gate->generation, generation) == 0
            && guest_frozen_find(note, gate->vmid) == NULL) {
            g_autoptr(GArray) pids = gate_pids(gate->vmid);
            g_array_append_vals(victims, pids->data, pids->len);
        }
    }
    return victims;
}

static gboolean
on_ended(gpointer data)
{
    HaLocalEnd *end = data;

    end->news(end->data);
    return G_SOURCE_REMOVE;
}

static Ended *
find_ended(const HaLocalEnd *end, HaGeneration generation)
{
    for (guint i = 0; i < end->ends->len; i++) {
        Ended *ended = end->ends->pdata[i];

        if (ha_generation_compare(ended->generation, generation) == 0) {
            return ended;
        }
    }
    return NULL;
}

/* Begun and not proven: a manager that comes after a crash in between finds an empty gate, which
 * alone says nothing about sockets and dirty pages. */
static char *
marker_path(HaGeneration generation)
{
    g_autofree char *text = ha_generation_text(generation);

    return g_strdup_printf("%s/ending-%s", Q_RUN_DIR, text);
}

/* Dirty pages outlive their process, so its cached shared files are held and flushed after the
 * kill. Returns: (transfer full): why the gate is not proven empty; or NULL */
static char *
kill_and_prove(HaLocalEnd *end, HaGeneration generation)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(FreezerPlan) plan = plan_of(end);
    g_autofree char *marker = marker_path(generation);

    gate_set_frozen(generation, 0, true, NULL);
    g_autoptr(GArray) victims = find_victims(generation, &error);
    if (victims == NULL || victims->len > 0) {
        g_file_set_contents_full(marker, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    }
    if (victims == NULL) { /* what could not be looked at is not proven (S30) */
        gate_close(generation, PROOF_WAIT_MS, NULL);
        return g_strdup_printf("cannot read the cgroups of HA VMs: %s", error->message);
    }
    g_autoptr(WritePaths) paths = write_paths_find(plan->storages, victims, false);
    g_autoptr(FileSync) sync = file_sync_new(paths->cached);
    file_sync_hold(sync, HOLD_WAIT_MS);
    if (!gate_close(generation, PROOF_WAIT_MS, &error)) {
        return g_strdup(error->message);
    }
    file_sync_begin(sync);
    if (file_sync_wait(sync, PROOF_WAIT_MS) != FILE_SYNC_DONE) {
        return g_strdup_printf("cached writes to '%s' cannot be flushed", paths->cached_path);
    }
    unlink(marker);
    return NULL;
}

static void
tell(HaLocalEnd *end)
{
    g_autoptr(GSource) source = g_idle_source_new();

    g_source_set_priority(source, G_PRIORITY_HIGH);
    g_source_set_callback(source, on_ended, end, NULL);
    g_source_attach(source, end->context);
}

static void
carry_out(HaLocalEnd *end, HaGeneration generation)
{
    char *why = kill_and_prove(end, generation);

    g_mutex_lock(&end->lock);
    Ended *ended = find_ended(end, generation);
    ended->proven = why == NULL;
    ended->why = why;
    g_mutex_unlock(&end->lock);
    tell(end);
}

/* ------------------------------------------------------------------ the steps of a suspension */

typedef struct {
    HaLocalEnd *end;
    HaStep *step;
    char *why;
    GPtrArray *found;
} Result;

static void
result_free(gpointer data)
{
    Result *result = data;

    ha_step_unref(result->step);
    g_clear_pointer(&result->found, g_ptr_array_unref);
    g_free(result->why);
    g_free(result);
}

/* In the lease thread, under its lock. */
static gboolean
on_result(gpointer data)
{
    Result *result = data;

    if (result->found != NULL) {
        g_ptr_array_extend_and_steal(result->step->found, g_steal_pointer(&result->found));
    }
    result->step->outcome = result->why == NULL ? HA_DONE : HA_REFUSED;
    result->step->why = g_steal_pointer(&result->why);
    return on_ended(result->end);
}

/* @found: (transfer full) (nullable) */
static void
finish(HaLocalEnd *end, HaStep *step, const char *why, GPtrArray *found)
{
    Result result = { end, ha_step_ref(step), g_strdup(why), found };
    g_autoptr(GSource) source = g_idle_source_new();

    g_source_set_priority(source, G_PRIORITY_HIGH);
    g_source_set_callback(source, on_result, g_memdup2(&result, sizeof result), result_free);
    g_source_attach(source, end->context);
}

static void
on_thawed(HaStep *step, const char *why, gpointer end)
{
    finish(end, step, why, NULL);
}

/* S58. Only the proof needs the storage, and it does not hold up the other steps. */
static void
run_kill(gpointer data, gpointer end)
{
    g_autoptr(HaStep) step = data;
    uint32_t vmid = ha_sid_vmid(((const HaSuspended *)step->vms->pdata[0])->sid);
    g_autoptr(GError) error = NULL;

    if (gate_kill_suspended(vmid, KILL_WAIT_MS, &error)) {
        finish(end, step, NULL, NULL);
        return;
    }
    g_usleep(KILL_PAUSE_MS * 1000UL);
    finish(end, step, error->message, NULL);
}

static void
run_step(HaLocalEnd *end, HaStep *step, int kill_ms)
{
    g_autoptr(FreezerPlan) plan = plan_of(end);
    g_autoptr(GError) error = NULL;
    GPtrArray *found = NULL;

    switch (step->kind) {
    case HA_STEP_FREEZE:
        found = g_ptr_array_new_with_free_func((GDestroyNotify)ha_frozen_free);
        freezer_freeze(end->freezer, step, plan, kill_ms, found, &error);
        break;
    case HA_STEP_BLOCK:
        blocks_install(end->blocks, step->vms, plan->exemptions, &error);
        break;
    case HA_STEP_CHECK:
        if (!blocks_verify(end->blocks, plan->exemptions, &error)) {
            g_atomic_int_set(&end->block_failed, TRUE);
        }
        break;
    case HA_STEP_LIFT:
        blocks_lift(end->blocks, &error);
        break;
    case HA_STEP_BOOST:
        gate_boost(step->generation);
        break;
    case HA_STEP_RELAX:
        gate_boost_end();
        break;
    case HA_STEP_MOVE:
        freezer_move(step, &error);
        break;
    case HA_STEP_THAW:
        freezer_thaw(end->freezer, step, plan);
        return;
    case HA_STEP_KILL:
        g_thread_pool_push(end->killers, ha_step_ref(step), NULL);
        return;
    }
    finish(end, step, error != NULL ? error->message : NULL, found);
}

/* Removes the gates of ended generations once their last suspended VM has left. */
static void
sweep(HaLocalEnd *end)
{
    g_autoptr(GPtrArray) gates = gate_generations(NULL);

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        const CfsGeneration *gate = gates->pdata[i];

        g_mutex_lock(&end->lock);
        const Ended *ended = find_ended(end, (HaGeneration){ gate->epoch, gate->sequence });
        bool is_ended = ended != NULL && ended->proven;
        g_mutex_unlock(&end->lock);
        if (is_ended) {
            gate_sweep(*gate);
        }
    }
    freezer_tidy(end->freezer);
}

static gpointer
run_thread(gpointer data)
{
    HaLocalEnd *end = data;

    q_realtime_thread(THREAD_PRIORITY);
    for (;;) {
        bool is_thawing = freezer_poll(end->freezer);
        g_autofree Order *order =
            g_async_queue_timeout_pop(end->orders, (is_thawing ? THAW_POLL_MS : SWEEP_MS) * 1000UL);

        if (order == NULL) {
            if (!is_thawing) {
                sweep(end);
            }
        } else if (order->step != NULL) {
            run_step(end, order->step, order->kill_ms);
            ha_step_unref(order->step);
        } else if (!ha_generation_none(order->generation)) {
            carry_out(end, order->generation);
        } else {
            return NULL;
        }
    }
}

static void
push(HaLocalEnd *end, Order order)
{
    g_async_queue_push(end->orders, g_memdup2(&order, sizeof order));
}

/* ------------------------------------------------------------------ what the manager calls */

HaOutcome
ha_local_end_run(HaLocalEnd *end, HaGeneration generation)
{
    g_mutex_lock(&end->lock);
    Ended *ended = find_ended(end, generation);
    bool ordered = ended != NULL;
    HaOutcome outcome = ended == NULL        ? HA_PENDING
                        : ended->proven      ? HA_DONE
                        : ended->why != NULL ? HA_REFUSED
                                             : HA_PENDING;
    if (!ordered) {
        g_autofree char *marker = marker_path(generation);

        ended = g_new0(Ended, 1);
        ended->generation = generation;
        g_ptr_array_add(end->ends, ended);
        if (access(marker, F_OK) == 0) {
            ended->why =
                g_strdup("a local manager before this one began it, and ended without proof");
        } else {
            push(end, (Order){ .generation = generation });
        }
    }
    g_mutex_unlock(&end->lock);
    return outcome;
}

bool
ha_local_end_proven(const HaLocalEnd *end, HaGeneration *generation)
{
    HaLocalEnd *self = (HaLocalEnd *)end;
    bool found = false;

    g_mutex_lock(&self->lock);
    for (guint i = end->ends->len; i > 0 && !found; i--) {
        const Ended *ended = end->ends->pdata[i - 1];

        if (ended->proven) {
            *generation = ended->generation;
            found = true;
        }
    }
    g_mutex_unlock(&self->lock);
    return found;
}

const char *
ha_local_end_why(const HaLocalEnd *end)
{
    const Ended *last = end->ends->len > 0 ? end->ends->pdata[end->ends->len - 1] : NULL;

    return last != NULL ? last->why : NULL;
}

bool
ha_local_end_block_failed(const HaLocalEnd *end)
{
    return g_atomic_int_get(&end->block_failed);
}

void
ha_local_end_set_plan(HaLocalEnd *end, FreezerPlan *plan)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&end->lock);

    freezer_plan_unref(end->plan);
    end->plan = plan;
}

void
ha_local_end_step(HaLocalEnd *end, HaStep *step, int kill_ms)
{
    push(end, (Order){ .step = ha_step_ref(step), .kill_ms = kill_ms });
}

static void
ended_free(gpointer data)
{
    Ended *ended = data;

    g_free(ended->why);
    g_free(ended);
}

HaLocalEnd *
ha_local_end_new(HaLocalEndNews news, gpointer data)
{
    HaLocalEnd *end = g_new0(HaLocalEnd, 1);

    end->news = news;
    end->data = data;
    end->context = g_main_context_ref_thread_default();
    end->orders = g_async_queue_new_full(g_free);
    end->ends = g_ptr_array_new_with_free_func(ended_free);
    end->killers = g_thread_pool_new(run_kill, end, KILLERS_MAX, FALSE, NULL);
    end->freezer = freezer_new(on_thawed, end);
    end->blocks = blocks_new();
    end->plan = freezer_plan_new(NULL, &(BlockSources){ 0 });
    g_mutex_init(&end->lock);
    end->thread = g_thread_new("local-end", run_thread, end);
    return end;
}

void
ha_local_end_free(HaLocalEnd *end)
{
    if (end == NULL) {
        return;
    }
    push(end, (Order){ 0 });
    g_thread_join(end->thread);
    g_thread_pool_free(end->killers, FALSE, TRUE);
    freezer_free(end->freezer);
    blocks_free(end->blocks);
    g_async_queue_unref(end->orders);
    g_ptr_array_unref(end->ends);
    freezer_plan_unref(end->plan);
    g_main_context_unref(end->context);
    g_mutex_clear(&end->lock);
    g_free(end);
}
