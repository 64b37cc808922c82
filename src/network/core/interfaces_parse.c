#include <string.h>
#include "base/text_lines.h"
#include "network/core/interfaces_priv.h"

/* Reads interfaces(5) as ifupdown does: a stanza lasts until the next one starts, whatever the
 * indentation and the empty lines. */

#define BLANKS " \t"

enum { WARNINGS_MAX = 100 };

typedef struct {
    Interfaces *file;
    InterfacesBlock *stanza; /* takes the next option; or NULL */
    bool in_foreign;         /* inside a stanza that is only kept, such as a mapping */
    GPtrArray *pending;      /* comments and empty lines whose owner the next line decides */
    int number;              /* of the current line */
} Reader;

/* ------------------------------------------------------------------ lines */

static void
line_free(gpointer data)
{
    InterfacesLine *line = data;

    g_free(line->raw);
    g_free(line->key);
    g_free(line->value);
    g_free(line);
}

/* (transfer full): the words of @text, one blank between them */
static char *
joined_words(const char *text)
{
    GString *out = g_string_new(NULL);

    while (*(text += strspn(text, BLANKS)) != '\0') {
        size_t length = strcspn(text, BLANKS);

        g_string_append(out, out->len > 0 ? " " : "");
        g_string_append_len(out, text, (gssize)length);
        text += length;
    }
    return g_string_free(out, FALSE);
}

/* (transfer full): @raw as one line, without marks that editors leave */
static char *
logical_text(const char *raw)
{
    g_auto(GStrv) parts = q_text_lines(raw);

    for (char **part = parts; *part != NULL && part[1] != NULL; part++) {
        if (g_str_has_suffix(*part, "\\")) {
            (*part)[strlen(*part) - 1] = '\0';
        }
    }
    return g_strstrip(g_strjoinv("", parts));
}

InterfacesLine *
interfaces_line_new(const char *raw)
{
    InterfacesLine *line = g_new0(InterfacesLine, 1);
    g_autofree char *text = logical_text(raw);
    size_t length = strcspn(text, BLANKS);

    line->raw = g_strdup(raw);
    if (*text == '#') {
        line->value = g_strdup(text + 1);
    } else if (*text != '\0') {
        line->key = g_strdelimit(g_ascii_strdown(text, (gssize)length), "_", '-');
        line->value = joined_words(text + length);
    }
    if (g_strcmp0(line->key, "slaves") == 0) { /* the older name */
        g_free(line->key);
        line->key = g_strdup("bond-slaves");
    }
    return line;
}

bool
interfaces_line_is_auto(const InterfacesLine *line)
{
    return g_strcmp0(line->key, "auto") == 0 || g_strcmp0(line->key, "allow-auto") == 0;
}

/* Stanzas that have options. */
static bool
takes_options(const InterfacesLine *line)
{
    static const char *const words[] = { "iface", "mapping", "template", "vlan", NULL };

    return g_strv_contains(words, line->key);
}

bool
interfaces_line_starts_stanza(const InterfacesLine *line)
{
    static const char *const words[] = { "auto",   "source",       "source-directory", "source-dir",
                                         "rename", "no-auto-down", "no-scripts",       NULL };

    return line->key != NULL
           && (takes_options(line) || g_strv_contains(words, line->key)
               || g_str_has_prefix(line->key, "allow-"));
}

/* "#iface NAME", "#iface NAME inet ...", or "#auto NAME" with the digit that names have. */
static bool
is_commented_head(const InterfacesLine *line)
{
    if (line->key != NULL || line->value == NULL) {
        return false;
    }
    g_autofree char *text = joined_words(line->value + strspn(line->value, "#"));
    g_auto(GStrv) words = g_strsplit(text, " ", 4);
    if (g_strv_length(words) < 2) {
        return false;
    }
    if (strcmp(words[0], "auto") == 0) {
        return words[2] == NULL && strpbrk(words[1], "0123456789") != NULL;
    }
    return strcmp(words[0], "iface") == 0
           && (words[2] == NULL || g_str_has_prefix(words[2], "inet"));
}

/* ------------------------------------------------------------------ blocks */

static void
block_free(gpointer data)
{
    InterfacesBlock *block = data;

    g_free(block->name);
    g_free(block->method);
    g_free(block->head);
    g_free(block->head_rest);
    g_ptr_array_unref(block->lines);
    g_free(block);
}

InterfacesBlock *
interfaces_block_add(Interfaces *file, int place, const char *name, InterfacesFamily family)
{
    InterfacesBlock *block = g_new0(InterfacesBlock, 1);

    block->name = g_strdup(name);
    block->family = family;
    block->lines = g_ptr_array_new_with_free_func(line_free);
    g_ptr_array_insert(file->blocks, place, block);
    if (name != NULL) {
        if (!g_hash_table_contains(file->stanzas, name)) {
            g_hash_table_insert(file->stanzas, g_strdup(name), g_ptr_array_new());
        }
        g_ptr_array_add(g_hash_table_lookup(file->stanzas, name), block);
    }
    return block;
}

/* The lines of the block between stanzas at the end of the file. */
static GPtrArray *
between(Interfaces *file)
{
    InterfacesBlock *last =
        file->blocks->len > 0 ? file->blocks->pdata[file->blocks->len - 1] : NULL;

    if (last == NULL || last->name != NULL) {
        last = interfaces_block_add(file, -1, NULL, INTERFACES_IPV4);
    }
    return last->lines;
}

/* ------------------------------------------------------------------ the file */

static void
warn(const Reader *reader, const InterfacesLine *line, const char *problem)
{
    if (reader->file->warnings->len < WARNINGS_MAX) {
        g_autofree char *text = logical_text(line->raw);
        g_autofree char *excerpt = q_text_excerpt(text);
        g_ptr_array_add(reader->file->warnings,
                        g_strdup_printf("line %d: '%s' %s", reader->number, excerpt, problem));
    }
}

/* Gives the pending lines to the open stanza as far as they are its own, and the others to what is
 * between stanzas. Without @more_options its own end at the first empty line. A head that is
 * commented out closes the stanza. */
static void
place_pending(Reader *reader, bool more_options)
{
    gsize count, own = 0;
    g_autofree InterfacesLine **lines =
        (InterfacesLine **)g_ptr_array_steal(reader->pending, &count);
    bool closes = !more_options;

    for (gsize i = 0; i < count; i++) {
        closes = closes || is_commented_head(lines[i]);
    }
    while (reader->stanza != NULL && own < count
           && !(closes && (lines[own]->value == NULL || is_commented_head(lines[own])))) {
        g_ptr_array_add(reader->stanza->lines, lines[own++]);
    }
    for (gsize i = own; i < count; i++) {
        g_ptr_array_add(between(reader->file), lines[i]);
    }
    if (closes) {
        reader->stanza = NULL;
    }
}

/* Returns: false if it is a stanza of another address family than IPv4 and IPv6 */
static bool
read_head(Reader *reader, const InterfacesLine *line)
{
    g_auto(GStrv) words = g_strsplit(line->value, " ", 4);
    guint count = g_strv_length(words);
    bool inherits = count > 1 && strcmp(words[1], "inherits") == 0;
    bool six = count > 1 && g_ascii_strcasecmp(words[1], "inet6") == 0;

    if (count == 0
        || (count > 1 && !inherits && !six && g_ascii_strcasecmp(words[1], "inet") != 0)) {
        warn(reader, line, "is not shown: expected 'iface NAME [inet|inet6 METHOD]'");
        return false;
    }
    reader->stanza =
        interfaces_block_add(reader->file, -1, words[0], six ? INTERFACES_IPV6 : INTERFACES_IPV4);
    reader->stanza->head = g_strdup(line->raw);
    if (inherits) {
        reader->stanza->head_rest = g_strjoinv(" ", words + 1);
    } else if (count > 2) {
        reader->stanza->method = g_ascii_strdown(words[2], -1);
        reader->stanza->head_rest = g_strdup(words[3]);
    }
    return true;
}

static void
read_stanza_start(Reader *reader, InterfacesLine *line)
{
    place_pending(reader, false);
    if (strcmp(line->key, "iface") == 0 && read_head(reader, line)) {
        reader->in_foreign = false;
        line_free(line);
        return;
    }
    reader->in_foreign = takes_options(line);
    g_ptr_array_add(between(reader->file), line);
    if (interfaces_line_is_auto(line)) {
        g_auto(GStrv) names = g_strsplit(line->value, " ", -1);
        for (char **name = names; *name != NULL; name++) {
            g_hash_table_add(reader->file->autos, g_strdup(*name));
        }
    }
}

static void
read_option(Reader *reader, InterfacesLine *line)
{
    place_pending(reader, true);
    if (reader->stanza == NULL) {
        line->stray = !reader->in_foreign;
        if (line->stray) {
            warn(reader, line,
                 "has no 'iface' line of its own; ifupdown rejects it or applies it to the "
                 "interface above: comment it out");
        }
        g_ptr_array_add(between(reader->file), line);
        return;
    }
    if (*line->value == '\0' || *line->value == '=' || strpbrk(line->key, ":=") != NULL) {
        warn(reader, line, "is not an option: expected 'OPTION VALUE'");
    }
    g_ptr_array_add(reader->stanza->lines, line);
}

/* What is read here as it was meant, and by ifupdown as it is written. */
static void
check_spelling(const Reader *reader, InterfacesLine *line)
{
    const char *word = line->raw + strspn(line->raw, BLANKS);
    bool is_command = g_str_has_suffix(line->key, "up") || g_str_has_suffix(line->key, "down");
    char *comment = is_command ? NULL : strstr(line->value, " #");

    if (g_ascii_isupper(*word)) {
        warn(reader, line, "must start in lower case for ifupdown");
    }
    if (comment != NULL) {
        *comment = '\0';
        warn(reader, line, "ends with a comment, which ifupdown reads as part of the value");
    }
}

static void
read_line(Reader *reader, const char *raw)
{
    InterfacesLine *line = interfaces_line_new(raw);

    if (line->key == NULL) {
        g_ptr_array_add(reader->pending, line);
        return;
    }
    check_spelling(reader, line);
    if (interfaces_line_starts_stanza(line)) {
        read_stanza_start(reader, line);
    } else {
        read_option(reader, line);
    }
}

static bool
is_continued(const char *line, bool is_first)
{
    size_t length = strlen(line);

    while (length > 0 && g_ascii_isspace(line[length - 1])) {
        length--;
    }
    return length > 0 && line[length - 1] == '\\'
           && !(is_first && line[strspn(line, BLANKS)] == '#');
}

Interfaces *
interfaces_parse(const char *text)
{
    Interfaces *file = g_new0(Interfaces, 1);
    g_autoptr(GStringChunk) strings = g_string_chunk_new(1);
    g_autofree char **lines = q_text_split(strings, text);
    guint count = g_strv_length(lines);
    g_autoptr(GPtrArray) pending = g_ptr_array_new();
    Reader reader = { .file = file, .pending = pending };

    if (count > 0 && *lines[count - 1] == '\0') {
        lines[count - 1] = NULL; /* behind the last newline */
    }
    file->blocks = g_ptr_array_new_with_free_func(block_free);
    file->stanzas =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    file->autos = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    file->warnings = g_ptr_array_new_with_free_func(g_free);
    for (int i = 0; lines[i] != NULL; i++) {
        g_autoptr(GString) raw = g_string_new(lines[i]);

        reader.number = i + 1;
        while (lines[i + 1] != NULL && is_continued(lines[i], i + 1 == reader.number)) {
            g_string_append_printf(raw, "\n%s", lines[++i]);
        }
        read_line(&reader, raw->str);
    }
    place_pending(&reader, false);
    return file;
}

void
interfaces_free(Interfaces *file)
{
    if (file != NULL) {
        g_hash_table_unref(file->stanzas);
        g_hash_table_unref(file->autos);
        g_ptr_array_unref(file->blocks);
        g_ptr_array_unref(file->warnings);
        g_free(file);
    }
}

const GPtrArray *
interfaces_warnings(const Interfaces *file)
{
    return file->warnings;
}
