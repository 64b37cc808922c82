/* The API keeps files in priv/ for storages and realms, permissions for storages, and firewall
 * rules for vnets. A revert updates them as the API does. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "access/realms.h"
#include "api/storage/storage_priv.h"
#include "base/section_config.h"
#include "base/sorted.h"
#include "firewall/core/inputs.h"
#include "storage/core/secret.h"
#include "storage/core/type.h"

#define VNETS_FILE "sdn/vnets.cfg"

enum { COMMIT_TRIES = 5 };

/* @text: NULL removes the file. Returns: false if the file does not exist, or is being restored */
static bool
plan_write(Revert *revert, const char *path, const char *text)
{
    HistoryPlan *plan = revert->plan;
    size_t length = 0;
    g_autofree char *present = cfs_read(revert->cfs, path, NULL, &length, NULL);
    g_autofree char *prefix = g_strconcat(path, ": ", NULL);

    if (present == NULL || history_plan_find(plan, path) != NULL) {
        return false;
    }
    HistoryWrite write = { g_strdup(path), g_strdup(path), g_bytes_new(present, length),
                           text != NULL ? history_bytes(g_strdup(text)) : NULL };
    g_ptr_array_add(plan->writes, g_memdup2(&write, sizeof write));
    for (guint i = plan->skipped->len; i-- > 0;) {
        if (g_str_has_prefix(plan->skipped->pdata[i], prefix)) {
            g_ptr_array_remove_index(plan->skipped, i);
        }
    }
    return true;
}

/* Otherwise a later storage or realm of that name would send the secret to its own server. */
static void
remove_secret(Revert *revert, const char *path)
{
    if (plan_write(revert, path, NULL)) {
        g_ptr_array_add(revert->warnings,
                        g_strdup_printf("%s is removed; undoing this revert brings it back", path));
    }
}

/* librbd reads the monitors from this file, not from storage.cfg. */
static void
update_ceph_conf(Revert *revert, const char *id, const char *monitors)
{
    g_autofree char *path = storage_ceph_conf_path(id);
    g_autofree char *present = cfs_read(revert->cfs, path, NULL, NULL, NULL);

    if (present != NULL && storage_ceph_conf_is_ours(present)) {
        g_autofree char *text =
            storage_ceph_conf_text(id, monitors, strstr(present, "\nkeyring") != NULL);

        plan_write(revert, path, text);
    }
}

static void
follow_storage(Revert *revert, const QSection *before, const QSection *after)
{
    const char *monitors = after != NULL ? q_section_get(after, "monhost", NULL) : NULL;
    g_auto(GStrv) paths = storage_secret_paths(q_section_id(before));

    for (char **path = paths; after == NULL && *path != NULL; path++) {
        remove_secret(revert, *path);
    }
    if (monitors != NULL && strcmp(monitors, q_section_get(before, "monhost", "")) != 0) {
        update_ceph_conf(revert, q_section_id(before), monitors);
    }
}

static void
follow_realm(Revert *revert, const QSection *before, const QSection *after)
{
    g_autofree char *password = realms_password_file(q_section_id(before));
    g_autofree char *key = realms_client_key_file(q_section_id(before));

    if (after == NULL) {
        remove_secret(revert, password);
        remove_secret(revert, key);
    }
}

static bool
has_same_server(const QSection *a, const QSection *b)
{
    const char *keys[] = { "server1", "server2", "issuer-url", storage_type_of(a)->server_key,
                           NULL };

    for (const char **key = keys; *key != NULL; key++) {
        if (strcmp(q_section_get(a, *key, ""), q_section_get(b, *key, "")) != 0) {
            return false;
        }
    }
    return strcmp(q_section_type(a), q_section_type(b)) == 0;
}

/* Whether a command has removed section @id, and so its secrets, in or after the selected changes.
 */
static bool
was_removed(const Selection *selection, const char *key, const char *id)
{
    g_autoptr(GArray) changes = history_log_changes(selection->log, key);
    uint64_t first = selection_first(selection, key);
    bool was_present = true;

    for (guint i = 0; i < changes->len; i++) {
        const HistoryVersion *version = g_array_index(changes, HistoryChange, i).after;
        g_autoptr(GBytes) content = NULL;

        if (version->revision < first
            || !history_log_content(selection->log, version, &content, NULL)) {
            continue;
        }
        g_autofree char *text = history_text(content);
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);
        bool is_present = q_section_config_find(config, id) != NULL;
        if (was_present && !is_present && version->source == HISTORY_BY_COMMAND) {
            return true;
        }
        was_present = is_present;
    }
    return false;
}

/* @selection: (nullable): with it, a section also counts as removed if an earlier one of its name
 *   returns with another server
 * @follow: gets NULL as @after for a section that is removed */
static void
follow_sections(Revert *revert, const Selection *selection, const char *key,
                void (*follow)(Revert *revert, const QSection *before, const QSection *after))
{
    const HistoryWrite *write = history_plan_find(revert->plan, key);

    if (write == NULL) {
        return;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(QSectionConfig) before = q_section_config_parse(old);
    g_autoptr(QSectionConfig) after = q_section_config_parse(new);
    const GPtrArray *sections = q_section_config_sections(before);
    for (guint i = 0; i < sections->len; i++) {
        const QSection *present = sections->pdata[i];
        const QSection *result = q_section_config_find(after, q_section_id(present));
        bool is_replaced = selection != NULL && result != NULL && !has_same_server(present, result)
                           && was_removed(selection, key, q_section_id(present));

        follow(revert, present, is_replaced ? NULL : result);
    }
}

void
revert_add_companions(Revert *revert, const Selection *selection)
{
    follow_sections(revert, selection, "storage.cfg", follow_storage);
    follow_sections(revert, selection, REALMS_FILE, follow_realm);
}

/* Returns: (nullable): the file with the objects whose secrets are in the file @key */
static const char *
owner_file(const char *key)
{
    if (q_matches("priv/(shadow|shadow-changed|token|tfa)\\.cfg", key)) {
        return "user.cfg";
    }
    if (q_matches("priv/(storage|ceph)/.*", key)) {
        return "storage.cfg";
    }
    return g_str_has_prefix(key, "priv/realm/") ? REALMS_FILE : NULL;
}

static bool
add_secret(Revert *revert, const Selection *selection, const char *key, uint64_t first,
           GError **error)
{
    g_autoptr(GArray) changes = history_log_changes(selection->log, key);
    HistoryRequest request = { key, .and_later = revert->args->since != NULL,
                               .only_reverts = true };

    for (guint i = 0; i < changes->len && request.revision == 0; i++) {
        uint64_t revision = g_array_index(changes, HistoryChange, i).after->revision;

        if (revision == first || (request.and_later && revision > first)) {
            request.revision = revision;
        }
    }
    return request.revision == 0 || history_plan_add(revert->plan, selection->log, &request, error);
}

bool
revert_add_secrets(Revert *revert, const Selection *selection, GError **error)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(selection->log->files);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        const char *owner = history_kind(key) >= HISTORY_SECRET ? owner_file(key) : NULL;

        if (owner != NULL && history_plan_find(revert->plan, owner) != NULL
            && selection_first(selection, key) == UINT64_MAX
            && !add_secret(revert, selection, key, selection_first(selection, owner), error)) {
            return false;
        }
    }
    return true;
}

/* Returns: the revision that removed the file @key as it was before @since; 0: none */
static uint64_t
removal_since(const HistoryLog *log, const char *key, uint64_t since)
{
    g_autoptr(GArray) changes = history_log_changes(log, key);

    if (!history_version_exists(history_log_at(log, key, since - 1))) {
        return 0;
    }
    for (guint i = 0; i < changes->len; i++) {
        const HistoryVersion *version = g_array_index(changes, HistoryChange, i).after;

        if (version->revision >= since && version->absent) {
            return version->revision;
        }
    }
    return 0;
}

bool
revert_add_vnet_rules(Revert *revert, const Selection *selection, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, VNETS_FILE);

    if (write == NULL) {
        return true;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(QSectionConfig) before = q_section_config_parse(old);
    g_autoptr(QSectionConfig) after = q_section_config_parse(new);
    const GPtrArray *vnets = q_section_config_sections(after);
    for (guint i = 0; i < vnets->len; i++) {
        const char *vnet = q_section_id(vnets->pdata[i]);
        g_autofree char *key = fw_vnet_path(vnet);
        HistoryRequest request = { key, removal_since(selection->log, key,
                                                      selection_first(selection, VNETS_FILE)) };

        if (request.revision != 0 && q_section_config_find(before, vnet) == NULL
            && history_plan_find(revert->plan, key) == NULL
            && !history_version_exists(history_log_at(selection->log, key, UINT64_MAX))
            && !history_plan_add(revert->plan, selection->log, &request, error)) {
            return q_prefix_error(error, "cannot restore the firewall rules of vnet '%s': ", vnet);
        }
    }
    return true;
}

static void
drop_rights(Revert *revert, const QSection *before, const QSection *after)
{
    g_autoptr(GError) error = NULL;

    if (after != NULL) {
        return;
    }
    for (int i = 0; i < COMMIT_TRIES; i++) {
        CfsTxn *txn = cfs_txn_new();

        g_clear_error(&error);
        storage_drop_rights(revert->cfs, txn, q_section_id(before));
        if (cfs_txn_commit(revert->cfs, txn, NULL, &error)) {
            return;
        }
        if (!g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)) {
            break;
        }
    }
    g_ptr_array_add(revert->warnings,
                    g_strdup_printf("cannot remove the permissions on storage '%s': %s",
                                    q_section_id(before), error->message));
}

void
revert_drop_storage_rights(Revert *revert)
{
    follow_sections(revert, NULL, "storage.cfg", drop_rights);
}
