#include "ha/core/insight/admission.h"
#include <string.h>
#include "base/sorted.h"
#include "ha/core/insight/admission_statements.h"
#include "ha/core/insight/failover_time.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/commit_parts.h"
#include "ha/core/model/snapshot.h"

/* A trial's cost grows with the VMs and nodes in it. This many take about half a second. */
enum { PAIRS_WORK_MAX = 25000 };

typedef struct {
    const HaWorld *world;
    HaTrial *settled;  /* what is in progress has ended */
    GHashTable *loads; /* of that */
    GPtrArray *online; /* names, sorted */
    JsonArray *doubts;
    const HaTiming *timing;
    JsonObject *recoveries; /* (nullable) */
} Admission;

static guint
length_of(JsonObject *object, const char *name)
{
    return json_array_get_length(q_json_array(object, name));
}

/* ------------------------------------------------------------------ what can be left out */

static void
add_vmids(GHashTable *vmids, const char *text)
{
    static const char digits[] = "0123456789";

    while (text != NULL && *(text += strcspn(text, digits)) != '\0') {
        g_hash_table_add(vmids, GUINT_TO_POINTER((guint)g_ascii_strtoull(text, NULL, 10)));
        text += strspn(text, digits);
    }
}

/* Every number in the rules and the queued commands: too many do no harm. */
static GHashTable *
named_vmids(const HaWorld *world)
{
    GHashTable *vmids = g_hash_table_new(NULL, NULL);

    add_vmids(vmids, world->rules_text);
    for (guint i = 0; i < world->commands->len; i++) {
        add_vmids(vmids, world->commands->pdata[i]);
    }
    return vmids;
}

static bool
is_resting(const HaConfig *config, const HaService *service, GHashTable *named)
{
    return service != NULL && service->state == HA_STATE_STOPPED && service->command == NULL
           && config->state != HA_REQUEST_STARTED && config->run == NULL && config->group == NULL
           && !g_hash_table_contains(named, GUINT_TO_POINTER(ha_sid_vmid(config->sid)));
}

/* Returns: (transfer container): the entries of @table whose keys are not in @keys */
static GHashTable *
all_but(GHashTable *table, GHashTable *keys)
{
    GHashTable *rest = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, table); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        if (!g_hash_table_contains(keys, key)) {
            g_hash_table_insert(rest, key, value);
        }
    }
    return rest;
}

static void
borrowed_lrm_free(gpointer data)
{
    g_hash_table_unref(((HaLrmStatus *)data)->results);
    g_free(data);
}

static HaWorld *
copy_without(const HaWorld *world, GHashTable *sids, GHashTable *uids)
{
    g_autoptr(GHashTable) configs = all_but(world->configs, sids);
    g_autoptr(GHashTable) services = all_but(world->status->services, sids);
    g_autoptr(GHashTable) lrms =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, borrowed_lrm_free);
    HaStatus status = *world->status;
    HaWorld borrowed = *world;
    GHashTableIter iter;
    gpointer node, value;

    g_hash_table_iter_init(&iter, world->lrm); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &node, &value)) {
        HaLrmStatus *lrm = g_memdup2(value, sizeof *lrm);

        lrm->results = all_but(lrm->results, uids);
        g_hash_table_insert(lrms, node, lrm);
    }
    status.services = services;
    borrowed.status = &status;
    borrowed.configs = configs;
    borrowed.lrm = lrms;
    return ha_world_copy(&borrowed);
}

HaWorld *
ha_world_without_resting(const HaWorld *world)
{
    g_autoptr(GHashTable) named = named_vmids(world);
    g_autoptr(GHashTable) sids = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) uids = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iter;
    gpointer sid, config;

    g_hash_table_iter_init(&iter, world->configs); /* into sets: in any order */
    while (g_hash_table_iter_next(&iter, &sid, &config)) {
        const HaService *service = ha_status_service(world->status, sid);

        if (is_resting(config, service, named) && service->uid != NULL) {
            g_hash_table_add(sids, sid);
            g_hash_table_add(uids, service->uid);
        }
    }
    return g_hash_table_size(sids) > HA_COMMIT_CHANGES_MAX ? copy_without(world, sids, uids) : NULL;
}

/* ------------------------------------------------------------------ one loss */

/* A VM that is down, or in state error, without the loss is not a consequence of it. */
static bool
is_lost(const Admission *admission, HaTrial *trial, const HaService *service)
{
    const HaService *before =
        ha_status_service(ha_trial_world(admission->settled)->status, service->sid);

    return ha_outcome_is_down(trial, service) && service->state != HA_STATE_ERROR
           && (before == NULL || ha_trial_has_failed(trial, before->node)
               || !ha_outcome_is_down(admission->settled, before));
}

static JsonArray *
unplaced_rows(const Admission *admission, HaTrial *trial)
{
    const HaWorld *world = ha_trial_world(trial);
    g_autofree const HaService **services = q_sorted_values(world->status->services);
    g_autoptr(HaView) view = NULL;
    JsonArray *rows = json_array_new();

    for (guint i = 0; world->quorate && services[i] != NULL; i++) {
        if (!is_lost(admission, trial, services[i]))
            continue;
        if (view == NULL)
            view = ha_trial_view(trial);
        JsonObject *statement = ha_outcome_stays_down(trial, view, services[i]);
        JsonObject *row = q_json_with_string("sid", services[i]->sid);
        json_object_set_object_member(row, "statement", statement);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

/* @unplaced: (transfer full) */
static void
add_loss(JsonObject *result, GPtrArray *lost, bool quorate, const char *why, JsonArray *unplaced)
{
    JsonObject *row = json_object_new();

    json_object_set_array_member(row, "nodes", q_json_strings(lost));
    json_object_set_int_member(row, "quorate", quorate);
    q_json_set_optional(row, "why", why);
    json_object_set_array_member(row, "unplaced", unplaced);
    json_array_add_object_element(q_json_array(result, "losses"), row);
}

static void
add_overcommitted(const Admission *admission, JsonObject *result, GPtrArray *lost, HaTrial *trial)
{
    g_autoptr(GHashTable) after = ha_outcome_loads(ha_trial_world(trial));
    g_autoptr(JsonArray) rows = ha_outcome_overcommitted(admission->world, admission->loads, after);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        json_object_set_array_member(row, "nodes", q_json_strings(lost));
        json_array_add_object_element(q_json_array(result, "overcommitted"), json_object_ref(row));
    }
}

static void
add_risks(JsonObject *result, GPtrArray *lost, HaTrial *trial, GPtrArray *moves)
{
    for (guint i = 0; i < moves->len; i++) {
        const HaTrialMove *move = moves->pdata[i];
        const char *remedy;
        g_autofree char *why = ha_outcome_risk(ha_trial_world(trial), moves, move, &remedy);

        if (why == NULL)
            continue;
        JsonObject *row = q_json_with_string("sid", move->sid);
        json_object_set_string_member(row, "why", why);
        json_object_set_string_member(row, "remedy", remedy);
        json_object_set_array_member(row, "nodes", q_json_strings(lost));
        json_array_add_object_element(q_json_array(result, "risks"), row);
    }
}

static void
add_recoveries(const Admission *admission, HaTrial *trial, GPtrArray *moves)
{
    const HaWorld *after = ha_trial_world(trial);

    for (guint i = 0; i < moves->len; i++) {
        const HaTrialMove *move = moves->pdata[i];
        const HaService *service = ha_status_service(after->status, move->sid);
        const HaConfig *config = ha_world_config(after, move->sid);
        const char *node = move->started_on ?: move->to;

        if (!ha_trial_has_failed(trial, move->from) || service == nullptr || config == nullptr
            || ha_outcome_is_down(trial, service))
            continue;
        JsonObject *row = q_json_with_string("node", node);
        if (config->copies == nullptr || !g_hash_table_contains(config->copies, node))
            json_object_set_int_member(row, "loss", 0); /* its disks are on shared storage */
        ha_what_if_put_copy(row, config->copies, node, admission->world->wall_s);
        json_object_set_object_member(admission->recoveries, move->sid, row);
    }
}

/* @second: (nullable) */
static void
try_loss(const Admission *admission, JsonObject *result, char *first, char *second)
{
    g_autoptr(GPtrArray) lost = g_ptr_array_new();
    const char *const names[] = { first, second, NULL };
    g_autofree char *fault = NULL;

    g_ptr_array_add(lost, first);
    if (second != NULL)
        g_ptr_array_add(lost, second);
    if (!ha_trial_keeps_quorum(admission->world, names, &fault)) {
        add_loss(result, lost, false, fault, json_array_new());
        return;
    }
    if (!q_json_bool(result, "complete", true))
        return;
    g_autoptr(HaTrial) trial = ha_trial_fork(admission->settled);
    for (guint i = 0; i < lost->len; i++)
        ha_trial_fail(trial, lost->pdata[i]);
    ha_trial_run(trial);
    g_autoptr(JsonArray) unplaced = unplaced_rows(admission, trial);
    if (json_array_get_length(unplaced) > 0)
        add_loss(result, lost, true, NULL, g_steal_pointer(&unplaced));
    add_overcommitted(admission, result, lost, trial);
    g_autoptr(GPtrArray) moves = ha_trial_moves(trial);
    add_risks(result, lost, trial, moves);
    if (second == nullptr && admission->recoveries != nullptr)
        add_recoveries(admission, trial, moves);
    if (!json_object_has_member(result, "warning")) {
        g_autofree char *warning = ha_failover_warning(admission->timing, trial);
        q_json_set_optional(result, "warning", warning);
    }
}

/* ------------------------------------------------------------------ all of them */

static bool
recovers_at_all(const HaWorld *world)
{
    return world->quorate && ha_trial_keeps_quorum(world, NULL, NULL)
           && world->status->disarm_mode == NULL;
}

static JsonObject *
try_all(const Admission *admission, bool pairs)
{
    const HaWorld *world = admission->world;
    GPtrArray *online = admission->online;
    guint64 work = (guint64)online->len * (online->len - 1) / 2
                   * (g_hash_table_size(world->configs) + g_hash_table_size(world->nodes));
    bool complete = recovers_at_all(world) && (!pairs || work <= PAIRS_WORK_MAX);
    JsonObject *result = json_object_new();

    json_object_set_int_member(result, "complete", complete);
    json_object_set_array_member(result, "losses", json_array_new());
    json_object_set_array_member(result, "overcommitted", json_array_new());
    json_object_set_array_member(result, "risks", json_array_new());
    for (guint a = 0; a < online->len; a++) {
        if (!pairs)
            try_loss(admission, result, online->pdata[a], NULL);
        for (guint b = a + 1; pairs && b < online->len; b++)
            try_loss(admission, result, online->pdata[a], online->pdata[b]);
    }
    json_object_set_int_member(result, "ok",
                               complete && online->len > pairs && length_of(result, "losses") == 0
                                   && json_array_get_length(admission->doubts) == 0);
    return result;
}

/* ------------------------------------------------------------------ the response */

static void
add_faults(JsonArray *rows, const HaNode *node)
{
    const HaReadiness *readiness = &node->readiness;
    const char *const faults[] = { readiness->vote_fault, readiness->crm_fault,
                                   readiness->lrm_fault, readiness->witness_fault };

    for (size_t i = 0; i < G_N_ELEMENTS(faults); i++) {
        if (faults[i] == NULL || (i > 0 && g_strcmp0(faults[i], faults[0]) == 0))
            continue;
        JsonObject *row = q_json_with_string("node", node->name);
        json_object_set_string_member(row, "text", faults[i]);
        json_array_add_object_element(rows, row);
    }
}

JsonObject *
ha_admission(const HaWorld *world, const HaTiming *timing)
{
    return ha_admission_with(world, timing, nullptr);
}

JsonObject *
ha_admission_with(const HaWorld *world, const HaTiming *timing, JsonObject *recoveries)
{
    g_autoptr(HaWorld) reduced = ha_world_without_resting(world);
    g_autoptr(HaTrial) settled = ha_trial_new(reduced != NULL ? reduced : world, timing);
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    g_autoptr(GPtrArray) online = g_ptr_array_new();
    JsonArray *unknown = json_array_new(), *faults = json_array_new();
    JsonObject *answer = json_object_new();

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (!nodes[i]->online)
            continue;
        g_ptr_array_add(online, nodes[i]->name);
        add_faults(faults, nodes[i]);
        if (!nodes[i]->has_capacity)
            json_array_add_string_element(unknown, nodes[i]->name);
    }
    ha_trial_run(settled);
    g_autoptr(GHashTable) loads = ha_outcome_loads(ha_trial_world(settled));
    Admission admission = { world,  settled,   loads, online, ha_outcome_unknown(world),
                            timing, recoveries };
    if (world->error != NULL)
        json_array_add_string_element(admission.doubts, world->error);
    json_object_set_object_member(answer, "one", try_all(&admission, false));
    if (g_hash_table_size(world->nodes) >= 3)
        json_object_set_object_member(answer, "two", try_all(&admission, true));
    json_object_set_array_member(answer, "unknown", unknown);
    json_object_set_array_member(answer, "doubts", admission.doubts);
    json_object_set_array_member(answer, "faults", faults);
    json_object_set_int_member(answer, "quorate", world->quorate);
    json_object_set_int_member(answer, "disarmed", world->status->disarm_mode != NULL);
    ha_admission_summarize(answer);
    return answer;
}

static bool
is_tolerated(JsonObject *result, bool with_overcommit)
{
    return result != NULL && q_json_bool(result, "ok", false)
           && (with_overcommit || length_of(result, "overcommitted") == 0);
}

int
ha_admission_tolerates(JsonObject *admission, bool with_overcommit)
{
    if (!is_tolerated(q_json_object(admission, "one"), with_overcommit))
        return 0;
    return is_tolerated(q_json_object(admission, "two"), with_overcommit) ? 2 : 1;
}
