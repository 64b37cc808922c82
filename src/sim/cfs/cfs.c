#include "sim/cfs/cfs.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "base/json.h"
#include "sim/cfs/run.h"

typedef struct {
    gint64 seeds, first;
    int nodes, jobs;
    double hours;
    char *faults, *trace, *script;
    gboolean witness, changes, recovery, adoption;
    gboolean first_only; /* end at the first violation, and do not look for fewer faults */
} Arguments;

static int64_t
wall_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool
parse_kinds(const char *text, uint32_t *kinds)
{
    g_auto(GStrv) list = g_strsplit(text, ",", -1);

    *kinds = 0;
    for (int i = 0; list[i] != NULL; i++) {
        FaultKind kind;
        if (!fault_kind_parse(list[i], &kind)) {
            fprintf(stderr, "unknown kind of fault '%s'; there are: ", list[i]);
            for (FaultKind k = 0; k < FAULT_KINDS; k++) {
                fprintf(stderr, "%s%s", k > 0 ? ", " : "", fault_kind_name(k));
            }
            fputc('\n', stderr);
            return false;
        }
        *kinds |= 1u << kind;
    }
    return true;
}

static void
tell_violation(uint64_t seed, const SimRunOptions *options, SimRunResult *result)
{
    g_autoptr(GArray) fewest = sim_shrink(seed, options, result);
    g_autofree char *text = sim_faults_text(fewest);
    g_autofree char *path =
        g_strdup_printf("%s/quorate-sim-cfs-%" G_GUINT64_FORMAT ".faults", g_get_tmp_dir(), seed);

    g_file_set_contents(path, text, -1, NULL);
    fprintf(stderr,
            "seed %" G_GUINT64_FORMAT ": %s\n%u faults are left in %s; repeat with:\n"
            "quorate-sim cfs --seeds 1 --first %" G_GUINT64_FORMAT
            " --hours %.12g --nodes %u%s%s%s --script %s --trace /dev/stdout\n",
            seed, result->violation, fewest->len, path, seed,
            (double)options->length_us / SIM_S / 3600, options->n_nodes,
            options->witness ? " --witness" : "", options->changes ? " --changes" : "",
            options->recovery ? " --recovery" : "", path);
}

typedef struct {
    uint64_t histories, violations, steps;
    uint64_t counts[FAULT_KINDS];
    uint64_t first_seed;
    int first_invariant;
} Totals;

static void
print_totals(const Totals *totals, double sim_s)
{
    g_autoptr(JsonObject) summary = json_object_new();
    JsonObject *faults = json_object_new();

    for (FaultKind k = 0; k < FAULT_KINDS; k++) {
        printf("%s %" G_GUINT64_FORMAT "\n", fault_kind_name(k), totals->counts[k]);
        json_object_set_int_member(faults, fault_kind_name(k), totals->counts[k]);
    }
    printf("%" G_GUINT64_FORMAT " histories, %" G_GUINT64_FORMAT " violations, %.0f simulated s\n",
           totals->histories, totals->violations, sim_s);
    json_object_set_int_member(summary, "histories", totals->histories);
    json_object_set_int_member(summary, "violations", totals->violations);
    json_object_set_double_member(summary, "sim_s", sim_s);
    json_object_set_object_member(summary, "faults", faults);
    if (totals->violations > 0) {
        JsonObject *first = json_object_new();
        json_object_set_int_member(first, "seed", totals->first_seed);
        json_object_set_int_member(first, "invariant", totals->first_invariant);
        json_object_set_object_member(summary, "first_violation", first);
    } else {
        json_object_set_null_member(summary, "first_violation");
    }
    g_autofree char *line = q_json_object_text(summary, Q_JSON_COMPACT);
    puts(line);
}

/* Three nodes, at times five; of eight histories one with two nodes and one with four, a witness
 * and changes of weights. */
static void
choose_world(SimRunOptions *options, uint64_t seed)
{
    options->n_nodes = seed % 4 == 3 ? 5 : seed % 8 == 1 ? 2 : seed % 8 == 5 ? 4 : 3;
    if (options->recovery || options->adoption) {
        return;
    }
    options->witness = options->witness || seed % 8 == 1 || seed % 8 == 5;
    options->changes = options->changes || seed % 8 == 5;
}

/* Every @jobs-th history, from the one after @job others on. */
static void
run_some(const Arguments *arguments, const SimRunOptions *options, const GArray *script, int job,
         Totals *totals)
{
    for (gint64 i = job; i < arguments->seeds; i += arguments->jobs) {
        uint64_t seed = arguments->first + i;
        SimRunOptions mine = *options;
        SimRunResult result = { 0 };

        if (mine.n_nodes == 0) {
            choose_world(&mine, seed);
        }
        mine.kinds &= ~(mine.witness ? 0 : FAULTS_OF_WITNESS);
        mine.kinds &= ~(mine.changes ? 0 : 1u << FAULT_WEIGHT);
        /* The disk of the one survivor is all that there is. */
        mine.kinds &= ~(mine.recovery ? 1u << FAULT_REINSTALL : 0);
        sim_run(seed, script, &mine, &result);
        totals->histories++;
        totals->steps += result.steps;
        for (FaultKind k = 0; k < FAULT_KINDS; k++) {
            totals->counts[k] += result.counts[k];
        }
        if (result.violation != NULL && totals->violations++ == 0) {
            totals->first_seed = seed;
            totals->first_invariant = result.invariant;
            if (script == NULL && !arguments->first_only && !mine.adoption) {
                tell_violation(seed, &mine, &result);
            } else {
                fprintf(stderr, "%s\n", result.violation);
            }
        }
        bool enough = arguments->first_only && result.violation != NULL;
        g_free(result.violation);
        if (enough) {
            return;
        }
    }
}

static void
add_totals(Totals *sum, const Totals *part)
{
    if (part->violations > 0 && (sum->violations == 0 || part->first_seed < sum->first_seed)) {
        sum->first_seed = part->first_seed;
        sum->first_invariant = part->first_invariant;
    }
    sum->histories += part->histories;
    sum->violations += part->violations;
    sum->steps += part->steps;
    for (FaultKind k = 0; k < FAULT_KINDS; k++) {
        sum->counts[k] += part->counts[k];
    }
}

/* Histories have nothing in common, so each job is a process. False: one of them came to no end. */
static bool
run_all(const Arguments *arguments, const SimRunOptions *options, const GArray *script,
        Totals *totals)
{
    g_autofree int *answers = g_new(int, arguments->jobs);
    bool good = true;

    if (arguments->jobs == 1) {
        run_some(arguments, options, script, 0, totals);
        return true;
    }
    for (int job = 0; job < arguments->jobs; job++) {
        Totals part = { 0 };
        int ends[2];
        if (pipe(ends) != 0) {
            g_error("pipe: %s", g_strerror(errno));
        }
        pid_t child = fork();
        if (child < 0) {
            g_error("fork: %s", g_strerror(errno));
        }
        if (child == 0) {
            run_some(arguments, options, script, job, &part);
            _exit(write(ends[1], &part, sizeof part) != sizeof part);
        }
        close(ends[1]);
        answers[job] = ends[0];
    }
    for (int job = 0; job < arguments->jobs; job++) {
        Totals part;
        if (read(answers[job], &part, sizeof part) == sizeof part) {
            add_totals(totals, &part);
        } else {
            fprintf(stderr, "job %d of %d crashed\n", job + 1, arguments->jobs);
            good = false;
        }
        close(answers[job]);
    }
    while (wait(NULL) > 0) {
    }
    return good;
}

static bool
read_script(const char *path, GArray **script)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = NULL;

    if (path == NULL) {
        return true;
    }
    if (g_file_get_contents(path, &text, NULL, &error)) {
        *script = sim_faults_parse(text, &error);
    }
    if (*script == NULL) {
        fprintf(stderr, "%s: %s\n", path, error->message);
    }
    return *script != NULL;
}

static bool
parse_arguments(int argc, char **argv, Arguments *arguments)
{
    GOptionEntry entries[] = {
        { "seeds", 0, 0, G_OPTION_ARG_INT64, &arguments->seeds, "how many histories", "N" },
        { "first", 0, 0, G_OPTION_ARG_INT64, &arguments->first, "seed of the first", "S" },
        { "nodes", 0, 0, G_OPTION_ARG_INT, &arguments->nodes, "1 to 7 (3, at times 5)", "N" },
        { "hours", 0, 0, G_OPTION_ARG_DOUBLE, &arguments->hours, "of simulated time each", "H" },
        { "witness", 0, 0, G_OPTION_ARG_NONE, &arguments->witness,
          "a third host decides even splits", NULL },
        { "changes", 0, 0, G_OPTION_ARG_NONE, &arguments->changes, "weights are changed", NULL },
        { "recovery", 0, 0, G_OPTION_ARG_NONE, &arguments->recovery,
          "at the end a majority is lost, and the rest goes on by force", NULL },
        { "adoption", 0, 0, G_OPTION_ARG_NONE, &arguments->adoption,
          "the nodes begin with databases of another installation", NULL },
        { "faults", 0, 0, G_OPTION_ARG_STRING, &arguments->faults, "only these kinds", "LIST" },
        { "trace", 0, 0, G_OPTION_ARG_FILENAME, &arguments->trace, "write all events", "FILE" },
        { "first-only", 0, 0, G_OPTION_ARG_NONE, &arguments->first_only,
          "end at the first violation", NULL },
        { "script", 0, 0, G_OPTION_ARG_FILENAME, &arguments->script, "these faults", "FILE" },
        { "jobs", 0, 0, G_OPTION_ARG_INT, &arguments->jobs, "processes that share them (1)", "N" },
        { NULL },
    };
    g_autoptr(GOptionContext) context =
        g_option_context_new("- histories of the filesystem's core");
    g_autoptr(GError) error = NULL;

    g_option_context_add_main_entries(context, entries, NULL);
    if (!g_option_context_parse(context, &argc, &argv, &error) || argc > 1) {
        fprintf(stderr, "%s\n", error != NULL ? error->message : "unexpected argument");
        return false;
    }
    if (arguments->seeds < 1 || arguments->first < 0 || arguments->nodes < 0
        || arguments->nodes > SIM_NODES_MAX || arguments->hours <= 0) {
        fprintf(stderr, "--seeds at least 1, --nodes 1 to %d, --hours above 0\n", SIM_NODES_MAX);
        return false;
    }
    if (arguments->recovery
        && (arguments->nodes == 1 || arguments->witness || arguments->changes)) {
        fprintf(stderr,
                "--recovery needs two nodes or more, and neither --witness nor --changes\n");
        return false;
    }
    if (arguments->adoption
        && (arguments->nodes == 1 || arguments->witness || arguments->changes || arguments->recovery
            || arguments->faults != NULL || arguments->script != NULL)) {
        fprintf(stderr, "--adoption needs two nodes or more, and draws its own faults\n");
        return false;
    }
    if (arguments->jobs < 1 || (arguments->jobs > 1 && arguments->trace != NULL)) {
        fprintf(stderr, "--jobs at least 1, and 1 with --trace, which tells one after the other\n");
        return false;
    }
    return true;
}

int
sim_cfs_main(int argc, char **argv)
{
    Arguments arguments = { .first = 1, .hours = 0.05, .jobs = 1 };
    SimRunOptions options = { .kinds = FAULTS_UNASKED };
    g_autoptr(GArray) script = NULL;
    Totals totals = { 0 };
    int64_t began_ms = wall_ms();

    if (!parse_arguments(argc, argv, &arguments)
        || (arguments.faults != NULL && !parse_kinds(arguments.faults, &options.kinds))
        || !read_script(arguments.script, &script)) {
        return 255;
    }
    options.n_nodes = arguments.nodes;
    options.witness = arguments.witness;
    options.changes = arguments.changes;
    options.recovery = arguments.recovery;
    options.adoption = arguments.adoption;
    options.length_us = (int64_t)(arguments.hours * 3600 * SIM_S);
    if (arguments.trace != NULL && (options.trace = fopen(arguments.trace, "we")) == NULL) {
        fprintf(stderr, "cannot write '%s'\n", arguments.trace);
        return 1;
    }
    bool good = run_all(&arguments, &options, script, &totals);
    double sim_s = totals.histories * arguments.hours * 3600;
    print_totals(&totals, sim_s);
    int64_t took_ms = MAX(wall_ms() - began_ms, 1);
    fprintf(stderr, "%.1f histories/s, %" G_GUINT64_FORMAT " steps\n",
            totals.histories * 1000.0 / took_ms, totals.steps);
    fprintf(stderr, "%.0f simulated s/s\n", sim_s * 1000 / took_ms);
    if (options.trace != NULL) {
        fclose(options.trace);
    }
    g_free(arguments.faults);
    g_free(arguments.trace);
    g_free(arguments.script);
    return totals.violations > 0 || !good;
}
