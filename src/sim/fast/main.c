#include "base/json.h"
#include "base/numbers.h"
#include "sim/fast/fast_priv.h"
#include "sim/usage.h"
#include <string.h>
#include <time.h>

/* quorate-sim fuzz: random histories, counts, and the shrunk story of the first that went wrong. */

enum { LENGTH_MS = 180000, HOURS_MAX = 1000, GUESTS_MAX = 1000 };

typedef struct {
    FastOptions options;
    uint64_t first, seeds;
    char *story;
    char *out;
    guint counts[FAULT_END];
    uint64_t violations, bad_seed, checks;
    int bad_invariant;
    GArray *failovers;
} Fuzz;

static int64_t
cpu_ms(void)
{
    return (int64_t)clock() * 1000 / CLOCKS_PER_SEC;
}

static bool
parse_kinds(const char *text, uint64_t *kinds)
{
    g_auto(GStrv) words = g_strsplit(text, ",", -1);

    *kinds = 0;
    for (char **word = words; *word != NULL; word++) {
        guint kind = 0;
        while (kind < FAULT_END && !g_str_equal(fast_fault_name(kind), *word))
            kind++;
        if (kind == FAULT_END) {
            fprintf(stderr, "unknown kind of fault '%s'; there are:", *word);
            for (kind = 0; kind < FAULT_END; kind++)
                fprintf(stderr, " %s", fast_fault_name(kind));
            fprintf(stderr, "\n");
            return false;
        }
        *kinds |= UINT64_C(1) << kind;
    }
    return true;
}

static bool
parse_number(const char *value, uint64_t low, uint64_t high, uint64_t *number)
{
    return g_ascii_string_to_unsigned(value, 10, low, high, number, NULL);
}

static bool
parse_length(const char *value, int64_t *length_ms)
{
    char *end;
    double hours = g_ascii_strtod(value, &end);

    *length_ms = hours > 0 && hours <= HOURS_MAX ? (int64_t)(hours * 3600000) : 0;
    return *end == '\0' && *length_ms > 0;
}

static bool
parse_arguments(int argc, char **argv, Fuzz *fuzz)
{
    uint64_t number;

    for (int i = 1; i < argc; i += 2) {
        const char *name = argv[i], *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (value == NULL)
            return false;
        if (g_str_equal(name, "--seeds") && parse_number(value, 1, G_MAXUINT32, &number))
            fuzz->seeds = number;
        else if (g_str_equal(name, "--first") && parse_number(value, 0, G_MAXINT64, &number))
            fuzz->first = number;
        else if (g_str_equal(name, "--nodes") && parse_number(value, 1, FAST_HOSTS, &number))
            fuzz->options.hosts = (guint)number;
        else if (g_str_equal(name, "--guests") && parse_number(value, 1, GUESTS_MAX, &number))
            fuzz->options.guests = (guint)number;
        else if (g_str_equal(name, "--hours") && parse_length(value, &fuzz->options.length_ms))
            continue;
        else if (g_str_equal(name, "--profile"))
            fuzz->options.profile = value;
        else if (g_str_equal(name, "--faults") && parse_kinds(value, &fuzz->options.kinds))
            continue;
        else if (g_str_equal(name, "--rules") && g_str_equal(value, "combined"))
            fuzz->options.combined_rules = true;
        else if (g_str_equal(name, "--rules") && g_str_equal(value, "domains"))
            fuzz->options.combined_rules = fuzz->options.domains = true;
        else if (g_str_equal(name, "--story"))
            fuzz->story = argv[i + 1];
        else if (g_str_equal(name, "--out"))
            fuzz->out = argv[i + 1];
        else if (g_str_equal(name, "--trace")) {
            fuzz->options.trace = fopen(value, "we");
            if (fuzz->options.trace == NULL)
                return false;
        } else {
            return false;
        }
    }
    if (fuzz->options.length_ms == 0)
        fuzz->options.length_ms = LENGTH_MS * fast_stretch(fuzz->options.profile);
    return fuzz->options.profile == NULL
           || ha_timing(fuzz->options.profile, NULL, &(HaTiming){ 0 }, NULL);
}

/* ------------------------------------------------------------------ stories of histories */

static GArray *
read_faults(JsonObject *object)
{
    JsonArray *list = q_json_array(object, "faults");
    GArray *faults = g_array_new(FALSE, FALSE, sizeof(FaultPlan));

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonObject *entry = json_array_get_object_element(list, i);
        guint kind = 0;
        while (kind < FAULT_END
               && g_strcmp0(fast_fault_name(kind), q_json_string(entry, "kind", "")) != 0)
            kind++;
        FaultPlan plan = { (FastFault)kind, q_json_int(entry, "at_ms", 0),
                           q_json_int(entry, "lasts_ms", 0), (guint)q_json_int(entry, "host", 0),
                           (guint)q_json_int(entry, "what", 0) };
        if (kind < FAULT_END)
            g_array_append_val(faults, plan);
    }
    return faults;
}

static int
run_story(Fuzz *fuzz)
{
    g_autofree char *text = NULL;
    gsize length;
    g_autoptr(GError) error = NULL;
    FastResult result;

    if (!g_file_get_contents(fuzz->story, &text, &length, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return 255;
    }
    g_autoptr(JsonObject) object = q_json_parse_object(text, (gssize)length, &error);
    if (object == NULL) {
        fprintf(stderr, "%s: %s\n", fuzz->story, error->message);
        return 255;
    }
    g_autoptr(GArray) faults = read_faults(object);
    FastOptions options = fuzz->options;
    options.hosts = (guint)q_json_int(object, "hosts", 0);
    options.guests = (guint)q_json_int(object, "guests", options.guests);
    options.length_ms = q_json_int(object, "length_ms", options.length_ms);
    options.profile = q_json_string(object, "profile", NULL);
    options.combined_rules = q_json_bool(object, "combined_rules", false);
    options.domains = q_json_bool(object, "domains", false);
    fast_run(g_ascii_strtoull(q_json_string(object, "seed", "0"), NULL, 10), &options, faults,
             &result);
    bool bad = result.invariant != 0;
    printf("%s %s\n", bad ? "not ok" : "ok", q_json_string(object, "name", fuzz->story));
    if (bad)
        printf("at %" G_GINT64_FORMAT " ms, invariant %d: %s\n", result.at_ms, result.invariant,
               result.violation);
    printf("%d passed, %d failed\n", !bad, bad);
    fast_result_clear(&result);
    return bad;
}

/* ------------------------------------------------------------------ many histories */

static void
run_seed(Fuzz *fuzz, uint64_t seed)
{
    g_autoptr(GArray) faults = fast_plan(seed, &fuzz->options);
    FastResult result;

    fast_run(seed, &fuzz->options, faults, &result);
    for (int kind = 0; kind < FAULT_END; kind++)
        fuzz->counts[kind] += result.counts[kind];
    fuzz->checks += result.checks;
    g_array_append_vals(fuzz->failovers, result.failovers->data, result.failovers->len);
    if (result.invariant != 0) {
        if (fuzz->violations++ == 0) {
            fuzz->bad_seed = seed;
            fuzz->bad_invariant = result.invariant;
        }
        if (fuzz->violations == 1)
            fast_report(seed, &fuzz->options, faults, &result, fuzz->out);
        else
            printf("seed %" G_GUINT64_FORMAT ": invariant %d: %s\n", seed, result.invariant,
                   result.violation);
        fflush(stdout);
    }
    fast_result_clear(&result);
}

static void
print_totals(const Fuzz *fuzz, int64_t sim_s)
{
    printf("%" G_GUINT64_FORMAT " checks\n", fuzz->checks);
    printf("%" G_GUINT64_FORMAT " histories, %" G_GUINT64_FORMAT " violations, %" G_GINT64_FORMAT
           " simulated s\n",
           fuzz->seeds, fuzz->violations, sim_s);
    printf("{\"histories\":%" G_GUINT64_FORMAT ",\"violations\":%" G_GUINT64_FORMAT
           ",\"sim_s\":%" G_GINT64_FORMAT ",\"faults\":{",
           fuzz->seeds, fuzz->violations, sim_s);
    for (int kind = 0; kind < FAULT_END; kind++)
        printf("%s\"%s\":%u", kind > 0 ? "," : "", fast_fault_name(kind), fuzz->counts[kind]);
    if (fuzz->violations > 0)
        printf("},\"first_violation\":{\"seed\":%" G_GUINT64_FORMAT ",\"invariant\":%d}}\n",
               fuzz->bad_seed, fuzz->bad_invariant);
    else
        printf("},\"first_violation\":null}\n");
}

static void
print_failovers(const Fuzz *fuzz)
{
    GArray *times = fuzz->failovers;

    if (times->len == 0)
        return;
    g_array_sort(times, q_compare_i64);
    printf("%u failovers with nothing else going on: median %" G_GINT64_FORMAT
           " ms, longest %" G_GINT64_FORMAT " ms\n",
           times->len, g_array_index(times, int64_t, times->len / 2),
           g_array_index(times, int64_t, times->len - 1));
}

int
fast_main(int argc, char **argv)
{
    Fuzz fuzz = { .options.checks_availability = true, .first = 1, .seeds = 100 };
    int64_t began_ms = cpu_ms();

    if (!parse_arguments(argc, argv, &fuzz))
        return SIM_WRONG_USAGE;
    if (fuzz.story != NULL)
        return run_story(&fuzz);
    fuzz.failovers = g_array_new(FALSE, FALSE, sizeof(int64_t));
    for (uint64_t seed = fuzz.first; seed < fuzz.first + fuzz.seeds; seed++) {
        run_seed(&fuzz, seed);
        if ((seed - fuzz.first + 1) % 1000 == 0) /* a long run may be cut short */
            fprintf(stderr, "%" G_GUINT64_FORMAT " histories, %" G_GUINT64_FORMAT " violations\n",
                    seed - fuzz.first + 1, fuzz.violations);
    }
    int64_t sim_s = (int64_t)fuzz.seeds * fuzz.options.length_ms / 1000;
    for (int kind = 0; kind < FAULT_END; kind++)
        printf("%s %u\n", fast_fault_name(kind), fuzz.counts[kind]);
    print_failovers(&fuzz);
    print_totals(&fuzz, sim_s);
    int64_t took_ms = MAX(cpu_ms() - began_ms, 1);
    fprintf(stderr, "%.1f histories/s of processor time\n",
            (double)fuzz.seeds * 1000 / (double)took_ms);
    fprintf(stderr, "%" G_GINT64_FORMAT " simulated s/s\n", sim_s * 1000 / took_ms);
    g_array_unref(fuzz.failovers);
    if (fuzz.options.trace != NULL)
        fclose(fuzz.options.trace);
    return fuzz.violations > 0;
}
