#include "guest/qemu/process_setup.h"
#include <linux/mempolicy.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "sys/realtime.h"

#define SEARCH_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum {
    OPEN_FILES = 524288, /* systemd's hard limit; a queue of a NIC takes six with vhost */
    STACK_BYTES = 8 * 1024 * 1024,
    TIMER_SLACK_NS = 50000,
    IOPRIO_WHO_PROCESS = 1,
};

void
guest_process_setup_init(GuestProcessSetup *setup)
{
    /* Those of init: all CPUs except the ones that isolcpus= or systemd's CPUAffinity= exclude. */
    setup->has_cpus = sched_getaffinity(1, sizeof setup->cpus, &setup->cpus) == 0;
    setup->restriction = NULL;
}

static void
set_limits(void)
{
    static const struct {
        int resource;
        struct rlimit limit;
    } limits[] = {
        { RLIMIT_NOFILE, { OPEN_FILES, OPEN_FILES } },
        { RLIMIT_STACK, { STACK_BYTES, RLIM_INFINITY } },
        { RLIMIT_CORE, { 0, RLIM_INFINITY } },
        { RLIMIT_RTPRIO, { 0, 0 } },
        { RLIMIT_NICE, { 0, 0 } },
        { RLIMIT_MEMLOCK, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_AS, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_CPU, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_DATA, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_FSIZE, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_LOCKS, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_NPROC, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_RSS, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_RTTIME, { RLIM_INFINITY, RLIM_INFINITY } },
        { RLIMIT_SIGPENDING, { RLIM_INFINITY, RLIM_INFINITY } },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(limits); i++) {
        struct rlimit allowed;

        if (setrlimit(limits[i].resource, &limits[i].limit) != 0
            && getrlimit(limits[i].resource, &allowed) == 0) {
            allowed.rlim_cur = MIN(limits[i].limit.rlim_cur, allowed.rlim_max);
            setrlimit(limits[i].resource, &allowed);
        }
    }
}

static void
reset_signals(void)
{
    sigset_t none;

    for (int number = 1; number < NSIG; number++) {
        sigaction(number, &(struct sigaction){ .sa_handler = SIG_DFL }, NULL);
    }
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

void
guest_process_setup_apply(gpointer data)
{
    const GuestProcessSetup *setup = data;

    setsid();
    umask(022);
    reset_signals();
    sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
    setpriority(PRIO_PROCESS, 0, 0);
    syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, 0);
    if (setup->has_cpus) {
        sched_setaffinity(0, sizeof setup->cpus, &setup->cpus);
    }
    syscall(SYS_set_mempolicy, MPOL_DEFAULT, NULL, 0);
    prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0);
    prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS, 0, 0, 0);
    q_realtime_leave_child();
    set_limits();
    if (setup->restriction != NULL) {
        restriction_apply(setup->restriction);
    }
}

char **
guest_process_environment(const char *variable)
{
    const char *env[] = { "HOME=/root", "LANG=C.UTF-8", ("PATH=" SEARCH_PATH), variable, NULL };

    return g_strdupv((char **)env);
}

char *
guest_program_path(const char *name)
{
    g_auto(GStrv) directories = g_strsplit(SEARCH_PATH, ":", -1);

    if (g_path_is_absolute(name)) {
        return access(name, X_OK) == 0 ? g_strdup(name) : NULL;
    }
    for (char **directory = directories; *directory != NULL; directory++) {
        g_autofree char *path = g_build_filename(*directory, name, NULL);

        if (access(path, X_OK) == 0) {
            return g_steal_pointer(&path);
        }
    }
    return NULL;
}
