/* The steps of a revert: plan, check, commit, and what the API does after such changes. */
#include "api/revisions/revisions_priv.h"
#include <inttypes.h>
#include <string.h>
#include "api/access/access_priv.h"
#include "api/firewall/firewall_priv.h"
#include "api/preflight/preflight.h"
#include "base/sorted.h"
#include "guest/core/cloudinit.h"
#include "guest/volume/attach.h"
#include "history/core/secrets.h"

const CfsRun *
revert_run_of(const Revert *revert, const char *key)
{
    return history_kind(key) == HISTORY_VM
               ? g_hash_table_lookup(revert->runs, GUINT_TO_POINTER(history_vmid(key)))
               : NULL;
}

char *
revert_text_after(const Revert *revert, const char *path)
{
    const HistoryWrite *write = history_plan_find(revert->plan, path);

    return write != NULL ? history_text(write->result)
                         : cfs_read(revert->cfs, path, NULL, NULL, NULL);
}

/* A part of a change must not be undone unasked, such as the removal of a storage without that of
 * the permissions which hid it. Secrets follow their objects. */
static bool
check_whole_change(const Revert *revert, const Selection *selection, GError **error)
{
    const RevisionArgs *args = revert->args;
    g_autoptr(GPtrArray) keys = q_sorted_keys(selection->log->files);
    g_autoptr(GHashTable) revisions = g_hash_table_new(g_int64_hash, g_int64_equal);

    if (api_is_root(revert->call) || args->path != NULL || args->vmid != 0) {
        return true;
    }
    for (guint i = 0; i < selection->changes->len; i++) {
        g_hash_table_add(revisions,
                         &g_array_index(selection->changes, HistoryChange, i).after->revision);
    }
    for (guint i = 0; i < keys->len; i++) {
        g_autoptr(GArray) changes = history_log_changes(selection->log, keys->pdata[i]);

        for (guint k = 0; k < changes->len; k++) {
            const HistoryVersion *version = g_array_index(changes, HistoryChange, k).after;

            if (g_hash_table_contains(revisions, &version->revision)
                && history_kind(version->key) < HISTORY_MEMBERSHIP
                && !revisions_may_read(revert->call, version->key)) {
                return q_set_error(error, Q_ERROR_DENIED,
                                   "revision %" PRIu64 " has also changed files that you may not "
                                   "read; ask root@pam, or name the path to revert",
                                   version->revision);
            }
        }
    }
    return true;
}

static bool
make_plan(Revert *revert, const Selection *selection, GError **error)
{
    const char *previous = "";

    for (guint i = 0; i < selection->expired->len; i++) {
        history_plan_skip(revert->plan, selection->expired->pdata[i],
                          "a change has expired, or is older than the history");
    }
    for (guint i = 0; i < selection->changes->len; i++) {
        const HistoryVersion *version = g_array_index(selection->changes, HistoryChange, i).after;
        const char *path = history_log_at(selection->log, version->key, UINT64_MAX)->path;
        g_autofree char *node = history_node_of(path);
        HistoryRequest request = { version->key,
                                   version->revision,
                                   .and_later = revert->args->since != NULL,
                                   .vm_is_running = revert_run_of(revert, version->key) != NULL,
                                   .with_all_files = revert->args->path == NULL,
                                   .may_edit_by_hand = api_is_root(revert->call) };

        if (strcmp(version->key, previous) == 0) {
            continue;
        }
        previous = version->key;
        if (node != NULL && !json_object_has_member(revert->members, node)) {
            history_plan_skip(revert->plan, path, "node '%s' is not a member of the cluster", node);
        } else if (!history_plan_add(revert->plan, selection->log, &request, error)) {
            return q_prefix_error(error, "cannot revert %s: ", path);
        }
    }
    if (!revert_add_vnet_rules(revert, selection, error)) {
        return false;
    }
    for (guint i = 0; i < revert->plan->writes->len; i++) {
        if (!revisions_check_write(revert->call, revert->plan->writes->pdata[i], error)) {
            return false;
        }
    }
    if (!revert_check_lasting(revert, selection, error)
        || !revert_add_secrets(revert, selection, error)) {
        return false;
    }
    revert_add_companions(revert, selection);
    return true;
}

/* Otherwise a later user or token of the same name would get the old secrets. */
static void
forget_removed_users(ApiCall *call, const HistoryWrite *write)
{
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(UserCfg) before = user_cfg_parse(old), after = user_cfg_parse(new);
    g_autoptr(GPtrArray) users = q_sorted_keys(before->users),
                         tokens = q_sorted_keys(before->tokens);

    for (guint i = 0; i < users->len; i++) {
        if (!g_hash_table_contains(after->users, users->pdata[i])) {
            access_forget_user(call, before, users->pdata[i]);
        }
    }
    for (guint i = 0; i < tokens->len; i++) {
        if (!g_hash_table_contains(after->tokens, tokens->pdata[i])) {
            access_forget_secrets(call, (char *[]){ tokens->pdata[i], NULL });
        }
    }
}

static void
warn_of_difference(Revert *revert, const UserCfg *with, const UserCfg *without, const char *text)
{
    g_autoptr(GPtrArray) users = q_sorted_keys(with->users);

    for (guint i = 0; i < users->len; i++) {
        if (!g_hash_table_contains(without->users, users->pdata[i])) {
            g_ptr_array_add(revert->warnings,
                            g_strdup_printf("user '%s' %s", (char *)users->pdata[i], text));
        }
    }
}

/* The password of a user of PAM or LDAP outlives the user's second factors. */
static void
warn_of_users(Revert *revert)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "user.cfg");

    if (write == NULL || write->restores) {
        return;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(UserCfg) before = user_cfg_parse(old), after = user_cfg_parse(new);
    warn_of_difference(revert, before, after,
                       "is removed with its password, tokens and second factors; undoing this "
                       "revert brings them back");
    warn_of_difference(revert, after, before,
                       "returns, but without second factors if a command had deleted it");
}

/* The API hot-plugs only what a request names, so this one repeats the changes that the revert has
 * made pending. `lock` is never pending: it keeps the request from being empty. */
static JsonObject *
hotplug_request(const HistoryWrite *write, const char *text, const GuestConfig *config)
{
    g_autofree char *old = history_text(write->current), *digest = guest_config_digest(text);
    g_autoptr(GuestConfig) before = guest_config_parse(old);
    g_autoptr(GPtrArray) keys = guest_section_keys(guest_config_pending(config));
    g_autoptr(GPtrArray) deletions = q_sorted_keys(guest_deletions(config));
    g_autoptr(GString) deleted = g_string_new(NULL);
    JsonObject *request = q_json_with_string("revert", "lock");

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i], *value = guest_get(guest_config_pending(config), key);

        if (g_strcmp0(value, guest_get(guest_config_pending(before), key)) != 0
            && !q_is_word_of("cipassword sshkeys", key)) {
            json_object_set_string_member(request, key, value);
        }
    }
    for (guint i = 0; i < deletions->len; i++) {
        if (!g_hash_table_contains(guest_deletions(before), deletions->pdata[i])) {
            g_string_append_printf(deleted, ",%s", (char *)deletions->pdata[i]);
        }
    }
    q_json_set_optional(request, "delete", deleted->len > 0 ? deleted->str + 1 : NULL);
    json_object_set_string_member(request, "digest", digest);
    return request;
}

/* The request also makes the VM's node renew the cloud-init image. */
static void
apply_to_running_vm(Revert *revert, const HistoryWrite *write, const CfsRun *run)
{
    g_autofree char *text = history_text(write->result);
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/config", run->node, run->vmid);
    g_autoptr(JsonObject) parameters = hotplug_request(write, text, config);
    g_autoptr(GError) error = NULL;

    if (strstr(text, "\n[PENDING]") == NULL && !guest_cloudinit_is_due(config)) {
        return;
    }
    g_autoptr(JsonNode) done =
        api_as_node(revert->call, run->node, API_PUT, path, parameters, &error);
    g_autofree char *now = cfs_read(revert->cfs, write->path, NULL, NULL, NULL);
    if (done == NULL || (now != NULL && strstr(now, "\n[PENDING]") != NULL)) {
        g_ptr_array_add(
            revert->warnings,
            g_strdup_printf("VM %u has changes that are pending until its next start%s%s",
                            run->vmid, error != NULL ? ": " : "",
                            error != NULL ? error->message : ""));
    }
}

static void
follow_up(Revert *revert)
{
    g_ptr_array_set_size(revert->attached, 0);
    revert_drop_storage_rights(revert);
    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];
        const CfsRun *run = revert_run_of(revert, write->key);

        if (history_kind(write->key) == HISTORY_USERS) {
            forget_removed_users(revert->call, write);
        } else if (run != NULL && !write->restores) {
            apply_to_running_vm(revert, write, run);
        }
    }
}

/* Call it before the commit. @result: of the revert, which gets the report of a dry run */
static void
run_preflight(const Revert *revert, JsonObject *result)
{
    g_autoptr(JsonObject) files = json_object_new();
    PreflightRequest request = { PREFLIGHT_CHANGE, .files = files };

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];
        g_autofree char *text = history_text(write->result);

        if (!g_str_has_prefix(write->path, "priv/")) {
            json_object_set_string_member(files, write->path, text);
        }
    }
    if (revert->args->dry_run) {
        api_preflight_dry_run(revert->call, &request, result);
    } else {
        api_preflight(revert->call, &request);
    }
}

static JsonNode *
describe(const Revert *revert, JsonObject *result)
{
    JsonArray *files = json_array_new();
    g_autoptr(GString) diff = g_string_new(NULL);

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];
        g_autofree char *text = history_show((HistorySide){ write->path, write->current },
                                             (HistorySide){ write->path, write->result });

        json_array_add_string_element(files, write->path);
        g_string_append(diff, text);
    }
    json_object_set_array_member(result, "files", files);
    json_object_set_string_member(result, "diff", diff->str);
    json_object_set_array_member(result, "skipped", q_json_strings(revert->plan->skipped));
    json_object_set_array_member(result, "warnings", q_json_strings(revert->warnings));
    return q_json_node_object(json_object_ref(result));
}

JsonNode *
revert_run(ApiCall *call, const void *data, GError **error)
{
    const RevisionArgs *args = data;

    if ((args->revision != 0) == (args->since != NULL)) {
        api_blame(error, "revision", "give either a revision or 'since'");
        return NULL;
    }
    g_autoptr(Selection) selection = selection_read(call, args, error);
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GPtrArray) records = selection != NULL ? cfs_runs(cfs, 0, error) : NULL;
    g_autoptr(JsonObject) members = records != NULL ? firewall_nodes(cfs, error) : NULL;
    if (members == NULL) {
        return NULL;
    }
    if (selection->problem != NULL) {
        q_set_error(error, Q_ERROR_BUSY,
                    "cannot revert with an incomplete history (%s); use another node",
                    selection->problem);
        return NULL;
    }
    g_autoptr(HistoryPlan) plan = history_plan_new();
    g_autoptr(GHashTable) runs = g_hash_table_new(NULL, NULL);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) attached =
        g_ptr_array_new_with_free_func((GDestroyNotify)guest_attach_end);
    Revert revert = { call, args, cfs, plan, runs, members, warnings, attached };
    for (guint i = 0; i < records->len; i++) {
        g_hash_table_insert(runs, GUINT_TO_POINTER(((CfsRun *)records->pdata[i])->vmid),
                            records->pdata[i]);
    }
    if (!make_plan(&revert, selection, error)
        || (plan->writes->len > 0
            && !(revert_check_vms(&revert, error) && revert_check_files(&revert, error)
                 && check_whole_change(&revert, selection, error)))) {
        return NULL;
    }
    g_autoptr(JsonObject) result = q_json_with_int("dry-run", args->dry_run);
    if (plan->writes->len > 0) {
        run_preflight(&revert, result);
        if (!revert_commit(&revert, error)) {
            return NULL;
        }
    }
    warn_of_users(&revert);
    if (!args->dry_run) {
        follow_up(&revert);
    }
    return describe(&revert, result);
}
