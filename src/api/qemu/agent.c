#include <string.h>
#include "api/index.h"
#include "api/qemu/qemu_priv.h"
#include "base/json_write.h"
#include "guest/device/agent.h"
#include "guest/qemu/qmp.h"

/* Commands to the agent inside a guest: /nodes/{node}/qemu/{vmid}/agent/… */

#define ROOT "/nodes/{node}/qemu/{vmid}/agent"
#define READ_CHUNK (48 << 10) /* what the agent gives at once, in base64, must fit in a message */
#define READ_MAX (16 << 20)

typedef struct {
    char *node;
    uint32_t vmid;
} AgentArgs;

static const ApiParam agent_params[] = { QEMU_PARAM_NODE(AgentArgs),
                                         QEMU_PARAM_VMID(AgentArgs),
                                         { 0 } };

/* clang-format off */
/* Those without arguments: name in the path, verb, privileges that allow it beside Unrestricted. */
#define AGENT_COMMANDS(ROW)                                                                        \
    ROW(ping,                   "ping",                   API_POST, "VM.GuestAgent.Audit")         \
    ROW(info,                   "info",                   API_GET,  "VM.GuestAgent.Audit")         \
    ROW(fsfreeze_freeze,        "fsfreeze-freeze",        API_POST, "VM.GuestAgent.FileSystemMgmt") \
    ROW(fsfreeze_status,        "fsfreeze-status",        API_POST, "VM.GuestAgent.Audit, VM.GuestAgent.FileSystemMgmt") \
    ROW(fsfreeze_thaw,          "fsfreeze-thaw",          API_POST, "VM.GuestAgent.FileSystemMgmt") \
    ROW(fstrim,                 "fstrim",                 API_POST, "VM.GuestAgent.FileSystemMgmt") \
    ROW(get_fsinfo,             "get-fsinfo",             API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_host_name,          "get-host-name",          API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_memory_block_info,  "get-memory-block-info",  API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_memory_blocks,      "get-memory-blocks",      API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_osinfo,             "get-osinfo",             API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_time,               "get-time",               API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_timezone,           "get-timezone",           API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_users,              "get-users",              API_GET,  "VM.GuestAgent.Audit")         \
    ROW(get_vcpus,              "get-vcpus",              API_GET,  "VM.GuestAgent.Audit")         \
    ROW(network_get_interfaces, "network-get-interfaces", API_GET,  "VM.GuestAgent.Audit")         \
    ROW(shutdown,               "shutdown",               API_POST, "VM.PowerMgmt")                \
    ROW(suspend_disk,           "suspend-disk",           API_POST, "VM.PowerMgmt")                \
    ROW(suspend_hybrid,         "suspend-hybrid",         API_POST, "VM.PowerMgmt")                \
    ROW(suspend_ram,            "suspend-ram",            API_POST, "VM.PowerMgmt")
/* clang-format on */

/* ------------------------------------------------------------------ asking */

/* Who powers off or sleeps does not answer. */
static bool
answers(const char *command)
{
    return !q_is_word_of("shutdown suspend-disk suspend-hybrid suspend-ram", command);
}

static JsonNode *
wrap(JsonNode *result)
{
    JsonObject *answer = json_object_new();

    json_object_set_member(answer, "result", result);
    return q_json_node_object(answer);
}

/* @arguments: (transfer full) (nullable) */
static JsonNode *
ask(ApiCall *call, uint32_t vmid, const char *command, JsonObject *arguments, GError **error)
{
    g_autofree char *full = g_strdup_printf("guest-%s", command);
    CfsClient *cfs = api_cfs(call, error);
    int timeout_ms =
        q_is_word_of("fsfreeze-freeze fstrim", command) ? GUEST_FREEZE_MS : GUEST_AGENT_MS;

    if (cfs == NULL) {
        g_clear_pointer(&arguments, json_object_unref);
        return NULL;
    }
    if (answers(command)) {
        return guest_agent(cfs, vmid, full, arguments, timeout_ms, error);
    }
    g_autoptr(JsonNode) there = guest_agent(cfs, vmid, "guest-ping", NULL, GUEST_AGENT_MS, error);
    return there != NULL ? qmp_agent(vmid, full, arguments, false, GUEST_AGENT_MS, error) : NULL;
}

static JsonNode *
plain_run(ApiCall *call, const void *data, GError **error)
{
    const AgentArgs *args = data;
    const char *command = strrchr(call->method->path, '/') + 1;
    JsonNode *result = ask(call, args->vmid, command, NULL, error);

    return result != NULL ? wrap(result) : NULL;
}

#define AGENT_ROW(word, text, how, privileges)                                                     \
    static const ApiMethod agent_##word = {                                                        \
        .verb = how,                                                                               \
        .path = ROOT "/" text,                                                                     \
        .doc = "Agent command " text ".",                                                          \
        .params = agent_params,                                                                    \
        .returns = API_OBJECT,                                                                     \
        .access = "any(/vms/{vmid}, VM.GuestAgent.Unrestricted, " privileges ")",                  \
        .on_node = "node",                                                                         \
        .as_root = true,                                                                           \
        .run = plain_run,                                                                          \
    };
AGENT_COMMANDS(AGENT_ROW)

/* ------------------------------------------------------------------ any of them by name */

typedef struct {
    char *node;
    uint32_t vmid;
    char *command;
} NamedArgs;

#define AGENT_NAME(word, text, how, privileges) text,
static const char *const command_names[] = { AGENT_COMMANDS(AGENT_NAME) NULL };

static const ApiParam named_params[] = {
    QEMU_PARAM_NODE(NamedArgs),
    QEMU_PARAM_VMID(NamedArgs),
    API_PARAM(NamedArgs, command, API_ENUM, .values = command_names, .doc = "Agent command."),
    { 0 },
};

static JsonNode *
named_run(ApiCall *call, const void *data, GError **error)
{
    const NamedArgs *args = data;
    JsonNode *result = ask(call, args->vmid, args->command, NULL, error);

    return result != NULL ? wrap(result) : NULL;
}

const ApiMethod api_qemu_agent = {
    .verb = API_POST,
    .path = ROOT,
    .doc = "Run a guest agent command.",
    .params = named_params,
    .returns = API_OBJECT,
    .access = "perm(/vms/{vmid}, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = named_run,
};

static JsonNode *
index_run(ApiCall *call, const void *data, GError **error)
{
    return api_children(ROOT, "name");
}

static const ApiMethod agent_index = {
    .verb = API_GET,
    .path = ROOT,
    .doc = "Directory index of the guest agent's commands.",
    .params = agent_params,
    .returns = API_ROWS,
    .access = "all",
    .on_node = "node",
    .run = index_run,
};

/* ------------------------------------------------------------------ programs in the guest */

typedef struct {
    char *node;
    uint32_t vmid;
    char **command;
    char *input;
} ExecArgs;

static const ApiParam exec_params[] = {
    QEMU_PARAM_NODE(ExecArgs),
    QEMU_PARAM_VMID(ExecArgs),
    API_PARAM(ExecArgs, command, API_ARRAY, .doc = "Program and its arguments."),
    API_PARAM(ExecArgs, input, API_STRING, API_NAME("input-data"), .optional = true,
              .max_length = 65536, .secret = true, .doc = "Its standard input."),
    { 0 },
};

static JsonNode *
exec_run(ApiCall *call, const void *data, GError **error)
{
    const ExecArgs *args = data;

    if (args->command == NULL || args->command[0] == NULL) {
        api_blame(error, "command", "names no program");
        return NULL;
    }
    JsonObject *arguments = json_object_new();
    JsonArray *words = json_array_new();
    for (int i = 1; args->command[i] != NULL; i++) {
        json_array_add_string_element(words, args->command[i]);
    }
    json_object_set_string_member(arguments, "path", args->command[0]);
    json_object_set_array_member(arguments, "arg", words);
    json_object_set_boolean_member(arguments, "capture-output", TRUE);
    if (args->input != NULL) {
        g_autofree char *encoded =
            g_base64_encode((const guchar *)args->input, strlen(args->input));
        json_object_set_string_member(arguments, "input-data", encoded);
    }
    return ask(call, args->vmid, "exec", arguments, error);
}

static const ApiColumn exec_columns[] = {
    { "pid", API_INTEGER, .doc = "Process in the VM, for exec-status." },
    { 0 },
};

const ApiMethod api_qemu_agent_exec = {
    .verb = API_POST,
    .path = ROOT "/exec",
    .doc = "Run a program in the VM; exec-status returns its result.",
    .params = exec_params,
    .returns = API_OBJECT,
    .columns = exec_columns,
    .access = "perm(/vms/{vmid}, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = exec_run,
};

typedef struct {
    char *node;
    uint32_t vmid;
    int64_t pid;
} ExecStatusArgs;

static const ApiParam exec_status_params[] = {
    QEMU_PARAM_NODE(ExecStatusArgs),
    QEMU_PARAM_VMID(ExecStatusArgs),
    API_PARAM(ExecStatusArgs, pid, API_INTEGER, .doc = "Process ID returned by exec."),
    { 0 },
};

/* The agent sends what a program printed in base64. Bytes that are no text become U+FFFD. */
static void
decode_member(JsonObject *object, const char *name)
{
    const char *encoded = q_json_string(object, name, NULL);
    gsize length;

    if (encoded != NULL) {
        g_autofree guchar *bytes = g_base64_decode(encoded, &length);
        g_autofree char *text = g_utf8_make_valid((const char *)bytes, length);
        json_object_set_string_member(object, name, text);
    }
}

static JsonNode *
exec_status_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const flags[] = { "exited", "out-truncated", "err-truncated" };
    const ExecStatusArgs *args = data;

    JsonNode *status =
        ask(call, args->vmid, "exec-status", q_json_with_int("pid", args->pid), error);
    if (status == NULL || !JSON_NODE_HOLDS_OBJECT(status)) {
        return status;
    }
    JsonObject *object = json_node_get_object(status);
    decode_member(object, "out-data");
    decode_member(object, "err-data");
    for (size_t i = 0; i < G_N_ELEMENTS(flags); i++) {
        if (json_object_has_member(object, flags[i])) {
            json_object_set_int_member(object, flags[i], q_json_bool(object, flags[i], false));
        }
    }
    return status;
}

static const ApiColumn exec_status_columns[] = {
    { "exited", API_BOOLEAN, .doc = "The process has exited." },
    { "exitcode", API_INTEGER, .optional = true, .doc = "Exit status." },
    { "signal", API_INTEGER, .optional = true, .doc = "Signal that terminated it." },
    { "out-data", API_STRING, .optional = true, .doc = "Its standard output." },
    { "out-truncated", API_BOOLEAN, .optional = true, .doc = "The output was truncated." },
    { "err-data", API_STRING, .optional = true, .doc = "Its standard error." },
    { "err-truncated", API_BOOLEAN, .optional = true, .doc = "The output was truncated." },
    { 0 },
};

const ApiMethod api_qemu_agent_exec_status = {
    .verb = API_GET,
    .path = ROOT "/exec-status",
    .doc = "State and output of a program that exec has started.",
    .params = exec_status_params,
    .returns = API_OBJECT,
    .columns = exec_status_columns,
    .access = "perm(/vms/{vmid}, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = exec_status_run,
};

/* ------------------------------------------------------------------ files in the guest */

typedef struct {
    char *node;
    uint32_t vmid;
    char *file;
    char *content;
    bool encode;
    bool decode;
    int64_t count, offset;
} FileArgs;

/* -1 with @error set */
static int64_t
open_file(ApiCall *call, const FileArgs *args, const char *mode, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "path", args->file);
    json_object_set_string_member(arguments, "mode", mode);
    g_autoptr(JsonNode) handle = ask(call, args->vmid, "file-open", arguments, error);
    return handle != NULL && JSON_NODE_HOLDS_VALUE(handle) ? json_node_get_int(handle) : -1;
}

static bool
close_file(ApiCall *call, const FileArgs *args, int64_t handle, GError **error)
{
    g_autoptr(JsonNode) closed =
        ask(call, args->vmid, "file-close", q_json_with_int("handle", handle), error);

    return closed != NULL;
}

static bool
seek_file(ApiCall *call, const FileArgs *args, int64_t handle, GError **error)
{
    JsonObject *arguments = q_json_with_int("handle", handle);

    json_object_set_int_member(arguments, "offset", args->offset);
    json_object_set_int_member(arguments, "whence", 0);
    g_autoptr(JsonNode) moved = ask(call, args->vmid, "file-seek", arguments, error);
    return moved != NULL;
}

/* Reads up to @args->count bytes. Returns: false with @error set; @truncated: there is more */
static bool
read_file(ApiCall *call, const FileArgs *args, int64_t handle, GByteArray *content, bool *truncated,
          GError **error)
{
    for (*truncated = true; content->len < (guint)args->count;) {
        JsonObject *arguments = q_json_with_int("handle", handle);

        json_object_set_int_member(arguments, "count",
                                   MIN(READ_CHUNK, args->count - (int64_t)content->len));
        g_autoptr(JsonNode) answer = ask(call, args->vmid, "file-read", arguments, error);
        if (answer == NULL || !JSON_NODE_HOLDS_OBJECT(answer)) {
            return false;
        }
        gsize length;
        JsonObject *part = json_node_get_object(answer);
        g_autofree guchar *bytes = g_base64_decode(q_json_string(part, "buf-b64", ""), &length);
        g_byte_array_append(content, bytes, length);
        if (q_json_bool(part, "eof", false) || length == 0) {
            *truncated = false;
            return true;
        }
    }
    return true;
}

static const ApiParam read_params[] = {
    QEMU_PARAM_NODE(FileArgs),
    QEMU_PARAM_VMID(FileArgs),
    API_PARAM(FileArgs, file, API_STRING, .doc = "Path in the VM."),
    API_PARAM(FileArgs, count, API_INTEGER, .optional = true, API_MIN(1), API_MAX(READ_MAX),
              .def = "16777216", .doc = "Maximum number of bytes to read."),
    API_PARAM(FileArgs, offset, API_INTEGER, .optional = true, API_MIN(0), .def = "0",
              .doc = "Offset to read from."),
    API_PARAM(FileArgs, decode, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "Return text; 0: base64."),
    { 0 },
};

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const FileArgs *args = data;
    int64_t handle = open_file(call, args, "r", error);
    g_autoptr(GByteArray) content = g_byte_array_new();
    bool truncated = false;

    if (handle < 0) {
        return NULL;
    }
    bool done = (args->offset == 0 || seek_file(call, args, handle, error))
                && read_file(call, args, handle, content, &truncated, error);
    close_file(call, args, handle, NULL);
    if (!done) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    g_autofree char *text = args->decode
                                ? g_utf8_make_valid((const char *)content->data, content->len)
                                : g_base64_encode(content->data, content->len);
    json_object_set_string_member(answer, "content", text);
    json_object_set_int_member(answer, "bytes-read", content->len);
    q_json_set_nonzero(answer, "truncated", (bool)truncated);
    return q_json_node_object(answer);
}

static const ApiColumn read_columns[] = {
    { "content", API_STRING, .doc = "Content of the file." },
    { "truncated", API_BOOLEAN, .optional = true, .doc = "The content was truncated." },
    { 0 },
};

static const ApiMethod agent_file_read = {
    .verb = API_GET,
    .path = ROOT "/file-read",
    .doc = "Read a file in the VM.",
    .params = read_params,
    .returns = API_OBJECT,
    .columns = read_columns,
    .access = "any(/vms/{vmid}, VM.GuestAgent.FileRead, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = read_run,
};

static const ApiParam write_params[] = {
    QEMU_PARAM_NODE(FileArgs),
    QEMU_PARAM_VMID(FileArgs),
    API_PARAM(FileArgs, file, API_STRING, .doc = "Path in the VM."),
    API_PARAM(FileArgs, content, API_STRING, .max_length = 61440, .secret = true,
              .doc = "Its new content."),
    API_PARAM(FileArgs, encode, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "Encode the content as base64; 0: it is already encoded."),
    { 0 },
};

static JsonNode *
write_run(ApiCall *call, const void *data, GError **error)
{
    const FileArgs *args = data;
    int64_t handle = open_file(call, args, "w", error);

    if (handle < 0) {
        return NULL;
    }
    JsonObject *arguments = q_json_with_int("handle", handle);
    g_autofree char *encoded =
        args->encode ? g_base64_encode((const guchar *)args->content, strlen(args->content))
                     : g_strdup(args->content);
    json_object_set_string_member(arguments, "buf-b64", encoded);
    g_autoptr(JsonNode) written = ask(call, args->vmid, "file-write", arguments, error);
    bool closed = close_file(call, args, handle, written != NULL ? error : NULL);
    return written != NULL && closed ? q_json_node_null() : NULL;
}

static const ApiMethod agent_file_write = {
    .verb = API_POST,
    .path = ROOT "/file-write",
    .doc = "Write a file in the VM.",
    .params = write_params,
    .returns = API_NULL,
    .access = "any(/vms/{vmid}, VM.GuestAgent.FileWrite, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = write_run,
};

/* ------------------------------------------------------------------ a password in the guest */

typedef struct {
    char *node;
    uint32_t vmid;
    char *username;
    char *password;
    bool crypted;
} PasswordArgs;

static const ApiParam password_params[] = {
    QEMU_PARAM_NODE(PasswordArgs),
    QEMU_PARAM_VMID(PasswordArgs),
    API_PARAM(PasswordArgs, username, API_STRING, .doc = "User in the VM."),
    API_PARAM(PasswordArgs, password, API_STRING, .min_length = 5, .max_length = 1024,
              .secret = true, .doc = "New password."),
    API_PARAM(PasswordArgs, crypted, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "The password is a crypt(3) hash."),
    { 0 },
};

static JsonNode *
password_run(ApiCall *call, const void *data, GError **error)
{
    const PasswordArgs *args = data;
    JsonObject *arguments = json_object_new();
    g_autofree char *encoded =
        g_base64_encode((const guchar *)args->password, strlen(args->password));

    json_object_set_string_member(arguments, "username", args->username);
    json_object_set_string_member(arguments, "password", encoded);
    json_object_set_boolean_member(arguments, "crypted", args->crypted);
    JsonNode *result = ask(call, args->vmid, "set-user-password", arguments, error);
    return result != NULL ? wrap(result) : NULL;
}

const ApiMethod api_qemu_agent_password = {
    .verb = API_POST,
    .path = ROOT "/set-user-password",
    .doc = "Set a user's password in the VM.",
    .params = password_params,
    .returns = API_OBJECT,
    .access = "perm(/vms/{vmid}, VM.GuestAgent.Unrestricted)",
    .on_node = "node",
    .as_root = true,
    .run = password_run,
};

#define AGENT_POINTER(word, text, how, privileges) &agent_##word,
const ApiMethod *const api_qemu_agent_methods[] = {
    AGENT_COMMANDS(AGENT_POINTER) & agent_index,
    &api_qemu_agent,
    &api_qemu_agent_exec,
    &api_qemu_agent_exec_status,
    &agent_file_read,
    &agent_file_write,
    &api_qemu_agent_password,
    NULL,
};
