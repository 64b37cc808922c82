#include "cli/revisions.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const char *
cell(JsonObject *row, const char *name)
{
    const char *text = q_json_string(row, name, "");

    return *text != '\0' ? text : "-";
}

static int
width_of(JsonArray *rows, const char *name)
{
    size_t width = strlen(name);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        width = MAX(width, strlen(cell(json_array_get_object_element(rows, i), name)));
    }
    return (int)width;
}

static void
print_each(JsonArray *texts, const char *prefix, const char *suffix)
{
    for (guint i = 0; i < json_array_get_length(texts); i++) {
        printf("%s%s%s", prefix, q_json_string_at(texts, i), suffix);
    }
}

int
cli_show_history(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);
    int user = width_of(rows, "user"), node = width_of(rows, "node"),
        command = width_of(rows, "command");

    if (call->header) {
        printf("%-9s %-19s  %-*s  %-*s  %-*s  FILES\n", "REVISION", "TIME", user, "USER", node,
               "NODE", command, "COMMAND");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(q_json_int(row, "time", 0));
        g_autofree char *when = time != NULL ? g_date_time_format(time, "%F %T") : g_strdup("-");

        printf("%-9" PRId64 " %-19s  %-*s  %-*s  %-*s ", q_json_int(row, "revision", 0), when, user,
               cell(row, "user"), node, cell(row, "node"), command, cell(row, "command"));
        print_each(q_json_array(row, "files"), " ", "");
        putchar('\n');
    }
    return 0;
}

int
cli_show_diff(const CliCall *call, JsonNode *answer)
{
    fputs(q_json_string(json_node_get_object(answer), "diff", ""), stdout);
    return 0;
}

int
cli_show_revert(const CliCall *call, JsonNode *answer)
{
    JsonObject *result = json_node_get_object(answer);
    bool is_dry = q_json_bool(result, "dry-run", false);

    if (is_dry) {
        cli_show_diff(call, answer);
    }
    print_each(q_json_array(result, "files"), is_dry ? "would revert " : "reverted ", "\n");
    print_each(q_json_array(result, "skipped"), "skipped ", "\n");
    print_each(q_json_array(result, "warnings"), "WARN: ", "\n");
    if (json_array_get_length(q_json_array(result, "files")) == 0) {
        puts("nothing to revert");
    }
    return 0;
}

int
cli_show_erasure(const CliCall *call, JsonNode *answer)
{
    JsonObject *result = json_node_get_object(answer);

    printf("erased the earlier versions of %s on", q_json_string(result, "file", ""));
    print_each(q_json_array(result, "erased"), " ", "");
    putchar('\n');
    print_each(q_json_array(result, "pending"), "WARN: node '",
               "' still has them, and erases them when it is online and can write its history\n");
    return 0;
}

bool
cli_prepare_revert(JsonObject *raw, GError **error)
{
    const char *word = q_json_string(raw, "revision", NULL);

    if (word != NULL && !q_matches("[0-9]+", word) && json_object_has_member(raw, "since")
        && !json_object_has_member(raw, "path")) {
        json_object_set_string_member(raw, "path", word);
        json_object_remove_member(raw, "revision");
    }
    return true;
}
