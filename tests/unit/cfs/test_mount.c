#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "cfs/client/client_priv.h"
#include "cfs/daemon/daemon.h"

/* A real mount of a real daemon of one node; the calls come from another thread. */

typedef struct {
    char *folder;
    char *socket;
    char *mountpoint;
    CfsDaemon *daemon;
    GMainLoop *loop;
    void (*body)(void);
} World;

static const char *mountpoint; /* of the running case */
static CfsClient *client;      /* likewise */

static gboolean
on_quit(gpointer data)
{
    g_main_loop_quit(data);
    return G_SOURCE_REMOVE;
}

static gpointer
body_thread(gpointer data)
{
    World *world = data;
    g_autoptr(GError) error = NULL;

    client = cfs_client_connect_path(world->socket, "test", &error);
    g_assert_no_error(error);
    world->body();
    cfs_client_free(client);
    g_idle_add(on_quit, world->loop);
    return NULL;
}

static void
remove_tree(const char *folder)
{
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(folder, name, NULL);
        if (g_file_test(path, G_FILE_TEST_IS_DIR)) {
            remove_tree(path);
        }
        unlink(path);
    }
    rmdir(folder);
}

static void
run(gconstpointer body)
{
    World world = { .body = (void (*)(void))body };
    g_autoptr(GError) error = NULL;

    if (getuid() != 0 || access("/dev/fuse", R_OK | W_OK) != 0) {
        g_test_skip("needs root and /dev/fuse");
        return;
    }
    world.folder = g_dir_make_tmp("quorate-mount-XXXXXX", NULL);
    world.socket = g_build_filename(world.folder, "run", "cfs.sock", NULL);
    world.mountpoint = g_build_filename(world.folder, "pve", NULL);
    CfsDaemonSetup setup = { .host = { .folder = world.folder },
                             .socket = world.socket,
                             .mountpoint = world.mountpoint };
    world.daemon = cfs_daemon_new(&setup, &error);
    g_assert_no_error(error);
    mountpoint = world.mountpoint;
    world.loop = g_main_loop_new(NULL, FALSE);
    GThread *thread = g_thread_new("calls", body_thread, &world);
    g_main_loop_run(world.loop);
    g_thread_join(thread);
    cfs_daemon_free(world.daemon);
    g_main_loop_unref(world.loop);
    remove_tree(world.folder);
    g_free(world.folder);
    g_free(world.socket);
    g_free(world.mountpoint);
}

/* ------------------------------------------------------------------ words */

static char *
at(const char *name)
{
    return g_build_filename(mountpoint, name, NULL);
}

static int
open_at(const char *name, int flags)
{
    g_autofree char *path = at(name);

    return open(path, flags | O_CLOEXEC, 0640);
}

static void
put(const char *name, const char *text)
{
    int fd = open_at(name, O_WRONLY | O_CREAT | O_TRUNC);

    g_assert_cmpint(fd, >=, 0);
    g_assert_cmpint(write(fd, text, strlen(text)), ==, (ssize_t)strlen(text));
    g_assert_cmpint(close(fd), ==, 0);
}

static void
assert_text(const char *name, const char *text)
{
    g_autofree char *path = at(name);
    g_autofree char *content = NULL;
    g_autoptr(GError) error = NULL;

    g_file_get_contents(path, &content, NULL, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(content, ==, text);
}

static off_t
size_of(const char *name)
{
    g_autofree char *path = at(name);
    struct stat st;

    g_assert_cmpint(stat(path, &st), ==, 0);
    return st.st_size;
}

/* How many updates the tree has seen. */
static int64_t
sequence(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) ok = cfs_client_call(client, "quorum", NULL, CFS_TIMEOUT_MS, &error);

    g_assert_no_error(error);
    return q_json_int(ok, "sequence", 0);
}

static void
move_by_another(const char *from, const char *to)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_rename(txn, from, to);
    g_assert_true(cfs_txn_commit(client, txn, NULL, NULL));
}

#define assert_errno(call, number)                                                                 \
    do {                                                                                           \
        errno = 0;                                                                                 \
        g_assert_cmpint((call), ==, -1);                                                           \
        g_assert_cmpstr(g_strerror(errno), ==, g_strerror(number));                                \
    } while (0)

/* ------------------------------------------------------------------ writes */

static void
test_one_update_a_close(void)
{
    char page[4096];
    memset(page, 'x', sizeof page);
    put("f", "before");
    int64_t start = sequence();

    int fd = open_at("f", O_WRONLY | O_TRUNC);
    for (int i = 0; i < 128; i++) {
        g_assert_cmpint(write(fd, page, sizeof page), ==, sizeof page);
    }
    g_assert_cmpint(sequence(), ==, start);
    assert_text("f", "before"); /* nobody sees half a file */
    g_assert_cmpint(close(fd), ==, 0);
    g_assert_cmpint(sequence(), ==, start + 1);
    g_assert_cmpint(size_of("f"), ==, 128 * sizeof page);

    put("g", "same");
    start = sequence();
    put("g", "same");
    fd = open_at("g", O_RDWR);
    g_assert_cmpint(fsync(fd), ==, 0);
    close(fd);
    g_assert_cmpint(sequence(), ==, start);
}

static void
test_exclusive(void)
{
    int fd = open_at("x", O_WRONLY | O_CREAT | O_EXCL);
    g_assert_cmpint(fd, >=, 0);
    assert_errno(open_at("x", O_WRONLY | O_CREAT | O_EXCL), EEXIST);
    close(fd);
}

/* Returns: how many of the files of one name it made: 0 or 1 each. */
static gpointer
make_same_names(gpointer data)
{
    int made = 0;

    for (int i = 0; i < 20; i++) {
        g_autofree char *name = g_strdup_printf("one%d", i);
        g_autofree char *path = at(name);
        struct stat by_fd, by_path;
        int fd = open_at(name, O_WRONLY | O_CREAT | O_EXCL);
        if (fd < 0) {
            g_assert_cmpint(errno, ==, EEXIST);
            continue;
        }
        g_assert_cmpint(fstat(fd, &by_fd), ==, 0);
        g_assert_cmpint(stat(path, &by_path), ==, 0);
        g_assert_cmpint(by_fd.st_ino, ==, by_path.st_ino);
        g_assert_cmpint(by_fd.st_mode, ==, by_path.st_mode);
        g_assert_cmpint(write(fd, name, strlen(name)), ==, (ssize_t)strlen(name));
        g_assert_cmpint(close(fd), ==, 0);
        made++;
    }
    return GINT_TO_POINTER(made);
}

/* Many make the same files in one folder at once: each file has one maker. */
static void
test_together(void)
{
    GThread *threads[6];
    int made = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(threads); i++) {
        threads[i] = g_thread_new("maker", make_same_names, NULL);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(threads); i++) {
        made += GPOINTER_TO_INT(g_thread_join(threads[i]));
    }
    g_assert_cmpint(made, ==, 20);
    assert_text("one7", "one7");
    assert_errno(open_at("one0", O_WRONLY | O_CREAT | O_EXCL), EEXIST);
}

static void
test_append(void)
{
    int one = open_at("log", O_WRONLY | O_CREAT | O_APPEND);
    int two = open_at("log", O_WRONLY | O_APPEND);

    for (int i = 0; i < 3; i++) {
        g_assert_cmpint(write(one, "one\n", 4), ==, 4);
        g_assert_cmpint(write(two, "two\n", 4), ==, 4);
    }
    close(one);
    close(two);
    assert_text("log", "one\ntwo\none\ntwo\none\ntwo\n");

    /* Others append meanwhile: each by its own handle, as from other nodes. */
    one = open_at("log", O_WRONLY | O_APPEND);
    g_assert_cmpint(write(one, "end\n", 4), ==, 4);
    g_assert_true(cfs_write(client, "other", "x", CFS_ANY, NULL));
    close(one);
    g_assert_cmpint(size_of("log"), ==, 28);
}

static void
test_own_view(void)
{
    struct stat st;
    char buffer[16];
    int fd = open_at("own", O_RDWR | O_CREAT);

    g_assert_cmpint(write(fd, "12345", 5), ==, 5);
    g_assert_cmpint(fstat(fd, &st), ==, 0);
    g_assert_cmpint(st.st_size, ==, 5);
    g_assert_cmpint(lseek(fd, 0, SEEK_END), ==, 5);
    g_assert_cmpint(pread(fd, buffer, sizeof buffer, 0), ==, 5);
    g_assert_cmpmem(buffer, 5, "12345", 5);
    assert_text("own", ""); /* others: what is committed */
    g_assert_cmpint(ftruncate(fd, 2), ==, 0);
    g_assert_cmpint(fsync(fd), ==, 0);
    assert_text("own", "12");
    g_assert_cmpint(pwrite(fd, "x", 1, 4), ==, 1);
    close(fd);
    g_assert_cmpint(size_of("own"), ==, 5);
}

/* Two handles, different parts, either order. */
static void
test_two_handles(void)
{
    put("two", "aaaabbbb");
    int one = open_at("two", O_WRONLY);
    int two = open_at("two", O_WRONLY);

    g_assert_cmpint(pwrite(one, "1111", 4, 0), ==, 4);
    g_assert_cmpint(pwrite(two, "2222", 4, 4), ==, 4);
    close(two);
    close(one);
    assert_text("two", "11112222");

    /* A change by somebody else between write and close is not lost. */
    one = open_at("two", O_WRONLY);
    g_assert_cmpint(pwrite(one, "X", 1, 0), ==, 1);
    g_assert_true(cfs_write(client, "two", "11113333", CFS_ANY, NULL));
    close(one);
    assert_text("two", "X1113333");
}

static void
test_zeros(void)
{
    g_autofree char *path = at("z");
    static const char zeros[7] = "";
    g_autofree char *content = NULL;
    gsize length;

    put("z", "");
    g_assert_cmpint(truncate(path, 7), ==, 0);
    g_assert_true(g_file_get_contents(path, &content, &length, NULL));
    g_assert_cmpmem(content, length, zeros, 7);
    g_assert_cmpint(truncate(path, 3), ==, 0);
    g_assert_cmpint(size_of("z"), ==, 3);
    assert_errno(truncate(path, TREE_FILE_MAX + 1), EFBIG);
    int fd = open_at("z", O_WRONLY);
    assert_errno(pwrite(fd, "x", 1, TREE_FILE_MAX), EFBIG);
    assert_errno(ftruncate(fd, TREE_FILE_MAX + 1), EFBIG);
    close(fd);
}

/* What somebody has removed or replaced cannot be written any more, and it is said. */
static void
test_gone_while_open(void)
{
    char buffer[16];
    put("gone", "content");
    int reader = open_at("gone", O_RDONLY);
    int writer = open_at("gone", O_WRONLY);
    g_autofree char *path = at("gone");

    g_assert_cmpint(pread(reader, buffer, 3, 0), ==, 3);
    g_assert_cmpint(write(writer, "new", 3), ==, 3);
    g_assert_cmpint(unlink(path), ==, 0);
    assert_errno(close(writer), ENOENT);
    g_assert_cmpint(pread(reader, buffer, sizeof buffer, 3), ==, 4); /* the version begun with */
    close(reader);
}

static void
test_replaced_while_read(void)
{
    char buffer[16];
    put("r", "old content");
    int reader = open_at("r", O_RDONLY);

    g_assert_cmpint(pread(reader, buffer, 4, 0), ==, 4);
    g_assert_true(cfs_write(client, "r", "NEW", CFS_ANY, NULL));
    g_assert_cmpint(pread(reader, buffer, sizeof buffer, 4), ==, 7); /* one version, whole */
    g_assert_cmpmem(buffer, 7, "content", 7);
    g_assert_cmpint(pread(reader, buffer, sizeof buffer, 0), ==,
                    3); /* from the start: the newest */
    g_assert_cmpmem(buffer, 3, "NEW", 3);
    close(reader);
}

/* Who has found a file reads it, whatever becomes of its name. */
static void
test_found_is_found(void)
{
    g_autofree char *path = at("found");
    struct stat st;
    char buffer[16];

    put("found", "one");
    put("found.new", "two");
    int replaced = open_at("found", O_RDONLY);
    move_by_another("found.new", "found");
    int removed = open_at("found", O_RDONLY);
    g_assert_cmpint(unlink(path), ==, 0);
    g_assert_cmpint(fstat(replaced, &st), ==, 0);
    g_assert_cmpint(st.st_size, ==, 3);
    g_assert_cmpint(st.st_nlink, ==, 0);
    g_assert_cmpint(read(replaced, buffer, sizeof buffer), ==, 3);
    g_assert_cmpmem(buffer, 3, "one", 3);
    g_assert_cmpint(read(removed, buffer, sizeof buffer), ==, 3);
    g_assert_cmpmem(buffer, 3, "two", 3);
    close(replaced);
    close(removed);
}

static gpointer
replace_often(gpointer data)
{
    gint *going = data;

    for (int i = 0; i < 300; i++) {
        CfsTxn *txn = cfs_txn_new();
        cfs_txn_create(txn, "often.new", "whole");
        cfs_txn_rename(txn, "often.new", "often");
        g_assert_true(cfs_txn_commit(client, txn, NULL, NULL));
    }
    g_atomic_int_set(going, 0);
    return NULL;
}

/* Replaced by rename, a file is there at every moment, for readers and for writers. */
static void
test_always_there(void)
{
    gint going = 1;
    g_autofree char *path = at("often");
    struct stat st;

    put("often", "whole");
    GThread *thread = g_thread_new("replacer", replace_often, &going);
    while (g_atomic_int_get(&going)) {
        assert_text("often", "whole");
        g_assert_cmpint(stat(path, &st), ==, 0);
        g_assert_cmpint(st.st_size, ==, 5);
        int fd = open_at("often", O_WRONLY);
        if (fd >= 0) {
            close(fd);
        } else {
            g_assert_cmpint(errno, ==, ESTALE); /* replaced twice within this one call */
        }
    }
    g_thread_join(thread);
}

static void
test_follow_the_end(void)
{
    char buffer[16];

    put("log", "one");
    int reader = open_at("log", O_RDONLY);
    g_assert_cmpint(read(reader, buffer, sizeof buffer), ==, 3);
    g_assert_cmpint(read(reader, buffer, sizeof buffer), ==, 0);
    g_assert_true(cfs_write(client, "log", "onetwo", CFS_ANY, NULL));
    g_assert_cmpint(read(reader, buffer, sizeof buffer), ==, 3);
    g_assert_cmpmem(buffer, 3, "two", 3);
    close(reader);
}

/* What is asked by name counts after what was written before, also while the file is open. */
static void
test_written_before(void)
{
    const struct timespec times[2] = { { .tv_sec = 1000 }, { .tv_sec = 1000 } };
    g_autofree char *from = at("before");
    g_autofree char *to = at("after");
    struct stat st;

    int fd = open_at("before", O_WRONLY | O_CREAT);
    g_assert_cmpint(write(fd, "content", 7), ==, 7);
    g_assert_cmpint(futimens(fd, times), ==, 0); /* as 'cp -p' does */
    g_assert_cmpint(close(fd), ==, 0);
    g_assert_cmpint(stat(from, &st), ==, 0);
    g_assert_cmpint(st.st_mtim.tv_sec, ==, 1000);

    fd = open_at("before", O_WRONLY);
    g_assert_cmpint(write(fd, "CONTENT", 7), ==, 7);
    g_assert_cmpint(rename(from, to), ==, 0);
    assert_text("after", "CONTENT");
    g_assert_cmpint(pwrite(fd, "longer content", 14, 0), ==, 14);
    g_assert_cmpint(truncate(to, 7), ==, 0);
    g_assert_cmpint(close(fd), ==, 0);
    assert_text("after", "longer ");

    /* What fails on the way is told to who wrote. */
    fd = open_at("corosync.conf", O_WRONLY | O_CREAT);
    g_assert_cmpint(write(fd, "totem {", 7), ==, 7);
    futimens(fd, times);
    assert_errno(close(fd), EINVAL);
}

/* ------------------------------------------------------------------ names */

static void
test_names(void)
{
    g_autofree char *one = at("one");
    g_autofree char *two = at("two");
    g_autofree char *folder = at("folder");
    g_autofree char *inside = at("folder/inside");
    g_autofree char *virtual = at(".members");
    g_autofree char *name = g_strnfill(TREE_NAME_MAX, 'n');
    g_autofree char *longer = g_strnfill(TREE_NAME_MAX + 1, 'n');

    put("one", "1");
    put("two", "2");
    g_assert_cmpint(renameat2(AT_FDCWD, one, AT_FDCWD, two, RENAME_NOREPLACE), ==, -1);
    g_assert_cmpint(errno, ==, EEXIST);
    assert_errno(renameat2(AT_FDCWD, one, AT_FDCWD, two, RENAME_EXCHANGE), EINVAL);
    g_assert_cmpint(rename(one, two), ==, 0);
    assert_text("two", "1");
    g_assert_cmpint(renameat2(AT_FDCWD, two, AT_FDCWD, one, RENAME_NOREPLACE), ==, 0);
    g_assert_cmpint(mkdir(folder, 0755), ==, 0);
    assert_errno(mkdir(folder, 0755), EEXIST);
    g_assert_cmpint(rename(one, inside), ==, 0);
    assert_errno(rmdir(folder), ENOTEMPTY);
    assert_errno(rename(folder, one), ENOTEMPTY);
    assert_errno(rename(inside, virtual), EACCES);
    assert_errno(unlink(virtual), EACCES);
    int fd = open_at(name, O_WRONLY | O_CREAT);
    g_assert_cmpint(fd, >=, 0);
    close(fd);
    assert_errno(open_at(longer, O_WRONLY | O_CREAT), ENAMETOOLONG);
    g_assert_cmpint(unlink(inside), ==, 0);
    g_assert_cmpint(rmdir(folder), ==, 0);
}

static void
test_guest_ids(void)
{
    static const char *const folders[] = { "nodes", "nodes/a", "nodes/a/qemu-server", "nodes/b",
                                           "nodes/b/qemu-server" };
    g_autofree char *a = at("nodes/a/qemu-server/100.conf");
    g_autofree char *b = at("nodes/b/qemu-server/100.conf");

    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = at(folders[i]);
        g_assert_cmpint(mkdir(path, 0755), ==, 0);
    }
    put("nodes/a/qemu-server/100.conf", "name: x\n");
    assert_errno(open_at("nodes/b/qemu-server/100.conf", O_WRONLY | O_CREAT), EEXIST);
    g_assert_cmpint(rename(a, b), ==, 0);
    assert_errno(open_at("nodes/a/qemu-server/100.conf", O_WRONLY | O_CREAT), EEXIST);
    assert_text("nodes/b/qemu-server/100.conf", "name: x\n");
}

/* 600 names need more than one answer; each comes once, also while others come and go. */
static void
test_long_folder(void)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autofree char *folder = at("many");
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_mkdir(txn, "many");
    for (int i = 0; i < 600; i++) {
        g_autofree char *path = g_strdup_printf("many/a-name-of-some-length-%d", i);
        cfs_txn_create(txn, path, "");
    }
    g_assert_true(cfs_txn_commit(client, txn, NULL, NULL));
    DIR *dir = opendir(folder);
    struct dirent *row;
    while ((row = readdir(dir)) != NULL) {
        g_assert_true(g_hash_table_add(seen, g_strdup(row->d_name)));
        if (g_hash_table_size(seen) == 10) {
            g_assert_true(cfs_write(client, "many/later", "x", CFS_ANY, NULL));
        }
    }
    g_assert_cmpuint(g_hash_table_size(seen), ==, 602);
    rewinddir(dir);
    int count = 0;
    while (readdir(dir) != NULL) {
        count++;
    }
    closedir(dir);
    g_assert_cmpint(count, ==, 603);
}

/* The kernel keeps attributes of folders; what others change is seen at once nevertheless. */
static void
test_kept_attributes(void)
{
    g_autofree char *folder = at("kept");
    g_autofree char *private = at("priv");
    struct stat st;

    g_assert_cmpint(mkdir(folder, 0755), ==, 0);
    g_assert_cmpint(mkdir(private, 0700), ==, 0);
    int fd = open(folder, O_RDONLY | O_DIRECTORY);
    for (int i = 0; i < 20; i++) {
        g_assert_cmpint(fstat(fd, &st), ==, 0);
        g_assert_cmpint(st.st_mode & 0777, ==, 0755);
        move_by_another("kept", "priv/kept");
        g_assert_cmpint(fstat(fd, &st), ==, 0);
        g_assert_cmpint(st.st_mode & 0777, ==, 0700);
        move_by_another("priv/kept", "kept");
    }
    close(fd);
}

/* ------------------------------------------------------------------ what is fixed, what is virtual
 */

static void
test_fixed(void)
{
    g_autofree char *file = at("f");
    g_autofree char *root = at("");
    g_autofree char *folder = at("nodes");
    g_autofree char *private = at("priv");
    struct statvfs fs;

    put("f", "x");
    g_assert_cmpint(mkdir(folder, 0755), ==, 0);
    g_assert_cmpint(mkdir(private, 0700), ==, 0);
    /* Folders too take the mode of a file, and no other. */
    g_assert_cmpint(chmod(folder, 0640), ==, 0);
    assert_errno(chmod(folder, 0644), EPERM);
    assert_errno(chmod(folder, 0600), EPERM);
    g_assert_cmpint(chmod(private, 0600), ==, 0);
    assert_errno(chmod(private, 0640), EPERM);
    g_assert_cmpint(chmod(file, 0640), ==, 0);
    assert_errno(chmod(file, 0644), EPERM);
    assert_errno(chown(file, 1000, (gid_t)-1), EPERM);
    assert_errno(symlink("x", file), EEXIST);
    g_assert_cmpint(statvfs(root, &fs), ==, 0);
    g_assert_cmpuint(fs.f_namemax, ==, TREE_NAME_MAX);
    g_assert_cmpuint(fs.f_files - fs.f_ffree, >=, 1);
}

static void
test_virtual(void)
{
    g_autofree char *path = at(".version");
    struct stat st;
    char buffer[65536];

    put("storage.cfg", "x");
    g_assert_cmpint(stat(path, &st), ==, 0);
    int fd = open_at(".version", O_RDONLY);
    ssize_t length = read(fd, buffer, sizeof buffer);
    close(fd);
    g_assert_cmpint(length, ==, st.st_size);
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) version = q_json_parse_object(buffer, length, &error);
    g_assert_no_error(error);
    int64_t before = q_json_int(version, "storage.cfg", 0);
    g_assert_true(cfs_write(client, "storage.cfg", "y", CFS_ANY, NULL));
    g_autofree char *text = cfs_read(client, ".version", NULL, NULL, NULL);
    g_autoptr(JsonObject) after = q_json_parse_object(text, -1, &error);
    g_assert_cmpint(q_json_int(after, "storage.cfg", 0), ==, before + 1);

    fd = open_at(".debug", O_WRONLY | O_TRUNC);
    assert_errno(write(fd, "junk\n", 5), EIO);
    g_assert_cmpint(write(fd, "1\n", 2), ==, 2);
    g_assert_cmpint(pwrite(fd, "0\n", 2, 0), ==, 2);
    close(fd);
    fd = open_at(".version", O_WRONLY);
    assert_errno(write(fd, "1", 1), EIO);
    close(fd);
    assert_errno(open_at(".version", O_WRONLY | O_TRUNC), EIO);
    assert_errno(truncate(path, 0), EIO);
}

static void
test_guarded(void)
{
    g_autofree char *from = at("corosync.conf.new");
    g_autofree char *to = at("corosync.conf");

    put("corosync.conf.new", "totem {\n");
    assert_errno(rename(from, to), EINVAL);
    int fd = open_at("corosync.conf", O_WRONLY | O_CREAT);
    assert_errno(close(fd), EINVAL); /* an empty one is none */
    fd = open_at("corosync.conf", O_WRONLY | O_CREAT);
    g_assert_cmpint(write(fd, "totem {\n", 8), ==, 8);
    assert_errno(close(fd), EINVAL);
    assert_errno(access(to, F_OK), ENOENT);
}

/* No call after a failed flush reports success for its data, until the writer starts over. */
static void
test_failure_stays(void)
{
    g_autofree char *path = at("doomed");
    int fd = open_at("doomed", O_WRONLY | O_CREAT);
    int other = open_at("doomed", O_WRONLY);

    g_assert_cmpint(write(fd, "data", 4), ==, 4);
    g_assert_cmpint(unlink(path), ==, 0);
    assert_errno(fsync(fd), ENOENT);
    assert_errno(fsync(fd), ENOENT);
    assert_errno(write(fd, "more", 4), ENOENT);
    assert_errno(close(fd), ENOENT);
    assert_errno(fsync(other), ENOENT);
    g_assert_cmpint(close(other), ==, 0);
}

static void
test_synchronous(void)
{
    put("f", "");
    int64_t start = sequence();
    int fd = open_at("f", O_WRONLY | O_SYNC);
    g_assert_cmpint(write(fd, "one", 3), ==, 3);
    g_assert_cmpint(sequence(), ==, start + 1);
    g_assert_cmpint(close(fd), ==, 0);

    fd = open_at("f", O_WRONLY | O_APPEND);
    int reader = open_at("f", O_RDONLY);
    g_assert_cmpint(write(fd, "two", 3), ==, 3);
    g_assert_cmpint(fsync(reader), ==, 0);
    g_assert_cmpint(sequence(), ==, start + 2);
    assert_text("f", "onetwo");
    close(reader);
    close(fd);
}

/* A good corosync.conf may be written like any file; it is never seen in part. */
static void
test_guarded_made(void)
{
    g_autofree char *to = at("corosync.conf");
    g_autofree char *node = g_strndup(g_get_host_name(), strcspn(g_get_host_name(), "."));
    g_autofree char *text = g_strdup_printf(
        "nodelist {\n  node {\n    name: %s\n    nodeid: 1\n    quorum_votes: 1\n"
        "    ring0_addr: 10.0.0.1\n  }\n}\nquorum {\n  provider: corosync_votequorum\n}\n"
        "totem {\n  cluster_name: lab\n  config_version: 1\n  interface {\n    linknumber: 0\n"
        "  }\n  secauth: on\n  version: 2\n}\n",
        node);
    size_t half = strlen(text) / 2;
    struct stat by_fd, by_path;

    put("f", "x");
    int64_t start = sequence();
    int fd = open_at("corosync.conf", O_RDWR | O_CREAT | O_EXCL);
    int copy = dup(fd);
    close(copy); /* as a shell does before it writes */
    g_assert_cmpint(write(fd, text, half), ==, (ssize_t)half);
    g_assert_cmpint(fstat(fd, &by_fd), ==, 0);
    g_assert_cmpint(by_fd.st_size, ==, (off_t)half);
    assert_errno(access(to, F_OK), ENOENT);
    g_assert_cmpint(ftruncate(fd, 0), ==, 0);
    g_assert_cmpint(pwrite(fd, text, strlen(text), 0), ==, (ssize_t)strlen(text));
    g_assert_cmpint(fsync(fd), ==, 0);
    g_assert_cmpint(sequence(), ==, start + 1);
    g_assert_cmpint(fstat(fd, &by_fd), ==, 0);
    g_assert_cmpint(stat(to, &by_path), ==, 0);
    g_assert_cmpint(by_fd.st_ino, ==, by_path.st_ino);
    g_assert_cmpint(close(fd), ==, 0);
    assert_text("corosync.conf", text);

    /* Scripts look for these words in the text itself. (Corosync does not run here.) */
    g_autofree char *members = at(".members");
    g_autofree char *shown = NULL;
    g_assert_true(g_file_get_contents(members, &shown, NULL, NULL));
    g_assert_nonnull(strstr(shown, "\n\"cluster\": { \"name\": \"lab\", \"version\": 1, "
                                   "\"nodes\": 1, \"quorate\": 0 },\n"));
    g_assert_nonnull(strstr(shown, "{ \"id\": 1, \"online\": 1, \"ip\": \"10.0.0.1\"}"));
}

static void
add(const char *name, void (*body)(void))
{
    g_autofree char *path = g_strconcat("/cfs/mount/", name, NULL);

    g_test_add_data_func(path, body, run);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    add("one-update-a-close", test_one_update_a_close);
    add("exclusive", test_exclusive);
    add("together", test_together);
    add("append", test_append);
    add("own-view", test_own_view);
    add("two-handles", test_two_handles);
    add("zeros", test_zeros);
    add("gone-while-open", test_gone_while_open);
    add("replaced-while-read", test_replaced_while_read);
    add("found-is-found", test_found_is_found);
    add("always-there", test_always_there);
    add("follow-the-end", test_follow_the_end);
    add("written-before", test_written_before);
    add("names", test_names);
    add("guest-ids", test_guest_ids);
    add("long-folder", test_long_folder);
    add("kept-attributes", test_kept_attributes);
    add("fixed", test_fixed);
    add("virtual", test_virtual);
    add("failure-stays", test_failure_stays);
    add("synchronous", test_synchronous);
    add("guarded", test_guarded);
    add("guarded-made", test_guarded_made);
    return g_test_run();
}
