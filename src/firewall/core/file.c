#include "firewall/core/file.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"
#include "firewall/core/set.h"

typedef struct {
    FwFile *file;
    FwSection *section; /* NULL before the first header and below a bad one */
    bool below_bad_header;
    int ipv6_exclusions;
    GString *code; /* the present line without its comment, with single blanks between words */
} Parser;

static const char *
keep(FwFile *file, const char *text)
{
    return g_string_chunk_insert(file->strings, text);
}

static void
keep_error(FwFile *file, FwItem *item, const char *field, const char *message)
{
    item->error = g_string_chunk_insert_const(file->strings, message);
    item->error_field = field;
}

/* @format has one %s, for an excerpt of @text. */
static void
refuse(FwFile *file, FwItem *item, const char *field, const char *format, const char *text)
{
    g_autofree char *shown = q_text_excerpt(text);
    g_autofree char *message = g_strdup_printf(format, shown);

    keep_error(file, item, field, message);
}

static FwSection *
section_new(FwSectionKind kind)
{
    FwSection *section = g_new0(FwSection, 1);

    section->kind = kind;
    section->headers = g_array_new(FALSE, FALSE, sizeof(int));
    section->items = g_array_new(FALSE, FALSE, sizeof(FwItem));
    if (kind == FW_SECTION_IPSET) {
        section->indirect = g_array_new(FALSE, FALSE, sizeof(guint));
        section->cache = fw_set_cache_new();
    }
    return section;
}

static void
section_free(gpointer data)
{
    FwSection *section = data;

    for (guint i = 0; i < section->items->len; i++) {
        g_free(fw_section_item(section, i)->words);
    }
    g_array_unref(section->headers);
    g_array_unref(section->items);
    g_clear_pointer(&section->indirect, g_array_unref);
    g_clear_pointer(&section->cache, fw_set_cache_free);
    g_free(section);
}

/* ------------------------------------------------------------------ lines of sections */

static void
parse_option(FwFile *file, char *code, FwItem *item)
{
    size_t length = strcspn(code, ":= ");
    char *colon = code + length + (code[length] == ' ');
    g_autoptr(GError) error = NULL;

    item->name = g_string_chunk_insert_len(file->strings, code, (gssize)length);
    item->value = "";
    if (*colon != ':') {
        refuse(file, item, item->name, "invalid option '%s': expected NAME: VALUE", code);
        return;
    }
    item->value = keep(file, g_strchug(colon + 1));
    const QKey *option = fw_option_find(file->kind, item->name);
    if (option == NULL) {
        refuse(file, item, item->name, "unknown option '%s'", item->name);
        return;
    }
    item->name = option->name;
    if (!fw_option_check(option, item->value, &error)) {
        keep_error(file, item, item->name, error->message);
    }
}

static void
parse_alias(FwFile *file, const char *code, FwItem *item)
{
    size_t length = strcspn(code, " ");

    item->name = g_string_chunk_insert_len(file->strings, code, (gssize)length);
    item->value = keep(file, code + length + (code[length] == ' '));
    if (!fw_name_is_valid(item->name, FW_NAME_MAX)) {
        refuse(file, item, "name",
               "invalid alias name '%s': expected 2 to 64 letters, digits, '_' or '-', starting "
               "with a letter",
               item->name);
    } else if (!q_cidr_parse(item->value, &item->prefix)) {
        refuse(file, item, "cidr", "invalid alias address '%s': expected one address or network",
               item->value);
    } else {
        item->prefix = q_cidr_network(&item->prefix);
    }
}

static void
parse_entry(Parser *parser, const char *code, FwItem *item)
{
    FwFile *file = parser->file;

    item->negated = code[0] == '!';
    code += item->negated ? 1 + (code[1] == ' ') : 0;
    item->name = keep(file, code);
    if (q_cidr_parse(code, &item->prefix)) {
        item->prefix = q_cidr_network(&item->prefix);
        if (item->prefix.length == 0) {
            refuse(file, item, "cidr", "invalid entry '%s': an IP set cannot hold a /0 network",
                   code);
        }
    }
    if (item->negated && item->prefix.address.family != 4
        && ++parser->ipv6_exclusions > FW_IPV6_EXCLUSIONS_MAX) {
        keep_error(file, item, "nomatch",
                   "a file can exclude at most " G_STRINGIFY(
                       FW_IPV6_EXCLUSIONS_MAX) " IPv6 networks and aliases");
    }
    if (item->prefix.address.family == 0 || item->error != NULL) {
        g_array_append_val(parser->section->indirect, parser->section->items->len);
    }
}

static void
parse_rule(FwFile *file, const char *code, FwItem *item)
{
    g_autoptr(GError) error = NULL;
    FwField field;

    item->negated = code[0] == '|';
    code += item->negated ? 1 + (code[1] == ' ') : 0;
    item->name = keep(file, code);
    item->words = g_new(FwRuleWords, 1);
    if (!fw_rule_split(g_string_chunk_insert(file->strings, code), item->words, &field, &error)) {
        keep_error(file, item, fw_field_name(field), error->message);
    }
}

/* ------------------------------------------------------------------ headers */

static FwSection *
named_section(FwFile *file, FwSectionKind kind, const char *name, FwItem *header)
{
    bool is_set = kind == FW_SECTION_IPSET;
    GHashTable *names = is_set ? file->set_names : file->group_names;

    if (!fw_name_is_valid(name, is_set ? FW_NAME_MAX : FW_GROUP_NAME_MAX)) {
        refuse(file, header, NULL,
               is_set ? "invalid IP set name '%s': expected 2 to 64 letters, digits, '_' or '-', "
                        "starting with a letter"
                      : "invalid group name '%s': expected 2 to 18 letters, digits, '_' or '-', "
                        "starting with a letter",
               name);
        return NULL;
    }
    FwSection *section = g_hash_table_lookup(names, name);
    if (section == NULL) {
        section = section_new(kind);
        section->name = keep(file, name);
        g_hash_table_insert(names, (char *)section->name, section);
        g_ptr_array_add(is_set ? file->sets : file->groups, section);
    }
    if (section->comment == NULL) {
        section->comment = header->comment;
    }
    return section;
}

/* Returns: (nullable): the section that the header @code opens; else @header has an error */
static FwSection *
parse_header(FwFile *file, const char *code, FwItem *header)
{
    bool has_names = file->kind == FW_FILE_CLUSTER || file->kind == FW_FILE_GUEST;

    if (!g_str_has_suffix(code, "]")) {
        refuse(file, header, NULL, "invalid section header '%s': it must end with ']'", code);
        return NULL;
    }
    g_autofree char *word = g_strstrip(g_ascii_strdown(code + 1, (gssize)strlen(code) - 2));
    if (strcmp(word, "options") == 0) {
        return file->options;
    }
    if (strcmp(word, "rules") == 0) {
        return file->rules;
    }
    if (has_names && strcmp(word, "aliases") == 0) {
        return file->aliases;
    }
    if (has_names && g_str_has_prefix(word, "ipset ")) {
        return named_section(file, FW_SECTION_IPSET, word + strlen("ipset "), header);
    }
    if (file->kind == FW_FILE_CLUSTER && g_str_has_prefix(word, "group ")) {
        return named_section(file, FW_SECTION_GROUP, word + strlen("group "), header);
    }
    refuse(file, header, NULL,
           file->kind == FW_FILE_CLUSTER
               ? "unknown section '%s': expected [OPTIONS], [ALIASES], [IPSET NAME], [RULES] or "
                 "[group NAME]"
           : has_names
               ? "unknown section '%s': expected [OPTIONS], [ALIASES], [IPSET NAME] or [RULES]"
               : "unknown section '%s': expected [OPTIONS] or [RULES]",
           code);
    return NULL;
}

/* ------------------------------------------------------------------ lines */

static void
set_code(GString *code, const char *line, size_t length)
{
    g_auto(GStrv) plain = NULL;
    bool ascii = true;

    for (size_t i = 0; i < length; i++) {
        ascii = ascii && (line[i] & 0x80) == 0;
    }
    if (!ascii) { /* no-break and zero-width spaces */
        g_autofree char *part = g_strdup_printf("%.*s\n", (int)length, line);
        plain = q_text_lines(part);
        line = plain[0];
        length = strlen(line);
    }
    g_string_truncate(code, 0);
    bool blank = false;
    for (size_t i = 0; i < length; i++) {
        if (g_ascii_isspace(line[i])) {
            blank = code->len > 0;
            continue;
        }
        if (blank) {
            g_string_append_c(code, ' ');
        }
        /* Control characters would reach terminals through error messages. */
        g_string_append_c(code, g_ascii_iscntrl(line[i]) ? '?' : line[i]);
        blank = false;
    }
}

static const char *
keep_comment(FwFile *file, const char *text)
{
    g_autofree char *comment = g_strstrip(g_utf8_make_valid(text, -1));

    return *comment != '\0' ? keep(file, comment) : NULL;
}

static void
parse_item(Parser *parser, FwItem *item)
{
    switch (parser->section->kind) {
    case FW_SECTION_OPTIONS:
        parse_option(parser->file, parser->code->str, item);
        break;
    case FW_SECTION_ALIASES:
        parse_alias(parser->file, parser->code->str, item);
        break;
    case FW_SECTION_IPSET:
        parse_entry(parser, parser->code->str, item);
        break;
    default:
        parse_rule(parser->file, parser->code->str, item);
    }
    g_array_append_vals(parser->section->items, item, 1);
}

static void
parse_line(Parser *parser, const char *line, int number)
{
    FwFile *file = parser->file;
    size_t length = strcspn(line, "#");
    FwItem item = { .line = number };

    set_code(parser->code, line, length);
    if (parser->code->len == 0) {
        file->has_comments = file->has_comments || line[length] == '#';
        return;
    }
    item.comment = line[length] == '#' ? keep_comment(file, line + length + 1) : NULL;
    if (parser->code->str[0] == '[') {
        parser->section = parse_header(file, parser->code->str, &item);
        parser->below_bad_header = parser->section == NULL;
        if (parser->section != NULL) {
            g_array_append_val(parser->section->headers, number);
        } else {
            g_array_append_val(file->strays, item);
        }
    } else if (parser->section != NULL) {
        parse_item(parser, &item);
    } else if (parser->below_bad_header) {
        g_array_append_val(file->ignored, number);
    } else {
        refuse(file, &item, NULL, "'%s' is outside a section: put it below [OPTIONS] or [RULES]",
               parser->code->str);
        g_array_append_val(file->strays, item);
    }
}

static void
index_items(FwFile *file)
{
    for (guint i = 0; i < file->options->items->len; i++) {
        FwItem *item = &g_array_index(file->options->items, FwItem, i);
        if (item->error == NULL) {
            g_hash_table_insert(file->option_names, (char *)item->name, item);
        }
    }
    for (guint i = 0; i < file->aliases->items->len; i++) {
        FwItem *item = &g_array_index(file->aliases->items, FwItem, i);
        const FwItem *earlier = g_hash_table_lookup(file->alias_names, item->name);

        if (item->error == NULL && earlier == NULL) {
            g_hash_table_insert(file->alias_names, (char *)item->name, item);
        } else if (item->error == NULL && q_cidr_compare(&earlier->prefix, &item->prefix) != 0) {
            refuse(file, item, "name", "alias '%s' is already defined with another address",
                   item->name);
        }
    }
}

static void
split_lines(FwFile *file, const char *text)
{
    g_autofree char **lines = q_text_split_verbatim(file->strings, text);

    file->has_bom = q_text_skip_mark(text) != text;
    file->has_crlf = strstr(text, "\r\n") != NULL;
    file->lines = g_ptr_array_new();
    for (char **line = lines; *line != NULL && (**line != '\0' || line[1] != NULL); line++) {
        g_ptr_array_add(file->lines, *line);
    }
}

FwFile *
fw_file_parse(FwFileKind kind, const char *text)
{
    FwFile *file = g_rc_box_new0(FwFile);
    g_autoptr(GString) code = g_string_new(NULL);
    Parser parser = { .file = file, .code = code };

    file->kind = kind;
    file->strings = g_string_chunk_new(1024);
    file->options = section_new(FW_SECTION_OPTIONS);
    file->aliases = section_new(FW_SECTION_ALIASES);
    file->rules = section_new(FW_SECTION_RULES);
    file->sets = g_ptr_array_new_with_free_func(section_free);
    file->groups = g_ptr_array_new_with_free_func(section_free);
    file->strays = g_array_new(FALSE, FALSE, sizeof(FwItem));
    file->ignored = g_array_new(FALSE, FALSE, sizeof(int));
    file->option_names = fw_table_new();
    file->alias_names = fw_table_new();
    file->set_names = fw_table_new();
    file->group_names = fw_table_new();

    split_lines(file, text != NULL ? text : "");
    for (guint i = 0; i < file->lines->len; i++) {
        parse_line(&parser, file->lines->pdata[i], (int)i + 1);
    }
    index_items(file);
    return file;
}

static void
file_clear(gpointer data)
{
    FwFile *file = data;

    g_hash_table_unref(file->option_names);
    g_hash_table_unref(file->alias_names);
    g_hash_table_unref(file->set_names);
    g_hash_table_unref(file->group_names);
    section_free(file->options);
    section_free(file->aliases);
    section_free(file->rules);
    g_ptr_array_unref(file->sets);
    g_ptr_array_unref(file->groups);
    g_array_unref(file->strays);
    g_array_unref(file->ignored);
    g_ptr_array_unref(file->lines);
    g_string_chunk_free(file->strings);
}

FwFile *
fw_file_ref(FwFile *file)
{
    return g_rc_box_acquire(file);
}

void
fw_file_unref(FwFile *file)
{
    if (file != NULL) {
        g_rc_box_release_full(file, file_clear);
    }
}

const char *
fw_file_line(const FwFile *file, int line)
{
    return file->lines->pdata[line - 1];
}

bool
fw_file_has_content(const FwFile *file)
{
    return file->has_comments || file->options->items->len > 0 || file->aliases->items->len > 0
           || file->rules->items->len > 0 || file->sets->len > 0 || file->groups->len > 0
           || file->strays->len > 0;
}

/* The two versions are equal most of the time, and then share one parsed file. */
static const FwFile *
parsed_version(FwFileKind kind, const char *text, FwFile **parsed, const char *other_text,
               FwFile *other)
{
    if (*parsed == NULL && !fw_text_is_blank(text)) {
        *parsed = other != NULL && strcmp(text, other_text) == 0 ? fw_file_ref(other)
                                                                 : fw_file_parse(kind, text);
    }
    return *parsed;
}

const FwFile *
fw_source_text(FwSource *source)
{
    return parsed_version(source->kind, source->text, &source->parsed_text, source->good,
                          source->parsed_good);
}

const FwFile *
fw_source_good(FwSource *source)
{
    return parsed_version(source->kind, source->good, &source->parsed_good, source->text,
                          source->parsed_text);
}
