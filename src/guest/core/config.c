#include "guest/core/config_priv.h"
#include "base/sorted.h"
#include "base/text_encoding.h"

/* ------------------------------------------------------------------ texts */

char *
guest_encode_text(const char *text)
{
    GString *out = g_string_new(NULL);

    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        bool ends_line = c[1] == '\0' || c[1] == '\n';

        /* A blank at the end of a line is lost when the file is read. */
        if (*c < 0x20 || *c > 0x7e || *c == '%' || *c == ':' || (*c == ' ' && ends_line)) {
            g_string_append_printf(out, "%%%02X", *c);
        } else {
            g_string_append_c(out, *c);
        }
    }
    return g_string_free(out, FALSE);
}

char *
guest_decode_text(const char *text)
{
    GString *out = g_string_new(NULL);

    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '%' && g_ascii_isxdigit(c[1]) && g_ascii_isxdigit(c[2])) {
            char byte = g_ascii_xdigit_value(c[1]) << 4 | g_ascii_xdigit_value(c[2]);

            /* A NUL would end the text for every reader; it is no character of a description. */
            if (byte != '\0') {
                g_string_append_c(out, byte);
            }
            c += 2;
        } else {
            g_string_append_c(out, *c);
        }
    }
    g_autofree char *plain = g_string_free(out, FALSE);
    return q_text_convert(plain,
                          strlen(plain)); /* other programs have stored "%FC" for an umlaut */
}

char *
guest_config_digest(const char *text)
{
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
}

/* ------------------------------------------------------------------ sections */

GuestSection *
guest_section_new(SectionKind kind, const char *name)
{
    GuestSection *section = g_new0(GuestSection, 1);

    section->kind = kind;
    section->name = g_strdup(name);
    section->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    section->verbatim = g_ptr_array_new_with_free_func(g_free);
    return section;
}

void
guest_section_free(gpointer data)
{
    GuestSection *section = data;

    if (section != NULL) {
        g_free(section->name);
        g_hash_table_unref(section->values);
        g_ptr_array_unref(section->verbatim);
        g_clear_pointer(&section->verbatim_keys, g_hash_table_unref);
        g_clear_pointer(&section->shadowed, g_ptr_array_unref);
        g_clear_pointer(&section->remarks, g_hash_table_unref);
        g_free(section);
    }
}

void
guest_config_free(GuestConfig *config)
{
    if (config != NULL) {
        guest_section_free(config->main);
        guest_section_free(config->pending);
        g_hash_table_unref(config->deletions);
        g_hash_table_unref(config->special);
        g_hash_table_unref(config->snapshots);
        g_ptr_array_unref(config->unknown);
        g_ptr_array_unref(config->warnings);
        g_free(config);
    }
}

void
guest_set_remark(GuestSection *section, const char *key, char *remark)
{
    if (remark != NULL) {
        if (section->remarks == NULL) {
            section->remarks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        }
        g_hash_table_insert(section->remarks, g_strdup(key), remark);
    } else if (section->remarks != NULL) {
        g_hash_table_remove(section->remarks, key);
    }
}

/* ------------------------------------------------------------------ access */

GPtrArray *
guest_config_warnings(const GuestConfig *config)
{
    return config->warnings;
}

GuestSection *
guest_config_main(const GuestConfig *config)
{
    return config->main;
}

GuestSection *
guest_config_pending(const GuestConfig *config)
{
    return config->pending;
}

GHashTable *
guest_deletions(const GuestConfig *config)
{
    return config->deletions;
}

GPtrArray *
guest_config_snapshots(const GuestConfig *config)
{
    return q_sorted_keys(config->snapshots);
}

GuestSection *
guest_config_snapshot(const GuestConfig *config, const char *name)
{
    return g_hash_table_lookup(config->snapshots, name);
}

GuestSection *
guest_config_add_snapshot(GuestConfig *config, const char *name)
{
    GuestSection *section = guest_section_new(SECTION_SNAPSHOT, name);

    g_hash_table_insert(config->snapshots, g_strdup(name), section);
    return section;
}

void
guest_config_remove_snapshot(GuestConfig *config, const char *name)
{
    g_hash_table_remove(config->snapshots, name);
}

GuestSection *
guest_config_cloudinit(GuestConfig *config, bool make)
{
    GuestSection *section = g_hash_table_lookup(config->special, CLOUDINIT);

    if (section == NULL && make) {
        section = guest_section_new(SECTION_SPECIAL, CLOUDINIT);
        g_hash_table_insert(config->special, g_strdup(CLOUDINIT), section);
    }
    return section;
}

bool
guest_section_is_empty(const GuestSection *section)
{
    return g_hash_table_size(section->values) == 0
           && (section->verbatim_keys == NULL || g_hash_table_size(section->verbatim_keys) == 0);
}

const char *
guest_get(const GuestSection *section, const char *key)
{
    return g_hash_table_lookup(section->values, key);
}

bool
guest_get_bool(const GuestSection *section, const char *key, bool fallback)
{
    const char *value = guest_get(section, key);
    bool yes = fallback;

    if (value != NULL) {
        q_parse_bool(value, &yes);
    }
    return yes;
}

int64_t
guest_get_int(const GuestSection *section, const char *key, int64_t fallback)
{
    const char *value = guest_get(section, key);
    gint64 number;

    return value != NULL
                   && g_ascii_string_to_signed(value, 10, G_MININT64, G_MAXINT64, &number, NULL)
               ? number
               : fallback;
}

void
guest_set(GuestSection *section, const char *key, const char *value)
{
    /* A line of this key that could not be read is now replaced, or removed, by its user. */
    if (section->verbatim_keys != NULL) {
        g_hash_table_remove(section->verbatim_keys, key);
    }
    if (g_strcmp0(guest_get(section, key), value) != 0) {
        guest_set_remark(section, key, NULL);
    }
    if (value != NULL) {
        g_hash_table_insert(section->values, g_strdup(key), g_strdup(value));
    } else {
        g_hash_table_remove(section->values, key);
    }
}

void
guest_section_copy(const GuestSection *from, GuestSection *to)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(from->values);

    for (guint i = 0; i < keys->len; i++) {
        guest_set(to, keys->pdata[i], g_hash_table_lookup(from->values, keys->pdata[i]));
    }
}

GPtrArray *
guest_section_keys(const GuestSection *section)
{
    return q_sorted_keys(section->values);
}

QPropertyString *
guest_get_properties(const GuestSection *section, const char *key, GError **error)
{
    const GuestKey *row = guest_key_find(key, NULL);
    const char *value = guest_get(section, key);
    QPropertyString *string;

    if (value == NULL || row == NULL || row->properties == NULL) {
        return NULL;
    }
    string = q_property_string_parse(row->properties, value, Q_PROPERTY_LENIENT, error);
    if (string == NULL) {
        q_prefix_error(error, "%s: ", key);
    }
    return string;
}

int64_t
guest_config_memory_mib(const GuestSection *section)
{
    g_autoptr(QPropertyString) memory = guest_get_properties(section, "memory", NULL);

    return memory != NULL ? q_property_int(memory, "current", 512) : 512;
}

int
guest_config_cpus(const GuestSection *section)
{
    int64_t all = CLAMP(guest_get_int(section, "sockets", 1), 1, 64)
                  * CLAMP(guest_get_int(section, "cores", 1), 1, 8192);
    int64_t plugged = guest_get_int(section, "vcpus", 0);

    return plugged > 0 ? MIN(plugged, all) : all;
}

char *
guest_config_name(const GuestSection *section, uint32_t vmid)
{
    const char *name = guest_get(section, "name");

    return name != NULL ? g_strdup(name) : g_strdup_printf("VM %u", vmid);
}
