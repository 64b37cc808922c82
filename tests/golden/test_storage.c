/* What is done on a storage in, the commands that its tools get out: README.md of this folder. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "storage/volume/allocate.h"
#include "storage/volume/volume.h"

/* Every tool is this script: it notes its words and answers from a file, if there is one. */
static const char tool[] = "#!/bin/sh\n"
                           "name=${0##*/}\n"
                           "echo \"$name $*\" >> \"$GOLDEN_LOG\"\n"
                           "for answer in \"$GOLDEN_ANSWERS.$name.$1\" "
                           "\"$GOLDEN_ANSWERS.$name.$5\" \"$GOLDEN_ANSWERS.$name.${7%%,*}\" "
                           "\"$GOLDEN_ANSWERS.$name\"; do\n"
                           "    [ ! -e \"$answer\" ] || { cat \"$answer\"; exit; }\n"
                           "done\n";

static const char *const tools[] = { "vgs",      "lvs",      "lvcreate",   "lvremove", "lvchange",
                                     "lvrename", "lvextend", "blkdiscard", "zfs",      "zpool",
                                     "rbd",      "rados",    "qemu-img" };

static char *folder, *log_path;

/* The linker puts these in the place of the real functions: no device exists here. */
bool __wrap_storage_zero_device(const char *path, uint64_t offset_bytes, GError **error);
char *__wrap_q_node_name(void);

bool
__wrap_storage_zero_device(const char *path, uint64_t offset_bytes, GError **error)
{
    FILE *log = fopen(log_path, "ae");

    fprintf(log, "(zero %s from %" G_GUINT64_FORMAT ")\n", path, offset_bytes);
    return fclose(log) == 0;
}

char *
__wrap_q_node_name(void)
{
    return g_strdup("node1");
}

static void
make_tools(void)
{
    g_autofree char *path = NULL;

    folder = g_dir_make_tmp("golden-XXXXXX", NULL);
    log_path = g_build_filename(folder, "log", NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++) {
        g_autofree char *file = g_build_filename(folder, tools[i], NULL);

        g_assert_true(
            g_file_set_contents_full(file, tool, -1, G_FILE_SET_CONTENTS_NONE, 0755, NULL));
    }
    path = g_strdup_printf("%s:%s", folder, g_getenv("PATH"));
    g_setenv("PATH", path, TRUE);
    g_setenv("GOLDEN_LOG", log_path, TRUE);
}

/* "alloc -> tank:vm-100-disk-1" and, below it, the commands since the last step */
static void
say(GString *out, const char *step, const char *result, GError *error)
{
    g_autofree char *log = NULL;

    g_string_append_printf(out, "%s -> %s\n", step,
                           error != NULL    ? error->message
                           : result != NULL ? result
                                            : "done");
    if (g_file_get_contents(log_path, &log, NULL, NULL)) {
        g_auto(GStrv) lines = g_strsplit(g_strchomp(log), "\n", -1);
        for (int i = 0; lines[i] != NULL; i++) {
            g_string_append_printf(out, "    %s\n", lines[i]);
        }
    }
    unlink(log_path);
}

#define STEP(name, call)                                                                           \
    do {                                                                                           \
        g_autoptr(GError) error = NULL;                                                            \
        (void)(call);                                                                              \
        say(out, name, NULL, error);                                                               \
    } while (0)
#define STEP_TEXT(name, call)                                                                      \
    do {                                                                                           \
        g_autoptr(GError) error = NULL;                                                            \
        g_autofree char *text = call;                                                              \
        say(out, name, text, error);                                                               \
    } while (0)

/* A day in the life of guest 100's disk; the answers say that it is there, with a template 900. */
static char *
live(const char *config)
{
    GString *out = g_string_new(NULL);
    g_autoptr(StorageSet) set = storage_set_parse(config, "node1");
    const char *disk = "it:vm-100-disk-0", *base = "it:base-900-disk-0";
    StorageStatus status;

    STEP("activate", storage_activate(storage_get(set, "it", &error), &error));
    storage_status(storage_get(set, "it", NULL), &status);
    g_autofree char *state = g_strdup_printf("%d of %d MiB", (int)(status.used_bytes >> 20),
                                             (int)(status.total_bytes >> 20));
    say(out, "status", status.active ? state : status.why, NULL);
    storage_status_clear(&status);
    STEP_TEXT("path", storage_path(set, disk, NULL, NULL, NULL, &error));
    STEP_TEXT("alloc 1 GiB", storage_alloc(set, NULL, "it", 100, NULL, NULL, 1 << 30, &error));
    STEP("open", storage_open(set, disk, &error));
    STEP("growth to 1 PiB",
         storage_check_growth(set, NULL, disk, 1 << 30, (uint64_t)1 << 50, &error));
    STEP("resize to 8 GiB", storage_resize(set, NULL, disk, (uint64_t)8 << 30, &error));
    STEP("snapshot", storage_snapshot(set, disk, "new", &error));
    STEP("rollback to an older one", storage_check_rollback(set, disk, "older", &error));
    STEP("rollback", storage_rollback(set, disk, "old", &error));
    STEP("remove snapshot", storage_snapshot_remove(set, disk, "old", &error));
    STEP_TEXT("clone of a template", storage_clone(set, NULL, base, NULL, 101, &error));
    STEP_TEXT("clone of a snapshot", storage_clone(set, NULL, disk, "old", 101, &error));
    STEP("copy of a snapshot", storage_copy(set, disk, "old", disk, 1024, NULL, NULL, &error));
    STEP_TEXT("rename", storage_rename(set, NULL, disk, 102, NULL, &error));
    STEP_TEXT("template", storage_make_template(set, NULL, disk, &error));
    STEP("free", storage_free(set, NULL, disk, &error));
    return g_string_free(out, FALSE);
}

static void
test_type(gconstpointer data)
{
    const char *stem = data; /* "…/storage/lvmthin" */
    g_autofree char *config_path = g_strconcat(stem, ".cfg", NULL);
    g_autofree char *expected_path = g_strconcat(stem, ".commands", NULL);
    g_autofree char *config = NULL, *expected = NULL;

    g_setenv("GOLDEN_ANSWERS", stem, TRUE);
    g_assert_true(g_file_get_contents(config_path, &config, NULL, NULL));
    g_autofree char *got = live(config);
    if (g_getenv("QUORATE_GOLDEN_WRITE") != NULL) {
        g_assert_true(g_file_set_contents(expected_path, got, -1, NULL));
    }
    g_assert_true(g_file_get_contents(expected_path, &expected, NULL, NULL));
    g_assert_cmpstr(got, ==, expected);
}

int
main(int argc, char **argv)
{
    g_autofree char *root =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/storage", NULL);
    g_autoptr(GDir) dir = g_dir_open(root, 0, NULL);

    g_test_init(&argc, &argv, NULL);
    make_tools();
    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        if (g_str_has_suffix(name, ".cfg")) {
            g_autofree char *type = g_strndup(name, strlen(name) - strlen(".cfg"));
            g_autofree char *path = g_strconcat("/golden/storage/", type, NULL);

            g_test_add_data_func_full(path, g_build_filename(root, type, NULL), test_type, g_free);
        }
    }
    int status = g_test_run();
    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++) {
        g_autofree char *file = g_build_filename(folder, tools[i], NULL);
        unlink(file);
    }
    unlink(log_path);
    rmdir(folder);
    return status;
}
