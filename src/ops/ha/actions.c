#include "ops/ha/tasks.h"

/* The LRM's side of tasks.c. It is a file of its own so that quorate-lrmd does not link the
 * migration code. During an upgrade an older LRM starts tasks of the newer program, so the method
 * names and arguments must stay compatible. */

static const char *const methods[] = {
    [HA_JOB_START] = "ha_start_guest",
    [HA_JOB_STOP] = "ha_stop_guest",
    [HA_JOB_MOVE] = "ha_move_guest",
};

bool
ha_action_kind(const char *method, HaJobKind *kind)
{
    for (size_t i = 0; i < G_N_ELEMENTS(methods); i++) {
        if (g_strcmp0(methods[i], method) == 0) {
            *kind = (HaJobKind)i;
            return true;
        }
    }
    return false;
}

static void
launch(const HaJob *job, const char *type, TaskStartedFunc started, gpointer data)
{
    g_autofree char *vmid = g_strdup_printf("%u", ha_sid_vmid(job->sid));
    g_autofree char *generation = ha_generation_text(job->generation);
    g_autoptr(JsonObject) arguments = json_object_new();
    TaskSpec spec = { .type = type,
                      .id = vmid,
                      .user = "root@pam",
                      .method = methods[job->kind],
                      .arguments = arguments };

    json_object_set_string_member(arguments, "vmid", vmid);
    json_object_set_string_member(arguments, "generation", generation);
    if (job->kind == HA_JOB_STOP) {
        json_object_set_int_member(arguments, "timeout", job->timeout_s);
        json_object_set_boolean_member(arguments, "skiplock", job->with_host);
    }
    if (job->kind == HA_JOB_MOVE) {
        json_object_set_string_member(arguments, "target", job->target);
        json_object_set_boolean_member(arguments, "live", job->live);
        json_object_set_string_member(arguments, "options", job->options);
    }
    task_start_async(&spec, started, data);
}

const HaActions ha_actions = {
    .start = { "qmstart", launch },
    .stop = { "qmstop", launch },
    .move = { "qmigrate", launch },
};
