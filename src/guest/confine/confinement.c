#include "guest/confine/confinement.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define LIMITS "limits" /* a line for each */
#define FILTER "filtered"

static char *
run_path(uint32_t vmid, const char *kind)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.%s", vmid, kind);
}

char *
confinement_path(uint32_t vmid, const char *name)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.confined/%s", vmid, name);
}

static bool
make_directory(const char *path, uid_t owner, gid_t group, mode_t mode, GError **error)
{
    return ((mkdir(path, 0700) == 0 || errno == EEXIST) && chown(path, owner, group) == 0
            && chmod(path, mode) == 0)
           || q_set_error_errno(error, errno, "cannot create '%s'", path);
}

bool
confinement_begin(uint32_t vmid, uid_t id, GError **error)
{
    g_autofree char *directory = confinement_path(vmid, "");
    g_autofree char *sockets = confinement_path(vmid, CONFINEMENT_SOCKETS);
    struct stat parent;

    /* It was created with the umask of the first VM's start. */
    if (stat(Q_GUEST_RUN_DIR, &parent) != 0
        || chmod(Q_GUEST_RUN_DIR, (parent.st_mode & ALLPERMS) | S_IXOTH) != 0) {
        return q_set_error_errno(error, errno, "cannot set the mode of '%s'", Q_GUEST_RUN_DIR);
    }
    return make_directory(directory, 0, id, 0750, error)
           && make_directory(sockets, id, id, 0700, error);
}

void
confinement_remove(uint32_t vmid)
{
    static const char *const directories[] = { CONFINEMENT_SOCKETS, CONFINEMENT_TLS, "" };
    g_autofree char *limits = run_path(vmid, LIMITS), *filter = run_path(vmid, FILTER);
    g_autofree char *directory = run_path(vmid, "confined");

    unlink(limits);
    unlink(filter);
    if (!confinement_is_active(vmid)) {
        return;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(directories); i++) {
        g_autofree char *path = confinement_path(vmid, directories[i]);

        q_dir_remove(path);
    }
    /* Without Landlock, QEMU may have created subdirectories. */
    if (confinement_is_active(vmid)) {
        g_autofree char *aside = g_strdup_printf("%s-%08x", directory, g_random_int());

        rename(directory, aside);
    }
}

bool
confinement_is_active(uint32_t vmid)
{
    g_autofree char *directory = run_path(vmid, "confined");

    return access(directory, F_OK) == 0;
}

uid_t
confinement_user(uint32_t vmid)
{
    g_autofree char *directory = run_path(vmid, "confined");
    struct stat found;

    return stat(directory, &found) == 0 ? found.st_gid : (uid_t)-1;
}

char *
confinement_write(uint32_t vmid, const char *name, const char *data, size_t length, GError **error)
{
    g_autofree char *path = confinement_path(vmid, name);

    return q_file_write_atomic(path, data, length, 0644, error) ? g_steal_pointer(&path) : NULL;
}

/* ------------------------------------------------------------------ sockets */

bool
confinement_share_socket(uint32_t vmid, const char *path, GError **error)
{
    return !confinement_is_active(vmid) || lchown(path, confinement_user(vmid), -1) == 0
           || q_set_error_errno(error, errno, "cannot give VM %u access to '%s'", vmid, path);
}

char *
confinement_socket_place(uint32_t vmid, const char *path)
{
    g_autofree char *base = g_path_get_basename(path);
    g_autofree char *name = g_build_filename(CONFINEMENT_SOCKETS, base, NULL);

    return confinement_path(vmid, name);
}

/* It is checked where QEMU cannot replace it any more, and where nobody connects to it yet. */
bool
confinement_take_socket(uint32_t vmid, const char *path, GError **error)
{
    g_autofree char *place = confinement_socket_place(vmid, path);
    g_autofree char *taken = confinement_path(vmid, "new-socket");
    struct stat found;

    if (rename(place, taken) != 0 || lstat(taken, &found) != 0) {
        return q_set_error_errno(error, errno, "VM %u: QEMU has not created '%s'", vmid, place);
    }
    if (!S_ISSOCK(found.st_mode) || found.st_uid != confinement_user(vmid)) {
        return q_set_error(error, Q_ERROR_DENIED, "VM %u: '%s' is not a socket of its QEMU", vmid,
                           place);
    }
    return rename(taken, path) == 0 || q_set_error_errno(error, errno, "cannot create '%s'", path);
}

/* ------------------------------------------------------------------ the status */

static void
write_status(uint32_t vmid, const char *kind, const char *text)
{
    g_autofree char *path = run_path(vmid, kind);
    g_autoptr(GError) error = NULL;

    if (!q_file_write_atomic(path, text, strlen(text), 0600, &error)) {
        q_warn("VM %u: the status of its confinement is incomplete: %s", vmid, error->message);
    }
}

void
confinement_add_limit(uint32_t vmid, const char *format, ...)
{
    g_autofree char *path = run_path(vmid, LIMITS);
    g_autofree char *present = q_file_read_or_empty(path);
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    if (strstr(present, g_strdelimit(line, "\n", ' ')) == NULL) {
        g_autofree char *text = g_strconcat(present, line, "\n", NULL);

        write_status(vmid, LIMITS, text);
    }
}

void
confinement_note_filter(uint32_t vmid)
{
    write_status(vmid, FILTER, "");
}

ConfinementLevel
confinement_status(uint32_t vmid, char **reason)
{
    g_autofree char *path = run_path(vmid, LIMITS), *filter = run_path(vmid, FILTER);
    g_autofree char *text = g_strchomp(q_file_read_or_empty(path));
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    bool is_active = confinement_is_active(vmid);

    if (is_active && *text == '\0') {
        *reason = NULL;
        return CONFINEMENT_FULL;
    }
    *reason = *text != '\0'
                  ? g_strjoinv("; ", lines)
                  : g_strdup("an earlier release or another program has started its QEMU");
    return is_active || access(filter, F_OK) == 0 ? CONFINEMENT_PARTIAL : CONFINEMENT_NONE;
}

const char *
confinement_level_name(ConfinementLevel level)
{
    static const char *const names[] = {
        [CONFINEMENT_NONE] = "none", [CONFINEMENT_PARTIAL] = "partial", [CONFINEMENT_FULL] = "full"
    };

    return names[level];
}
