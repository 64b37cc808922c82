/* Random changes of each kind of file, in random spellings, and random reverts of them. A model
 * says what the result must be, and the file's own parser says whether the result means that. */
#include <string.h>
#include "access/core/user_cfg.h"
#include "base/random.h"
#include "base/section_config.h"
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "guest/core/config.h"
#include "guest/core/mapping.h"
#include "ha/core/fencing/fence_edit.h"
#include "history/revert.h"

enum { OBJECTS = 3, OPTIONS = 3, STEPS = 40, SEEDS = 90 };

typedef struct {
    bool exists;
    int values[OPTIONS]; /* 0: not set */
} Item;

typedef struct {
    Item items[OBJECTS];
    int comments; /* they are only ever added */
} Model;

typedef struct {
    const char *path;
    int fixed; /* this many of the first objects always exist */
    void (*render)(GString *out, int index, const Item *item, bool is_odd);
    char *(*meaning)(const char *text);
    const char *unknown; /* a line that the parser does not understand */
} Format;

/* ------------------------------------------------------------------ formats */

/* @line: has %s for the name and %d for the value */
static void
render_options(GString *out, const Item *item, const char *line, const char *const *names)
{
    for (int i = 0; i < OPTIONS; i++) {
        if (item->values[i] != 0) {
            g_string_append_printf(out, line, names[i], item->values[i]);
        }
    }
}

static char *
sorted_lines(GString *text)
{
    g_auto(GStrv) lines = g_strsplit(text->str, "\n", -1);

    qsort((void *)lines, g_strv_length(lines), sizeof *lines, q_strcmp_ptr);
    g_string_free(text, TRUE);
    return g_strjoinv("\n", lines);
}

static void
render_section(GString *out, int index, const Item *item, bool is_odd)
{
    g_string_append_printf(out, is_odd ? "DIR:  s%d\r\n" : "\ndir: s%d\n", index);
    render_options(out, item, is_odd ? "  %s: %d\r\n" : "\t%s %d\n",
                   (const char *[]){ "bwlimit", "port", "path" });
}

static char *
section_meaning(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < q_section_config_sections(config)->len; i++) {
        const QSection *section = q_section_config_sections(config)->pdata[i];
        g_autoptr(GPtrArray) keys = q_section_keys(section);

        g_string_append_printf(out, "%s %s\n", q_section_id(section), q_section_type(section));
        for (guint k = 0; k < keys->len; k++) {
            g_string_append_printf(out, "%s %s=%s\n", q_section_id(section), (char *)keys->pdata[k],
                                   q_section_get(section, keys->pdata[k], NULL));
        }
    }
    return sorted_lines(out);
}

static void
render_mapping(GString *out, int index, const Item *item, bool is_odd)
{
    g_string_append_printf(out, "\nm%d\n", index);
    render_options(out, item, is_odd ? "  map: node=%s,path=/%d\n" : "\tmap node=%s,path=/%d\n",
                   (const char *[]){ "a", "b", "c" });
}

static char *
mapping_meaning(const char *text)
{
    g_autoptr(GPtrArray) mappings = guest_mapping_list(text);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < mappings->len; i++) {
        const GuestMapping *mapping = mappings->pdata[i];

        g_string_append_printf(out, "%s\n", mapping->id);
        for (char **map = mapping->map; *map != NULL; map++) {
            g_string_append_printf(out, "%s %s\n", mapping->id, *map);
        }
    }
    return sorted_lines(out);
}

static void
render_datacenter(GString *out, int index, const Item *item, bool is_odd)
{
    static const char *const lines[OBJECTS][2] = {
        { "max_workers: %d\n", "Max-Workers = %d\n" },
        { "email_from: a%d@example.com\n", " EMAIL_FROM:a%d@example.com\r\n" },
        { "bwlimit: default=%d\n", "bwlimit = default=%d\n" },
    };

    g_string_append_printf(out, lines[index][is_odd], item->values[0] + 1);
}

static char *
datacenter_meaning(const char *text)
{
    g_autoptr(JsonObject) options = datacenter_parse(text);

    return g_strdup_printf("%d %s %s", (int)q_json_int(options, "max_workers", 0),
                           q_json_string(options, "email_from", ""),
                           q_json_string(options, "bwlimit", ""));
}

/* A user, a pool with its VMs, and a role. */
static void
render_access(GString *out, int index, const Item *item, bool is_odd)
{
    const int *values = item->values;

    if (index == 0) {
        g_string_append_printf(out,
                               is_odd ? "USER: a@pve :1:%d:%d:%d\n" : "user:a@pve:1:%d:%d:%d::::\n",
                               values[0], values[1], values[2]);
        return;
    }
    static const char *const privileges[] = { "VM.Audit", "VM.Backup", "VM.Clone" };
    static const char *const members[] = { "100", "101", "102" };
    g_string_append(out, index == 1 ? "pool:p::" : "role:r:");
    for (int i = 0; i < OPTIONS; i++) {
        if (values[i] != 0) {
            g_string_append(out, index == 1 ? members[i] : privileges[i]);
            g_string_append_c(out, is_odd ? ';' : ',');
        }
    }
    g_string_append(out, ":\n");
}

static char *
access_meaning(const char *text)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(text);

    g_ptr_array_set_size(cfg->strange, 0);
    return user_cfg_text(cfg);
}

/* The VM, its pending changes and a snapshot. */
static void
render_vm(GString *out, int index, const Item *item, bool is_odd)
{
    static const char *const heads[] = { "acpi: 1\n", "\n[PENDING]\n", "\n[s]\nsnaptime: 1\n" };

    g_string_append(out, heads[index]);
    render_options(out, item, is_odd ? "  %s = %d\r\n" : "%s: %d\n",
                   (const char *[]){ "cores", "shares", "sockets" });
}

static char *
vm_meaning(const char *text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    return guest_config_text(config);
}

static void
render_fence(GString *out, int index, const Item *item, bool is_odd)
{
    g_string_append_printf(out, is_odd ? "Device  d%d:1 fence_x" : "device d%d fence_x", index);
    render_options(out, item, is_odd ? " '%s=%d'" : " %s=%d", (const char *[]){ "ip", "x", "y" });
    g_string_append_printf(out, "\nconnect d%d node=a\n", index);
}

static char *
fence_meaning(const char *text)
{
    g_autoptr(GPtrArray) entries = ha_fence_entries(text);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < entries->len; i++) {
        const HaFenceEntry *entry = entries->pdata[i];

        g_string_append_printf(out, "%s %s %u\n", entry->name, entry->agent,
                               entry->connections->len);
        for (guint k = 0; k < entry->options->len; k++) {
            g_string_append_printf(out, "%s %s\n", entry->name, (char *)entry->options->pdata[k]);
        }
    }
    return sorted_lines(out);
}

#define VM "nodes/a/qemu-server/100.conf"

/* clang-format off */
static const Format formats[] = {
    { "storage.cfg",           0,       render_section,    section_meaning,    "??? unknown\n" },
    { "mapping/directory.cfg", 0,       render_mapping,    mapping_meaning,    "\tunknown line\n" },
    { "datacenter.cfg",        OBJECTS, render_datacenter, datacenter_meaning, "??? unknown\n" },
    { "user.cfg",              0,       render_access,     access_meaning,     "unknown:line:\n" },
    { VM,                      2,       render_vm,         vm_meaning,         "??? unknown\n" },
    { "ha/fence.cfg",          OBJECTS, render_fence,      fence_meaning,      "unknown line\n" },
};
/* clang-format on */

static char *
render(const Format *format, const Model *model, QRandom *random)
{
    GString *text = g_string_new(format->unknown);

    for (int i = 0; i < model->comments; i++) {
        g_string_append_printf(text, "#comment %d\n", i);
    }
    for (int i = 0; i < OBJECTS; i++) {
        if (model->items[i].exists) {
            format->render(text, i, &model->items[i], q_random_chance(random, 0.3));
        }
    }
    return g_string_free(text, FALSE);
}

/* ------------------------------------------------------------------ the model */

static bool
is_same(const Item *a, const Item *b)
{
    return a->exists == b->exists && memcmp(a->values, b->values, sizeof a->values) == 0;
}

/* Returns: false if the change from @before to @after cannot be undone in @item */
static bool
undo_item(const Item *before, const Item *after, Item *item)
{
    if (is_same(before, after) || is_same(before, item)) {
        return true;
    }
    if (!before->exists || !after->exists || !item->exists) {
        bool is_unchanged = is_same(after, item);

        *item = *before;
        return is_unchanged;
    }
    for (int i = 0; i < OPTIONS; i++) {
        if (before->values[i] != after->values[i]) {
            if (item->values[i] != after->values[i] && item->values[i] != before->values[i]) {
                return false;
            }
            item->values[i] = before->values[i];
        }
    }
    return true;
}

static void
change(const Format *format, Model *model, QRandom *random)
{
    int index = (int)q_random_below(random, OBJECTS);
    Item *item = &model->items[index];
    bool is_set = format->render == render_access && index > 0;
    int option = format->render == render_datacenter ? 0 : (int)q_random_below(random, OPTIONS);

    if (!item->exists || (index >= format->fixed && q_random_chance(random, 0.2))) {
        *item = (Item){ !item->exists };
    } else {
        item->values[option] = (int)q_random_below(random, is_set ? 2 : 4);
    }
}

/* ------------------------------------------------------------------ the test */

/* Returns: (transfer full) (nullable): the text after the revert of @revision */
static char *
revert(const HistoryLog *log, const char *path, uint64_t revision, bool and_later)
{
    g_autoptr(HistoryPlan) plan = history_plan_new();
    g_autofree char *key = history_key(path);
    HistoryRequest request = { key, revision, and_later, .may_edit_by_hand = true };

    if (!history_plan_add(plan, log, &request, NULL)) {
        return NULL;
    }
    const HistoryWrite *write = history_plan_find(plan, key);
    return history_text(write != NULL ? write->result
                                      : history_log_at(log, key, UINT64_MAX)->content);
}

/* Reverts a revision before @now in models[now]. Returns: (transfer full) (nullable): the text */
static char *
check_revert(const HistoryLog *log, const Format *format, Model *models, int now, QRandom *random)
{
    int revision = (int)q_random_between(random, 2, now - 1);
    const Model *before = &models[revision - 1], *after = &models[revision];
    Model expected = models[now];
    bool is_possible = true, has_effect = false;

    for (int i = 0; i < OBJECTS; i++) {
        has_effect |= !is_same(&before->items[i], &after->items[i]);
        is_possible &= undo_item(&before->items[i], &after->items[i], &expected.items[i]);
    }
    if (!has_effect) {
        return NULL;
    }
    bool and_later = q_random_chance(random, 0.3) && before->comments == expected.comments;
    char *result = revert(log, format->path, revision, and_later);
    expected = and_later ? *before : expected;
    if (result == NULL || !(is_possible || and_later)) {
        /* A VM's conflicting edit is tried again as `qm set` would undo it. */
        g_assert_true(result == NULL || format->render == render_vm);
        g_assert_false(is_possible || and_later);
        g_free(result);
        return NULL;
    }
    g_autofree char *text = render(format, &expected, random);
    g_autofree char *got = format->meaning(result), *wanted = format->meaning(text);
    g_assert_cmpstr(got, ==, wanted);
    g_assert_nonnull(strstr(result, format->unknown));
    for (int i = 0; i < expected.comments; i++) {
        g_autofree char *comment = g_strdup_printf("#comment %d\n", i);

        g_assert_nonnull(strstr(result, comment));
    }
    models[now] = expected;
    return result;
}

static void
run_seed(uint64_t seed, int *reverts)
{
    const Format *format = &formats[seed % G_N_ELEMENTS(formats)];
    g_autoptr(HistoryLog) log = history_log_new();
    Model models[STEPS] = { 0 };
    QRandom random;

    q_random_seed(&random, seed);
    for (int i = 0; i < format->fixed; i++) {
        models[0].items[i].exists = true;
    }
    for (int now = 1; now < STEPS; now++) {
        models[now] = models[now - 1];
        char *text = now > 2 && q_random_chance(&random, 0.4)
                         ? check_revert(log, format, models, now, &random)
                         : NULL;

        *reverts += text != NULL;
        if (text == NULL && q_random_chance(&random, 0.1)) {
            models[now].comments++;
        } else if (text == NULL) {
            change(format, &models[now], &random);
        }
        g_autoptr(GBytes) content =
            history_bytes(text != NULL ? text : render(format, &models[now], &random));
        HistoryVersion *version = history_version_new(format->path, now, content, 0, "a");
        /* The model does not know how a command treats a VM's pending changes. */
        version->source = format->render == render_vm || q_random_chance(&random, 0.5)
                              ? HISTORY_BY_HAND
                              : HISTORY_BY_COMMAND;
        history_log_observe(log, version);
    }
}

static void
test_random_reverts(void)
{
    int reverts = 0;

    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        g_test_message("seed %u", (unsigned)seed);
        run_seed(seed, &reverts);
    }
    g_assert_cmpint(reverts, >, 3 * SEEDS);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/revert/meaning", test_random_reverts);
    return g_test_run();
}
