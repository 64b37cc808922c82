#include "notify/core/template.h"
#include <inttypes.h>
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"

#define NAME_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-."

enum { DEPTH_MAX = 16, OUTPUT_MAX_BYTES = 1024 * 1024 };

typedef struct {
    bool condition;
    bool in_else;
} Block;

typedef struct {
    const NotifyEvent *event;
    GHashTable *secrets;
    NotifyInsert insert;
    GString *out;
    Block blocks[DEPTH_MAX];
    int depth;
} Render;

static bool
is_visible(const Render *render)
{
    for (int i = 0; i < render->depth; i++) {
        if (render->blocks[i].condition == render->blocks[i].in_else) {
            return false;
        }
    }
    return true;
}

/* Returns: (transfer full) (nullable): "fields.job-id", also for "fields.[job-id]" */
static char *
value_name(const char *word)
{
    const char *bracket = strstr(word, ".[");
    g_autofree char *name = bracket != NULL && g_str_has_suffix(word, "]")
                                ? g_strdup_printf("%.*s.%.*s", (int)(bracket - word), word,
                                                  (int)strlen(bracket + 2) - 1, bracket + 2)
                                : g_strdup(word);
    bool valid = g_ascii_isalpha(name[0]) && name[strspn(name, NAME_CHARACTERS)] == '\0'
                 && !q_is_word_of("else url-encode escape json", name);

    return valid ? g_steal_pointer(&name) : NULL;
}

static char *
value_text(const Render *render, const char *name)
{
    const NotifyEvent *event = render->event;
    const char *value = NULL;

    if (strcmp(name, "timestamp") == 0) {
        return g_strdup_printf("%" PRId64, event->time_ms / 1000);
    }
    if (strcmp(name, "id") == 0) {
        value = event->id;
    } else if (strcmp(name, "title") == 0) {
        value = event->title;
    } else if (strcmp(name, "message") == 0) {
        value = event->message;
    } else if (strcmp(name, "severity") == 0) {
        value = notify_severity_name(event->severity);
    } else if (g_str_has_prefix(name, "fields.")) {
        value = notify_event_field(event, name + strlen("fields."));
    } else if (g_str_has_prefix(name, "secrets.") && render->secrets != NULL) {
        value = g_hash_table_lookup(render->secrets, name + strlen("secrets."));
    }
    return g_strdup(value != NULL ? value : "");
}

/* With the short escapes, which receivers that are not strict JSON parsers also know. */
static void
append_escaped(GString *out, const char *value)
{
    static const char special[] = "\"\\\n\r\t", letters[] = "\"\\nrt";

    for (; *value != '\0'; value++) {
        const char *found = strchr(special, *value);

        if (found != NULL) {
            g_string_append_printf(out, "\\%c", letters[found - special]);
        } else if (g_ascii_iscntrl(*value)) {
            g_string_append_printf(out, "\\u%04x", (unsigned)*value);
        } else {
            g_string_append_c(out, *value);
        }
    }
}

static void
append_json(Render *render, const char *name, const char *value)
{
    if (strcmp(name, "fields") == 0) {
        g_autofree char *text = q_json_object_text(render->event->fields, Q_JSON_COMPACT);
        g_string_append(render->out, text);
    } else if (strcmp(name, "timestamp") == 0) {
        g_string_append(render->out, value);
    } else {
        g_string_append_c(render->out, '"');
        append_escaped(render->out, value);
        g_string_append_c(render->out, '"');
    }
}

static const char *
default_function(const Render *render, const char *name)
{
    if (render->insert == NOTIFY_INSERT_JSON) {
        return "escape";
    }
    return render->insert == NOTIFY_INSERT_URL && !g_str_has_prefix(name, "secrets.") ? "url-encode"
                                                                                      : "";
}

static void
insert_value(Render *render, const char *function, const char *name)
{
    g_autofree char *value = value_text(render, name);

    if (!is_visible(render)) {
        return;
    }
    if (strcmp(function, "json") == 0) {
        append_json(render, name, value);
    } else if (strcmp(function, "escape") == 0) {
        append_escaped(render->out, value);
    } else if (strcmp(function, "url-encode") == 0) {
        g_string_append_uri_escaped(render->out, value, NULL, FALSE);
    } else {
        g_string_append(render->out, value);
    }
}

static bool
open_block(Render *render, const char *name)
{
    g_autofree char *value = value_text(render, name);
    bool has_fields =
        strcmp(name, "fields") == 0 && json_object_get_size(render->event->fields) > 0;

    if (render->depth == DEPTH_MAX) {
        return false;
    }
    render->blocks[render->depth++] = (Block){ .condition = *value != '\0' || has_fields };
    return true;
}

/* @tag: what is between the braces, without outer white space. Returns: false if not supported */
static bool
render_tag(Render *render, const char *tag)
{
    size_t length = strcspn(tag, " \t\r\n");
    g_autofree char *first = g_strndup(tag, length);
    const char *argument = tag + length + strspn(tag + length, " \t\r\n");
    g_autofree char *name = value_name(*argument != '\0' ? argument : first);
    Block *block = render->depth > 0 ? &render->blocks[render->depth - 1] : NULL;

    if (strcmp(tag, "else") == 0 && block != NULL && !block->in_else) {
        block->in_else = true;
    } else if (strcmp(tag, "/if") == 0 && block != NULL) {
        render->depth--;
    } else if (name != NULL && *argument == '\0') {
        insert_value(render, default_function(render, name), name);
    } else if (name != NULL && q_is_word_of("url-encode escape json", first)) {
        insert_value(render, first, name);
    } else {
        return name != NULL && strcmp(first, "#if") == 0 && open_block(render, name);
    }
    return true;
}

static bool
refuse(GError **error, const char *start, size_t length)
{
    g_autofree char *tag = g_strndup(start, length);
    g_autofree char *excerpt = q_text_excerpt(tag);

    return q_set_error(error, Q_ERROR_INVALID,
                       "unsupported template syntax '%s': use {{ VALUE }}, the functions "
                       "url-encode, escape and json, or {{#if VALUE}}, {{else}}, {{/if}}",
                       excerpt);
}

static bool
render_text(Render *render, const char *text, GError **error)
{
    for (const char *at = text; *at != '\0';) {
        const char *open = strstr(at, "{{");

        if (is_visible(render)) {
            g_string_append_len(render->out, at, open != NULL ? open - at : -1);
        }
        if (open == NULL) {
            break;
        }
        size_t braces = open[2] == '{' ? 3 : 2;
        const char *close = strstr(open + braces, braces == 3 ? "}}}" : "}}");
        if (close == NULL) {
            return refuse(error, open, strlen(open));
        }
        at = close + braces;
        if (open > text && open[-1] == '\\') {
            return refuse(error, open - 1, (size_t)(at - open) + 1);
        }
        g_autofree char *tag = g_strndup(open + braces, (size_t)(close - open) - braces);
        if (!render_tag(render, g_strstrip(tag))) {
            return refuse(error, open, (size_t)(at - open));
        }
        if (render->out->len > OUTPUT_MAX_BYTES) {
            return q_set_error(error, Q_ERROR_INVALID, "the rendered template exceeds 1 MiB");
        }
    }
    return render->depth == 0 || q_set_error(error, Q_ERROR_INVALID, "{{#if}} has no {{/if}}");
}

char *
notify_template_render(const char *text, const NotifyEvent *event, GHashTable *secrets,
                       NotifyInsert insert, GError **error)
{
    g_autoptr(GString) out = g_string_new(NULL);
    Render render = { .event = event, .secrets = secrets, .insert = insert, .out = out };

    return render_text(&render, text, error) ? g_string_free(g_steal_pointer(&out), FALSE) : NULL;
}

bool
notify_template_check(const char *text, GError **error)
{
    g_autoptr(NotifyEvent) event = notify_event_new(NULL, NULL, NOTIFY_INFO, "", "");
    g_autofree char *rendered =
        notify_template_render(text, event, NULL, NOTIFY_INSERT_PLAIN, error);

    return rendered != NULL;
}
