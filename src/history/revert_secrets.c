/*
 * Only a command revokes a secret. An edit by hand does not, and neither does a revert, which must
 * do nothing that another revert cannot undo. So the secrets after a revert are those from before
 * the undone changes, with every revocation and every later change applied to them again.
 */
#include "history/revert_priv.h"
#include <string.h>
#include "access/core/tfa.h"
#include "access/core/user_cfg.h"
#include "base/property_string.h"
#include "base/sorted.h"
#include "base/string_list.h"
#include "history/core/diff.h"
#include "history/core/secrets.h"

#define FACTORS_KEY "priv/tfa.cfg"
#define UNREADABLE "\n" /* the entry of a table that cannot be parsed */

bool
history_is_revert(const HistoryVersion *version)
{
    return version->source == HISTORY_BY_COMMAND
           && (strcmp(version->command, "pvecm revert") == 0
               || strcmp(version->command, "POST /cluster/revisions") == 0);
}

/* A change of unknown origin may have been a command. */
bool
undo_may_revoke(const HistoryVersion *version)
{
    return version->source != HISTORY_BY_HAND && !history_is_revert(version);
}

/* Whether @change is selected, and undoing it brings back the secrets that it has removed. */
static bool
is_undone(const Undo *undo, const HistoryChange *change)
{
    const HistoryVersion *after = change->after;
    HistoryKind kind = history_kind(after->key);
    /* The loss of a whole file is no revocation, even if its author is unknown. */
    bool is_blank = kind < HISTORY_SECRET ? after->size_bytes <= 1
                                          : after->absent && kind != HISTORY_REVOCABLE_SECRET;
    bool is_lost = is_blank && after->source != HISTORY_BY_COMMAND;

    return change <= undo->last
           && (undo->request->only_reverts ? history_is_revert(after)
                                           : is_lost || !undo_may_revoke(after));
}

/* ------------------------------------------------------------------ tables of secrets */

/* Returns: (transfer full): the name of each entry -> its text */
typedef GHashTable *(*TableFunc)(const char *key, const char *text);

static GHashTable *
table_of(const HistoryLog *log, const HistoryVersion *version, const char *key, TableFunc parse,
         GError **error)
{
    g_autoptr(GBytes) content = NULL;

    if (!history_log_content(log, version, &content, error)) {
        return NULL;
    }
    g_autofree char *text = history_text(content);
    return parse(key, text);
}

/* Returns: (transfer full): the names whose entries differ */
static GPtrArray *
differences(GHashTable *a, GHashTable *b)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) all = q_sorted_keys(a);
    guint own = all->len;

    g_ptr_array_extend_and_steal(all, q_sorted_keys(b));
    for (guint i = 0; i < all->len; i++) {
        const char *name = all->pdata[i];

        if (i < own ? g_strcmp0(g_hash_table_lookup(a, name), g_hash_table_lookup(b, name)) != 0
                    : !g_hash_table_contains(a, name)) {
            g_ptr_array_add(names, g_strdup(name));
        }
    }
    return names;
}

static bool
is_same_table(GHashTable *a, GHashTable *b)
{
    g_autoptr(GPtrArray) names = differences(a, b);

    return names->len == 0;
}

static void
copy_entry(GHashTable *to, GHashTable *from, const char *name)
{
    if (g_hash_table_contains(from, name)) {
        g_hash_table_insert(to, g_strdup(name), g_strdup(g_hash_table_lookup(from, name)));
    } else {
        g_hash_table_remove(to, name);
    }
}

/* Returns: (transfer full) (nullable): the users that a command has deleted or created meanwhile.
 * A secret of the earlier user must not return, even if an editor had already removed it. */
static GHashTable *
replaced_users(const Undo *undo, GError **error)
{
    g_autoptr(GArray) changes = history_log_changes(undo->log, "user.cfg");
    g_autoptr(GHashTable) users = q_string_table_new();

    for (guint i = 0; i < changes->len; i++) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);
        g_autoptr(GBytes) before = NULL, after = NULL;

        if (change->after->revision < undo->first->after->revision
            || change->after->source != HISTORY_BY_COMMAND || history_is_revert(change->after)) {
            continue;
        }
        if (!history_log_content(undo->log, change->before, &before, error)
            || !history_log_content(undo->log, change->after, &after, error)) {
            return NULL;
        }
        g_autofree char *old = history_text(before), *new = history_text(after);
        g_autoptr(UserCfg) a = user_cfg_parse(old), b = user_cfg_parse(new);
        g_autoptr(GPtrArray) ids = q_sorted_keys(a->users);
        g_ptr_array_extend_and_steal(ids, q_sorted_keys(b->users));
        for (guint k = 0; k < ids->len; k++) {
            if (g_hash_table_contains(a->users, ids->pdata[k])
                != g_hash_table_contains(b->users, ids->pdata[k])) {
                g_hash_table_insert(users, g_strdup(ids->pdata[k]), NULL);
            }
        }
    }
    return g_steal_pointer(&users);
}

/* Returns: (transfer full) (nullable): the user to whom the entry @name of the file @key belongs */
static char *
owner_of(const char *key, const char *name)
{
    if (strcmp(key, "user.cfg") == 0) {
        return g_str_has_prefix(name, "\ntoken:") ? access_owner(name + strlen("\ntoken:")) : NULL;
    }
    if (g_str_has_prefix(key, "priv/shadow")) {
        return g_strconcat(name, "@pve", NULL);
    }
    return q_is_word_of("priv/token.cfg " FACTORS_KEY, key) ? access_owner(name) : NULL;
}

static bool
drop_replaced_users(const Undo *undo, GHashTable *valid, GHashTable *present, GError **error)
{
    g_autoptr(GPtrArray) names = differences(valid, present);
    g_autoptr(GHashTable) users = NULL;

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *owner = owner_of(undo->request->key, names->pdata[i]);

        if (owner == NULL) {
            continue;
        }
        users = users != NULL ? users : replaced_users(undo, error);
        if (users == NULL) {
            return false;
        }
        if (g_hash_table_contains(users, owner)
            || (strcmp(undo->request->key, "user.cfg") != 0
                && history_log_lacks(undo->log, "user.cfg", undo->first->after->revision))) {
            copy_entry(valid, present, names->pdata[i]);
        }
    }
    return true;
}

/* Returns: (transfer full) (nullable): the entries that the file has after the revert */
static GHashTable *
valid_entries(const Undo *undo, TableFunc parse, GError **error)
{
    const char *key = undo->request->key;
    g_autoptr(GHashTable) valid = table_of(undo->log, undo->first->before, key, parse, error);
    g_autoptr(GHashTable) previous =
        valid != NULL ? table_of(undo->log, undo->first->before, key, parse, error) : NULL;

    for (const HistoryChange *change = undo->first; previous != NULL && change <= undo->newest;
         change++) {
        g_autoptr(GHashTable) before = previous;

        previous = table_of(undo->log, change->after, key, parse, error);
        g_autoptr(GPtrArray) names =
            previous != NULL && !is_undone(undo, change) ? differences(before, previous) : NULL;
        for (guint i = 0; names != NULL && i < names->len; i++) {
            copy_entry(valid, previous, names->pdata[i]);
        }
    }
    return previous != NULL && drop_replaced_users(undo, valid, previous, error)
               ? g_steal_pointer(&valid)
               : NULL;
}

/* ------------------------------------------------------------------ inside ordinary files */

static GHashTable *
inline_secrets(const char *key, const char *text)
{
    return history_secrets_of(history_kind(key), text);
}

char *
undo_keep_secrets(const Undo *undo, const char *text, GError **error)
{
    g_autoptr(GHashTable) valid = valid_entries(undo, inline_secrets, error);
    char *kept =
        valid != NULL ? history_keep_secrets(history_kind(undo->write->key), text, valid) : NULL;

    if (kept != NULL && strcmp(kept, text) != 0) {
        history_plan_skip(undo->plan, undo->write->path, SECRET_STAYS);
    }
    return kept;
}

/* ------------------------------------------------------------------ files with many secrets */

static GHashTable *
factor_entries(const char *text)
{
    g_autoptr(JsonObject) all = tfa_parse(text, NULL);
    JsonObject *users = all != NULL ? q_json_object(all, "users") : NULL;
    g_autoptr(GList) names = users != NULL ? json_object_get_members(users) : NULL;
    GHashTable *table = q_string_table_new();

    if (all == NULL) {
        g_hash_table_insert(table, g_strdup(UNREADABLE), g_strdup(text));
    }
    for (const GList *name = names; name != NULL; name = name->next) {
        g_hash_table_insert(table, g_strdup(name->data),
                            q_json_text(json_object_get_member(users, name->data), Q_JSON_COMPACT));
    }
    return table;
}

/* An entry is a line that begins with its name, or a section of priv/notifications.cfg. */
static GHashTable *
file_entries(const char *key, const char *text)
{
    if (strcmp(key, FACTORS_KEY) == 0) {
        return factor_entries(text);
    }
    bool has_sections = strcmp(key, "priv/notifications.cfg") == 0;
    const char *name_end = has_sections                           ? "\n"
                           : g_str_has_prefix(key, "priv/shadow") ? ":\n"
                                                                  : " \n";
    g_autoptr(GPtrArray) lines = history_lines(text);
    g_autofree char *name = g_strdup("");
    GHashTable *table = q_string_table_new();

    for (guint i = 0; i < lines->len; i++) {
        const char *line = g_strchomp(lines->pdata[i]);

        if (*line == '\0') {
            continue;
        }
        if (!has_sections || g_ascii_isalpha(*line)) {
            g_free(name);
            name = g_strndup(line, strcspn(line, name_end));
        }
        const char *earlier = g_hash_table_lookup(table, name);
        g_hash_table_insert(table, g_strdup(name),
                            g_strconcat(earlier != NULL ? earlier : "", line, "\n", NULL));
    }
    return table;
}

/* @frame: a version of the file, which has the members beside "users" */
static char *
factors_text(GHashTable *table, const char *frame)
{
    g_autoptr(JsonObject) all = tfa_parse(frame, NULL);
    g_autoptr(GPtrArray) names = q_sorted_keys(table);
    JsonObject *users = json_object_new();

    all = all != NULL ? all : json_object_new();
    json_object_set_object_member(all, "users", users);
    for (guint i = 0; i < names->len; i++) {
        json_object_set_member(users, names->pdata[i],
                               q_json_parse(g_hash_table_lookup(table, names->pdata[i]), -1, NULL));
    }
    return q_json_object_text(all, Q_JSON_COMPACT);
}

static GBytes *
table_bytes(const Undo *undo, GHashTable *table)
{
    if (g_hash_table_contains(table, UNREADABLE)) {
        return history_bytes(g_strdup(g_hash_table_lookup(table, UNREADABLE)));
    }
    if (strcmp(undo->request->key, FACTORS_KEY) == 0) {
        g_autofree char *latest = history_text(undo->latest);

        return history_bytes(factors_text(table, latest));
    }
    g_autofree const char **entries = q_sorted_values(table);
    GString *text = g_string_new(NULL);
    for (const char **entry = entries; *entry != NULL; entry++) {
        g_string_append(text, *entry);
        g_string_append(text, strstr(*entry, "\n\t") != NULL ? "\n" : "");
    }
    return g_string_free_to_bytes(text);
}

/* @stays: (out): a selected change is not undone */
static bool
undo_table(const Undo *undo, GBytes **result, bool *stays, GError **error)
{
    const char *key = undo->request->key;
    g_autoptr(GHashTable) valid = valid_entries(undo, file_entries, error);
    g_autoptr(GHashTable) before =
        valid != NULL ? table_of(undo->log, undo->first->before, key, file_entries, error) : NULL;
    g_autoptr(GHashTable) after =
        before != NULL ? table_of(undo->log, undo->last->after, key, file_entries, error) : NULL;

    if (after == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) changed = differences(before, after), kept = differences(before, valid);
    for (guint i = 0; i < kept->len; i++) {
        *stays |= g_ptr_array_find_with_equal_func(changed, kept->pdata[i], g_str_equal, NULL);
    }
    g_autofree char *text = history_text(undo->latest);
    g_autoptr(GHashTable) latest = file_entries(key, text);
    if (is_same_table(valid, latest)) {
        *result = undo->latest != NULL ? g_bytes_ref(undo->latest) : NULL;
        return true;
    }
    if (kept->len == 0) {
        return history_log_content(undo->log, undo->first->before, result, error);
    }
    *result = table_bytes(undo, valid);
    return true;
}

/* ------------------------------------------------------------------ files with one secret */

/* Whether a command has issued a node's certificate after the first undone change. */
static bool
has_newer_certificate(const Undo *undo)
{
    g_autoptr(GPtrArray) all = history_log_versions(undo->log);

    for (guint i = 0; i < all->len; i++) {
        const HistoryVersion *version = all->pdata[i];

        if (version->number > undo->first->after->number && undo_may_revoke(version)
            && g_pattern_match_simple("nodes/*/pve-ssl.pem", version->key)) {
            return true;
        }
    }
    return false;
}

/* The cluster's keys must match each other. The generated ones that a revert has replaced after a
 * total loss may be only some of them, and a CA must be the one that has signed the nodes. */
static bool
breaks_cluster_keys(const Undo *undo, const HistoryChange *change)
{
    if (history_kind(undo->request->key) != HISTORY_SECRET || change->after->size_bytes == 0) {
        return false;
    }
    return (history_is_revert(change->after) && change->before != NULL
            && strcmp(change->before->command, "quorate-apid") == 0)
           || (strstr(undo->request->key, "pve-root-ca.") != NULL && has_newer_certificate(undo));
}

static bool
undo_single(const Undo *undo, GBytes **result, bool *stays, GError **error)
{
    const HistoryVersion *valid = undo->first->before;

    for (const HistoryChange *change = undo->first; change <= undo->newest; change++) {
        /* What a revert has removed after a command may belong to another object of that name. */
        bool is_outdated = valid != undo->first->before && history_is_revert(change->after);

        if (!is_undone(undo, change) || is_outdated || breaks_cluster_keys(undo, change)) {
            valid = change->after;
        }
    }
    *stays = !history_version_same_content(valid, undo->first->before);
    return history_log_content(undo->log, valid, result, error);
}

bool
undo_secret_file(const Undo *undo, GBytes **result, GError **error)
{
    bool is_table = q_is_word_of("priv/shadow.cfg priv/shadow-changed.cfg priv/token.cfg "
                                 "priv/notifications.cfg " FACTORS_KEY,
                                 undo->request->key);
    bool stays = false;

    if (!(is_table ? undo_table : undo_single)(undo, result, &stays, error)) {
        return false;
    }
    if (*result == NULL && undo->write->current != NULL) {
        *result = g_bytes_ref(undo->write->current);
        stays = true;
    }
    if (stays && !undo->request->only_reverts) {
        history_plan_skip(undo->plan, undo->write->path, "%s",
                          history_version_exists(undo->first->before)
                              ? SECRET_STAYS
                              : "a file of passwords or keys is not removed");
    }
    return true;
}
