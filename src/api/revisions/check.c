/* The checks of the API that concern the configuration as a whole. */
#include "api/revisions/revisions_priv.h"
#include <string.h>
#include "api/firewall/firewall_priv.h"
#include "api/replication/removal.h"
#include "api/storage/reserved.h"
#include "cfs/client/cluster_version.h"
#include "firewall/budget.h"
#include "guest/core/references.h"
#include "guest/config/file.h"
#include "ha/core/rules/rules.h"
#include "history/core/secrets.h"
#include "netd/firewall_revert.h"
#include "storage/core/storage_cfg.h"
#include "validate/new_options.h"
#include "validate/validate.h"

/* ------------------------------------------------------------------ syntax and references */

/* A lost file returns as it was, even if it had a mistake. */
static bool
report_problem(Revert *revert, const char *path, const ConfigProblem *problem, GError **error)
{
    g_autofree char *key = history_key(path);
    g_autofree char *text = history_mask(history_kind(key), problem->text);
    const HistoryWrite *write = history_plan_find(revert->plan, key);

    if (write != NULL && write->restores) {
        g_ptr_array_add(revert->warnings, g_strdup_printf("%s:%d: %s", path, problem->line, text));
        return true;
    }
    /* The text may quote a malformed line, in which a secret cannot be recognized. */
    if (!api_is_root(revert->call)
        && (problem->kind != CONFIG_DANGLING || !revisions_may_read(revert->call, key))) {
        return q_set_error(error, Q_ERROR_INVALID, "the revert would make %s invalid",
                           write != NULL ? path : "another file");
    }
    return q_set_error(error, Q_ERROR_INVALID, "the revert would break %s:%d: %s", path,
                       problem->line, text);
}

static gboolean
is_same_problem(gconstpointer a, gconstpointer b)
{
    return strcmp(((const ConfigProblem *)a)->text, ((const ConfigProblem *)b)->text) == 0;
}

static uint64_t
identity_of(const char *text)
{
    g_autoptr(GBytes) content = g_bytes_new_static(text, strlen(text));

    return history_vm_identity(content);
}

/* A VM whose file was renamed lives on at @path, with the disks of its old ID. No run record keeps
 * two IDs from writing to them at once. */
static bool
check_not_renamed(const Revert *revert, const char *path, const char *text, GError **error)
{
    g_autoptr(GPtrArray) references = guest_references(text, NULL);
    uint64_t identity = identity_of(text);

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];

        if (write->current != NULL || history_kind(write->key) != HISTORY_VM
            || history_vm_identity(write->result) != identity
            || revert_run_of(revert, write->key) != NULL) {
            continue;
        }
        g_autofree char *restored = history_text(write->result);
        for (guint k = 0; k < references->len; k++) {
            const VolumeReference *disk = references->pdata[k];

            if (disk->use == VOLUME_USE_DISK && !disk->shared
                && strstr(restored, disk->volume) != NULL) {
                return q_set_error(
                    error, Q_ERROR_INVALID,
                    "cannot revert %s: the same VM is now %s, and both would use '%s'", write->path,
                    path, disk->volume);
            }
        }
    }
    return true;
}

static bool
check_no_new_problem(Revert *revert, GError **error)
{
    g_autoptr(ConfigTree) before = config_tree_read(revert->cfs, error);
    g_autoptr(ConfigTree) after = before != NULL ? config_tree_read(revert->cfs, error) : NULL;

    if (after == NULL) {
        return false;
    }
    for (guint i = 0; i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];
        g_autofree char *text = write->result != NULL ? history_text(write->result) : NULL;

        config_tree_set(after, write->path, text);
    }
    g_autoptr(GPtrArray) paths = config_tree_paths(after);
    for (guint i = 0; i < paths->len; i++) {
        g_autoptr(GPtrArray) problems = config_validate(after, paths->pdata[i]);
        g_autoptr(GPtrArray) known =
            problems->len > 0 ? config_validate(before, paths->pdata[i]) : NULL;

        if (strstr(paths->pdata[i], "/qemu-server/") != NULL
            && config_tree_get(before, paths->pdata[i]) != NULL
            && !check_not_renamed(revert, paths->pdata[i], config_tree_get(after, paths->pdata[i]),
                                  error)) {
            return false;
        }
        for (guint k = 0; k < problems->len; k++) {
            const ConfigProblem *problem = problems->pdata[k];

            if (problem->kind != CONFIG_UNKNOWN
                && !g_ptr_array_find_with_equal_func(known, problem, is_same_problem, NULL)
                && !report_problem(revert, paths->pdata[i], problem, error)) {
                return false;
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the cluster version */

static gboolean
is_same_option(gconstpointer a, gconstpointer b)
{
    return strcmp(((const NewOption *)a)->what, ((const NewOption *)b)->what) == 0;
}

static bool
check_new_options(const Revert *revert, GError **error)
{
    for (const char *const *path = new_options_files; *path != NULL; path++) {
        const HistoryWrite *write = history_plan_find(revert->plan, *path);

        if (write == NULL || write->restores) {
            continue;
        }
        g_autofree char *old = history_text(write->current), *new = history_text(write->result);
        g_autoptr(GPtrArray) present = new_options_find(*path, old);
        g_autoptr(GPtrArray) options = new_options_find(*path, new);
        for (guint i = 0; i < options->len; i++) {
            const NewOption *option = options->pdata[i];

            if (!g_ptr_array_find_with_equal_func(present, option, is_same_option, NULL)
                && !cluster_version_require(revert->cfs, option->since, option->what, error)) {
                return q_prefix_error(error, "cannot revert: ");
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ HA rules */

static GPtrArray *
rule_problems(const Revert *revert, GBytes *content)
{
    g_autofree char *text = history_text(content);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GList) members = json_object_get_members(revert->members);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new();

    for (const GList *member = members; member != nullptr; member = member->next) {
        g_ptr_array_add(nodes, member->data);
    }
    return ha_rules_check(rules, nodes);
}

static gboolean
is_same_rule(gconstpointer a, gconstpointer b)
{
    return strcmp(((const HaRuleProblem *)a)->id, ((const HaRuleProblem *)b)->id) == 0;
}

static bool
check_rules(const Revert *revert, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "ha/rules.cfg");

    if (write == NULL || write->restores) {
        return true;
    }
    g_autoptr(GPtrArray) known = rule_problems(revert, write->current);
    g_autoptr(GPtrArray) problems = rule_problems(revert, write->result);
    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];

        if (!g_ptr_array_find_with_equal_func(known, problem, is_same_rule, NULL)) {
            return q_set_error(error, Q_ERROR_INVALID, "cannot revert %s: rule '%s': %s",
                               write->path, problem->id, problem->text);
        }
    }
    return true;
}

static bool
is_to_run(const QSection *resource)
{
    return resource != NULL
           && q_is_word_of("started enabled", q_section_get(resource, "state", "started"));
}

static bool
check_ha_starts(const Revert *revert, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "ha/resources.cfg");

    if (write == NULL || write->restores) {
        return true;
    }
    g_autofree char *old_text = history_text(write->current), *text = history_text(write->result);
    g_autoptr(QSectionConfig) before = q_section_config_parse(old_text);
    g_autoptr(QSectionConfig) after = q_section_config_parse(text);
    const GPtrArray *resources = q_section_config_sections(after);
    for (guint i = 0; i < resources->len; i++) {
        const char *id = q_section_id(resources->pdata[i]);

        if (is_to_run(resources->pdata[i]) && !is_to_run(q_section_config_find(before, id))
            && !guest_ha_check_start(revert->cfs, (uint32_t)g_ascii_strtoull(id, NULL, 10),
                                     error)) {
            return q_prefix_error(error, "cannot revert %s: ", write->path);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ firewall */

static void
set_firewall_text(FwInputs *inputs, const HistoryWrite *write)
{
    g_autofree char *text = write->result != NULL ? history_text(write->result) : NULL;

    fw_inputs_set_text(inputs, write->path, text);
    fw_inputs_set_held(inputs, write->path, NULL);
    fw_inputs_set_good(inputs, write->path, NULL);
}

static bool
check_budget(const Revert *revert, const HistoryWrite *write, GError **error)
{
    FirewallArgs args = { .vmid = history_vmid(write->key) };
    g_autoptr(FirewallFile) file = firewall_open(revert->call, &args, error);

    if (file == NULL) {
        return false;
    }
    set_firewall_text(file->inputs, write);
    const FwFile *parsed = fw_source_text(fw_inputs_source(file->inputs, write->path));
    FwScope after = fw_scope(file->inputs, parsed, args.vmid != 0 ? file->cluster : parsed);
    return fw_budget_check_file(file->inputs, file->cfs, write->path, &file->scope, &after, error);
}

/* An unconfirmed change is rolled back to the text before it, which would undo the revert too. */
static bool
check_no_timer(const Revert *revert, GError **error)
{
    g_autoptr(GPtrArray) timers = netd_reverts_read(revert->cfs, error);

    for (guint i = 0; timers != NULL && i < timers->len; i++) {
        const NetdRevert *timer = timers->pdata[i];

        if (timer->node == NULL && history_plan_find(revert->plan, timer->path) != NULL) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "cannot revert %s: it has an unconfirmed change, whose rollback "
                               "would undo the revert; wait for it, or run 'pve-firewall confirm'",
                               timer->path);
        }
    }
    return timers != NULL;
}

static bool
check_firewall(const Revert *revert, GError **error)
{
    g_autoptr(GPtrArray) of_hosts = g_ptr_array_new();

    for (guint i = 0; i < revert->plan->writes->len; i++) {
        HistoryWrite *write = revert->plan->writes->pdata[i];
        FwFileKind kind;

        if (!fw_path_parse(write->path, &kind, NULL)) {
            continue;
        }
        g_autofree char *vm_key = history_vm_key(history_vmid(write->key));
        const HistoryWrite *vm = history_plan_find(revert->plan, vm_key);
        bool has_budget = kind == FW_FILE_CLUSTER
                          || (kind == FW_FILE_GUEST && (vm == NULL || vm->current != NULL));
        if (has_budget && write->result != NULL && !write->restores
            && !check_budget(revert, write, error)) {
            return false;
        }
        if (kind == FW_FILE_CLUSTER || kind == FW_FILE_HOST) {
            g_ptr_array_add(of_hosts, write);
        }
    }
    if (of_hosts->len == 0 || revert->args->confirm) {
        return true;
    }
    FirewallArgs args = { 0 };
    g_autoptr(FirewallFile) file = firewall_open(revert->call, &args, error);
    g_autoptr(FirewallLockout) lockout = file != NULL ? firewall_lockout_new(file, error) : NULL;
    for (guint i = 0; lockout != NULL && i < of_hosts->len; i++) {
        set_firewall_text(file->inputs, of_hosts->pdata[i]);
    }
    return lockout != NULL && firewall_lockout_check(lockout, error);
}

/* ------------------------------------------------------------------ storages and SDN */

static bool
has_storage(const StorageConfig *config, const char *node, const char *volid)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *section = storage_config_find(config, id, NULL);

    return section != NULL && storage_section_is_on(section, node);
}

static bool
loses_storage(const char *node, const char *volid, gconstpointer data)
{
    const StorageConfig *const *configs = data;

    return has_storage(configs[0], node, volid) && !has_storage(configs[1], node, volid);
}

static bool
check_copies(const Revert *revert, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "storage.cfg");

    if (write == NULL) {
        return true;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    g_autoptr(StorageConfig) before = storage_config_parse(old), after = storage_config_parse(new);
    const StorageConfig *configs[] = { before, after };
    Removal removal = { "revert storage.cfg", .takes = loses_storage, .data = configs };
    return api_storage_check_reserved(revert->call, old, new, error)
           && (write->restores || api_check_removal(revert->call, &removal, error));
}

static bool
check_mappings(const Revert *revert, GError **error)
{
    const HistoryWrite *write = history_plan_find(revert->plan, "mapping/directory.cfg");

    if (write == NULL) {
        return true;
    }
    g_autofree char *old = history_text(write->current), *new = history_text(write->result);
    return api_mapping_check_reserved(revert->call, old, new, error);
}

static bool
check_sdn_lock(const Revert *revert, GError **error)
{
    g_autofree char *lock = cfs_read(revert->cfs, "sdn/.lock", NULL, NULL, NULL);

    for (guint i = 0; lock != NULL && *lock != '\0' && i < revert->plan->writes->len; i++) {
        const HistoryWrite *write = revert->plan->writes->pdata[i];

        if (g_pattern_match_simple("sdn/*.cfg", write->path)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "cannot revert %s: the SDN configuration is locked", write->path);
        }
    }
    return true;
}

bool
revert_check_files(Revert *revert, GError **error)
{
    return check_no_new_problem(revert, error) && check_new_options(revert, error)
           && check_rules(revert, error) && check_ha_starts(revert, error)
           && check_sdn_lock(revert, error) && check_copies(revert, error)
           && check_mappings(revert, error) && check_no_timer(revert, error)
           && check_firewall(revert, error);
}
