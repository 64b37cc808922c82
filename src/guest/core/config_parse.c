#include "guest/core/config_priv.h"
#include <string.h>
#include "base/text_lines.h"

/* Parses a VM's configuration file. Lines that are not understood are kept. */

#define DISABLED_MARK " (disabled)" /* after a section header that is commented out */
#define KEY_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z "_-"

/* "KEY: VALUE", or a known key in another letter case, before a blank or with "=".
 * Returns: (transfer full) (nullable): the key */
static char *
key_of(const char *line, const char **value)
{
    const char *digits = line + strspn(line, KEY_CHARACTERS);
    const char *end = digits + strspn(digits, G_CSET_DIGITS);
    const char *separator = end + strspn(end, " \t");

    if (!g_ascii_isalpha(*line) || (*separator != ':' && *separator != '=')) {
        return NULL;
    }
    *value = separator + 1;
    while (g_ascii_isspace(**value)) {
        (*value)++;
    }
    g_autofree char *written = g_strndup(line, end - line);
    g_autofree char *lower = g_ascii_strdown(written, -1);
    bool is_plain = g_ascii_islower(*line) && *end == ':';
    if (is_plain && strcmp(written, lower) == 0) {
        return g_steal_pointer(&written);
    }
    return guest_key_find(lower, NULL) != NULL ? g_steal_pointer(&lower)
           : is_plain                          ? g_steal_pointer(&written)
                                               : NULL;
}

char *
guest_verbatim_key(const char *line)
{
    const char *value;
    char *key = key_of(line, &value);

    return key != NULL ? key : g_strdup("");
}

static void
keep_verbatim(GuestSection *section, const char *line)
{
    if (section->verbatim_keys == NULL) {
        section->verbatim_keys = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    }
    g_hash_table_add(section->verbatim_keys, guest_verbatim_key(line));
    g_ptr_array_add(section->verbatim, g_strdup(line));
}

static void
warn(GuestConfig *config, int line, const char *format, const char *detail)
{
    g_autofree char *text = g_strdup_printf(format, detail);

    g_ptr_array_add(config->warnings, g_strdup_printf("line %d: %s", line, text));
}

/* Of one letter too: none is made so here, but files have them. */
static bool
is_snapshot_name(const char *name)
{
    return g_ascii_isalpha(*name) && name[strspn(name, KEY_CHARACTERS G_CSET_DIGITS)] == '\0'
           && g_ascii_strcasecmp(name, "pending") != 0;
}

/* Puts @section in @table; one of that name that is there already loses. */
static GuestSection *
replace_section(GuestConfig *config, GHashTable *table, SectionKind kind, const char *name,
                int line)
{
    GuestSection *section = guest_section_new(kind, name);

    if (g_hash_table_contains(table, name)) {
        warn(config, line, "duplicate section [%s]; using the second", name);
    }
    g_hash_table_insert(table, g_strdup(name), section);
    return section;
}

static GuestSection *
open_section(GuestConfig *config, const char *line, int number)
{
    const char *close = strrchr(line, ']');
    g_autofree char *name =
        close != NULL ? g_strndup(line + 1, close - line - 1) : g_strdup(line + 1);

    if (close != NULL && close[1] == '\0') {
        if (g_ascii_strcasecmp(name, "PENDING") == 0) {
            if (!guest_section_is_empty(config->pending)
                || g_hash_table_size(config->deletions) > 0) {
                warn(config, number, "duplicate section [%s]; using the second", name);
                g_hash_table_remove_all(config->deletions);
                guest_section_free(config->pending);
                config->pending = guest_section_new(SECTION_PENDING, "PENDING");
            }
            return config->pending;
        }
        if (strcmp(name, CLOUDINIT) == 0 || strcmp(name, "special:fleecing") == 0) {
            return replace_section(config, config->special, SECTION_SPECIAL, name, number);
        }
        if (is_snapshot_name(name)) {
            return replace_section(config, config->snapshots, SECTION_SNAPSHOT, name, number);
        }
    }
    warn(config, number, "unknown section '%s'; it is kept unchanged", line);
    GuestSection *unknown = guest_section_new(SECTION_UNKNOWN, line);
    g_ptr_array_add(config->unknown, unknown);
    return unknown;
}

static void
parse_deletions(GuestConfig *config, const char *value)
{
    g_auto(GStrv) parts = g_strsplit_set(value, ",; \t\r\v\f", -1);

    for (int i = 0; parts[i] != NULL; i++) {
        bool force = parts[i][0] == '!';

        if (parts[i][force] != '\0') {
            g_hash_table_insert(config->deletions, g_strdup(parts[i] + force),
                                force ? g_strdup("!") : NULL);
        }
    }
}

static void
append_description(GuestSection *section, const char *encoded)
{
    if (section->encoded == NULL) {
        section->encoded = g_string_new(encoded);
    } else {
        g_string_append(g_string_append_c(section->encoded, '\n'), encoded);
    }
}

/* The description is decoded once, at the end of its section: per line it would be quadratic. */
static void
close_section(GuestSection *section)
{
    if (section->encoded != NULL) {
        g_autofree char *encoded = g_string_free(g_steal_pointer(&section->encoded), FALSE);

        g_hash_table_insert(section->values, g_strdup("description"),
                            g_strchomp(guest_decode_text(encoded)));
    }
}

/* What older files write differently. */
static char *
modernize(char **key, const char *value)
{
    const GuestKey *row;

    if (strcmp(*key, "cdrom") == 0) {
        g_free(*key);
        *key = g_strdup("ide2");
    } else if (strcmp(*key, "smp") == 0) {
        g_free(*key);
        *key = g_strdup("sockets");
    }
    row = guest_key_find(*key, NULL);
    if (row != NULL && guest_key_is_disk(row) && strpbrk(value, ":/") == NULL) {
        size_t file = strcspn(value, ",");
        g_autofree char *name = g_strndup(value, file);

        if (strchr(name, '=') == NULL && !q_is_word_of("none cdrom", name) && *name != '\0') {
            return g_strdup_printf("local:%s", value);
        }
    }
    size_t length = strlen(value);
    if (row != NULL && strcmp(row->name, "args") != 0 && length >= 2 && value[0] == '"'
        && value[length - 1] == '"') {
        return g_strndup(value + 1, length - 2);
    }
    return g_strdup(value);
}

/* Removes a comment from @value if the value is valid only without it, so that "#" stays a part of
 * a password or a file name. Returns: (transfer full) (nullable): the comment */
static char *
take_remark(char **key, const char *raw, char **value)
{
    const GuestKey *row = guest_key_find(*key, NULL);
    const char *remark = strchr(raw, '#');

    while (remark != NULL && (remark == raw || !g_ascii_isspace(remark[-1]))) {
        remark = strchr(remark + 1, '#');
    }
    if (row == NULL || remark == NULL) {
        return NULL;
    }
    g_autofree char *before = g_strchomp(g_strndup(raw, (size_t)(remark - raw)));
    g_autofree char *plain = modernize(key, before);
    g_autofree char *with = guest_key_check(row, *value, Q_PROPERTY_STRICT, NULL);
    g_autofree char *without = guest_key_check(row, plain, Q_PROPERTY_STRICT, NULL);
    if (with != NULL || without == NULL) {
        return NULL;
    }
    g_free(*value);
    *value = g_steal_pointer(&plain);
    return g_strdup(remark);
}

static void
parse_value(GuestConfig *config, GuestSection *section, const char *line, char *key,
            const char *raw, int number)
{
    g_autofree char *name = key;
    bool was_smp = strcmp(key, "smp") == 0;
    g_autofree char *value = modernize(&name, raw);
    const GuestKey *row = guest_key_find(name, NULL);
    g_autoptr(GError) error = NULL;

    if (section->kind == SECTION_PENDING && strcmp(name, "delete") == 0) {
        parse_deletions(config, value);
        return;
    }
    if (strcmp(name, "description") == 0) {
        g_autofree char *encoded = guest_encode_text(value);
        append_description(section, encoded);
        return;
    }
    g_autofree char *remark = section->kind != SECTION_SPECIAL && guest_get(section, name) == NULL
                                  ? take_remark(&name, raw, &value)
                                  : NULL;
    char *kept = row == NULL || section->kind == SECTION_SPECIAL
                     ? g_strdup(value)
                     : guest_key_check(row, value, Q_PROPERTY_LENIENT, &error);
    if (kept == NULL) {
        g_assert(error != NULL);
        g_ptr_array_add(config->warnings,
                        g_strdup_printf("line %d: %s: %s", number, name, error->message));
        keep_verbatim(section, line);
        return;
    }
    if (g_hash_table_contains(section->values, name)) {
        warn(config, number, "duplicate key '%s'; using the last", name);
    }
    if (config->visit != NULL && section->kind != SECTION_SPECIAL) {
        config->visit(number, name, kept, section->kind == SECTION_SNAPSHOT, config->visit_data);
    }
    section->was_smp = section->was_smp || was_smp;
    g_hash_table_insert(section->values, g_strdup(name), kept);
    guest_set_remark(section, name, g_steal_pointer(&remark));
    if (section->was_smp) {
        g_hash_table_remove(section->values, "cores");
    }
}

/* "KEY: VALUE"; the key alone on the left. Returns (transfer full) the key, or NULL. */
static char *
split_key(const char *line, const char **value)
{
    g_autofree char *key = key_of(line, value);

    return key != NULL && (**value != '\0' || strcmp(key, "boot") == 0) ? g_steal_pointer(&key)
                                                                        : NULL;
}

static void
parse_line(GuestConfig *config, GuestSection *section, char *line, int number)
{
    const char *value;

    if (section->kind == SECTION_UNKNOWN) {
        keep_verbatim(section, line);
        return;
    }
    if (*line == '#') {
        append_description(section, line + 1);
        return;
    }
    if (strcmp(line, "tags:") == 0) { /* what Proxmox VE writes after the last tag is removed */
        return;
    }
    char *key = split_key(line, &value);
    if (key == NULL) {
        warn(config, number, "'%s' is not 'KEY: VALUE'; the line is kept unchanged", line);
        keep_verbatim(section, line);
        return;
    }
    bool is_respelled = !g_str_has_prefix(line, key) || line[strlen(key)] != ':';
    if (is_respelled && g_hash_table_contains(section->values, key)) {
        warn(config, number, "'%s' is ignored: the option is already set above", line);
        keep_verbatim(section, line);
        g_free(key);
        return;
    }
    parse_value(config, section, line, key, value, number);
}

/* What follows "#" in "#[NAME]"; NULL for any other line. */
static const char *
commented_header(const char *line)
{
    const char *text = line + strspn(line, "# \t");

    return line[strspn(line, " \t")] == '#' && *text == '[' && strchr(text, ']') != NULL ? text
                                                                                         : NULL;
}

/* Whether @lines[@at] is a section header that is commented out, so that the lines below it must
 * not count for @section. A line of a description precedes all keys, and below a heading such as
 * "# [network]" come neither a snapshot's time nor keys that the VM has already. */
static bool
is_disabled_header(const GuestConfig *config, const GuestSection *section, char **lines, int at)
{
    const char *header = commented_header(lines[at]);

    if (header == NULL
        || (g_hash_table_size(section->values) == 0 && (at == 0 || *lines[at - 1] != '\0'))) {
        return false;
    }
    if (g_str_has_suffix(header, DISABLED_MARK) || g_ascii_strcasecmp(header, "[PENDING]") == 0
        || g_str_has_prefix(header, "[special:")) {
        return true;
    }
    for (char **line = lines + at + 1; *line != NULL && commented_header(*line) == NULL; line++) {
        const char *text = *line + strspn(*line, " \t"), *value;
        g_autofree char *key = key_of(text, &value);

        if (*text == '[') {
            break;
        }
        if (key != NULL
            && (strcmp(key, "snaptime") == 0 || g_hash_table_contains(config->main->values, key))) {
            return true;
        }
    }
    return false;
}

static GuestSection *
open_disabled_section(GuestConfig *config, const char *line, int number)
{
    g_autofree char *name =
        g_strconcat(line, g_str_has_suffix(line, DISABLED_MARK) ? "" : DISABLED_MARK, NULL);
    GuestSection *section = guest_section_new(SECTION_UNKNOWN, name);

    warn(config, number, "'%s' is commented out; the lines of that section are ignored", line);
    g_ptr_array_add(config->unknown, section);
    return section;
}

GuestConfig *
guest_config_parse(const char *text)
{
    return guest_config_parse_lines(text, NULL, NULL);
}

GuestConfig *
guest_config_parse_lines(const char *text, GuestLineFunc visit, gpointer data)
{
    GuestConfig *config = g_new0(GuestConfig, 1);
    g_auto(GStrv) lines = q_text_lines(text);

    config->visit = visit;
    config->visit_data = data;
    config->main = guest_section_new(SECTION_MAIN, "");
    config->pending = guest_section_new(SECTION_PENDING, "PENDING");
    config->deletions = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    config->special = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, guest_section_free);
    config->snapshots = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, guest_section_free);
    config->unknown = g_ptr_array_new_with_free_func(guest_section_free);
    config->warnings = g_ptr_array_new_with_free_func(g_free);
    GuestSection *section = config->main;
    for (int i = 0; lines[i] != NULL; i++) {
        /* A snapshot's values must not count for the guest because its head is indented. */
        char *line = lines[i] + strspn(lines[i], " \t");

        if (*line == '[') {
            close_section(section);
            section = open_section(config, line, i + 1);
        } else if (is_disabled_header(config, section, lines, i)) {
            close_section(section);
            section = open_disabled_section(config, line, i + 1);
        } else if (*line != '\0') {
            parse_line(config, section, section->kind == SECTION_UNKNOWN ? lines[i] : line, i + 1);
        }
    }
    close_section(section);
    return config;
}
