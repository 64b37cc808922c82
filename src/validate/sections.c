#include "validate/validate_priv.h"
#include <string.h>
#include "base/section_repeat.h"
#include "base/string_list.h"

/* The parsers of section files name the section of a mistake, but not its line. The line is that of
 * the key without which the message disappears. */

enum { KEYS_SEARCHED_MAX = 64 };

/* Returns: (transfer full): the messages about @section without the key @omitted (nullable) */
static GPtrArray *
parse_without(SectionParser parser, const QSection *section, const char *omitted)
{
    g_autoptr(QSectionConfig) file = q_section_config_parse(NULL);
    QSection *copy =
        q_section_config_add(file, q_section_type(section), q_section_id(section), NULL);
    g_autoptr(GPtrArray) keys = q_section_keys(section);
    GPtrArray *warnings = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < keys->len; i++) {
        if (g_strcmp0(keys->pdata[i], omitted) != 0) {
            q_section_set(copy, keys->pdata[i], q_section_get(section, keys->pdata[i], NULL));
        }
    }
    parser(file, copy, warnings);
    /* The copy has no line numbers. validate_inactive() reports such faults from the file. */
    for (guint i = warnings->len; i-- > 0;) {
        if (g_regex_match_simple("\\bline [0-9]+: ", warnings->pdata[i], G_REGEX_RAW, 0)) {
            g_ptr_array_remove_index(warnings, i);
        }
    }
    return warnings;
}

static guint
count_missing(GPtrArray *messages, GPtrArray *from)
{
    guint count = 0;

    for (guint i = 0; i < messages->len; i++) {
        count += !q_strings_contain(from, messages->pdata[i]);
    }
    return count;
}

static void
report_section(Validation *check, SectionParser parser, const QSection *section)
{
    g_autoptr(GPtrArray) warnings = parse_without(parser, section, NULL);
    g_autoptr(GPtrArray) keys = q_section_keys(section);
    g_autofree struct {
        const char *key;
        guint changes;
    } *causes = g_malloc0_n(warnings->len + 1, sizeof *causes);

    for (guint k = 0; warnings->len > 0 && keys->len <= KEYS_SEARCHED_MAX && k < keys->len; k++) {
        g_autoptr(GPtrArray) rest = parse_without(parser, section, keys->pdata[k]);
        /* Omitting a required key can hide all other messages, so the smallest change wins. */
        guint changes = count_missing(warnings, rest) + count_missing(rest, warnings);

        for (guint i = 0; i < warnings->len; i++) {
            if (!q_strings_contain(rest, warnings->pdata[i])
                && (causes[i].key == NULL || changes < causes[i].changes)) {
                causes[i].key = keys->pdata[k];
                causes[i].changes = changes;
            }
        }
    }
    for (guint i = 0; i < warnings->len; i++) {
        problem_add_warning(check, q_section_line_number(section, causes[i].key, NULL),
                            warnings->pdata[i]);
    }
}

void
validate_sections(Validation *check, SectionParser parser, SectionCheck more)
{
    g_autoptr(QSectionConfig) file = q_section_config_parse(check->text);
    const GPtrArray *sections = q_section_config_sections(file);

    problem_add_warnings(check, q_section_config_warnings(file));
    for (guint i = 0; i < sections->len; i++) {
        if (parser != NULL) {
            report_section(check, parser, sections->pdata[i]);
        }
        if (more != NULL) {
            more(check, sections->pdata[i]);
        }
    }
}

void
validate_inactive(Validation *check, const QSection *section, char *fault, const char *effect)
{
    char *cause;

    if (fault == nullptr) {
        return;
    }
    int line = (int)g_ascii_strtoll(fault + strlen("line "), &cause, 10);
    problem_replace(check, line, "'%s: %s'%s, so %s", q_section_type(section),
                    q_section_id(section), cause, effect);
    g_free(fault);
}

void
validate_reference_list(Validation *check, const QSection *section, const char *key,
                        const char *kind)
{
    g_auto(GStrv) values = q_section_get_all(section, key);

    for (char **value = values; *value != NULL; value++) {
        g_auto(GStrv) names = q_split_list(*value);

        for (char **name = names; *name != NULL; name++) {
            validate_reference(check, q_section_line_number(section, key, *value), kind, *name);
        }
    }
}
