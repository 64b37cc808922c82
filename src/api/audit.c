#include "api/audit.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "access/core/trail.h"
#include "api/call.h"
#include "base/json_write.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/system_disk.h"

#define FILE_NOW Q_LOG_DIR "/audit.log"
#define FILE_BEFORE Q_LOG_DIR "/audit.log.1"

enum { FILE_MAX_BYTES = 2 * 1024 * 1024, LOCK_WAIT_MS = 1000 };
enum { NAME_BYTES = 40, VALUE_BYTES = 200, PARAMETERS_BYTES = 4096, UNKNOWN_MAX = 8 };

/* ------------------------------------------------------------------ secrets */

bool
api_name_is_secret(const char *name)
{
    static const char *const marks[] = { "password", "ticket", "otp",       "secret", "code",
                                         "totp",     "value",  "challenge", "-key" };

    for (size_t i = 0; i < G_N_ELEMENTS(marks); i++) {
        if (strstr(name, marks[i]) != NULL) {
            return strcmp(name, "hotplug") != 0;
        }
    }
    return false;
}

/* Words for QEMU or for a guest: "set_password vnc …", "-object secret,data=…" */
static bool
speaks_of_secret(const char *name, const char *text)
{
    return (strcmp(name, "command") == 0 || strcmp(name, "args") == 0)
           && (strstr(text, "passw") != NULL || strstr(text, "secret") != NULL);
}

/* People keep passwords in notes, and `pvecm erase-history` cannot reach the logs. */
static bool
is_notes(const ApiMethod *method, const char *name)
{
    return strcmp(name, "description") == 0 && method->path != NULL
           && !g_str_has_prefix(method->path, "/access");
}

static void
put_parameter(GString *out, JsonObject *raw, const char *name, bool secret)
{
    g_autofree char *text =
        secret ? g_strdup("*") : q_json_text(json_object_get_member(raw, name), Q_JSON_COMPACT);
    g_autofree char *key = trail_shown(name, NAME_BYTES);
    g_autofree char *value = trail_shown(speaks_of_secret(name, text) ? "*" : text, VALUE_BYTES);

    g_string_append_printf(out, " %s=%s", key, value);
}

char *
api_audit_parameters(const ApiMethod *method, JsonObject *raw)
{
    GString *out = g_string_new(NULL);
    g_autoptr(GList) names = g_list_sort(json_object_get_members(raw), (GCompareFunc)strcmp);
    unsigned unknown = 0, left_out = 0;

    for (GList *item = names; item != NULL; item = item->next) {
        ApiParam param;
        bool known = method != NULL && api_param_for(method->params, item->data, &param);

        if ((!known && ++unknown > UNKNOWN_MAX) || out->len > 2 * PARAMETERS_BYTES) {
            left_out++;
        } else if (out->len > PARAMETERS_BYTES) {
            /* Long values do not hide what else was set. */
            g_autofree char *key = trail_shown(item->data, NAME_BYTES);
            g_string_append_printf(out, " %s", key);
        } else {
            /* What is unknown may be a secret with a slip of the pen. */
            put_parameter(out, raw, item->data,
                          !known || param.secret || api_name_is_secret(item->data)
                              || is_notes(method, item->data));
        }
    }
    if (left_out > 0) {
        g_string_append_printf(out, " (and %u more)", left_out);
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ writing */

/* (transfer full): the path of a row with its parameters in it; a row without one is its own name
 */
static char *
path_of(const ApiMethod *method, JsonObject *raw)
{
    if (method->path == NULL) {
        return g_strdup(method->name);
    }
    g_auto(GStrv) parts = g_strsplit(method->path, "/", -1);
    for (char **part = parts; *part != NULL; part++) {
        g_autofree char *name = **part == '{' ? g_strndup(*part + 1, strlen(*part) - 2) : NULL;
        JsonNode *value = name != NULL && raw != NULL ? json_object_get_member(raw, name) : NULL;
        if (value != NULL && JSON_NODE_HOLDS_VALUE(value)) {
            g_autofree char *text = q_json_text(value, Q_JSON_COMPACT);
            g_free(*part);
            *part = g_strdup(g_strdelimit(text, "\"", ' '));
            g_strstrip(*part);
        }
    }
    return g_strjoinv("/", parts);
}

static void
put_shown(JsonObject *record, const char *name, const char *text)
{
    g_autofree char *safe = trail_shown(text, TRAIL_TEXT_BYTES);

    json_object_set_string_member(record, name, safe);
}

static char *
record_text(const ApiAudit *what)
{
    g_autoptr(JsonObject) record = json_object_new();
    g_autofree char *path =
        what->path != NULL ? g_strdup(what->path) : path_of(what->method, what->raw);
    g_autofree char *parameters =
        what->raw != NULL ? api_audit_parameters(what->method, what->raw) : g_strdup("");

    json_object_set_int_member(record, "time", q_clock_wall_s());
    json_object_set_string_member(record, "user", what->user != NULL ? what->user : "");
    json_object_set_string_member(record, "client", what->client != NULL ? what->client : "");
    json_object_set_string_member(record, "program", what->program != NULL ? what->program : "api");
    json_object_set_string_member(record, "method", api_verb_name(what->verb));
    put_shown(record, "path", path);
    json_object_set_string_member(record, "parameters", g_strchug(parameters));
    q_json_set_nonzero(record, "login", what->is_login);
    json_object_set_int_member(record, "ok", what->error == NULL);
    put_shown(record, "result",
              what->error != NULL  ? what->error->message
              : what->upid != NULL ? what->upid
                                   : "done");
    return q_json_object_text(record, Q_JSON_COMPACT);
}

/* Both files become the older one, at the cost of those who wrote most. */
static void
make_room(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *before = q_file_read(FILE_BEFORE, 2 * FILE_MAX_BYTES, NULL, NULL);
    g_autofree char *now = q_file_read(FILE_NOW, 2 * FILE_MAX_BYTES, NULL, &error);
    g_autofree char *both = g_strconcat(before != NULL ? before : "", "\n", now, NULL);
    g_autofree char *kept = trail_thin(both, FILE_MAX_BYTES);

    if (now != NULL && q_file_write_atomic(FILE_BEFORE, kept, strlen(kept), 0600, &error)) {
        unlink(FILE_NOW);
        return;
    }
    q_warn("dropped the older half of this node's audit log: %s", error->message);
    rename(FILE_NOW, FILE_BEFORE);
}

static bool
append(const char *line, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(Q_RUN_DIR "/audit.lock", LOCK_WAIT_MS, error);
    struct stat status;

    if (lock == NULL) {
        return false;
    }
    if (stat(FILE_NOW, &status) == 0 && status.st_size >= FILE_MAX_BYTES) {
        make_room();
    }
    int fd = open(FILE_NOW, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    ssize_t length = (ssize_t)strlen(line),
            written = fd >= 0 ? write(fd, line, (size_t)length) : -1;
    int saved = errno;
    if (fd >= 0) {
        close(fd);
    }
    return written == length || q_set_error_errno(error, saved, "cannot write '" FILE_NOW "'");
}

void
api_audit(const ApiAudit *what)
{
    g_autofree char *text = record_text(what);
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    g_autoptr(GError) error = NULL;

    if (!q_system_disk_check(FILE_NOW, &error) || !q_file_make_dir(Q_LOG_DIR, 0755, &error)
        || !append(line, &error)) {
        q_warn("cannot record a change in this node's audit log: %s", error->message);
    }
}

/* ------------------------------------------------------------------ reading */

static bool
fits(const ApiAuditFilter *filter, JsonObject *record)
{
    const char *user = q_json_string(record, "user", "");
    int64_t time_s = q_json_int(record, "time", 0);
    size_t length = filter->user != NULL ? strlen(filter->user) : 0;

    return time_s >= filter->since_s && (filter->until_s == 0 || time_s <= filter->until_s)
           && (filter->path == NULL
                   ? !q_json_bool(record, "login", false)
                   : g_str_has_prefix(q_json_string(record, "path", ""), filter->path))
           && (filter->user == NULL
               || (strncmp(user, filter->user, length) == 0
                   && (user[length] == '\0' || user[length] == '!')));
}

/* The last line first. What a lack of power cut off is no JSON, and passed over. */
static void
take_lines(const char *file, const ApiAuditFilter *filter, const char *node, JsonArray *found)
{
    size_t left = 0;
    g_autofree char *text = q_file_read(file, 2 * FILE_MAX_BYTES, &left, NULL);

    while (text != NULL && left > 0 && json_array_get_length(found) < filter->limit) {
        size_t end = text[left - 1] == '\n' ? left - 1 : left;
        const char *newline = memrchr(text, '\n', end);
        left = newline != NULL ? (size_t)(newline - text) + 1 : 0;
        g_autoptr(JsonNode) record = q_json_parse(text + left, (gssize)(end - left), NULL);
        if (record != NULL && JSON_NODE_HOLDS_OBJECT(record)
            && fits(filter, json_node_get_object(record))) {
            json_object_set_string_member(json_node_get_object(record), "node", node);
            json_array_add_element(found, g_steal_pointer(&record));
        }
    }
}

JsonArray *
api_audit_read(const ApiAuditFilter *filter, const char *node)
{
    JsonArray *found = json_array_new();

    take_lines(FILE_NOW, filter, node, found);
    take_lines(FILE_BEFORE, filter, node, found);
    return found;
}
