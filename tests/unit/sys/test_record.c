#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include "base/format_version.h"
#include "sys/file.h"
#include "sys/process.h"
#include "sys/record.h"

typedef struct {
    QRecordKind kind;
    const char *name;
    const char *text; /* as releases up to 0.4.0 write it */
    bool is_bound;
} Case;

/* clang-format off */
static const Case cases[] = {
    { Q_RECORD_JOIN,         "join.json",                    "{\"step\":\"files\"}", false },
    { Q_RECORD_SHUTDOWN,     "cluster-shutdown.json",        "{\"boot\":\"b\"}",     true },
    { Q_RECORD_BACKUP_TASK,  "backup-tasks/4711",            "{\"vms\":\"100\"}",    true },
    { Q_RECORD_JOB_STATE,    "replication/100-0.json",       "{\"last_sync\":1}",    true },
    { Q_RECORD_LEFT_DISKS,   "left/100.json",                "{\"volumes\":[]}",     true },
    { Q_RECORD_COPY_REPORTS, "copy-reports.json",            "{\"time\":1}",         true },
    { Q_RECORD_REPLICA,      "replica/100/100-0.json",       "{\"state\":\"idle\"}", false },
    { Q_RECORD_DURABILITY,   "replica/100/100-0.durability", "{}",                   false },
    { Q_RECORD_OWN_DISKS,    "disks/100.json",               "{\"state\":\"idle\"}", false },
    { Q_RECORD_TWINS,        "twins/100.json",               "{}",                   false },
    { Q_RECORD_DIVERGED,     "diverged/diverged-100-1.json", "{\"volumes\":[]}",     false },
    { Q_RECORD_PRESENCE,     "presence.json",                "{}",                   false },
};
/* clang-format on */
static_assert(G_N_ELEMENTS(cases) == Q_RECORD_KINDS);

static char *root;

/* Each test has its own. */
static const char *
top(void)
{
    g_autofree char *path = g_build_filename(root, g_test_get_path(), NULL);

    g_assert_true(q_file_make_dir(path, 0700, NULL));
    return g_intern_string(path);
}

static char *
path_of(const Case *one)
{
    char *path = g_build_filename(top(), one->name, NULL);
    g_autofree char *directory = g_path_get_dirname(path);

    g_assert_true(q_file_make_dir(directory, 0700, NULL));
    return path;
}

static void
put(const char *path, const char *text)
{
    g_assert_true(g_file_set_contents(path, text, -1, NULL));
}

static void
assert_holds(const char *path, const char *text)
{
    g_autofree char *found = q_file_read(path, 4096, NULL, NULL);

    g_assert_cmpstr(found, ==, text);
}

static void
note_fault(const char *path, QRecordResult result, const char *remedy, gpointer reported)
{
    g_assert_cmpstr(remedy, !=, "");
    g_assert_cmpint(*(QRecordResult *)reported, ==, Q_RECORD_FOUND);
    *(QRecordResult *)reported = result;
}

static void
assert_result(const Case *one, const char *path, QRecordResult expected)
{
    static const QError codes[] = { [Q_RECORD_MISSING] = Q_ERROR_NOT_FOUND,
                                    [Q_RECORD_DAMAGED] = Q_ERROR_IO,
                                    [Q_RECORD_NEWER] = Q_ERROR_UNSUPPORTED };
    QRecordResult reported = Q_RECORD_FOUND;
    g_autoptr(GError) error = NULL;
    g_autofree char *text = NULL;

    g_assert_cmpint(q_record_read_text(one->kind, path, &text, &error), ==, expected);
    g_assert_cmpstr(text, ==, expected == Q_RECORD_FOUND ? one->text : NULL);
    if (expected != Q_RECORD_FOUND) {
        g_assert_error(error, Q_ERROR, (int)codes[expected]);
        g_assert_nonnull(strstr(error->message, path));
    }
    q_records_check(top(), note_fault, &reported);
    g_assert_cmpint(reported, ==, expected == Q_RECORD_MISSING ? Q_RECORD_FOUND : expected);
}

static void
test_missing_and_found(gconstpointer data)
{
    const Case *one = data;
    g_autofree char *path = path_of(one);

    assert_result(one, path, Q_RECORD_MISSING);
    g_assert_true(q_record_remove(one->kind, path, NULL));
    put(path, one->text);
    assert_result(one, path, Q_RECORD_FOUND);
    g_assert_true(q_record_write_text(one->kind, path, one->text, NULL));
    assert_result(one, path, Q_RECORD_FOUND);
    g_assert_true(q_record_remove(one->kind, path, NULL));
    assert_result(one, path, Q_RECORD_MISSING);
}

static void
test_damaged(gconstpointer data)
{
    static const char *const texts[] = { "", "{\"ste", "[]", "{\"format-version\":\"x\"}" };
    const Case *one = data;
    g_autofree char *path = path_of(one);
    g_autofree char *name = g_strdelimit(g_strdup(one->name), "/", '-');
    g_autofree char *kept = g_build_filename(top(), "damaged", name, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_test_message("'%s'", texts[i]);
        put(path, texts[i]);
        assert_result(one, path, Q_RECORD_DAMAGED);
        g_assert_true(i % 2 == 0 ? q_record_write_text(one->kind, path, one->text, NULL)
                                 : q_record_remove(one->kind, path, NULL));
        assert_result(one, path, i % 2 == 0 ? Q_RECORD_FOUND : Q_RECORD_MISSING);
        assert_holds(kept, texts[i]);
    }
}

static void
test_newer(gconstpointer data)
{
    const Case *one = data;
    g_autofree char *path = path_of(one);
    g_autofree char *text =
        g_strdup_printf("{\"format-version\":%d,\"cluster-id\":\"a\"}", FORMAT_VERSION + 1);

    g_assert_true(q_records_set_cluster(top(), "b", NULL));
    put(path, text);
    assert_result(one, path, Q_RECORD_NEWER);
    g_assert_false(q_record_check_not_newer(one->kind, path, NULL));
    g_assert_false(q_record_write_text(one->kind, path, one->text, NULL));
    g_assert_false(q_record_remove(one->kind, path, NULL));
    assert_holds(path, text);
}

static void
test_later_cluster(gconstpointer data)
{
    static const struct timespec long_ago[2] = { { .tv_sec = 1 }, { .tv_sec = 1 } };
    const Case *one = data;
    g_autofree char *path = path_of(one);
    QRecordResult elsewhere = one->is_bound ? Q_RECORD_MISSING : Q_RECORD_FOUND;

    /* Without an id, a record is of the cluster in which the node was upgraded. */
    put(path, one->text);
    g_assert_cmpint(utimensat(AT_FDCWD, path, long_ago, 0), ==, 0);
    g_assert_true(q_records_set_cluster(top(), "a", NULL));
    g_assert_true(q_records_set_cluster(top(), "a", NULL));
    assert_result(one, path, Q_RECORD_FOUND);
    g_assert_true(q_records_set_cluster(top(), "b", NULL));
    assert_result(one, path, elsewhere);
    put(path, one->text); /* after a downgrade */
    assert_result(one, path, Q_RECORD_FOUND);

    g_assert_true(q_record_write_text(one->kind, path, one->text, NULL));
    g_assert_true(q_records_set_cluster(top(), "c", NULL));
    assert_result(one, path, elsewhere);
    g_assert_true(q_records_set_cluster(top(), "b", NULL)); /* the join was undone */
    assert_result(one, path, Q_RECORD_FOUND);
}

static void
test_incomplete_join(void)
{
    static const char *const texts[] = { "{}", "{\"step\":\"databasf\"}", "{\"step\":3}" };
    g_autofree char *path = path_of(&cases[0]);

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        put(path, texts[i]);
        assert_result(&cases[0], path, Q_RECORD_DAMAGED);
    }
}

int
main(int argc, char **argv)
{
    static const struct {
        const char *name;
        GTestDataFunc run;
    } tests[] = { { "missing-and-found", test_missing_and_found },
                  { "damaged", test_damaged },
                  { "newer", test_newer },
                  { "later-cluster", test_later_cluster } };

    g_test_init(&argc, &argv, NULL);
    root = g_dir_make_tmp("record-XXXXXX", NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        for (size_t k = 0; k < G_N_ELEMENTS(tests); k++) {
            g_autofree char *name =
                g_strdup_printf("/sys/record/%s/%s", tests[k].name, cases[i].name);

            g_test_add_data_func(name, &cases[i], tests[k].run);
        }
    }
    g_test_add_func("/sys/record/incomplete-join", test_incomplete_join);
    int status = g_test_run();
    g_assert_cmpint(q_run((const char *const[]){ "rm", "-r", root, NULL }, NULL, NULL, NULL, NULL),
                    ==, 0);
    g_free(root);
    return status;
}
