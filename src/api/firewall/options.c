/* The options of each firewall file, and the repair of a broken file. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "api/index.h"
#include "base/sorted.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"

enum { ERRORS_SHOWN_MAX = 100 };

static void
add_option(JsonObject *answer, const QKey *option, const char *value)
{
    g_autofree char *upper = g_ascii_strup(value, -1), *lower = g_ascii_strdown(value, -1);

    if (option->kind == Q_KEY_BOOL || option->kind == Q_KEY_INT) {
        json_object_set_int_member(answer, option->name, g_ascii_strtoll(value, NULL, 10));
    } else {
        bool is_policy = g_str_has_prefix(option->name, "policy_");
        json_object_set_string_member(answer, option->name, is_policy ? upper : lower);
    }
}

/* All errors of the file, since some lines belong to no list. */
static JsonObject *
errors_by_line(const FirewallFile *file)
{
    JsonObject *errors = json_object_new();

    for (guint i = 0; i < MIN(file->errors->len, ERRORS_SHOWN_MAX); i++) {
        const FwLineError *error = &g_array_index(file->errors, FwLineError, i);
        g_autofree char *place = g_strdup_printf("%s:%d", file->path, error->line);

        json_object_set_string_member(errors, place, error->reason);
    }
    return errors;
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    if (file == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, file->file->options);
    g_autofree const FwItem **items = q_sorted_values(file->file->option_names);
    JsonObject *answer = json_object_new();

    for (const FwItem **item = items; *item != NULL; item++) {
        const QKey *option = fw_option_find(file->file->kind, (*item)->name);
        if (option->doc != NULL) {
            add_option(answer, option, (*item)->value);
        }
    }
    json_object_set_string_member(answer, "digest", digest);
    if (file->errors->len > 0) {
        json_object_set_object_member(answer, "errors", errors_by_line(file));
    }
    return q_json_node_object(answer);
}

/* ------------------------------------------------------------------ changing */

/* Replaces the first line of the option @name by @text and removes the others; @text NULL removes
 * all. Returns: whether there was one */
static bool
replace_option(const FirewallFile *file, const char *name, const char *text, bool only_broken)
{
    const FwSection *options = file->file->options;
    bool found = false;

    for (guint i = 0; i < options->items->len; i++) {
        const FwItem *item = fw_section_item(options, i);

        if (g_ascii_strcasecmp(item->name, name) == 0 && (!only_broken || item->error != NULL)) {
            g_autofree char *line =
                text != NULL && !found ? fw_line_with_comment(text, item->comment) : NULL;
            fw_edit_replace(file->edit, item->line, line);
            found = true;
        }
    }
    return found;
}

static bool
set_option(const FirewallFile *file, const char *name, const char *value, GError **error)
{
    const QKey *option = fw_option_find(file->file->kind, name);
    g_autoptr(GError) cause = NULL;

    if (!firewall_check_comment(name, value, NULL)) {
        return api_blame(error, name, "the value must not contain a line break");
    }
    if (!fw_option_check(option, value, &cause)) {
        return api_blame(error, name, "%s", cause->message);
    }
    bool is_trial = strcmp(name, "enable") == 0 && g_ascii_strtoll(value, NULL, 10) > 1;
    g_autofree char *text = is_trial
                                ? g_strdup_printf("enable: %" G_GINT64_FORMAT, file->inputs->now_s)
                                : g_strconcat(name, ": ", value, NULL);

    if (!replace_option(file, name, *value != '\0' ? text : NULL, false) && *value != '\0') {
        fw_edit_append(file->edit, file->file->options, text);
    }
    return true;
}

static bool
delete_option(const FirewallFile *file, const char *name, GError **error)
{
    const QKey *option = fw_option_find(file->file->kind, name);
    bool in_api = option != NULL && option->doc != NULL;

    if (in_api && g_hash_table_contains(file->args->options, option->name)) {
        return api_blame(error, "delete", "cannot both set and delete '%s'", name);
    }
    return replace_option(file, name, NULL, !in_api) || in_api
           || api_blame(error, "delete", "no such option '%s'", name);
}

static void
comment_out(FwEdit *edit, const FwFile *file, int line)
{
    g_autofree char *text = g_strchomp(g_strconcat("# ", fw_file_line(file, line), NULL));

    fw_edit_replace(edit, line, text);
}

/* A broken line defines no name, so commenting it out breaks no other line. */
static JsonNode *
repair(FirewallFile *file, GError **error)
{
    const FwSource *source = fw_inputs_source(file->inputs, file->path);

    if (g_hash_table_size(file->args->options) > 0 || file->args->delete != NULL) {
        api_blame(error, "repair", "cannot be combined with a change of options");
        return NULL;
    }
    if (file->errors->len == 0) {
        return q_json_node_null();
    }
    if (strcmp(file->args->repair, "restore") == 0) {
        g_autofree char *good = g_strdup(source->good);
        if (good == NULL) {
            api_blame(error, "repair", "%s has no good version: use repair=comment", file->path);
            return NULL;
        }
        return firewall_commit_text(file, good, error);
    }
    for (guint i = 0; i < file->errors->len; i++) {
        const FwLineError *broken = &g_array_index(file->errors, FwLineError, i);
        if (broken->whole_file) {
            api_blame(error, "repair", "no line is at fault, so use repair=restore: %s",
                      broken->reason);
            return NULL;
        }
        comment_out(file->edit, file->file, broken->line);
    }
    for (guint i = 0; i < file->file->ignored->len; i++) {
        comment_out(file->edit, file->file, g_array_index(file->file->ignored, int, i));
    }
    return firewall_commit(file, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    g_autofree char *digest =
        file != NULL ? firewall_digest(file->file, file->file->options) : NULL;

    if (digest == NULL || !firewall_check_digest(file, digest, error)) {
        return NULL;
    }
    if (args->repair != NULL) {
        return repair(file, error);
    }
    for (char **name = args->delete; name != NULL && *name != NULL; name++) {
        if (!delete_option(file, *name, error)) {
            return NULL;
        }
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(args->options);
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        if (!set_option(file, name, g_hash_table_lookup(args->options, name), error)) {
            return NULL;
        }
    }
    return firewall_commit(file, error);
}

/* ------------------------------------------------------------------ the methods */

/* clang-format off */
static const ApiColumn option_columns[] = {
    { "errors", API_OBJECT, true, "Of a broken file: the reason for each FILE:LINE." },
    { "digest", API_STRING, true, "Digest of the options." },
    { 0 },
};
static const ApiColumn index_columns[] = { { "name", API_STRING, false, "Name of a subdirectory." }, { 0 } };

#define OPTION_METHODS(PLACE, table)                                                               \
    &(const ApiMethod){                                                                            \
        .verb = API_GET, .path = PLACE##_PATH, .doc = "List the parts of the firewall.",           \
        .params = (const ApiParam[]){ PLACE##_PARAMS END_OF_PARAMS },                              \
        .returns = API_ROWS, .columns = index_columns, .access = "all", .run = api_index_run },    \
    READ_METHOD(PLACE, "/options", "Read the options that are set.", API_OBJECT, option_columns, read_run, ), \
    WRITE_METHOD(PLACE, API_PUT, "/options", "Change options, or repair a broken file.", update_run, \
        API_PARAM(FirewallArgs, options, API_SPLICE, .optional = true,                             \
                  .splice = &(const ApiSplice){ .keys = (table) }, .doc = "Options."), \
        API_PARAM(FirewallArgs, delete, API_LIST, .optional = true, .doc = "Options to reset to their defaults."), \
        API_PARAM(FirewallArgs, repair, API_ENUM, .optional = true, API_VALUES("comment", "restore"), \
                  .doc = "Turn all broken lines into comments, or restore the last good version."), \
        DIGEST_PARAM)

const ApiMethod *const api_firewall_option_methods[] = {
    OPTION_METHODS(CLUSTER, fw_cluster_options),
    OPTION_METHODS(HOST, fw_host_options),
    OPTION_METHODS(GUEST, fw_guest_options),
    OPTION_METHODS(VNET, fw_vnet_options),
    NULL,
};
/* clang-format on */
