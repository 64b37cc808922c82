#include "base/json.h"
#include "base/json_write.h"
#include "sim/fast/fast_priv.h"

/* Which faults a seed draws, and the fewest of them that still break something. */

static const char *const names[FAULT_END] = {
    "crash",       "blackout",  "freeze",         "partition",      "one-way",     "partial",
    "links",       "flap",      "loss",           "stop",           "kill",        "restart",
    "reboot",      "slow-disk", "full-disk",      "clock-rate",     "clock-jump",  "bad-starts",
    "bad-stops",   "bad-moves", "slow-tasks",     "slow-fence",     "bad-fence",   "guest",
    "request",     "by-hand",   "rules",          "resources",      "options",     "nodes",
    "maintenance", "disarm",    "storage",        "watchdog",       "masked",      "dying",
    "figures",     "lock",      "gone",           "settings",       "sick",        "copies",
    "status",      "groups",    "commands",       "stated",         "stall",       "times",
    "outage",      "uplink",    "planned-reboot", "no-return",      "late",        "slow-moves",
    "unkillable",  "restarts",  "guest-reboot",   "guest-poweroff", "guest-pause", "refusal",
};

const char *
fast_fault_name(FastFault kind)
{
    return names[kind];
}

static gint
compare_plans(gconstpointer a, gconstpointer b)
{
    const FaultPlan *x = a, *y = b;
    return x->at_ms != y->at_ms ? (x->at_ms < y->at_ms ? -1 : 1) : (int)x->kind - (int)y->kind;
}

static FastFault
draw_kind(QRandom *random, uint64_t kinds)
{
    guint count = 0, pick;

    for (guint i = 0; i < FAULT_END; i++)
        count += kinds == 0 || (kinds >> i & 1);
    pick = (guint)q_random_below(random, count);
    for (guint i = 0;; i++) {
        if ((kinds == 0 || (kinds >> i & 1)) && pick-- == 0)
            return (FastFault)i;
    }
}

static FaultPlan
draw(QRandom *random, const FastOptions *options, int64_t from_ms, int64_t to_ms)
{
    FaultPlan plan = {
        .kind = draw_kind(random, options->kinds),
        .at_ms = q_random_between(random, from_ms, to_ms),
        .host = (guint)q_random_below(random, 1u << 16),
        .lasts_ms = q_random_between(random, 500, 20000),
        .what = (guint)q_random_next(random),
    };

    switch (plan.kind) {
    case FAULT_CRASH:
    case FAULT_BLACKOUT:
    case FAULT_REBOOT:
        plan.lasts_ms = q_random_between(random, 3000, 40000);
        break;
    case FAULT_PLANNED_REBOOT:
    case FAULT_NO_RETURN:
    case FAULT_RULES:
    case FAULT_NODES:
    case FAULT_MAINTENANCE:
    case FAULT_CLOCK_RATE:
    case FAULT_SLOW_TASKS:
    case FAULT_DISARM:
    case FAULT_STORAGE:
    case FAULT_WATCHDOG:
    case FAULT_FIGURES:
    case FAULT_LOCK:
    case FAULT_GONE:
    case FAULT_SETTINGS:
    case FAULT_SICK:
    case FAULT_COPIES:
    case FAULT_GROUPS:
    case FAULT_REFUSAL:
        plan.lasts_ms = q_random_between(random, 5000, 60000);
        break;
    case FAULT_STALL: /* every other one for about as long as the lease is kept, or for good */
        if (fault_bit(plan.what, 0))
            plan.lasts_ms = q_random_between(random, LEASE_STALL_MS - 5000, 2 * LEASE_STALL_MS);
        break;
    case FAULT_UPLINK:
    case FAULT_LATE:
    case FAULT_SLOW_MOVES:
    case FAULT_UNKILLABLE:
    case FAULT_MASKED: /* for good, as far as anybody waits for it */
        plan.lasts_ms = q_random_between(random, 5000, 120000);
        break;
    default:
        break;
    }
    return plan;
}

int
fast_stretch(const char *profile)
{
    return g_strcmp0(profile, "classic") == 0 ? 20 : 1;
}

GArray *
fast_plan(uint64_t seed, const FastOptions *options)
{
    int stretch = fast_stretch(options->profile);
    int64_t length_ms = options->length_ms / stretch;
    GArray *plans = g_array_new(FALSE, FALSE, sizeof(FaultPlan));
    QRandom random;

    q_random_seed(&random, seed ^ 0x9e3779b97f4a7c15u);
    /* A quiet history with one fault shows the bounds, a wild one the safety. */
    guint count = (guint)(length_ms * q_random_between(&random, 1, 7) / 60000);
    /* What is disturbed by then must work again at the end; in some histories the end is open. */
    bool calm = q_random_below(&random, 4) != 0;
    int64_t to_ms = MAX(length_ms - (calm ? 75000 : 20000), 15001);
    int64_t burst_ms =
        q_random_below(&random, 4) == 0 ? q_random_between(&random, 15000, to_ms) : 0;
    for (guint i = 0; i < MAX(count, 1); i++) {
        /* Some histories have all their faults within seconds of each other. */
        FaultPlan plan = burst_ms > 0 ? draw(&random, options, burst_ms, burst_ms + 8000)
                                      : draw(&random, options, 15000, to_ms);
        if (calm)
            plan.lasts_ms = MAX(MIN(plan.lasts_ms, length_ms - 55000 - plan.at_ms), 500);
        plan.at_ms *= stretch;
        plan.lasts_ms *= stretch;
        g_array_append_val(plans, plan);
    }
    g_array_sort(plans, compare_plans);
    return plans;
}

/* ------------------------------------------------------------------ shrinking */

static bool
still_fails(uint64_t seed, const FastOptions *options, const GArray *faults, int invariant)
{
    FastResult result;

    fast_run(seed, options, faults, &result);
    bool fails = result.invariant == invariant;
    fast_result_clear(&result);
    return fails;
}

/* Without one fault, then with one that is over earlier. */
static bool
shrink_one(uint64_t seed, const FastOptions *options, GArray *left, guint index, int invariant)
{
    FaultPlan plan = g_array_index(left, FaultPlan, index);

    g_array_remove_index(left, index);
    if (still_fails(seed, options, left, invariant))
        return true;
    g_array_insert_val(left, index, plan);
    if (plan.lasts_ms < 1000)
        return false;
    g_array_index(left, FaultPlan, index).lasts_ms /= 2;
    if (still_fails(seed, options, left, invariant))
        return true;
    g_array_index(left, FaultPlan, index).lasts_ms = plan.lasts_ms;
    return false;
}

GArray *
fast_shrink(uint64_t seed, const FastOptions *options, const GArray *faults, int invariant)
{
    FastOptions quiet = *options;
    GArray *left = g_array_new(FALSE, FALSE, sizeof(FaultPlan));

    quiet.trace = NULL;
    g_array_append_vals(left, faults->data, faults->len);
    for (bool shrunk = true; shrunk;) {
        shrunk = false;
        for (guint i = left->len; i-- > 0;)
            shrunk = shrink_one(seed, &quiet, left, i, invariant) || shrunk;
    }
    return left;
}

/* ------------------------------------------------------------------ as text */

char *
fast_story(uint64_t seed, const FastOptions *options, const GArray *faults,
           const FastResult *result)
{
    g_autoptr(JsonObject) object = json_object_new();
    g_autofree char *name = g_strdup_printf("seed-%" G_GUINT64_FORMAT, seed);
    g_autofree char *number = g_strdup_printf("%" G_GUINT64_FORMAT, seed);
    JsonArray *list = json_array_new();

    json_object_set_string_member(object, "name", name);
    q_json_set_optional(object, "profile", options->profile);
    q_json_set_flag(object, "combined_rules", options->combined_rules);
    q_json_set_flag(object, "domains", options->domains);
    json_object_set_string_member(object, "seed", number);
    json_object_set_int_member(object, "hosts", options->hosts);
    json_object_set_int_member(object, "guests", options->guests);
    json_object_set_int_member(object, "length_ms", options->length_ms);
    json_object_set_int_member(object, "invariant", result->invariant);
    json_object_set_string_member(object, "violation",
                                  result->violation != NULL ? result->violation : "");
    for (guint i = 0; i < faults->len; i++) {
        const FaultPlan *plan = &g_array_index(faults, FaultPlan, i);
        JsonObject *entry = json_object_new();
        json_object_set_string_member(entry, "kind", fast_fault_name(plan->kind));
        json_object_set_int_member(entry, "at_ms", plan->at_ms);
        json_object_set_int_member(entry, "lasts_ms", plan->lasts_ms);
        json_object_set_int_member(entry, "host", plan->host);
        json_object_set_int_member(entry, "what", plan->what);
        json_array_add_object_element(list, entry);
    }
    json_object_set_array_member(object, "faults", list);
    return q_json_object_text(object, Q_JSON_PRETTY);
}

void
fast_report(uint64_t seed, const FastOptions *options, const GArray *faults,
            const FastResult *result, const char *out)
{
    g_autoptr(GArray) fewest = fast_shrink(seed, options, faults, result->invariant);
    g_autofree char *text = fast_story(seed, options, fewest, result);
    g_autofree char *path =
        out != NULL ? g_strdup(out)
                    : g_strdup_printf("/tmp/quorate-seed-%" G_GUINT64_FORMAT ".json", seed);
    g_autoptr(GError) error = NULL;

    if (!g_file_set_contents(path, text, -1, &error))
        fprintf(stderr, "%s\n", error->message);
    printf("seed %" G_GUINT64_FORMAT " at %" G_GINT64_FORMAT " ms, %u hosts: invariant %d: %s\n"
           "%u of %u faults needed; repeat with: quorate-sim fuzz --story %s\n",
           seed, result->at_ms, result->hosts, result->invariant, result->violation, fewest->len,
           faults->len, path);
}
