#include "guest/core/mapping.h"
#include <string.h>
#include "base/text_lines.h"
#include "guest/core/schema.h"

#define ID "[0-9A-Fa-f]{4}:[0-9A-Fa-f]{4}"
#define PCI "([0-9a-f]{4,}:)?[0-9a-f]{2}:[0-9a-f]{2}(\\.[0-7])?"

/* clang-format off */
static const struct {
    GuestMappingKind kind;
    const char *key, *property;
    const char *place, *example; /* what `path` may be: it goes into QEMU's options and into paths */
} kinds[] = {
    { { "dir", "mapping/directory.cfg" }, "virtiofs", "dirid",   "/[^\\\\]*",            "path=/srv/share" },
    { { "pci", "mapping/pci.cfg" },       "hostpci",  "mapping", PCI "(;" PCI ")*",      "path=0000:01:00.0,id=8086:1234" },
    { { "usb", "mapping/usb.cfg" },       "usb",      "mapping", "\\d+-\\d+(\\.\\d+)*|" ID, "id=1234:5678" },
};
/* clang-format on */

char *
guest_mapping_named(const char *key, const char *value, const GuestMappingKind **kind)
{
    const GuestKey *row = value != NULL ? guest_key_find(key, NULL) : NULL;

    for (size_t i = 0; row != NULL && i < G_N_ELEMENTS(kinds); i++) {
        g_autoptr(QPropertyString) string =
            strcmp(row->name, kinds[i].key) == 0
                ? q_property_string_parse(row->properties, value, Q_PROPERTY_LENIENT, NULL)
                : NULL;

        if (string != NULL) {
            if (kind != NULL) {
                *kind = &kinds[i].kind;
            }
            return g_strdup(q_property_get(string, kinds[i].property, NULL));
        }
    }
    return NULL;
}

void
guest_mapped_free(GuestMapped *mapped)
{
    if (mapped != NULL) {
        g_free(mapped->place);
        g_free(mapped->id);
        g_free(mapped);
    }
}

/* Of "node=n1,path=/srv": borrowed from @parts. Others write more there than we need. */
static const char *
part(char **parts, const char *name)
{
    size_t length = strlen(name);

    for (int i = 0; parts[i] != NULL; i++) {
        const char *text = g_strstrip(parts[i]);

        if (g_ascii_strncasecmp(text, name, length) == 0) {
            text += length + strspn(text + length, " \t");
            if (*text == '=') {
                return text + 1 + strspn(text + 1, " \t");
            }
        }
    }
    return NULL;
}

/* What follows "map" or "map:" in @text; NULL if it is another line. */
static const char *
map_value(const char *text)
{
    size_t length = strlen("map");

    if (g_ascii_strncasecmp(text, "map", length) != 0 || text[length] == '\0'
        || strchr(" \t:", text[length]) == NULL) {
        return NULL;
    }
    return text + length + strspn(text + length, " \t:");
}

/* Whether @lines[@at] ends the mapping above: a name, a name that is commented out, or any comment
 * that starts a paragraph. A comment that is indented like the next line does not. */
static bool
is_header(char **lines, int at)
{
    const char *line = lines[at], *text = line + strspn(line, "# \t");
    bool is_word = *text != '\0' && strpbrk(text, " \t=") == NULL;

    if (*line == '#') {
        return is_word || (at > 0 && *lines[at - 1] == '\0');
    }
    if (text != line) {
        const char *next = lines[at + 1] != NULL ? lines[at + 1] : "";
        size_t indent = strspn(line, " \t");
        bool is_aligned = strspn(next, " \t") == indent && strncmp(line, next, indent) == 0;

        return is_word
               && (at == 0 || *lines[at - 1] == '\0' || (line[indent] == '#' && !is_aligned));
    }
    return is_word
           || (*text != '\0' && map_value(text) == NULL && !g_str_has_prefix(text, "description"));
}

/* @known: (out): there is such a mapping, for whichever nodes
 * @stray: (out): the number of a line for @node that a comment separates from the mapping, or 0 */
static char **
find_line(const char *text, const char *name, const char *node, bool *known, int *stray)
{
    g_auto(GStrv) lines = q_text_lines(text);
    bool inside = false, cut_off = false;

    *known = false;
    *stray = 0;
    for (int i = 0; lines[i] != NULL; i++) {
        const char *line = lines[i] + strspn(lines[i], " \t");

        if (is_header(lines, i)) {
            size_t length = strcspn(line, " \t:");

            cut_off = (inside || cut_off) && *line == '#';
            inside = length == strlen(name) && strncmp(line, name, length) == 0;
            *known = *known || inside;
        } else if ((inside || cut_off) && map_value(line) != NULL) {
            g_auto(GStrv) parts = g_strsplit(map_value(line), ",", -1);

            if (g_strcmp0(part(parts, "node"), node) != 0) {
                continue;
            }
            if (inside) {
                return g_steal_pointer(&parts);
            }
            *stray = i + 1;
        }
    }
    return NULL;
}

/* By the first line for @node of mapping @name in @text, which is @kind's file. */
static GuestMapped *
find_mapped(const GuestMappingKind *kind, const char *text, const char *name, const char *node,
            GError **error)
{
    size_t row = 0;
    bool known;
    int stray;
    g_auto(GStrv) parts = find_line(text, name, node, &known, &stray);

    while (&kinds[row].kind != kind) {
        row++;
        g_assert(row < G_N_ELEMENTS(kinds));
    }
    if (parts == NULL && stray > 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "mapping '%s' has nothing for that node: line %d of /etc/pve/%s is ignored, "
                    "because the comment above it may be the name of another mapping; if the line "
                    "belongs to '%s', remove that comment",
                    name, stray, kind->file, name);
        return NULL;
    }
    if (parts == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "mapping '%s' %s: in /etc/pve/%s it needs a line '%s', and indented below it "
                    "'map node=%s,%s'",
                    name, known ? "has nothing for that node" : "does not exist", kind->file, name,
                    node, kinds[row].example);
        return NULL;
    }
    const char *id = part(parts, "id");
    const char *place = part(parts, "path") != NULL ? part(parts, "path") : id;
    if (place == NULL || !q_matches(kinds[row].place, place)
        || (id != NULL && !q_matches(ID, id))) {
        q_set_error(error, Q_ERROR_INVALID,
                    "mapping '%s' in /etc/pve/%s: its line is not like 'map node=%s,%s'", name,
                    kind->file, node, kinds[row].example);
        return NULL;
    }
    GuestMapped *mapped = g_new0(GuestMapped, 1);
    mapped->place = g_strdup(place);
    mapped->id = g_strdup(id);
    return mapped;
}

GHashTable *
guest_mappings_find(const GuestSection *section, const char *node, GuestMappingRead read,
                    gpointer data, GError **error)
{
    g_autoptr(GHashTable) all =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)guest_mapped_free);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        const GuestMappingKind *kind = NULL;
        g_autofree char *name = guest_mapping_named(key, guest_get(section, key), &kind);

        if (name == NULL) {
            continue;
        }
        g_autofree char *text = read(kind->file, data, error);
        GuestMapped *mapped = text != NULL ? find_mapped(kind, text, name, node, error) : NULL;
        if (mapped == NULL) {
            q_prefix_error(error, "%s: ", key);
            return NULL;
        }
        g_hash_table_insert(all, g_strdup(key), mapped);
    }
    return g_steal_pointer(&all);
}
