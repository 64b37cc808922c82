#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "storage/volume/transfer.h"

/* Streams between storages, whole, cut and made by somebody who means harm. */

typedef struct {
    char *path, *stream;
    StorageSet *set;
} Place;

static int
sh(const char *line, const char *path)
{
    const char *const argv[] = { "sh", "-c", line, path, NULL };
    int status = -1;

    g_assert_true(
        g_spawn_sync(NULL, (char **)argv, NULL,
                     G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL | G_SPAWN_STDERR_TO_DEV_NULL,
                     NULL, NULL, NULL, NULL, &status, NULL));
    return status;
}

static Place
place(void)
{
    Place p = { .path = g_dir_make_tmp("quorate-transfer-XXXXXX", NULL) };
    g_autofree char *text =
        g_strdup_printf("dir: test\n\tpath %s\n\tcontent images,iso,import\n", p.path);

    p.stream = g_build_filename(p.path, "stream", NULL);
    p.set = storage_set_parse(text, "node1");
    return p;
}

static void
place_end(Place *p)
{
    g_assert_cmpint(sh("rm -rf \"$0\"", p->path), ==, 0);
    storage_set_free(p->set);
    g_free(p->stream);
    g_free(p->path);
}

static void export(const Place *p, const char *volid, const char *format)
{
    StorageTransfer transfer = { .format = format };
    g_autoptr(GError) error = NULL;
    int fd = open(p->stream, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    storage_export(p->set, volid, &transfer, fd, &error);
    g_assert_no_error(error);
    close(fd);
}

static char *
import(const Place *p, const char *volid, const char *format, GError **error)
{
    StorageTransfer transfer = { .format = format };
    int fd = open(p->stream, O_RDONLY | O_CLOEXEC);
    char *made = storage_import(p->set, NULL, volid, &transfer, false, fd, error);

    close(fd);
    return made;
}

/* Images, folders and files arrive as they were. */
static void
test_round(void)
{
    static const struct {
        const char *make, *volid, *format, *other, *same;
    } cases[] = {
        { "mkdir -p images/100 && head -c 3M /dev/urandom > images/100/a.raw && "
          "truncate -s 5M images/100/a.raw",
          "test:100/a.raw", "raw+size", "test:100/b.raw", "cmp images/100/a.raw images/100/b.raw" },
        { "qemu-img create -q -f qcow2 images/100/a.qcow2 5M", "test:100/a.qcow2", "qcow2+size",
          "test:100/b.qcow2", "cmp images/100/a.qcow2 images/100/b.qcow2" },
        { "mkdir -p images/100/subvol-100-disk-0.subvol/etc && cd images/100/subvol* && "
          "echo hello > etc/motd && chmod 4711 etc/motd && ln -s /etc/motd link && ln etc/motd "
          "hard",
          "test:100/subvol-100-disk-0.subvol", "tar+size", "test:100/subvol-100-disk-1.subvol",
          "cd images/100 && diff -r --no-dereference subvol-100-disk-0.subvol "
          "subvol-100-disk-1.subvol && [ $(stat -c %a subvol-100-disk-1.subvol/hard) = 4711 ]" },
        { "mkdir -p template/iso && head -c 40000 /dev/urandom > template/iso/a.iso",
          "test:iso/a.iso", "raw+size", "test:iso/b.iso",
          "cmp template/iso/a.iso template/iso/b.iso" },
    };
    Place p = place();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *make = g_strdup_printf("cd \"$0\" && %s", cases[i].make);
        g_autofree char *same = g_strdup_printf("cd \"$0\" && %s", cases[i].same);
        g_autoptr(GError) error = NULL;

        g_test_message("%s", cases[i].volid);
        g_assert_cmpint(sh(make, p.path), ==, 0);
        export(&p, cases[i].volid, cases[i].format);
        g_autofree char *made = import(&p, cases[i].other, cases[i].format, &error);
        g_assert_no_error(error);
        g_assert_cmpstr(made, ==, cases[i].other);
        g_assert_cmpint(sh(same, p.path), ==, 0);
        g_assert_null(import(&p, cases[i].other, cases[i].format, &error)); /* it is there */
        g_assert_error(error, Q_ERROR, Q_ERROR_EXISTS);
        g_assert_cmpint(sh(same, p.path), ==, 0);
    }
    place_end(&p);
}

#define TAR "head -c 8 /dev/zero > stream && mkdir t && cd t && "
#define SUBVOL "test:100/subvol-100-disk-0.subvol", "tar+size"

/* What is cut, too long, or reaches for other files leaves no volume, and touches nothing. */
static void
test_hostile(void)
{
    static const struct {
        const char *stream, *volid, *format;
    } cases[] = {
        { "printf 'abc' > stream", "test:100/a.raw", "raw+size" },
        { "printf '\\4\\0\\0\\0\\0\\0\\0\\0abc' > stream", "test:100/a.raw", "raw+size" },
        { "printf '\\4\\0\\0\\0\\0\\0\\0\\0abcde' > stream", "test:100/a.raw", "raw+size" },
        { "printf '\\377\\377\\377\\377\\377\\377\\377\\377abc' > stream", "test:100/a.raw",
          "raw+size" },
        { "printf '\\4\\0\\0\\0\\0\\0\\0\\0abcde' > stream", "test:iso/a.iso", "raw+size" },
        { "qemu-img create -q -f qcow2 -u -b /etc/shadow -F raw i 1M && "
          "(printf '\\0\\0\\20\\0\\0\\0\\0\\0'; cat i) > stream",
          "test:100/a.qcow2", "qcow2+size" },
        { "qemu-img create -q -f qcow2 i 2M && (printf '\\0\\0\\20\\0\\0\\0\\0\\0'; cat i) > "
          "stream",
          "test:100/a.qcow2", "qcow2+size" },
        { TAR "echo a > a && echo b > b && tar -c a b | head -c 1024 >> ../stream", SUBVOL },
        { TAR "echo a > a && tar -c a | head -c 700 >> ../stream", SUBVOL },
        { TAR "echo a > a && (tar -c a; echo more) >> ../stream", SUBVOL },
        { TAR "echo a > a && tar -cP --transform 's,^,../victim/,' a >> ../stream", SUBVOL },
        { TAR "ln -s ../../../victim l && tar -c l > x && rm l && mkdir l && echo a > l/a && "
              "tar -rf x l/a && cat x >> ../stream",
          SUBVOL },
        { "echo hello > stream", SUBVOL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        Place p = place();
        g_autofree char *make =
            g_strdup_printf("cd \"$0\" && mkdir -p victim images/100 && %s", cases[i].stream);
        g_autoptr(GError) error = NULL;

        g_test_message("%s", cases[i].stream);
        g_assert_cmpint(sh(make, p.path), ==, 0);
        g_assert_null(import(&p, cases[i].volid, cases[i].format, &error));
        g_assert_nonnull(error);
        g_test_message("%s", error->message);
        g_assert_cmpint(sh("cd \"$0\" && [ -z \"$(find victim images template -type f -o -name "
                           "'*subvol*' 2> /dev/null)\" ]",
                           p.path),
                        ==, 0);
        place_end(&p);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/transfer/round", test_round);
    g_test_add_func("/transfer/hostile", test_hostile);
    return g_test_run();
}
