#include "sim/fast/fast_priv.h"

/*
 * `fuzz --rules combined`: priorities, strict nodes, keep together and keep separate at once. The
 * rules are drawn around a hidden placement, so they can always hold. Once nothing has happened for
 * a while they must hold, and the migrations must have ended (invariant 31).
 *
 * `--rules domains` adds keep-separate as a preference, between failure domains and between nodes.
 * Then no VM may be left that could share less with its partners by one migration.
 */

enum { QUIET_MS = 30000, MOST_MIGRATIONS = 4 };

typedef enum { PREFER, STRICT, TOGETHER, SEPARATE, RATHER_SEPARATE } Kind;

typedef struct {
    Kind kind;
    guint a, b;  /* guests */
    guint nodes; /* bit mask */
    bool by_domain;
} Rule;

typedef struct {
    int64_t since_ms; /* of the last fault or edit before the first of them */
    guint count;
    bool migrating;
} Migrations;

struct Combined {
    GArray *rules;
    const char *text;
    Migrations *migrations; /* by guest */
    int64_t unfit_ms;       /* when the rules were last excused */
};

static void
combined_free(gpointer data)
{
    Combined *combined = data;

    g_array_unref(combined->rules);
    g_free(combined->migrations);
    g_free(combined);
}

static void
write_node_rule(Fast *fast, QRandom *random, Rule *rule, guint home, GString *text)
{
    static const int priorities[] = { 0, 10, 10, 100 };
    const char *separator = " ";

    rule->nodes = rule->kind == STRICT ? 1U << home : 0;
    for (int64_t more = q_random_between(random, 1, 3); more > 0; more--)
        rule->nodes |= 1U << q_random_between(random, 0, fast->count - 1);
    g_string_append_printf(text, "\tresources vm:%u\n\tstrict %d\n\tnodes", 100 + rule->a,
                           rule->kind == STRICT);
    /* Some rules name the other nodes instead. This draws nothing, so stored histories stay valid.
     */
    bool avoids = (rule->a + rule->b) % 3 == 0 && rule->nodes != (1U << fast->count) - 1;
    for (guint i = 0; i < fast->count; i++) {
        bool is_allowed = (rule->nodes >> i & 1) != 0;
        int priority =
            is_allowed ? priorities[q_random_between(random, 0, G_N_ELEMENTS(priorities) - 1)] : 0;

        if (is_allowed == avoids)
            continue;
        g_string_append_printf(text, "%s%s:%d", separator, fast->hosts[i]->name, priority);
        separator = ",";
    }
    g_string_append(text, avoids ? "\n\taffinity negative" : "");
}

static void
draw_preferences(Fast *fast, QRandom *random, const guint *hidden, GString *text)
{
    guint guests = fast->result->guests;

    for (guint i = 0; i < guests; i++) {
        Rule rule = { .a = (guint)q_random_between(random, 0, guests - 1),
                      .b = (guint)q_random_between(random, 0, guests - 1) };
        bool is_strict = hidden[rule.a] != hidden[rule.b] && q_random_chance(random, 0.4);

        if (rule.a == rule.b)
            continue;
        rule.kind = is_strict ? SEPARATE : RATHER_SEPARATE;
        rule.by_domain = is_strict || q_random_chance(random, 0.5);
        g_string_append_printf(text,
                               "resource-affinity: rule%u\n\tresources vm:%u,vm:%u\n\taffinity "
                               "negative\n\tscope %s\n%s\n",
                               fast->combined->rules->len, 100 + rule.a, 100 + rule.b,
                               rule.by_domain ? "domain" : "node", is_strict ? "" : "\tstrict 0\n");
        g_array_append_val(fast->combined->rules, rule);
    }
}

const char *
combined_draw(Fast *fast, uint64_t dice)
{
    guint guests = fast->result->guests;
    g_autofree guint *hidden = g_new0(guint, guests);
    GString *text = g_string_new(NULL);
    QRandom random;

    if (fast->combined == NULL) {
        fast->combined = fast_keep(fast, g_new0(Combined, 1), combined_free);
        fast->combined->rules = g_array_new(FALSE, FALSE, sizeof(Rule));
        fast->combined->migrations = g_new0(Migrations, guests);
    }
    q_random_seed(&random, dice);
    g_array_set_size(fast->combined->rules, 0);
    for (guint i = 0; i < guests; i++)
        hidden[i] = (guint)q_random_between(&random, 0, MIN(fast->count, 4) - 1);
    for (guint i = 0; i < (fast->options->domains ? guests / 2 : 2 + guests); i++) {
        Rule rule = { (Kind)q_random_between(&random, PREFER, SEPARATE),
                      (guint)q_random_between(&random, 0, guests - 1),
                      (guint)q_random_between(&random, 0, guests - 1), 0 };
        if (rule.kind <= STRICT || rule.a == rule.b) {
            rule.kind = rule.kind == STRICT ? STRICT : PREFER;
            g_string_append_printf(text, "node-affinity: rule%u\n", i);
            write_node_rule(fast, &random, &rule, hidden[rule.a], text);
        } else {
            rule.kind = hidden[rule.a] == hidden[rule.b] ? TOGETHER : SEPARATE;
            g_string_append_printf(
                text, "resource-affinity: rule%u\n\tresources vm:%u,vm:%u\n\taffinity %s", i,
                100 + rule.a, 100 + rule.b, rule.kind == TOGETHER ? "positive" : "negative");
        }
        g_string_append(text, "\n\n");
        g_array_append_val(fast->combined->rules, rule);
    }
    if (fast->options->domains)
        draw_preferences(fast, &random, hidden, text);
    fast->combined->text = fast_keep(fast, g_string_free(text, FALSE), g_free);
    return fast->combined->text;
}

static const HaService *
service_of(Fast *fast, guint guest)
{
    char sid[16];

    g_snprintf(sid, sizeof sid, "vm:%u", 100 + guest);
    return ha_status_service(fast->committed->world.status, sid);
}

static bool
host_is_fit(Fast *fast, const Host *host)
{
    for (int proc = 0; proc < PROCS; proc++) {
        if (!proc_runs(host, (ProcKind)proc))
            return false;
    }
    return host->quorate && !host->going_down && host->refusal == NULL && host->device_taken == 0
           && ha_status_node(fast->committed->world.status, host->name) == HA_NODE_ONLINE;
}

/* HA could migrate it to any node. */
static bool
guest_is_fit(Fast *fast, const HaService *service)
{
    const HaConfig *config = service != NULL ? check_config(fast, service->sid) : NULL;

    if (config == NULL || service->state == HA_STATE_STOPPED)
        return true;
    bool proven = service->state != HA_STATE_RECOVERY || config->run == NULL;
    return proven && service->state != HA_STATE_ERROR && service->state != HA_STATE_FREEZE
           && config->node != NULL && config->lock == NULL && config->copies == NULL
           && config->unfit == NULL && config->group == NULL && service->failed_nodes == NULL
           && !g_hash_table_contains(fast->sick, service->sid)
           && (service->own_move == NULL || service->own_move->failed == 0);
}

static bool
all_is_fit(Fast *fast)
{
    const HaWorld *world = &fast->committed->world;

    for (guint i = 0; i < fast->count; i++) {
        if (!host_is_fit(fast, fast->hosts[i]))
            return false;
    }
    for (guint i = 0; i < fast->result->guests; i++) {
        if (!guest_is_fit(fast, service_of(fast, i)))
            return false;
    }
    return fast->unquiet == 0 && world->status->disarm_mode == NULL
           && world->rules_text == fast->combined->text;
}

static bool
holds(Fast *fast, const Rule *rule)
{
    const HaService *a = service_of(fast, rule->a), *b = service_of(fast, rule->b);

    if (a != NULL && a->state == HA_STATE_RECOVERY)
        return false;
    if (rule->kind == PREFER || rule->kind == RATHER_SEPARATE || a == NULL
        || a->state != HA_STATE_STARTED)
        return true;
    for (guint i = 0; rule->kind == STRICT && i < fast->count; i++) {
        if (g_str_equal(fast->hosts[i]->name, a->node))
            return (rule->nodes >> i & 1) != 0;
    }
    return b == NULL || b->state != HA_STATE_STARTED
           || g_str_equal(a->node, b->node) == (rule->kind == TOGETHER);
}

/* What @guest would share with its partners on @host: nodes count for more than domains. G_MAXINT:
 * it cannot go there alone. @at: by guest, its host */
static int
sharing(Fast *fast, const guint *at, guint guest, guint host)
{
    int shared = 0;

    for (guint i = 0; i < fast->combined->rules->len; i++) {
        const Rule *rule = &g_array_index(fast->combined->rules, Rule, i);
        guint other = at[rule->a == guest ? rule->b : rule->a];
        const char *label = fast->hosts[host]->node->domain;

        if (rule->a != guest && (rule->b != guest || rule->kind <= STRICT))
            continue;
        if ((rule->kind == STRICT && (rule->nodes >> host & 1) == 0) || rule->kind == TOGETHER
            || (rule->kind == SEPARATE && other == host))
            return G_MAXINT;
        if (rule->kind == RATHER_SEPARATE && other == host)
            shared += 1000;
        shared +=
            rule->by_domain
            && (other == host
                || (label != NULL && g_strcmp0(label, fast->hosts[other]->node->domain) == 0));
    }
    return shared;
}

static void
check_preferences(Fast *fast)
{
    guint guests = fast->result->guests;
    g_autofree guint *at = g_new0(guint, guests);

    for (guint i = 0; i < guests; i++) {
        const HaService *service = service_of(fast, i);

        if (service == NULL || service->state != HA_STATE_STARTED)
            return;
        while (!g_str_equal(fast->hosts[at[i]]->name, service->node))
            at[i]++;
    }
    for (guint i = 0; i < guests; i++) {
        for (guint host = 0; host < fast->count; host++) {
            const HaService *service = service_of(fast, i);
            const HaFlaps *flaps =
                g_hash_table_lookup(fast->committed->world.status->flaps, fast->hosts[host]->name);

            if (flaps != NULL && flaps->back_s[0] != 0)
                continue; /* it has failed three times, and gets no VM for a while */
            fast->result->checks++;
            if (check_config(fast, service->sid)->failback
                && sharing(fast, at, i, host) < sharing(fast, at, i, at[i]))
                fast_violate(fast, 31, "%s stays on %s, though it would share less on %s",
                             service->sid, service->node, fast->hosts[host]->name);
        }
    }
}

/* Counts the migrations that HA decides on by itself, without retries. */
static void
count_migrations(Fast *fast, int64_t since_ms)
{
    for (guint i = 0; i < fast->result->guests; i++) {
        const HaService *service = service_of(fast, i);
        Migrations *seen = &fast->combined->migrations[i];
        bool migrating = service != NULL && service->target != NULL && service->own_move != NULL
                         && service->own_move->failed == 0;
        if (seen->since_ms != since_ms || fast->unquiet > 0 || !guest_is_fit(fast, service))
            *seen = (Migrations){ since_ms, 0, seen->migrating };
        seen->count += migrating && !seen->migrating;
        seen->migrating = migrating;
        if (seen->count > MOST_MIGRATIONS)
            fast_violate(fast, 31, "vm:%u is migrated %u times though nothing has happened",
                         100 + i, seen->count);
    }
}

void
combined_tick(Fast *fast)
{
    Combined *combined = fast->combined;
    int64_t since_ms = MAX(fast->disturbed_ms, fast->edited_ms);

    count_migrations(fast, since_ms);
    if (!all_is_fit(fast))
        combined->unfit_ms = fast->now_ms;
    if (fast->now_ms - MAX(MAX(since_ms, fast->late_ms), combined->unfit_ms)
        < (int64_t)QUIET_MS * fast_stretch(fast->profile))
        return;
    for (guint i = 0; i < combined->rules->len; i++) {
        fast->result->checks++;
        if (!holds(fast, &g_array_index(combined->rules, Rule, i)))
            fast_violate(fast, 31, "rule%u does not hold though nothing has happened for long", i);
    }
    if (fast->options->domains && !fast->over)
        check_preferences(fast);
}
