#include "cli/file_restore.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "backup/files/channel.h"

bool
cli_encode_path(JsonObject *raw, GError **error)
{
    const char *path = q_json_string(raw, "path", nullptr);
    g_autofree char *encoded = path != nullptr ? g_uri_escape_string(path, "/", FALSE) : nullptr;

    q_json_set_optional(raw, "path", encoded);
    return true;
}

/* Returns: (transfer full): the name; as $'...' for a shell if it cannot be printed */
static char *
name_of(JsonObject *row)
{
    size_t length;
    g_autofree guchar *bytes = g_base64_decode(q_json_string(row, "filepath", ""), &length);
    g_autofree char *path = g_strndup(length > 0 ? (const char *)bytes : "", length);
    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *printable = channel_printable(name);

    if (strcmp(name, printable) == 0) {
        return g_steal_pointer(&name);
    }
    g_autofree char *escaped = g_strescape(name, "\"");
    g_autoptr(GString) quoted = g_string_new(escaped);
    g_string_replace(quoted, "'", "\\'", 0);
    return g_strdup_printf("$'%s'", quoted->str);
}

int
cli_show_files(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    if (call->header) {
        printf("%-11s %14s %-19s %s\n", "Type", "Size", "Modified", "Name");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        int64_t size_bytes = q_json_int(row, "size", -1);
        g_autoptr(GDateTime) time =
            json_object_has_member(row, "mtime")
                ? g_date_time_new_from_unix_local(q_json_int(row, "mtime", 0))
                : nullptr;
        g_autofree char *modified =
            time != nullptr ? g_date_time_format(time, "%F %T") : g_strdup("-");
        g_autofree char *size =
            size_bytes >= 0 ? g_strdup_printf("%" PRId64, size_bytes) : g_strdup("-");
        g_autofree char *type =
            channel_printable(q_json_string(row, "filesystem", q_json_string(row, "type", "")));
        g_autofree char *target = channel_printable(q_json_string(row, "target", ""));
        g_autofree char *name = name_of(row);

        printf("%-11s %14s %-19s %s%s%s\n", type, size, modified, name,
               *target != '\0' ? " -> " : "", target);
    }
    return 0;
}
