#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <termios.h>
#include <unistd.h>
#include "api/qemu/qemu_priv.h"
#include "guest/config/record.h"
#include "guest/device/agent.h"
#include "guest/migrate/migrate.h"
#include "guest/qemu/qmp.h"
#include "sys/clock.h"
#include "sys/fd.h"

/* What only `qm` has: an administrator at a terminal of the node that the guest is on. */

#define MONITOR_MS 30000
#define POLL_MS 250
#define INPUT_MAX (1 << 20)

typedef struct {
    uint32_t vmid;
    int64_t timeout;
    char *command;
    char **words;
    bool synchronous;
    bool pass_stdin;
    char *username;
    bool crypted;
    char *iface;
    char *escape;
    bool clean, guest;
} ShellArgs;

#define SHELL_ROW(id, text, rows, kind, running)                                                   \
    {                                                                                              \
        .name = id, .doc = text, .params = rows, .returns = kind, .access = "root",                \
        .run = running,                                                                            \
    }

/* ------------------------------------------------------------------ monitor */

static const ApiParam monitor_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, command, API_STRING, .optional = true,
              .doc = "Command; without one they are read from the terminal."),
    { 0 },
};

static bool
run_monitor(uint32_t vmid, const char *command, GError **error)
{
    JsonObject *arguments = json_object_new();
    g_autoptr(Qmp) qmp =
        guest_check_arrived(vmid, error) ? qmp_connect(vmid, QMP_CONNECT_MS, error) : NULL;

    json_object_set_string_member(arguments, "command-line", command);
    if (qmp == NULL) {
        json_object_unref(arguments);
        return false;
    }
    g_autoptr(JsonNode) said =
        qmp_command(qmp, "human-monitor-command", arguments, MONITOR_MS, error);
    if (said != NULL && JSON_NODE_HOLDS_VALUE(said)) {
        printf("%s", json_node_get_string(said));
        fflush(stdout);
    }
    return said != NULL;
}

static JsonNode *
monitor_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    char line[4096];

    if (cfs == NULL || !guest_check_recorded(cfs, args->vmid, error)) {
        return NULL;
    }
    if (args->command != NULL) {
        return run_monitor(args->vmid, args->command, error) ? q_json_node_null() : NULL;
    }
    printf("Entering QEMU Monitor for VM %u - type 'help' for help\nqm> ", args->vmid);
    fflush(stdout);
    while (fgets(line, sizeof(line), stdin) != NULL && strcmp(g_strstrip(line), "quit") != 0) {
        g_autoptr(GError) failed = NULL;

        if (*line != '\0' && !run_monitor(args->vmid, line, &failed)) {
            printf("ERROR: %s\n", failed->message);
        }
        printf("qm> ");
        fflush(stdout);
    }
    return q_json_node_null();
}

const ApiMethod api_qm_monitor = SHELL_ROW("qm_monitor", "Open QEMU's monitor; 'quit' leaves it.",
                                           monitor_params, API_NULL, monitor_run);

/* ------------------------------------------------------------------ wait, cleanup, nbdstop */

static const ApiParam wait_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, timeout, API_INTEGER, .optional = true, API_MIN(1), API_MAX(1e6),
              .doc = "Timeout in seconds; none by default."),
    { 0 },
};

static JsonNode *
wait_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    int64_t end_ms = q_clock_mono_ms() + args->timeout * 1000;

    if (!qemu_check_exists(call, args->vmid, error)) {
        return NULL;
    }
    while (guest_running(args->vmid)) {
        if (args->timeout > 0 && q_clock_mono_ms() >= end_ms) {
            q_set_error(error, Q_ERROR_TIMEOUT, "timeout: VM %u is still running", args->vmid);
            return NULL;
        }
        g_usleep(POLL_MS * 1000);
    }
    return q_json_node_null();
}

const ApiMethod api_qm_wait =
    SHELL_ROW("qm_wait", "Wait until a VM has stopped.", wait_params, API_NULL, wait_run);

static const ApiParam cleanup_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, clean, API_BOOLEAN, API_NAME("clean-shutdown"),
              .doc = "QEMU exited cleanly."),
    API_PARAM(ShellArgs, guest, API_BOOLEAN, API_NAME("guest-requested"),
              .doc = "The guest requested the shutdown."),
    { 0 },
};

static JsonNode *
cleanup_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    GuestCall guest;

    if (guest_running(args->vmid)) {
        q_set_error(error, Q_ERROR_BUSY, "VM %u is still running", args->vmid);
        return NULL;
    }
    return qemu_guest_call(call, args->vmid, &guest, error) && guest_stop(&guest, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qm_cleanup = SHELL_ROW(
    "qm_cleanup",
    "Clean up after a VM that has stopped. This also happens automatically within a minute.",
    cleanup_params, API_NULL, cleanup_run);

static const ApiParam vmid_params[] = { QEMU_PARAM_VMID(ShellArgs), { 0 } };

static JsonNode *
nbdstop_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    g_autoptr(Qmp) qmp = qmp_connect(args->vmid, QMP_CONNECT_MS, error);

    return qmp != NULL && qmp_do(qmp, "nbd-server-stop", NULL, QMP_COMMAND_MS, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qm_nbdstop = SHELL_ROW("qm_nbdstop", "Stop the NBD server of a VM's QEMU.",
                                           vmid_params, API_NULL, nbdstop_run);

/* ------------------------------------------------------------------ terminal */

static const ApiParam terminal_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, iface, API_ENUM, .optional = true,
              API_VALUES("serial0", "serial1", "serial2", "serial3"),
              .doc = "Serial port; the first socket by default."),
    API_PARAM(ShellArgs, escape, API_STRING, .optional = true, .def = "^O",
              .pattern = "\\^[a-z@A-Z\\[\\\\\\]_^]|\\d+", .doc = "Escape character."),
    { 0 },
};

static int
connect_console(const char *path, GError **error)
{
    int fd = q_unix_connect(path, SOCK_STREAM);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot connect to %s", path);
    }
    return fd;
}

/* Until one side ends, or @escape is typed; negative: nothing escapes. */
static void
talk(int console, int escape)
{
    struct pollfd ends[2] = { { .fd = STDIN_FILENO, .events = POLLIN },
                              { .fd = console, .events = POLLIN } };
    char buffer[4096];

    while (poll(ends, 2, -1) > 0) {
        for (int i = 0; i < 2; i++) {
            ssize_t got = ends[i].revents != 0 ? read(ends[i].fd, buffer, sizeof(buffer)) : -1;
            int to = i == 0 ? console : STDOUT_FILENO;

            if (ends[i].revents != 0
                && (got <= 0 || (i == 0 && escape >= 0 && memchr(buffer, escape, got) != NULL)
                    || write(to, buffer, got) != got)) {
                return;
            }
        }
    }
}

static char *
choose_port(const GuestSection *section, const char *wanted, GError **error)
{
    for (int n = 0; n < 4; n++) {
        g_autofree char *key = g_strdup_printf("serial%d", n);

        if ((wanted == NULL || strcmp(wanted, key) == 0)
            && g_strcmp0(guest_get(section, key), "socket") == 0) {
            return g_steal_pointer(&key);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND,
                "unable to find a serial interface: qm set VMID --serial0 "
                "socket, then stop and start");
    return NULL;
}

static JsonNode *
terminal_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autofree char *port =
        file != NULL ? choose_port(guest_config_main(file->config), args->iface, error) : NULL;
    struct termios before, raw;

    if (port == NULL || !guest_check_recorded(cfs, args->vmid, error)) {
        return NULL;
    }
    char escape = args->escape[0] == '^' ? g_ascii_toupper(args->escape[1]) & 0x1f
                                         : (char)g_ascii_strtoull(args->escape, NULL, 10);
    g_autofree char *path = qmp_socket_path(args->vmid, port);
    int console = connect_console(path, error);
    if (console < 0) {
        return NULL;
    }
    bool is_terminal = tcgetattr(STDIN_FILENO, &before) == 0;
    printf("starting serial terminal on interface %s (press %s to exit)\n", port,
           strcmp(args->escape, "^O") == 0 ? "Ctrl+O" : args->escape);
    fflush(stdout);
    if (is_terminal) {
        raw = before;
        cfmakeraw(&raw);
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &raw);
    }
    talk(console, escape);
    if (is_terminal) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    }
    close(console);
    return q_json_node_null();
}

const ApiMethod api_qm_terminal =
    SHELL_ROW("qm_terminal", "A VM's serial console.", terminal_params, API_NULL, terminal_run);

/* ------------------------------------------------------------------ the screen, as a stream */

static const ApiParam screen_params[] = { QEMU_PARAM_VMID(ShellArgs), { 0 } };

static JsonNode *
screen_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    const char *password = g_getenv("LC_PVE_TICKET");
    g_autofree char *path = qmp_socket_path(args->vmid, "vnc");

    if (password == NULL || *password == '\0') {
        q_set_error(error, Q_ERROR_DENIED,
                    "the variable LC_PVE_TICKET, which holds the VNC password, is not set");
        return NULL;
    }
    if (!qemu_vnc_password(args->vmid, password, error)) {
        return NULL;
    }
    int screen = connect_console(path, error);
    if (screen < 0) {
        return NULL;
    }
    talk(screen, -1);
    close(screen);
    return q_json_node_null();
}

const ApiMethod api_qm_vncproxy =
    SHELL_ROW("qm_vncproxy", "Proxy a VM's VNC connection to standard input and output.",
              screen_params, API_NULL, screen_run);

/* ------------------------------------------------------------------ a program in the guest */

static const ApiParam exec_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, words, API_ARRAY, API_NAME("extra-args"), .optional = true,
              .doc = "Program and its arguments."),
    API_PARAM(ShellArgs, timeout, API_INTEGER, .optional = true, .def = "30", API_MIN(0),
              API_MAX(1e6), .doc = "Seconds to wait for it."),
    API_PARAM(ShellArgs, synchronous, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "Wait for the program to exit; 0: only start it."),
    API_PARAM(ShellArgs, pass_stdin, API_BOOLEAN, API_NAME("pass-stdin"), .optional = true,
              .def = "0", .doc = "Pass standard input to the program, at most 1 MiB."),
    { 0 },
};

static char *
read_input(GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);
    char buffer[65536];

    for (size_t got; (got = fread(buffer, 1, sizeof(buffer), stdin)) > 0;) {
        g_string_append_len(text, buffer, got);
        if (text->len > INPUT_MAX) {
            q_set_error(error, Q_ERROR_FULL, "standard input is longer than 1 MiB");
            return NULL;
        }
    }
    return g_base64_encode((const guchar *)text->str, text->len);
}

static int64_t
start_program(const ShellArgs *args, CfsClient *cfs, GError **error)
{
    JsonArray *words = json_array_new();
    JsonObject *arguments = json_object_new();
    g_autofree char *input = args->pass_stdin ? read_input(error) : NULL;

    json_object_set_string_member(arguments, "path", args->words[0]);
    for (int i = 1; args->words[i] != NULL; i++) {
        json_array_add_string_element(words, args->words[i]);
    }
    json_object_set_array_member(arguments, "arg", words);
    json_object_set_boolean_member(arguments, "capture-output", TRUE);
    if (input != NULL) {
        json_object_set_string_member(arguments, "input-data", input);
    } else if (args->pass_stdin) {
        json_object_unref(arguments);
        return -1;
    }
    g_autoptr(JsonNode) started =
        guest_agent(cfs, args->vmid, "guest-exec", arguments, GUEST_AGENT_MS, error);
    return started != NULL && JSON_NODE_HOLDS_OBJECT(started)
               ? q_json_int(json_node_get_object(started), "pid", -1)
               : -1;
}

static JsonNode *
exec_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    int64_t end_ms = q_clock_mono_ms() + args->timeout * 1000;

    if (args->words == NULL || args->words[0] == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "specify a program: qm guest exec %u -- uname -a",
                    args->vmid);
        return NULL;
    }
    int64_t pid = cfs != NULL ? start_program(args, cfs, error) : -1;
    if (pid < 0) {
        return NULL;
    }
    for (bool waits = args->synchronous; waits; waits = q_clock_mono_ms() < end_ms) {
        g_autofree char *path =
            g_strdup_printf("/nodes/%s/qemu/%u/agent/exec-status", call->node, args->vmid);
        g_autoptr(JsonObject) ask = q_json_with_int("pid", pid);

        g_autoptr(JsonNode) status = api_on_node(call, call->node, API_GET, path, ask, error);
        if (status == NULL || q_json_bool(json_node_get_object(status), "exited", false)) {
            return g_steal_pointer(&status);
        }
        g_usleep(POLL_MS * 1000);
    }
    return q_json_node_object(q_json_with_int("pid", pid));
}

const ApiMethod api_qm_guest_exec =
    SHELL_ROW("qm_guest_exec", "Run a program in a VM.", exec_params, API_OBJECT, exec_run);

/* ------------------------------------------------------------------ a password in the guest */

static const ApiParam passwd_params[] = {
    QEMU_PARAM_VMID(ShellArgs),
    API_PARAM(ShellArgs, username, API_STRING, .doc = "User in the VM."),
    API_PARAM(ShellArgs, crypted, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The password is a crypt(3) hash."),
    { 0 },
};

static JsonNode *
passwd_run(ApiCall *call, const void *data, GError **error)
{
    const ShellArgs *args = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/qemu/%u/agent/set-user-password", call->node, args->vmid);
    g_autofree char *password = api_ask_secret(call, "Enter new password", error);
    g_autofree char *again =
        password != NULL ? api_ask_secret(call, "Retype new password", error) : NULL;
    g_autoptr(JsonObject) parameters = json_object_new();

    if (again == NULL) {
        return NULL;
    }
    if (strcmp(password, again) != 0) {
        q_set_error(error, Q_ERROR_INVALID, "the passwords do not match");
        return NULL;
    }
    json_object_set_string_member(parameters, "username", args->username);
    json_object_set_string_member(parameters, "password", password);
    json_object_set_int_member(parameters, "crypted", args->crypted);
    g_autoptr(JsonNode) done = api_on_node(call, call->node, API_POST, path, parameters, error);
    return done != NULL ? q_json_node_null() : NULL;
}

const ApiMethod api_qm_guest_passwd = SHELL_ROW("qm_guest_passwd", "Set a user's password in a VM.",
                                                passwd_params, API_NULL, passwd_run);

const ApiMethod *const api_qemu_shell_methods[] = {
    &api_qm_monitor,    &api_qm_wait,         &api_qm_cleanup,
    &api_qm_nbdstop,    &api_qm_terminal,     &api_qm_vncproxy,
    &api_qm_guest_exec, &api_qm_guest_passwd, NULL,
};
