#include "ops/setup/command.h"
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "cluster/cluster_paths.h"
#include "ha/world/mirror.h"
#include "netdev/interfaces_file.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/tree.h"
#include "ops/setup/setup_priv.h"
#include "sys/file.h"
#include "sys/wait.h"

#define LOCK_FILE Q_RUN_DIR "/setup.lock"

enum {
    FURTHER_NODES = 2,
    TOKEN_HOURS = 4,
    LEFTOVER_WAIT_S = 180,
    WATCHDOG_WAIT_S = 15,
    STATISTICS_WAIT_S = 15,
    POLL_MS = 1000
};

static void
setup_clear(Setup *setup)
{
    join_token_clear(&setup->token);
    setup_plan_free(setup->plan);
    setup_zfs_packages_clear(&setup->zfs);
    g_clear_pointer(&setup->watchdogs, g_array_unref);
    g_ptr_array_unref(setup->strings);
    g_clear_pointer(&setup->network, json_object_unref);
    g_free(setup->storage_cfg);
    g_strfreev(setup->answered_disks);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Setup, setup_clear)

static bool
is_interactive(const Setup *setup)
{
    return !setup->options.yes && !setup->options.dry_run && isatty(STDIN_FILENO);
}

/* ------------------------------------------------------------------ before the plan */

/* The tasks of a killed run outlive it, and quorate-netd rolls its network change back. */
static bool
wait_for_leftovers(GError **error)
{
    static const char *const locks[] = { PVECM_LOCK_FILE, Q_RUN_DIR "/disks.lock" };

    for (size_t i = 0; i < G_N_ELEMENTS(locks); i++) {
        g_autoptr(QFileLock) lock = q_file_lock(locks[i], LEFTOVER_WAIT_S * 1000, error);

        if (lock == NULL) {
            return q_prefix_error(error, "a cluster or disk task is still running: ");
        }
    }
    QWait wait = q_wait_begin(LEFTOVER_WAIT_S * 1000, POLL_MS);
    while (setup_exists(INTERFACES_RECORD)) {
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "a network change is not complete; check that quorate-netd runs");
        }
    }
    return true;
}

/* Completes an interrupted join if the node has its vote, and else undoes it. */
static bool
resolve_join(Setup *setup, GError **error)
{
    g_auto(JoinState) state = { 0 };

    if (!join_state_load(&state, error)) {
        return false;
    }
    if (state.step == JOIN_NONE) {
        return true;
    }
    if (setup->options.dry_run || (!setup->options.yes && !is_interactive(setup))) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "a join to '%s' was interrupted; run 'pvecm add --abort' first",
                           state.host);
    }
    bool done = cluster_join_abort(setup->ops, &(ClusterJoin){ 0 }, error);
    ops_clear(setup->ops);
    return done;
}

static bool
complete_options(Setup *setup, GError **error)
{
    const SetupOptions *options = &setup->options;
    CfsClient *cfs = ops_cfs(setup->ops, error);
    bool is_member = false;

    if (options->create != NULL && options->join != NULL && cfs != NULL) {
        return q_error_blame(error, "join", "cannot be combined with --create");
    }
    if (cfs == NULL || !cluster_tree_has(cfs, CLUSTER_CONF_PATH, &is_member, error)
        || (is_interactive(setup) && !setup_ask_options(setup, is_member, error))) {
        return false;
    }
    if (!is_member && options->create == NULL && options->join == NULL) {
        return q_error_blame(error, "create", "either --create NAME or --join TOKEN is required");
    }
    if (options->create != NULL && !corosync_cluster_name_ok(options->create)) {
        return q_error_blame(error, "create",
                             "expected at most 15 letters, digits and inner hyphens");
    }
    if (options->zfs != NULL
        && (*options->zfs == NULL || g_strv_length(options->zfs) > SETUP_DISKS_MAX)) {
        return q_error_blame(error, "zfs", "expected 1 to %d disks", SETUP_DISKS_MAX);
    }
    return options->join == NULL || join_token_parse(options->join, &setup->token, error);
}

/* ------------------------------------------------------------------ the plan */

/* Replaces the plan, and logs the warnings that are new. Fails if there are blockers. */
static bool
update_plan(Setup *setup, GError **error)
{
    g_autoptr(SetupPlan) previous = setup->plan;
    const SetupPlan *plan = setup->plan = setup_plan_new(&setup->options, &setup->facts);
    g_autoptr(GString) blockers = g_string_new(NULL);

    for (int step = 0; previous == NULL && step < SETUP_STEPS; step++) {
        if (plan->steps[step] != NULL) {
            ops_log(setup->ops, "plan: %s", plan->steps[step]);
        }
    }
    if (previous == NULL) {
        setup_log_watchdogs(setup);
    }
    for (guint i = 0; previous == NULL && i < plan->skipped->len; i++) {
        ops_log(setup->ops, "skipped in a lab or container: %s", (char *)plan->skipped->pdata[i]);
    }
    for (guint i = 0; i < plan->warnings->len; i++) {
        const char *text = plan->warnings->pdata[i];

        if (previous == NULL
            || !g_ptr_array_find_with_equal_func(previous->warnings, text, g_str_equal, NULL)) {
            ops_warn(setup->ops, "%s", text);
        }
    }
    for (guint i = 0; i < plan->blockers->len; i++) {
        g_string_append_printf(blockers, "\n* %s", (char *)plan->blockers->pdata[i]);
    }
    return blockers->len == 0
           || q_set_error(error, Q_ERROR_CONFLICT, "cannot set up this node%s:%s",
                          previous == NULL ? "; nothing was changed" : "", blockers->str);
}

static bool
confirm(Setup *setup, GError **error)
{
    bool yes = setup->plan->steps[SETUP_STEP_WIPE] == NULL;

    if (!is_interactive(setup)) {
        return setup->options.yes
               || q_set_error(error, Q_ERROR_INVALID,
                              "nothing was changed: without a terminal, confirm with --yes 1");
    }
    return setup_ask_yes(setup, "Apply this plan?", &yes, error)
           && (yes || q_set_error(error, Q_ERROR_DENIED, "cancelled; nothing was changed"));
}

/* The LRM notices a new watchdog after some seconds. Until then, the doctor reports it missing. */
static void
wait_for_watchdog(Setup *setup)
{
    CfsClient *cfs = ops_cfs(setup->ops, NULL);
    QWait wait = q_wait_begin(WATCHDOG_WAIT_S * 1000, POLL_MS);

    while (cfs != NULL) {
        g_autofree char *refusal = cfs_status_get(cfs, setup->ops->node, HA_REFUSAL_KEY, NULL);

        if ((refusal != NULL && *refusal == '\0') || !q_wait_pause(&wait, NULL)) {
            return;
        }
    }
}

/* After a join, the doctor knows this node's links and storages only from their next sample. */
static void
wait_for_statistics(Setup *setup)
{
    CfsClient *cfs = ops_cfs(setup->ops, NULL);
    QWait wait = q_wait_begin(STATISTICS_WAIT_S * 1000, POLL_MS);

    while (cfs != NULL) {
        g_autofree char *sample = cfs_status_get(cfs, setup->ops->node, "node-capacity", NULL);

        if ((sample != NULL && *sample != '\0') || !q_wait_pause(&wait, NULL)) {
            return;
        }
    }
}

static bool
run_plan(Setup *setup, GError **error)
{
    bool adds_watchdog = setup->plan->steps[SETUP_STEP_SOFTDOG] != NULL
                         || setup->plan->steps[SETUP_STEP_WATCHDOG] != NULL
                         || setup->plan->steps[SETUP_STEP_VIRTUAL] != NULL;

    /* The network change may close the SSH session. */
    signal(SIGHUP, SIG_IGN);
    signal(SIGPIPE, SIG_IGN);
    bool joins = setup->options.join != NULL && setup->plan->steps[SETUP_STEP_CLUSTER] != NULL;
    setup->options.wipe = setup->plan->steps[SETUP_STEP_WIPE] != NULL; /* only if confirmed */
    for (SetupStep step = 0; step < SETUP_STEPS; step++) {
        bool changes_facts = step == SETUP_STEP_BRIDGE || step == SETUP_STEP_CLUSTER
                             || step == SETUP_STEP_ZFS || setup->facts.clock_differs;

        if (setup->plan->steps[step] == NULL) {
            continue;
        }
        ops_log(setup->ops, "==> %s", setup->plan->steps[step]);
        if (!setup_run_step(setup, step, error)
            || (changes_facts && (!setup_gather(setup, error) || !update_plan(setup, error)))) {
            return q_prefix_error(error,
                                  "the setup is incomplete; fix this and repeat the command: ");
        }
        if (step == SETUP_STEP_CLUSTER && setup->options.create != NULL) {
            ops_log(setup->ops, "other nodes can join from now on; 'pvecm token' prints a token");
        }
    }
    if (adds_watchdog) {
        wait_for_watchdog(setup);
    }
    if (joins) {
        wait_for_statistics(setup);
    }
    return true;
}

/* ------------------------------------------------------------------ offers */

/* This is the last question, and no answer means no, so prepared answers of a script still fit. */
static void
offer_admin(Setup *setup)
{
    bool yes = true;

    if (is_interactive(setup) && setup_find_admin(setup) == NULL
        && setup_ask_yes(setup, "root has no password. Create an administrator for the console?",
                         &yes, NULL)
        && yes) {
        setup_create_admin(setup);
    }
}

/* ------------------------------------------------------------------ the result */

/* (transfer full): the options that a node with the same hardware needs */
static char *
join_options(const Setup *setup)
{
    const SetupOptions *options = &setup->options;
    GString *text = g_string_new(NULL);

    if (options->zfs != NULL) {
        g_autofree char *disks = g_strjoinv(",", options->zfs);
        bool is_plain = g_regex_match_simple("^[\\w/,.:-]+\\z", disks, 0, 0);

        g_string_append_printf(text, " --zfs %s", is_plain ? disks : "DISK");
    }
    if (setup->host->is_given(setup->data, "storage")) {
        g_string_append_printf(text, " --storage %s", options->storage);
    }
    if (options->raidlevel != NULL) {
        g_string_append_printf(text, " --raidlevel %s", options->raidlevel);
    }
    g_string_append(text, options->bridge ? "" : " --bridge 0");
    g_string_append(text, options->accept_virtual ? " --accept-virtual 1" : "");
    g_string_append(text, options->pin_nics ? "" : " --pin-nics 0");
    return g_string_free(text, FALSE);
}

static bool
append_join_commands(Setup *setup, GString *text, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_int("ttl", (int64_t)TOKEN_HOURS * 3600);
    g_autofree char *options = join_options(setup);

    g_string_append_printf(text,
                           "Run one of these on each further node within %d hours. A token works "
                           "once; 'pvecm token' prints another.\n",
                           TOKEN_HOURS);
    for (int i = 0; i < FURTHER_NODES; i++) {
        g_autoptr(JsonNode) token = setup->host->request(
            setup->data, "POST", "/cluster/config/join-token", parameters, error);

        if (token == NULL) {
            return false;
        }
        g_string_append_printf(text, "pvecm setup --join %s%s\n", json_node_get_string(token),
                               options);
    }
    return true;
}

static void
append_login(Setup *setup, GString *text)
{
    const char *admin = setup_find_admin(setup);

    if (admin != NULL) {
        const char *realm = strrchr(admin, '@');

        g_string_append_printf(text, " (user %.*s, realm %s)\n", (int)(realm - admin), admin,
                               realm + 1);
        return;
    }
    g_string_append(
        text,
        "\nNo user can log in yet, because root has no password, or it has expired. Set one with "
        "'passwd root', or create an administrator:\n"
        "pveum user add admin@pve; pveum passwd admin@pve && "
        "pveum acl modify / --users admin@pve --roles Administrator\n");
}

/* The doctor's response, with the closing lines as "text". Tokens are stored in the cluster, so a
 * run without steps creates none. */
static JsonNode *
report(Setup *setup, bool has_changed, GError **error)
{
    const SetupAddress *address = &setup->facts.address;
    bool is_ipv6 = address->cidr.address.family == 6, creates = setup->options.create != NULL;
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(JsonNode) result =
        setup->host->request(setup->data, "GET", "/cluster/doctor", NULL, error);

    g_string_printf(text, "Console: https://%s%s%s:8006", is_ipv6 ? "[" : "", address->text,
                    is_ipv6 ? "]" : "");
    append_login(setup, text);
    if (result == NULL || (creates && has_changed && !append_join_commands(setup, text, error))) {
        q_prefix_error(error, "this node is set up, and 'pvecm token' prints a token for --join; "
                              "the final report failed: ");
        return NULL;
    }
    if (!creates || !has_changed) {
        g_autofree char *options = join_options(setup);

        g_string_append_printf(
            text,
            "To add a node, run 'pvecm token' here, and 'pvecm setup --join TOKEN%s' there.\n",
            options);
    }
    json_object_set_string_member(json_node_get_object(result), "text", text->str);
    return g_steal_pointer(&result);
}

JsonNode *
setup_run(Ops *ops, const SetupOptions *options, const SetupHost *host, gpointer data,
          GError **error)
{
    g_auto(Setup) setup = { .ops = ops,
                            .host = host,
                            .data = data,
                            .options = *options,
                            .strings = g_ptr_array_new_with_free_func(g_free) };
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, 0, error);
    const char *inherited = g_getenv("PATH"); /* after a plain `su`, it lacks sbin */
    g_autofree char *path =
        g_strconcat(inherited != NULL ? inherited : "/usr/bin", ":/usr/sbin:/sbin", NULL);

    if (lock == NULL) {
        q_prefix_error(error, "another 'pvecm setup' may still be running: ");
        return NULL;
    }
    g_setenv("PATH", path, TRUE);
    if (!wait_for_leftovers(error) || !resolve_join(&setup, error)
        || !complete_options(&setup, error) || !setup_gather(&setup, error)
        || (is_interactive(&setup) && !setup_ask_link(&setup, error))
        || !update_plan(&setup, error)) {
        return NULL;
    }
    bool has_steps = setup_plan_has_steps(setup.plan);
    if (!has_steps) {
        ops_log(ops, "nothing to do: this node is set up");
    }
    if (setup.options.dry_run) {
        return q_json_node_object(q_json_with_string("text", "dry run: nothing was changed\n"));
    }
    if (has_steps && (!confirm(&setup, error) || !run_plan(&setup, error))) {
        return NULL;
    }
    offer_admin(&setup);
    return report(&setup, has_steps, error);
}
