#include <string.h>
#include "base/random.h"
#include "base/sorted.h"
#include "history/core/diff.h"
#include "history/core/secrets.h"
#include "history/revert.h"

#define VM "nodes/a/qemu-server/100.conf"

enum { OPTIONS = 6, STEPS = 40, SEEDS = 100 };

static void
record(HistoryLog *log, const char *path, uint64_t number, const char *text, HistorySource source)
{
    g_autoptr(GBytes) content = text != NULL ? history_bytes(g_strdup(text)) : NULL;
    HistoryVersion *version = history_version_new(path, number, content, 0, "a");

    version->source = source;
    history_log_observe(log, version);
}

/* Returns: (transfer full): the text after the revert; "absent"; NULL: it is refused */
static char *
revert(const HistoryLog *log, const char *path, HistoryRequest request)
{
    g_autoptr(HistoryPlan) plan = history_plan_new();
    g_autofree char *key = history_key(path);

    request.key = key;
    request.may_edit_by_hand = true;
    if (!history_plan_add(plan, log, &request, NULL)) {
        return NULL;
    }
    const HistoryWrite *write = history_plan_find(plan, key);
    GBytes *result = write != NULL ? write->result : history_log_at(log, key, UINT64_MAX)->content;
    return result != NULL ? history_text(result) : g_strdup("absent");
}

/* ------------------------------------------------------------------ random changes */

/* The model of a file: a value for each option; 0: it is not set. */
typedef struct {
    int values[OPTIONS];
} Model;

typedef struct {
    const char *path;
    const char *fixed[OPTIONS], *options[OPTIONS]; /* lines before each option, and its name */
} Format;

static const Format formats[] = {
    { VM,
      { "acpi: 1\n" },
      { "cores: ", "cpuunits: ", "memory: 10", "name: n", "shares: ", "sockets: " } },
    { "datacenter.cfg", { "#note\n" }, { "a: ", "b: ", "c: ", "d: ", "e: ", "f: " } },
    { "storage.cfg",
      { "dir: x\n", [3] = "\ndir: y\n" },
      { "\ta x", "\tb x", "\tc x", "\ta y", "\tb y", "\tc y" } },
    { "user.cfg",
      { "#note\n" },
      { "group:a::", "group:b::", "pool:a:", "pool:b:", "role:a:", "role:b:" } },
    { "firewall/100.fw",
      { "#a\n", "#b\n", "#c\n", "#d\n", "#e\n", "#f\n" },
      { "A", "B", "C", "D", "E", "F" } },
};

static char *
render(const Format *format, const Model *model)
{
    GString *text = g_string_new(NULL);

    for (int i = 0; i < OPTIONS; i++) {
        g_string_append(text, format->fixed[i] != NULL ? format->fixed[i] : "");
        if (model->values[i] != 0) {
            g_string_append_printf(text, "%s%d\n", format->options[i], model->values[i]);
        }
    }
    return g_string_free(text, FALSE);
}

/* The order of options within a section has no meaning. */
static char *
sort_sections(const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (size_t start = 0, end = 0; lines[end] != NULL; end++) {
        if (lines[end][0] == '\0' || lines[end][0] == '#') {
            qsort((void *)(lines + start), end - start, sizeof *lines, q_strcmp_ptr);
            start = end + 1;
        }
    }
    return g_strjoinv("\n", lines);
}

/* Reverts a random revision before @now, alone or with all later ones, in models[now]. */
static void
check_random_revert(const HistoryLog *log, const Format *format, Model *models, int now,
                    QRandom *random)
{
    int revision = (int)q_random_between(random, 2, now - 1);
    const Model *before = &models[revision - 1], *after = &models[revision];
    bool and_later = q_random_chance(random, 0.3) && memcmp(before, after, sizeof(Model)) != 0;
    bool conflicts = false;
    Model expected = and_later ? *before : models[now];

    for (int i = 0; !and_later && i < OPTIONS; i++) {
        if (before->values[i] != after->values[i]) {
            conflicts |=
                expected.values[i] != after->values[i] && expected.values[i] != before->values[i];
            expected.values[i] = before->values[i];
        }
    }
    g_autofree char *result =
        revert(log, format->path, (HistoryRequest){ NULL, revision, and_later });
    g_assert_cmpint(result == NULL, ==, conflicts);
    if (result != NULL) {
        g_autofree char *text = render(format, &expected);
        g_autofree char *got = sort_sections(result), *wanted = sort_sections(text);

        g_assert_cmpstr(got, ==, wanted);
        models[now] = expected;
    }
}

static void
test_random_changes(void)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const Format *format = &formats[seed % G_N_ELEMENTS(formats)];
        g_autoptr(HistoryLog) log = history_log_new();
        Model models[STEPS] = { 0 };
        QRandom random;

        g_test_message("seed %u", (unsigned)seed);
        q_random_seed(&random, seed);
        for (int now = 1; now < STEPS; now++) {
            models[now] = models[now - 1];
            if (now > 2 && q_random_chance(&random, 0.5)) {
                check_random_revert(log, format, models, now, &random);
            } else {
                int value = (int)q_random_below(&random, 4);

                models[now].values[q_random_below(&random, OPTIONS)] = value;
            }
            g_autofree char *text = render(format, &models[now]);
            record(log, format->path, now, text,
                   q_random_chance(&random, 0.5) ? HISTORY_BY_HAND : HISTORY_BY_COMMAND);
        }
    }
}

static void
test_random_diffs(void)
{
    QRandom random;

    q_random_seed(&random, 1);
    for (int round = 0; round < 2000; round++) {
        static const char *const words[] = { "a", "b", "c" };
        g_autoptr(GPtrArray) old = g_ptr_array_new(), new = g_ptr_array_new();

        for (int i = 0; i < round % 30; i++) {
            const char *word = words[q_random_below(&random, 3)];

            g_ptr_array_add(q_random_chance(&random, 0.5) ? old : new, (gpointer)word);
        }
        g_autoptr(GArray) hunks = history_diff(old, new);
        for (guint i = hunks->len; i-- > 0;) {
            HistoryHunk hunk = g_array_index(hunks, HistoryHunk, i);

            g_ptr_array_remove_range(old, hunk.old_start, hunk.old_end - hunk.old_start);
            while (hunk.new_end > hunk.new_start) {
                g_ptr_array_insert(old, (gint)hunk.old_start, new->pdata[--hunk.new_end]);
            }
        }
        g_assert_cmpmem(old->pdata, old->len * sizeof(char *), new->pdata,
                        new->len * sizeof(char *));
    }
}

/* ------------------------------------------------------------------ cases */

static void
test_cases(void)
{
    /* The change from the first text to the second is reverted. The third is a later one by hand.
     */
    /* clang-format off */
    static const struct {
        const char *path, *texts[3], *expected;
        HistoryRequest request;
    } cases[] = {
        { "priv/shadow.cfg", { "old", "new", NULL }, "new", { .and_later = true } },
        { "priv/storage/nas.pw", { "old", NULL, NULL }, "absent" },
        { "corosync.conf", { "old", "new", "new" }, "new" },
        { "ha/fence.cfg", { "device a x ip=1 password='o ld' b=1\n", "device a x ip=2 password=new b=1\n", NULL },
          "device a x ip=1 password=new b=1\n", { .and_later = true } },
        { "ha/fence.cfg", { "device a x -p old\n", "", "" }, "device a x\n" },
        { "user.cfg", { "acl:1:/:a@pve:R:\n", "acl:1:/:a@pve,b@pve:R:\n", "acl:1:/:a@pve,b@pve,c@pve:R:\n" },
          "acl:1:/:a@pve:R:\nacl:1:/:c@pve:R:\n" },
        { "storage.cfg", { "dir: a\n\tpath /a\n", "", "dir: b\n\tpath /b\n" }, "dir: a\n\tpath /a\n\ndir: b\n\tpath /b\n" },
        { "storage.cfg", { "", "dir: a\n\tpath /a\n", "dir: a\n\tpath /b\n" }, NULL },
        { "replication.cfg", { "local: 100-0\n\ttarget b\n\n", "local: 100-0\n\ttarget a\n\n", NULL },
          "local: 100-0\n\ttarget a\n\n", { .and_later = true } },
        { VM, { "cores: 1\n", "cores: 2\n", "cores: 2\n" }, "cores: 2\n\n[PENDING]\ncores: 1\n", { .vm_is_running = true } },
        { VM, { "cipassword: old\n", "cipassword: new\n", NULL }, "cipassword: new\n", { .and_later = true } },
        { VM, { "scsi0: s:vm-100-disk-0,size=1G\n", "scsi0: s:vm-100-disk-0,size=1G,ssd=1\n", "scsi0: s:vm-100-disk-0,size=2G,ssd=1\n" },
          "scsi0: s:vm-100-disk-0,size=2G\n" },
        { VM, { "cores: 1\n", "cores: 1\nlock: suspended\nvmstate: s:vm-100-state-a\n", NULL },
          "cores: 1\nlock: suspended\nvmstate: s:vm-100-state-a\n", { .and_later = true } },
        { VM, { "name: first\n", NULL, "name: second\n" }, NULL },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HistoryLog) log = history_log_new();
        HistoryRequest request = cases[i].request;

        g_test_message("case %zu", i);
        for (int k = 0; k < 3; k++) {
            record(log, cases[i].path, k + 1, cases[i].texts[k],
                   k < 2 ? HISTORY_BY_COMMAND : HISTORY_BY_HAND);
        }
        request.revision = 2;
        g_autofree char *result = revert(log, cases[i].path, request);
        g_assert_cmpstr(result, ==, cases[i].expected);
    }
}

/* Generated keys give way to the originals only if ordinary files were deleted with them. */
static void
test_generated_keys(void)
{
    static const char *const keys[] = { "authkey.pub", "priv/authkey.key", "pve-root-ca.pem",
                                        "priv/pve-root-ca.key" };
    g_autoptr(HistoryLog) log = history_log_new();
    HistoryRequest all = { .revision = 2, .and_later = true, .with_all_files = true };

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        record(log, keys[i], 1, "original", HISTORY_FOUND);
        record(log, keys[i], 2, NULL, HISTORY_BY_HAND);
        record(log, keys[i], 3, "generated", HISTORY_BY_COMMAND);
        HistoryVersion *generated = history_log_find(log, keys[i], 3);
        g_free(generated->command);
        generated->command = g_strdup("quorate-apid");
    }
    g_autofree char *replaced = revert(log, keys[0], all);
    g_assert_cmpstr(replaced, ==, "generated");

    record(log, "storage.cfg", 1, "dir: a\n", HISTORY_FOUND);
    record(log, "storage.cfg", 2, NULL, HISTORY_BY_HAND);
    g_autofree char *lost = revert(log, keys[0], all);
    g_assert_cmpstr(lost, ==, "original");
    g_autofree char *alone = revert(log, keys[0], (HistoryRequest){ .revision = 2 });
    g_assert_cmpstr(alone, ==, "generated");

    record(log, keys[1], 4, "by hand", HISTORY_BY_HAND);
    g_autofree char *paired = revert(log, keys[0], all);
    g_assert_cmpstr(paired, ==, "generated");
}

static void
test_secrets_are_masked(void)
{
    static const char *const cases[][2] = {
        { VM, "CiPassword = hidden" },
        { VM, "#cipassword: hidden" },
        { VM, "args: -object secret,id=a,data=hidden" },
        { "datacenter.cfg", "http_proxy: http://ada:a@hidden@proxy:80" },
        { "domains.cfg", "\tclient-key hidden" },
        { "domains.cfg", "\ttfa type=yubico,id=1,key=hidden" },
        { "ha/fence.cfg",
          "device a fence_x passwd=\"a hidden\" --password hidden -p hidden community = hidden" },
        { "ha/fence.cfg", "device a fence_x 'password=a hidden'" },
        { "notifications.cfg", "\turl https://example.com/hidden" },
        { "notifications.cfg", "\theader name=A,value=hidden" },
        { "sdn/ipams.cfg", "\ttoken hidden" },
        { "user.cfg", "user:ada@pve:1:0:::::hidden:" },
        { "priv/token.cfg", "hidden" },
        { "notes", "-----BEGIN PRIVATE KEY-----\nhidden" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GBytes) content = history_bytes(g_strconcat(cases[i][1], "\n", NULL));
        g_autofree char *diff =
            history_show((HistorySide){ 0 }, (HistorySide){ cases[i][0], content });

        g_assert_cmpstr(strstr(diff, "hidden") != NULL ? diff : NULL, ==, NULL);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/revert/cases", test_cases);
    g_test_add_func("/revert/secrets-are-masked", test_secrets_are_masked);
    g_test_add_func("/revert/generated-keys", test_generated_keys);
    g_test_add_func("/revert/random-diffs", test_random_diffs);
    g_test_add_func("/revert/random-changes", test_random_changes);
    return g_test_run();
}
