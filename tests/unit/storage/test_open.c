#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "storage/config/remembered.h"
#include "storage/core/image_names.h"
#include "storage/core/trust.h"
#include "storage/files/files.h"
#include "storage/files/handle.h"
#include "storage/files/open.h"
#include "storage/files/open_volume.h"
#include "storage/files/outside_links.h"
#include "storage/plugins/plugin.h"
#include "storage/upload.h"
#include "storage/volume/volume.h"
#include "storage/volume_handle.h"

/* The storages "his" (untrusted) and "roots" share TOP/store. TOP/host stands for the host's files.
 */
typedef struct {
    char *top, *root;
    StorageSet *set;
    const QSection *his;
} Fixture;

static void
shell(const Fixture *f, const char *script)
{
    g_autofree char *line = g_strconcat("cd \"$0\"; ", script, NULL);
    g_autoptr(GError) error = NULL;

    q_run_ok((const char *[]){ "sh", "-ec", line, f->top, NULL }, NULL, NULL, &error);
    g_assert_no_error(error);
}

static void
set_up(Fixture *f, gconstpointer data)
{
    f->top = g_dir_make_tmp("open-XXXXXX", NULL);
    f->root = g_build_filename(f->top, "store", NULL);
    g_autofree char *text =
        g_strdup_printf("dir: his\n\tpath %s/\n\tcontent images,iso,snippets\n\ttrusted 0\n\n"
                        "dir: roots\n\tpath %s\n\tcontent images,iso,snippets\n",
                        f->root, f->root);
    f->set = storage_set_parse(text, "node1");
    f->his = storage_set_section(f->set, "his", NULL);
    g_assert_true(storage_activate(storage_get(f->set, "his", NULL), NULL));
    shell(f, "mkdir host store/images/100; printf %0512d 7 > host/a.raw; cp -a host unchanged");
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    shell(f, "diff -r host unchanged; chattr -R -i store 2> /dev/null || true; rm -rf \"$0\"");
    storage_set_free(f->set);
    g_free(f->root);
    g_free(f->top);
}

static int
open_error(const Fixture *f, const char *name)
{
    g_autofree char *path = g_build_filename(f->root, name, NULL);
    int fd = storage_open_beneath(f->root, path, O_RDONLY, 0);

    return fd >= 0 ? close(fd) : errno;
}

static void
test_links(Fixture *f, gconstpointer data)
{
    shell(f, "cd store; echo a > file; ln -s ../file images/inside; ln -s ../host/a.raw up; "
             "ln -s \"$0/host\" absolute; ln -s ../missing dangling; ln -s loop loop; mkfifo fifo; "
             "touch pvecm-backup-a.tar; ln -s pvecm-backup-a.tar keys");
    g_assert_cmpint(open_error(f, "file"), ==, 0);
    g_assert_cmpint(open_error(f, "images/inside"), ==, 0);
    g_assert_cmpint(open_error(f, "missing"), ==, ENOENT);
    g_assert_cmpint(open_error(f, "up"), ==, EXDEV);
    g_assert_cmpint(open_error(f, "absolute/a.raw"), ==, EXDEV);
    g_assert_cmpint(open_error(f, "dangling"), ==, EXDEV);
    g_assert_cmpint(open_error(f, "../host/a.raw"), ==, EXDEV);
    g_assert_cmpint(open_error(f, "keys"), ==, EXDEV);
    g_assert_cmpint(open_error(f, "loop"), ==, ELOOP);
    g_assert_cmpint(open_error(f, "fifo"), ==, ENODEV);

    /* The storage's own directory becomes a link, in a directory that others can write to. */
    shell(f, "chmod 777 .; mv store old; ln -s host store");
    g_assert_cmpint(open_error(f, "a.raw"), ==, ELOOP);
    g_assert_false(storage_activate(storage_get(f->set, "his", NULL), NULL));
}

static void
test_files(Fixture *f, gconstpointer data)
{
    g_autoptr(Files) files = files_open(f->his, NULL);
    g_autofree char *old = g_build_filename(f->root, "out/a.raw", NULL);
    g_autofree char *new = g_build_filename(f->root, "out/new", NULL);
    g_autofree char *own = g_build_filename(f->root, "own", NULL);
    g_autofree char *link = g_build_filename(f->root, "link", NULL);
    FileStream *stream = NULL;
    char byte;

    shell(f, "ln -s ../host store/out; ln -s ../host/a.raw store/link; touch store/own");
    g_assert_false(files_exist(files, old));
    g_assert_cmpint(files_read(files, old, &byte, 1, 0), ==, -1);
    g_assert_cmpint(files_stream_open(files, link, false, &stream), ==, EXDEV);
    g_assert_cmpint(files_stream_open(files, new, true, &stream), ==, EXDEV);
    g_assert_cmpint(files_create(files, new), ==, EXDEV);
    g_assert_cmpint(files_make_folder(files, new), ==, EXDEV);
    g_assert_cmpint(files_write(files, new, "a"), ==, EXDEV);
    g_assert_cmpint(files_set_size(files, link, 0, false), ==, EXDEV);
    g_assert_cmpint(files_protect(files, link, true), ==, EXDEV);
    g_assert_cmpint(files_rename(files, old, own), ==, EXDEV);
    g_assert_cmpint(files_publish(files, own, new), ==, EXDEV);
    g_assert_cmpint(files_remove(files, old), ==, EXDEV);
    g_assert_cmpint(files_write(files, link, "replaces the link"), ==, 0);
    g_assert_cmpint(files_remove(files, link), ==, 0);
}

static void
test_image_names(Fixture *f, gconstpointer data)
{
#define QCOW2 "qemu-img create -q -f qcow2 "
#define VMDK(extent) "printf '# Disk DescriptorFile\\nversion=1\\n" extent "\\n' > a.vmdk"
    /* clang-format off */
    static const struct {
        const char *file, *script, *refusal;
    } cases[] = {
        { "a.raw",   "ln -s ../../../host/a.raw a.raw", "*leads outside*" },
        { "a.qcow2", QCOW2 "-F raw -b \"$0/host/a.raw\" a.qcow2", "*backing file*outside*" },
        { "a.qcow2", QCOW2 "-F raw -b ../../../host/a.raw a.qcow2", "*backing file*outside*" },
        { "a.qcow2", QCOW2 "-u -F raw -b nbd:localhost:1 a.qcow2 1M", "*backing file*outside*" },
        { "a.qcow2", "ln -s ../../../host/a.raw b; " QCOW2 "-F raw -b b a.qcow2", "*backing file*outside*" },
        { "a.qcow2", QCOW2 "-F raw -b \"$0/host/a.raw\" b; " QCOW2 "-F qcow2 -b b a.qcow2", "*backing file*outside*" },
        { "a.qcow2", QCOW2 "-u -F qed -b b a.qcow2 1M", "*format of its backing file*" },
        { "a.qcow2", QCOW2 "-u -F qcow2 -b ./a.qcow2 a.qcow2 1M", "*too many files*" },
        { "a.qcow2", QCOW2 "-o data_file=\"$0/data\" a.qcow2 1M", "*data file*outside*" },
        { "a.qcow2", QCOW2 "-o data_file=data a.qcow2 1M", "*data file*outside*" },
        { "a.qcow2", VMDK("") "; mv a.vmdk a.qcow2", "*no valid qcow2 header*" },
        { "a.vmdk",  VMDK("RW 1 FLAT \"../../../host/a.raw\" 0"), "*extent*outside*" },
        { "a.vmdk",  VMDK("RW\\n1 FLAT \"/a\" 0"), "*unknown kind*" },
        { "a.vmdk",  "qemu-img create -q -f vmdk b 1M; qemu-img create -q -f vmdk -F vmdk -b b a.vmdk", "*parent*" },
        { "a.qcow2", QCOW2 "-o compat=0.10 b 1M; " QCOW2 "-F qcow2 -b ../100/b a.qcow2", NULL },
        { "a.qcow2", QCOW2 "-o data_file=\"$PWD/data\" a.qcow2 1M", NULL },
        { "a.vmdk",  "qemu-img create -q -f vmdk a.vmdk 1M", NULL },
        { "a.vmdk",  "qemu-img create -q -f vmdk -o subformat=twoGbMaxExtentSparse a.vmdk 3G", NULL },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *script =
            g_strconcat("cd store/images/100; rm -f ./*; ", cases[i].script, NULL);
        g_autofree char *his = g_strconcat("his:100/", cases[i].file, NULL);
        g_autofree char *roots = g_strconcat("roots:100/", cases[i].file, NULL);
        g_autoptr(GError) error = NULL;

        shell(f, script);
        bool opens = storage_open(f->set, his, &error);
        g_test_message("case %zu: %s", i, opens ? "opens" : error->message);
        g_assert_true(opens == (cases[i].refusal == NULL));
        g_assert_true(opens || g_pattern_match_simple(cases[i].refusal, error->message));
        g_assert_true(storage_open(f->set, roots, NULL));
    }
}

/* Each byte of a header is changed, and the header is cut at each length. */
static void
test_damaged_header(Fixture *f, gconstpointer data)
{
    g_autofree char *path = g_build_filename(f->top, "a", NULL), *image = NULL;
    size_t length = 0, refused = 0;

    shell(f, QCOW2 "-u -F raw -b base -o cluster_size=1k a 1M");
    g_assert_true(g_file_get_contents(path, &image, &length, NULL));
    for (size_t i = 1; i < 1024; i++) {
        g_autofree uint8_t *cut = g_memdup2(image, i), *changed = g_memdup2(image, length);

        changed[i] ^= 0xff;
        g_autoptr(GPtrArray) of_cut = image_names_parse("qcow2", cut, i, NULL);
        g_autoptr(GPtrArray) of_changed = image_names_parse("qcow2", changed, length, NULL);
        g_assert_true(of_cut == NULL || of_cut->len == 1);
        refused += of_changed == NULL;
    }
    g_assert_cmpuint(refused, >, 0);
}

static void
test_change_after_check(Fixture *f, gconstpointer data)
{
    shell(f, "cd store/images/100; printf own > a.raw; " QCOW2 "b.qcow2 512; touch \"$0/copy\"");
    g_autofree char *copy = g_build_filename(f->top, "copy", NULL), *text = NULL;
    g_autoptr(StorageHandle) raw = storage_handle_of(f->set, "his:100/a.raw", NULL);
    g_autoptr(StorageHandle) qcow2 = storage_handle_of(f->set, "his:100/b.qcow2", NULL);
    g_autoptr(StorageHandle) target = storage_handle_open(NULL, copy, "raw", NULL);
    const char *argv[] = { "qemu-img", "convert", "-f", "qcow2", storage_handle_address(qcow2),
                           copy,       NULL };
    g_autoptr(GError) error = NULL;

    g_assert_true(storage_handle_run(argv, NULL, qcow2, target, NULL, NULL));
    shell(f, "cd store/images/100; ln -sf \"$0/host/a.raw\" a.raw; "
             "qemu-img rebase -u -F raw -b \"$0/host/a.raw\" b.qcow2");
    g_assert_true(g_file_get_contents(storage_handle_address(raw), &text, NULL, NULL));
    g_assert_cmpstr(text, ==, "own");
    g_assert_false(storage_handle_run(argv, NULL, qcow2, target, NULL, &error));
    g_assert_nonnull(strstr(error->message, "Permission denied"));
}

/* QEMU's null driver stands for iSCSI and Ceph: its address is not a file either. */
static void
test_change_before_copy_to_server(Fixture *f, gconstpointer data)
{
    shell(f, "cd store/images/100; " QCOW2 "b.qcow2 512");
    g_autoptr(StorageHandle) qcow2 = storage_handle_of(f->set, "his:100/b.qcow2", NULL);
    g_autoptr(StorageHandle) target = storage_handle_open(NULL, "null-co://", "raw", NULL);
    const char *argv[] = { "qemu-img",   "convert", "-n",  "-f",
                           "qcow2",      "-O",      "raw", storage_handle_address(qcow2),
                           "null-co://", NULL };
    g_autoptr(GError) error = NULL;

    storage_handle_run(argv, NULL, qcow2, target, NULL, &error);
    g_assert_no_error(error);
    shell(f, "qemu-img rebase -u -F raw -b \"$0/host/a.raw\" store/images/100/b.qcow2");
    g_assert_false(storage_handle_run(argv, NULL, qcow2, target, NULL, &error));
    g_assert_nonnull(strstr(error->message, "Permission denied"));
}

static void
test_ordinary_work(Fixture *f, gconstpointer data)
{
    const StoragePlugin *dir = &storage_dir;
    g_autoptr(GError) error = NULL;
    g_autofree char *name = dir->reserve(f->his, 101, NULL, "qcow2", 1 << 20, &error);

    g_assert_true(dir->make(f->his, name, "qcow2", 1 << 20, &error));
    shell(f, "qemu-io -c 'write -q -P 7 0 4k' store/images/101/*.qcow2; truncate -s 2M "
             "store/images/100/a.raw");
    g_autofree char *base = dir->make_template(f->his, name, &error);
    g_autofree char *clone = dir->clone(f->his, base, NULL, 102, &error);
    g_assert_no_error(error);
    g_autofree char *volid = g_strconcat("his:", clone, NULL);
    bool works = dir->resize(f->his, clone, 2 << 20, &error)
                 && storage_snapshot(f->set, volid, "one", &error)
                 && storage_rollback(f->set, volid, "one", &error)
                 && storage_copy(f->set, volid, "one", "his:100/a.raw", 0, NULL, NULL, &error)
                 && storage_copy(f->set, volid, NULL, "roots:100/a.raw", 0, NULL, NULL, &error)
                 && dir->free(f->his, clone, &error) && dir->free(f->his, base, &error);
    g_assert_no_error(error);
    g_assert_true(works);
    shell(f, "qemu-io -f raw -c 'read -q -P 7 0 4k' store/images/100/a.raw; test \"$(ls "
             "store/images)\" = 100");
}

/* The sandbox that the target needs must let the tool read the source's base. */
static void
test_copy_of_trusted_clone(Fixture *f, gconstpointer data)
{
    g_autoptr(GError) error = NULL;

    shell(f, "cd store/images/100; truncate -s 512 a.raw; " QCOW2
             "-F raw -b \"$0/host/a.raw\" b.qcow2");
    storage_copy(f->set, "roots:100/b.qcow2", NULL, "his:100/a.raw", 0, NULL, NULL, &error);
    g_assert_no_error(error);
    shell(f, "cmp host/a.raw store/images/100/a.raw");
}

static bool
upload(const Fixture *f)
{
    StorageUpload file = { .storage = "his", .content = "iso", .filename = "a.iso" };
    g_autofree char *path = storage_upload_begin(f->set, &file, NULL);

    g_assert_true(g_file_set_contents(path, "content", -1, NULL));
    g_autofree char *volid = storage_upload_finish(f->set, &file, path, NULL);
    g_assert_false(g_file_test(path, G_FILE_TEST_EXISTS));
    return volid != NULL;
}

static void
test_upload(Fixture *f, gconstpointer data)
{
    g_assert_true(upload(f));
    shell(f, "cd store/template; test \"$(ls -A iso) $(cat iso/a.iso)\" = 'a.iso content'; "
             "rm -r iso; ln -s ../../host iso");
    g_assert_false(upload(f));
}

static void
test_outside_links(Fixture *f, gconstpointer data)
{
    shell(f,
          "cd store; rm -r template; ln -s ../host template; ln -s /missing snippets/a; "
          "ln -s ../../../host/a.raw images/100/a.raw; ln -s \"$0/store/images\" snippets/inside");
    g_autoptr(GPtrArray) links = storage_outside_links(storage_set_section(f->set, "roots", NULL));

    g_assert_cmpuint(links->len, ==, 3);
    g_assert_true(g_str_has_suffix(links->pdata[0], "/images/100/a.raw"));
    g_assert_true(g_str_has_suffix(links->pdata[1], "/snippets/a"));
    g_assert_true(g_str_has_suffix(links->pdata[2], "/template"));
}

static bool
has_other_files(const char *change)
{
#define SHARE "cifs: nas\n\tserver a\n\tshare b\n"
    g_autofree char *text = g_strconcat(SHARE "\t", change, "\n", NULL);
    g_autoptr(StorageConfig) before = storage_config_parse(SHARE),
                             after = storage_config_parse(text);

    return storage_has_other_files(storage_config_find(before, "nas", NULL),
                                   storage_config_find(after, "nas", NULL));
}

static void
test_other_files(void)
{
    g_assert_true(has_other_files("subdir /his"));
    g_assert_true(has_other_files("content-dirs snippets=his"));
    g_assert_true(has_other_files("options soft,ip=10.0.0.1"));
    g_assert_false(has_other_files("options soft,vers=3.0,rsize=4096"));
    g_assert_false(has_other_files("content snippets"));
}

static void
test_root_of_path(void)
{
    g_autoptr(StorageConfig) config = storage_config_parse(
        "dir: his\n\tpath /a/\n\ttrusted 0\n\ndir: same\n\tpath /a\n\tcontent iso\n\n"
        "dir: inner\n\tpath /a/b\n\tcontent images\n\n"
        "dir: over\n\tpath /a/b/images/100\n\ttrusted 0\n");
    g_autofree char *root = storage_untrusted_root_of(config, "/a/images/100/a.raw");

    g_assert_cmpstr(root, ==, "/a");
    g_assert_null(storage_untrusted_root_of(config, "/a/b/images/100/a.raw"));
    g_assert_null(storage_untrusted_root_of(config, "/a/template/iso/a.iso"));
    g_assert_null(storage_untrusted_root_of(config, "/ab/images/100/a.raw"));
}

static void
test_volume_by_path(Fixture *f, gconstpointer data)
{
    g_autofree char *path = g_build_filename(f->root, "images/100/link.raw", NULL);
    g_autofree char *trusted = g_strdup_printf("dir: his\n\tpath %s\n", f->root);
    g_autofree char *untrusted = g_strconcat(trusted, "\ttrusted 0\n", NULL);
    g_autoptr(GError) error = NULL;

    shell(f, "ln -s \"$0/host/a.raw\" store/images/100/link.raw");
    storage_remember_config(trusted);
    g_assert_cmpint(close(storage_open_volume(path, O_RDONLY, NULL)), ==, 0);
    storage_remember_config(untrusted);
    g_assert_cmpint(storage_open_volume(path, O_RDONLY, &error), ==, -1);
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_cmpint(storage_open_volume(path, O_RDWR | O_CREAT | O_TRUNC, NULL), ==, -1);
    g_assert_null(storage_handle_for(path, "raw", NULL));
    unlink(path);
    g_assert_cmpint(close(storage_open_volume(path, O_RDWR | O_CREAT | O_TRUNC, NULL)), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add("/open/links", Fixture, NULL, set_up, test_links, tear_down);
    g_test_add("/open/files", Fixture, NULL, set_up, test_files, tear_down);
    g_test_add("/open/image-names", Fixture, NULL, set_up, test_image_names, tear_down);
    g_test_add("/open/damaged-header", Fixture, NULL, set_up, test_damaged_header, tear_down);
    g_test_add("/open/change-after-check", Fixture, NULL, set_up, test_change_after_check,
               tear_down);
    g_test_add("/open/change-before-copy-to-server", Fixture, NULL, set_up,
               test_change_before_copy_to_server, tear_down);
    g_test_add("/open/ordinary-work", Fixture, NULL, set_up, test_ordinary_work, tear_down);
    g_test_add("/open/copy-of-trusted-clone", Fixture, NULL, set_up, test_copy_of_trusted_clone,
               tear_down);
    g_test_add("/open/upload", Fixture, NULL, set_up, test_upload, tear_down);
    g_test_add("/open/outside-links", Fixture, NULL, set_up, test_outside_links, tear_down);
    g_test_add("/open/volume-by-path", Fixture, NULL, set_up, test_volume_by_path, tear_down);
    g_test_add_func("/open/other-files", test_other_files);
    g_test_add_func("/open/root-of-path", test_root_of_path);
    return g_test_run();
}
