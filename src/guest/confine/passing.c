#include "guest/confine/passing.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/confine/confinement.h"
#include "sys/file.h"

/* A label is "quorate NODE PATH", with "-" for a file that no block node uses. */
#define LABEL_PREFIX "quorate "

enum { SECRET_MAX_BYTES = 64 * 1024 };

/* ------------------------------------------------------------------ labels */

static const char *
label_node_start(const char *label)
{
    return g_str_has_prefix(label, LABEL_PREFIX) ? label + strlen(LABEL_PREFIX) : "- ";
}

char *
passing_label_node(const char *label)
{
    const char *node = label_node_start(label);

    return g_str_has_prefix(node, "- ") ? NULL : g_strndup(node, strcspn(node, " "));
}

const char *
passing_label_path(const char *label)
{
    const char *blank = strchr(label_node_start(label), ' ');

    return blank != NULL ? blank + 1 : "";
}

char *
passing_restore_paths(const char *text, GHashTable *labels)
{
    GString *out = g_string_new(NULL);

    for (const char *at; (at = strstr(text, PASSING_FDSET)) != NULL;) {
        const char *digits = at + strlen(PASSING_FDSET);
        g_autofree char *id = g_strndup(digits, strspn(digits, "0123456789"));
        const char *label = g_hash_table_lookup(labels, id), *end = digits + strlen(id);
        const char *path = label != NULL ? passing_label_path(label) : "";

        g_string_append_len(out, text, (*path != '\0' ? at : end) - text);
        g_string_append(out, path);
        text = end;
    }
    return g_string_free(g_string_append(out, text), FALSE);
}

char *
passing_fd(Passing *passing, const char *node, const char *path, int fd, GError **error)
{
    g_autofree char *label = g_strconcat(LABEL_PREFIX, node != NULL ? node : "-", " ", path, NULL);
    int64_t id = passing->add_fdset(passing, fd, label, error);

    return id >= 0 ? g_strdup_printf(PASSING_FDSET "%" G_GINT64_FORMAT, id) : NULL;
}

/* ------------------------------------------------------------------ secrets, taps and sockets */

bool
passing_object(Passing *passing, JsonObject *object, GError **error)
{
    const char *file = q_json_string(object, "file", NULL);
    size_t length = 0;

    if (file == NULL || strcmp(q_json_string(object, "qom-type", ""), "secret") != 0) {
        return true;
    }
    g_autofree char *name =
        g_strdelimit(g_strconcat("object-", q_json_string(object, "id", ""), NULL), "/", '-');
    g_autofree char *text = q_file_read(file, SECRET_MAX_BYTES, &length, error);
    g_autofree char *copy =
        text != NULL ? confinement_write(passing->vmid, name, text, length, error) : NULL;
    q_json_set_optional(object, "file", copy);
    return copy != NULL;
}

/* With the flags that QEMU uses when it opens a tap by name. */
static int
open_queue(const char *ifname, bool is_one_of_many, GError **error)
{
    struct ifreq request = { .ifr_flags = (short)(IFF_TAP | IFF_NO_PI | IFF_VNET_HDR
                                                  | (is_one_of_many ? IFF_MULTI_QUEUE : 0)) };
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

    g_strlcpy(request.ifr_name, ifname, sizeof request.ifr_name);
    if (fd >= 0 && ioctl(fd, TUNSETIFF, &request) == 0) {
        return fd;
    }
    q_set_error_errno(error, errno, "cannot open network port '%s'", ifname);
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}

/* @fd: -1 if opening has failed, with @error set */
static bool
append_fd(Passing *passing, GString *names, int fd, GError **error)
{
    g_autofree char *name = fd >= 0 ? passing->add_fd(passing, fd, error) : NULL;

    if (name != NULL) {
        g_string_append_printf(names, "%s%s", names->len > 0 ? ":" : "", name);
    }
    return name != NULL;
}

JsonObject *
passing_tap(Passing *passing, const char *ifname, int queues, bool vhost, GError **error)
{
    g_autoptr(GString) taps = g_string_new(NULL), vhosts = g_string_new(NULL);
    bool many = queues > 1;

    for (int i = 0; i < MAX(queues, 1); i++) {
        if (!append_fd(passing, taps, open_queue(ifname, many, error), error)) {
            return NULL;
        }
        /* QEMU too continues without vhost if it cannot open the device. */
        int fd = vhost ? open("/dev/vhost-net", O_RDWR | O_NONBLOCK | O_CLOEXEC) : -1;
        vhost = fd >= 0;
        if (vhost && !append_fd(passing, vhosts, fd, error)) {
            return NULL;
        }
    }
    JsonObject *options = q_json_with_string(many ? "fds" : "fd", taps->str);
    if (vhost) { /* these options turn it on */
        json_object_set_string_member(options, many ? "vhostfds" : "vhostfd", vhosts->str);
    }
    return options;
}

/* QEMU calls listen() itself, so clients find its process behind SO_PEERCRED. */
int
passing_bind(const char *path, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    unlink(path);
    if (fd >= 0 && fchmod(fd, 0700) == 0
        && bind(fd, (struct sockaddr *)&address, sizeof address) == 0) {
        return fd;
    }
    q_set_error_errno(error, errno, "cannot create the socket '%s'", path);
    if (fd >= 0) {
        close(fd);
    }
    return -1;
}
