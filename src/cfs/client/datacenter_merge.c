#include "cfs/client/datacenter_merge.h"
#include <string.h>
#include "base/text_lines.h"
#include "cfs/client/datacenter.h"

/* The keys that Proxmox VE has. Every other key of these options is Quorate's, so a new one needs
 * no entry. Source: Proxmox VE documentation, datacenter.cfg. */
/* clang-format off */
static const struct {
    const char *option, *keys;
} proxmox_keys[] = {
    { "crs",         "ha ha-rebalance-on-start ha-auto-rebalance ha-auto-rebalance-threshold ha-auto-rebalance-method "
                     "ha-auto-rebalance-hold-duration ha-auto-rebalance-margin" },
    { "ha",          "shutdown_policy" },
    { "migration",   "type network" },
    { "replication", "type network" },
};
/* clang-format on */

bool
datacenter_is_key(const char *name)
{
    g_auto(GStrv) parts = g_strsplit(name, ".", 2);
    const QPropertyRow *row = g_strv_length(parts) == 2 ? datacenter_properties(parts[0]) : NULL;

    while (row != NULL && row->name != NULL && strcmp(row->name, parts[1]) != 0) {
        row++;
    }
    return row != NULL && row->name != NULL;
}

static bool
is_listed(char **names, const char *name)
{
    return names != NULL && g_strv_contains((const char *const *)names, name);
}

/* Returns: (transfer full) (nullable): "OPTION.KEY" of one @part of a value; NULL if it is invalid
 */
static char *
key_of(const char *option, const char *part)
{
    const QPropertyRow *rows = datacenter_properties(option);
    g_autoptr(QPropertyString) parsed =
        q_property_string_parse(rows, part, Q_PROPERTY_STRICT, NULL);

    for (const QPropertyRow *row = rows; parsed != NULL && row->name != NULL; row++) {
        if (q_property_get(parsed, row->name, NULL) != NULL) {
            return g_strdup_printf("%s.%s", option, row->name);
        }
    }
    return NULL;
}

static bool
has_key(const char *option, const char *value, const char *key)
{
    g_auto(GStrv) parts = g_strsplit(value, ",", -1);

    for (char **part = parts; *part != NULL; part++) {
        g_autofree char *other = key_of(option, *part);

        if (g_strcmp0(other, key) == 0) {
            return true;
        }
    }
    return false;
}

static void
append_part(GString *value, const char *part)
{
    g_string_append_printf(value, "%s%s", value->len > 0 ? "," : "", part);
}

/* Returns: (transfer full) (nullable): the parts of the stored option; NULL if it is not set */
static char **
stored_parts(const char *text, const char *option)
{
    g_autofree char *written = q_text_option(text, option);
    g_autofree char *value = datacenter_without_comment(option, written);

    return value != NULL ? g_strsplit(value, ",", -1) : NULL;
}

static void
delete_keys(GHashTable *changes, const char *text, const char *option, char **delete)
{
    g_auto(GStrv) parts = stored_parts(text, option);
    GString *value = g_string_new(NULL);

    for (char **part = parts; part != NULL && *part != NULL; part++) {
        g_autofree char *key = key_of(option, *part);

        if (key == NULL || !is_listed(delete, key)) {
            append_part(value, g_strstrip(*part));
        }
    }
    g_hash_table_insert(changes, g_strdup(option), g_string_free(value, value->len == 0));
}

static void
keep_our_keys(GHashTable *changes, const char *text, const char *option, const char *known,
              char **delete, GPtrArray *kept)
{
    g_auto(GStrv) parts = stored_parts(text, option);
    g_autoptr(GString) value = g_string_new(g_hash_table_lookup(changes, option));

    for (char **part = parts; part != NULL && *part != NULL; part++) {
        g_autofree char *key = key_of(option, *part);

        if (key == NULL || q_is_word_of(known, key + strlen(option) + 1) || is_listed(delete, key)
            || has_key(option, value->str, key)) {
            continue;
        }
        append_part(value, g_strstrip(*part));
        g_hash_table_insert(changes, g_strdup(option), g_strdup(value->str));
        if (kept != NULL) {
            g_ptr_array_add(kept, g_steal_pointer(&key));
        }
    }
}

GHashTable *
datacenter_merge(const char *text, GHashTable *options, char **delete, bool may_keep,
                 GPtrArray *kept)
{
    GHashTable *changes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GHashTableIter iter;
    gpointer name, value;

    for (char **deleted = delete; deleted != NULL && *deleted != NULL; deleted++) {
        if (!datacenter_is_key(*deleted)) {
            g_hash_table_insert(changes, g_strdup(*deleted), NULL);
        }
    }
    g_hash_table_iter_init(&iter, options);
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        g_hash_table_insert(changes, g_strdup(name), g_strdup(value));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(proxmox_keys); i++) {
        const char *option = proxmox_keys[i].option;

        if (g_hash_table_contains(options, option) || (may_keep && is_listed(delete, option))) {
            keep_our_keys(changes, text, option, proxmox_keys[i].keys, delete, kept);
        }
    }
    for (char **deleted = delete; deleted != NULL && *deleted != NULL; deleted++) {
        g_autofree char *option = g_strndup(*deleted, strcspn(*deleted, "."));

        if (!g_hash_table_contains(changes, option)) {
            delete_keys(changes, text, option, delete);
        }
    }
    return changes;
}
