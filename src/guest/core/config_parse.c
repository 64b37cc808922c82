#include "guest/core/config_priv.h"
#include <string.h>
#include "base/text_lines.h"

/* Parses a VM's configuration file. Lines that are not understood are kept. */

#define DISABLED_MARK " (disabled)" /* after a section header that is commented out */
#define LOST_HEADER "#[header missing]"
#define NOT_UNDERSTOOD "may be a disk, and is not understood"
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

static gboolean
is_disk_key(gpointer key, gpointer value, gpointer unused)
{
    return guest_key_has_volume(guest_key_find(key, NULL));
}

/* Its lines may be all that names a volume. */
static void
keep_replaced_snapshot(GuestConfig *config, const char *name, int line)
{
    g_autofree char *key = NULL;
    GuestSection *first = NULL;

    g_hash_table_steal_extended(config->snapshots, name, (gpointer *)&key, (gpointer *)&first);
    first->kind = SECTION_UNKNOWN;
    g_free(first->name);
    first->name = g_strdup_printf("#[%s]" DISABLED_MARK, name);
    g_ptr_array_add(config->unknown, first);
    guest_note_fault(config, (GuestLineFault){ line, false, "repeats the name of a snapshot" });
}

/* Puts @section in @table; one of that name that is there already loses. */
static GuestSection *
replace_section(GuestConfig *config, GHashTable *table, SectionKind kind, const char *name,
                int line)
{
    GuestSection *section = guest_section_new(kind, name);

    if (g_hash_table_contains(table, name)) {
        warn(config, line, "duplicate section [%s]; using the second", name);
        const GuestSection *first = g_hash_table_lookup(table, name);
        if (kind == SECTION_SNAPSHOT
            && g_hash_table_find(first->values, is_disk_key, NULL) != NULL) {
            keep_replaced_snapshot(config, name, line);
        }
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

    if (*line == '[' && close != NULL && close[1] == '\0') {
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
close_section(GuestConfig *config, GuestSection *section)
{
    guest_judge_suspects(config, section);
    for (guint i = 0; i < config->suspects->len; i++) {
        const GuestSuspect *suspect = &g_array_index(config->suspects, GuestSuspect, i);

        /* As a part of the description, a disk's line would be encoded and forgotten. */
        if (suspect->text[0] == '#' && suspect->is_fault) {
            warn(config, suspect->fault.line, "'%s' is commented out", suspect->text);
            keep_verbatim(section, suspect->text);
        } else if (suspect->text[0] == '#') {
            append_description(section, suspect->text + 1);
        }
    }
    g_array_set_size(config->suspects, 0);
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

/* @value replaces the earlier value of @key. */
static void
keep_shadowed(GuestConfig *config, GuestSection *section, const char *key, const char *value,
              int number)
{
    const char *earlier = guest_get(section, key);
    size_t length = strcspn(earlier, ",");
    guint suspects = config->suspects->len;

    if (strcspn(value, ",") == length && strncmp(earlier, value, length) == 0) {
        return;
    }
    g_autofree char *line = g_strdup_printf("%s: %s", key, earlier);
    guest_suspect_line(config, section, line, number, "repeats the key of another disk");
    if (config->suspects->len > suspects) {
        if (section->shadowed == NULL) {
            section->shadowed = g_ptr_array_new_with_free_func(g_free);
        }
        g_ptr_array_add(section->shadowed, g_steal_pointer(&line));
    }
}

/* A key that is not known, or a value that has swallowed the next line. */
static void
suspect_value(GuestConfig *config, const GuestSection *section, const GuestKey *row,
              const char *line, const char *value, int number)
{
    if (row == NULL
        && (strpbrk(value, ":/") != NULL || g_ascii_tolower(*line) == 'p'
            || strcmp(value, "ovmf") == 0)) {
        guest_suspect_line(config, section, line, number, NOT_UNDERSTOOD);
    } else if (row != NULL && strstr(value, ": ") != NULL && strcmp(row->name, "args") != 0) {
        g_autofree char *volume = guest_line_volume(strstr(value, ": "));

        if (volume != NULL) {
            guest_suspect_line(config, section, volume, number, NOT_UNDERSTOOD);
        }
    }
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
        guest_suspect_line(config, section, line, number, NOT_UNDERSTOOD);
        return;
    }
    suspect_value(config, section, row, line, kept, number);
    if (g_hash_table_contains(section->values, name)) {
        warn(config, number, "duplicate key '%s'; using the last", name);
        if (guest_key_has_volume(row)) {
            keep_shadowed(config, section, name, kept, number);
        }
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

/* A command encodes the colons of a description, so only an editor writes "#scsi0: local:…". A
 * restore by Proxmox VE does too, for a disk that was excluded from the backup. */
static bool
is_commented_disk(const char *line)
{
    const char *value;
    g_autofree char *key = split_key(line + strspn(line, "# \t"), &value);
    const GuestKey *row = key != NULL ? guest_key_find(key, NULL) : NULL;
    size_t length = row != NULL ? strcspn(value, ", \t") : 0;

    return row != NULL && guest_key_has_volume(row) && row->properties != guest_unused_rows
           && strcspn(value, ":/") + 1 < length
           && !q_matches(".*,(media=cdrom|backup=(0|no|off|false))\\b.*", value);
}

static void
parse_line(GuestConfig *config, GuestSection *section, char *line, int number)
{
    const char *value;

    if (section->kind == SECTION_UNKNOWN) {
        keep_verbatim(section, line);
        if (line[strspn(line, " \t")] != '#') {
            guest_suspect_line(config, section, line, number, "is a disk of an unknown section");
        }
        return;
    }
    if (*line == '#') {
        guint suspects = config->suspects->len;

        if (is_commented_disk(line)) {
            guest_suspect_line(config, section, line, number, "is a disk, and is commented out");
        }
        if (config->suspects->len == suspects) {
            append_description(section, line + 1);
        }
        return;
    }
    if (strcmp(line, "tags:") == 0) { /* what Proxmox VE writes after the last tag is removed */
        return;
    }
    char *key = split_key(line, &value);
    if (key == NULL) {
        warn(config, number, "'%s' is not 'KEY: VALUE'; the line is kept unchanged", line);
        keep_verbatim(section, line);
        guest_suspect_line(config, section, line, number, NOT_UNDERSTOOD);
        return;
    }
    bool is_respelled = !g_str_has_prefix(line, key) || line[strlen(key)] != ':';
    if (is_respelled && g_hash_table_contains(section->values, key)) {
        warn(config, number, "'%s' is ignored: the option is already set above", line);
        keep_verbatim(section, line);
        guest_suspect_line(config, section, line, number, "repeats the key of another disk");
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

/* Whether @lines[@at] begins a snapshot whose header is deleted or garbled. Its values must not
 * replace those of @section. */
static bool
has_lost_header(const GuestSection *section, char **lines, int at)
{
    if (at == 0 || *lines[at - 1] != '\0' || section->kind == SECTION_UNKNOWN
        || g_hash_table_size(section->values) == 0
        || (section->kind == SECTION_SNAPSHOT && guest_get(section, "snaptime") == NULL)) {
        return false;
    }
    for (char **line = lines + at; *line != NULL && **line != '\0'; line++) {
        const char *text = *line + strspn(*line, " \t");

        if (*text == '[' || commented_header(text) != NULL) {
            break;
        }
        if (g_str_has_prefix(text, "snaptime:")) {
            return true;
        }
    }
    return false;
}

/* "NAME]" */
static bool
has_lost_bracket(const char *line)
{
    size_t length = strspn(line, KEY_CHARACTERS G_CSET_DIGITS);

    return length > 0 && strcmp(line + length, "]") == 0;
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

/* The file ends within a key, so more lines may have followed. */
static void
suspect_end(GuestConfig *config, const GuestSection *section, char **lines)
{
    guint count = g_strv_length(lines);
    const char *last = count > 0 ? lines[count - 1] : "";

    if (g_ascii_islower(*last) && last[strspn(last, KEY_CHARACTERS G_CSET_DIGITS)] == '\0') {
        guest_note_fault(
            config, (GuestLineFault){ (int)count, section->kind == SECTION_MAIN, "is cut off" });
    }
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
    config->suspects = g_array_new(FALSE, FALSE, sizeof(GuestSuspect));
    g_array_set_clear_func(config->suspects, guest_suspect_clear);
    GuestSection *section = config->main;
    for (int i = 0; lines[i] != NULL; i++) {
        /* A snapshot's values must not count for the guest because its head is indented. */
        char *line = lines[i] + strspn(lines[i], " \t");

        if (*line == '[' || has_lost_bracket(line)) {
            close_section(config, section);

            bool interrupts = section->kind == SECTION_MAIN && (i == 0 || *lines[i - 1] != '\0');
            section = open_section(config, line, i + 1);
            section->may_be_main =
                section->kind == SECTION_UNKNOWN
                && (interrupts || strpbrk(line, G_CSET_a_2_z G_CSET_A_2_Z) == NULL);
        } else if (is_disabled_header(config, section, lines, i)) {
            close_section(config, section);
            section = open_disabled_section(config, line, i + 1);
        } else if (*line != '\0') {
            if (has_lost_header(section, lines, i)) {
                close_section(config, section);
                warn(config, i + 1, "%s", "a snapshot has no header [NAME]; its lines are ignored");
                section = guest_section_new(SECTION_UNKNOWN, LOST_HEADER DISABLED_MARK);
                g_ptr_array_add(config->unknown, section);
            }
            parse_line(config, section, section->kind == SECTION_UNKNOWN ? lines[i] : line, i + 1);
        }
    }
    suspect_end(config, section, lines);
    close_section(config, section);
    g_clear_pointer(&config->suspects, g_array_unref);
    return config;
}
