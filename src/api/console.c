#include "api/console.h"
#include "api/qemu/qemu_priv.h"
#include <string.h>
#include "access/console.h"
#include "access/core/user_cfg.h"
#include "access/passwords.h"
#include "access/sessions.h"
#include "access/users.h"
#include "api/call.h"
#include "api/qemu/qemu_priv.h"
#include "console/picture.h"
#include "console/serve.h"
#include "guest/qemu/qmp.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "task/task.h"

enum {
    QMP_MS = 3000,
    PASSWORD_LENGTH = 8,
    PEM_MAX_BYTES = 64 * 1024,
    WIDTH_MIN = 160,
    HEIGHT_MIN = 64
};

typedef struct {
    char *node;
    uint32_t vmid;
    char *serial, *vncticket, *cmd, *cmd_opts;
    int64_t port, width, height;
    bool websocket, generate_password;
} ConsoleArgs;

#define PARAM_NODE API_PARAM(ConsoleArgs, node, API_NODE, .doc = "Node.")
#define PARAM_VMID API_PARAM(ConsoleArgs, vmid, API_VMID, .doc = "VM id.")

/* clang-format off */
static const ApiColumn columns[] = {
    { "cert",     API_STRING,  .optional = true, .doc = "The cluster's CA certificate." },
    { "password", API_STRING,  .optional = true, .doc = "VNC password, if one was requested; otherwise use the ticket." },
    { "port",     API_INTEGER, .doc = "Port: for vncwebsocket, within 10 s." },
    { "ticket",   API_STRING,  .doc = "Ticket for vncwebsocket; terminal clients also send it first." },
    { "upid",     API_STRING,  .doc = "The task that serves it." },
    { "user",     API_STRING,  .doc = "User that the ticket is issued to." },
    { 0 },
};
/* clang-format on */

/* ------------------------------------------------------------------ the task that serves */

typedef struct {
    char *path;    /* ACL path that tickets are bound to */
    char *socket;  /* of QEMU; NULL: a shell */
    char *login;   /* who is logged in already; NULL: it asks */
    char *session; /* whose end closes the console; NULL: a token or a command has opened it */
    int64_t port, width, height;
    bool terminal;
} ServeArgs;

static const ApiParam serve_params[] = {
    API_PARAM(ServeArgs, path, API_STRING, .doc = "ACL path of the console."),
    API_PARAM(ServeArgs, socket, API_STRING, .optional = true, .doc = "Socket of QEMU."),
    API_PARAM(ServeArgs, login, API_STRING, .optional = true,
              .doc = "Account that needs no password."),
    API_PARAM(ServeArgs, session, API_STRING, .optional = true, .doc = "ID of the login session."),
    API_PARAM(ServeArgs, port, API_INTEGER, .doc = "Port that was reserved."),
    API_PARAM(ServeArgs, terminal, API_BOOLEAN, .optional = true,
              .doc = "The client is a terminal."),
    API_PARAM(ServeArgs, width, API_INTEGER, .optional = true, .def = "0",
              .doc = "Width of the shell's VNC screen."),
    API_PARAM(ServeArgs, height, API_INTEGER, .optional = true, .def = "0",
              .doc = "Height of the shell's VNC screen."),
    { 0 },
};

typedef struct {
    const char *user, *path, *session;
    int64_t port;
} Visit;

static bool
greeting_is_good(const char *user, const char *ticket, gpointer data)
{
    const Visit *visit = data;

    return strcmp(user, visit->user) == 0
           && console_ticket_check(ticket, user, visit->path, visit->port, NULL);
}

static bool
may_stay(gpointer data, GError **error)
{
    const Visit *visit = data;
    bool is_guest = g_str_has_prefix(visit->path, "/vms/");
    const char *const needed[] = { is_guest ? "VM.Console" : "Sys.Console", NULL };
    g_autoptr(UserCfg) users = users_read();

    if (visit->session != NULL) {
        sessions_reload();
        if (sessions_has_ended(visit->user, visit->session)) {
            return q_set_error(error, Q_ERROR_DENIED, "%s has logged out", visit->user);
        }
    }
    if (!g_file_test(Q_PVE_DIR "/user.cfg", G_FILE_TEST_EXISTS)) {
        return true; /* the cluster filesystem is away for a moment: nobody's rights have changed */
    }
    return access_check_user(users, visit->user, q_clock_wall_s(), error)
           && (strcmp(visit->user, ACCESS_ROOT) == 0
               || access_holds(users, visit->user, visit->path, needed, false)
               || q_set_error(error, Q_ERROR_DENIED, "%s lost %s on %s", visit->user, needed[0],
                              visit->path));
}

static JsonNode *
serve_run(ApiCall *call, const void *data, GError **error)
{
    const ServeArgs *args = data;
    Visit visit = { call->user, args->path, args->session, args->port };
    const ConsoleGuard guard = { args->terminal ? greeting_is_good : NULL, may_stay, &visit };
    const char *as[] = { "login", "-f", args->login, NULL }, *asking[] = { "login", NULL };
    const char *const *shell = args->login != NULL ? as : asking;
    g_autofree char *door = console_socket((int)args->port, call->user, args->path);
    bool ok;

    if (args->socket != NULL) {
        ok = console_serve_socket(door, args->socket, &guard, error);
    } else if (args->width > 0) {
        ok = console_serve_picture(door, shell, (int)args->width, (int)args->height, &guard, error);
    } else {
        ok = console_serve_command(door, shell, &guard, error);
    }
    return ok ? q_json_node_null() : NULL;
}

static const ApiMethod serve = {
    .name = "console_serve",
    .doc = "Serve a console to one client.",
    .params = serve_params,
    .returns = API_UPID,
    .access = "root",
    .task = "vncproxy",
    .run = serve_run,
};

typedef struct {
    const char *type, *id; /* of the task */
    const char *path;      /* ACL path that the ticket is bound to */
    const char *socket;    /* of QEMU; NULL: a shell */
    bool terminal;
    int64_t width, height; /* of the shell as a picture; 0: as text */
} Opening;

/* Reserves a port, starts the task, and tells how to get in. */
static JsonObject *
open_console(ApiCall *call, const Opening *what, GError **error)
{
    int port = console_port_take(error);
    g_autofree char *ticket =
        port != 0 ? console_ticket(call->user, what->path, port, error) : NULL;

    if (ticket == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) arguments = json_object_new();
    json_object_set_string_member(arguments, "path", what->path);
    json_object_set_int_member(arguments, "port", port);
    json_object_set_int_member(arguments, "terminal", what->terminal);
    json_object_set_int_member(arguments, "width", what->width);
    json_object_set_int_member(arguments, "height", what->height);
    if (api_ticket(call) != NULL) {
        json_object_set_string_member(arguments, "session", api_ticket(call)->session);
    }
    if (what->socket != NULL) {
        json_object_set_string_member(arguments, "socket", what->socket);
    } else if (api_is_root(call)) {
        json_object_set_string_member(arguments, "login", "root");
    }
    TaskSpec spec = { .type = what->type,
                      .id = what->id,
                      .user = call->user,
                      .method = serve.name,
                      .arguments = arguments,
                      .client = call->client };
    g_autofree char *upid = task_start(&spec, error);
    if (upid == NULL) {
        g_autofree char *door = console_socket(port, call->user, what->path);
        console_socket_release(door);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "user", call->user);
    json_object_set_string_member(answer, "ticket", ticket);
    json_object_set_int_member(answer, "port", port);
    json_object_set_string_member(answer, "upid", upid);
    return answer;
}

/* ------------------------------------------------------------------ a guest's screen */

static bool
check_runs(ApiCall *call, uint32_t vmid, GError **error)
{
    return qemu_check_exists(call, vmid, error)
           && (guest_running(vmid)
               || api_status(error, Q_ERROR_NOT_FOUND, 500, "VM %u is not running", vmid));
}

bool
qemu_vnc_password(uint32_t vmid, const char *password, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, error);
    JsonObject *set = json_object_new(), *expire = json_object_new();

    json_object_set_string_member(set, "protocol", "vnc");
    json_object_set_string_member(set, "password", password);
    json_object_set_string_member(expire, "protocol", "vnc");
    json_object_set_string_member(expire, "time", "+40");
    if (qmp == NULL || !qmp_do(qmp, "set_password", set, QMP_MS, error)) {
        if (qmp == NULL) {
            json_object_unref(set);
        }
        json_object_unref(expire);
        return false;
    }
    return qmp_do(qmp, "expire_password", expire, QMP_MS, error);
}

static void
put_certificate(JsonObject *answer)
{
    g_autofree char *pem = q_file_read(Q_PVE_DIR "/pve-root-ca.pem", PEM_MAX_BYTES, NULL, NULL);

    json_object_set_string_member(answer, "cert", pem != NULL ? pem : "");
}

static JsonNode *
vncproxy_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/vms/%u", args->vmid);
    g_autofree char *id = g_strdup_printf("%u", args->vmid);
    g_autofree char *socket = qmp_socket_path(args->vmid, "vnc");
    g_autofree char *password =
        random_text("ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789", PASSWORD_LENGTH);

    if (!check_runs(call, args->vmid, error)) {
        return NULL;
    }
    if (!g_file_test(socket, G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "VM %u has no display (vga: none or serial): use its serial console",
                    args->vmid);
        return NULL;
    }
    const Opening what = { "vncproxy", id, path, socket };
    g_autoptr(JsonObject) answer = open_console(call, &what, error);
    if (answer == NULL || !qemu_vnc_password(args->vmid, password, error)) {
        return NULL;
    }
    /* For clients that give the ticket as password: of it VNC uses PASSWORD_LENGTH characters. */
    g_autofree char *ticket = g_strconcat(password, ":", q_json_string(answer, "ticket", ""), NULL);
    json_object_set_string_member(answer, "ticket", ticket);
    put_certificate(answer);
    if (args->generate_password) {
        json_object_set_string_member(answer, "password", password);
    }
    return q_json_node_object(g_steal_pointer(&answer));
}

static const ApiParam vncproxy_params[] = {
    PARAM_NODE,
    PARAM_VMID,
    API_PARAM(ConsoleArgs, websocket, API_BOOLEAN, .optional = true,
              .doc = "Ignored: clients connect through vncwebsocket."),
    API_PARAM(ConsoleArgs, generate_password, API_BOOLEAN, API_NAME("generate-password"),
              .optional = true, .def = "0",
              .doc = "A short password for VNC instead of the ticket."),
    { 0 },
};

static const ApiMethod vncproxy = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/vncproxy",
    .doc = "Open a VM's VNC console.",
    .params = vncproxy_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/vms/{vmid}, VM.Console)",
    .on_node = "node",
    .as_root = true,
    .run = vncproxy_run,
};

/* ------------------------------------------------------------------ a guest's serial port */

static char *
serial_socket(const ConsoleArgs *args)
{
    for (int n = 0; n < 4; n++) {
        g_autofree char *name = g_strdup_printf("serial%d", n);
        g_autofree char *socket = qmp_socket_path(args->vmid, name);
        if ((args->serial == NULL || strcmp(args->serial, name) == 0)
            && g_file_test(socket, G_FILE_TEST_EXISTS)) {
            return g_steal_pointer(&socket);
        }
    }
    return NULL;
}

static JsonNode *
guest_terminal_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/vms/%u", args->vmid);
    g_autofree char *id = g_strdup_printf("%u", args->vmid);
    g_autofree char *socket = serial_socket(args);

    if (!check_runs(call, args->vmid, error)) {
        return NULL;
    }
    if (socket == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "VM %u has no %s: set serial0 to 'socket' and start it again", args->vmid,
                    args->serial != NULL ? args->serial : "serial port");
        return NULL;
    }
    const Opening what = { "vncproxy", id, path, socket, .terminal = true };
    JsonObject *answer = open_console(call, &what, error);
    return answer != NULL ? q_json_node_object(answer) : NULL;
}

static const ApiParam guest_terminal_params[] = {
    PARAM_NODE,
    PARAM_VMID,
    API_PARAM(ConsoleArgs, serial, API_ENUM, .optional = true,
              API_VALUES("serial0", "serial1", "serial2", "serial3"),
              .doc = "Serial port; the first one by default."),
    { 0 },
};

static const ApiMethod guest_terminal = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/termproxy",
    .doc = "Open a VM's serial port.",
    .params = guest_terminal_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/vms/{vmid}, VM.Console)",
    .on_node = "node",
    .as_root = true,
    .run = guest_terminal_run,
};

/* ------------------------------------------------------------------ a node's shell */

static bool
check_command(const ConsoleArgs *args, GError **error)
{
    return args->cmd == NULL || strcmp(args->cmd, "login") == 0
           || api_status(error, Q_ERROR_UNSUPPORTED, 501,
                         "command '%s' is not supported: log in and run it", args->cmd);
}

static JsonNode *
node_terminal_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/nodes/%s", args->node);
    const Opening what = { "vncshell", NULL, path, .terminal = true };
    JsonObject *answer = check_command(args, error) ? open_console(call, &what, error) : NULL;

    return answer != NULL ? q_json_node_object(answer) : NULL;
}

#define PARAMS_COMMAND                                                                             \
    API_PARAM(ConsoleArgs, cmd, API_ENUM, .optional = true, .def = "login",                        \
              API_VALUES("ceph_install", "login", "upgrade"), .doc = "Command to run: login."),    \
        API_PARAM(ConsoleArgs, cmd_opts, API_STRING, API_NAME("cmd-opts"), .optional = true,       \
                  .def = "", .requires = "cmd",                                                    \
                  .doc = "Ignored: options of unsupported commands.")

static const ApiParam node_terminal_params[] = { PARAM_NODE, PARAMS_COMMAND, { 0 } };

static const ApiMethod node_terminal = {
    .verb = API_POST,
    .path = "/nodes/{node}/termproxy",
    .doc = "Open a shell on a node. root@pam is logged in; other users get a login prompt.",
    .params = node_terminal_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Console)",
    .on_node = "node",
    .as_root = true,
    .run = node_terminal_run,
};

static const ApiParam vncshell_params[] = {
    PARAM_NODE,
    PARAMS_COMMAND,
    API_PARAM(ConsoleArgs, height, API_INTEGER, .optional = true, .def = "384", API_MIN(16),
              API_MAX(2160), .doc = "Height in pixels; a line has 16."),
    API_PARAM(ConsoleArgs, width, API_INTEGER, .optional = true, .def = "640", API_MIN(16),
              API_MAX(4096), .doc = "Width in pixels; a character has 8."),
    API_PARAM(ConsoleArgs, websocket, API_BOOLEAN, .optional = true,
              .doc = "Ignored: clients connect through vncwebsocket."),
    { 0 },
};

static JsonNode *
vncshell_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/nodes/%s", args->node);
    const Opening what = { "vncshell", NULL, path, .width = MAX(args->width, WIDTH_MIN),
                           .height = MAX(args->height, HEIGHT_MIN) };
    JsonObject *answer = check_command(args, error) ? open_console(call, &what, error) : NULL;

    if (answer == NULL) {
        return NULL;
    }
    put_certificate(answer);
    return q_json_node_object(answer);
}

static const ApiMethod vncshell = {
    .verb = API_POST,
    .path = "/nodes/{node}/vncshell",
    .doc = "Open a shell on a node over VNC, for clients that support nothing else; termproxy is "
           "faster.",
    .params = vncshell_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Console)",
    .on_node = "node",
    .as_root = true,
    .run = vncshell_run,
};

/* ------------------------------------------------------------------ the websocket */

static JsonNode *
enter(ApiCall *call, const char *path, const ConsoleArgs *args, GError **error)
{
    if (!console_ticket_check(args->vncticket, call->user, path, args->port, error)) {
        return NULL;
    }
    api_open_console(call, console_socket((int)args->port, call->user, path));
    g_autofree char *port = g_strdup_printf("%" G_GINT64_FORMAT, args->port);
    return q_json_node_object(q_json_with_string("port", port));
}

static JsonNode *
guest_websocket_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/vms/%u", args->vmid);

    return enter(call, path, args, error);
}

static JsonNode *
node_websocket_run(ApiCall *call, const void *data, GError **error)
{
    const ConsoleArgs *args = data;
    g_autofree char *path = g_strdup_printf("/nodes/%s", args->node);

    return enter(call, path, args, error);
}

#define PARAMS_WEBSOCKET                                                                           \
    API_PARAM(ConsoleArgs, port, API_INTEGER, API_MIN(CONSOLE_PORT_FIRST),                         \
              API_MAX(CONSOLE_PORT_LAST), .doc = "Port returned by vncproxy or termproxy."),       \
        API_PARAM(ConsoleArgs, vncticket, API_STRING, .max_length = 512, .secret = true,           \
                  .doc = "Ticket returned by vncproxy or termproxy.")

static const ApiParam guest_websocket_params[] = {
    PARAM_NODE, PARAM_VMID, PARAMS_WEBSOCKET, { 0 }
};
static const ApiParam node_websocket_params[] = { PARAM_NODE, PARAMS_WEBSOCKET, { 0 } };

static const ApiColumn websocket_columns[] = {
    { "port", API_STRING, .doc = "Port." },
    { 0 },
};

static const ApiMethod guest_websocket = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/vncwebsocket",
    .doc = "Connect to an open console by websocket.",
    .params = guest_websocket_params,
    .returns = API_OBJECT,
    .columns = websocket_columns,
    .access = "perm(/vms/{vmid}, VM.Console)+",
    .on_node = "node",
    .run = guest_websocket_run,
};

static const ApiMethod node_websocket = {
    .verb = API_GET,
    .path = "/nodes/{node}/vncwebsocket",
    .doc = "Connect to an open shell by websocket.",
    .params = node_websocket_params,
    .returns = API_OBJECT,
    .columns = websocket_columns,
    .access = "perm(/nodes/{node}, Sys.Console)+",
    .on_node = "node",
    .run = node_websocket_run,
};

const ApiMethod *const api_console_methods[] = {
    &vncproxy, &guest_terminal, &guest_websocket, &node_terminal,
    &vncshell, &node_websocket, &serve,           NULL,
};
