#include "ha/core/lrm/suspension.h"

typedef enum { STAGE_IDLE, STAGE_FREEZE, STAGE_BLOCK, STAGE_KILL, STAGE_LIFT } Stage;

/* What is under way for one VM. */
typedef struct {
    HaStep *step;
    HaTime discarded;
} Work;

struct Suspension {
    HaEnv *env;
    HaSuspensionNote *note;
    bool unsaved;
    GHashTable *work; /* sid -> Work */

    /* The end of a generation. */
    Stage stage;
    HaTime began;
    GPtrArray *fresh; /* HaSuspended: frozen, and not in the note before their block stands */
    bool warned;      /* of the reset */

    HaStep *step;  /* FREEZE, BLOCK or LIFT */
    HaStep *check; /* of the block */
    HaTime checked, verified;
    bool is_verified;

    bool knows_boost; /* else an earlier LRM may have left one */
    bool is_boosted;
};

/* ------------------------------------------------------------------ steps and the note */

HaStep *
ha_step_ref(HaStep *step)
{
    return g_atomic_rc_box_acquire(step);
}

static void
step_clear(gpointer data)
{
    HaStep *step = data;

    g_ptr_array_unref(step->vms);
    g_ptr_array_unref(step->found);
    g_free(step->why);
}

void
ha_step_unref(HaStep *step)
{
    g_atomic_rc_box_release_full(step, step_clear);
}

/* From s + K to the earliest moment at which the device may fire. */
static int
budget_ms(const HaTiming *timing)
{
    return MAX(timing->kill_ms, timing->fires_ms - timing->local_end_ms - timing->feed_check_ms
                                    - timing->granularity_ms);
}

/* @vms: (transfer full) */
static HaStep *
start(Suspension *suspension, HaStepKind kind, HaGeneration generation, GPtrArray *vms)
{
    HaStep *step = g_atomic_rc_box_new0(HaStep);

    *step = (HaStep){ .kind = kind,
                      .generation = generation,
                      .vms = vms,
                      .outcome = HA_PENDING,
                      .budget_ms = budget_ms(suspension->env->timing),
                      .found = g_ptr_array_new_with_free_func((GDestroyNotify)ha_frozen_free) };
    suspension->env->start_step(suspension->env, step);
    return step;
}

static HaStep *
start_for_all(Suspension *suspension, HaStepKind kind, HaGeneration generation)
{
    return start(suspension, kind, generation, ha_suspended_list_copy(suspension->note->vms));
}

static HaStep *
start_for(Suspension *suspension, HaStepKind kind, const HaSuspended *vm)
{
    GPtrArray *vms = ha_suspended_list();

    g_ptr_array_add(vms, ha_suspended_copy(vm));
    return start(suspension, kind, vm->resumed, vms);
}

/* Returns: (transfer full): *@slot if it has finished, which empties the slot; else NULL */
static HaStep *
take_finished(HaStep **slot)
{
    return *slot != NULL && (*slot)->outcome != HA_PENDING ? g_steal_pointer(slot) : NULL;
}

static bool
save(Suspension *suspension)
{
    if (suspension->unsaved && suspension->env->save_note != NULL) {
        suspension->unsaved = !suspension->env->save_note(suspension->env, suspension->note);
    }
    return !suspension->unsaved;
}

static void
set_phase(Suspension *suspension, HaSuspended *vm, HaVmPhase phase)
{
    /* S56: no VM executes again without a committed RESUME, or outside the new lease's gate. */
    g_assert(phase != HA_VM_MOVED || vm->phase == HA_VM_COMMITTED);
    g_assert(phase != HA_VM_THAWING || vm->phase == HA_VM_MOVED);
    vm->phase = phase;
    suspension->unsaved = true;
}

static void
set_storage(Suspension *suspension, HaStorageState state)
{
    suspension->unsaved = suspension->unsaved || suspension->note->storage != state;
    suspension->note->storage = state;
    g_clear_pointer(&suspension->check, ha_step_unref);
}

static void
work_free(gpointer data)
{
    Work *work = data;

    g_clear_pointer(&work->step, ha_step_unref);
    g_free(work);
}

static HaTime
now_of(const Suspension *suspension)
{
    return suspension->env->now(suspension->env);
}

static Work *
work_of(Suspension *suspension, const HaSuspended *vm)
{
    Work *work = g_hash_table_lookup(suspension->work, vm->sid);

    if (work == NULL) {
        work = g_new0(Work, 1);
        work->discarded = now_of(suspension);
        g_hash_table_insert(suspension->work, g_strdup(vm->sid), work);
    }
    return work;
}

static void
forget(Suspension *suspension, HaSuspended *vm)
{
    g_hash_table_remove(suspension->work, vm->sid);
    g_ptr_array_remove(suspension->note->vms, vm);
    suspension->unsaved = true;
}

static void
emit(Suspension *suspension, HaEventKind kind, const char *sid, const char *reason)
{
    g_autoptr(HaEvent) event = ha_event_new(kind, HA_F_SID, sid, HA_F_REASON, reason, HA_F_END);

    suspension->env->emit(suspension->env, event);
}

static bool
any_relies(const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        if (((const HaSuspended *)vms->pdata[i])->block != HA_BLOCK_NONE) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ S58 */

void
suspension_doom(Suspension *suspension, const char *why)
{
    if (!suspension->note->doomed) {
        suspension->note->doomed = true;
        suspension->unsaved = true;
        emit(suspension, HA_EVENT_SELF_RESET, NULL, why);
        save(suspension);
    }
}

static void
doom_for(Suspension *suspension, const HaSuspended *vm, const char *what, const char *why)
{
    g_autofree char *text = g_strdup_printf("VM %u %s (%s)", ha_sid_vmid(vm->sid), what, why);

    suspension_doom(suspension, text);
}

static void
discard(Suspension *suspension, HaSuspended *vm, const char *why)
{
    g_hash_table_remove(suspension->work, vm->sid);
    set_phase(suspension, vm, HA_VM_DYING);
    emit(suspension, HA_EVENT_SERVICE_KILLED, vm->sid, why);
    if (vm->block == HA_BLOCK_KERNEL) {
        doom_for(suspension, vm,
                 "cannot be resumed, and only a reset discards the writes that the kernel holds "
                 "for it",
                 why);
    }
}

void
suspension_discard(Suspension *suspension, const char *sid, const char *why)
{
    HaSuspended *vm = ha_suspended_find(suspension->note->vms, sid);

    if (vm != NULL && vm->phase == HA_VM_SUSPENDED) {
        discard(suspension, vm, why);
    }
}

static void
kill_vm(Suspension *suspension, HaSuspended *vm)
{
    Work *work = work_of(suspension, vm);
    g_autoptr(HaStep) done = take_finished(&work->step);

    if (done != NULL && done->outcome == HA_DONE) {
        forget(suspension, vm);
        return;
    }
    if (vm->block != HA_BLOCK_NONE
        && ha_elapsed_ms(work->discarded, now_of(suspension))
               >= suspension->env->timing->fires_ms) {
        doom_for(suspension, vm, "has writes pending behind the storage block",
                 "it was killed, but is not proven dead");
    }
    if (work->step == NULL) {
        work->step = start_for(suspension, HA_STEP_KILL, vm);
    }
}

/* ------------------------------------------------------------------ S55 */

static void
set_verified(Suspension *suspension, HaTime at)
{
    suspension->verified = at;
    suspension->is_verified = true;
}

static void
verify_block(Suspension *suspension)
{
    const HaTiming *timing = suspension->env->timing;
    g_autoptr(HaStep) done = take_finished(&suspension->check);
    HaTime now = now_of(suspension);

    if (done != NULL && done->outcome == HA_DONE) {
        set_verified(suspension, suspension->checked);
    } else if (done != NULL) {
        g_autofree char *why =
            g_strdup_printf("the storage block of its suspended VMs is missing (%s)", done->why);
        suspension_doom(suspension, why);
    }
    int64_t since_ms = ha_elapsed_ms(suspension->checked, now);
    if (suspension->check != NULL && since_ms >= timing->fires_ms) {
        suspension_doom(suspension, "the storage block of its suspended VMs cannot be verified");
    } else if (suspension->check == NULL && since_ms >= timing->renew_ms) {
        suspension->checked = now;
        suspension->check = start_for_all(suspension, HA_STEP_CHECK, (HaGeneration){ 0, 0 });
    }
}

/* Returns: whether the block is gone */
static bool
lift(Suspension *suspension)
{
    g_autoptr(HaStep) done = take_finished(&suspension->step);

    if (done != NULL && done->outcome == HA_DONE) {
        set_storage(suspension, HA_STORAGE_OPEN);
        suspension->is_verified = false;
    } else if (done != NULL) {
        g_autofree char *why =
            g_strdup_printf("the storage block cannot be lifted (%s)", done->why);
        suspension_doom(suspension, why);
    } else if (suspension->note->storage != HA_STORAGE_OPEN && suspension->step == NULL
               && !suspension->note->doomed) {
        set_storage(suspension, HA_STORAGE_CHANGING);
        if (save(suspension)) {
            suspension->step = start_for_all(suspension, HA_STEP_LIFT, (HaGeneration){ 0, 0 });
        }
    }
    return suspension->note->storage == HA_STORAGE_OPEN;
}

bool
suspension_verified(const Suspension *suspension, HaTime *at)
{
    *at = suspension->verified;
    return suspension->is_verified;
}

/* ------------------------------------------------------------------ S53 */

void
suspension_set_urgent(Suspension *suspension, HaGeneration generation, bool urgent)
{
    if (suspension->env->start_step != NULL
        && (!suspension->knows_boost || urgent != suspension->is_boosted)) {
        suspension->knows_boost = true;
        suspension->is_boosted = urgent;
        ha_step_unref(start(suspension, urgent ? HA_STEP_BOOST : HA_STEP_RELAX, generation,
                            ha_suspended_list()));
    }
}

/* A RESUME counts only while its generation lasts. A thawing VM is treated like any running one. */
static void
take_back_resumes(Suspension *suspension, HaGeneration generation)
{
    GPtrArray *vms = suspension->note->vms;

    for (guint i = vms->len; i-- > 0;) {
        HaSuspended *vm = vms->pdata[i];

        if (vm->phase == HA_VM_SUSPENDED || (vm->phase == HA_VM_DYING && !vm->thaw_failed)
            || ha_generation_compare(vm->resumed, generation) > 0) {
            continue;
        }
        if (ha_suspended_may_have_thawed(vm)) {
            forget(suspension, vm);
        } else {
            g_hash_table_remove(suspension->work, vm->sid);
            set_phase(suspension, vm, HA_VM_SUSPENDED);
        }
    }
}

static void
begin_end(Suspension *suspension, HaGeneration generation, bool suspend)
{
    HaSuspensionNote *note = suspension->note;

    g_clear_pointer(&suspension->step, ha_step_unref);
    g_clear_pointer(&suspension->check, ha_step_unref);
    take_back_resumes(suspension, generation);
    suspension->began = now_of(suspension);
    suspension->warned = false;
    suspension->stage = suspend ? STAGE_FREEZE : STAGE_BLOCK;
    if ((suspend || note->vms->len > 0) && ha_generation_compare(generation, note->ended) > 0) {
        note->ended = generation;
        suspension->unsaved = true;
    }
    if (suspend) {
        suspension->step = start_for_all(suspension, HA_STEP_FREEZE, generation);
    }
}

static void
after_freeze(Suspension *suspension, uint64_t lineage)
{
    g_autoptr(HaStep) done = take_finished(&suspension->step);

    if (done == NULL) {
        return;
    }
    if (done->outcome != HA_DONE) {
        emit(suspension, HA_EVENT_SERVICE_KILLED, NULL, done->why);
    }
    for (guint i = 0; done->outcome == HA_DONE && i < done->found->len; i++) {
        HaFrozen *frozen = done->found->pdata[i];
        g_autofree char *why = ha_frozen_judge(frozen);

        if (why != NULL) {
            emit(suspension, HA_EVENT_SERVICE_KILLED, frozen->vm->sid, why);
        } else {
            frozen->vm->lineage = lineage;
            g_ptr_array_add(suspension->fresh, g_steal_pointer(&frozen->vm));
        }
    }
    suspension->stage = STAGE_BLOCK;
}

/* @only_relying: else all. They stay out of the note, so the end of the gate kills them. */
static void
give_up_fresh(Suspension *suspension, bool only_relying, const char *why)
{
    for (guint i = suspension->fresh->len; i-- > 0;) {
        const HaSuspended *vm = suspension->fresh->pdata[i];

        if (!only_relying || vm->block != HA_BLOCK_NONE) {
            emit(suspension, HA_EVENT_SERVICE_KILLED, vm->sid, why);
            g_ptr_array_remove_index(suspension->fresh, i);
        }
    }
}

static void
fail_block(Suspension *suspension, const char *cause)
{
    g_autofree char *why = g_strdup_printf("its storage cannot be blocked (%s)", cause);

    give_up_fresh(suspension, true, why);
    if (any_relies(suspension->note->vms)) {
        suspension_doom(suspension, why);
    }
}

/* Returns: false while the block is being installed */
static bool
install_block(Suspension *suspension)
{
    g_autoptr(HaStep) done = take_finished(&suspension->step);

    if (done != NULL && done->outcome == HA_DONE) {
        set_storage(suspension, HA_STORAGE_BLOCKED);
        set_verified(suspension, suspension->checked);
    } else if (done != NULL) {
        fail_block(suspension, done->why);
    } else if (suspension->step == NULL
               && (any_relies(suspension->fresh) || any_relies(suspension->note->vms))) {
        if (suspension->note->storage == HA_STORAGE_OPEN) {
            set_storage(suspension, HA_STORAGE_CHANGING);
        }
        if (!save(suspension)) {
            fail_block(suspension, "/run is not writable");
            return true;
        }
        GPtrArray *all = ha_suspended_list_copy(suspension->note->vms);
        g_ptr_array_extend_and_steal(all, ha_suspended_list_copy(suspension->fresh));
        suspension->checked = now_of(suspension);
        suspension->step = start(suspension, HA_STEP_BLOCK, (HaGeneration){ 0, 0 }, all);
    }
    return suspension->step == NULL;
}

/* The end of the gate spares what the saved note lists. */
static void
note_fresh(Suspension *suspension)
{
    GPtrArray *vms = suspension->note->vms;
    guint before = vms->len;

    g_ptr_array_extend_and_steal(vms, ha_suspended_list_copy(suspension->fresh));
    suspension->unsaved = suspension->unsaved || vms->len > before;
    if (!save(suspension)) {
        g_ptr_array_set_size(vms, (gint)before);
        give_up_fresh(suspension, false, "its suspension cannot be noted in /run");
    }
    for (guint i = 0; i < suspension->fresh->len; i++) {
        const HaSuspended *vm = suspension->fresh->pdata[i];

        emit(suspension, HA_EVENT_SERVICE_SUSPENDED, vm->sid,
             vm->block != HA_BLOCK_NONE ? "traffic to its storage is blocked" : NULL);
    }
    g_ptr_array_set_size(suspension->fresh, 0);
    suspension->stage = STAGE_KILL;
}

static int64_t
warning_ms(const Suspension *suspension)
{
    const HaTiming *timing = suspension->env->timing;

    return suspension->began.boot_ms + budget_ms(timing) - (timing->kill_ms / 3);
}

/* The reason has to be on disk before the reset, so it is reported while a proof may still come. */
static void
warn_of_reset(Suspension *suspension, bool is_certain)
{
    if (!suspension->warned
        && (is_certain || now_of(suspension).boot_ms >= warning_ms(suspension))) {
        suspension->warned = true;
        emit(suspension, HA_EVENT_RESET_DUE, NULL, NULL);
    }
}

bool
suspension_end(Suspension *suspension, HaGeneration generation, bool suspend, uint64_t lineage)
{
    HaEnv *env = suspension->env;
    HaOutcome killed = HA_PENDING;

    if (suspension->stage == STAGE_IDLE) {
        begin_end(suspension, generation, suspend);
    }
    if (suspension->stage == STAGE_FREEZE) {
        after_freeze(suspension, lineage);
    }
    if (suspension->stage == STAGE_BLOCK && install_block(suspension)) {
        note_fresh(suspension);
    }
    if (suspension->stage == STAGE_KILL) {
        killed = env->guard(env, HA_GUARD_END, generation, (HaTime){ 0, 0 });
        suspension->stage = killed == HA_DONE ? STAGE_LIFT : STAGE_KILL;
    }
    if (suspension->stage != STAGE_LIFT) {
        warn_of_reset(suspension, killed == HA_REFUSED);
        return false;
    }
    if (!any_relies(suspension->note->vms) && !lift(suspension)) {
        return false;
    }
    suspension->stage = STAGE_IDLE;
    save(suspension);
    return true;
}

/* ------------------------------------------------------------------ S56 */

void
suspension_resume(Suspension *suspension, const char *sid, HaGeneration generation)
{
    HaSuspended *vm = ha_suspended_find(suspension->note->vms, sid);

    if (vm != NULL && vm->phase == HA_VM_SUSPENDED) {
        vm->resumed = generation;
        set_phase(suspension, vm, HA_VM_COMMITTED);
    }
}

static bool
is_covered(const HaSuspended *vm, const HaLease *lease)
{
    return lease != NULL && ha_generation_compare(vm->resumed, lease->generation) == 0;
}

/* The clock is read here, after the move. */
static bool
is_ready(const Suspension *suspension, const HaSuspended *vm, const HaLease *lease)
{
    return vm->phase == HA_VM_MOVED && is_covered(vm, lease)
           && ha_elapsed_ms(lease->heard, now_of(suspension))
                  < suspension->env->timing->local_end_ms;
}

static void
move_vm(Suspension *suspension, HaSuspended *vm, const HaLease *lease)
{
    Work *work = work_of(suspension, vm);
    g_autoptr(HaStep) done = take_finished(&work->step);

    if (done != NULL && done->outcome == HA_DONE) {
        set_phase(suspension, vm, HA_VM_MOVED);
    } else if (done != NULL) {
        discard(suspension, vm, done->why);
    } else if (work->step == NULL && is_covered(vm, lease)) {
        work->step = start_for(suspension, HA_STEP_MOVE, vm);
    }
}

/* The note must no longer call it suspended when it thaws. */
static void
thaw_vm(Suspension *suspension, HaSuspended *vm, const HaLease *lease)
{
    Work *work = work_of(suspension, vm);
    g_autoptr(HaStep) done = take_finished(&work->step);

    if (done != NULL && done->outcome == HA_DONE) {
        emit(suspension, HA_EVENT_SERVICE_RESUMED, vm->sid, NULL);
        forget(suspension, vm);
    } else if (done != NULL) {
        vm->block = HA_BLOCK_NONE;
        vm->thaw_failed = true; /* no block covers it, so the end of its lease must prove it dead */
        discard(suspension, vm, done->why);
    } else if (work->step == NULL && is_covered(vm, lease) && save(suspension)) {
        work->step = start_for(suspension, HA_STEP_THAW, vm);
    }
}

static bool
may_lift(const Suspension *suspension, const HaLease *lease)
{
    const GPtrArray *vms = suspension->note->vms;

    for (guint i = 0; i < vms->len; i++) {
        const HaSuspended *vm = vms->pdata[i];

        if (vm->block != HA_BLOCK_NONE && !is_ready(suspension, vm, lease)) {
            return false;
        }
    }
    return true;
}

void
suspension_step(Suspension *suspension, const HaLease *lease)
{
    HaSuspensionNote *note = suspension->note;

    lease = note->doomed ? NULL : lease;
    for (guint i = note->vms->len; i-- > 0;) {
        HaSuspended *vm = note->vms->pdata[i];

        if (vm->phase == HA_VM_COMMITTED) {
            move_vm(suspension, vm, lease);
        }
        if (vm->phase == HA_VM_DYING) {
            kill_vm(suspension, vm);
        }
    }
    if (suspension->step != NULL || may_lift(suspension, lease)) {
        lift(suspension);
    } else if (note->storage == HA_STORAGE_BLOCKED && !note->doomed) {
        verify_block(suspension);
    }
    for (guint i = 0; i < note->vms->len; i++) {
        HaSuspended *vm = note->vms->pdata[i];

        if (is_ready(suspension, vm, lease)
            && (vm->block == HA_BLOCK_NONE || note->storage == HA_STORAGE_OPEN)) {
            set_phase(suspension, vm, HA_VM_THAWING);
        }
    }
    for (guint i = note->vms->len; i-- > 0;) {
        if (((HaSuspended *)note->vms->pdata[i])->phase == HA_VM_THAWING) {
            thaw_vm(suspension, note->vms->pdata[i], lease);
        }
    }
    save(suspension);
}

/* ------------------------------------------------------------------ life */

int64_t
suspension_wake_ms(const Suspension *suspension)
{
    if (suspension->stage != STAGE_IDLE) {
        return suspension->warned || suspension->stage == STAGE_LIFT ? G_MAXINT64
                                                                     : warning_ms(suspension);
    }
    if (suspension->note->storage != HA_STORAGE_BLOCKED || suspension->note->doomed
        || suspension->check != NULL) {
        return G_MAXINT64;
    }
    return suspension->checked.boot_ms + suspension->env->timing->renew_ms;
}

const HaSuspensionNote *
suspension_note(const Suspension *suspension)
{
    return suspension->note;
}

Suspension *
suspension_new(HaEnv *env)
{
    Suspension *suspension = g_new0(Suspension, 1);
    g_autofree char *text = env->load_note != NULL ? env->load_note(env) : NULL;

    suspension->env = env;
    suspension->note = ha_suspension_note_parse(text);
    suspension->work = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, work_free);
    suspension->fresh = ha_suspended_list();
    return suspension;
}

void
suspension_free(Suspension *suspension)
{
    if (suspension == NULL) {
        return;
    }
    g_clear_pointer(&suspension->step, ha_step_unref);
    g_clear_pointer(&suspension->check, ha_step_unref);
    g_ptr_array_unref(suspension->fresh);
    g_hash_table_unref(suspension->work);
    ha_suspension_note_free(suspension->note);
    g_free(suspension);
}
