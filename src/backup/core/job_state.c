#include "backup/core/job_state.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/property_string.h"

enum {
    ERROR_MAX_CHARACTERS = 300,
    CLOCK_SKEW_MAX_S = 60, /* a time further ahead was stored by a wrong clock */
};

static const QJsonField state_fields[] = {
    Q_JSON_FIELD(BackupJobState, schedule, "schedule", Q_FIELD_STRING),
    Q_JSON_FIELD(BackupJobState, since_s, "since", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(BackupJobState, run_s, "run", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(BackupJobState, succeeded, "succeeded", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(BackupJobState, failed, "failed", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(BackupJobState, first_error, "first-error", Q_FIELD_STRING),
    Q_JSON_FIELD(BackupJobState, failing_steps, "failing-steps", Q_FIELD_STRING),
    Q_JSON_FIELD(BackupJobState, failed_steps, "failed-steps", Q_FIELD_STRING),
    Q_JSON_FIELD(BackupJobState, result, "result", Q_FIELD_STRING),
    { 0 },
};

static const QJsonField pending_fields[] = {
    Q_JSON_FIELD(BackupPending, vmid, "vmid", Q_FIELD_ID, .is_required = true),
    Q_JSON_FIELD(BackupPending, tries, "tries", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(BackupPending, node, "node", Q_FIELD_STRING),
    { 0 },
};

static void
pending_clear(gpointer data)
{
    g_free(((BackupPending *)data)->node);
}

static GArray *
pending_list_new(void)
{
    GArray *list = g_array_new(FALSE, FALSE, sizeof(BackupPending));

    g_array_set_clear_func(list, pending_clear);
    return list;
}

/* A VM that was never claimed is stored as a bare number, as a job may have thousands. */
static void
parse_pending(GArray *list, JsonNode *node)
{
    BackupPending pending = { 0 };

    if (JSON_NODE_HOLDS_OBJECT(node)) {
        q_json_fields_read(pending_fields, json_node_get_object(node), &pending);
    } else if (JSON_NODE_HOLDS_VALUE(node)) {
        pending.vmid = (uint32_t)json_node_get_int(node);
    }
    g_array_append_val(list, pending);
}

BackupJobState *
backup_job_state_parse(const char *text)
{
    BackupJobState *state = g_new0(BackupJobState, 1);
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    state->pending = pending_list_new();
    if (object == NULL) {
        return state;
    }
    q_json_fields_read(state_fields, object, state);
    JsonArray *pending = q_json_array(object, "pending");
    for (guint i = 0; pending != NULL && i < json_array_get_length(pending); i++) {
        parse_pending(state->pending, json_array_get_element(pending, i));
    }
    return state;
}

static JsonNode *
pending_json(const BackupPending *pending)
{
    if (pending->tries == 0) {
        return q_json_node_int(pending->vmid);
    }
    return q_json_node_object(q_json_fields_write(pending_fields, pending));
}

char *
backup_job_state_text(const BackupJobState *state)
{
    g_autoptr(JsonObject) object = q_json_fields_write(state_fields, state);
    JsonArray *pending = json_array_new();

    for (guint i = 0; i < state->pending->len; i++) {
        json_array_add_element(pending,
                               pending_json(&g_array_index(state->pending, BackupPending, i)));
    }
    json_object_set_array_member(object, "pending", pending);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

void
backup_job_state_free(BackupJobState *state)
{
    if (state != NULL) {
        g_array_unref(state->pending);
        q_json_fields_free(state_fields, state);
    }
}

/* ------------------------------------------------------------------ results */

/* Returns: (transfer full) */
static char *
shortened(const char *failure)
{
    g_autofree char *valid = g_utf8_make_valid(failure, -1);

    return g_utf8_substring(valid, 0, MIN(g_utf8_strlen(valid, -1), ERROR_MAX_CHARACTERS));
}

static void
count_failure(BackupJobState *state, uint32_t vmid, const char *failure)
{
    state->failed++;
    if (state->first_error == NULL) {
        g_autofree char *start = shortened(failure);

        state->first_error = g_strdup_printf("VM %u: %s", vmid, start);
    }
}

static void
conclude(BackupJobState *state)
{
    g_free(state->failed_steps);
    state->failed_steps = g_strdup(state->failing_steps);
    g_free(state->result);
    state->result = state->failed == 0
                        ? g_strdup(state->first_error != NULL ? state->first_error : "OK")
                        : g_strdup_printf("%d of %d backups failed; %s", state->failed,
                                          state->failed + state->succeeded,
                                          state->first_error != NULL ? state->first_error : "");
}

void
backup_job_state_fail_step(BackupJobState *state, const char *step)
{
    if (step == nullptr || q_is_word_of(state->failing_steps ?: "", step)) {
        return;
    }
    g_autofree char *before = state->failing_steps;
    state->failing_steps = g_strjoin(" ", step, before, nullptr);
}

void
backup_job_state_fail_run(BackupJobState *state, const char *failure)
{
    if (state->first_error == NULL) {
        state->first_error = shortened(failure);
    }
    if (state->pending->len == 0) {
        conclude(state);
    }
}

bool
backup_job_state_is_missed(const BackupJobState *state, const BackupVmNode *node, int64_t now_s)
{
    if (node->online) {
        return node->online_since_s > state->run_s + BACKUP_GRACE_S;
    }
    return !node->fails_over && (now_s == state->run_s || now_s > state->run_s + BACKUP_GRACE_S);
}

BackupPending *
backup_job_state_find(const BackupJobState *state, uint32_t vmid)
{
    for (guint i = 0; i < state->pending->len; i++) {
        if (g_array_index(state->pending, BackupPending, i).vmid == vmid) {
            return &g_array_index(state->pending, BackupPending, i);
        }
    }
    return NULL;
}

void
backup_job_state_drop(BackupJobState *state, uint32_t vmid)
{
    const BackupPending *pending = backup_job_state_find(state, vmid);

    if (pending == NULL) {
        return;
    }
    g_array_remove_index(state->pending,
                         (guint)(pending - &g_array_index(state->pending, BackupPending, 0)));
    if (state->pending->len == 0) {
        conclude(state);
    }
}

void
backup_job_state_finish(BackupJobState *state, uint32_t vmid, const char *failure)
{
    if (backup_job_state_find(state, vmid) == NULL) {
        return;
    }
    if (failure != NULL) {
        count_failure(state, vmid, failure);
    } else {
        state->succeeded++;
    }
    backup_job_state_drop(state, vmid);
}

void
backup_job_state_add_failure(BackupJobState *state, uint32_t vmid, const char *failure)
{
    count_failure(state, vmid, failure);
    if (state->pending->len == 0) {
        conclude(state);
    }
}

bool
backup_job_state_claim(BackupJobState *state, uint32_t vmid, const char *node, GError **error)
{
    BackupPending *pending = backup_job_state_find(state, vmid);

    if (pending == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u is not pending", vmid);
    }
    if (pending->tries >= BACKUP_TRIES_MAX) {
        g_autofree char *failure =
            g_strdup_printf("the backup was interrupted %d times", pending->tries);

        backup_job_state_finish(state, vmid, failure);
        return q_set_error(error, Q_ERROR_FULL, "%s", failure);
    }
    pending->tries++;
    g_free(pending->node);
    pending->node = g_strdup(node);
    return true;
}

void
backup_job_state_interrupt(BackupJobState *state, uint32_t vmid, const char *cause)
{
    BackupPending *pending = backup_job_state_find(state, vmid);

    if (pending != NULL && pending->tries < BACKUP_TRIES_MAX) {
        g_clear_pointer(&pending->node, g_free);
    } else {
        backup_job_state_finish(state, vmid, cause);
    }
}

/* ------------------------------------------------------------------ when a run begins */

static void
fail_all_pending(BackupJobState *state, const char *failure)
{
    while (state->pending->len > 0) {
        backup_job_state_finish(state, g_array_index(state->pending, BackupPending, 0).vmid,
                                failure);
    }
}

static bool
occurs_after(const BackupJobClock *clock, int64_t after_s)
{
    int64_t next_s = clock->next(after_s, clock->data);

    return next_s != 0 && next_s <= clock->now_s;
}

/* Whether the newest run was for the latest scheduled time, whatever the clock has done since. */
static bool
has_run(const BackupJobState *state, const BackupJobClock *clock)
{
    int64_t next_s = clock->next(MIN(state->run_s, clock->now_s), clock->data);

    return state->run_s != 0 && (next_s == 0 || next_s > MAX(state->run_s, clock->now_s));
}

BackupJobStep
backup_job_state_advance(BackupJobState *state, const BackupJobClock *clock)
{
    if (g_strcmp0(state->schedule, clock->schedule) != 0) {
        g_free(state->schedule);
        state->schedule = g_strdup(clock->schedule);
        state->since_s = clock->now_s;
        if (clock->schedule == NULL && state->pending->len > 0) {
            fail_all_pending(state, "the job was disabled");
            return BACKUP_JOB_MISSED;
        }
        return BACKUP_JOB_CHANGED;
    }
    /* A time in the future is ignored, not corrected: a node of an earlier release whose clock is
     * ahead would begin its run again. */
    int64_t since_s = state->since_s > clock->now_s + CLOCK_SKEW_MAX_S
                          ? clock->now_s - BACKUP_NOTICE_S
                          : state->since_s;
    if (clock->schedule == NULL || !occurs_after(clock, since_s) || has_run(state, clock)) {
        return BACKUP_JOB_WAITS;
    }
    /* Any quorate node would have begun a run that was due before this node began to watch. */
    bool missed = !occurs_after(clock, MAX(since_s, clock->quorate_since_s - BACKUP_NOTICE_S));
    state->since_s = clock->now_s;
    if (!missed || clock->repeat_missed) {
        return BACKUP_JOB_DUE;
    }
    g_clear_pointer(&state->failed_steps, g_free);
    g_free(state->result);
    state->result =
        g_strdup("a run was missed: no node with quorum ran quorate-schedd when it was due");
    return BACKUP_JOB_MISSED;
}

static bool
is_under_way(const BackupPending *pending, GHashTable *online)
{
    return pending->node != NULL && g_hash_table_contains(online, pending->node);
}

GArray *
backup_job_state_begin(BackupJobState *state, GArray *vmids, GHashTable *online, int64_t now_s)
{
    GArray *overdue = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    GArray *next = pending_list_new();

    for (guint i = 0; i < vmids->len; i++) {
        BackupPending pending = { .vmid = g_array_index(vmids, uint32_t, i) };
        const BackupPending *before = backup_job_state_find(state, pending.vmid);

        if (before != NULL && is_under_way(before, online)) {
            pending.tries = before->tries;
            pending.node = g_strdup(before->node);
        }
        g_array_append_val(next, pending);
    }
    for (guint i = 0; i < state->pending->len; i++) {
        const BackupPending *pending = &g_array_index(state->pending, BackupPending, i);

        if (!is_under_way(pending, online)) {
            g_array_append_val(overdue, pending->vmid);
            count_failure(state, pending->vmid, "not backed up before the job was due again");
        }
    }
    if (state->failed > 0) {
        conclude(state);
    }
    g_array_unref(state->pending);
    state->pending = next;
    state->run_s = now_s;
    state->succeeded = state->failed = 0;
    g_clear_pointer(&state->first_error, g_free);
    g_clear_pointer(&state->failing_steps, g_free);
    if (vmids->len == 0 && overdue->len == 0) {
        conclude(state);
    }
    return overdue;
}
