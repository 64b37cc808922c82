#include "storage/restic/state.h"
#include <string.h>
#include "base/json_fields.h"
#include "cfs/client/queries.h"
#include "sys/file.h"
#include "sys/paths.h"

#define DIRECTORY "priv/restic"
#define DUE "compaction-due"
#define INCOMPLETE "incomplete:" /* and a repository; older nodes overwrite its own member */

enum { STATE_MAX_BYTES = 4 << 20, RETRY_S = 24 * 3600, COMPACTION_PERIOD_S = 7 * 24 * 3600 };

char *
restic_state_path(const char *storage)
{
    return g_strdup_printf(DIRECTORY "/%s.json", storage);
}

/* The catalog has a copy of each failure, so invalid text may count as empty. */
JsonObject *
restic_state_read(const char *storage, GError **error)
{
    g_autofree char *name = restic_state_path(storage);
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, NULL);
    g_autoptr(GError) cause = NULL;
    g_autofree char *text = q_file_read(path, STATE_MAX_BYTES, NULL, &cause);

    if (text == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return q_json_parse_or_empty(text);
}

ResticVerification
restic_state_verification(JsonObject *state, const char *repository)
{
    JsonObject *row = q_json_object(state, repository);
    g_autofree char *name = g_strconcat(INCOMPLETE, repository, nullptr);
    JsonObject *period = q_json_object(state, name);
    ResticVerification verification = { 0 };

    if (period != nullptr) {
        verification.incomplete =
            (ResticPeriod){ q_json_int(period, "first", 0), q_json_int(period, "last", 0) };
    }
    if (row != NULL) {
        verification.failed = q_json_bool(row, "failed", false);
        verification.is_empty = q_json_bool(row, "empty", false);
        verification.time_s = q_json_int(row, "time", 0);
        verification.count = MAX(q_json_int(row, "count", 0), 0);
        verification.read_s = q_json_int(row, "read", 0);
        g_strlcpy(verification.upid, q_json_string(row, "upid", ""), sizeof verification.upid);
    }
    return verification;
}

ResticVerification
restic_verification_of(const ResticVerification *repository, int64_t time_s)
{
    ResticVerification own = *repository;

    own.failed |= own.incomplete.last_s != 0 && time_s >= own.incomplete.first_s
                  && time_s <= own.incomplete.last_s;
    return own.failed || own.time_s >= time_s ? own : (ResticVerification){};
}

GPtrArray *
restic_state_damaged(JsonObject *state)
{
    g_autoptr(GList) members = json_object_get_members(state);
    GPtrArray *names = g_ptr_array_new();

    for (const GList *member = members; member != nullptr; member = member->next) {
        char *name = member->data;

        name += g_str_has_prefix(name, INCOMPLETE) ? strlen(INCOMPLETE) : 0;
        ResticVerification row = restic_state_verification(state, name);
        if ((row.failed || row.incomplete.last_s != 0) && !row.is_empty
            && !g_ptr_array_find_with_equal_func(names, name, g_str_equal, nullptr)) {
            g_ptr_array_add(names, name);
        }
    }
    return names;
}

static void
append_damage(JsonObject *state, const char *name, JsonNode *value, gpointer text)
{
    JsonObject *row = q_json_object(state, name);

    if (row != nullptr
        && (g_str_has_prefix(name, INCOMPLETE) || q_json_bool(row, "failed", false))) {
        g_string_append_printf(text, "%s %" G_GINT64_FORMAT " %" G_GINT64_FORMAT "\n", name,
                               q_json_int(row, "first", 0), q_json_int(row, "last", 0));
    }
}

char *
restic_state_damage_text(JsonObject *state)
{
    GString *text = g_string_new(nullptr);

    json_object_foreach_member(state, append_damage, text);
    return g_string_free(text, FALSE);
}

typedef struct {
    const char *name;
    JsonNode *value;
} Member;

static char *
set_member(const char *text, gpointer data, GError **error)
{
    const Member *member = data;
    g_autoptr(JsonObject) state = q_json_parse_or_empty(text);

    json_object_set_member(state, member->name, json_node_copy(member->value));
    return q_json_object_text(state, Q_JSON_COMPACT);
}

bool
restic_state_store(CfsClient *cfs, const char *storage, const char *name, JsonNode *value,
                   GError **error)
{
    g_autofree char *path = restic_state_path(storage);
    g_autoptr(JsonNode) owned = value;

    cfs_try_mkdir(cfs, DIRECTORY);
    return cfs_modify(cfs, path, set_member, &(Member){ name, owned }, error);
}

typedef struct {
    const char *name;
    int64_t number;
    bool is_ours;
} Claim;

static char *
claim_member(const char *text, gpointer data, GError **error)
{
    Claim *claim = data;
    g_autoptr(JsonObject) state = q_json_parse_or_empty(text);

    claim->is_ours = q_json_int(state, claim->name, 0) != claim->number;
    json_object_set_int_member(state, claim->name, claim->number);
    return q_json_object_text(state, Q_JSON_COMPACT);
}

bool
restic_state_claim(CfsClient *cfs, const char *storage, const char *name, int64_t number,
                   bool *is_ours, GError **error)
{
    g_autofree char *path = restic_state_path(storage);
    Claim claim = { name, number };

    cfs_try_mkdir(cfs, DIRECTORY);
    if (!cfs_modify(cfs, path, claim_member, &claim, error)) {
        return false;
    }
    *is_ours = claim.is_ours;
    return true;
}

bool
restic_state_record_verification(CfsClient *cfs, const char *storage, const char *repository,
                                 const ResticVerification *verification, GError **error)
{
    JsonObject *row = q_json_with_string("upid", verification->upid);

    json_object_set_boolean_member(row, "failed", verification->failed);
    json_object_set_boolean_member(row, "empty", verification->is_empty);
    json_object_set_int_member(row, "time", verification->time_s);
    json_object_set_int_member(row, "count", verification->count);
    json_object_set_int_member(row, "read", verification->read_s);
    return restic_state_store(cfs, storage, repository, q_json_node_object(row), error);
}

bool
restic_state_record_incomplete(CfsClient *cfs, const char *storage, const char *repository,
                               ResticPeriod period, GError **error)
{
    g_autofree char *name = g_strconcat(INCOMPLETE, repository, nullptr);
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "first", period.first_s);
    json_object_set_int_member(row, "last", period.last_s);
    return restic_state_store(cfs, storage, name, q_json_node_object(row), error);
}

bool
restic_state_claim_compaction(CfsClient *cfs, const char *storage, int64_t now_s)
{
    g_autofree char *path = restic_state_path(storage);
    uint64_t version = CFS_ABSENT;
    g_autofree char *text = cfs_read_or_empty(cfs, path, &version, NULL);
    g_autoptr(JsonObject) state = text != NULL ? q_json_parse_or_empty(text) : NULL;
    int64_t due_s = state != NULL ? q_json_int(state, DUE, 0) : 0;

    /* A later time was written while a clock was wrong. */
    if (state == NULL || (due_s > now_s && due_s <= now_s + COMPACTION_PERIOD_S + RETRY_S)) {
        return false;
    }
    json_object_set_int_member(state, DUE, now_s + (due_s == 0 ? COMPACTION_PERIOD_S : RETRY_S));
    g_autofree char *claimed = q_json_object_text(state, Q_JSON_COMPACT);
    cfs_try_mkdir(cfs, DIRECTORY);
    return cfs_write(cfs, path, claimed, version, NULL) && due_s != 0;
}

bool
restic_state_record_compaction(CfsClient *cfs, const char *storage, int64_t now_s, GError **error)
{
    return restic_state_store(cfs, storage, DUE, q_json_node_int(now_s + COMPACTION_PERIOD_S),
                              error);
}
