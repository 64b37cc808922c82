#include "base/section_config.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"

typedef struct {
    char *key; /* NULL: a comment line, kept in @value */
    char *value;
} Line;

struct QSection {
    char *type;
    char *id;
    GPtrArray
        *before;   /* lines between it and the section above: comments, and what is no section */
    GArray *lines; /* Line */
};

struct QSectionConfig {
    GPtrArray *sections;
    GHashTable *by_id;   /* the first section of each id; both borrowed */
    GPtrArray *trailing; /* such lines after the last section */
    GPtrArray *warnings;
};

static void
line_clear(gpointer data)
{
    Line *line = data;

    g_free(line->key);
    g_free(line->value);
}

static void
section_free(gpointer data)
{
    QSection *section = data;

    g_free(section->type);
    g_free(section->id);
    g_ptr_array_unref(section->before);
    g_array_unref(section->lines);
    g_free(section);
}

static QSection *
section_new(const char *type, const char *id)
{
    QSection *section = g_new0(QSection, 1);

    section->type = g_strdup(type);
    section->id = g_strdup(id);
    section->before = g_ptr_array_new_with_free_func(g_free);
    section->lines = g_array_new(FALSE, FALSE, sizeof(Line));
    g_array_set_clear_func(section->lines, line_clear);
    return section;
}

static void
append(QSectionConfig *config, QSection *section)
{
    g_ptr_array_add(config->sections, section);
    if (!g_hash_table_contains(config->by_id, section->id)) {
        g_hash_table_insert(config->by_id, section->id, section);
    }
}

static void
warn(QSectionConfig *config, int number, const char *format, const char *detail)
{
    g_autofree char *text = g_strdup_printf(format, detail);

    g_ptr_array_add(config->warnings, g_strdup_printf("line %d: %s", number, text));
}

/* "TYPE: ID": the type may be in any case. */
static bool
split_header(const char *text, char **type, char **id)
{
    const char *colon = strchr(text, ':');

    *type = colon != NULL ? g_strstrip(g_ascii_strdown(text, colon - text)) : NULL;
    *id = colon != NULL ? g_strstrip(g_strdup(colon + 1)) : NULL;
    return colon != NULL && **type != '\0' && **id != '\0' && strpbrk(*type, " \t") == NULL
           && strpbrk(*id, " \t") == NULL;
}

/* What is no header is kept in @before. */
static QSection *
parse_header(QSectionConfig *config, const char *text, int number, GPtrArray *before)
{
    g_autofree char *type = NULL, *id = NULL;

    if (!split_header(text, &type, &id)) {
        warn(config, number, "expected 'TYPE: ID', found '%s'", text);
        g_ptr_array_add(before, g_strdup(text));
        return NULL;
    }
    if (q_section_config_find(config, id) != NULL) {
        warn(config, number, "section '%s' is there twice, the first one counts", id);
    }
    QSection *section = section_new(type, id);
    append(config, section);
    g_ptr_array_extend_and_steal(section->before, g_ptr_array_ref(before));
    return section;
}

static void
parse_line(QSectionConfig *config, QSection *section, const char *text, int number)
{
    if (*text == '#') {
        Line comment = { NULL, g_strdup(text) };
        g_array_append_val(section->lines, comment);
        return;
    }
    size_t length = strcspn(text, " \t");
    Line line = {
        .key = g_strndup(text, length),
        .value = g_strdup(g_strchug((char *)text + length)),
    };

    if (q_section_get(section, line.key, NULL) != NULL) {
        warn(config, number, "'%s' is there twice, the first one counts", line.key);
    }
    if (line.value[0] == '\0') {
        g_free(line.value);
        line.value = g_strdup("1");
    }
    g_array_append_val(section->lines, line);
}

/* Whether the last of these lines belongs to something that is no section. */
static bool
ends_unknown(const GPtrArray *before)
{
    const char *last = before->len > 0 ? before->pdata[before->len - 1] : "";

    return *last != '\0' && *last != '#';
}

/* Whether an unindented line right below those of a section is one of them: a comment, if indented
 * lines follow; another line that is no header, if none do: pasted text has lost its indentation.
 */
static bool
belongs_above(char **line)
{
    g_autofree char *type = NULL, *id = NULL;
    bool is_comment = **line == '#';
    char **next = line + 1;

    while (is_comment && *next != NULL && **next == '#') {
        next++;
    }
    bool goes_on = *next != NULL && g_ascii_isspace(**next);
    return is_comment ? goes_on : !goes_on && !split_header(*line, &type, &id);
}

QSectionConfig *
q_section_config_parse(const char *text)
{
    QSectionConfig *config = g_new0(QSectionConfig, 1);
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GPtrArray) before = g_ptr_array_new_with_free_func(g_free);
    QSection *section = NULL;

    config->sections = g_ptr_array_new_with_free_func(section_free);
    config->by_id = g_hash_table_new(g_str_hash, g_str_equal);
    config->trailing = g_ptr_array_new_with_free_func(g_free);
    config->warnings = g_ptr_array_new_with_free_func(g_free);
    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *line = g_strstrip(g_strdup(lines[i]));
        bool follows_unknown = section == NULL && ends_unknown(before);
        bool below = section != NULL && before->len == 0 && *lines[i - 1] != '\0';
        bool indented = g_ascii_isspace(lines[i][0]);
        bool inside = indented || (below && *line != '\0' && belongs_above(lines + i));

        if (*line == '\0') {
            if (follows_unknown && lines[i + 1] != NULL) { /* behind the last newline is no line */
                g_ptr_array_add(before, g_strdup(""));
            }
        } else if (*line == '#' && !inside) {
            g_ptr_array_add(before, g_steal_pointer(&line));
        } else if (!inside) {
            section = parse_header(config, line, i + 1, before);
        } else if (section != NULL) {
            if (!indented && *line != '#') {
                warn(config, i + 1, "'%s' is not indented; it counts for the section above", line);
            }
            parse_line(config, section, line, i + 1);
        } else {
            if (!follows_unknown) {
                warn(config, i + 1, "'%s' stands in no section", line);
            }
            g_ptr_array_add(before, g_strdup(lines[i]));
        }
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
        g_ptr_array_unref(config->trailing);
        g_ptr_array_unref(config->warnings);
        g_free(config);
    }
}

char *
q_section_config_text(const QSectionConfig *config)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < config->sections->len; i++) {
        const QSection *section = config->sections->pdata[i];

        for (guint c = 0; c < section->before->len; c++) {
            g_string_append_printf(out, "%s\n", (char *)section->before->pdata[c]);
        }
        g_string_append_printf(out, "%s: %s\n", section->type, section->id);
        for (guint l = 0; l < section->lines->len; l++) {
            const Line *line = &g_array_index(section->lines, Line, l);

            bool is_flag = g_strcmp0(line->key, "disable") == 0 && strcmp(line->value, "1") == 0;

            if (line->key == NULL || is_flag) {
                g_string_append_printf(out, "\t%s\n", is_flag ? line->key : line->value);
            } else {
                g_string_append_printf(out, "\t%s %s\n", line->key, line->value);
            }
        }
        g_string_append_c(out, '\n');
    }
    for (guint c = 0; c < config->trailing->len; c++) {
        g_string_append_printf(out, "%s\n", (char *)config->trailing->pdata[c]);
    }
    return g_string_free(out, FALSE);
}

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
    QSection *section = section_new(type, id);
    append(config, section);
    return section;
}

/* The comments before a section go with it; what nobody understood has nothing to do with it. */
static void
keep_unknown(const GPtrArray *from, GPtrArray *to)
{
    guint length = from->len;

    while (length > 0 && ((char *)from->pdata[length - 1])[0] == '#') {
        length--;
    }
    while (length-- > 0) {
        g_ptr_array_insert(to, 0, g_strdup(from->pdata[length]));
    }
}

bool
q_section_config_remove(QSectionConfig *config, const char *id)
{
    GPtrArray *sections = config->sections;
    guint before = sections->len;

    g_hash_table_remove(config->by_id, id);
    /* From the end: the second of a name, which did not count, must not take the first one's place.
     */
    for (guint i = sections->len; i-- > 0;) {
        QSection *section = sections->pdata[i];

        if (strcmp(section->id, id) == 0) {
            keep_unknown(section->before, i + 1 < sections->len
                                              ? ((QSection *)sections->pdata[i + 1])->before
                                              : config->trailing);
            g_ptr_array_remove_index(sections, i);
        }
    }
    return sections->len < before;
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

static Line *
find_line(const QSection *section, const char *key)
{
    for (guint i = 0; i < section->lines->len; i++) {
        Line *line = &g_array_index(section->lines, Line, i);

        if (g_strcmp0(line->key, key) == 0) {
            return line;
        }
    }
    return NULL;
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
    static const char *const on[] = { "1", "on", "yes", "true", NULL };
    static const char *const off[] = { "0", "off", "no", "false", NULL };
    const char *value = q_section_get(section, key, NULL);

    if (value == NULL) {
        return fallback;
    }
    g_autofree char *lower = g_ascii_strdown(value, -1);
    if (g_strv_contains(on, lower)) {
        return true;
    }
    return g_strv_contains(off, lower) ? false : fallback;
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

void
q_section_set(QSection *section, const char *key, const char *value)
{
    Line *line = find_line(section, key);

    value = value != NULL && *value != '\0' ? value : NULL;
    if (line != NULL && value != NULL) {
        g_autofree char *old = line->value;
        line->value = g_strdup(value);
    } else if (value != NULL) {
        Line added = { g_strdup(key), g_strdup(value) };
        g_array_append_val(section->lines, added);
    }
    while (value == NULL && (line = find_line(section, key)) != NULL) {
        g_array_remove_index(section->lines, line - (Line *)section->lines->data);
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
    GPtrArray *list = g_ptr_array_new();

    while (*(text += strspn(text, between)) != '\0') {
        size_t length = strcspn(text, between);

        g_ptr_array_add(list, g_strndup(text, length));
        text += length;
    }
    g_ptr_array_add(list, NULL);
    return (char **)g_ptr_array_free(list, FALSE);
}
