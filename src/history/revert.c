#include "history/revert_priv.h"
#include <inttypes.h>
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/section_config.h"
#include "base/sorted.h"

enum { CAUSES_SEARCHED_MAX = 32, CAUSES_SEARCHED_BYTES = 2 << 20 };

static void
write_free(HistoryWrite *write)
{
    g_free(write->key);
    g_free(write->path);
    g_bytes_unref(write->current);
    g_bytes_unref(write->result);
    g_free(write);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HistoryWrite, write_free)

HistoryPlan *
history_plan_new(void)
{
    HistoryPlan *plan = g_new(HistoryPlan, 1);

    plan->writes = g_ptr_array_new_with_free_func((GDestroyNotify)write_free);
    plan->skipped = g_ptr_array_new_with_free_func(g_free);
    return plan;
}

void
history_plan_free(HistoryPlan *plan)
{
    g_ptr_array_unref(plan->writes);
    g_ptr_array_unref(plan->skipped);
    g_free(plan);
}

void
history_plan_skip(HistoryPlan *plan, const char *path, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *reason = g_strdup_vprintf(format, args);
    va_end(args);
    g_autofree char *message = g_strconcat(path, ": ", reason, NULL);
    if (!g_ptr_array_find_with_equal_func(plan->skipped, message, g_str_equal, NULL)) {
        g_ptr_array_add(plan->skipped, g_steal_pointer(&message));
    }
}

const HistoryWrite *
history_plan_find(const HistoryPlan *plan, const char *key)
{
    for (guint i = 0; i < plan->writes->len; i++) {
        const HistoryWrite *write = plan->writes->pdata[i];

        if (strcmp(write->key, key) == 0) {
            return write;
        }
    }
    return NULL;
}

bool
undo_refuse(const Undo *undo, const HistoryRefusal *refusal, const HistoryChange *cause,
            GError **error)
{
    bool several = cause == NULL && undo->last + 1 < undo->newest;
    const HistoryChange *change = cause != NULL ? cause : several ? undo->last + 1 : undo->newest;
    g_autofree char *revision = g_strdup_printf("revision %" PRIu64 "%s", change->after->revision,
                                                several ? " or later" : "");
    const char *object = refusal->object;
    const HistoryVersion *factors =
        history_log_at(undo->log, "priv/tfa.cfg", change->after->number + 1);

    if (refusal->obstacle == HISTORY_CONFLICT && object != NULL && factors != NULL
        && history_kind(undo->write->key) == HISTORY_USERS
        && factors->revision == change->after->revision && !history_is_revert(factors)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the second factors of %s have changed since (%s), which no revert "
                           "undoes; use 'pveum user delete' or 'pveum user tfa delete'",
                           object, revision);
    }
    if (refusal->obstacle == HISTORY_ORPHAN) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s would be left without %s, so a later change conflicts (%s); revert "
                           "that first",
                           object, refusal->parent, revision);
    }
    if (refusal->obstacle == HISTORY_UNSTABLE) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s would get another meaning, so a later change conflicts (%s); revert "
                           "that first, or edit the file",
                           object, revision);
    }
    return q_set_error(error, Q_ERROR_INVALID,
                       "a later change%s%s conflicts (%s); revert that first",
                       object != NULL ? " of " : "", object != NULL ? object : "", revision);
}

bool
undo_conflict(const Undo *undo, const char *option, GError **error)
{
    return undo_refuse(undo, &(HistoryRefusal){ HISTORY_CONFLICT, (char *)option }, NULL, error);
}

/* Returns: (nullable): the newest change before which the merge was still possible */
static const HistoryChange *
find_cause(const Undo *undo, const char *old, const char *made)
{
    ptrdiff_t limit = MIN(CAUSES_SEARCHED_MAX, CAUSES_SEARCHED_BYTES / (strlen(made) + 1));

    for (const HistoryChange *change = undo->newest;
         change > undo->last && undo->newest - change < limit; change--) {
        g_autoptr(GBytes) content = NULL;
        g_auto(HistoryRefusal) refusal = { 0 };

        if (!history_log_content(undo->log, change->before, &content, NULL)) {
            break;
        }
        g_autofree char *text = history_text(content);
        g_autofree char *merged = history_objects_undo(undo->write->key, old, made, text, &refusal);
        if (merged != NULL) {
            return change;
        }
    }
    return NULL;
}

/* A new token of the same name must not inherit the permissions of one that stays revoked. */
static char *
without_revoked_permissions(const char *text)
{
    g_autoptr(UserCfg) users = user_cfg_parse(text);
    g_autofree GPtrArray **lists = q_sorted_values(users->acl);

    for (GPtrArray **list = lists; *list != NULL; list++) {
        for (guint i = (*list)->len; i-- > 0;) {
            const char *subject = ((const AccessEntry *)(*list)->pdata[i])->subject;

            if (access_token_is_valid(subject) && !g_hash_table_contains(users->tokens, subject)) {
                g_ptr_array_remove_index(*list, i);
            }
        }
    }
    return user_cfg_text(users);
}

/* A job's direction follows its VM, and removing a job includes its replicas. */
static char *
with_present_jobs(const Undo *undo, const char *text)
{
    static const char *const managed[] = { "source", "target", "remove_job", NULL };
    g_autofree char *latest_text = history_text(undo->latest);
    g_autoptr(QSectionConfig) latest = q_section_config_parse(latest_text);
    g_autoptr(QSectionConfig) result = q_section_config_parse(text);
    const GPtrArray *jobs = q_section_config_sections(latest);
    bool changed = false;

    for (guint i = 0; i < jobs->len; i++) {
        const char *id = q_section_id(jobs->pdata[i]);
        g_autoptr(GPtrArray) keys = q_section_keys(jobs->pdata[i]);
        QSection *job = q_section_config_find(result, id);
        bool is_removed = job == NULL;

        job = is_removed ? q_section_config_add(result, q_section_type(jobs->pdata[i]), id, NULL)
                         : job;
        for (guint k = 0; job != NULL && k < keys->len; k++) {
            const char *value = q_section_get(jobs->pdata[i], keys->pdata[k], NULL);

            if ((is_removed || g_strv_contains(managed, keys->pdata[k]))
                && g_strcmp0(value, q_section_get(job, keys->pdata[k], NULL)) != 0) {
                q_section_set(job, keys->pdata[k], value);
                history_plan_skip(undo->plan, undo->write->path, "job %s %s", id,
                                  is_removed ? "stays; remove it with 'pvesr delete'"
                                             : "keeps its direction, and a removal continues");
                changed = true;
            }
        }
        if (job != NULL && q_section_get(jobs->pdata[i], "remove_job", NULL) == NULL
            && q_section_get(job, "remove_job", NULL) != NULL) {
            q_section_set(job, "remove_job", NULL);
            changed = true;
        }
    }
    return changed ? q_section_config_text(result) : g_strdup(text);
}

static char *
adjust(const Undo *undo, const char *merged, GError **error)
{
    const char *key = undo->write->key;
    bool is_one_edit = undo->first == undo->last && undo->first->after->source == HISTORY_BY_HAND;

    if (g_str_has_suffix(key, ".fw")) {
        return g_strdup(merged);
    }
    if (strcmp(key, "replication.cfg") == 0 && !is_one_edit) {
        return with_present_jobs(undo, merged);
    }
    g_autofree char *kept = undo_keep_secrets(undo, merged, error);
    return kept != NULL && history_kind(key) == HISTORY_USERS && strcmp(kept, merged) != 0
               ? without_revoked_permissions(kept)
               : g_steal_pointer(&kept);
}

static bool
undo_text(const Undo *undo, GBytes **result, GError **error)
{
    g_autoptr(GBytes) before = NULL, after = NULL;
    GBytes *current = undo->write->current;

    if (!history_log_content(undo->log, undo->first->before, &before, error)
        || !history_log_content(undo->log, undo->last->after, &after, error)) {
        return false;
    }
    bool is_exact = history_bytes_equal(current, after) || history_bytes_equal(current, before);
    if (!is_exact
        && (current == NULL || history_is_binary(before) || history_is_binary(after)
            || history_is_binary(current))) {
        return undo_conflict(undo, NULL, error);
    }
    if (history_is_binary(before)) {
        *result = g_steal_pointer(&before);
        return true;
    }
    g_autofree char *old = history_text(before), *made = history_text(after),
                    *now = history_text(current);
    g_auto(HistoryRefusal) refusal = { 0 };
    g_autofree char *merged = history_objects_undo(undo->write->key, old, made, now, &refusal);
    if (merged == NULL) {
        return undo_refuse(undo, &refusal, find_cause(undo, old, made), error);
    }
    g_autofree char *adjusted = adjust(undo, merged, error);
    if (adjusted == NULL) {
        return false;
    }
    g_autofree char *restricted = undo_disable_users_without_factors(undo, adjusted);
    g_autofree char *text = undo_without_earlier_vms(undo, restricted);
    *result = before == NULL && *text == '\0' ? NULL : history_bytes(g_steal_pointer(&text));
    return true;
}

/* Returns: (nullable): why nothing of this file is undone */
static const char *
reason_to_skip(const Undo *undo, HistoryKind kind)
{
    const HistoryVersion *newest = undo->newest->after;
    bool is_lost =
        undo->last == undo->newest && newest->absent && newest->source != HISTORY_BY_COMMAND;

    if (kind == HISTORY_MEMBERSHIP) {
        return "a revert never changes the membership or the witness; use pvecm";
    }
    return kind == HISTORY_APPLIED && !is_lost
               ? "it follows the SDN configuration when that is applied"
               : NULL;
}

/* Returns: the deletion by hand after which only quorate-apid has written @key; else zeros */
static HistoryChange
loss_of(const HistoryLog *log, const char *key)
{
    g_autoptr(GArray) changes = history_log_changes(log, key);

    for (guint i = changes->len; i-- > 0;) {
        HistoryChange change = g_array_index(changes, HistoryChange, i);

        if (change.after->source == HISTORY_BY_HAND && change.after->absent) {
            return change;
        }
        if (strcmp(change.after->command, "quorate-apid") != 0) {
            break;
        }
    }
    return (HistoryChange){ 0 };
}

/* Whether @revision deleted all of the cluster's keys, which must match each other, and ordinary
 * files too. Deleting keys alone is the way to replace them. */
static bool
is_total_loss(const HistoryLog *log, uint64_t revision)
{
    static const char *const pairs[] = { "pve-root-ca.pem", "priv/pve-root-ca.key", "authkey.pub",
                                         "priv/authkey.key" };

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        const HistoryVersion *deleted = loss_of(log, pairs[i]).after;

        if (deleted == NULL || deleted->revision != revision) {
            return false;
        }
    }
    g_autoptr(GPtrArray) all = history_log_versions(log);
    for (guint i = 0; i < all->len; i++) {
        const HistoryVersion *version = all->pdata[i];

        if (version->revision == revision && history_kind(version->key) < HISTORY_APPLIED) {
            return true;
        }
    }
    return false;
}

/* quorate-apid generates missing keys within a minute, but clients trust the original ones.
 * Returns: (nullable): the version to restore */
static const HistoryVersion *
original_key(const Undo *undo)
{
    HistoryChange loss = loss_of(undo->log, undo->request->key);

    return undo->request->with_all_files && loss.after != NULL
                   && loss.after->number >= undo->first->after->number
                   && loss.after->number <= undo->last->after->number
                   && is_total_loss(undo->log, loss.after->revision)
               ? loss.before
               : NULL;
}

/* Sets `first` and `last`, unless there is nothing to undo. */
static bool
select_changes(Undo *undo, const GArray *changes, GError **error)
{
    const HistoryRequest *request = undo->request;
    uint32_t vmid = history_vmid(request->key);
    uint64_t vm_since = vmid != 0 ? history_log_vm_since(undo->log, vmid) : 0;
    bool selected = false;

    for (guint i = 0; i < changes->len; i++) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);

        undo->newest = change;
        selected = change->after->revision == request->revision || (selected && request->and_later);
        if (!selected) {
            continue;
        }
        if (change->after->revision >= vm_since) {
            undo->first = undo->first != NULL ? undo->first : change;
            undo->last = change;
        } else if (request->and_later) {
            history_plan_skip(undo->plan, request->key, "the changes of an earlier VM %u stay",
                              vmid);
        } else {
            return q_set_error(error, Q_ERROR_INVALID,
                               "a later change conflicts: ID %u was given to another VM", vmid);
        }
    }
    return true;
}

/* Losing a whole file by hand, also to `echo >`, revokes none of the secrets in it. */
static const HistoryVersion *
latest_version(const GArray *changes, HistoryKind kind)
{
    const HistoryVersion *version = NULL;

    for (guint i = changes->len; i-- > 0;) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);
        bool is_blank =
            kind >= HISTORY_APPLIED ? change->after->absent : change->after->size_bytes <= 1;

        if (!is_blank || (change->after->source == HISTORY_BY_COMMAND && kind != HISTORY_VM)) {
            return change->after;
        }
        version = change->before;
    }
    return version;
}

static bool
undo_file(const Undo *undo, HistoryKind kind, GError **error)
{
    GBytes **result = &undo->write->result;

    if (kind >= HISTORY_SECRET) {
        return undo_secret_file(undo, result, error);
    }
    return kind == HISTORY_VM ? undo_vm(undo, result, error) : undo_text(undo, result, error);
}

bool
history_plan_add(HistoryPlan *plan, const HistoryLog *log, const HistoryRequest *request,
                 GError **error)
{
    g_autoptr(GArray) changes = history_log_changes(log, request->key);
    g_autoptr(HistoryWrite) write = g_new0(HistoryWrite, 1);
    g_autoptr(GBytes) latest = NULL;
    HistoryKind kind = history_kind(request->key);
    Undo undo = { plan, log, request, .write = write };

    if (!select_changes(&undo, changes, error)) {
        return false;
    }
    if (undo.first == NULL || kind == HISTORY_IGNORED) {
        return true;
    }
    const HistoryVersion *newest = undo.newest->after;
    const HistoryVersion *original = kind == HISTORY_SECRET ? original_key(&undo) : NULL;
    const char *reason = reason_to_skip(&undo, kind);
    if (reason != NULL) {
        if (!history_version_same(undo.first->before, newest)) {
            history_plan_skip(plan, newest->path, "%s", reason);
        }
        return true;
    }
    write->key = g_strdup(request->key);
    write->path = g_strdup(newest->absent ? undo.newest->before->path : newest->path);
    write->restores = newest->size_bytes == 0 && newest->source != HISTORY_BY_COMMAND;
    if (!history_log_content(log, newest, &write->current, error)
        || !history_log_content(log, original != NULL ? original : latest_version(changes, kind),
                                &latest, error)) {
        return false;
    }
    undo.latest = latest;
    if (kind == HISTORY_APPLIED || original != NULL) {
        write->result = g_steal_pointer(&latest);
    } else if (!undo_file(&undo, kind, error)) {
        return false;
    }
    if (!history_bytes_equal(write->current, write->result)) {
        g_ptr_array_add(plan->writes, g_steal_pointer(&write));
    }
    return true;
}
