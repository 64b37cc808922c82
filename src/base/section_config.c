#include "base/section_config.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_lines.h"
#include "base/section_repeat.h"
#include "base/section_syntax.h"
#include "base/text_lines.h"

/* Separates indented lines that belong to no section from the section that is written above. */
#define NO_SECTION_MARK "# The following lines belong to no section:"

enum {
    WARNINGS_MAX = 100,
    STRINGS_BLOCK_BYTES = 4096,
    USUAL_LINES = 4,
    INDEX_FROM_LINES = 32, /* shorter sections are searched line by line */
};

typedef struct {
    char *key; /* NULL: a comment or an unreadable line, kept in @value */
    char *value;
    char *written; /* the line as it was read, if that is more than "KEY VALUE"; else NULL */
    int number;    /* in the parsed text, from 1; 0: added later */
} Line;

struct QSection {
    GStringChunk *strings; /* the file's */
    char *type;
    char *id;
    int number; /* of its header, as that of a Line */
    int cut;    /* q_section_cut_line() */
    GPtrArray
        *before;   /* lines between it and the section above: comments, and what is no section */
    GArray *lines; /* Line */
    char *remark;  /* comment at the end of the header, or NULL */
    GHashTable *index; /* key (borrowed) -> its first place in @lines; NULL in a short section */
};

struct QSectionConfig {
    GStringChunk *strings; /* all text of the sections: a file may have thousands of them */
    GPtrArray *sections;
    GPtrArray *removed;  /* a caller that removes sections in a loop still has pointers to them */
    GHashTable *by_id;   /* the first section of each id; both borrowed */
    GPtrArray *trailing; /* such lines after the last section */
    GPtrArray *warnings;
    bool has_strays;
};

static void
section_free(gpointer data)
{
    QSection *section = data;

    g_clear_pointer(&section->index, g_hash_table_unref);
    g_ptr_array_unref(section->before);
    g_array_unref(section->lines);
    g_free(section);
}

/* @type, @id: stored in @config's strings */
static QSection *
add_section(QSectionConfig *config, char *type, char *id)
{
    QSection *section = g_new(QSection, 1);

    *section = (QSection){
        .strings = config->strings,
        .type = type,
        .id = id,
        .before = g_ptr_array_new_with_free_func(g_free),
        .lines = g_array_sized_new(FALSE, FALSE, sizeof(Line), USUAL_LINES),
    };
    g_ptr_array_add(config->sections, section);
    if (!g_hash_table_contains(config->by_id, id)) {
        g_hash_table_insert(config->by_id, id, section);
    }
    return section;
}

static char *
stored(const QSection *section, const char *text)
{
    return g_string_chunk_insert(section->strings, text);
}

static void
index_line(QSection *section, guint place)
{
    char *key = g_array_index(section->lines, Line, place).key;

    if (key != NULL && !g_hash_table_contains(section->index, key)) {
        g_hash_table_insert(section->index, key, GUINT_TO_POINTER(place));
    }
}

static void
reindex(QSection *section)
{
    g_clear_pointer(&section->index, g_hash_table_unref);
    if (section->lines->len >= INDEX_FROM_LINES) {
        section->index = g_hash_table_new(g_str_hash, g_str_equal);
        for (guint i = 0; i < section->lines->len; i++) {
            index_line(section, i);
        }
    }
}

static void
add_line(QSection *section, Line line)
{
    g_array_append_val(section->lines, line);
    if (section->index != NULL) {
        index_line(section, section->lines->len - 1);
    } else {
        reindex(section);
    }
}

static Line *
find_line(const QSection *section, const char *key)
{
    gpointer place;

    if (section->index != NULL) {
        return g_hash_table_lookup_extended(section->index, key, NULL, &place)
                   ? &g_array_index(section->lines, Line, GPOINTER_TO_UINT(place))
                   : NULL;
    }
    for (guint i = 0; i < section->lines->len; i++) {
        Line *line = &g_array_index(section->lines, Line, i);

        if (g_strcmp0(line->key, key) == 0) {
            return line;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ reading */

typedef struct {
    QSectionConfig *config;
    char **lines;
    int at;            /* index into @lines */
    int after_remarks; /* index of the line after the comments that were last looked past */
    QSection *section; /* takes the next setting; NULL: no section is open */
    QSectionFile file; /* by the type of the latest section */
    GPtrArray *before; /* lines outside sections since the latest one */
    bool after_blank;  /* an empty line has come since the last line of @section */
    bool reported;     /* the current block of lines outside sections has had its warning */
} Reader;

static void
warn(const Reader *reader, const char *format, const char *detail)
{
    GPtrArray *warnings = reader->config->warnings;

    if (warnings->len < WARNINGS_MAX) {
        g_autofree char *excerpt = q_text_excerpt(detail);
        g_autofree char *text = g_strdup_printf(format, excerpt);
        g_ptr_array_add(warnings, g_strdup_printf("line %d: %s", reader->at + 1, text));
    } else if (warnings->len == WARNINGS_MAX) {
        g_ptr_array_add(
            warnings, g_strdup_printf("line %d: further problems are not listed", reader->at + 1));
    }
}

static const char *
unindented(const char *line)
{
    while (g_ascii_isspace(*line)) {
        line++;
    }
    return line;
}

static bool
is_indented(const char *line)
{
    return line != NULL && g_ascii_isspace(*line);
}

static bool
read_header(Reader *reader, const char *text, bool indented)
{
    char *type, *id, *remark;

    if (!q_section_line_header(text, indented, reader->file, reader->config->strings, &type, &id,
                               &remark)) {
        return false;
    }
    guint known = g_hash_table_size(reader->config->by_id);
    QSection *section = add_section(reader->config, type, id);
    if (g_hash_table_size(reader->config->by_id) == known) {
        warn(reader, "duplicate section '%s'; using the first", id);
    }
    section->remark = remark;
    section->number = reader->at + 1;
    if (reader->before->len > 0) {
        g_ptr_array_extend_and_steal(section->before, g_ptr_array_ref(reader->before));
    }
    reader->section = section;
    reader->file = q_section_file_of(type);
    reader->after_blank = reader->reported = false;
    return true;
}

/* Whether writing "KEY VALUE" for @text would drop a remark or respell a key that is not ours. */
static bool
keeps_spelling(const char *text, const Line *line)
{
    size_t length = strlen(line->key);
    bool has_remark = strchr(text, '#') != NULL && strchr(line->value, '#') == NULL;
    bool respelled = strncmp(text, line->key, length) != 0 || strchr(" \t", text[length]) == NULL;

    if (has_remark == respelled) {
        return respelled;
    }
    return q_section_line_has_known_key(text) ? has_remark : respelled;
}

/* Jobs have "target" and "mailto" too, but only once. */
static bool
may_repeat(const QSection *section, const char *key)
{
    return q_section_key_repeats(key)
           || (q_is_word_of("matcher sendmail smtp", section->type)
               && q_is_word_of(
                   "target mailto mailto-user match-field match-severity match-calendar", key))
           || (strcmp(section->type, "webhook") == 0 && q_is_word_of("header secret", key));
}

static void
read_setting(Reader *reader, const char *text)
{
    Line line = { .number = reader->at + 1 };

    if (!q_section_line_setting(text, reader->config->strings, &line.key, &line.value)) {
        warn(reader, "'%s' is ignored: expected 'KEY VALUE'", text);
        line.value = stored(reader->section, text);
    } else {
        if (find_line(reader->section, line.key) != NULL
            && !may_repeat(reader->section, line.key)) {
            warn(reader, "duplicate key '%s'; using the first", line.key);
        }
        line.written = keeps_spelling(text, &line) ? stored(reader->section, text) : NULL;
    }
    add_line(reader->section, line);
}

/* Whether the comment in this line stands between the settings of the open section. */
static bool
is_inner_comment(Reader *reader)
{
    if (is_indented(reader->lines[reader->at])) {
        return true;
    }
    if (reader->after_blank) {
        return false;
    }
    int *next = &reader->after_remarks;
    for (*next = MAX(*next, reader->at); reader->lines[*next] != NULL; ++*next) {
        const char *text = unindented(reader->lines[*next]);

        if (q_section_line_ends_section(text, reader->file)) {
            return false;
        }
        if (!q_section_line_is_comment(reader->lines[*next])) {
            return is_indented(reader->lines[*next]) || q_section_line_has_known_key(text);
        }
    }
    return false;
}

/* Whether the indented lines from here on repeat a key of the open section: then they are the rest
 * of a section whose header was deleted. */
static bool
repeats_key(const Reader *reader)
{
    for (char **line = reader->lines + reader->at; is_indented(*line); line++) {
        char *key, *value;

        if (q_section_line_ends_section(unindented(*line), reader->file)) {
            break;
        }
        if (q_section_line_setting(unindented(*line), reader->config->strings, &key, &value)
            && find_line(reader->section, key) != NULL) {
            return true;
        }
    }
    return false;
}

/* Whether this line, which is neither a header nor a comment, is one of the open section. */
static bool
is_inner_setting(Reader *reader, const char *text)
{
    bool indented = is_indented(reader->lines[reader->at]);

    if (reader->after_blank) {
        if (!indented || repeats_key(reader)) {
            return false;
        }
        warn(reader, "'%s' follows an empty line; it counts for the section above", text);
        reader->after_blank = false;
    } else if (!indented) {
        /* Pasted text has lost its indentation; a broken header has indented lines below it. */
        if (is_indented(reader->lines[reader->at + 1]) && !q_section_line_has_known_key(text)) {
            return false;
        }
        warn(reader, "'%s' is not indented; treating it as part of the section above", text);
    }
    return true;
}

static void
read_outside(Reader *reader, const char *text)
{
    const char *line = reader->lines[reader->at];

    if (reader->section != NULL && !reader->after_blank && !q_section_line_is_comment(text)
        && !q_section_line_ends_section(text, reader->file)
        && !q_section_line_ends_section(unindented(reader->lines[reader->at + 1]), reader->file)) {
        reader->section->cut = reader->at + 1;
    }
    reader->section = NULL;
    reader->config->has_strays = reader->config->has_strays || !q_section_line_is_comment(text);
    if (q_section_line_is_comment(text)) {
        reader->reported = reader->reported && is_indented(line);
    } else if (!is_indented(line)) {
        warn(reader, "expected 'TYPE: ID', found '%s'", text);
        reader->reported = true;
    } else if (!reader->reported) {
        warn(reader,
             "'%s' and the indented lines below it belong to no section and are ignored; restore "
             "their header or comment them out",
             text);
        reader->reported = true;
    }
    g_ptr_array_add(reader->before, g_strdup(line));
}

static void
read_blank(Reader *reader)
{
    GPtrArray *before = reader->before;
    bool is_last = reader->lines[reader->at + 1] == NULL; /* behind the last newline is no line */

    if (!is_last && before->len > 0 && *(char *)before->pdata[before->len - 1] != '\0') {
        g_ptr_array_add(before, g_strdup(""));
    }
    reader->after_blank = true;
    reader->reported = false;
}

static void
read_line(Reader *reader)
{
    const char *line = reader->lines[reader->at], *text = unindented(line);

    if (*text == '\0') {
        read_blank(reader);
        return;
    }
    if (read_header(reader, text, text != line)) {
        return;
    }
    bool is_open = reader->section != NULL && !q_section_line_ends_section(text, reader->file);
    bool is_comment = q_section_line_is_comment(text);
    if (is_open && is_comment && is_inner_comment(reader)) {
        add_line(reader->section,
                 (Line){ .value = stored(reader->section, text), .number = reader->at + 1 });
    } else if (is_open && !is_comment && is_inner_setting(reader, text)) {
        read_setting(reader, text);
    } else {
        read_outside(reader, text);
    }
}

QSectionConfig *
q_section_config_parse(const char *text)
{
    QSectionConfig *config = g_new0(QSectionConfig, 1);
    g_autoptr(GStringChunk) raw = g_string_chunk_new(STRINGS_BLOCK_BYTES);
    g_autofree char **lines = q_text_lines_in(raw, text);
    g_autoptr(GPtrArray) before = g_ptr_array_new_with_free_func(g_free);
    Reader reader = { .config = config, .lines = lines, .before = before };

    config->strings = g_string_chunk_new(STRINGS_BLOCK_BYTES);
    config->sections = g_ptr_array_new_with_free_func(section_free);
    config->removed = g_ptr_array_new_with_free_func(section_free);
    config->by_id = g_hash_table_new(g_str_hash, g_str_equal);
    config->trailing = g_ptr_array_new_with_free_func(g_free);
    config->warnings = g_ptr_array_new_with_free_func(g_free);
    for (; lines[reader.at] != NULL; reader.at++) {
        read_line(&reader);
    }
    g_ptr_array_extend_and_steal(config->trailing, g_ptr_array_ref(before));
    return config;
}

void
q_section_config_free(QSectionConfig *config)
{
    if (config != NULL) {
        g_hash_table_unref(config->by_id);
        g_ptr_array_unref(config->sections);
        g_ptr_array_unref(config->removed);
        g_ptr_array_unref(config->trailing);
        g_ptr_array_unref(config->warnings);
        g_string_chunk_free(config->strings);
        g_free(config);
    }
}

/* ------------------------------------------------------------------ writing */

static void
write_outside(GString *out, const GPtrArray *lines)
{
    if (out->len > 0 && lines->len > 0 && is_indented(lines->pdata[0])) {
        g_string_append(out, NO_SECTION_MARK "\n");
    }
    for (guint i = 0; i < lines->len; i++) {
        g_string_append_printf(out, "%s\n", (char *)lines->pdata[i]);
    }
}

static void
write_line(GString *out, const Line *line)
{
    if (line->key == NULL || line->written != NULL) {
        g_string_append_printf(out, "\t%s\n", line->key == NULL ? line->value : line->written);
    } else if (strcmp(line->key, "disable") == 0 && strcmp(line->value, "1") == 0) {
        g_string_append(out, "\tdisable\n");
    } else if (q_section_value_needs_quotes(line->key, line->value)) {
        g_string_append_printf(out, "\t%s \"%s\"\n", line->key, line->value);
    } else {
        g_string_append_printf(out, "\t%s %s\n", line->key, line->value);
    }
}

char *
q_section_config_text(const QSectionConfig *config)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < config->sections->len; i++) {
        const QSection *section = config->sections->pdata[i];

        write_outside(out, section->before);
        g_string_append_printf(out, "%s: %s%s%s\n", section->type, section->id,
                               section->remark != NULL ? " " : "",
                               section->remark != NULL ? section->remark : "");
        for (guint l = 0; l < section->lines->len; l++) {
            write_line(out, &g_array_index(section->lines, Line, l));
        }
        if (section->cut == 0) { /* an empty line would hide that fault */
            g_string_append_c(out, '\n');
        }
    }
    write_outside(out, config->trailing);
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ sections and their keys */

GPtrArray *
q_section_config_warnings(const QSectionConfig *config)
{
    return config->warnings;
}

GPtrArray *
q_section_config_sections(const QSectionConfig *config)
{
    return config->sections;
}

QSection *
q_section_config_find(const QSectionConfig *config, const char *id)
{
    return g_hash_table_lookup(config->by_id, id);
}

QSection *
q_section_config_add(QSectionConfig *config, const char *type, const char *id, GError **error)
{
    if (*id == '\0') {
        q_set_error(error, Q_ERROR_INVALID, "a name is missing");
        return NULL;
    }
    if (q_section_config_find(config, id) != NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "'%s' already exists", id);
        return NULL;
    }
    guint count = config->sections->len;
    QSection *section = add_section(config, g_string_chunk_insert(config->strings, type),
                                    g_string_chunk_insert(config->strings, id));
    if (count > 0 && ((QSection *)config->sections->pdata[count - 1])->cut != 0) {
        g_ptr_array_extend_and_steal(section->before, g_ptr_array_ref(config->trailing));
    }
    return section;
}

/* Adds to @kept what stands before @section, except the comments directly above it, which are about
 * the section. A section that is commented out is not such a comment. */
static void
keep_before(const QSection *section, GPtrArray *kept)
{
    char **lines = (char **)section->before->pdata;
    guint length = section->before->len;

    while (length > 0 && q_section_line_is_comment(lines[length - 1])) {
        if (q_section_line_ends_section(lines[--length], q_section_file_of(section->type))) {
            length = section->before->len;
            break;
        }
    }
    for (guint i = 0; i < length; i++) {
        g_ptr_array_add(kept, g_strdup(lines[i]));
    }
    if (length > 0 && *lines[length - 1] != '\0') {
        g_ptr_array_add(kept, g_strdup(""));
    }
}

/* Moves the lines of @first to the start of @lines. */
static void
prepend(GPtrArray *lines, GPtrArray *first)
{
    if (first->len > 0) {
        g_ptr_array_extend_and_steal(first, g_ptr_array_ref(lines));
        g_ptr_array_extend_and_steal(lines, g_ptr_array_ref(first));
    }
}

bool
q_section_config_remove(QSectionConfig *config, const char *id)
{
    g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(g_free);
    gsize count;

    if (!g_hash_table_remove(config->by_id, id)) {
        return false;
    }
    g_autofree QSection **all = (QSection **)g_ptr_array_steal(config->sections, &count);
    for (gsize i = 0; i < count; i++) {
        /* A second section of the name, which did not count, must not take the first one's place.
         */
        if (strcmp(all[i]->id, id) == 0) {
            keep_before(all[i], kept);
            g_ptr_array_add(config->removed, all[i]);
        } else {
            prepend(all[i]->before, kept);
            g_ptr_array_add(config->sections, all[i]);
        }
    }
    prepend(config->trailing, kept);
    return true;
}

const char *
q_section_type(const QSection *section)
{
    return section->type;
}

const char *
q_section_id(const QSection *section)
{
    return section->id;
}

const char *
q_section_get(const QSection *section, const char *key, const char *fallback)
{
    const Line *line = find_line(section, key);

    return line != NULL ? line->value : fallback;
}

bool
q_section_get_bool(const QSection *section, const char *key, bool fallback)
{
    const char *value = q_section_get(section, key, NULL);
    bool on;

    return value != NULL && q_parse_bool(value, &on) ? on : fallback;
}

int
q_section_line_number(const QSection *section, const char *key, const char *value)
{
    const Line *line = key != NULL ? find_line(section, key) : NULL;

    for (guint i = 0; line != NULL && value != NULL && i < section->lines->len; i++) {
        const Line *other = &g_array_index(section->lines, Line, i);

        if (g_strcmp0(other->key, key) == 0 && strcmp(other->value, value) == 0) {
            return other->number;
        }
    }
    return line != NULL ? line->number : section->number;
}

bool
q_section_line_at(const QSection *section, guint place, QSectionLine *line)
{
    if (place >= section->lines->len) {
        return false;
    }
    const Line *found = &g_array_index(section->lines, Line, place);
    *line = (QSectionLine){ found->key, found->value, found->number };
    return true;
}

int
q_section_cut_line(const QSection *section)
{
    return section->cut;
}

bool
q_section_config_has_strays(const QSectionConfig *config)
{
    return config->has_strays;
}

int64_t
q_section_get_int(const QSection *section, const char *key, int64_t fallback)
{
    const char *value = q_section_get(section, key, NULL);
    gint64 number;

    return value != NULL
                   && g_ascii_string_to_signed(value, 10, G_MININT64, G_MAXINT64, &number, NULL)
               ? number
               : fallback;
}

static void
remove_key(QSection *section, const char *key)
{
    gsize count;
    g_autofree Line *all = g_array_steal(section->lines, &count);

    for (gsize i = 0; i < count; i++) {
        if (g_strcmp0(all[i].key, key) != 0) {
            g_array_append_val(section->lines, all[i]);
        }
    }
    reindex(section);
}

void
q_section_set(QSection *section, const char *key, const char *value)
{
    Line *line = find_line(section, key);

    if (value == NULL || *value == '\0') {
        if (line != NULL) {
            remove_key(section, key);
        }
    } else if (line == NULL) {
        add_line(section, (Line){ .key = stored(section, key), .value = stored(section, value) });
    } else if (strcmp(line->value, value) != 0) {
        line->value = stored(section, value);
        line->written = NULL;
    }
}

char **
q_section_get_all(const QSection *section, const char *key)
{
    g_autoptr(GStrvBuilder) values = g_strv_builder_new();

    for (guint i = 0; i < section->lines->len; i++) {
        const Line *line = &g_array_index(section->lines, Line, i);

        if (g_strcmp0(line->key, key) == 0) {
            g_strv_builder_add(values, line->value);
        }
    }
    return g_strv_builder_end(values);
}

void
q_section_set_all(QSection *section, const char *key, const char *const *values)
{
    remove_key(section, key);
    for (; values != NULL && *values != NULL; values++) {
        add_line(section, (Line){ .key = stored(section, key), .value = stored(section, *values) });
    }
}

void
q_section_check_keys(const QSection *section, const char *known, const char *flags,
                     GPtrArray *warnings)
{
    for (guint i = 0; warnings != NULL && i < section->lines->len; i++) {
        const Line *line = &g_array_index(section->lines, Line, i);
        bool on;

        if (line->key == NULL || q_is_word_of(known, line->key)) {
            continue;
        }
        bool is_flag = q_is_word_of(flags, line->key);
        if (!is_flag || !q_parse_bool(line->value, &on)) {
            g_autofree char *id = q_text_excerpt(section->id);
            g_ptr_array_add(warnings,
                            g_strdup_printf("'%s: %s': '%s %s': %s", section->type, id, line->key,
                                            line->value,
                                            is_flag ? "expected 0 or 1" : "unknown key, ignored"));
        }
    }
}

static int
rank_of(const Line *line, const char *required)
{
    return line->key == NULL                   ? 0 /* a comment */
           : strcmp(line->key, "comment") == 0 ? 1
           : strcmp(line->key, "disable") == 0 ? 2
           : q_is_word_of(required, line->key) ? 3
                                               : 4;
}

static gint
compare_lines(gconstpointer a, gconstpointer b, gpointer required)
{
    const Line *left = a, *right = b;
    int ranks = rank_of(left, required) - rank_of(right, required);

    return ranks != 0 ? ranks : g_strcmp0(left->key, right->key);
}

void
q_section_arrange(QSection *section, const char *required)
{
    g_array_sort_with_data(section->lines, compare_lines, (gpointer)required);
    reindex(section);
}

GPtrArray *
q_section_keys(const QSection *section)
{
    GPtrArray *keys = g_ptr_array_new();

    for (guint i = 0; i < section->lines->len; i++) {
        const Line *line = &g_array_index(section->lines, Line, i);

        if (line->key != NULL) {
            g_ptr_array_add(keys, line->key);
        }
    }
    return keys;
}

char **
q_split_list(const char *text)
{
    static const char between[] = ",; \t\n";
    size_t count = 0;

    for (const char *at = text; *(at += strspn(at, between)) != '\0'; at += strcspn(at, between)) {
        count++;
    }
    char **list = g_new(char *, count + 1);
    for (size_t i = 0; i < count; i++) {
        text += strspn(text, between);
        size_t length = strcspn(text, between);
        list[i] = g_strndup(text, length);
        text += length;
    }
    list[count] = NULL;
    return list;
}
