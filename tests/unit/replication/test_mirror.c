#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include "guest/effects.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/qemu/mirror.h"
#include "guest/operation/operation.h"
#include "replication/sync/sync_mirror.h"
#include "sys/paths.h"
#include "place.h"
#include "qemu.h"

/*
 * Ends write-blocking mirrors in a real QEMU while a write is in flight. The disk is so large that
 * the job's bitmap has its own mapping, so any use after it was freed kills QEMU.
 */

#define SIZE "size=8796093022208"

static pid_t
run_qemu(void)
{
    g_assert_cmpint(place_sh("mkdir -p " Q_GUEST_RUN_DIR), ==, 0);
    pid_t pid = fork();

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execlp("qemu-system-x86_64", "qemu-system-x86_64", "-M", "none", "-nodefaults", "-display",
               "none", "-drive", "if=none,id=disk,driver=null-co,latency-ns=500000000," SIZE,
               "-blockdev", "null-co,node-name=target," SIZE, "-qmp",
               "unix:" Q_GUEST_RUN_DIR "/100.qmp-own,server=on,wait=off", "-pidfile",
               Q_GUEST_RUN_DIR "/100.pid", NULL);
        _exit(1);
    }
    return pid;
}

static void
start_mirror(Qmp *qmp, const char *id, const char *sync)
{
    JsonObject *job = q_json_with_string("job-id", id);

    json_object_set_string_member(job, "device", "disk");
    json_object_set_string_member(job, "target", "target");
    json_object_set_string_member(job, "sync", sync);
    json_object_set_string_member(job, "copy-mode", "write-blocking");
    json_object_set_int_member(job, "granularity", 16384);
    json_object_set_int_member(job, "buf-size", 65536);
    json_object_set_int_member(job, "speed", 1);
    g_assert_true(qmp_do(qmp, "blockdev-mirror", job, QMP_COMMAND_MS, NULL));
}

static void
start_write(Qmp *qmp)
{
    g_assert_true(qmp_human(qmp, NULL, "qemu-io disk \"aio_write -q 1T 4k\""));
}

static void
detach_ready(Qmp *qmp)
{
    start_mirror(qmp, "replica-sync-scsi0", "none");
    while (sync_mirror_count(qmp, SYNC_MIRROR_SESSION, NULL) == 0) {
        g_usleep((gulong)LOOK_MS * 1000);
    }
    start_write(qmp);
    qmp_free(qmp);
    g_assert_true(sync_mirror_detach(100, SYNC_MIRROR_SESSION, NULL));
}

static void
cancel_unready(Qmp *qmp)
{
    start_mirror(qmp, "mirror-scsi0", "full");
    g_usleep(G_USEC_PER_SEC); /* the first background copy ends, and the next waits for the limit */
    start_write(qmp);
    qmp_free(qmp);
    g_assert_true(mirror_end(100, "mirror-scsi0", false, NULL, NULL));
}

static void
check_survives(void (*end_mirror)(Qmp *qmp))
{
    g_autofree char *program = g_find_program_in_path("qemu-system-x86_64");

    if (program == NULL) {
        g_test_skip("needs QEMU");
        return;
    }
    pid_t qemu = run_qemu();
    GuestCall call = { .vmid = 100, .undo = &guest_effects };
    g_autoptr(Operation) operation = operation_begin_recovery(&call);

    end_mirror(connect_to_qemu());
    g_autoptr(Qmp) qmp = connect_to_qemu();
    g_autoptr(JsonNode) jobs = qmp_command(qmp, "query-block-jobs", NULL, QMP_COMMAND_MS, NULL);
    g_autofree char *status = qmp_status(qmp, QMP_COMMAND_MS, NULL);
    g_assert_cmpstr(status, ==, "running");
    g_assert_cmpuint(json_array_get_length(q_json_rows(jobs)), ==, 0);
    kill(qemu, SIGKILL);
    waitpid(qemu, NULL, 0);
}

static void
test_leave_sync(void)
{
    check_survives(detach_ready);
}

static void
test_cancel_move(void)
{
    check_survives(cancel_unready);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    g_test_add_func("/mirror/leave-sync", test_leave_sync);
    g_test_add_func("/mirror/cancel-move", test_cancel_move);
    return g_test_run();
}
