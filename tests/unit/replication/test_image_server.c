#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include "block/image.h"
#include "sys/process.h"
#include "sys/wait.h" /* NOLINT(readability-duplicate-include): not the C library's */

enum { IMAGE_BYTES = 1 << 20, WAIT_MS = 60000, POLL_MS = 10 };

static char *directory;

static char *
new_image(const char *name)
{
    char *path = g_build_filename(directory, name, NULL);

    g_assert_true(g_file_set_contents(path, "", 0, NULL));
    g_assert_cmpint(truncate(path, IMAGE_BYTES), ==, 0);
    return path;
}

/* Puts a script into PATH that writes its pid, and runs qemu-nbd when that file is gone. */
static void
delay_server(const char *pid_path)
{
    g_autofree char *real = g_find_program_in_path("qemu-nbd");
    g_autofree char *wrapper = g_build_filename(directory, "qemu-nbd", NULL);
    g_autofree char *search = g_strconcat(directory, ":", g_getenv("PATH"), NULL);
    g_autofree char *script =
        g_strdup_printf("#!/bin/sh\necho $$ > '%s'\nwhile [ -e '%s' ]; do sleep 0.01; done\n"
                        "exec '%s' \"$@\"\n",
                        pid_path, pid_path, real);

    g_assert_true(g_file_set_contents(wrapper, script, -1, NULL));
    g_assert_cmpint(chmod(wrapper, 0700), ==, 0);
    g_setenv("PATH", search, true);
}

static pid_t
wait_for_pid(const char *path)
{
    for (QWait wait = q_wait_begin(WAIT_MS, POLL_MS);;) {
        g_autofree char *text = NULL;

        if (g_file_get_contents(path, &text, NULL, NULL) && g_str_has_suffix(text, "\n")) {
            return (pid_t)g_ascii_strtoll(text, NULL, 10);
        }
        g_assert_true(q_wait_pause(&wait, NULL));
    }
}

static void
test_client_dies_in_handshake(void)
{
    g_autofree char *path = new_image("killed.raw");
    g_autofree char *pid_path = g_build_filename(directory, "pid", NULL);
    pid_t client = fork();

    if (client == 0) {
        delay_server(pid_path);
        replication_image_open(path, "raw", true, NULL);
        _exit(1);
    }
    pid_t server = wait_for_pid(pid_path);
    guint64 ticks = q_process_start_ticks(server);

    kill(client, SIGKILL);
    g_assert_cmpint(waitpid(client, NULL, 0), ==, client);
    unlink(pid_path);
    QWait wait = q_wait_begin(WAIT_MS, POLL_MS);
    while (q_process_alive(server, ticks) && q_wait_pause(&wait, NULL)) {
    }
    if (q_process_alive(server, ticks)) {
        kill(server, SIGKILL);
        g_test_fail_printf("qemu-nbd has outlived its client");
    }
}

static gpointer
open_image(gpointer path)
{
    return replication_image_open(path, "raw", true, NULL);
}

static void
test_image_outlives_thread(void)
{
    g_autofree char *path = new_image("thread.raw");
    g_autoptr(ReplicationImage) image = g_thread_join(g_thread_new("open", open_image, path));
    char sector[512];

    g_assert_nonnull(image);
    g_usleep(200 * G_TIME_SPAN_MILLISECOND); /* for a signal to take effect */
    g_assert_true(replication_image_read(image, sector, sizeof sector, 0, NULL));
}

static void
test_missing_image(void)
{
    g_autofree char *path = g_build_filename(directory, "missing.raw", NULL);
    g_autoptr(GError) error = NULL;

    g_assert_null(replication_image_open(path, "raw", true, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_true(g_str_has_prefix(error->message, path));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    directory = g_dir_make_tmp("quorate-image-XXXXXX", NULL);
    g_test_add_func("/image-server/client-dies-in-handshake", test_client_dies_in_handshake);
    g_test_add_func("/image-server/image-outlives-thread", test_image_outlives_thread);
    g_test_add_func("/image-server/missing-image", test_missing_image);
    int status = g_test_run();

    g_assert_true(q_run_ok((const char *[]){ "rm", "-r", directory, NULL }, NULL, NULL, NULL));
    g_free(directory);
    return status;
}
