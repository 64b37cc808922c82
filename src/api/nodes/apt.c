#include "api/nodes/methods.h"
#include <fcntl.h>
#include <sys/stat.h>
#include "api/index.h"
#include "sys/process.h"

#define LISTS_DIR "/var/lib/apt/lists"

enum { APT_MS = 25000, DOWNLOAD_MS = 15 * 60 * 1000 };

typedef struct {
    char *node;
    bool quiet;
} AptArgs;

static const ApiParam node_params[] = {
    API_PARAM(AptArgs, node, API_NODE, .doc = "Node to query."),
    { 0 },
};

static const ApiColumn index_columns[] = { { "id", API_STRING, .doc = "Subdirectory." }, { 0 } };

static const ApiMethod apt_index = {
    API_INDEX("/nodes/{node}/apt", index_columns),
    .doc = "Index of a node's package methods.",
    .params = node_params,
    .access = "all",
};

static const char *const apt_env[] = { "LC_ALL=C.UTF-8", "LANGUAGE=", NULL };

/* (transfer full): the output of @argv, in English */
static char *
run_apt(const char *const *argv, GError **error)
{
    g_autofree char *out = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = APT_MS, .env = apt_env }, &out, error)) {
        q_prefix_error(error, "cannot list package updates: ");
        return NULL;
    }
    return g_utf8_make_valid(out, -1);
}

/* (transfer full): the first group of @pattern in @text; "" without a match */
static char *
find_group(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    return g_regex_match(regex, text, 0, &match) ? g_match_info_fetch(match, 1) : g_strdup("");
}

/* A simulation names a repository by its label; `apt-cache policy` has the origin for it. */
static char *
origin_of(const char *policy, const char *label)
{
    g_autofree char *escaped = g_regex_escape_string(label, -1);
    g_autofree char *pattern =
        g_strdup_printf("^ +release (?:.*,)?o=([^,]*),.*\\bl=%s(?:,|$)", escaped);
    g_autofree char *origin = find_group(pattern, policy);

    return g_strdup(*origin != '\0' ? origin : label);
}

/* Parses "Inst NAME[:ARCH] [OLD] (NEW LABEL:12/stable, … [ARCH])".
 * @wanted: gets "NAME:ARCH=NEW" for each row */
static JsonArray *
parse_simulation(const char *text, const char *policy, GStrvBuilder *wanted)
{
    g_autoptr(GRegex) regex = g_regex_new(
        "^Inst ([^\\s:]+)\\S* (?:\\[(\\S+)\\] )?\\((\\S+) ([^:,\\[]*).*?\\[(\\S+)\\]\\)",
        G_REGEX_MULTILINE, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    JsonArray *rows = json_array_new();

    for (g_regex_match(regex, text, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_auto(GStrv) parts = g_match_info_fetch_all(match);
        g_autofree char *origin = origin_of(policy, g_strstrip(parts[4]));
        g_autofree char *version = g_strdup_printf("%s:%s=%s", parts[1], parts[5], parts[3]);
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "Package", parts[1]);
        if (*parts[2] != '\0') {
            json_object_set_string_member(row, "OldVersion", parts[2]);
        }
        json_object_set_string_member(row, "Version", parts[3]);
        json_object_set_string_member(row, "Origin", origin);
        json_object_set_string_member(row, "Arch", parts[5]);
        json_array_add_object_element(rows, row);
        g_strv_builder_add(wanted, version);
    }
    return rows;
}

/* @records: paragraphs of `apt-cache show` */
static void
add_details(JsonObject *row, char **records)
{
    static const char *const fields[][2] = {
        { "Section", "^Section: (.*)" },
        { "Priority", "^Priority: (.*)" },
        { "Title", "^Description(?:-en)?: (.*)" },
        { "Description", "^Description(?:-en)?: .*\\n((?: .*\\n?)*)" },
    };
    g_autofree char *head = g_strdup_printf("Package: %s\n", q_json_string(row, "Package", ""));

    while (*records != NULL && !g_str_has_prefix(*records, head)) {
        records++;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++) {
        g_autofree char *found = find_group(fields[i][1], *records != NULL ? *records : "");
        g_autoptr(GString) value = g_string_new(g_strstrip(found));

        g_string_replace(value, "\n .\n", "\n\n", 0);
        g_string_replace(value, "\n ", "\n", 0);
        json_object_set_string_member(row, fields[i][0], value->str);
    }
    if (*q_json_string(row, "Description", "") == '\0') { /* the lists have no long descriptions */
        json_object_set_member(row, "Description", json_object_dup_member(row, "Title"));
    }
}

static JsonNode *
updates_run(ApiCall *call, const void *data, GError **error)
{
    const char *const simulate[] = { "apt-get", "--simulate", "dist-upgrade", NULL };
    const char *const list_origins[] = { "apt-cache", "policy", NULL };
    g_autofree char *simulation = run_apt(simulate, error);
    g_autofree char *policy = simulation != NULL ? run_apt(list_origins, error) : NULL;
    g_autoptr(GStrvBuilder) show = g_strv_builder_new();

    if (policy == NULL) {
        return NULL;
    }
    g_strv_builder_add_many(show, "apt-cache", "show", NULL);
    g_autoptr(JsonArray) rows = parse_simulation(simulation, policy, show);
    g_auto(GStrv) argv = g_strv_builder_end(show);
    g_autofree char *details =
        json_array_get_length(rows) > 0 ? run_apt((const char *const *)argv, error) : g_strdup("");
    if (details == NULL) {
        return NULL;
    }
    g_auto(GStrv) records = g_strsplit(details, "\n\n", -1);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        add_details(json_array_get_object_element(rows, i), records);
    }
    return q_json_node_array(g_steal_pointer(&rows));
}

static const ApiColumn updates_columns[] = {
    { "Package", API_STRING, .doc = "Name." },
    { "OldVersion", API_STRING, .optional = true, .doc = "Installed version." },
    { "Version", API_STRING, .doc = "Version that an upgrade would install." },
    { "Title", API_STRING, .doc = "Short description." },
    { "Description", API_STRING, .doc = "Long description." },
    { "Section", API_STRING, .doc = "Section." },
    { "Priority", API_STRING, .doc = "Priority." },
    { "Arch", API_STRING, .doc = "Architecture." },
    { "Origin", API_STRING, .doc = "Origin of the repository." },
    { 0 },
};

static const ApiMethod apt_updates = {
    .verb = API_GET,
    .path = "/nodes/{node}/apt/update",
    .doc = "Pending upgrades and the new packages they need, from the package lists on disk.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = updates_columns,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .run = updates_run,
};

static bool
has_package_list(void)
{
    g_autoptr(GDir) directory = g_dir_open(LISTS_DIR, 0, NULL);

    for (const char *name; directory != NULL && (name = g_dir_read_name(directory)) != NULL;) {
        if (g_pattern_match_simple("*_Packages*", name)) {
            return true;
        }
    }
    return false;
}

/* A list has the time of its server, so only the directory shows when one was downloaded. */
static JsonNode *
lists_run(ApiCall *call, const void *data, GError **error)
{
    struct stat status;

    return q_json_node_object(has_package_list() && stat(LISTS_DIR, &status) == 0
                                  ? q_json_with_int("downloaded", status.st_mtime)
                                  : json_object_new());
}

static const ApiColumn lists_columns[] = {
    { "downloaded", API_INTEGER, .optional = true,
      .doc = "Unix time of the last download; absent if the node has no package list." },
    { 0 },
};

static const ApiMethod apt_lists = {
    .verb = API_GET,
    .path = "/nodes/{node}/apt/lists",
    .doc = "The age of the package lists on disk.",
    .params = node_params,
    .returns = API_OBJECT,
    .columns = lists_columns,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .run = lists_run,
};

static const ApiParam download_params[] = {
    API_PARAM(AptArgs, node, API_NODE, .doc = "Node whose lists are downloaded."),
    API_PARAM(AptArgs, quiet, API_BOOLEAN, .optional = true, .doc = "Log only errors."),
    { 0 },
};

static void
log_lines(ApiCall *call, const char *output)
{
    g_autofree char *text = g_utf8_make_valid(output != NULL ? output : "", -1);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (guint i = 0; lines[i] != NULL; i++) {
        if (*lines[i] != '\0') {
            api_log(call, "%s", lines[i]);
        }
    }
}

/* By default, apt reports success although it has reached no server. */
static JsonNode *
download_run(ApiCall *call, const void *data, GError **error)
{
    const AptArgs *args = data;
    const char *const argv[] = { "apt-get", args->quiet ? "-qq" : "-q", "--error-on=any", "update",
                                 NULL };
    g_autofree char *out = NULL, *err = NULL;
    int status =
        q_run(argv, &(QRunOptions){ .timeout_ms = DOWNLOAD_MS, .env = apt_env }, &out, &err, error);

    log_lines(call, out);
    log_lines(call, err);
    if (status == 0) { /* apt leaves the directory alone if no list has changed */
        utimensat(AT_FDCWD, LISTS_DIR, NULL, 0);
    } else if (status > 0) {
        q_set_error(error, Q_ERROR_IO,
                    "cannot download all package lists: see the log of this task");
    }
    return status == 0 ? q_json_node_null() : NULL;
}

static const ApiMethod apt_download = {
    .verb = API_POST,
    .path = "/nodes/{node}/apt/update",
    .doc = "Download the package lists. Installs nothing.",
    .params = download_params,
    .returns = API_UPID,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .task = "aptupdate",
    .run = download_run,
};

const ApiMethod *const api_nodes_apt_methods[] = { &apt_index, &apt_updates, &apt_lists,
                                                   &apt_download, NULL };
