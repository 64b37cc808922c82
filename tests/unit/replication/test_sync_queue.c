#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include "guest/config/sync.h"
#include "place.h"
#include "replication/sync/sync_queue.h"

/* Every request is a real process. */

enum { PROCESSES = 12, ROUNDS = 10, LIMIT = 3 };

static struct {
    int waiting[PROCESSES], started[PROCESSES];
    int holders, holders_max;
} * shared;

static bool
note_waiting(gpointer flag)
{
    g_atomic_int_set((int *)flag, 1);
    return true;
}

static bool
is_not_wanted(gpointer data)
{
    return false;
}

static void
wait_for(int *flag)
{
    while (!g_atomic_int_get(flag)) {
        g_usleep(1000);
    }
}

static pid_t
fork_child(void)
{
    pid_t pid = fork();

    g_assert_cmpint(pid, >=, 0);
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
    }
    return pid;
}

/* Starts a process that holds its turn until it is killed. */
static pid_t
start_request(int index, uint64_t bytes)
{
    pid_t pid = fork_child();

    if (pid == 0) {
        g_assert_nonnull(
            sync_turn_wait(100 + index, bytes, 1, note_waiting, &shared->waiting[index], NULL));
        g_atomic_int_set(&shared->started[index], 1);
        pause();
        _exit(1);
    }
    return pid;
}

static void
kill_request(pid_t pid)
{
    g_assert_cmpint(kill(pid, SIGKILL), ==, 0);
    g_assert_cmpint(waitpid(pid, NULL, 0), ==, pid);
}

static guint
count_files(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(GUEST_SYNC_DIR "/queue", "*");

    return names->len;
}

static void
test_order_and_death(void)
{
    static const uint64_t bytes[] = { 900, 300, 100, 200 };
    pid_t pids[G_N_ELEMENTS(bytes)];

    for (int i = 0; i < (int)G_N_ELEMENTS(bytes); i++) {
        pids[i] = start_request(i, bytes[i]);
        wait_for(i == 0 ? &shared->started[i] : &shared->waiting[i]);
    }
    g_assert_false(shared->started[1] || shared->started[2] || shared->started[3]);
    kill_request(pids[2]);
    kill_request(pids[0]);
    wait_for(&shared->started[3]);
    g_atomic_int_set(&shared->waiting[1], 0);
    wait_for(&shared->waiting[1]);
    g_assert_false(shared->started[1]);
    kill_request(pids[3]);
    wait_for(&shared->started[1]);
    kill_request(pids[1]);
    sync_turn_end(sync_turn_wait(100, 1, 1, is_not_wanted, NULL, NULL));
    g_assert_cmpuint(count_files(), ==, 0);
}

static void
test_not_wanted(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(SyncTurn) first = sync_turn_wait(100, 1, 1, is_not_wanted, NULL, &error);

    g_assert_no_error(error);
    g_assert_nonnull(first);
    g_assert_null(sync_turn_wait(101, 1, 1, is_not_wanted, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_cmpuint(count_files(), ==, 1);
}

static void
take_turns(int index)
{
    for (int round = 0; round < ROUNDS; round++) {
        g_autoptr(SyncTurn) turn =
            sync_turn_wait(100 + index, index, LIMIT, note_waiting, &shared->waiting[index], NULL);

        g_assert_nonnull(turn);
        int holders = g_atomic_int_add(&shared->holders, 1) + 1;
        g_assert_cmpint(holders, <=, LIMIT);
        if (holders == LIMIT) {
            g_atomic_int_set(&shared->holders_max, holders);
        }
        wait_for(&shared->holders_max);
        g_usleep(2000);
        g_atomic_int_add(&shared->holders, -1);
    }
}

static void
test_limit(void)
{
    for (int i = 0; i < PROCESSES; i++) {
        if (fork_child() == 0) {
            take_turns(i);
            _exit(0);
        }
    }
    for (int i = 0, status; i < PROCESSES; i++) {
        g_assert_cmpint(wait(&status), >, 0);
        g_assert_cmpint(status, ==, 0);
    }
    g_assert_cmpuint(count_files(), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    place_require();
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    g_assert_true(shared != MAP_FAILED);
    g_test_add_func("/replication/sync-queue/order-and-death", test_order_and_death);
    g_test_add_func("/replication/sync-queue/not-wanted", test_not_wanted);
    g_test_add_func("/replication/sync-queue/limit", test_limit);
    return g_test_run();
}
