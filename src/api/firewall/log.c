/* The firewall log of a node, and the lines in it that belong to one VM. */
#include "api/firewall/firewall_priv.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LOG_FILE "/var/log/pve-firewall.log"

enum { LINES_DEFAULT = 50, LINES_MAX = 50000 };

typedef struct {
    char *node;
    uint32_t vmid;
    int64_t start, limit, since, until;
} LogArgs;

typedef struct {
    const LogArgs *args;
    char *prefix; /* "VMID ", or "" */
    int64_t limit, total;
    JsonArray *rows;
} Page;

/* A line is "VMID LEVEL CHAIN TIME ...". Returns: its Unix time, or -1 */
static int64_t
line_time(const char *line)
{
    struct tm time = { 0 };

    for (int field = 0; field < 3 && line != NULL; field++) {
        line = strchr(line + 1, ' ');
    }
    if (line == NULL || strptime(line + 1, "%d/%b/%Y:%H:%M:%S %z", &time) == NULL) {
        return -1;
    }
    int64_t offset_s = time.tm_gmtoff;
    return timegm(&time) - offset_s;
}

static void
add_row(JsonArray *rows, int64_t number, const char *line)
{
    g_autofree char *text = g_strchomp(g_utf8_make_valid(line, -1));
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "n", number);
    json_object_set_string_member(row, "t", text);
    json_array_add_object_element(rows, row);
}

static bool
is_wanted(const Page *page, const char *line)
{
    const LogArgs *args = page->args;

    if (!g_str_has_prefix(line, page->prefix)) {
        return false;
    }
    int64_t time_s = args->since > 0 || args->until > 0 ? line_time(line) : 0;
    return time_s >= args->since && (args->until == 0 || time_s <= args->until);
}

static bool
read_log(Page *page, const char *path, GError **error)
{
    FILE *file = fopen(path, "re");
    g_autofree char *line = NULL;
    size_t size = 0;

    if (file == NULL) {
        return errno == ENOENT || q_set_error_errno(error, errno, "cannot read %s", path);
    }
    while (getline(&line, &size, file) > 0) {
        if (is_wanted(page, line) && page->total++ >= page->args->start
            && json_array_get_length(page->rows) < page->limit) {
            add_row(page->rows, page->total, line);
        }
    }
    fclose(file);
    return true;
}

static JsonNode *
log_run(ApiCall *call, const void *data, GError **error)
{
    const LogArgs *args = data;
    g_autofree char *prefix = args->vmid != 0 ? g_strdup_printf("%u ", args->vmid) : g_strdup("");
    g_autoptr(JsonArray) rows = json_array_new();
    int64_t limit = !api_given(call, "limit") ? LINES_DEFAULT
                    : args->limit == 0        ? LINES_MAX
                                              : MIN(args->limit, LINES_MAX);
    Page page = { args, prefix, limit, .rows = rows };

    if (!read_log(&page, LOG_FILE ".1", error) || !read_log(&page, LOG_FILE, error)) {
        return NULL;
    }
    api_set_total(call, page.total);
    return q_json_node_array(g_steal_pointer(&rows));
}

/* clang-format off */
static const ApiColumn log_columns[] = {
    { "n", API_INTEGER, false, "Number of the line, from 1." },
    { "t", API_STRING, false, "Text of the line." },
    { 0 },
};

#define NUMBER(field, text) API_PARAM(LogArgs, field, API_INTEGER, .optional = true, API_MIN(0), .doc = (text))
#define LOG_METHOD(place, text, privilege, ...)                                                    \
    &(const ApiMethod){                                                                            \
        .verb = API_GET, .path = place "/log", .doc = (text),                                      \
        .params = (const ApiParam[]){                                                              \
            API_PARAM(LogArgs, node, API_NODE, .doc = "Name of the node."), __VA_ARGS__            \
            NUMBER(start, "Skip this many lines."),                                                \
            NUMBER(limit, "Return at most this many lines: 50 if absent, 50,000 if 0."),           \
            NUMBER(since, "Only lines from this Unix time on."),                                   \
            NUMBER(until, "Only lines up to this Unix time."), { 0 } },                            \
        .returns = API_ROWS, .columns = log_columns, .access = (privilege), .on_node = "node",     \
        .as_root = true, .run = log_run }

const ApiMethod *const api_firewall_log_methods[] = {
    LOG_METHOD(HOST_PATH, "Read the node's firewall log.", "perm(/nodes/{node}, Sys.Syslog)", ),
    LOG_METHOD(GUEST_PATH, "Read the VM's lines in the node's firewall log.", "perm(/vms/{vmid}, VM.Console)",
               API_PARAM(LogArgs, vmid, API_VMID, .doc = "ID of the VM."),),
    NULL,
};
/* clang-format on */
