#include "guest/qemu/confined_qmp.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json_write.h"
#include "base/property_string.h"
#include "guest/confine/confinement.h"
#include "guest/confine/passing.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp_fdsets.h"
#include "sys/file.h"

#define UNIX_URI "unix:"
#define FDSETS_MARK "fdsets" /* this file of a VM exists once its unconfined QEMU has got one */

/* These can close a block node, and these report file names. */
#define CLOSING "blockdev-del block-job-dismiss"
#define REPORTING "query-block query-named-block-nodes human-monitor-command"

typedef struct {
    Passing passing; /* first */
    Qmp *qmp;
    QmpLimit limit;
    GArray *fdsets;   /* int64_t: added for this command */
    GPtrArray *names; /* of the descriptors that were sent for it */
    /* A socket that gets its usual path when the command has succeeded */
    char *socket;
    char *bound;     /* where root has bound it; NULL: QEMU creates it */
    bool has_memory; /* QEMU reopens the descriptors of @names, and does not consume them */
    char *dump;      /* (nullable): the file that gets what QEMU writes to @dump_fd */
    int dump_fd;
} Request;

static void
request_clear(Request *request)
{
    g_array_unref(request->fdsets);
    g_ptr_array_unref(request->names);
    g_free(request->socket);
    g_free(request->bound);
    if (request->dump != NULL) {
        close(request->dump_fd);
    }
    g_free(request->dump);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Request, request_clear)

static JsonNode *
exchange(const Request *request, const char *command, JsonObject *arguments, GError **error)
{
    return qmp_exchange(request->qmp, command, arguments, -1, request->limit, error);
}

/* ------------------------------------------------------------------ descriptors */

static int64_t
add_fdset(Passing *passing, int fd, const char *label, GError **error)
{
    Request *request = (Request *)passing;
    g_autoptr(JsonNode) added = qmp_exchange(
        request->qmp, "add-fd", q_json_with_string("opaque", label), fd, request->limit, error);

    close(fd);
    if (added == NULL) {
        return -1;
    }
    int64_t id =
        JSON_NODE_HOLDS_OBJECT(added) ? q_json_int(json_node_get_object(added), "fdset-id", 0) : 0;
    id = MAX(id, 0);
    g_array_append_val(request->fdsets, id);
    return id;
}

static char *
add_fd(Passing *passing, int fd, GError **error)
{
    Request *request = (Request *)passing;
    char *name = g_strdup_printf("passed%u", request->names->len);

    g_ptr_array_add(request->names, name);
    g_autoptr(JsonNode) added = qmp_exchange(
        request->qmp, "getfd", q_json_with_string("fdname", name), fd, request->limit, error);
    close(fd);
    return added != NULL ? g_strdup(name) : NULL;
}

/* Landlock lets QEMU open a memfd by its number. So it needs no fdset, which a paused QEMU before
 * version 9.1 would not close. */
static char *
add_memory(Passing *passing, int fd, GError **error)
{
    struct stat passed = { 0 }, found;
    GuestProcess process = { 0 };

    fstat(fd, &passed);
    g_autofree char *name = add_fd(passing, fd, error);
    if (name == NULL) {
        return NULL;
    }
    ((Request *)passing)->has_memory = true;
    guest_process(passing->vmid, &process);
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", process.pid);
    g_autoptr(GPtrArray) numbers = q_dir_names(directory, "*");
    for (guint i = 0; i < numbers->len; i++) {
        g_autofree char *link = g_build_filename(directory, numbers->pdata[i], NULL);
        g_autofree char *target = g_file_read_link(link, NULL);

        /* Another file's server may hang. */
        if (target != NULL && g_str_has_prefix(target, "/memfd:") && stat(link, &found) == 0
            && found.st_dev == passed.st_dev && found.st_ino == passed.st_ino) {
            return g_strconcat("/proc/self/fd/", numbers->pdata[i], NULL);
        }
    }
    q_set_error(error, Q_ERROR_IO, "VM %u: QEMU has not received a descriptor", passing->vmid);
    return NULL;
}

static bool
add_node(Passing *passing, JsonObject *node, GError **error)
{
    g_autoptr(JsonNode) added =
        exchange((Request *)passing, "blockdev-add", json_object_ref(node), error);

    return added != NULL;
}

/* ------------------------------------------------------------------ an unconfined QEMU */

static bool
check_opened(const Request *request, GError **error)
{
    g_autofree char *mark = qmp_socket_path(request->passing.vmid, FDSETS_MARK);
    g_autoptr(JsonNode) nodes = q_file_write_atomic(mark, "", 0, 0600, error)
                                    ? exchange(request, "query-named-block-nodes", NULL, error)
                                    : NULL;

    return nodes != NULL && passing_check_opened(q_json_rows(nodes), PASSING_FDSET, error);
}

bool
confined_qmp_check_start(uint32_t vmid, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);
    Request request = { .passing.vmid = vmid, .qmp = qmp, .limit = { QMP_COMMAND_MS } };

    if (qmp == NULL || check_opened(&request, error)) {
        return qmp != NULL;
    }
    g_autoptr(JsonNode) ended = exchange(&request, "quit", NULL, NULL);
    return false;
}

/* @name: of the node that blockdev-add has opened */
static bool
check_added(const Request *request, const char *name, GError **error)
{
    if (!request->passing.is_unconfined || request->fdsets->len == 0
        || check_opened(request, error)) {
        return true;
    }
    g_autoptr(JsonNode) removed =
        exchange(request, "blockdev-del", q_json_with_string("node-name", name), NULL);
    return false;
}

static bool
concerns_unconfined(uint32_t vmid, const char *command)
{
    g_autofree char *mark = qmp_socket_path(vmid, FDSETS_MARK);

    return strcmp(command, "blockdev-add") == 0
           || (q_is_word_of(CLOSING " " REPORTING, command) && access(mark, F_OK) == 0);
}

/* ------------------------------------------------------------------ commands */

static bool
prepare_block_node(Request *request, JsonObject *arguments, GError **error)
{
    return passing_block_node(&request->passing, arguments, error);
}

static bool
prepare_object(Request *request, JsonObject *arguments, GError **error)
{
    return passing_object(&request->passing, arguments, error);
}

static bool
prepare_netdev(Request *request, JsonObject *arguments, GError **error)
{
    static const char *const replaced[] = { "ifname", "script", "downscript", "queues", "vhost" };

    if (!json_object_has_member(arguments, "ifname")) {
        return true;
    }
    g_autoptr(JsonObject) fds = passing_tap(
        &request->passing, q_json_string(arguments, "ifname", ""),
        (int)q_json_int(arguments, "queues", 1), q_json_bool(arguments, "vhost", false), error);
    if (fds == NULL) {
        return false;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(replaced); i++) {
        json_object_remove_member(arguments, replaced[i]);
    }
    json_object_foreach_member(fds, q_json_copy_member, arguments);
    return true;
}

/* QEMU would accept the device, and then fail to open it without a word. */
static bool
prepare_device(Request *request, JsonObject *arguments, GError **error)
{
    g_autofree char *mark = confinement_path(request->passing.vmid, CONFINEMENT_USB);

    return strcmp(q_json_string(arguments, "driver", ""), "usb-host") != 0
           || access(mark, F_OK) == 0
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "a confined VM gets its first USB device at its next start");
}

/* The socket of a server that is running already must stay, so this one is bound beside it. */
static bool
prepare_nbd_server(Request *request, JsonObject *arguments, GError **error)
{
    JsonObject *address = q_json_object(arguments, "addr");
    JsonObject *data = address != NULL ? q_json_object(address, "data") : NULL;

    if (data == NULL || !json_object_has_member(data, "path")) {
        return true;
    }
    request->socket = g_strdup(q_json_string(data, "path", ""));
    request->bound = g_strconcat(request->socket, ".new", NULL);
    int fd = passing_bind(request->bound, error);
    g_autofree char *name = fd >= 0 ? add_fd(&request->passing, fd, error) : NULL;
    if (name != NULL) {
        json_object_set_string_member(address, "type", "fd");
        json_object_set_object_member(address, "data", q_json_with_string("str", name));
    }
    return name != NULL;
}

static const char *
unix_path(JsonObject *arguments)
{
    const char *uri = q_json_string(arguments, "uri", "");

    return g_str_has_prefix(uri, UNIX_URI) ? uri + strlen(UNIX_URI) : NULL;
}

/* A migration makes several connections, so one descriptor would not do. */
static bool
prepare_outgoing(Request *request, JsonObject *arguments, GError **error)
{
    const char *path = unix_path(arguments);

    return path == NULL || confinement_share_socket(request->passing.vmid, path, error);
}

static bool
prepare_incoming(Request *request, JsonObject *arguments, GError **error)
{
    request->socket = g_strdup(unix_path(arguments));
    if (request->socket != NULL) {
        g_autofree char *place = confinement_socket_place(request->passing.vmid, request->socket);
        g_autofree char *uri = g_strconcat(UNIX_URI, place, NULL);

        json_object_set_string_member(arguments, "uri", uri);
    }
    return true;
}

/* Only root may send these commands (monitor_command.h). QEMU writes to memory, and root creates
 * the file afterwards. */
static bool
prepare_dump(Request *request, JsonObject *arguments, GError **error)
{
    g_auto(GStrv) pieces = g_regex_split_simple(
        "\\A(\\s*(?:screendump|p?memsave\\s+\\S+\\s+\\S+)\\s+)(?|\"(/[^\"\\\\]+)\"|(/\\S+))",
        q_json_string(arguments, "command-line", ""), 0, 0);

    if (g_strv_length(pieces) < 3) {
        return true;
    }
    request->dump_fd = memfd_create("dump", MFD_CLOEXEC);
    if (request->dump_fd < 0) {
        return q_set_error_errno(error, errno, "cannot create '%s'", pieces[2]);
    }
    request->dump = g_strdup(pieces[2]);
    g_autofree char *path =
        add_memory(&request->passing, fcntl(request->dump_fd, F_DUPFD_CLOEXEC, 0), error);
    if (path == NULL) {
        return false;
    }
    g_autofree char *line = g_strconcat(pieces[1], "\"", path, "\"", pieces[3], NULL);
    json_object_set_string_member(arguments, "command-line", line);
    return true;
}

/* A command that has failed has written nothing, and its response has the cause. */
static bool
save_dump(const Request *request, GError **error)
{
    off_t size = request->dump != NULL ? lseek(request->dump_fd, 0, SEEK_END) : 0, offset = 0;

    if (size <= 0) {
        return true;
    }
    int fd = open(request->dump, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    while (fd >= 0 && offset < size && sendfile(fd, request->dump_fd, &offset, size - offset) > 0) {
    }
    bool is_saved =
        offset == size || q_set_error_errno(error, errno, "cannot write '%s'", request->dump);
    if (fd >= 0) {
        close(fd);
    }
    return is_saved;
}

static const struct {
    const char *command;
    bool (*prepare)(Request *request, JsonObject *arguments, GError **error);
} preparations[] = {
    { "blockdev-add", prepare_block_node },     { "object-add", prepare_object },
    { "netdev_add", prepare_netdev },           { "device_add", prepare_device },
    { "nbd-server-start", prepare_nbd_server }, { "migrate", prepare_outgoing },
    { "migrate-incoming", prepare_incoming },   { "migrate-recover", prepare_incoming },
    { "human-monitor-command", prepare_dump },
};

/* @arguments: (inout): replaced by a copy, because callers keep using theirs */
static bool
prepare(Request *request, const char *command, JsonObject **arguments, GError **error)
{
    for (size_t i = 0; *arguments != NULL && i < G_N_ELEMENTS(preparations); i++) {
        if (strcmp(command, preparations[i].command) == 0
            && (!request->passing.is_unconfined || preparations[i].prepare == prepare_block_node)) {
            g_autofree char *text = q_json_object_text(*arguments, Q_JSON_COMPACT);

            json_object_unref(*arguments);
            *arguments = q_json_parse_object(text, -1, error);
            return *arguments != NULL && preparations[i].prepare(request, *arguments, error);
        }
    }
    return true;
}

static bool
publish_socket(const Request *request, GError **error)
{
    if (request->socket == NULL) {
        return true;
    }
    if (request->bound == NULL) {
        return confinement_take_socket(request->passing.vmid, request->socket, error);
    }
    return rename(request->bound, request->socket) == 0
           || q_set_error_errno(error, errno, "cannot create '%s'", request->socket);
}

static void
close_descriptors(const Request *request)
{
    for (guint i = 0; i < request->names->len; i++) {
        g_autoptr(JsonNode) closed = exchange(
            request, "closefd", q_json_with_string("fdname", request->names->pdata[i]), NULL);
    }
}

static void
roll_back(const Request *request)
{
    for (guint i = 0; i < request->fdsets->len; i++) {
        qmp_fdsets_remove(request->qmp, request->limit, g_array_index(request->fdsets, int64_t, i));
    }
    close_descriptors(request);
    if (request->bound != NULL) {
        unlink(request->bound);
    }
}

/* ------------------------------------------------------------------ the whole request */

JsonNode *
confined_qmp_command(Qmp *qmp, uint32_t vmid, bool is_confined, const char *command,
                     JsonObject *arguments, QmpLimit limit, GError **error)
{
    if (!is_confined && !concerns_unconfined(vmid, command)) {
        return qmp_exchange(qmp, command, arguments, -1, limit, error);
    }
    g_autoptr(JsonObject) owned = arguments;
    g_autofree char *node =
        g_strdup(arguments != NULL ? q_json_string(arguments, "node-name", "") : "");
    g_autoptr(GError) failure = NULL;
    g_auto(Request) request = { .passing = { vmid, add_fdset, add_fd, add_node,
                                             .add_memory = is_confined ? add_memory : NULL,
                                             .is_unconfined = !is_confined },
                                .qmp = qmp,
                                .limit = limit,
                                .fdsets = g_array_new(FALSE, FALSE, sizeof(int64_t)),
                                .names = g_ptr_array_new_with_free_func(g_free) };
    g_autoptr(JsonNode) response =
        prepare(&request, command, &owned, &failure)
            ? exchange(&request, command, g_steal_pointer(&owned), &failure)
            : NULL;

    if (response != NULL && !check_added(&request, node, &failure)) {
        g_clear_pointer(&response, json_node_unref);
    }
    /* After a timeout QEMU may still run the command, and needs the descriptors. */
    if (g_error_matches(failure, Q_ERROR, Q_ERROR_TIMEOUT)) {
        q_propagate_error(error, &failure);
        return NULL;
    }
    if (response == NULL) {
        qmp_fdsets_restore_message(qmp, limit, failure);
        roll_back(&request);
    } else if (request.has_memory) {
        close_descriptors(&request);
    }
    /* Also after a failure: an interrupted predecessor may have closed the node. */
    if (q_is_word_of(CLOSING, command)) {
        qmp_fdsets_remove_unused(qmp, limit);
    }
    if (response == NULL) {
        q_propagate_error(error, &failure);
        return NULL;
    }
    bool done = publish_socket(&request, error) && save_dump(&request, error)
                && (!q_is_word_of(REPORTING, command)
                    || qmp_fdsets_restore_response(qmp, limit, response, error));
    return done ? g_steal_pointer(&response) : NULL;
}
