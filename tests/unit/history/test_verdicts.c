/* Random changes of cluster.fw, and random reverts of them. The result must give every packet the
 * verdict that a model expects, and a refusal needs a later change of the same section. */
#include <string.h>
#include "base/random.h"
#include "firewall/core/file.h"
#include "firewall/core/verdict.h"
#include "history/objects.h"

enum { PORTS = 3, HOSTS = 3, STEPS = 24, IDS = STEPS + 1, SEEDS = 60 };
enum { RULES, USED_GROUP, SPARE_GROUP, ADMINS, BANNED, SPARE_SET, SECTIONS };

static const char *const headers[SECTIONS] = {
    "[RULES]",           "[group used]",  "[group spare]", "[IPSET management]",
    "[IPSET blacklist]", "[IPSET spare]",
};

/* Each rule has an ID of its own; the entries of a set have the IDs 1 to HOSTS. */
typedef struct {
    bool exists;
    int values[IDS]; /* by ID; 0: absent */
    int order[IDS];  /* the IDs of the rules, up to a 0 */
} Section;

typedef struct {
    Section sections[SECTIONS];
} Model;

static int
place_of(const Section *section, int id)
{
    int place = 0;

    while (section->order[place] != id) {
        place++;
    }
    return place;
}

static void
take_out(Section *section, int id)
{
    for (int place = place_of(section, id); section->order[place] != 0; place++) {
        section->order[place] = section->order[place + 1];
    }
}

static void
put_in(Section *section, int id, QRandom *random)
{
    int count = place_of(section, 0), place = (int)q_random_between(random, 0, count);

    memmove(&section->order[place + 1], &section->order[place], (count - place) * sizeof(int));
    section->order[place] = id;
}

/* A rule's value selects its action and port. */
static void
change_rules(Section *section, int new_id, QRandom *random)
{
    int count = place_of(section, 0), action = count == 0 ? 0 : (int)q_random_below(random, 5);
    int id = action < 2 ? new_id : section->order[q_random_below(random, count)];

    if (action == 2 || action == 3) {
        take_out(section, id);
    }
    if (action < 2 || action == 3) {
        put_in(section, id, random);
    }
    if (action != 3) {
        section->values[id] = action == 2 ? 0 : (int)q_random_between(random, 1, 2 * PORTS);
    }
}

static void
change(Model *model, int step, QRandom *random)
{
    int index = q_random_chance(random, 0.4) ? RULES : (int)q_random_below(random, SECTIONS);
    Section *section = &model->sections[index];

    if (!section->exists || (index > USED_GROUP && q_random_chance(random, 0.25))) {
        *section = (Section){ !section->exists };
    } else if (index < ADMINS) {
        change_rules(section, step, random);
    } else {
        section->values[q_random_between(random, 1, HOSTS)] = (int)q_random_below(random, 2);
    }
}

/* A second port tells the rule's ID. Sections come in any order. */
static char *
render(const Model *model, QRandom *random)
{
    GString *text = g_string_new("# note\n[OPTIONS]\nenable: 1\n");
    int first = (int)q_random_below(random, SECTIONS);

    for (int i = 0; i < SECTIONS; i++) {
        int index = (first + i) % SECTIONS;
        const Section *section = &model->sections[index];

        g_string_append_printf(text, "\n%s\n", section->exists ? headers[index] : "");
        g_string_append(text, index == RULES ? "GROUP used\n" : "");
        for (const int *id = section->order; *id != 0; id++) {
            int value = section->values[*id];

            g_string_append_printf(text, "IN %s %s tcp -dport %d,%d\n",
                                   value % 2 == 0 ? "ACCEPT" : "REJECT",
                                   q_random_chance(random, 0.3) ? " -proto" : "-p",
                                   22 + ((value - 1) / 2), 1000 + *id);
        }
        for (int host = 1; index >= ADMINS && host <= HOSTS; host++) {
            if (section->values[host] != 0) {
                g_string_append_printf(text, "192.0.2.%d%s\n", host,
                                       q_random_chance(random, 0.3) ? "/32" : "");
            }
        }
    }
    return g_string_free(text, FALSE);
}

static char *
verdicts_of(const char *text)
{
    g_autoptr(FwInputs) inputs = fw_inputs_new("a", NULL, NULL);
    GString *verdicts = g_string_new(NULL);

    fw_inputs_set_text(inputs, FW_CLUSTER_PATH, text);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    g_assert_cmpuint(ruleset->errors->len, ==, 0);
    g_assert_nonnull(ruleset->host_in);
    for (int host = 1; host <= HOSTS + 1; host++) {
        g_autofree char *source = g_strdup_printf("192.0.2.%d", host);

        for (int port = 22; port < 22 + PORTS; port++) {
            FwPacket packet = { 4, FW_PROTO_TCP, .sport = 40000, .dport = port };

            q_ip_parse(source, &packet.source);
            q_ip_parse("10.0.0.1", &packet.dest);
            g_string_append_c(verdicts, (char)('0' + fw_judge(ruleset->host_in, &packet).verdict));
        }
    }
    return g_string_free(verdicts, FALSE);
}

/* ------------------------------------------------------------------ what a revert must do */

typedef struct {
    const Section *before, *after, *current;
} Sides;

static int
undone(int before, int after, int current)
{
    g_assert_true(before == after || current == after || current == before);
    return before == after ? current : before;
}

/* Returns: 1 if rule @a precedes rule @b, -1 if it follows it, 0 unless @section has both */
static int
order_in(const Section *section, int a, int b)
{
    if (section->values[a] == 0 || section->values[b] == 0) {
        return 0;
    }
    return place_of(section, a) < place_of(section, b) ? 1 : -1;
}

/* The model fixes the order of all pairs of rules that have ever met, unless a later change has
 * moved one of them past a rule that returns. */
static void
check_order(Sides sides, const Section *result)
{
    for (const int *a = result->order; *a != 0; a++) {
        bool was_moved = false;

        for (const int *b = result->order; *b != 0; b++) {
            was_moved |= order_in(sides.after, *a, *b) * order_in(sides.current, *a, *b) < 0;
        }
        for (const int *b = result->order; *b != 0; b++) {
            int before = order_in(sides.before, *a, *b), after = order_in(sides.after, *a, *b);
            int current = order_in(sides.current, *a, *b);
            int wanted = current != 0 ? (before * after < 0 ? before : current)
                         : sides.current->values[*a] != 0 && !was_moved ? before
                                                                        : 0;

            g_assert_true(a == b || wanted == 0 || wanted == order_in(result, *a, *b));
        }
    }
}

static const FwSection *
find_section(const FwFile *file, int index)
{
    static const char *const names[] = {
        NULL, "used", "spare", "management", "blacklist", "spare"
    };

    return index == RULES ? file->rules
                          : g_hash_table_lookup(
                              index < ADMINS ? file->group_names : file->set_names, names[index]);
}

/* Takes the order of the rules from @parsed, after checking it. */
static Section
expected_section(Sides sides, const FwSection *parsed, int index)
{
    Section expected = { undone(sides.before->exists, sides.after->exists, sides.current->exists) };
    guint count = index == RULES;

    for (int id = 1; id < IDS; id++) {
        expected.values[id] =
            undone(sides.before->values[id], sides.after->values[id], sides.current->values[id]);
        count += expected.values[id] != 0;
    }
    g_assert_cmpint(parsed != NULL, ==, expected.exists);
    g_assert_cmpuint(parsed != NULL ? parsed->items->len : 0, ==, count);
    for (guint i = 0, place = 0; index < ADMINS && i < count; i++) {
        const char *ports = fw_section_item(parsed, i)->words->fields[FW_FIELD_DPORT];

        if (ports != NULL) {
            expected.order[place] = (int)g_ascii_strtoll(strchr(ports, ',') + 1, NULL, 10) - 1000;
            g_assert_cmpint(expected.values[expected.order[place++]], !=, 0);
        }
    }
    check_order(sides, &expected);
    return expected;
}

static bool
is_same(const Section *a, const Section *b)
{
    return a->exists == b->exists && memcmp(a->values, b->values, sizeof a->values) == 0
           && memcmp(a->order, b->order, sizeof a->order) == 0;
}

/* Returns: whether the revert of @revision was possible */
static bool
check_revert(const Model *models, char **texts, int revision, QRandom *random)
{
    g_auto(HistoryRefusal) refusal = { 0 };
    g_autofree char *result = history_objects_undo(FW_CLUSTER_PATH, texts[revision - 1],
                                                   texts[revision], texts[STEPS - 1], &refusal);
    g_autoptr(FwFile) file = fw_file_parse(FW_FILE_CLUSTER, result);
    bool may_refuse = false;
    Model expected;

    for (int i = 0; i < SECTIONS; i++) {
        Sides sides = { &models[revision - 1].sections[i], &models[revision].sections[i],
                        &models[STEPS - 1].sections[i] };

        may_refuse |= !is_same(sides.before, sides.after) && !is_same(sides.after, sides.current);
        if (result != NULL) {
            expected.sections[i] = expected_section(sides, find_section(file, i), i);
        }
    }
    if (result == NULL) {
        g_assert_true(may_refuse);
        return false;
    }
    g_autofree char *text = render(&expected, random);
    g_autofree char *got = verdicts_of(result), *wanted = verdicts_of(text);
    g_assert_cmpstr(got, ==, wanted);
    g_assert_true(g_str_has_prefix(result, "# note\n"));
    return true;
}

static void
test_random_reverts(void)
{
    int reverts = 0;

    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        Model models[STEPS] = { { { { true }, { true } } } };
        g_auto(GStrv) texts = g_new0(char *, STEPS + 1);
        QRandom random;

        q_random_seed(&random, seed);
        for (int step = 0; step < STEPS; step++) {
            if (step > 0) {
                models[step] = models[step - 1];
                change(&models[step], step, &random);
            }
            texts[step] = render(&models[step], &random);
        }
        for (int revision = 1; revision < STEPS; revision++) {
            g_test_message("seed %u, revision %d", (unsigned)seed, revision);
            reverts += check_revert(models, texts, revision, &random);
        }
    }
    g_test_message("%d reverts", reverts);
    g_assert_cmpint(reverts, >, SEEDS * STEPS / 2);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/revert/verdicts", test_random_reverts);
    return g_test_run();
}
