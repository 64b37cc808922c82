#include "ha/core/lrm/suspension.h"

/* What the simulator's faults do not reach: a block that disappears, a note that cannot be saved.
 */

typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    int64_t now_ms;
    GPtrArray *steps;
    char *note;
    bool disk_is_full;
    Suspension *suspension;
} Fixture;

static const HaGeneration old = { 1, 1 };

static HaTime
env_now(HaEnv *env)
{
    return (HaTime){ ((Fixture *)env)->now_ms, ((Fixture *)env)->now_ms };
}

static HaOutcome
env_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    return HA_DONE;
}

static void
env_emit(HaEnv *env, const HaEvent *event)
{
}

static void
env_start_step(HaEnv *env, HaStep *step)
{
    g_ptr_array_add(((Fixture *)env)->steps, ha_step_ref(step));
}

static bool
env_save_note(HaEnv *env, const HaSuspensionNote *note)
{
    Fixture *f = (Fixture *)env;

    if (!f->disk_is_full) {
        g_free(f->note);
        f->note = ha_suspension_note_text(note);
    }
    return !f->disk_is_full;
}

static void
set_up(Fixture *f, gconstpointer data)
{
    f->timing =
        (HaTiming){ .renew_ms = 500, .local_end_ms = 4000, .kill_ms = 750, .fires_ms = 6000 };
    f->env = (HaEnv){ .timing = &f->timing,
                      .now = env_now,
                      .guard = env_guard,
                      .emit = env_emit,
                      .start_step = env_start_step,
                      .save_note = env_save_note };
    f->now_ms = 100000;
    f->steps = g_ptr_array_new_with_free_func((GDestroyNotify)ha_step_unref);
    f->suspension = suspension_new(&f->env);
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    suspension_free(f->suspension);
    g_ptr_array_unref(f->steps);
    g_free(f->note);
}

static HaStep *
last_step(const Fixture *f, HaStepKind kind)
{
    HaStep *step = f->steps->pdata[f->steps->len - 1];

    g_assert_cmpint(step->kind, ==, kind);
    return step;
}

static HaFrozen *
drained_vm(void)
{
    HaFrozen *frozen = g_new0(HaFrozen, 1);

    *frozen =
        (HaFrozen){ .vm = g_new0(HaSuspended, 1), .frozen = true, .shared = true, .stopped = true };
    *frozen->vm = (HaSuspended){ .sid = g_strdup("vm:100"),
                                 .start_id = g_strdup("start"),
                                 .block = HA_BLOCK_KERNEL };
    return frozen;
}

static void
freeze(Fixture *f, bool drains)
{
    HaFrozen *frozen = drained_vm();

    frozen->stopped = drains;
    g_assert_false(suspension_end(f->suspension, old, true, 7));
    g_ptr_array_add(last_step(f, HA_STEP_FREEZE)->found, frozen);
    last_step(f, HA_STEP_FREEZE)->outcome = HA_DONE;
    if (!drains) {
        g_assert_false(suspension_end(f->suspension, old, true, 7));
        last_step(f, HA_STEP_BLOCK)->outcome = HA_DONE;
    }
    g_assert_true(suspension_end(f->suspension, old, true, 7));
}

static void
test_each_condition_of_draining(void)
{
    static const size_t flaws[] = { offsetof(HaFrozen, continued), offsetof(HaFrozen, unsent),
                                    offsetof(HaFrozen, io_error),  offsetof(HaFrozen, writers),
                                    offsetof(HaFrozen, unsynced),  offsetof(HaFrozen, directory) };

    for (size_t i = 0; i < G_N_ELEMENTS(flaws); i++) {
        HaFrozen *frozen = drained_vm();

        g_assert_true(ha_frozen_is_drained(frozen));
        G_STRUCT_MEMBER(bool, frozen, flaws[i]) = true;
        g_assert_null(ha_frozen_judge(frozen));
        g_assert_cmpint(frozen->vm->block, ==, HA_BLOCK_KERNEL);
        frozen->unblockable = g_strdup("Fibre Channel");
        g_autofree char *why = ha_frozen_judge(frozen);
        g_assert_true(g_str_has_suffix(why, "Fibre Channel"));
        ha_frozen_free(frozen);
    }
    HaFrozen *starved = drained_vm();
    starved->frozen = false;
    g_assert_null(ha_frozen_judge(starved));
    g_assert_cmpint(starved->vm->block, ==, HA_BLOCK_KERNEL);
    ha_frozen_free(starved);
}

static void
test_note(Fixture *f, gconstpointer data)
{
    freeze(f, false);
    g_autoptr(HaSuspensionNote) note = ha_suspension_note_parse(f->note);
    const HaSuspended *vm = ha_suspension_note_holds(note, "vm:100");

    g_assert_cmpstr(vm->start_id, ==, "start");
    g_assert_cmpuint(vm->lineage, ==, 7);
    g_assert_cmpint(vm->block, ==, HA_BLOCK_KERNEL);
    g_assert_cmpint(note->storage, ==, HA_STORAGE_BLOCKED);
}

static void
test_unsaved_note_kills(Fixture *f, gconstpointer data)
{
    f->disk_is_full = true;
    freeze(f, true);
    g_assert_cmpuint(suspension_note(f->suspension)->vms->len, ==, 0);
}

static void
test_failed_block_kills(Fixture *f, gconstpointer data)
{
    HaFrozen *frozen = drained_vm();

    frozen->stopped = false;
    suspension_end(f->suspension, old, true, 7);
    g_ptr_array_add(last_step(f, HA_STEP_FREEZE)->found, frozen);
    last_step(f, HA_STEP_FREEZE)->outcome = HA_DONE;
    suspension_end(f->suspension, old, true, 7);
    last_step(f, HA_STEP_BLOCK)->why = g_strdup("no clsact");
    last_step(f, HA_STEP_BLOCK)->outcome = HA_REFUSED;
    suspension_end(f->suspension, old, true, 7);
    g_assert_cmpuint(suspension_note(f->suspension)->vms->len, ==, 0);
}

static void
test_missing_block_resets(Fixture *f, gconstpointer data)
{
    freeze(f, false);
    f->now_ms += f->timing.renew_ms;
    suspension_step(f->suspension, NULL);
    last_step(f, HA_STEP_CHECK)->why = g_strdup("removed");
    last_step(f, HA_STEP_CHECK)->outcome = HA_REFUSED;
    suspension_step(f->suspension, NULL);
    g_assert_true(suspension_note(f->suspension)->doomed);
}

static void
test_old_renewal_lifts_nothing(Fixture *f, gconstpointer data)
{
    HaLease lease = { .generation = { 2, 1 }, .heard = env_now(&f->env) };

    freeze(f, false);
    suspension_resume(f->suspension, "vm:100", lease.generation);
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_MOVE)->outcome = HA_DONE;
    f->now_ms += f->timing.local_end_ms;
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_CHECK);
    lease.heard = env_now(&f->env);
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_LIFT)->outcome = HA_DONE;
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_THAW);
}

/* Its block is gone and it may have written, so the end of the new lease must not spare it. */
static void
test_failed_thaw_is_not_suspended(Fixture *f, gconstpointer data)
{
    HaLease lease = { .generation = { 2, 1 }, .heard = env_now(&f->env) };

    freeze(f, true);
    suspension_resume(f->suspension, "vm:100", lease.generation);
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_MOVE)->outcome = HA_DONE;
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_THAW)->why = g_strdup("fsync failed");
    last_step(f, HA_STEP_THAW)->outcome = HA_REFUSED;
    suspension_step(f->suspension, &lease);
    suspension_step(f->suspension, &lease);
    last_step(f, HA_STEP_KILL);

    g_autoptr(HaSuspensionNote) note = ha_suspension_note_parse(f->note);
    g_assert_null(ha_suspension_note_holds(note, "vm:100"));
    g_assert_false(suspension_end(f->suspension, lease.generation, true, 7));
    g_assert_cmpuint(last_step(f, HA_STEP_FREEZE)->vms->len, ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/suspension/draining", test_each_condition_of_draining);
    g_test_add("/ha/suspension/note", Fixture, NULL, set_up, test_note, tear_down);
    g_test_add("/ha/suspension/unsaved-note", Fixture, NULL, set_up, test_unsaved_note_kills,
               tear_down);
    g_test_add("/ha/suspension/missing-block", Fixture, NULL, set_up, test_missing_block_resets,
               tear_down);
    g_test_add("/ha/suspension/old-renewal", Fixture, NULL, set_up, test_old_renewal_lifts_nothing,
               tear_down);
    g_test_add("/ha/suspension/failed-block", Fixture, NULL, set_up, test_failed_block_kills,
               tear_down);
    g_test_add("/ha/suspension/failed-thaw", Fixture, NULL, set_up,
               test_failed_thaw_is_not_suspended, tear_down);
    return g_test_run();
}
