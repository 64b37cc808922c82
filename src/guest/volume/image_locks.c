#include "guest/volume/image_locks.h"
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/process.h"
#include "sys/cluster_time.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/wait.h"

enum {
    WRITER_BYTE = 101,     /* QEMU locks this byte of an image while it may write, */
    NO_WRITERS_BYTE = 201, /* and this one to exclude other writers */
    INFO_MAX_BYTES = 65536,
    EXIT_WAIT_MS = 1000,
    POLL_MS = 20,
    CONTEST_S = 300,
    ALL_LOCKS_MAX_BYTES = 16 << 20,
    RESTART_WAIT_MS = 400, /* by default, systemd restarts a service after 100 ms, */
    RESTARTS_MAX = 8,      /* and gives up after five starts */
};

static bool
is_byte_locked(int fd, off_t byte)
{
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1 };

    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static int
open_image(const char *path)
{
    return path[0] == '/' ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
}

bool
image_is_locked(const char *path, ImageLockers lockers)
{
    int fd = open_image(path);

    if (fd < 0) {
        return false;
    }
    bool is_locked = is_byte_locked(fd, WRITER_BYTE)
                     || (lockers == IMAGE_ANY_LOCKER && is_byte_locked(fd, NO_WRITERS_BYTE));
    close(fd);
    return is_locked;
}

char *
image_locks_read_all(void)
{
    char *text = q_file_read("/proc/locks", ALL_LOCKS_MAX_BYTES, NULL, NULL);

    return text != NULL ? text : g_strdup("");
}

/* Only the inode is compared, because btrfs reports another device here than in stat(). */
bool
image_locks_may_include(const char *all_locks, const char *path)
{
    struct stat image;
    g_autofree char *inode = path[0] == '/' && stat(path, &image) == 0
                                 ? g_strdup_printf(":%" G_GUINT64_FORMAT " ", (guint64)image.st_ino)
                                 : NULL;

    return inode != NULL && strstr(all_locks, inode) != NULL;
}

int
image_exclude_writers(const char *path)
{
    struct flock lock = {
        .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = NO_WRITERS_BYTE, .l_len = 1
    };
    int fd = open_image(path);

    if (fd >= 0 && fcntl(fd, F_OFD_SETLK, &lock) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* ------------------------------------------------------------------ the holders */

/* A line of fdinfo ends with the inode and the locked range:
 * "lock: 1: OFDLCK ADVISORY READ -1 fd:00:7 201 201" */
static bool
covers(const char *line, const char *inode_suffix, uint64_t byte)
{
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    guint count = g_strv_length(words);

    return g_str_has_prefix(line, "lock:") && count > 3
           && g_str_has_suffix(words[count - 3], inode_suffix)
           && g_ascii_strtoull(words[count - 2], NULL, 10) <= byte
           && g_ascii_strtoull(words[count - 1], NULL, 10) >= byte;
}

/* Whether a descriptor with this fdinfo may hold @image. */
typedef bool (*HolderTest)(const char *info, const struct stat *image);

static bool
has_lock(const char *info, const struct stat *image)
{
    g_auto(GStrv) lines = g_strsplit(info, "\n", -1);
    g_autofree char *suffix = g_strdup_printf(":%" G_GUINT64_FORMAT, (guint64)image->st_ino);

    for (char **line = lines; *line != NULL; line++) {
        if (covers(*line, suffix, WRITER_BYTE) || covers(*line, suffix, NO_WRITERS_BYTE)) {
            return true;
        }
    }
    return false;
}

static bool
can_write(const char *info, const struct stat *image)
{
    static const char label[] = "\nflags:\t";
    g_autofree char *inode =
        g_strdup_printf("\nino:\t%" G_GUINT64_FORMAT "\n", (guint64)image->st_ino);
    const char *flags = strstr(info, label);

    return flags != NULL && strstr(info, inode) != NULL
           && (g_ascii_strtoull(flags + strlen(label), NULL, 8) & O_ACCMODE) != O_RDONLY;
}

/* The holder may know the image by another path, as in a container. @test comes first, because
 * stat() on an unrelated file could wait for a dead server. */
static bool
is_holder(uint32_t pid, const struct stat *image, HolderTest test)
{
    g_autofree char *directory = g_strdup_printf("/proc/%u/fd", pid);
    g_autoptr(GArray) fds = q_dir_numbers(directory, "");

    for (guint i = 0; i < fds->len; i++) {
        uint32_t fd = g_array_index(fds, uint32_t, i);
        g_autofree char *link = g_strdup_printf("%s/%u", directory, fd);
        g_autofree char *path = g_strdup_printf("/proc/%u/fdinfo/%u", pid, fd);
        g_autofree char *info = q_file_read(path, INFO_MAX_BYTES, NULL, NULL);
        struct stat file;

        if (info != NULL && test(info, image) && stat(link, &file) == 0
            && file.st_dev == image->st_dev && file.st_ino == image->st_ino) {
            return true;
        }
    }
    return false;
}

/* Returns: (transfer full) (element-type uint32_t) */
static GArray *
find_holders(const char *path, HolderTest test)
{
    struct stat image;
    g_autoptr(GArray) pids = stat(path, &image) == 0 ? q_dir_numbers("/proc", "") : NULL;
    GArray *holders = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; pids != NULL && i < pids->len; i++) {
        if (is_holder(g_array_index(pids, uint32_t, i), &image, test)) {
            g_array_append_vals(holders, &g_array_index(pids, uint32_t, i), 1);
        }
    }
    return holders;
}

static char *
program_of(uint32_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%u/comm", pid);
    char *name = q_file_read(path, INFO_MAX_BYTES, NULL, NULL);

    return name != NULL ? g_strchomp(name) : g_strdup("a program");
}

static char *
describe(uint32_t pid)
{
    g_autofree char *program = program_of(pid);
    g_autofree char *printable = g_strescape(program, NULL);

    return g_strdup_printf("%s (process %u)", printable, pid);
}

char *
image_lock_holder(const char *path)
{
    g_autoptr(GArray) holders = find_holders(path, has_lock);

    return holders->len > 0 ? describe(g_array_index(holders, uint32_t, 0))
                            : g_strdup("another process");
}

static bool
belongs_to_vm(uint32_t pid)
{
    g_autofree char *start_id = guest_process_start_id((pid_t)pid);

    return start_id != NULL;
}

/* swtpm and the daemon that exports its state are started with one of these run files. */
static bool
serves_tpm(uint32_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%u/cmdline", pid);
    gsize length = 0;
    g_autofree char *words = q_file_read(path, INFO_MAX_BYTES, &length, NULL);

    for (const char *word = words; word != NULL && word < words + length;
         word += strlen(word) + 1) {
        if (g_pattern_match_simple("file=" Q_GUEST_RUN_DIR "/*.swtpm.pid", word)
            || g_pattern_match_simple("socket,*path=" Q_GUEST_RUN_DIR "/*.qmp-tpm,*", word)) {
            return true;
        }
    }
    return false;
}

char *
image_writing_process(const char *path, bool includes_vms)
{
    g_autoptr(GArray) writers = find_holders(path, can_write);

    for (guint i = 0; i < writers->len; i++) {
        uint32_t pid = g_array_index(writers, uint32_t, i);

        if (includes_vms || !(belongs_to_vm(pid) || serves_tpm(pid))) {
            return describe(pid);
        }
    }
    return NULL;
}

/* Returns: (transfer full) (element-type uint32_t) */
static GArray *
find_tools(const char *path, ImageLockers lockers)
{
    GArray *tools = image_is_locked(path, lockers) ? find_holders(path, has_lock)
                                                   : g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = tools->len; i > 0; i--) {
        if (belongs_to_vm(g_array_index(tools, uint32_t, i - 1))) {
            g_array_remove_index(tools, i - 1);
        }
    }
    return tools;
}

char *
image_lock_tool(const char *path, ImageLockers lockers)
{
    g_autoptr(GArray) tools = find_tools(path, lockers);

    if (tools->len > 0) {
        return describe(g_array_index(tools, uint32_t, 0));
    }
    /* A holder in another PID namespace may be invisible. */
    g_autoptr(GArray) holders =
        image_is_locked(path, lockers) ? find_holders(path, has_lock) : NULL;
    return holders != NULL && holders->len == 0 && image_is_locked(path, lockers)
               ? g_strdup("another process")
               : NULL;
}

char *
image_lock_other_vm(const char *path, ImageLockers lockers, uint32_t vmid)
{
    struct stat image;
    g_autoptr(GArray) running =
        image_is_locked(path, lockers) && stat(path, &image) == 0 ? guest_list_running() : NULL;

    for (guint i = 0; running != NULL && i < running->len; i++) {
        uint32_t other = g_array_index(running, uint32_t, i);
        GuestProcess process;

        if (other != vmid && guest_process(other, &process)
            && is_holder((uint32_t)process.pid, &image, has_lock)) {
            return g_strdup_printf("VM %u", other);
        }
    }
    return NULL;
}

/* SIGTERM lets qemu-nbd flush what its client has written. Returns: whether it has exited */
static bool
terminate(pid_t pid)
{
    static const int signals[] = { SIGTERM, SIGKILL };
    uint64_t start_ticks = q_process_start_ticks(pid);

    for (size_t i = 0; i < G_N_ELEMENTS(signals) && q_process_alive(pid, start_ticks); i++) {
        QWait wait = q_wait_begin(EXIT_WAIT_MS, POLL_MS);

        kill(pid, signals[i]);
        while (q_process_alive(pid, start_ticks) && q_wait_pause(&wait, NULL)) {
        }
    }
    return !q_process_alive(pid, start_ticks);
}

/* Returns: whether any has exited */
static bool
end_tools(const GuestCall *call, const char *path)
{
    g_autoptr(GArray) tools = find_tools(path, IMAGE_ANY_LOCKER);
    bool has_ended = false;

    for (guint i = 0; i < tools->len; i++) {
        uint32_t pid = g_array_index(tools, uint32_t, i);
        g_autofree char *tool = describe(pid);

        if (terminate((pid_t)pid)) {
            guest_say(call, "WARN: ended %s, which had locked the replica '%s'", tool, path);
            has_ended = true;
        }
    }
    return has_ended;
}

static char *
contest_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/contested-disks-%u", vmid);
}

bool
image_lock_is_contested(uint32_t vmid)
{
    g_autofree char *mark = contest_path(vmid);
    struct stat status;

    return stat(mark, &status) == 0 && ABS(q_clock_system_s() - status.st_mtime) < CONTEST_S;
}

void
image_lock_end_contest(uint32_t vmid)
{
    g_autofree char *mark = contest_path(vmid);

    unlink(mark);
}

bool
image_lock_end_tools(const GuestCall *call, const char *path)
{
    g_autofree char *mark = contest_path(call->vmid);
    int rounds = 0;

    for (; rounds <= RESTARTS_MAX && end_tools(call, path); rounds++) {
        QWait wait = q_wait_begin(RESTART_WAIT_MS, POLL_MS);

        while (!image_is_locked(path, IMAGE_ANY_LOCKER) && q_wait_pause(&wait, NULL)) {
        }
    }
    if (rounds > 0 && !image_lock_is_contested(call->vmid)) {
        g_file_set_contents_full(mark, "", 0, G_FILE_SET_CONTENTS_CONSISTENT, 0600, NULL);
    }
    return rounds > 0;
}
