#include "notify/core/template.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"
#include "notify/core/template_value.h"

#define SPACE " \t\r\n"

enum { DEPTH_MAX = 16 };

typedef struct {
    bool is_unless;
    bool visible; /* the present branch */
    bool taken;   /* this branch or an earlier one */
    bool in_else;
} Block;

typedef struct {
    TemplateScope scope;
    NotifyInsert insert;
    GString *out;
    Block blocks[DEPTH_MAX];
    int depth;
} Render;

static bool
is_visible(const Render *render)
{
    for (int i = 0; i < render->depth; i++) {
        if (!render->blocks[i].visible) {
            return false;
        }
    }
    return true;
}

/* Begins a branch of @block. @keyword: "if" or "unless", whose condition is at *@at */
static bool
begin_branch(Render *render, Block *block, const char *keyword, const char **at)
{
    g_autoptr(JsonNode) condition =
        q_is_word_of("if unless", keyword) ? template_argument(&render->scope, at) : NULL;

    if (condition == NULL) {
        return false;
    }
    block->visible = !block->taken && template_is_true(condition) == (strcmp(keyword, "if") == 0);
    block->taken = block->taken || block->visible;
    return true;
}

/* At "#if", "#unless", "/if" or "/unless". */
static bool
open_or_close(Render *render, const char **at)
{
    bool opens = *(*at)++ == '#';
    g_autofree char *keyword = template_word(at);

    if (!opens) {
        return render->depth > 0
               && strcmp(keyword, render->blocks[--render->depth].is_unless ? "unless" : "if") == 0;
    }
    if (render->depth == DEPTH_MAX) {
        return false;
    }
    Block *block = &render->blocks[render->depth++];
    *block = (Block){ .is_unless = strcmp(keyword, "unless") == 0 };
    return begin_branch(render, block, keyword, at);
}

/* After "else", which "if" or "unless" may follow. */
static bool
next_branch(Render *render, const char **at)
{
    Block *block = render->depth > 0 ? &render->blocks[render->depth - 1] : NULL;
    g_autofree char *keyword = template_word(at);

    if (block == NULL || block->in_else) {
        return false;
    }
    if (*keyword != '\0') {
        return begin_branch(render, block, keyword, at);
    }
    block->in_else = true;
    block->visible = !block->taken;
    return true;
}

/* @name: (nullable): of a value without a helper, which is encoded for its place */
static void
insert_value(Render *render, JsonNode *value, const char *name)
{
    g_autofree char *text = template_text(value);

    if (name != NULL && render->insert == NOTIFY_INSERT_JSON) {
        g_autofree char *escaped = template_escape(text);
        g_string_append(render->out, escaped);
    } else if (name != NULL && render->insert == NOTIFY_INSERT_URL
               && !g_str_has_prefix(name, "secrets.")) {
        g_string_append_uri_escaped(render->out, text, NULL, FALSE);
    } else {
        g_string_append(render->out, text);
    }
}

/* Reads from the first word of a tag up to its closing braces. Returns: false if not supported */
static bool
render_tag(Render *render, const char **at)
{
    if (**at == '#' || **at == '/') {
        return open_or_close(render, at);
    }
    const char *start = *at;
    g_autofree char *first = template_word(at);
    if (strcmp(first, "else") == 0) {
        return next_branch(render, at);
    }
    bool is_call = **at != '}';
    g_autoptr(JsonNode) value = is_call ? template_call(&render->scope, first, at)
                                        : template_argument(&render->scope, &start);
    if (value != NULL && is_visible(render)) {
        insert_value(render, value, is_call ? NULL : first);
    }
    return value != NULL;
}

/* @open: at "{{". Returns: (nullable): the text after the tag */
static const char *
render_braces(Render *render, const char *open)
{
    if (open[2] == '!') {
        const char *mark = g_str_has_prefix(open, "{{!--") ? "--}}" : "}}";
        const char *end = strstr(open, mark);
        return end != NULL ? end + strlen(mark) : NULL;
    }
    const char *close = open[2] == '{' ? "}}}" : "}}";
    const char *at = open + strlen(close);
    at += strspn(at, SPACE);
    return render_tag(render, &at) && g_str_has_prefix(at, close) ? at + strlen(close) : NULL;
}

static bool
refuse(GError **error, const char *start)
{
    const char *end = strstr(start, "}}");
    g_autofree char *tag =
        g_strndup(start, end != NULL ? (size_t)(end + 2 - start) : strlen(start));
    g_autofree char *excerpt = q_text_excerpt(tag);

    return q_set_error(error, Q_ERROR_INVALID,
                       "unsupported template syntax '%s': use {{ VALUE }}, {{#if VALUE}}, "
                       "{{#unless VALUE}}, {{else}}, or one of the helpers " TEMPLATE_HELPERS,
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
        if (open > text && open[-1] == '\\') {
            return refuse(error, open - 1);
        }
        at = render_braces(render, open);
        if (at == NULL) {
            return refuse(error, open);
        }
        if (render->out->len > TEMPLATE_OUTPUT_MAX_BYTES) {
            return q_set_error(error, Q_ERROR_INVALID, "the rendered template exceeds 1 MiB");
        }
    }
    if (render->depth > 0) {
        const char *keyword = render->blocks[render->depth - 1].is_unless ? "unless" : "if";
        return q_set_error(error, Q_ERROR_INVALID, "{{#%s}} has no {{/%s}}", keyword, keyword);
    }
    return true;
}

char *
notify_template_render(const char *text, const NotifyEvent *event, GHashTable *secrets,
                       NotifyInsert insert, GError **error)
{
    g_autoptr(GString) out = g_string_new(NULL);
    Render render = { .scope = { event, secrets }, .insert = insert, .out = out };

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
