/* A real QEMU without a machine: what finds it, speaks to it, watches it and sees it end. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/config/host.h"
#include "guest/disk/copy.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/effects.h"
#include "guest/node/watch.h"
#include "guest/qemu/mirror.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define VMID 999999002

static bool
run_qemu(void)
{
    g_autofree char *pid = guest_pid_path(VMID);
    g_autofree char *own = qmp_socket_path(VMID, "qmp-own"),
                    *events = qmp_socket_path(VMID, "qmp-events");
    g_autofree char *own_option = g_strdup_printf("unix:%s,server=on,wait=off", own);
    g_autofree char *events_option = g_strdup_printf("unix:%s,server=on,wait=off", events);
    const char *const argv[] = { "qemu-system-x86_64",
                                 "-machine",
                                 "none",
                                 "-accel",
                                 "tcg",
                                 "-nodefaults",
                                 "-display",
                                 "none",
                                 "-S",
                                 "-daemonize",
                                 "-no-shutdown",
                                 "-pidfile",
                                 pid,
                                 "-qmp",
                                 own_option,
                                 "-qmp",
                                 events_option,
                                 NULL };
    const char *const env[] = { GUEST_START_ENV "=test-start", NULL };
    QRunOptions options = { .timeout_ms = 30000, .env = env };
    g_autoptr(GError) error = NULL;

    g_autofree char *qemu = g_find_program_in_path("qemu-system-x86_64");

    if (geteuid() != 0 || qemu == NULL) {
        g_test_skip("needs root and QEMU");
        return false;
    }
    g_assert_true(q_file_make_dir(Q_GUEST_RUN_DIR, 0755, &error));
    g_assert_true(q_run_ok(argv, &options, NULL, &error));
    g_assert_no_error(error);
    return true;
}

static void
end_qemu(void)
{
    GuestProcess process;

    if (guest_process(VMID, &process)) {
        guest_process_signal(&process, SIGKILL);
        g_assert_true(guest_process_wait(&process, 5000));
    }
    guest_remove_run_files(VMID);
}

static void
test_found(void)
{
    GuestProcess process, other = { 0 };

    if (!run_qemu()) {
        return;
    }
    g_assert_true(guest_process(VMID, &process));
    g_assert_cmpint(process.pid, >, 1);
    g_assert_cmpint(process.uptime_s, <, 60);
    g_assert_false(guest_process(VMID + 1, &other));
    g_assert_cmpint(other.pid, ==, 0);
    g_autofree char *start_id = guest_process_start_id(process.pid);
    g_assert_cmpstr(start_id, ==, "test-start");
    g_assert_null(guest_process_start_id(getpid()));
    g_assert_false(guest_process_wait(&process, 20));

    /* Another process's pid in the file is not the guest. */
    g_autofree char *path = guest_pid_path(VMID), *own = g_strdup_printf("%d\n", getpid());
    g_assert_true(g_file_set_contents(path, own, -1, NULL));
    g_assert_false(guest_process(VMID, NULL));
    g_autofree char *right = g_strdup_printf("%d\n", process.pid);
    g_assert_true(g_file_set_contents(path, right, -1, NULL));

    /* Same pid, other ticks: another process, not to be signalled. */
    GuestProcess stranger = process;
    stranger.start_ticks++;
    guest_process_signal(&stranger, SIGKILL);
    g_assert_true(guest_running(VMID));
    end_qemu();
    g_assert_false(guest_running(VMID));
    g_assert_true(guest_process_wait(&process, 0));
}

static void
test_spoken_to(void)
{
    g_autoptr(GError) error = NULL;

    if (!run_qemu()) {
        return;
    }
    g_autofree char *status = guest_qmp_status(VMID, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(status, ==, "prelaunch");
    {
        g_autoptr(Qmp) qmp = qmp_connect(VMID, QMP_CONNECT_MS, &error);
        g_assert_no_error(error);
        g_assert_false(qmp_do(qmp, "no-such-command", NULL, QMP_COMMAND_MS, &error));
        g_assert_nonnull(strstr(error->message, "no-such-command"));
        g_clear_error(&error);
        /* One conversation at a time: a second one waits, and gives up in time. */
        g_autoptr(Qmp) second = qmp_connect(VMID, 200, &error);
        g_assert_null(second);
        g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
        g_clear_error(&error);
    }
    g_assert_null(qmp_agent(VMID, "guest-ping", NULL, true, 200, &error));
    g_clear_error(&error);
    end_qemu();
    g_assert_null(qmp_connect(VMID, 200, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

typedef struct {
    GMainLoop *loop;
    GString *seen;
} Seen;

static void
on_event(uint32_t vmid, GuestWatchEvent event, gpointer data)
{
    Seen *seen = data;

    static const char letters[] = {
        [GUEST_WATCH_FOUND] = 'f',    [GUEST_WATCH_SHUTDOWN] = 's', [GUEST_WATCH_PANICKED] = 'p',
        [GUEST_WATCH_IO_ERROR] = 'i', [GUEST_WATCH_HALT] = 'h',     [GUEST_WATCH_ENDED] = 'e',
    };

    if (vmid == VMID) {
        g_string_append_c(seen->seen, letters[event]);
    }
    if (event == GUEST_WATCH_ENDED) {
        g_main_loop_quit(seen->loop);
    }
}

static gboolean
power_off(gpointer data)
{
    g_autoptr(Qmp) qmp = qmp_connect(VMID, QMP_CONNECT_MS, NULL);

    g_assert_nonnull(qmp);
    g_assert_true(qmp_do(qmp, "quit", NULL, QMP_COMMAND_MS, NULL));
    return G_SOURCE_REMOVE;
}

static gboolean
give_up(gpointer data)
{
    g_error("the guest's end was not noticed");
    return G_SOURCE_REMOVE;
}

static gboolean
stop_loop(gpointer loop)
{
    g_main_loop_quit(loop);
    return G_SOURCE_REMOVE;
}

static void
test_watched(void)
{
    Seen seen = { g_main_loop_new(NULL, FALSE), g_string_new(NULL) };

    if (!run_qemu()) {
        return;
    }
    GuestWatch *watch = guest_watch_new(on_event, &seen);
    g_timeout_add(300, power_off, NULL);
    guint late = g_timeout_add_seconds(20, give_up, NULL);
    g_main_loop_run(seen.loop);
    g_source_remove(late);
    guest_watch_free(watch);
    g_assert_cmpstr(seen.seen->str, ==, "fse"); /* found, powered off, ended */
    end_qemu();

    /* One that was killed before anybody looked is told of as well, once. */
    GuestProcess process;
    g_assert_true(run_qemu() && guest_process(VMID, &process));
    guest_process_signal(&process, SIGKILL);
    g_assert_true(guest_process_wait(&process, 5000));
    g_string_truncate(seen.seen, 0);
    watch = guest_watch_new(on_event, &seen);
    g_timeout_add(1500, stop_loop, seen.loop);
    g_main_loop_run(seen.loop);
    guest_watch_free(watch);
    g_assert_cmpstr(seen.seen->str, ==, "e");
    end_qemu();
    g_string_free(seen.seen, TRUE);
    g_main_loop_unref(seen.loop);
}

static void
do_ok(Qmp *qmp, const char *command, const char *arguments)
{
    g_autoptr(GError) error = NULL;

    qmp_do(qmp, command, q_json_parse_object(arguments, -1, NULL), QMP_COMMAND_MS, &error);
    g_assert_no_error(error);
}

/* A copy to an image that refuses all writes; nothing is written before somebody writes. */
static void
begin_mirror(bool fails)
{
    g_autoptr(Qmp) qmp = qmp_connect(VMID, QMP_CONNECT_MS, NULL);

    qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", "copy"), QMP_COMMAND_MS, NULL);
    qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", "own"), QMP_COMMAND_MS, NULL);
    do_ok(qmp, "blockdev-add", "{\"driver\":\"null-co\",\"node-name\":\"own\",\"size\":1048576}");
    do_ok(qmp, "blockdev-add",
          "{\"driver\":\"blkdebug\",\"node-name\":\"copy\",\"image\":{\"driver\":\"null-co\","
          "\"size\":"
          "1048576},\"inject-error\":[{\"event\":\"none\",\"iotype\":\"write\",\"errno\":5}]}");
    do_ok(qmp, "blockdev-mirror",
          "{\"job-id\":\"mirror-scsi0\",\"device\":\"own\",\"target\":\"copy\",\"sync\":\"none\","
          "\"copy-mode\":\"write-blocking\",\"filter-node-name\":\"top\",\"auto-dismiss\":false}");
    for (const char *name = ""; strcmp(name, "BLOCK_JOB_READY") != 0;) {
        g_autoptr(JsonObject) event = qmp_event(qmp, QMP_COMMAND_MS, NULL);
        g_assert_nonnull(event);
        name = g_intern_string(q_json_string(event, "event", ""));
    }
    if (fails) {
        qmp_human(qmp, NULL, "qemu-io top \"write 0 64k\"");
    }
}

/* A job that is gone is no proof that there is a copy. */
static void
test_mirror_ends(void)
{
    GuestCall call = { .vmid = VMID, .undo = &guest_effects };
    g_autoptr(Operation) operation = operation_begin_recovery(&call);
    g_autoptr(GError) error = NULL;
    g_autofree char *failure = NULL;

    if (!run_qemu()) {
        return;
    }
    g_assert_true(mirror_end(VMID, "mirror-scsi0", false, NULL, &error)); /* there is none */
    begin_mirror(false);
    g_assert_true(guest_mirror_keep(&call, "scsi0", &error));
    g_assert_false(guest_mirror_keep(&call, "scsi0", NULL));

    /* It fails after it was ready. */
    begin_mirror(true);
    g_assert_false(guest_mirror_keep(&call, "scsi0", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    begin_mirror(true);
    g_assert_true(mirror_end(VMID, "mirror-scsi0", true, &failure, NULL));
    g_assert_nonnull(failure);

    /* Who cannot be asked any more may have done it. */
    Qmp *qmp = qmp_connect(VMID, QMP_CONNECT_MS, NULL);
    do_ok(qmp, "quit", "{}");
    qmp_free(qmp);
    g_assert_false(mirror_end(VMID, "mirror-scsi0", true, NULL, NULL));
    end_qemu();
}

/* Lets the migration end, a while later, by the other monitor. */
static gpointer
end_migration(gpointer data)
{
    static const char words[] =
        "{\"execute\":\"qmp_capabilities\"}\n{\"execute\":\"migrate-continue\","
        "\"arguments\":{\"state\":\"pre-switchover\"}}\n";
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    g_autofree char *path = qmp_socket_path(VMID, "qmp-events");
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    g_assert_cmpint(connect(fd, (struct sockaddr *)&address, sizeof address), ==, 0);
    g_usleep(200 * 1000);
    g_assert_cmpint(send(fd, words, strlen(words), MSG_NOSIGNAL), ==, strlen(words));
    return GINT_TO_POINTER(fd);
}

/* A guest whose memory has just been saved runs on, though QEMU has not ended the migration. */
static void
test_runs_on(void)
{
    g_autoptr(GError) error = NULL;

    if (!run_qemu()) {
        return;
    }
    g_autoptr(Qmp) qmp = qmp_connect(VMID, QMP_CONNECT_MS, &error);
    g_assert_no_error(error);
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    g_assert_true(qmp_give_fd(qmp, "state", null, &error));
    close(null);
    do_ok(qmp, "migrate-set-capabilities",
          "{\"capabilities\":[{\"capability\":\"pause-before-switchover\",\"state\":true}]}");
    do_ok(qmp, "migrate", "{\"uri\":\"fd:state\"}");
    for (const char *status = ""; strcmp(status, "pre-switchover") != 0;) {
        g_autoptr(JsonNode) answer =
            qmp_command(qmp, "query-migrate", NULL, QMP_COMMAND_MS, &error);
        g_assert_no_error(error);
        status = g_intern_string(q_json_string(json_node_get_object(answer), "status", ""));
    }
    GThread *other = g_thread_new("other", end_migration, NULL);
    g_assert_true(qmp_let_run(qmp, &error));
    g_assert_no_error(error);
    close(GPOINTER_TO_INT(g_thread_join(other)));
    end_qemu();
}

static void
test_host(void)
{
    g_autoptr(GError) error = NULL;
    GuestHost host;

    g_autofree char *qemu = g_find_program_in_path("qemu-system-x86_64");
    if (qemu == NULL) {
        g_test_skip("needs QEMU");
        return;
    }
    g_assert_true(guest_host_look("node1", &host, &error));
    g_assert_cmpint(host.newest_major, >=, 7);
    /* It loses requests there. */
    g_assert_false(host.io_uring && host.newest_major < 10);
    g_assert_cmpint(host.cpus, >=, 1);
    g_autoptr(GuestConfig) config =
        guest_config_parse("net0: virtio=02:00:00:00:00:01,bridge=nosuch0\n");
    g_assert_null(guest_host_bridge_mtu(guest_config_main(config), &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
}

/* Who lost the connection, or never had one, is told so, and does not spin in a loop. */
static void
test_unconnected(void)
{
    g_autoptr(GError) error = NULL;
    int64_t began_ms = q_clock_mono_ms();

    g_assert_null(qmp_command(NULL, "cont", json_object_new(), 1000, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_clear_error(&error);
    g_assert_false(qmp_give_fd(NULL, "x", 0, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_clear_error(&error);
    g_assert_null(qmp_event(NULL, 50, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_cmpint(q_clock_mono_ms() - began_ms, >=, 50);
}

/* A QEMU that stands still takes no visitor, once a few are waiting. */
static void
test_hangs(void)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    g_autofree char *path = qmp_socket_path(VMID, "qmp-own");
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (!q_file_make_dir(Q_GUEST_RUN_DIR, 0755, NULL)) {
        g_test_skip("needs root");
        close(fd);
        return;
    }
    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    unlink(path);
    g_assert_cmpint(bind(fd, (struct sockaddr *)&address, sizeof address), ==, 0);
    g_assert_cmpint(listen(fd, 0), ==, 0);
    for (int i = 0; i < 3; i++) {
        g_autoptr(GError) error = NULL;

        g_assert_null(qmp_connect(VMID, 50, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_TIMEOUT);
    }
    close(fd);
    unlink(path);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest/qemu/found", test_found);
    g_test_add_func("/guest/qemu/spoken-to", test_spoken_to);
    g_test_add_func("/guest/qemu/watched", test_watched);
    g_test_add_func("/guest/qemu/mirror-ends", test_mirror_ends);
    g_test_add_func("/guest/qemu/runs-on", test_runs_on);
    g_test_add_func("/guest/qemu/unconnected", test_unconnected);
    g_test_add_func("/guest/qemu/hangs", test_hangs);
    g_test_add_func("/guest/qemu/host", test_host);
    return g_test_run();
}
