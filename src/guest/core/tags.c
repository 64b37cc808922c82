#include "guest/core/tags.h"
#include <string.h>
#include "base/datacenter_cfg.h"
#include "base/section_config.h"
#include "base/sorted.h"

char *
guest_tags_text(const char *list, const char *text)
{
    g_autoptr(QPropertyString) style =
        text != NULL ? q_property_string_parse(datacenter_properties("tag-style"), text,
                                               Q_PROPERTY_LENIENT, NULL)
                     : NULL;
    bool cased = style != NULL && q_property_bool(style, "case-sensitive", false);
    bool sorted =
        style == NULL || strcmp(q_property_get(style, "ordering", "alphabetical"), "config") != 0;
    g_autofree char *same = cased ? g_strdup(list) : g_ascii_strdown(list, -1);
    g_auto(GStrv) tags = q_split_list(same);
    g_autoptr(GPtrArray) kept = g_ptr_array_new();
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);

    for (int i = 0; tags[i] != NULL; i++) {
        if (g_hash_table_add(seen, tags[i])) {
            g_ptr_array_add(kept, tags[i]);
        }
    }
    if (sorted) {
        g_ptr_array_sort(kept, q_strcmp_ptr);
    }
    g_ptr_array_add(kept, NULL);
    return g_strjoinv(";", (char **)kept->pdata);
}

/* (transfer full): as words, in the writing that all tags share */
static char **
words(const char *list, const char *style)
{
    g_autofree char *text = guest_tags_text(list != NULL ? list : "", style);

    return q_split_list(text);
}

/* (transfer full): the same as a set */
static GHashTable *
word_set(const char *list, const char *style)
{
    g_autofree char **tags = words(list, style);
    GHashTable *set = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (char **tag = tags; *tag != NULL; tag++) {
        g_hash_table_add(set, *tag);
    }
    return set;
}

static bool
has(GHashTable *tags, const char *tag)
{
    return g_hash_table_contains(tags, tag);
}

char *
guest_tags_refused(const char *before, const char *after, const GuestTagRules *rules)
{
    g_autoptr(QPropertyString) access = q_property_string_parse(
        datacenter_properties("user-tag-access"), rules->access != NULL ? rules->access : "",
        Q_PROPERTY_LENIENT, NULL);
    const char *mode = access != NULL ? q_property_get(access, "user-allow", "free") : "free";
    const char *list = access != NULL ? q_property_get(access, "user-allow-list", "") : "";
    g_auto(GStrv) old = words(before, rules->style), new = words(after, rules->style);
    g_autoptr(GHashTable) old_set = word_set(before, rules->style);
    g_autoptr(GHashTable) new_set = word_set(after, rules->style);
    g_autoptr(GHashTable) registered = word_set(rules->registered, rules->style);
    g_autoptr(GHashTable) listed = word_set(list, rules->style);
    g_autoptr(GHashTable) existing = word_set(rules->existing, rules->style);
    bool by_list = strcmp(mode, "list") == 0 || strcmp(mode, "existing") == 0;
    char **sides[] = { new, old };
    GHashTable *other_sides[] = { old_set, new_set };

    for (size_t side = 0; side < G_N_ELEMENTS(sides); side++) {
        for (char **tag = sides[side]; *tag != NULL; tag++) {
            bool open = strcmp(mode, "free") == 0 || (by_list && has(listed, *tag))
                        || (strcmp(mode, "existing") == 0 && has(existing, *tag));
            if (!has(other_sides[side], *tag) && (!open || has(registered, *tag))) {
                return g_strdup(*tag);
            }
        }
    }
    return NULL;
}
