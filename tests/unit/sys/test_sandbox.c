#include "sys/sandbox.h"
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static int
run(const char *program, const char *argument, GError **error)
{
    const char *const argv[] = { program, argument, NULL };
    g_autofree char *out = NULL, *err = NULL;

    return q_sandbox_run(&(QSandbox){ .input = "/etc/passwd" }, argv, NULL, &out, &err, error);
}

static void
test_files(void)
{
    g_autofree char *text = NULL;

    g_assert_cmpint(run("cat", "/etc/passwd", NULL), ==, 0);
    g_assert_cmpint(run("cat", "/etc/group", NULL), ==, 1);
    g_assert_cmpint(run("ls", "/etc", NULL), ==, 2);
    g_assert_true(g_file_get_contents("/etc/group", &text, NULL, NULL)); /* the caller is free */
}

static void
test_network(void)
{
    const char *const sends[] = { "bash", "-c", ": > /dev/udp/127.0.0.1/9", NULL };
    const char *const reads[] = { "cat", "/etc/group", NULL };
    g_autofree char *refused = NULL, *said = NULL, *denied = NULL;

    g_assert_cmpint(q_sandbox_run(&(QSandbox){ 0 }, sends, NULL, NULL, &refused, NULL), ==, 1);
    g_assert_cmpint(
        q_sandbox_run(&(QSandbox){ .has_network = true }, sends, NULL, NULL, &said, NULL), ==, 0);
    g_assert_cmpint(
        q_sandbox_run(&(QSandbox){ .has_network = true }, reads, NULL, NULL, &denied, NULL), ==, 1);
}

static void
test_without_landlock(void)
{
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_landlock_create_ruleset, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = { G_N_ELEMENTS(filter), filter };
    g_autoptr(GError) error = NULL;

    if (!g_test_subprocess()) {
        g_test_trap_subprocess(NULL, 0, G_TEST_SUBPROCESS_DEFAULT);
        g_test_trap_assert_passed();
        return;
    }
    g_assert_cmpint(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), ==, 0);
    g_assert_cmpint(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), ==, 0);
    g_assert_cmpint(run("cat", "/etc/passwd", &error), ==, -1);
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/sandbox/files", test_files);
    g_test_add_func("/sys/sandbox/network", test_network);
    g_test_add_func("/sys/sandbox/without-landlock", test_without_landlock);
    return g_test_run();
}
