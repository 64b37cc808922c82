#include "guest/qemu/gate_exit.h"
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/gate_priv.h"
#include "storage/node/deadline.h"
#include "sys/file.h"

#define VFIO "/dev/vfio/"

enum {
    PF_EXITING = 0x4, /* Linux, include/linux/sched.h */
    PF_KTHREAD = 0x200000,
    TEXT_MAX_BYTES = 4096,
    MAPS_MAX_BYTES = 16 << 20,
    MAPS_WAIT_MS = 250,
    LARGE_BYTES = 256 << 20, /* of address space: a smaller process exits at once */
};

typedef struct {
    char state;
    bool is_vhost;
    uint64_t flags, cpu_ticks, start_ticks, mapped_bytes;
} Thread;

/* What must have ended before an exiting process is harmless. */
typedef struct {
    pid_t pid;
    bool is_known;
    bool writes_direct; /* only such a write can outlast its system call */
    GArray *rings;      /* int: a descriptor for the ring of each AIO context; NULL: unknown */
    GPtrArray *devices; /* directories in sysfs */
} Victim;

struct GateExit {
    GHashTable *victims; /* pid -> Victim */
};

static void
victim_free(gpointer data)
{
    Victim *victim = data;

    for (guint i = 0; victim->rings != NULL && i < victim->rings->len; i++) {
        close(g_array_index(victim->rings, int, i));
    }
    g_clear_pointer(&victim->rings, g_array_unref);
    g_ptr_array_unref(victim->devices);
    g_free(victim);
}

GateExit *
gate_exit_new(void)
{
    GateExit *exits = g_new0(GateExit, 1);

    exits->victims = g_hash_table_new_full(NULL, NULL, NULL, victim_free);
    return exits;
}

void
gate_exit_free(GateExit *exits)
{
    g_hash_table_unref(exits->victims);
    g_free(exits);
}

/* ------------------------------------------------------------------ threads */

/* Source: proc_pid_stat(5). Returns: false if the thread is gone */
static bool
read_thread(pid_t tid, Thread *thread)
{
    enum { STATE = 3, FLAGS = 9, STIME = 15, STARTTIME = 22, VSIZE = 23 };
    g_autofree char *path = g_strdup_printf("/proc/%d/task/%d/stat", (int)tid, (int)tid);
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);
    const char *end = text != NULL ? strrchr(text, ')') : NULL;
    g_auto(GStrv) fields = g_strsplit(end != NULL ? end + strlen(") ") : "", " ", VSIZE);

    if (text == NULL || g_strv_length(fields) < VSIZE) {
        /* Unreadable, it counts as running. */
        *thread = (Thread){ .state = 'R' };
        return access(path, F_OK) == 0;
    }
    *thread = (Thread){
        .state = fields[0][0],
        .is_vhost = strstr(text, "(vhost-") != NULL,
        .flags = g_ascii_strtoull(fields[FLAGS - STATE], NULL, 10),
        .cpu_ticks = g_ascii_strtoull(fields[STIME - STATE], NULL, 10),
        .start_ticks = g_ascii_strtoull(fields[STARTTIME - STATE], NULL, 10),
        .mapped_bytes = g_ascii_strtoull(fields[VSIZE - STATE], NULL, 10),
    };
    return true;
}

static GArray *
threads_of(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/task", (int)pid);

    return q_dir_numbers(path, "");
}

/* KVM's kernel threads stay until the memory is freed, and write nothing. Those of vhost do. */
static bool
all_threads_exit(const GPtrArray *cgroups)
{
    for (guint i = 0; i < cgroups->len; i++) {
        g_autoptr(GArray) tids = g_array_new(FALSE, FALSE, sizeof(pid_t));

        if (!gate_append_threads(cgroups->pdata[i], tids) && access(cgroups->pdata[i], F_OK) == 0) {
            return false;
        }
        for (guint n = 0; n < tids->len; n++) {
            Thread thread;

            if (read_thread(g_array_index(tids, pid_t, n), &thread)
                && (thread.flags & PF_EXITING) == 0
                && ((thread.flags & PF_KTHREAD) == 0 || thread.is_vhost)) {
                return false;
            }
        }
    }
    return true;
}

/* Returns: (nullable): the one of @cgroups that holds the thread */
static const char *
find_cgroup(pid_t tid, const GPtrArray *cgroups)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/cgroup", (int)tid);
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);

    for (guint i = 0; text != NULL && i < cgroups->len; i++) {
        g_autofree char *end = g_strconcat(g_strrstr(cgroups->pdata[i], GATE_SLICE), "\n", NULL);

        if (strstr(text, end) != NULL) {
            return cgroups->pdata[i];
        }
    }
    return NULL;
}

typedef struct {
    pid_t pid, tid; /* one of its threads that has not finished */
    uint64_t start_ticks, cpu_ticks;
    const char *cgroup;
} Exiting;

/* From /proc, because some kernels leave exiting threads out of a cgroup's lists.
 * Returns: (element-type Exiting); NULL if /proc cannot be read */
static GArray *
find_exiting(const GPtrArray *cgroups)
{
    g_autoptr(GArray) pids = q_dir_numbers("/proc", "");
    GArray *found = pids->len > 0 ? g_array_new(FALSE, FALSE, sizeof(Exiting)) : NULL;

    for (guint i = 0; i < pids->len; i++) {
        Exiting exiting = { .pid = g_array_index(pids, pid_t, i) };
        Thread thread;

        if (!read_thread(exiting.pid, &thread)
            || (thread.flags != 0 && (thread.flags & (PF_EXITING | PF_KTHREAD)) != PF_EXITING)) {
            continue;
        }
        exiting.start_ticks = thread.start_ticks;
        g_autoptr(GArray) tids = threads_of(exiting.pid);
        for (guint n = 0; n < tids->len; n++) {
            pid_t tid = g_array_index(tids, pid_t, n);
            const char *cgroup = read_thread(tid, &thread) && strchr("ZX", thread.state) == NULL
                                     ? find_cgroup(tid, cgroups)
                                     : NULL;

            if (cgroup != NULL) {
                exiting.tid = tid;
                exiting.cgroup = cgroup;
                exiting.cpu_ticks += thread.cpu_ticks;
            }
        }
        if (exiting.cgroup != NULL) {
            g_array_append_val(found, exiting);
        }
    }
    return found;
}

uint64_t
gate_exit_work(const GPtrArray *cgroups)
{
    g_autoptr(GArray) found = all_threads_exit(cgroups) ? find_exiting(cgroups) : NULL;
    uint64_t ticks = 0;

    for (guint i = 0; found != NULL && i < found->len; i++) {
        ticks += 1 + g_array_index(found, Exiting, i).cpu_ticks;
    }
    return ticks;
}

/* ------------------------------------------------------------------ what a process has open */

static bool
writes_direct(pid_t tid, uint32_t fd)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/fdinfo/%u", (int)tid, fd);
    g_autofree char *text = q_file_read(path, MAPS_MAX_BYTES, NULL, NULL);
    const char *line = text != NULL ? strstr(text, "flags:") : NULL;
    uint64_t flags = line != NULL ? g_ascii_strtoull(line + strlen("flags:"), NULL, 8) : 0;

    return line == NULL || ((flags & O_DIRECT) != 0 && (flags & O_ACCMODE) != O_RDONLY);
}

/* @name: below /dev/vfio. Bridges are in a group too, but keep their own driver. */
static bool
add_devices(Victim *victim, const char *name)
{
    g_autofree char *group = g_strdup_printf("/sys/kernel/iommu_groups/%s/devices", name);
    g_autoptr(GPtrArray) names = q_dir_names(group, "*");
    guint before = victim->devices->len;

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *device = g_build_filename(group, names->pdata[i], NULL);
        g_autofree char *link = g_build_filename(device, "driver", NULL);
        g_autofree char *driver = g_file_read_link(link, NULL);

        if (driver != NULL && strstr(driver, "vfio") != NULL) {
            g_ptr_array_add(victim->devices, g_steal_pointer(&device));
        }
    }
    return victim->devices->len > before || strcmp(name, "vfio") == 0;
}

/* An exiting thread closes its files after it has released its memory map. */
static Victim *
examine(pid_t pid, pid_t tid)
{
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", (int)tid);
    g_autoptr(GArray) fds = q_dir_numbers(directory, "");
    Victim *victim = g_new0(Victim, 1);

    *victim = (Victim){ pid, fds->len > 0, .devices = g_ptr_array_new_with_free_func(g_free) };
    for (guint i = 0; victim->is_known && i < fds->len; i++) {
        uint32_t fd = g_array_index(fds, uint32_t, i);
        g_autofree char *link = g_strdup_printf("%s/%u", directory, fd);
        g_autofree char *target = g_file_read_link(link, NULL);

        if (target == NULL || g_str_has_prefix(target, VFIO)) {
            victim->is_known = target != NULL && add_devices(victim, target + strlen(VFIO));
        } else if (target[0] == '/' && !victim->writes_direct) {
            victim->writes_direct = writes_direct(tid, fd);
        }
    }
    return victim;
}

/* In a thread: this waits for the lock of the memory map, which a stuck process may hold. */
static void
open_rings(gpointer data)
{
    const GPtrArray *victims = data;

    for (guint i = 0; i < victims->len; i++) {
        Victim *victim = victims->pdata[i];
        g_autofree char *path = g_strdup_printf("/proc/%d/maps", (int)victim->pid);
        g_autofree char *text = q_file_read(path, MAPS_MAX_BYTES, NULL, NULL);
        g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
        Thread thread;

        victim->rings = g_array_new(FALSE, FALSE, sizeof(int));
        for (char **line = lines; *line != NULL; line++) {
            if (strstr(*line, " /[aio]") != NULL) {
                g_autofree char *ring = g_strdup_printf("/proc/%d/map_files/%.*s", (int)victim->pid,
                                                        (int)strcspn(*line, " "), *line);
                int fd = open(ring, O_PATH | O_CLOEXEC);

                g_array_append_val(victim->rings, fd); /* -1 never counts as completed */
            }
        }
        /* The list ends early if the process begins to exit meanwhile. */
        victim->is_known =
            text != NULL && read_thread(victim->pid, &thread) && thread.mapped_bytes > 0;
    }
}

void
gate_exit_prepare(GateExit *exits, const GPtrArray *cgroups)
{
    g_autoptr(GArray) pids = g_array_new(FALSE, FALSE, sizeof(pid_t));
    GPtrArray *writers = g_ptr_array_new_with_free_func(victim_free);

    for (guint i = 0; i < cgroups->len; i++) {
        gate_append_pids(cgroups->pdata[i], pids);
    }
    for (guint i = 0; i < pids->len; i++) {
        pid_t pid = g_array_index(pids, pid_t, i);
        Thread thread;

        if (g_hash_table_contains(exits->victims, GINT_TO_POINTER(pid))
            || !read_thread(pid, &thread) || thread.mapped_bytes < LARGE_BYTES) {
            continue;
        }
        Victim *victim = examine(pid, pid);
        if (victim->is_known && victim->writes_direct) {
            g_ptr_array_add(writers, victim);
        } else {
            g_hash_table_insert(exits->victims, GINT_TO_POINTER(pid), victim);
        }
    }
    if (writers->len > 0
        && !storage_within(MAPS_WAIT_MS, open_rings, writers, (GDestroyNotify)g_ptr_array_unref)) {
        return;
    }
    while (writers->len > 0) {
        Victim *victim = g_ptr_array_steal_index_fast(writers, 0);

        g_hash_table_insert(exits->victims, GINT_TO_POINTER(victim->pid), victim);
    }
    g_ptr_array_unref(writers);
}

/* ------------------------------------------------------------------ the proof */

/* The kernel truncates a ring after the last request of its context (Linux, fs/aio.c). */
static bool
requests_have_completed(const Victim *victim)
{
    for (guint i = 0; victim->rings != NULL && i < victim->rings->len; i++) {
        struct stat status;

        if (fstat(g_array_index(victim->rings, int, i), &status) != 0 || status.st_size != 0) {
            return false;
        }
    }
    return victim->rings != NULL || !victim->writes_direct;
}

/* vfio-pci stops a device's DMA and resets it before it disables it. A mediated device has no such
 * file. Source: the kernel's Documentation/ABI/testing/sysfs-bus-pci */
static bool
devices_are_disabled(const Victim *victim)
{
    for (guint i = 0; i < victim->devices->len; i++) {
        g_autofree char *path = g_build_filename(victim->devices->pdata[i], "enable", NULL);
        g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);

        if (g_strcmp0(text, "0\n") != 0) {
            return false;
        }
    }
    return true;
}

/* For a process that has exited by itself so far that its files are no longer listed. It has waited
 * for its requests before that, unless vhost keeps its memory map. */
static bool
has_closed_all(pid_t pid)
{
    g_autoptr(GArray) tids = threads_of(pid);

    for (guint i = 0; i < tids->len; i++) {
        g_autofree char *path =
            g_strdup_printf("/proc/%u/status", g_array_index(tids, uint32_t, i));
        g_autofree char *text = q_file_read(path, (size_t)TEXT_MAX_BYTES * 4, NULL, NULL);

        if (text == NULL || strstr(text, "\nFDSize:\t0\n") == NULL) {
            return false;
        }
    }
    return tids->len > 0 && access("/sys/module/vhost", F_OK) != 0
           && access("/sys/module/vfio", F_OK) != 0;
}

static bool
is_harmless(GateExit *exits, const Exiting *exiting)
{
    Victim *victim = g_hash_table_lookup(exits->victims, GINT_TO_POINTER(exiting->pid));

    if (victim == NULL || !victim->is_known) {
        victim = examine(exiting->pid, exiting->tid);
        g_hash_table_insert(exits->victims, GINT_TO_POINTER(exiting->pid), victim);
    }
    return (victim->is_known && requests_have_completed(victim) && devices_are_disabled(victim))
           || has_closed_all(exiting->pid);
}

bool
gate_exit_is_harmless(GateExit *exits, const GPtrArray *cgroups)
{
    g_autoptr(GArray) found = all_threads_exit(cgroups) ? find_exiting(cgroups) : NULL;
    bool all = found != NULL;

    for (guint i = 0; found != NULL && i < found->len; i++) {
        const Exiting *exiting = &g_array_index(found, Exiting, i);
        uint32_t vmid;

        if (!gate_parse_vmid(strrchr(exiting->cgroup, '/') + 1, &vmid)) {
            return false;
        }
        if (gate_notes_is_harmless(vmid, exiting->pid, exiting->start_ticks)) {
            continue;
        }
        if (is_harmless(exits, exiting)) {
            gate_notes_add_harmless(vmid, exiting->pid, exiting->start_ticks);
        } else {
            all = false;
        }
    }
    return all;
}
