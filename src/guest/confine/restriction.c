#include "guest/confine/restriction.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "sys/fd.h"
#include "sys/file.h"

/* Debian 12's headers lack what came after ABI 2. */
#define ACCESS_ALL_ABI_1 ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)
#define ACCESS_TRUNCATE (1ULL << 14) /* ABI 3 */
#define SCOPE_SOCKETS_AND_SIGNALS 3  /* ABI 6: abstract Unix sockets, and signals */

#define ACCESS_READ                                                                                \
    (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR | LANDLOCK_ACCESS_FS_EXECUTE)
#define ACCESS_WRITE (ACCESS_READ | LANDLOCK_ACCESS_FS_WRITE_FILE | ACCESS_TRUNCATE)
#define ACCESS_SOCKETS (LANDLOCK_ACCESS_FS_MAKE_SOCK | LANDLOCK_ACCESS_FS_REMOVE_FILE)
#define ACCESS_OF_FILES (ACCESS_WRITE & ~LANDLOCK_ACCESS_FS_READ_DIR)

enum { EXIT_NOT_CONFINED = 126 };

struct Restriction {
    uid_t id;
    int ruleset; /* -1: the kernel has no Landlock */
    uint64_t handled, capabilities;
    GArray *groups; /* gid_t */
    GArray *fds;    /* int */
};

static void
create_ruleset(Restriction *restriction)
{
    long abi = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
    struct {
        uint64_t files, network, scoped;
    } handled = { .files = ACCESS_ALL_ABI_1 | (abi >= 3 ? ACCESS_TRUNCATE : 0),
                  .scoped = abi >= 6 ? SCOPE_SOCKETS_AND_SIGNALS : 0 };

    /* An older kernel accepts a longer structure whose unknown members are zero. */
    restriction->handled = handled.files;
    restriction->ruleset = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0);
}

Restriction *
restriction_new(uid_t id)
{
    /* clang-format off */
    static const char *const readable[] = {
        "/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache", "/etc/localtime",
        "/etc/gnutls", "/etc/ssl/openssl.cnf", "/etc/libnl-3",
        "/etc/gai.conf", "/etc/host.conf", "/etc/hosts", "/etc/nsswitch.conf", "/etc/protocols",
        "/etc/resolv.conf", "/etc/services", "/run/systemd/resolve",
        "/dev/random", "/dev/urandom", "/dev/zero",
        "/proc/cpuinfo", "/proc/filesystems", "/proc/meminfo", "/proc/sys", "/sys",
    };
    /* clang-format on */
    Restriction *restriction = restriction_new_for_root();

    restriction->id = id;
    create_ruleset(restriction);
    for (size_t i = 0; i < G_N_ELEMENTS(readable); i++) {
        restriction_allow(restriction, readable[i], RESTRICTION_READ);
    }
    restriction_allow(restriction, "/dev/null", RESTRICTION_WRITE);
    return restriction;
}

Restriction *
restriction_new_for_root(void)
{
    Restriction *restriction = g_new0(Restriction, 1);

    restriction->ruleset = -1;
    restriction->groups = g_array_new(FALSE, FALSE, sizeof(gid_t));
    restriction->fds = g_array_new(FALSE, FALSE, sizeof(int));
    return restriction;
}

void
restriction_free(Restriction *restriction)
{
    if (restriction == NULL) {
        return;
    }
    for (guint i = 0; i < restriction->fds->len; i++) {
        close(g_array_index(restriction->fds, int, i));
    }
    if (restriction->ruleset >= 0) {
        close(restriction->ruleset);
    }
    g_array_unref(restriction->fds);
    g_array_unref(restriction->groups);
    g_free(restriction);
}

/* Source: user_namespaces(7). Each line has the first ID inside, the first outside, and a count. */
static bool
is_mapped(const char *path, uid_t id)
{
    g_autofree char *text = q_file_read_or_empty(path);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        char *rest;
        uint64_t first = g_ascii_strtoull(*line, &rest, 10);

        g_ascii_strtoull(rest, &rest, 10);
        if (id >= first && id - first < g_ascii_strtoull(rest, NULL, 10)) {
            return true;
        }
    }
    return *text == '\0'; /* the kernel has no user namespaces */
}

bool
restriction_id_is_usable(uid_t id)
{
    return prctl(PR_CAPBSET_READ, CAP_SETUID) == 1 && prctl(PR_CAPBSET_READ, CAP_SETGID) == 1
           && prctl(PR_CAPBSET_READ, CAP_CHOWN) == 1 && is_mapped("/proc/self/uid_map", id)
           && is_mapped("/proc/self/gid_map", id);
}

bool
restriction_has_landlock(const Restriction *restriction)
{
    return restriction->ruleset >= 0;
}

void
restriction_allow(Restriction *restriction, const char *path, RestrictionAccess access)
{
    static const uint64_t rights[] = {
        [RESTRICTION_READ] = ACCESS_READ,
        [RESTRICTION_WRITE] = ACCESS_WRITE,
        [RESTRICTION_SOCKETS] = ACCESS_SOCKETS,
        [RESTRICTION_CREATE] = ACCESS_WRITE | ACCESS_SOCKETS | LANDLOCK_ACCESS_FS_MAKE_REG,
        [RESTRICTION_TREE] = ACCESS_WRITE | ACCESS_SOCKETS | LANDLOCK_ACCESS_FS_MAKE_REG
                             | LANDLOCK_ACCESS_FS_MAKE_DIR | LANDLOCK_ACCESS_FS_REMOVE_DIR,
    };
    int fd = restriction->ruleset >= 0 ? open(path, O_PATH | O_CLOEXEC) : -1;
    struct stat found;

    if (fd < 0) {
        return;
    }
    bool is_directory = fstat(fd, &found) == 0 && S_ISDIR(found.st_mode);
    struct landlock_path_beneath_attr rule = { .allowed_access =
                                                   rights[access] & restriction->handled
                                                   & (is_directory ? ~0ULL : ACCESS_OF_FILES),
                                               .parent_fd = fd };
    syscall(SYS_landlock_add_rule, restriction->ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0);
    close(fd);
}

bool
restriction_create_file(Restriction *restriction, const char *path, GError **error)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    bool created = (fd >= 0 && fchown(fd, restriction->id, restriction->id) == 0)
                   || q_set_error_errno(error, errno, "cannot create '%s'", path);

    if (fd >= 0) {
        close(fd);
    }
    restriction_allow(restriction, path, RESTRICTION_WRITE);
    return created;
}

void
restriction_add_group(Restriction *restriction, gid_t group)
{
    g_array_append_val(restriction->groups, group);
}

void
restriction_keep_capability(Restriction *restriction, int capability)
{
    if (prctl(PR_CAPBSET_READ, capability) == 1) {
        restriction->capabilities |= 1ULL << capability;
    }
}

int
restriction_pass(Restriction *restriction, int fd)
{
    g_array_append_val(restriction->fds, fd);
    return fd;
}

/* ------------------------------------------------------------------ between fork and exec */

static void
require(bool done, const char *step)
{
    static const char prefix[] = "cannot confine the process: ";

    if (!done) {
        const char *cause = strerrordesc_np(errno);

        q_write_all(STDERR_FILENO, prefix, strlen(prefix));
        q_write_all(STDERR_FILENO, step, strlen(step));
        q_write_all(STDERR_FILENO, cause, strlen(cause));
        _exit(EXIT_NOT_CONFINED);
    }
}

/* Only ambient capabilities survive the exec of a process that is not root. */
static void
change_user(const Restriction *restriction)
{
    uid_t id = restriction->id;
    uint64_t kept = restriction->capabilities;
    uint32_t low = (uint32_t)kept, high = (uint32_t)(kept >> 32);
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct sets[2] = { { low, low, low }, { high, high, high } };

    for (int capability = 0; prctl(PR_CAPBSET_READ, capability) >= 0; capability++) {
        if ((kept >> capability & 1) == 0) {
            prctl(PR_CAPBSET_DROP, capability);
        }
    }
    require(setgroups(restriction->groups->len, (gid_t *)restriction->groups->data) == 0
                && setresgid(id, id, id) == 0 && prctl(PR_SET_KEEPCAPS, 1) == 0
                && setresuid(id, id, id) == 0,
            "user ID: ");
    require(syscall(SYS_capset, &header, sets) == 0, "capabilities: ");
    for (int capability = 0; kept >> capability != 0; capability++) {
        require((kept >> capability & 1) == 0
                    || prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, capability, 0, 0) == 0,
                "capabilities: ");
    }
}

void
restriction_apply(const Restriction *restriction)
{
    for (guint i = 0; i < restriction->fds->len; i++) {
        fcntl(g_array_index(restriction->fds, int, i), F_SETFD, 0);
    }
    if (restriction->id == 0) {
        return;
    }
    restriction_allow((Restriction *)restriction, "/proc/self", RESTRICTION_READ);
    change_user(restriction);
    require(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0, "no_new_privs: ");
    require(restriction->ruleset < 0
                || syscall(SYS_landlock_restrict_self, restriction->ruleset, 0) == 0,
            "Landlock: ");
}
