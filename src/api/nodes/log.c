#include <string.h>
#include "api/nodes/methods.h"
#include "base/sorted.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

/* A node's log: its journal; where there is none (a host of the lab), the files of our daemons. */
enum {
    LOG_FILE_MAX_BYTES = 64 * 1024 * 1024,
    JOURNAL_WAIT_MS = 30000,
    LINES_DEFAULT = 500,
    LINES_MAX = 50000,
};

typedef struct {
    char *node, *since, *until, *service, *startcursor, *endcursor;
    char *priority, *unit, *identifier, *search;
    bool kernel;
    int64_t start, limit, since_s, until_s, lastentries;
} LogArgs;

static bool
has_journal(void)
{
    return g_file_test("/run/systemd/journal/socket", G_FILE_TEST_EXISTS);
}

static char **
run_journal(GPtrArray *argv, GError **error)
{
    g_autofree char *text = NULL, *complaint = NULL;

    g_ptr_array_add(argv, NULL);
    int status = q_run((const char *const *)argv->pdata,
                       &(QRunOptions){ .timeout_ms = JOURNAL_WAIT_MS }, &text, &complaint, error);
    if (status < 0) {
        return NULL;
    }
    /* A --grep without a match exits with 1, and prints nothing. */
    if (status > 1 || (status == 1 && *g_strstrip(complaint) != '\0')) {
        q_set_error(error, Q_ERROR_IO, "journalctl failed with status %d: %s", status, complaint);
        return NULL;
    }
    return g_strsplit(g_strchomp(text), "\n", -1);
}

/* Lines begin with date and time: the order of texts is that of time. */
static char **
read_files(const char *service)
{
    g_autoptr(GDir) dir = g_dir_open(Q_LOG_DIR, 0, NULL);
    GPtrArray *all = g_ptr_array_new();
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(Q_LOG_DIR, name, NULL);
        g_autofree char *text = g_str_has_prefix(name, service != NULL ? service : "quorate-")
                                    ? q_file_read(path, LOG_FILE_MAX_BYTES, NULL, NULL)
                                    : NULL;
        g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
        for (char **line = lines; *line != NULL; line++) {
            if (**line != '\0') {
                g_ptr_array_add(all, g_strdup(*line));
            }
        }
    }
    g_ptr_array_sort(all, q_strcmp_ptr);
    g_ptr_array_add(all, NULL);
    return (char **)g_ptr_array_free(all, FALSE);
}

/* ------------------------------------------------------------------ syslog */

#define DATE "^\\d{4}-\\d{2}-\\d{2}( \\d{2}:\\d{2}(:\\d{2})?)?$"

static const ApiParam syslog_params[] = {
    API_PARAM(LogArgs, node, API_NODE, .doc = "Node whose log is read."),
    API_PARAM(LogArgs, limit, API_INTEGER, .optional = true, API_MIN(0),
              .doc = "Maximum number of lines."),
    API_PARAM(LogArgs, service, API_STRING, .optional = true, .max_length = 128,
              .pattern = "[A-Za-z0-9@_.:-]+", .doc = "Only of this service."),
    API_PARAM(LogArgs, since, API_STRING, .optional = true, .pattern = DATE,
              .doc = "From this time on: 2026-11-24 10:22."),
    API_PARAM(LogArgs, start, API_INTEGER, .optional = true, API_MIN(0),
              .doc = "Number of lines to skip."),
    API_PARAM(LogArgs, until, API_STRING, .optional = true, .pattern = DATE,
              .doc = "Up to this time."),
    { 0 },
};

static char **
syslog_lines(const LogArgs *args, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new();

    if (!has_journal()) {
        return read_files(args->service);
    }
    g_ptr_array_add(argv, (gpointer) "journalctl");
    g_ptr_array_add(argv, (gpointer) "--no-pager");
    g_ptr_array_add(argv, (gpointer) "--quiet");
    g_ptr_array_add(argv, (gpointer) "--output=short");
    if (args->service != NULL) {
        g_ptr_array_add(argv, (gpointer) "--unit");
        g_ptr_array_add(argv, args->service);
    }
    if (args->since != NULL) {
        g_ptr_array_add(argv, (gpointer) "--since");
        g_ptr_array_add(argv, args->since);
    }
    if (args->until != NULL) {
        g_ptr_array_add(argv, (gpointer) "--until");
        g_ptr_array_add(argv, args->until);
    }
    return run_journal(argv, error);
}

/* Of the files: journalctl has looked at the times itself. */
static bool
is_in_time(const LogArgs *args, const char *line)
{
    return has_journal()
           || ((args->since == NULL || strcmp(line, args->since) >= 0)
               && (args->until == NULL || strncmp(line, args->until, strlen(args->until)) <= 0));
}

static JsonNode *
syslog_run(ApiCall *call, const void *data, GError **error)
{
    const LogArgs *args = data;
    int64_t limit = api_given(call, "limit") ? args->limit : LINES_DEFAULT;
    g_auto(GStrv) lines = syslog_lines(args, error);
    JsonArray *rows;
    int64_t n = 0;

    if (lines == NULL) {
        return NULL;
    }
    rows = json_array_new();
    for (char **line = lines; *line != NULL; line++) {
        if (**line == '\0' || !is_in_time(args, *line)) {
            continue;
        }
        n++;
        if (n > args->start && (limit == 0 || n <= args->start + limit)) {
            JsonObject *row = json_object_new();
            g_autofree char *text = g_utf8_make_valid(*line, -1);
            json_object_set_int_member(row, "n", n);
            json_object_set_string_member(row, "t", text);
            json_array_add_object_element(rows, row);
        }
    }
    api_set_total(call, n);
    return q_json_node_array(rows);
}

static const ApiColumn syslog_columns[] = {
    { "n", API_INTEGER, .doc = "Number of the line, from 1." },
    { "t", API_STRING, .doc = "The line." },
    { 0 },
};

const ApiMethod api_nodes_syslog = {
    .verb = API_GET,
    .path = "/nodes/{node}/syslog",
    .doc = "The log of a node, by lines.",
    .params = syslog_params,
    .returns = API_ROWS,
    .columns = syslog_columns,
    .access = "perm(/nodes/{node}, Sys.Syslog)",
    .on_node = "node",
    .as_root = true,
    .run = syslog_run,
};

/* ------------------------------------------------------------------ journal */

#define NAME "[A-Za-z0-9@_.:+][A-Za-z0-9@_.:+-]*"

static const ApiParam journal_params[] = {
    API_PARAM(LogArgs, node, API_NODE, .doc = "Node whose log is read."),
    API_PARAM(LogArgs, endcursor, API_STRING, .optional = true, .max_length = 512,
              .doc = "Only entries before this cursor."),
    API_PARAM(LogArgs, identifier, API_STRING, .optional = true, .max_length = 128, .pattern = NAME,
              .doc = "Only entries with this syslog identifier."),
    API_PARAM(LogArgs, kernel, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Only kernel messages."),
    API_PARAM(LogArgs, lastentries, API_INTEGER, .optional = true, API_MIN(0),
              .doc = "Only the last N entries."),
    API_PARAM(LogArgs, priority, API_STRING, .optional = true, .pattern = "[0-7](\\.\\.[0-7])?",
              .doc = "Only entries of at least this priority, 0 to 7, or of a range such as 0..3."),
    API_PARAM(LogArgs, search, API_STRING, .optional = true, .max_length = 256,
              .doc = "Only entries that contain this text, in any case. Not with startcursor."),
    API_PARAM(LogArgs, since_s, API_INTEGER, API_NAME("since"), .optional = true, API_MIN(0),
              .doc = "From this unix time on."),
    API_PARAM(LogArgs, startcursor, API_STRING, .optional = true, .max_length = 512,
              .doc = "Only entries after this cursor."),
    API_PARAM(LogArgs, unit, API_STRING, .optional = true, .max_length = 128,
              .pattern = "[A-Za-z0-9@_.:*?][A-Za-z0-9@_.:*?-]*",
              .doc = "Only entries of this unit; * and ? are wildcards."),
    API_PARAM(LogArgs, until_s, API_INTEGER, API_NAME("until"), .optional = true, API_MIN(0),
              .doc = "Up to this unix time."),
    { 0 },
};

/* "Nov 24 10:22:01 node1 quorate-apid[711]: what it said" */
static char *
entry_text(JsonObject *entry)
{
    int64_t time_s = q_json_int(entry, "__REALTIME_TIMESTAMP", 0) / 1000000;
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(time_s);
    g_autofree char *stamp = time != NULL ? g_date_time_format(time, "%b %d %H:%M:%S") : NULL;
    const char *pid = q_json_string(entry, "_PID", NULL);

    return g_strdup_printf("%s %s %s%s%s%s: %s", stamp, q_json_string(entry, "_HOSTNAME", "-"),
                           q_json_string(entry, "SYSLOG_IDENTIFIER", "-"), pid != NULL ? "[" : "",
                           pid != NULL ? pid : "", pid != NULL ? "]" : "",
                           q_json_string(entry, "MESSAGE", ""));
}

static void
add_option(GPtrArray *argv, const char *format, const char *value)
{
    if (value != NULL) {
        g_ptr_array_add(argv, g_strdup_printf(format, value));
    }
}

static JsonArray *
read_journal(ApiCall *call, const LogArgs *args, GError **error)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);
    /* Whether --grep implies --reverse depends on the version of systemd. */
    bool backwards = args->endcursor != NULL || args->search != NULL;
    g_autofree char *grep = args->search != NULL ? g_regex_escape_string(args->search, -1) : NULL;
    int64_t count = api_given(call, "lastentries") ? args->lastentries : LINES_MAX;
    g_autofree char *since = g_strdup_printf("@%" G_GINT64_FORMAT, args->since_s);
    g_autofree char *until = g_strdup_printf("@%" G_GINT64_FORMAT, args->until_s);
    g_autofree char *limit = g_strdup_printf("%" G_GINT64_FORMAT, CLAMP(count, 0, LINES_MAX));

    add_option(argv, "%s", "journalctl");
    add_option(argv, "%s", "--no-pager");
    add_option(argv, "%s", "--quiet");
    add_option(argv, "%s", "--output=json");
    add_option(argv, "--since=%s", api_given(call, "since") ? since : NULL);
    add_option(argv, "--until=%s", api_given(call, "until") ? until : NULL);
    add_option(argv, "--after-cursor=%s", backwards ? NULL : args->startcursor);
    add_option(argv, "--cursor=%s", args->endcursor);
    add_option(argv, "%s", backwards ? "--reverse" : NULL);
    add_option(argv, "--lines=%s", limit);
    add_option(argv, "--grep=(?i)%s", grep);
    add_option(argv, "--priority=%s", args->priority);
    add_option(argv, "--unit=%s", args->unit);
    add_option(argv, "--identifier=%s", args->identifier);
    add_option(argv, "%s", args->kernel ? "_TRANSPORT=kernel" : NULL);
    g_auto(GStrv) lines = run_journal(argv, error);
    if (lines == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) texts = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *first = g_strdup(args->startcursor);
    g_autofree char *last = g_strdup(args->startcursor);
    for (char **line = lines; *line != NULL; line++) {
        g_autoptr(JsonObject) entry = q_json_parse_object(*line, -1, NULL);
        const char *cursor = entry != NULL ? q_json_string(entry, "__CURSOR", NULL) : NULL;
        if (cursor != NULL && g_strcmp0(cursor, args->endcursor) != 0) {
            if (texts->len == 0) {
                g_free(first);
                first = g_strdup(cursor);
            }
            g_free(last);
            last = g_strdup(cursor);
            g_ptr_array_add(texts, entry_text(entry));
        }
    }
    JsonArray *answer = json_array_new();
    const char *begin = backwards ? last : first, *end = backwards ? first : last;
    json_array_add_string_element(answer, begin != NULL ? begin : "");
    for (guint i = 0; i < texts->len; i++) {
        json_array_add_string_element(answer, texts->pdata[backwards ? texts->len - 1 - i : i]);
    }
    json_array_add_string_element(answer, end != NULL ? end : "");
    return answer;
}

static void
keep_matching(char **lines, const char *search)
{
    g_autofree char *wanted = g_ascii_strdown(search, -1);
    char **kept = lines;

    for (char **line = lines; *line != NULL; line++) {
        g_autofree char *text = g_steal_pointer(line);
        g_autofree char *lower = g_ascii_strdown(text, -1);

        if (strstr(lower, wanted) != NULL) {
            *kept++ = g_steal_pointer(&text);
        }
    }
}

/* The same of files: a cursor is the number of a line. They know neither how urgent a line is nor
 * what the kernel says. */
static JsonArray *
read_lines(ApiCall *call, const LogArgs *args)
{
    const char *of = args->identifier != NULL ? args->identifier : args->unit;
    g_auto(GStrv) lines = args->kernel ? g_new0(char *, 1) : read_files(of);

    if (args->search != NULL) {
        keep_matching(lines, args->search);
    }
    int64_t end = g_strv_length(lines), begin = 0;

    if (args->startcursor != NULL) {
        begin = CLAMP(g_ascii_strtoll(args->startcursor, NULL, 10), 0, end);
    }
    if (args->endcursor != NULL) {
        end = CLAMP(g_ascii_strtoll(args->endcursor, NULL, 10), begin, end);
    }
    if (api_given(call, "lastentries")) {
        begin = MAX(begin, end - args->lastentries);
    }
    JsonArray *answer = json_array_new();
    g_autofree char *first = g_strdup_printf("%" G_GINT64_FORMAT, begin);
    g_autofree char *last = g_strdup_printf("%" G_GINT64_FORMAT, end);
    json_array_add_string_element(answer, first);
    for (int64_t i = begin; i < end; i++) {
        g_autofree char *text = g_utf8_make_valid(lines[i], -1);
        json_array_add_string_element(answer, text);
    }
    json_array_add_string_element(answer, last);
    return answer;
}

static JsonNode *
journal_run(ApiCall *call, const void *data, GError **error)
{
    if (api_given(call, "search") && api_given(call, "startcursor")) {
        api_blame(error, "search", "cannot be combined with startcursor");
        return NULL;
    }
    JsonArray *lines = has_journal() ? read_journal(call, data, error) : read_lines(call, data);

    return lines != NULL ? q_json_node_array(lines) : NULL;
}

const ApiMethod api_nodes_journal = {
    .verb = API_GET,
    .path = "/nodes/{node}/journal",
    .doc = "The journal of a node: the start cursor, the lines, and the end cursor.",
    .params = journal_params,
    .returns = API_STRINGS,
    .access = "perm(/nodes/{node}, Sys.Syslog)",
    .on_node = "node",
    .as_root = true,
    .run = journal_run,
};
