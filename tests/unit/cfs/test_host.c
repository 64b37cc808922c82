#include <errno.h>
#include <glib/gstdio.h>
#include <sched.h>
#include <sqlite3.h>
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "cfs/host/virtual.h"

/* One node's daemon without its front ends: what it makes of the database that it finds. */

typedef struct {
    char *folder;
    char *path;
    CfsHost *host;
} Fixture;

static void
set_up(Fixture *fixture, gconstpointer data)
{
    fixture->folder = g_dir_make_tmp("quorate-host-XXXXXX", NULL);
    fixture->path = g_build_filename(fixture->folder, "config.db", NULL);
}

static void
tear_down(Fixture *fixture, gconstpointer data)
{
    static const char *const names[] = { "config.db", "config.db-wal", "config.db-shm",
                                         ".pmxcfs.lockfile", "backup" };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_build_filename(fixture->folder, names[i], NULL);
        g_remove(path);
    }
    g_rmdir(fixture->folder);
    g_free(fixture->folder);
    g_free(fixture->path);
}

static void
start(Fixture *fixture, bool local)
{
    g_autoptr(GError) error = NULL;
    CfsHostSetup setup = { .folder = fixture->folder, .local = local };

    fixture->host = cfs_host_new(&setup, &error);
    g_assert_no_error(error);
}

static void
stop(Fixture *fixture)
{
    g_clear_pointer(&fixture->host, cfs_host_free);
}

static char *
refusal(Fixture *fixture)
{
    g_autoptr(GError) error = NULL;
    CfsHostSetup setup = { .folder = fixture->folder };

    fixture->host = cfs_host_new(&setup, &error);
    g_assert_null(fixture->host);
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    return g_strdup(error->message);
}

static void
on_outcome(const CfsOutcome *outcome, gpointer data)
{
    *(int *)data = cfs_outcome_errno(outcome);
}

static int
change(Fixture *fixture, Update *update)
{
    gint64 end_us = g_get_monotonic_time() + 2 * G_USEC_PER_SEC;
    int errnum = -1;

    /* A node alone is writable once its first epoch is on disk. */
    while (replica_quorum(cfs_host_replica(fixture->host)).state != QUORUM_YES
           && g_get_monotonic_time() < end_us) {
        g_main_context_iteration(NULL, FALSE);
        g_usleep(1000);
    }
    cfs_host_update(fixture->host, update, on_outcome, &errnum, NULL);
    while (errnum == -1) {
        g_main_context_iteration(NULL, TRUE);
    }
    return errnum;
}

static int
put(Fixture *fixture, const char *path, const char *text)
{
    g_autoptr(GBytes) bytes = g_bytes_new(text, strlen(text));
    Update *update = update_new();

    update_write(update, path, bytes);
    return change(fixture, update);
}

static void
assert_content(Fixture *fixture, const char *path, const char *text)
{
    const TreeEntry *entry = tree_lookup(cfs_host_tree(fixture->host), path);

    g_assert_nonnull(entry);
    g_assert_cmpmem(g_bytes_get_data(entry->data, NULL), g_bytes_get_size(entry->data), text,
                    strlen(text));
}

/* `-l` on a node that is in no cluster is no different from the usual. */
static void
test_local_alone(Fixture *fixture, gconstpointer data)
{
    start(fixture, false);
    g_assert_cmpint(put(fixture, "a", "1"), ==, 0);
    stop(fixture);
    start(fixture, true);
    g_assert_cmpint(put(fixture, "b", "2"), ==, 0);
    stop(fixture);
    start(fixture, false);
    g_assert_cmpint(put(fixture, "c", "3"), ==, 0);
    assert_content(fixture, "a", "1");
    assert_content(fixture, "b", "2");
    stop(fixture);
}

/* The known way out of a cluster: with `-l`, corosync.conf is removed; then the node is alone. */
static void
test_taken_out(Fixture *fixture, gconstpointer data)
{
    static const char conf[] = "totem {\n  version: 2\n  cluster_name: c\n  config_version: 1\n}\n"
                               "nodelist {\n  node {\n    name: a\n    nodeid: 1\n"
                               "    ring0_addr: 10.0.0.1\n  }\n  node {\n    name: b\n"
                               "    nodeid: 2\n    ring0_addr: 10.0.0.2\n  }\n}\n";

    start(fixture, false);
    g_assert_cmpint(put(fixture, "a", "1"), ==, 0);
    g_assert_cmpint(put(fixture, "corosync.conf", conf), ==, 0);
    stop(fixture);
    start(fixture, false); /* in a cluster now, and Corosync is not there */
    g_assert_cmpint(put(fixture, "b", "2"), ==, EACCES);
    stop(fixture);
    start(fixture, true);
    Update *update = update_new();
    update_remove(update, "corosync.conf");
    g_assert_cmpint(change(fixture, update), ==, 0);
    stop(fixture);
    start(fixture, false);
    g_assert_cmpint(put(fixture, "c", "3"), ==, 0);
    assert_content(fixture, "a", "1");
    stop(fixture);
}

static void
sql(Fixture *fixture, const char *text)
{
    sqlite3 *db = NULL;

    g_assert_cmpint(sqlite3_open(fixture->path, &db), ==, SQLITE_OK);
    g_assert_cmpint(sqlite3_exec(db, text, NULL, NULL, NULL), ==, SQLITE_OK);
    sqlite3_close(db);
}

/* What SQLite finds in order need not be what we wrote: nobody else may have touched it. */
static void
test_changed_outside(Fixture *fixture, gconstpointer data)
{
    static const char *const edits[] = {
        "UPDATE tree SET data = x'32' WHERE name = 'a'",
        "UPDATE tree SET name = 'z' WHERE name = 'b'",
        "DELETE FROM tree WHERE name = 'c'",
        "UPDATE quorate SET value = x'00' WHERE key = 'tip'",
        "DELETE FROM quorate WHERE key LIKE 'record/boot/%'",
    };

    start(fixture, false);
    g_assert_cmpint(put(fixture, "a", "1"), ==, 0);
    g_assert_cmpint(put(fixture, "b", "1"), ==, 0);
    g_assert_cmpint(put(fixture, "c", "1"), ==, 0);
    stop(fixture);
    g_autofree char *copy = NULL;
    gsize length;
    g_assert_true(g_file_get_contents(fixture->path, &copy, &length, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(edits); i++) {
        g_test_message("%s", edits[i]);
        sql(fixture, edits[i]);
        g_autofree char *why = refusal(fixture);
        g_assert_nonnull(strstr(why, "nothing was changed"));
        g_assert_true(g_file_set_contents(fixture->path, copy, (gssize)length, NULL));
    }
    start(fixture, false);
    assert_content(fixture, "a", "1");
    stop(fixture);
}

static void
test_emptied(Fixture *fixture, gconstpointer data)
{
    g_assert_true(g_file_set_contents(fixture->path, "", 0, NULL));
    g_autofree char *why = refusal(fixture);
    g_assert_nonnull(strstr(why, "the file is empty"));
}

/* By its version in `.vmlist`, clients know whether they have read a guest's file. */
static int64_t
guest_version(CfsVirtual *virtual)
{
    g_autofree char *text = cfs_virtual_text(virtual, cfs_virtual_find(".vmlist"));
    g_autoptr(JsonObject) list = q_json_parse_object(text, -1, NULL);

    return q_json_int(q_json_object(q_json_object(list, "ids"), "100"), "version", 0);
}

static void
test_guest_versions(Fixture *fixture, gconstpointer data)
{
    ReplicaEffect other_tree = { .kind = EFFECT_VISIBLE, .visible = { .all = true } };
    CfsStatusEvents nobody = { 0 };

    start(fixture, false);
    Update *folders = update_new();
    update_mkdir(folders, "nodes");
    update_mkdir(folders, "nodes/a");
    update_mkdir(folders, "nodes/a/qemu-server");
    g_assert_cmpint(change(fixture, folders), ==, 0);
    g_assert_cmpint(put(fixture, "nodes/a/qemu-server/100.conf", "cores: 1\n"), ==, 0);
    g_autoptr(CfsStatus) status = cfs_status_new("a", &nobody);
    g_autoptr(CfsVirtual) virtual = cfs_virtual_new(fixture->host, status);
    int64_t at_first = guest_version(virtual);
    cfs_virtual_visible(virtual, &other_tree);
    int64_t now = guest_version(virtual);
    g_assert_cmpint(at_first, >, 0);
    g_assert_cmpint(now, >, at_first);
    cfs_virtual_visible(virtual, &other_tree);
    g_assert_cmpint(guest_version(virtual), >, now);
    g_clear_pointer(&virtual, cfs_virtual_free);
    stop(fixture);
}

#define ADD(name, func) g_test_add("/cfs/host/" name, Fixture, NULL, set_up, func, tear_down)

/* A host that is given another name is still the member that it was. */
static void
test_renamed(Fixture *fixture, gconstpointer data)
{
    static const char conf[] = "totem {\n  version: 2\n  cluster_name: c\n  config_version: 1\n}\n"
                               "nodelist {\n  node {\n    name: before\n    nodeid: 1\n"
                               "    ring0_addr: 10.0.0.1\n  }\n}\n";

    if (unshare(CLONE_NEWUTS) != 0) {
        g_test_skip("only root has host names of its own");
        return;
    }
    g_assert_cmpint(sethostname("before", strlen("before")), ==, 0);
    start(fixture, false);
    g_assert_cmpint(put(fixture, "corosync.conf", conf), ==, 0);
    stop(fixture);
    g_assert_cmpint(sethostname("after", strlen("after")), ==, 0);
    start(fixture, false);
    g_assert_cmpstr(cfs_host_node(fixture->host), ==, "before");
    stop(fixture);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    ADD("local-alone", test_local_alone);
    ADD("taken-out", test_taken_out);
    ADD("changed-outside", test_changed_outside);
    ADD("emptied", test_emptied);
    ADD("guest-versions", test_guest_versions);
    ADD("renamed", test_renamed);
    return g_test_run();
}
