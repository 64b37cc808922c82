#include "ops/network/tools.h"
#include <string.h>
#include "netdev/interfaces_file.h"
#include "ops/network/probe.h"
#include "sys/process.h"

#define DEFAULT_MTU "1500"
#define ARGV(...) ((const char *const[]){ __VA_ARGS__, NULL })

enum { COMMAND_MS = 120000, TICK_MS = 100 };

typedef struct {
    Ops *ops;
    NetworkPeers *peers; /* (nullable) */
    bool dry_run;
    GError *error; /* once it is set, no more commands run */
} Runner;

typedef enum { MAY_FAIL, MUST_SUCCEED } Need;

bool
network_tools_can_reload(void)
{
    g_autofree char *path = g_find_program_in_path("ifreload");

    return path != NULL;
}

JsonObject *
network_tools_state(GError **error)
{
    g_autoptr(JsonObject) state = json_object_new();

    /* Not all routes: a routing daemon may have a million. */
    return network_probe_ip(state, "devices", "address show", error)
                   && network_probe_ip(state, "links", "-details link show", error)
                   && network_probe_ip(state, "routes", "route show table all proto boot", error)
                   && network_probe_ip(state, "routes", NETWORK_DEFAULT_ROUTES, error)
               ? g_steal_pointer(&state)
               : NULL;
}

static bool
may_continue(const char *out, gpointer data)
{
    Runner *runner = data;

    return runner->error == NULL
           && (runner->peers == NULL
               || network_peers_check_isolation(runner->peers, &runner->error));
}

/* The cause of a failure is often not in the last line of the output, so all lines are reported. */
static bool
execute(Ops *ops, const char *const *argv, const QRunOptions *options, GError **error)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree char *out = NULL, *err = NULL;

    /* If this process dies, timeout(1) passes SIGTERM on to the hooks, which would otherwise
     * continue during the rollback. */
    g_strv_builder_add_many(builder, "timeout", "--kill-after=0.1", "0", NULL);
    g_strv_builder_addv(builder, (const char **)argv);
    g_auto(GStrv) wrapped = g_strv_builder_end(builder);
    g_autoptr(GError) cause = NULL;
    int status = q_run((const char *const *)wrapped, options, &out, &err, &cause);
    if (status == 0) {
        if (*g_strstrip(err) != '\0') {
            ops_log(ops, "%s", err); /* ifupdown2 only warns of a failed hook */
        }
        return true;
    }
    g_autofree char *command = g_strjoinv(" ", (char **)argv);
    return q_wrap_error(error, cause, Q_ERROR_IO, "'%s' failed: %s", command,
                        status < 0 ? cause->message : g_strdelimit(g_strstrip(err), "\n", ' '));
}

static void
run(Runner *runner, Need need, const char *const *argv)
{
    QRunOptions options = {
        .timeout_ms = COMMAND_MS, .tick = may_continue, .tick_ms = TICK_MS, .data = runner
    };
    g_autofree char *command = g_strjoinv(" ", (char **)argv);
    g_autoptr(GError) cause = NULL;

    if (!may_continue(NULL, runner)) {
        return;
    }
    ops_log(runner->ops, "%s%s", runner->dry_run ? "would run: " : "", command);
    if (runner->dry_run || execute(runner->ops, argv, &options, &cause) || runner->error != NULL) {
        return;
    }
    if (need == MUST_SUCCEED) {
        runner->error = g_steal_pointer(&cause);
    } else {
        ops_log(runner->ops, "continuing after %s", cause->message);
    }
}

bool
network_tools_check(Ops *ops, GError **error)
{
    const char *path = INTERFACES_PLANNED;

    return network_tools_can_reload()
           || execute(ops, ARGV("ifquery", "--list", "-i", path),
                      &(QRunOptions){ .timeout_ms = COMMAND_MS }, error);
}

/* With ifupdown: takes down the affected interfaces that the file @path, parsed as @file, has and
 * @except (nullable) has not. */
static void
take_down(Runner *runner, const NetworkChange *change, const char *path, const Interfaces *file,
          const Interfaces *except)
{
    for (guint i = change->affected->len; i > 0; i--) {
        const char *name = change->affected->pdata[i - 1];

        if (interfaces_has(file, name) && (except == NULL || !interfaces_has(except, name))) {
            run(runner, MAY_FAIL,
                ARGV("ifdown", "--force", "--ignore-errors", "-i", path, "--", name));
        }
    }
}

/* `ifreload -a` covers only interfaces that are `auto`, and their ports. */
static bool
is_reloaded(const NetworkChange *change, const Interfaces *file, const char *name)
{
    bool covered = interfaces_is_auto(file, name);

    for (guint i = 0; !covered && i < change->affected->len; i++) {
        const char *upper = change->affected->pdata[i];
        g_auto(GStrv) ports = interfaces_words(file, upper, "bridge-ports");
        g_auto(GStrv) slaves = interfaces_words(file, upper, "bond-slaves");

        covered = g_strv_contains((const char *const *)ports, name)
                  || g_strv_contains((const char *const *)slaves, name);
    }
    return covered;
}

static void
bring_up(Runner *runner, Need need, const NetworkChange *change, const Interfaces *file,
         const GPtrArray *names)
{
    bool reloads = network_tools_can_reload();

    if (reloads) {
        run(runner, need, ARGV("ifreload", "-a"));
    }
    for (guint i = 0; i < names->len; i++) {
        if (!reloads || !is_reloaded(change, file, names->pdata[i])) {
            run(runner, need, ARGV("ifup", "--", names->pdata[i]));
        }
    }
}

static void
run_change(Runner *runner, const NetworkChange *change)
{
    const char *previous = INTERFACES_PREVIOUS;
    bool reloads = network_tools_can_reload();

    if (!reloads) {
        take_down(runner, change, previous, change->before, NULL);
    }
    for (guint i = 0; i < change->affected->len; i++) {
        const char *name = change->affected->pdata[i];

        if (!reloads && network_change_unsets_mtu(change, name)) {
            run(runner, MAY_FAIL, ARGV("ip", "link", "set", "dev", name, "mtu", DEFAULT_MTU));
        } else if (reloads && interfaces_has(change->before, name)
                   && !interfaces_has(change->after, name)
                   && !is_reloaded(change, change->before, name)) {
            run(runner, MAY_FAIL, ARGV("ifdown", "-i", previous, "--", name));
        }
    }
    bring_up(runner, MUST_SUCCEED, change, change->after, change->up);
}

void
network_tools_describe(Ops *ops, const NetworkChange *change)
{
    run_change(&(Runner){ ops, .dry_run = true }, change);
}

bool
network_tools_apply(Ops *ops, const NetworkChange *change, NetworkPeers *peers, GError **error)
{
    Runner runner = { ops, peers };

    run_change(&runner, change);
    return runner.error == NULL || q_propagate_error(error, &runner.error);
}

typedef enum { REMOVALS, ADDITIONS } Repair;

static void
repair(Ops *ops, const NetworkChange *change, Repair kind)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonObject) now = network_tools_state(&cause);
    /* ifupdown fails on an address that is already there. */
    g_autofree char *batch = kind == REMOVALS
                                 ? network_state_removals(change->state, now, change->affected,
                                                          !network_tools_can_reload())
                                 : network_state_additions(change->state, now, change->affected);
    g_auto(GStrv) lines = g_strsplit(batch, "\n", -1);

    for (char **line = lines; *line != NULL && **line != '\0'; line++) {
        ops_log(ops, "ip %s", *line);
    }
    if (now == NULL
        || (*batch != '\0'
            && !execute(ops, ARGV("ip", "-force", "-batch", "-"),
                        &(QRunOptions){ .input = batch, .timeout_ms = COMMAND_MS }, &cause))) {
        ops_log(ops, "continuing after %s", cause->message);
    }
}

void
network_tools_undo(Ops *ops, const NetworkChange *change)
{
    g_autoptr(GPtrArray) were_up = g_ptr_array_new();
    Runner runner = { ops };

    for (guint i = 0; i < change->affected->len; i++) {
        char *name = change->affected->pdata[i];

        if (interfaces_has(change->before, name) && network_state_is_up(change->state, name)) {
            g_ptr_array_add(were_up, name);
        }
    }
    if (!network_tools_can_reload()) {
        take_down(&runner, change, INTERFACES_PLANNED, change->after, NULL);
        take_down(&runner, change, INTERFACES_FILE, change->before, change->after);
    }
    repair(ops, change, REMOVALS);
    bring_up(&runner, MAY_FAIL, change, change->before, were_up);
    repair(ops, change, ADDITIONS);
}
