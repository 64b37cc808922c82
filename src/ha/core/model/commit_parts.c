#include "ha/core/model/commit_parts.h"
#include "ha/core/model/json_out.h"

enum {
    RETRY_MS = 5000,
    CONFLICTS_MS = 3000, /* a race that is lost for this long counts as a refusal */
};

void
commit_parts_clear(CommitParts *parts)
{
    g_clear_pointer(&parts->refused, g_hash_table_unref);
    g_free(parts->last_sid);
    *parts = (CommitParts){ 0 };
}

void
commit_parts_begin_round(CommitParts *parts, int64_t now_ms)
{
    /* Not while others still wait for their turn: the refused ones would get ahead of them. */
    if (parts->recoveries_max == 0 && now_ms >= parts->retry_ms) {
        g_clear_pointer(&parts->refused, g_hash_table_unref);
    }
    parts->has_deferred = false;
}

bool
commit_parts_is_refused(const CommitParts *parts, const char *part)
{
    return parts->refused != NULL && g_hash_table_contains(parts->refused, part);
}

/* @last: (out) (optional): the sid of the last one */
static int
count_recoveries(const HaCommit *commit, const char **last)
{
    const char *sid = NULL;
    int count = 0;

    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if ((change->kind == HA_CHANGE_RECOVER || change->kind == HA_CHANGE_CLEAR_LOCK)
            && g_strcmp0(change->sid, sid) != 0) {
            sid = change->sid;
            count++;
        }
    }
    if (last != NULL) {
        *last = sid;
    }
    return count;
}

bool
commit_parts_may_recover(CommitParts *parts, const HaCommit *commit, const char *sid)
{
    if (commit_parts_is_refused(parts, sid)) {
        return false;
    }
    if (parts->skips_recoveries || commit->changes->len >= HA_COMMIT_CHANGES_MAX
        || (parts->recoveries_max > 0 && count_recoveries(commit, NULL) >= parts->recoveries_max)) {
        parts->has_deferred = true;
        return false;
    }
    return true;
}

static bool
has_change(const HaCommit *commit, HaChangeKind kind)
{
    for (guint i = 0; i < commit->changes->len; i++) {
        if (((const HaChange *)commit->changes->pdata[i])->kind == kind) {
            return true;
        }
    }
    return false;
}

bool
commit_parts_end_round(CommitParts *parts, HaCommit *commit)
{
    const char *sid = NULL;

    parts->has_requests = has_change(commit, HA_CHANGE_SET_REQUEST);
    parts->has_only_requests = parts->has_requests && parts->requests_alone;
    for (guint i = commit->changes->len; parts->has_only_requests && i-- > 0;) {
        if (((const HaChange *)commit->changes->pdata[i])->kind != HA_CHANGE_SET_REQUEST) {
            g_ptr_array_remove_index(commit->changes, i);
        }
    }
    parts->converts_groups = has_change(commit, HA_CHANGE_GROUPS);
    parts->recoveries = count_recoveries(commit, &sid);
    g_free(parts->last_sid);
    parts->last_sid = g_strdup(sid);
    parts->requests_alone = parts->skips_recoveries = false;
    return parts->has_only_requests;
}

bool
ha_commit_is_rejected(const GError *error)
{
    static const QError codes[] = { Q_ERROR_FULL, Q_ERROR_INVALID, Q_ERROR_NOT_FOUND,
                                    Q_ERROR_EXISTS, Q_ERROR_INTERNAL };

    for (size_t i = 0; i < G_N_ELEMENTS(codes); i++) {
        if (g_error_matches(error, Q_ERROR, (int)codes[i])) {
            return true;
        }
    }
    return false;
}

static void
add_refused(CommitParts *parts, const char *part)
{
    if (parts->refused == NULL) {
        parts->refused = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    }
    g_hash_table_add(parts->refused, g_strdup(part));
}

static void
report_recovery(HaEnv *env, const char *sid, const GError *error)
{
    g_autofree char *text = g_strdup_printf("cannot commit its recovery, retrying in %d s: %s",
                                            RETRY_MS / 1000, error->message);
    HaEvent *event = ha_event_new(HA_EVENT_REPORT, HA_F_SID, sid, HA_F_TEXT, text, HA_F_END);

    env->emit(env, event);
    ha_event_free(event);
}

static void
narrow_down(CommitParts *parts, HaEnv *env, const GError *error, int64_t now_ms)
{
    if (parts->has_only_requests && !ha_commit_is_rejected(error)) {
        return; /* a stop is not dropped for a race */
    }
    if (parts->has_only_requests) {
        add_refused(parts, HA_PART_REQUESTS);
        parts->retry_ms = now_ms + RETRY_MS;
    } else if (parts->has_requests) {
        parts->requests_alone = true;
    } else if (parts->recoveries > 1) {
        parts->recoveries_max = parts->recoveries / 2;
    } else if (parts->recoveries == 1) {
        add_refused(parts, parts->last_sid);
        report_recovery(env, parts->last_sid, error);
        parts->retry_ms = now_ms + RETRY_MS;
        parts->skips_recoveries = true;
    }
}

void
commit_parts_note_outcome(CommitParts *parts, HaEnv *env, const GError *error)
{
    if (error == NULL) {
        parts->failures = 0;
        if (!parts->has_deferred || parts->recoveries_max >= HA_COMMIT_CHANGES_MAX) {
            parts->recoveries_max = 0;
        } else if (parts->recoveries > 0) {
            parts->recoveries_max *= 2;
        }
        return;
    }
    bool is_conflict = g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT);
    /* The conversion of groups has a pause of its own before it is retried. */
    if ((!is_conflict && !ha_commit_is_rejected(error)) || parts->converts_groups) {
        parts->failures = 0;
        return;
    }
    int64_t now_ms = env->now(env).boot_ms;
    /* The first retry is as it was: it goes without the notification. */
    if (parts->failures++ == 0) {
        parts->failing_ms = now_ms;
    } else if (!is_conflict || now_ms - parts->failing_ms >= CONFLICTS_MS) {
        narrow_down(parts, env, error, now_ms);
    }
}

static const QJsonField fields[] = {
    Q_JSON_FIELD(CommitParts, recoveries_max, "recoveries_max", Q_FIELD_INT, .max = G_MAXINT16),
    Q_JSON_FIELD(CommitParts, requests_alone, "requests_alone", Q_FIELD_BOOL),
    Q_JSON_FIELD(CommitParts, skips_recoveries, "skips_recoveries", Q_FIELD_BOOL),
    Q_JSON_FIELD(CommitParts, failures, "commit_failures", Q_FIELD_INT, .max = G_MAXINT16),
    Q_JSON_FIELD(CommitParts, failing_ms, "commit_failing_ms", Q_FIELD_INT),
    Q_JSON_FIELD(CommitParts, retry_ms, "refused_retry_ms", Q_FIELD_INT),
    { 0 },
};

void
commit_parts_put(const CommitParts *parts, GString *out)
{
    ha_put_fields(out, fields, parts);
    ha_put_set(out, "refused", parts->refused);
}

void
commit_parts_restore(CommitParts *parts, JsonObject *memory)
{
    JsonArray *refused = q_json_array(memory, "refused");

    q_json_fields_read(fields, memory, parts);
    for (guint i = 0; refused != NULL && i < json_array_get_length(refused); i++) {
        add_refused(parts, q_json_string_at(refused, i));
    }
}
