#include "sys/sandbox.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "sys/progress.h"

/* All restrictions here apply to the calling thread and its children, so a thread is started to
 * carry them. Source: the kernel's userspace-api/landlock and seccomp_filter. */

#if defined(__x86_64__)
#define NATIVE_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define NATIVE_ARCH AUDIT_ARCH_AARCH64
#else
#error "add this architecture's AUDIT_ARCH constant"
#endif

#define ACCESS_READ LANDLOCK_ACCESS_FS_READ_FILE
#define ACCESS_RUN (ACCESS_READ | LANDLOCK_ACCESS_FS_EXECUTE)
#define ACCESS_WRITE (ACCESS_READ | LANDLOCK_ACCESS_FS_WRITE_FILE)
#define ACCESS_ALL_ABI_1 ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)
#define ACCESS_TRUNCATE (1ULL << 14) /* since ABI 3 (Linux 6.2); not in Debian 12's headers */

enum { X32_SYSCALL_BIT = 0x40000000 };

typedef struct {
    const QSandbox *sandbox;
    const char *const *argv;
    const QRunOptions *options;
    char **out, **err;
    GError **error;
    int status;
    const QRunOptions *given;        /* (nullable): the caller's; @options has our callbacks */
    GAsyncQueue *requests, *replies; /* Request; the Run itself ends the requests */
} Run;

/* A callback of the confined thread, which the caller's thread runs without the restrictions. */
typedef struct {
    const char *out; /* for tick(); NULL: for progress() */
    pid_t child;
    uint64_t result;
} Request;

static bool
allow(int ruleset, const char *path, uint64_t access, GError **error)
{
    struct landlock_path_beneath_attr rule = { .allowed_access = access,
                                               .parent_fd = open(path, O_PATH | O_CLOEXEC) };
    bool added =
        rule.parent_fd >= 0
        && syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) == 0;

    if (!added) {
        q_set_error_errno(error, errno, "'%s'", path);
    }
    if (rule.parent_fd >= 0) {
        close(rule.parent_fd);
    }
    return added;
}

static bool
allow_all(int ruleset, char *const *paths, uint64_t access, GError **error)
{
    for (; paths != NULL && *paths != NULL; paths++) {
        if (!allow(ruleset, *paths, access, error)) {
            return false;
        }
    }
    return true;
}

static bool
add_rules(int ruleset, const Run *run, uint64_t write_access, GError **error)
{
    static const char *const libraries[] = { "/usr/lib", "/usr/lib64", "/lib", "/lib64" };
    static const char *const resolver[] = { "/etc/hosts", "/etc/resolv.conf",
                                            "/etc/nsswitch.conf" };
    g_autofree char *program = g_find_program_in_path(run->argv[0]);

    if (program == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "cannot run '%s': it is not installed",
                           run->argv[0]);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(libraries); i++) {
        allow(ruleset, libraries[i], ACCESS_RUN, NULL); /* not all of them exist */
    }
    for (size_t i = 0; run->sandbox->has_network && i < G_N_ELEMENTS(resolver); i++) {
        allow(ruleset, resolver[i], ACCESS_READ, NULL);
    }
    allow(ruleset, "/etc/ld.so.cache", ACCESS_READ, NULL);
    return allow(ruleset, "/dev/null", ACCESS_WRITE, error)
           && allow(ruleset, program, ACCESS_RUN, error)
           && allow_all(ruleset, run->sandbox->inputs, ACCESS_READ, error)
           && allow_all(ruleset, run->sandbox->outputs, write_access, error)
           && (run->sandbox->input == NULL
               || allow(ruleset, run->sandbox->input, ACCESS_READ, error))
           && (run->sandbox->output == NULL
               || allow(ruleset, run->sandbox->output, write_access, error));
}

static bool
refuse(const Run *run, const char *feature, GError **error)
{
    return q_set_error(error, Q_ERROR_UNSUPPORTED,
                       "cannot confine '%s' (%s): boot a kernel with %s enabled", run->argv[0],
                       g_strerror(errno), feature);
}

static bool
restrict_files(const Run *run, GError **error)
{
    long abi = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
    uint64_t truncation = abi >= 3 ? ACCESS_TRUNCATE : 0;
    struct landlock_ruleset_attr handled = { .handled_access_fs = ACCESS_ALL_ABI_1 | truncation };
    int ruleset = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0);

    if (ruleset < 0) {
        return refuse(run, "Landlock", error);
    }
    bool restricted =
        add_rules(ruleset, run, ACCESS_WRITE | truncation, error)
        && (syscall(SYS_landlock_restrict_self, ruleset, 0) == 0 || refuse(run, "Landlock", error));
    close(ruleset);
    return restricted;
}

/* Landlock does not cover sockets before Linux 6.7, and io_uring could create one too. */
static bool
restrict_sockets(const Run *run, GError **error)
{
    const uint32_t denied = SECCOMP_RET_ERRNO | EACCES;
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NATIVE_ARCH, 0, 8),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, X32_SYSCALL_BIT, 6, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_io_uring_setup, 5, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_socket, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET6, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, denied),
        BPF_STMT(BPF_RET | BPF_K, run->sandbox->has_network ? SECCOMP_RET_ALLOW : denied),
    };
    struct sock_fprog program = { G_N_ELEMENTS(filter), filter };

    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0
           || refuse(run, "seccomp", error);
}

/* An uploaded file belongs to the proxy's user. The calls fail for a user without capabilities. */
static void
drop_capabilities(const QSandbox *sandbox)
{
    for (int capability = 0; prctl(PR_CAPBSET_READ, capability) >= 0; capability++) {
        if (capability != CAP_DAC_OVERRIDE
            && (capability != CAP_NET_BIND_SERVICE || !sandbox->has_network)) {
            prctl(PR_CAPBSET_DROP, capability);
        }
    }
}

static bool
enter(const Run *run, GError **error)
{
    drop_capabilities(run->sandbox);
    return (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 || refuse(run, "seccomp", error))
           && restrict_files(run, error) && restrict_sockets(run, error);
}

bool
q_sandbox_enter(const QSandbox *sandbox, const char *program, GError **error)
{
    return enter(&(Run){ sandbox, (const char *[]){ program, NULL } }, error);
}

static gpointer
run_confined(gpointer data)
{
    Run *run = data;

    if (enter(run, run->error)) {
        run->status = q_run(run->argv, run->options, run->out, run->err, run->error);
    }
    g_async_queue_push(run->requests, run);
    return NULL;
}

static uint64_t
send_request(Run *run, Request request)
{
    g_async_queue_push(run->requests, &request);
    g_async_queue_pop(run->replies);
    return request.result;
}

static bool
forward_tick(const char *out, gpointer run)
{
    return send_request(run, (Request){ .out = out }) != 0;
}

static uint64_t
forward_progress(pid_t child, gpointer run)
{
    return send_request(run, (Request){ .child = child });
}

/* The confined thread cannot read /proc either, so the child's I/O is counted here. */
static void
serve_requests(Run *run)
{
    const QRunOptions *given = run->given;

    for (gpointer next; (next = g_async_queue_pop(run->requests)) != run;) {
        Request *request = next;

        if (request->out != NULL) {
            request->result = given->tick(request->out, given->data);
        } else {
            request->result =
                q_progress_of_process(request->child) + q_progress_in_kernel(request->child)
                + (given->progress != NULL ? given->progress(request->child, given->data) : 0);
        }
        g_async_queue_push(run->replies, request);
    }
}

char *
q_sandbox_name(const char *path)
{
    char *target =
        g_pattern_match_simple("/proc/*/fd/*", path) ? g_file_read_link(path, NULL) : NULL;

    return target != NULL ? target : g_strdup(path);
}

int
q_sandbox_run(const QSandbox *sandbox, const char *const *argv, const QRunOptions *options,
              char **out, char **err, GError **error)
{
    g_auto(GStrv) words = g_new0(char *, g_strv_length((char **)argv) + 1);
    g_autoptr(GAsyncQueue) requests = g_async_queue_new(), replies = g_async_queue_new();
    QRunOptions own = { 0 };
    Run run = { sandbox,
                (const char *const *)words,
                &own,
                out,
                err,
                error,
                .status = -1,
                .given = options != NULL ? options : &own,
                .requests = requests,
                .replies = replies };

    for (size_t i = 0; argv[i] != NULL; i++) {
        words[i] = q_sandbox_name(argv[i]);
    }
    if (options != NULL) {
        own = *options;
        own.tick = options->tick != NULL ? forward_tick : NULL;
        own.progress = forward_progress;
        own.data = &run;
    }
    GThread *thread = g_thread_new("sandbox", run_confined, &run);
    serve_requests(&run);
    g_thread_join(thread);
    return run.status;
}
