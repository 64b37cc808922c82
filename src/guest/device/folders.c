#include "guest/device/folders.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/qemu/launch.h"
#include "guest/qemu/qmp.h"

/* Debian's package virtiofsd, and the one that came with QEMU up to 7.2. They differ in words. */
#define SERVER "/usr/libexec/virtiofsd"
#define OLD_SERVER "/usr/lib/qemu/virtiofsd"
#define LISTENER_WORD "--fd=" G_STRINGIFY(GUEST_HELPER_FD)

bool
guest_folders_have_server(void)
{
    return access(SERVER, X_OK) == 0 || access(OLD_SERVER, X_OK) == 0;
}

static void
add_word(GStrvBuilder *words, bool wanted, const char *word)
{
    if (wanted) {
        g_strv_builder_add(words, word);
    }
}

static char **
server_words(const GuestFolder *folder)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    g_strv_builder_add_many(words, SERVER, LISTENER_WORD, "--shared-dir", folder->path, "--cache",
                            folder->cache, "--announce-submounts", NULL);
    add_word(words, folder->xattr, "--xattr");
    add_word(words, folder->acl, "--posix-acl");
    add_word(words, folder->direct, "--allow-direct-io");
    return g_strv_builder_end(words);
}

static char **
old_server_words(const GuestFolder *folder, GError **error)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    if (access(OLD_SERVER, X_OK) < 0) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "this node has no virtiofsd: apt-get install virtiofsd");
        return NULL;
    }
    if (strcmp(folder->cache, "metadata") == 0) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "the virtiofsd of this node's QEMU has no cache=metadata: use auto or never");
        return NULL;
    }
    g_autofree char *options = g_strdup_printf(
        "source=%s,cache=%s,announce_submounts%s%s%s", folder->path,
        strcmp(folder->cache, "never") == 0 ? "none" : folder->cache, folder->xattr ? ",xattr" : "",
        folder->acl ? ",posix_acl" : "", folder->direct ? ",allow_direct_io" : "");
    g_strv_builder_add_many(words, OLD_SERVER, LISTENER_WORD, "-o", options, NULL);
    return g_strv_builder_end(words);
}

/* Made here and handed over, so that QEMU need not wait for the server to come up. */
static int
listen_at(const char *path, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof(address.sun_path));
    if (fd >= 0 && fchmod(fd, 0600) == 0
        && bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, 1) == 0) {
        return fd;
    }
    q_set_error_errno(error, errno, "%s", path);
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}

static bool
start_server(uint32_t vmid, const GuestFolder *folder, GError **error)
{
    g_autofree char *path = qmp_socket_path(vmid, folder->id);
    g_autofree char *log_path = g_strconcat(path, ".log", NULL);
    g_auto(GStrv) argv =
        access(SERVER, X_OK) == 0 ? server_words(folder) : old_server_words(folder, error);
    int listener = argv != NULL ? listen_at(path, error) : -1;

    if (listener < 0) {
        return false;
    }
    bool started = guest_launch_helper((const char *const *)argv, listener, log_path, error);
    close(listener);
    return started;
}

bool
guest_folders_start(uint32_t vmid, const GuestCommand *command, GError **error)
{
    for (guint i = 0; i < command->folders->len; i++) {
        const GuestFolder *folder = command->folders->pdata[i];

        if (!start_server(vmid, folder, error)) {
            return q_prefix_error(error, "%s: ", folder->id);
        }
    }
    return true;
}
