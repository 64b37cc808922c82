#include "monitor/views/exposition.h"
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

enum { STATE_END_BYTES = sizeof "\"} 0\n" - 1 };

struct Exposition {
    const ExpositionMetric *metrics;
    size_t count;
    GString **buffers; /* for each metric; NULL: no series yet */
    GString *object;   /* id="…", or empty */
    GString *line;
};

Exposition *
exposition_new(const ExpositionMetric *metrics, size_t count)
{
    Exposition *exposition = g_new0(Exposition, 1);

    *exposition = (Exposition){ metrics, count, g_new0(GString *, count), g_string_new(NULL),
                                g_string_new(NULL) };
    return exposition;
}

static void
append_escaped(GString *out, const char *value)
{
    g_autofree char *valid = g_str_is_ascii(value) ? NULL : g_utf8_make_valid(value, -1);

    for (const char *at = valid != NULL ? valid : value; *at != '\0';) {
        size_t plain = strcspn(at, "\\\"\n");

        g_string_append_len(out, at, (gssize)plain);
        at += plain;
        if (*at != '\0') {
            g_string_append_c(out, '\\');
            g_string_append_c(out, *at == '\n' ? 'n' : *at);
            at++;
        }
    }
}

void
exposition_object(Exposition *exposition, const char *kind, const char *name)
{
    g_string_truncate(exposition->object, 0);
    if (name == NULL) {
        return;
    }
    g_string_append(exposition->object, "id=\"");
    if (kind != NULL) {
        g_string_append(exposition->object, kind);
        g_string_append_c(exposition->object, '/');
    }
    append_escaped(exposition->object, name);
    g_string_append_c(exposition->object, '"');
}

void
exposition_append_number(GString *out, double value)
{
    char text[G_ASCII_DTOSTR_BUF_SIZE];
    char *at = text + sizeof text;

    if (value >= (double)INT64_MAX || value != (double)(int64_t)value) {
        g_string_append(out, g_ascii_formatd(text, sizeof text, "%.9g", value));
        return;
    }
    int64_t rest = (int64_t)value;
    do {
        *--at = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    g_string_append_len(out, at, text + sizeof text - at);
}

static GString *
buffer_of(Exposition *exposition, int metric)
{
    const ExpositionMetric *about = &exposition->metrics[metric];

    if (exposition->buffers[metric] == NULL) {
        exposition->buffers[metric] = g_string_new(NULL);
        g_string_printf(exposition->buffers[metric], "# HELP %s %s\n# TYPE %s %s\n", about->name,
                        about->help, about->name, about->is_counter ? "counter" : "gauge");
    }
    return exposition->buffers[metric];
}

/* One call for several pieces: g_string_append() for each would take most of a scrape's time.
 * Returns: @length new bytes at the end of @out */
static char *
extend(GString *out, size_t length)
{
    g_string_set_size(out, out->len + length);
    return out->str + out->len - length;
}

static void
begin_series(const Exposition *exposition, int metric, GString *out)
{
    const char *name = exposition->metrics[metric].name;
    const GString *object = exposition->object;
    size_t length = strlen(name);
    char *at = mempcpy(extend(out, length + 1 + object->len), name, length);

    *at = '{';
    memcpy(at + 1, object->str, object->len);
}

void
exposition_put_with(Exposition *exposition, int metric, double value, ...)
{
    const char *label;
    va_list labels;

    if (!(value >= 0)) {
        return;
    }
    GString *out = buffer_of(exposition, metric);
    begin_series(exposition, metric, out);
    va_start(labels, value);
    while ((label = va_arg(labels, const char *)) != NULL) {
        if (out->str[out->len - 1] != '{') {
            g_string_append_c(out, ',');
        }
        g_string_append(out, label);
        g_string_append(out, "=\"");
        append_escaped(out, va_arg(labels, const char *));
        g_string_append_c(out, '"');
    }
    va_end(labels);
    g_string_append_len(out, "} ", 2);
    exposition_append_number(out, value);
    g_string_append_c(out, '\n');
}

void
exposition_put(Exposition *exposition, int metric, double value)
{
    exposition_put_with(exposition, metric, value, NULL);
}

void
exposition_put_states(Exposition *exposition, int metric, const char *const *states,
                      const char *current)
{
    GString *out = buffer_of(exposition, metric), *start = exposition->line;

    g_string_truncate(start, 0);
    begin_series(exposition, metric, start);
    g_string_append(start, ",state=\"");
    for (; *states != NULL; states++) {
        const char *end = current != NULL && strcmp(*states, current) == 0 ? "\"} 1\n" : "\"} 0\n";
        size_t length = strlen(*states);
        char *at =
            mempcpy(extend(out, start->len + length + STATE_END_BYTES), start->str, start->len);

        memcpy(mempcpy(at, *states, length), end, STATE_END_BYTES);
    }
}

GBytes *
exposition_finish(Exposition *exposition)
{
    size_t length = 0;

    for (size_t i = 0; i < exposition->count; i++) {
        length += exposition->buffers[i] != NULL ? exposition->buffers[i]->len : 0;
    }
    GString *text = g_string_sized_new(length);
    for (size_t i = 0; i < exposition->count; i++) {
        if (exposition->buffers[i] != NULL) {
            g_string_append_len(text, exposition->buffers[i]->str,
                                (gssize)exposition->buffers[i]->len);
            g_string_free(exposition->buffers[i], TRUE);
        }
    }
    g_free(exposition->buffers);
    g_string_free(exposition->object, TRUE);
    g_string_free(exposition->line, TRUE);
    g_free(exposition);
    return g_string_free_to_bytes(text);
}
