#include <gio/gio.h>
#include <sys/inotify.h>
#include <unistd.h>
#include "storage/files/image.h"
#include "sys/process.h"

/* Looks at an image that a shell line makes at $0. */
static bool
look(const char *line, const char *format, StorageImage *image, GError **error)
{
    g_autofree char *folder = g_dir_make_tmp("image-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(folder, "x", NULL);
    const char *const argv[] = { "sh", "-ec", line, path, NULL };
    int status = -1;

    g_test_message("%s", line);
    g_assert_true(g_spawn_sync(NULL, (char **)argv, NULL,
                               G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL, NULL, NULL, NULL,
                               NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);
    bool ok = storage_image_look(path, format, image, error);
    unlink(path);
    rmdir(folder);
    return ok;
}

#define FILLED "head -c 3M /dev/urandom > \"$0.raw\"; qemu-img convert -O "
#define DESCRIPTOR(file)                                                                           \
    "printf 'version=1\\nCID=1\\nparentCID=ffffffff\\ncreateType=\"monolithicFlat\"\\n"            \
    "RW 1 FLAT \"" file "\" 0\\n' > \"$0\""
#define INTO " \"$0.raw\" \"$0\"; rm \"$0.raw\"; "

static void
test_whole(void)
{
    static const struct {
        const char *line, *format, *found;
        uint64_t size_bytes;
        int snapshots;
    } cases[] = {
        { FILLED "qcow2" INTO, NULL, "qcow2", 3 << 20 },
        { FILLED "qcow2" INTO "qemu-img snapshot -c one \"$0\"", NULL, "qcow2", 3 << 20, 1 },
        { FILLED "qcow2 -c" INTO, "qcow2", "qcow2", 3 << 20 },
        { FILLED "vmdk" INTO, "vmdk", "vmdk", 3 << 20 },
        { "truncate -s 1M \"$0\"", "raw", "raw", 1 << 20 },
        { "qemu-img create -q -f qcow2 \"$0\" 1G", "raw", "raw", 196616 }, /* as it was said */
        { "qemu-img create -q -f qcow2 -o preallocation=metadata \"$0\" 8M", NULL, "qcow2",
          8 << 20 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(StorageImage) image = { 0 };
        g_autoptr(GError) error = NULL;

        look(cases[i].line, cases[i].format, &image, &error);
        g_assert_no_error(error);
        g_assert_cmpstr(image.format, ==, cases[i].found);
        g_assert_cmpint(image.snapshots, ==, cases[i].snapshots);
        g_assert_cmpuint(image.size_bytes / 512, ==, (cases[i].size_bytes + 511) / 512);
    }
}

static void
test_refused(void)
{
    static const struct {
        const char *line, *why;
    } cases[] = {
        { FILLED "qcow2" INTO "truncate -s 2M \"$0\"", "*truncated*" },
        { FILLED "qcow2" INTO "truncate -s 300K \"$0\"", "*truncated*" },
        { FILLED "qcow2" INTO "truncate -s -66000 \"$0\"", "*truncated*" },
        { FILLED "vmdk" INTO "truncate -s 2M \"$0\"", "*truncated*" },
        { "qemu-img create -q -f qcow2 -u -b /etc/shadow -F raw \"$0\" 1M", "*a backing file*" },
        { "printf '# Disk DescriptorFile\\nversion=1\\nCID=fffffffe\\nparentCID=ffffffff\\n"
          "createType=\"monolithicFlat\"\\nRW 1 FLAT \"/etc/passwd\" 0\\n' > \"$0\"",
          "*has an external data file*" },
        { DESCRIPTOR("/etc/ld.so.cache"), "*has an external data file*" }, /* readable there */
        { DESCRIPTOR("x"), "*has an external data file*" },                /* itself */
        { "qemu-img create -q -f qcow2 -o data_file=\"$0.d\" \"$0\" 1M; mv \"$0.d\" \"$0.e\"",
          "*" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(StorageImage) image = { 0 };
        g_autoptr(GError) error = NULL;

        g_assert_false(look(cases[i].line, NULL, &image, &error));
        g_assert_nonnull(error);
        g_assert_true(g_pattern_match_simple(cases[i].why, error->message));
    }
}

/* A description is refused without a look at the files that it names: to open one may be all that
 * somebody wants. */
static void
test_untouched(void)
{
    static const char *const wraps[] = {
        "printf '%s' > \"$0\"",
        "printf '# a\\rb\\n%s' > \"$0\"",
        "{ printf 'KDMV\\1\\0\\0\\0\\3\\0\\0\\0'; head -c 16 /dev/zero; printf "
        "'\\1\\0\\0\\0\\0\\0\\0\\0"
        "\\24\\0\\0\\0\\0\\0\\0\\0'; head -c 468 /dev/zero; printf '%s'; head -c 20000 /dev/zero; "
        "} "
        "> \"$0\"",
    };
    static const char *const formats[] = { NULL, "vmdk" };
    g_autofree char *named = NULL;
    int file = g_file_open_tmp("image-XXXXXX", &named, NULL), watch = inotify_init1(IN_NONBLOCK);
    g_autofree char *text =
        g_strdup_printf("# Disk DescriptorFile\\nversion=1\\nCID=fffffffe\\nparentCID=ffffffff\\n"
                        "createType=\"monolithicFlat\"\\nRW 1 FLAT \"%s\" 0\\n",
                        named);

    g_assert_cmpint(inotify_add_watch(watch, named, IN_OPEN), >=, 0);
    for (size_t i = 0; i < G_N_ELEMENTS(wraps) * G_N_ELEMENTS(formats); i++) {
        g_auto(GStrv) around = g_strsplit(wraps[i / 2], "%s", 2);
        g_autofree char *line = g_strjoin(text, around[0], around[1], NULL);
        g_auto(StorageImage) image = { 0 };
        g_autoptr(GError) error = NULL;
        char event[512];

        g_assert_false(look(line, formats[i % 2], &image, &error));
        g_assert_true(g_pattern_match_simple("*has an external data file*", error->message));
        g_assert_cmpint(read(watch, event, sizeof event), ==, -1);
    }
    close(watch);
    close(file);
    unlink(named);
}

/* An image may change between its check and its copy, so the copy is confined too. */
static void
test_copy_confined(void)
{
    g_autofree char *directory = g_dir_make_tmp("image-XXXXXX", NULL);
    g_autofree char *source = g_strconcat(directory, "/source", NULL);
    g_autofree char *target = g_strconcat(directory, "/target", NULL);
    g_autofree char *server = g_strconcat(directory, "/socket", NULL);
    g_autofree char *address = g_strconcat("nbd:unix:", server, NULL);
    g_autoptr(GSocketAddress) place = g_unix_socket_address_new(server);
    g_autoptr(GSocket) listener = g_socket_new(G_SOCKET_FAMILY_UNIX, G_SOCKET_TYPE_STREAM, 0, NULL);
    const char *const named[] = { "/etc/passwd", address };
    static const char zeros[512];

    g_assert_true(g_socket_bind(listener, place, FALSE, NULL) && g_socket_listen(listener, NULL));
    g_assert_true(g_file_set_contents(target, zeros, sizeof zeros, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(named); i++) {
        const char *const create[] = { "qemu-img", "create", "-uq",  "-fqcow2", "-Fraw",
                                       "-b",       named[i], source, "512",     NULL };
        g_autoptr(GError) error = NULL;

        g_assert_true(q_run_ok(create, NULL, NULL, NULL));
        g_assert_false(
            storage_image_copy(&(StorageImageCopy){ source, "qcow2", target, "raw" }, &error));
        g_assert_true(g_pattern_match_simple("*Permission denied*", error->message));
    }
    g_assert_cmpint(g_socket_condition_check(listener, G_IO_IN), ==, 0);
    g_assert_cmpint(unlink(source) + unlink(target) + unlink(server) + rmdir(directory), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/image/whole", test_whole);
    g_test_add_func("/storage/image/refused", test_refused);
    g_test_add_func("/storage/image/untouched", test_untouched);
    g_test_add_func("/storage/image/copy-confined", test_copy_confined);
    return g_test_run();
}
