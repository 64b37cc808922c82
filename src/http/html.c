#include "http/html.h"
#include <string.h>
#include "api/index.h"

#define ROOT "/api2/html"

static void
put_escaped(GString *out, const char *text)
{
    g_autofree char *escaped = g_markup_escape_text(text, -1);

    g_string_append(out, escaped);
}

static GString *
begin(const char *title)
{
    GString *out = g_string_new("<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
                                "<title>");

    put_escaped(out, title);
    g_string_append(out, "</title></head><body>\n<h1>");
    put_escaped(out, title);
    g_string_append(out, "</h1>\n");
    return out;
}

static char *
end(GString *out)
{
    g_string_append(out, "</body></html>\n");
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ links */

static void
put_link(GString *out, const char *path, const char *name)
{
    g_autofree char *part = g_uri_escape_string(name, ":", FALSE);

    g_string_append(out, "<li><a href=\"" ROOT);
    put_escaped(out, strcmp(path, "/") == 0 ? "" : path);
    g_string_append_printf(out, "/%s\">", part);
    put_escaped(out, name);
    g_string_append(out, "</a></li>\n");
}

/* The rows that have a page of their own: under "/nodes" those that say which {node} they are. */
static void
put_row_links(GString *out, const char *path, const char *variable, JsonNode *data)
{
    JsonArray *rows = q_json_rows(data);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);
        JsonNode *value = JSON_NODE_HOLDS_OBJECT(row)
                              ? json_object_get_member(json_node_get_object(row), variable)
                              : NULL;
        if (value == NULL || !JSON_NODE_HOLDS_VALUE(value)) {
            continue;
        }
        g_autofree char *name = json_node_get_value_type(value) == G_TYPE_STRING
                                    ? json_node_dup_string(value)
                                    : q_json_text(value, Q_JSON_COMPACT);
        put_link(out, path, name);
    }
}

static void
put_links(GString *out, const char *path, const ApiMethod *method, JsonNode *data)
{
    g_autoptr(JsonNode) below = api_children(method->path, "name");
    g_autofree char *variable = api_child_variable(method->path);

    g_string_append(out, "<ul>\n");
    if (strcmp(path, "/") != 0) {
        g_autofree char *above = g_path_get_dirname(path);
        g_string_append(out, "<li><a href=\"" ROOT);
        put_escaped(out, above);
        g_string_append(out, "\">..</a></li>\n");
    }
    put_row_links(out, path, "name", below);
    if (variable != NULL) {
        put_row_links(out, path, variable, data);
    }
    g_string_append(out, "</ul>\n");
}

/* ------------------------------------------------------------------ pages */

HttpAnswer
http_html_answer(const char *path, const ApiMethod *method, JsonNode *data)
{
    GString *out = begin(path);
    g_autofree char *text = q_json_text(data, Q_JSON_PRETTY);

    if (method != NULL && method->path != NULL) {
        put_links(out, path, method, data);
    }
    g_string_append(out, "<pre>");
    put_escaped(out, text);
    g_string_append(out, "</pre>\n");
    return (HttpAnswer){ .status = 200, .phrase = g_strdup("OK"), .body = end(out) };
}

static const char *const login_form =
    "<form method=\"post\" action=\"" ROOT "/access/ticket\">\n"
    "<p><label>User name, with its realm: <input name=\"username\" placeholder=\"root@pam\" "
    "autocomplete=\"username\" required></label></p>\n"
    "<p><label>Password: <input type=\"password\" name=\"password\" "
    "autocomplete=\"current-password\" required></label></p>\n"
    "<p><button>Log in</button></p></form>\n"
    "<p>Who has a second factor logs in <a href=\"/\">there</a> and comes back.</p>\n";

HttpAnswer
http_html_refusal(int status, const char *phrase, const char *message)
{
    GString *out = begin(status == 401 ? "Login Required" : phrase);

    g_string_append(out, "<pre>");
    put_escaped(out, message);
    g_string_append(out, "</pre>\n");
    if (status == 401) {
        g_string_append(out, login_form);
    }
    return (HttpAnswer){ .status = status,
                         .phrase = g_strdup(status == 401 ? "Login Required" : phrase),
                         .body = end(out) };
}
