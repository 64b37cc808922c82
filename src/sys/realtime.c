#include "sys/realtime.h"
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <malloc.h>
#include <sched.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include "sys/log.h"
#include "sys/log_queue.h"

enum { LARGE_BUFFER_BYTES = 1 << 20 };

static int
write_proc(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0) {
        return -1;
    }
    ssize_t written = write(fd, text, strlen(text));
    close(fd);
    return written < 0 ? -1 : 0;
}

static int
set_oom_score(const char *text)
{
    return write_proc("/proc/self/oom_score_adj", text);
}

/* Code that first runs in an emergency, such as the local end, must not have to be read from a disk
 * that hangs. The other libraries are large and not on that path. */
static int
load_code(struct dl_phdr_info *object, size_t size, void *data)
{
    static const char *const needed[] = { "/ld-", "/libc.", "/libglib-", "/libgobject-",
                                          "/libjson-glib-" };
    bool is_needed = object->dlpi_name[0] == '\0'; /* the program itself */

    for (size_t i = 0; i < G_N_ELEMENTS(needed); i++) {
        is_needed = is_needed || strstr(object->dlpi_name, needed[i]) != NULL;
    }
    for (int i = 0; is_needed && i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD) {
            mlock((void *)(object->dlpi_addr + segment->p_vaddr), segment->p_filesz);
        }
    }
    return 0;
}

/* A connection to Corosync has buffers of this size. By default glibc raises both thresholds when
 * it frees one, and then keeps the next ones in the heap of every thread that has connected. */
static void
return_large_buffers(void)
{
    mallopt(M_MMAP_THRESHOLD, LARGE_BUFFER_BYTES);
    mallopt(M_TRIM_THRESHOLD, LARGE_BUFFER_BYTES);
}

void
q_realtime_enter(int priority)
{
    g_autoptr(GString) missing = g_string_new(NULL);
    struct sched_param param = { .sched_priority = priority };

    return_large_buffers();
    if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) != 0) {
        g_string_append_printf(missing, " locked memory (%s)", g_strerror(errno));
    } else {
        dl_iterate_phdr(load_code, NULL);
    }
    if (sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &param) != 0) {
        g_string_append_printf(missing, " real-time priority (%s)", g_strerror(errno));
    }
    if (set_oom_score("-1000") != 0) {
        g_string_append_printf(missing, " protection from the OOM killer (%s)", g_strerror(errno));
    }
    q_log_never_block();
    if (missing->len > 0) {
        q_warn("running without%s: under heavy load VMs may be fenced or the node reset",
               missing->str);
    }
}

void
q_realtime_thread(int priority)
{
    struct sched_param param = { .sched_priority = priority };

    /* What is forbidden was said by q_realtime_enter(). */
    sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &param);
}

void
q_realtime_thread_leave(void)
{
    sched_setscheduler(0, SCHED_OTHER, &(struct sched_param){ 0 });
}

static void
do_nothing(gpointer data, gpointer pool_data)
{
}

void
q_realtime_exempt_pools(void)
{
    g_thread_pool_free(g_thread_pool_new(do_nothing, NULL, 1, FALSE, NULL), TRUE, FALSE);
}

static bool
is_virtual_machine(void)
{
    g_autofree char *text = NULL;

    /* x86 says so in the first processor's flags; elsewhere nobody does. */
    return g_file_get_contents("/proc/cpuinfo", &text, NULL, NULL)
           && strstr(text, " hypervisor") != NULL;
}

static void
put_own_threads_on(const cpu_set_t *processors)
{
    g_autoptr(GDir) threads = g_dir_open("/proc/self/task", 0, NULL);
    const char *thread;

    while (threads != NULL && (thread = g_dir_read_name(threads)) != NULL) {
        sched_setaffinity((pid_t)g_ascii_strtoll(thread, NULL, 10), sizeof *processors,
                          processors); /* or it is gone */
    }
}

void
q_realtime_share_processor(pid_t partner, unsigned number)
{
    cpu_set_t allowed, chosen;

    if (!is_virtual_machine() || sched_getaffinity(0, sizeof allowed, &allowed) != 0) {
        return;
    }
    /* The second time only the one that was chosen is left. */
    int skip = (int)(number % (unsigned)CPU_COUNT(&allowed)), processor = 0;
    while (!CPU_ISSET(processor, &allowed) || skip-- > 0) {
        processor++;
    }
    CPU_ZERO(&chosen);
    CPU_SET(processor, &chosen);
    put_own_threads_on(&chosen);
    sched_setaffinity(partner, sizeof chosen, &chosen);
}

bool
q_realtime_demote(pid_t thread)
{
    int policy = sched_getscheduler(thread);

    return policy >= 0 && (policy & ~SCHED_RESET_ON_FORK) == SCHED_RR
           && setpriority(PRIO_PROCESS, (id_t)thread, PRIO_MIN) == 0
           && sched_setscheduler(thread, SCHED_OTHER, &(struct sched_param){ 0 }) == 0;
}

void
q_session_prioritize(pid_t leader, bool high)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/autogroup", leader);

    if (getsid(leader) == leader) {
        write_proc(path, high ? "-7" : "0");
    }
}

void
q_realtime_leave_child(void)
{
    set_oom_score("0");
}
