#include "ha/core/insight/decision.h"
#include <string.h>
#include "ha/core/crm/crm_memory.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/model/json_out.h"
#include "ha/core/model/snapshot.h"

/* ------------------------------------------------------------------ what was decided, as text */

static const char *const change_names[] = {
    [HA_CHANGE_STATUS] = "status",
    [HA_CHANGE_LRM_STATUS] = "lrm-status",
    [HA_CHANGE_RECOVER] = "recover",
    [HA_CHANGE_SET_REQUEST] = "set-request",
    [HA_CHANGE_CLEAR_LOCK] = "clear-lock",
    [HA_CHANGE_COMMANDS] = "commands",
    [HA_CHANGE_RULES] = "rules",
    [HA_CHANGE_DROP_GROUP] = "drop-group",
    [HA_CHANGE_GROUPS] = "groups",
    [HA_CHANGE_GIVE] = "give",
    [HA_CHANGE_GUARD] = "guard",
    [HA_CHANGE_RUN_CLEAR] = "run-clear",
    [HA_CHANGE_OFF] = "off",
    [HA_CHANGE_FENCE_STATUS] = "fence-status",
    [HA_CHANGE_RESUME] = "resume",
    [HA_CHANGE_ABORT] = "abort",
    [HA_CHANGE_SHUTDOWN] = "shutdown",
};

static void
put_change_kind(GString *out, HaChangeKind kind)
{
    if ((size_t)kind < G_N_ELEMENTS(change_names))
        ha_put_string(out, "change", change_names[kind]);
    else
        ha_put_int(out, "change", kind, -1);
}

/* Of the status only what differs from the one decided on, and a digest of the whole. */
static void
put_status(GString *out, const char *text, const HaStatus *before)
{
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    g_autoptr(HaStatus) after = ha_status_parse(text, NULL);

    ha_put_string(out, "sha256", digest);
    if (after == NULL)
        return;
    g_autoptr(GPtrArray) sids = q_sorted_keys(after->services);
    g_autoptr(GString) old = g_string_new(NULL);
    g_autoptr(GString) new = g_string_new(NULL);
    ha_put_name(out, "services");
    g_string_append_c(out, '{');
    for (guint i = 0; i < sids->len; i++) {
        const HaService *was = ha_status_service(before, sids->pdata[i]);
        g_string_truncate(old, 0);
        g_string_truncate(new, 0);
        if (was != NULL)
            ha_put_service(old, was);
        ha_put_service(new, ha_status_service(after, sids->pdata[i]));
        if (g_string_equal(old, new))
            continue;
        ha_put_name(out, sids->pdata[i]);
        g_string_append(out, new->str);
    }
    g_string_append_c(out, '}');
}

static void
put_change(GString *out, const HaChange *change, const HaStatus *before)
{
    g_string_append_c(out, '{');
    put_change_kind(out, change->kind);
    ha_put_string(out, "sid", change->sid);
    ha_put_string(out, "node", change->node);
    ha_put_string(out, "from", change->from);
    ha_put_string(out, "to", change->to);
    if (change->kind == HA_CHANGE_STATUS)
        put_status(out, change->text, before);
    else if (change->kind != HA_CHANGE_FENCE_STATUS) /* that has digests of passwords */
        ha_put_string(out, "text", change->text);
    ha_put_string(out, "start", change->start_id);
    ha_put_int(out, "version", (int64_t)change->version, 0);
    ha_put_int(out, "count", change->count, 0);
    ha_put_int(out, "fenced", change->fenced, 0);
    ha_put_generation(out, "generation", change->generation);
    ha_put_generation(out, "fenced_at", change->fenced_at);
    g_string_append_c(out, '}');
}

static char *
commit_text(const HaCommit *commit, const HaStatus *before)
{
    GString *out = g_string_new("{");

    ha_put_string(out, "lease", commit->lease);
    ha_put_generation(out, "generation", commit->generation);
    ha_put_int(out, "id", (int64_t)commit->id, 0);
    ha_put_name(out, "changes");
    g_string_append_c(out, '[');
    for (guint i = 0; i < commit->changes->len; i++) {
        if (i > 0)
            g_string_append_c(out, ',');
        put_change(out, commit->changes->pdata[i], before);
    }
    g_string_append(out, "]}");
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ timing, as a row */

/* From the first of the numbers on, HaTiming is nothing but ints. */
enum { TIMING_INTS = (sizeof(HaTiming) - offsetof(HaTiming, nodes)) / sizeof(int) };

static char *
timing_text(const HaTiming *timing)
{
    GString *out = g_string_new("{");
    const int *numbers = &timing->nodes;

    ha_put_string(out, "profile", timing->profile);
    ha_put_name(out, "numbers");
    for (int i = 0; i < TIMING_INTS; i++)
        g_string_append_printf(out, "%c%d", i == 0 ? '[' : ',', numbers[i]);
    return g_string_free(g_string_append(out, "]}"), FALSE);
}

static bool
timing_read(JsonObject *rows, HaTiming *timing, GError **error)
{
    JsonObject *row = q_json_object(rows, "timing");
    JsonArray *numbers = row != NULL ? q_json_array(row, "numbers") : NULL;
    int *into = &timing->nodes;
    guint length = numbers != NULL ? json_array_get_length(numbers) : 0;
    /* Records of the first release have three more: two after round_ms, and one at the end. */
    guint unused = length == TIMING_INTS + 3 ? 2 : 0;

    if (length != TIMING_INTS && unused == 0)
        return q_set_error(error, Q_ERROR_INVALID,
                           "the record's timing differs from this version's");
    timing->profile = q_json_string(row, "profile", "fast");
    for (int i = 0; i < TIMING_INTS; i++)
        into[i] =
            (int)json_array_get_int_element(numbers, &into[i] > &timing->round_ms ? i + unused : i);
    return true;
}

/* ------------------------------------------------------------------ the recorder */

struct HaRecorder {
    HaEnv env; /* first */
    HaEnv *inner;
    Crm *crm;
    HaDecided decided;
    gpointer data;
    uint64_t number;
    GHashTable *last; /* rows of the line before; NULL: the next is a base */
    GString *held;    /* the line, without its end, that waits for the outcome of its commit */
    uint64_t held_id;
    guint held_told; /* how many of its events do not depend on the commit */
    /* of the step under way */
    HaTime now;
    const HaWorld *world;
    char *memory;     /* as it was when the step began */
    GString *answers; /* JSON array, without its end */
    GPtrArray *told;  /* char *: events */
    char *commit;
};

static void
begin_answer(HaRecorder *recorder)
{
    if (recorder->answers->len > 1)
        g_string_append_c(recorder->answers, ',');
}

static HaTime
rec_now(HaEnv *env)
{
    HaRecorder *recorder = (HaRecorder *)env;

    recorder->now = recorder->inner->now(recorder->inner);
    begin_answer(recorder);
    g_string_append_printf(recorder->answers, "[\"now\",%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT "]",
                           recorder->now.boot_ms, recorder->now.raw_ms);
    return recorder->now;
}

/* A step begins by asking the time and then for the snapshot, once. */
static const HaWorld *
rec_read(HaEnv *env)
{
    HaRecorder *recorder = (HaRecorder *)env;
    HaTime now = recorder->now;

    recorder->world = recorder->inner->read(recorder->inner);
    recorder->env.timing = recorder->inner->timing;
    g_free(recorder->memory);
    recorder->memory = recorder->crm != NULL ? crm_memory_text(recorder->crm) : NULL;
    g_string_printf(recorder->answers, "[[\"now\",%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT "]",
                    now.boot_ms, now.raw_ms);
    g_ptr_array_set_size(recorder->told, 0);
    g_clear_pointer(&recorder->commit, g_free);
    return recorder->world;
}

static HaOutcome
rec_lease_hold(HaEnv *env, const char *name, HaLease *lease)
{
    HaRecorder *recorder = (HaRecorder *)env;
    HaOutcome outcome = recorder->inner->lease_hold(recorder->inner, name, lease);
    g_autofree char *generation = ha_generation_text(lease->generation);

    begin_answer(recorder);
    g_string_append(recorder->answers, "[\"hold\",");
    ha_put_text(recorder->answers, name);
    g_string_append_printf(
        recorder->answers,
        ",%d,\"%s\",%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT ",%d,%" G_GINT64_FORMAT "]", outcome,
        generation, lease->heard.boot_ms, lease->heard.raw_ms, lease->fresh, lease->left_ms);
    return outcome;
}

static HaOutcome
note_outcome(HaRecorder *recorder, const char *what, HaOutcome outcome)
{
    begin_answer(recorder);
    g_string_append_printf(recorder->answers, "[\"%s\",%d]", what, outcome);
    return outcome;
}

static HaOutcome
rec_lease_release(HaEnv *env, const char *name, HaGeneration generation)
{
    HaRecorder *recorder = (HaRecorder *)env;

    return note_outcome(recorder, "release",
                        recorder->inner->lease_release(recorder->inner, name, generation));
}

static HaOutcome
rec_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    HaRecorder *recorder = (HaRecorder *)env;

    return note_outcome(recorder, "guard",
                        recorder->inner->guard(recorder->inner, verb, generation, deadline));
}

static HaOutcome
note_result(HaRecorder *recorder, const char *what, HaOutcome outcome, GError **why, GError **error)
{
    begin_answer(recorder);
    g_string_append_printf(recorder->answers, "[\"%s\",%d,%d,", what, outcome,
                           *why != NULL ? (*why)->code : 0);
    ha_put_text(recorder->answers, *why != NULL ? (*why)->message : "");
    g_string_append_c(recorder->answers, ']');
    if (*why != NULL)
        g_propagate_error(error, g_steal_pointer(why));
    return outcome;
}

static HaOutcome
rec_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    HaRecorder *recorder = (HaRecorder *)env;
    g_autoptr(GError) why = NULL;
    HaOutcome outcome = recorder->inner->commit(recorder->inner, commit, &why);

    /* After it is sent: whoever waits for the decision does not wait for its record. */
    recorder->commit = commit_text(commit, recorder->world->status);
    return note_result(recorder, "commit", outcome, &why, error);
}

static HaOutcome
rec_power(HaEnv *env, const HaPowerRun *run, GError **error)
{
    HaRecorder *recorder = (HaRecorder *)env;
    g_autoptr(GError) why = NULL;
    HaOutcome outcome = recorder->inner->power(recorder->inner, run, &why);

    return note_result(recorder, "power", outcome, &why, error);
}

static HaOutcome
rec_submit(HaEnv *env, const HaJob *job, int *rc)
{
    HaRecorder *recorder = (HaRecorder *)env;

    return recorder->inner->submit(recorder->inner, job, rc);
}

static void
rec_emit(HaEnv *env, const HaEvent *event)
{
    HaRecorder *recorder = (HaRecorder *)env;

    recorder->inner->emit(recorder->inner, event);
    g_ptr_array_add(recorder->told, ha_event_json(event, 0, "crm"));
}

HaRecorder *
ha_recorder_new(HaEnv *inner, HaDecided decided, gpointer data)
{
    HaRecorder *recorder = g_new0(HaRecorder, 1);

    recorder->env = *inner; /* what is not asked here goes to the inner one's own calls */
    recorder->env.now = rec_now;
    recorder->env.read = rec_read;
    recorder->env.lease_hold = rec_lease_hold;
    recorder->env.lease_release = rec_lease_release;
    recorder->env.guard = rec_guard;
    recorder->env.commit = rec_commit;
    recorder->env.submit = rec_submit;
    recorder->env.power = inner->power != NULL ? rec_power : NULL;
    recorder->env.emit = rec_emit;
    recorder->inner = inner;
    recorder->decided = decided;
    recorder->data = data;
    recorder->number = 1;
    recorder->answers = g_string_new("[");
    recorder->told = g_ptr_array_new_with_free_func(g_free);
    return recorder;
}

/* @outcome: NULL if the events of the held line have taken effect */
static void
finish_line(HaRecorder *recorder, const char *outcome)
{
    g_autoptr(GString) line = g_steal_pointer(&recorder->held);

    if (line == NULL)
        return;
    ha_put_string(line, "outcome", outcome);
    if (outcome != NULL)
        ha_put_int(line, "independent", recorder->held_told, 0);
    g_string_append(line, "}\n");
    recorder->decided(line->str, line->len, recorder->data);
}

void
ha_recorder_free(HaRecorder *recorder)
{
    if (recorder == NULL)
        return;
    finish_line(recorder, HA_DECISION_UNKNOWN);
    g_clear_pointer(&recorder->last, g_hash_table_unref);
    g_free(recorder->memory);
    g_free(recorder->commit);
    g_string_free(recorder->answers, TRUE);
    g_ptr_array_unref(recorder->told);
    g_free(recorder);
}

HaEnv *
ha_recorder_env(HaRecorder *recorder)
{
    return &recorder->env;
}

void
ha_recorder_watch(HaRecorder *recorder, Crm *crm)
{
    recorder->crm = crm;
}

void
ha_recorder_set_number(HaRecorder *recorder, uint64_t n)
{
    recorder->number = n;
}

void
ha_recorder_begin_anew(HaRecorder *recorder)
{
    g_clear_pointer(&recorder->last, g_hash_table_unref);
}

/* The sorted keys of @rows that @other (nullable) lacks, or has with another value if @by_value. */
static GPtrArray *
differing_keys(GHashTable *rows, GHashTable *other, bool by_value)
{
    g_autoptr(GHashTable) differing = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, rows); /* sorted below */
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        const char *theirs = other != NULL ? g_hash_table_lookup(other, key) : NULL;
        if (theirs == NULL || (by_value && strcmp(theirs, value) != 0))
            g_hash_table_add(differing, key);
    }
    return q_sorted_keys(differing);
}

static void
put_rows(GString *out, GHashTable *rows, GHashTable *last)
{
    g_autoptr(GPtrArray) keys = differing_keys(rows, last, true);

    ha_put_name(out, "rows");
    g_string_append_c(out, '{');
    for (guint i = 0; i < keys->len; i++) {
        ha_put_name(out, keys->pdata[i]);
        g_string_append(out, g_hash_table_lookup(rows, keys->pdata[i]));
    }
    g_string_append_c(out, '}');
    if (last == NULL)
        return;
    g_autoptr(GPtrArray) gone = differing_keys(last, rows, false);
    ha_put_name(out, "gone");
    ha_put_strings(out, (char **)gone->pdata, gone->len);
}

/* The events of a decision: told already, or kept until it is committed. */
static char *
events_text(const Crm *crm, GPtrArray *told)
{
    GString *out = g_string_new("[");

    for (guint i = 0; i < told->len; i++)
        g_string_append_printf(out, "%s%s", i > 0 ? "," : "", (char *)told->pdata[i]);
    for (guint i = 0; crm->commit_pending && i < crm->events->len; i++) {
        g_autofree char *event = ha_event_json(crm->events->pdata[i], 0, "crm");
        g_string_append_printf(out, "%s%s", out->len > 1 ? "," : "", event);
    }
    return g_string_free(g_string_append_c(out, ']'), FALSE);
}

/* A record is sent to strangers: the passwords of power devices stay out of it. */
static GHashTable *
rows_without_secrets(const HaWorld *world)
{
    HaWorld bare = *world;
    g_autofree char *config = NULL, *status = NULL;

    if (world->fence_text != NULL)
        ha_fence_without_secrets(world->fence_text, world->fence_status_text, &config, &status);
    bare.fence_text = config;
    bare.fence_status_text = status;
    return ha_snapshot_rows(&bare);
}

static void
tell_decision(HaRecorder *recorder)
{
    if (recorder->commit == NULL || recorder->memory == NULL)
        return;
    finish_line(recorder, HA_DECISION_UNKNOWN); /* of a lease that is over */
    g_autofree char *events = events_text(recorder->crm, recorder->told);
    GHashTable *rows = rows_without_secrets(recorder->world);
    g_autoptr(GString) line = g_string_sized_new(4096);

    g_hash_table_insert(rows, g_strdup("memory"), g_steal_pointer(&recorder->memory));
    g_hash_table_insert(rows, g_strdup("timing"), timing_text(recorder->env.timing));
    g_string_append(line, HA_DECISION_BEGIN);
    ha_put_int(line, "n", (int64_t)recorder->number++, 0);
    ha_put_int(line, "at_s", recorder->world->wall_s, 0);
    ha_put_string(line, "node", recorder->env.node);
    ha_put_int(line, "power", recorder->env.power != NULL, 0);
    ha_put_int(line, "base", recorder->last == NULL, 0);
    put_rows(line, rows, recorder->last);
    ha_put_name(line, "answers");
    g_string_append(line, recorder->answers->str);
    g_string_append_c(line, ']');
    ha_put_name(line, "commit");
    g_string_append(line, recorder->commit);
    ha_put_name(line, "events");
    g_string_append(line, events);
    g_clear_pointer(&recorder->last, g_hash_table_unref);
    recorder->last = rows;
    g_clear_pointer(&recorder->commit, g_free);
    recorder->held = g_steal_pointer(&line);
    recorder->held_id = recorder->crm->commit_id;
    recorder->held_told = recorder->told->len;
    if (!recorder->crm->commit_pending)
        finish_line(recorder, NULL);
}

void
ha_recorder_step(HaRecorder *recorder)
{
    crm_step(recorder->crm, &recorder->env);
    tell_decision(recorder);
}

void
ha_recorder_committed(HaRecorder *recorder, uint64_t id, const GError *error)
{
    bool is_unknown = g_error_matches(error, Q_ERROR, Q_ERROR_UNKNOWN);

    if (id == recorder->held_id)
        finish_line(recorder, error == NULL ? NULL
                              : is_unknown  ? HA_DECISION_UNKNOWN
                                            : HA_DECISION_REFUSED);
    crm_committed(recorder->crm, &recorder->env, id, error);
    tell_decision(recorder);
}

/* ------------------------------------------------------------------ replay */

bool
ha_decision_apply(JsonObject *rows, JsonObject *line, GError **error)
{
    JsonObject *changed = q_json_object(line, "rows");
    JsonArray *gone = q_json_array(line, "gone");

    if (changed == NULL)
        return q_set_error(error, Q_ERROR_INVALID, "no record of a decision");
    if (q_json_bool(line, "base", false)) {
        g_autoptr(GList) old = json_object_get_members(rows);
        for (GList *item = old; item != NULL; item = item->next) {
            g_autofree char *key = g_strdup(item->data);
            json_object_remove_member(rows, key);
        }
    } else if (json_object_get_size(rows) == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "decision %" G_GINT64_FORMAT
                           " records only changes, and the decision before it is missing",
                           q_json_int(line, "n", 0));
    }
    g_autoptr(GList) keys = json_object_get_members(changed);
    for (GList *item = keys; item != NULL; item = item->next)
        json_object_set_member(rows, item->data,
                               json_node_copy(json_object_get_member(changed, item->data)));
    for (guint i = 0; gone != NULL && i < json_array_get_length(gone); i++)
        json_object_remove_member(rows, json_array_get_string_element(gone, i));
    return true;
}

typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaWorld *world;
    HaLocal local;
    JsonArray *answers;
    guint next;
    char *diverged; /* the first question that was not asked then; NULL: none */
    char *commit;
    GPtrArray *told;
    Crm *crm;
} Replay;

/* The answer that was given then to the same question; NULL: another question was asked. */
static JsonArray *
answer_to(Replay *replay, const char *what)
{
    JsonArray *answer = replay->next < json_array_get_length(replay->answers)
                            ? json_array_get_array_element(replay->answers, replay->next)
                            : NULL;
    const char *was = answer != NULL && json_array_get_length(answer) > 1
                          ? json_array_get_string_element(answer, 0)
                          : NULL;

    if (g_strcmp0(was, what) == 0) {
        replay->next++;
        return answer;
    }
    if (replay->diverged == NULL)
        replay->diverged = g_strdup_printf("question %u was '%s' and is '%s' now", replay->next + 1,
                                           was != NULL ? was : "nothing more", what);
    return NULL;
}

static HaTime
rep_now(HaEnv *env)
{
    Replay *replay = (Replay *)env;
    JsonArray *answer = replay->crm != NULL ? answer_to(replay, "now") : NULL;

    if (answer == NULL)
        return (HaTime){ 0, 0 };
    return (HaTime){ json_array_get_int_element(answer, 1), json_array_get_int_element(answer, 2) };
}

static const HaWorld *
rep_read(HaEnv *env)
{
    return ((Replay *)env)->world;
}

static HaOutcome
rep_lease_hold(HaEnv *env, const char *name, HaLease *lease)
{
    JsonArray *answer = answer_to((Replay *)env, "hold");

    if (answer == NULL || json_array_get_length(answer) < 8)
        return HA_PENDING;
    ha_generation_parse(json_array_get_string_element(answer, 3), &lease->generation);
    lease->heard.boot_ms = json_array_get_int_element(answer, 4);
    lease->heard.raw_ms = json_array_get_int_element(answer, 5);
    lease->fresh = json_array_get_int_element(answer, 6) != 0;
    lease->left_ms = json_array_get_int_element(answer, 7);
    return (HaOutcome)json_array_get_int_element(answer, 2);
}

static HaOutcome
replayed_outcome(Replay *replay, const char *what)
{
    JsonArray *answer = answer_to(replay, what);

    return answer != NULL ? (HaOutcome)json_array_get_int_element(answer, 1) : HA_PENDING;
}

static HaOutcome
rep_lease_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return replayed_outcome((Replay *)env, "release");
}

static HaOutcome
rep_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    return replayed_outcome((Replay *)env, "guard");
}

/* @answer: (nullable): as note_result() has written it */
static HaOutcome
replay_result(JsonArray *answer, GError **error)
{
    if (answer == NULL || json_array_get_length(answer) < 4)
        return HA_PENDING;
    HaOutcome outcome = (HaOutcome)json_array_get_int_element(answer, 1);
    if (outcome == HA_REFUSED)
        q_set_error(error, (QError)json_array_get_int_element(answer, 2), "%s",
                    json_array_get_string_element(answer, 3));
    return outcome;
}

static HaOutcome
rep_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    Replay *replay = (Replay *)env;
    JsonArray *answer = answer_to(replay, "commit");

    g_free(replay->commit);
    replay->commit = commit_text(commit, replay->world->status);
    return replay_result(answer, error);
}

static HaOutcome
rep_power(HaEnv *env, const HaPowerRun *run, GError **error)
{
    return replay_result(answer_to((Replay *)env, "power"), error);
}

static HaOutcome
rep_submit(HaEnv *env, const HaJob *job, int *rc)
{
    return HA_REFUSED;
}

static void
rep_emit(HaEnv *env, const HaEvent *event)
{
    Replay *replay = (Replay *)env;

    if (replay->crm != NULL)
        g_ptr_array_add(replay->told, ha_event_json(event, 0, "crm"));
}

static void
replay_set_up(Replay *replay, JsonObject *line)
{
    replay->env = (HaEnv){
        .node = q_json_string(line, "node", ""),
        .timing = &replay->timing,
        .now = rep_now,
        .read = rep_read,
        .lease_hold = rep_lease_hold,
        .lease_release = rep_lease_release,
        .guard = rep_guard,
        .commit = rep_commit,
        .submit = rep_submit,
        .emit = rep_emit,
    };
    if (q_json_bool(line, "power", false))
        replay->env.power = rep_power;
    replay->world->local = &replay->local;
    replay->told = g_ptr_array_new_with_free_func(g_free);
}

static bool
compare(const Replay *replay, JsonObject *line, const char *decided, GError **error)
{
    g_autoptr(GString) then = g_string_new("{\"commit\":");
    g_autofree char *commit = q_json_text(json_object_get_member(line, "commit"), Q_JSON_COMPACT);
    g_autofree char *events = q_json_text(json_object_get_member(line, "events"), Q_JSON_COMPACT);
    g_autoptr(JsonObject) now = q_json_parse_object(decided, -1, error);

    if (now == NULL)
        return false;
    g_string_append_printf(then, "%s,\"events\":%s}", commit, events);
    g_autofree char *canonical = q_json_object_text(now, Q_JSON_COMPACT);
    if (strcmp(canonical, then->str) == 0)
        return true;
    size_t at = 0;
    while (canonical[at] != '\0' && canonical[at] == then->str[at])
        at++;
    at = at > 60 ? at - 60 : 0;
    return q_set_error(error, Q_ERROR_CONFLICT, "decided then: …%.160s; now: …%.160s%s%s",
                       then->str + at, canonical + at, replay->diverged != NULL ? "; " : "",
                       replay->diverged != NULL ? replay->diverged : "");
}

bool
ha_decision_replay(JsonObject *rows, JsonObject *line, char **decided, GError **error)
{
    JsonObject *memory = q_json_object(rows, "memory");
    Replay replay = { .answers = q_json_array(line, "answers") };

    if (memory == NULL || replay.answers == NULL || !json_object_has_member(line, "commit")
        || !json_object_has_member(line, "events"))
        return q_set_error(error, Q_ERROR_INVALID, "no record of a decision");
    if (!timing_read(rows, &replay.timing, error)
        || (replay.world = ha_snapshot_world(rows, error)) == NULL)
        return false;
    replay_set_up(&replay, line);
    Crm *crm = crm_memory_restore(memory, &replay.env, replay.world);
    g_autofree char *commit = q_json_text(json_object_get_member(line, "commit"), Q_JSON_COMPACT);
    crm->omits_was_running = strstr(commit, "\"was_running\"") == NULL;
    replay.crm = crm;
    crm_step(crm, &replay.env);

    g_autofree char *events = events_text(crm, replay.told);
    g_autofree char *text = g_strdup_printf("{\"commit\":%s,\"events\":%s}",
                                            replay.commit != NULL ? replay.commit : "null", events);
    bool same = compare(&replay, line, text, error);
    *decided = g_steal_pointer(&text);
    crm_free(crm);
    ha_world_free(replay.world);
    g_ptr_array_unref(replay.told);
    g_free(replay.commit);
    g_free(replay.diverged);
    return same;
}
