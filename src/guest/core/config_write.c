#include "guest/core/config_priv.h"
#include <string.h>
#include "base/round_trip.h"
#include "base/sorted.h"
#include "guest/core/round_trip.h"

/* Writes a VM's configuration file, and checks that it reads back unchanged. */

static void
write_description(const GuestSection *section, GString *out)
{
    const char *text = guest_get(section, "description");

    if (text == NULL) {
        return;
    }
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *encoded = guest_encode_text(lines[i]);
        g_string_append_printf(out, "#%s\n", encoded);
    }
    if (lines[0] == NULL && section->kind == SECTION_PENDING) {
        g_string_append(out, "#\n"); /* to be empty from the next start on */
    }
}

/* The parser trims a value, and then removes one pair of quotes from a string. */
static bool
needs_quotes(const char *key, const char *value)
{
    const GuestKey *row = guest_key_find(key, NULL);
    size_t length = strlen(value);

    return row != NULL && row->type == GUEST_STRING && strcmp(key, "args") != 0 && length > 0
           && (g_ascii_isspace(value[0]) || g_ascii_isspace(value[length - 1])
               || (length >= 2 && value[0] == '"' && value[length - 1] == '"'));
}

static void
write_values(const GuestSection *section, GString *out)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(section->values);

    /* Without the line that replaces it, such a line would count again. */
    for (guint i = 0; section->shadowed != NULL && i < section->shadowed->len; i++) {
        const char *line = section->shadowed->pdata[i];
        g_autofree char *key = guest_verbatim_key(line);

        g_string_append_printf(out, "%s%s\n", guest_get(section, key) != NULL ? "" : ";", line);
    }
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        const char *value = g_hash_table_lookup(section->values, key);
        const char *quote = needs_quotes(key, value) ? "\"" : "";
        const char *remark =
            section->remarks != NULL ? g_hash_table_lookup(section->remarks, key) : NULL;
        bool may_be_empty = strcmp(key, "boot") == 0 && section->kind != SECTION_UNKNOWN;

        if (strcmp(key, "description") != 0 && (*value != '\0' || may_be_empty)) {
            g_string_append_printf(out, "%s: %s%s%s%s%s\n", key, quote, value, quote,
                                   remark != NULL ? " " : "", remark != NULL ? remark : "");
        }
    }
    for (guint i = 0; i < section->verbatim->len; i++) {
        g_autofree char *key = guest_verbatim_key(section->verbatim->pdata[i]);

        if (g_hash_table_contains(section->verbatim_keys, key)) {
            g_string_append_printf(out, "%s\n", (char *)section->verbatim->pdata[i]);
        }
    }
}

static void
write_section(const GuestSection *section, GString *out)
{
    write_description(section, out);
    write_values(section, out);
}

static void
write_pending(const GuestConfig *config, GString *out)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(config->deletions);

    if (guest_section_is_empty(config->pending) && keys->len == 0) {
        return;
    }
    g_string_append(out, "\n[PENDING]\n");
    write_description(config->pending, out);
    if (keys->len > 0) {
        g_string_append(out, "delete: ");
        for (guint i = 0; i < keys->len; i++) {
            const char *force = g_hash_table_lookup(config->deletions, keys->pdata[i]);
            g_string_append_printf(out, "%s%s%s", i > 0 ? "," : "", force != NULL ? force : "",
                                   (char *)keys->pdata[i]);
        }
        g_string_append_c(out, '\n');
    }
    write_values(config->pending, out);
}

static bool
has_cloudinit_drive(const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(section->values);

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *row = guest_key_find(keys->pdata[i], NULL);
        const char *value = g_hash_table_lookup(section->values, keys->pdata[i]);

        if (row != NULL && guest_key_is_disk(row)
            && g_regex_match_simple("vm-\\d+-cloudinit", value, 0, 0)) {
            return true;
        }
    }
    return false;
}

/* Volumes that are in use again are not unused any more. */
static void
drop_used_unused(const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(section->values);
    g_autoptr(GHashTable) used = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *row = guest_key_find(keys->pdata[i], NULL);
        g_autoptr(QPropertyString) drive =
            row != NULL && row->properties != NULL && row->properties != guest_unused_rows
                ? guest_get_properties(section, keys->pdata[i], NULL)
                : NULL;
        const char *file = drive != NULL ? q_property_get(drive, "file", NULL) : NULL;

        if (file != NULL) {
            g_hash_table_add(used, g_strdup(file));
        }
    }
    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *row = guest_key_find(keys->pdata[i], NULL);
        g_autoptr(QPropertyString) unused =
            row != NULL && row->properties == guest_unused_rows
                ? guest_get_properties(section, keys->pdata[i], NULL)
                : NULL;

        if (unused != NULL && g_hash_table_contains(used, q_property_get(unused, "file", ""))) {
            g_hash_table_remove(section->values, keys->pdata[i]);
        }
    }
}

static void
write_named(GHashTable *table, GString *out, bool cloudinit)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(table);

    for (guint i = 0; i < names->len; i++) {
        const GuestSection *section = g_hash_table_lookup(table, names->pdata[i]);

        if (cloudinit || strcmp(names->pdata[i], CLOUDINIT) != 0) {
            g_string_append_printf(out, "\n[%s]\n", (char *)names->pdata[i]);
            write_section(section, out);
        }
    }
}

char *
guest_config_text(const GuestConfig *config)
{
    GString *out = g_string_new(NULL);

    drop_used_unused(config->main);
    write_section(config->main, out);
    write_pending(config, out);
    write_named(config->special, out, has_cloudinit_drive(config->main));
    write_named(config->snapshots, out, true);
    for (guint i = 0; i < config->unknown->len; i++) {
        const GuestSection *section = config->unknown->pdata[i];

        g_string_append_printf(out, "\n%s\n", section->name);
        write_section(section, out);
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ reading it back */

/* The file cannot hold trailing white space of a description, and an empty value means "unset". */
static char *
comparable(const GuestSection *section, const char *key)
{
    const char *value = guest_get(section, key);
    char *copy = g_strdup(value != NULL ? value : "");

    return strcmp(key, "description") == 0 ? g_strchomp(copy) : copy;
}

/* Returns: (transfer none) (nullable): a key of @section that has another value in @other */
static const char *
first_difference(const GuestSection *section, const GuestSection *other)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *mine = comparable(section, keys->pdata[i]);
        g_autofree char *theirs = comparable(other, keys->pdata[i]);

        if (strcmp(mine, theirs) != 0) {
            return keys->pdata[i];
        }
    }
    return NULL;
}

static bool
same_section(const GuestSection *wanted, const GuestSection *read, GError **error)
{
    const char *key = first_difference(wanted, read);

    if (key == NULL) {
        key = first_difference(read, wanted);
    }
    return key == NULL || q_round_trip_refuse(error, key, guest_get(wanted, key));
}

static bool
same_deletions(GHashTable *wanted, GHashTable *read, GError **error)
{
    GHashTableIter iter;
    gpointer key, force, read_force;
    bool same = g_hash_table_size(wanted) == g_hash_table_size(read);

    g_hash_table_iter_init(&iter, wanted);
    while (same && g_hash_table_iter_next(&iter, &key, &force)) {
        same = g_hash_table_lookup_extended(read, key, NULL, &read_force)
               && g_strcmp0(force, read_force) == 0;
    }
    return same || q_round_trip_refuse(error, "delete", NULL);
}

static bool
same_snapshots(const GuestConfig *wanted, const GuestConfig *read, GError **error)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(wanted);
    g_autoptr(GPtrArray) read_names = guest_config_snapshots(read);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        const GuestSection *section = guest_config_snapshot(read, name);

        if (section == NULL) {
            return q_round_trip_refuse(error, "snapname", name);
        }
        if (!same_section(guest_config_snapshot(wanted, name), section, error)) {
            return false;
        }
    }
    return names->len == read_names->len || q_round_trip_refuse(error, "snapname", NULL);
}

/* The writer drops this section together with the cloud-init drive. */
static bool
same_cloudinit(const GuestConfig *wanted, GuestConfig *read, GError **error)
{
    const GuestSection *section = guest_config_cloudinit(read, false);
    const GuestSection *mine = guest_config_cloudinit((GuestConfig *)wanted, false);

    if (section == NULL) {
        return true;
    }
    return mine != NULL ? same_section(mine, section, error)
                        : q_round_trip_refuse(error, "special:cloudinit", NULL);
}

char *
guest_config_checked_text(const GuestConfig *config, GError **error)
{
    g_autofree char *text = guest_config_text(config);
    g_autoptr(GuestConfig) read = guest_config_parse(text);
    bool same = same_section(guest_config_main(config), guest_config_main(read), error)
                && same_section(guest_config_pending(config), guest_config_pending(read), error)
                && same_deletions(guest_deletions(config), guest_deletions(read), error)
                && same_cloudinit(config, read, error) && same_snapshots(config, read, error);

    return same ? g_steal_pointer(&text) : NULL;
}

bool
guest_value_round_trips(const char *key, const char *value, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);

    guest_set(guest_config_main(config), key, value);
    g_autofree char *text = guest_config_checked_text(config, NULL);
    return text != NULL || q_round_trip_refuse(error, NULL, value);
}
