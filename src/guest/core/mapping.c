#include "guest/core/mapping.h"
#include <string.h>
#include "base/text_lines.h"
#include "guest/core/config_lines.h"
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
    while (mapped != NULL) {
        GuestMapped *next = mapped->next;

        g_free(mapped->place);
        g_free(mapped->id);
        g_free(mapped->subsystem_id);
        g_free(mapped->iommu_group);
        g_free(mapped);
        mapped = next;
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
bool
guest_mapping_is_header(char **lines, int at)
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

/* Returns: (transfer full) (element-type GStrv): the parts of each line for @node
 * @known: (out): there is such a mapping, for whichever nodes
 * @stray: (out): the number of a line for @node that a comment separates from the mapping, or 0 */
static GPtrArray *
find_lines(const char *text, const char *name, const char *node, bool *known, int *stray)
{
    g_auto(GStrv) lines = q_text_lines(text);
    GPtrArray *found = g_ptr_array_new_with_free_func((GDestroyNotify)g_strfreev);
    bool inside = false, cut_off = false;

    *known = false;
    *stray = 0;
    for (int i = 0; lines[i] != NULL; i++) {
        const char *line = lines[i] + strspn(lines[i], " \t");

        if (guest_mapping_is_header(lines, i)) {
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
                g_ptr_array_add(found, g_steal_pointer(&parts));
            } else {
                *stray = i + 1;
            }
        }
    }
    return found;
}

static size_t
kind_row(const GuestMappingKind *kind)
{
    size_t row = 0;

    while (&kinds[row].kind != kind) {
        row++;
        g_assert(row < G_N_ELEMENTS(kinds));
    }
    return row;
}

/* Returns: NULL if the line is invalid */
static GuestMapped *
mapped_new(size_t row, char **parts)
{
    const char *id = part(parts, "id");
    const char *place = part(parts, "path") != NULL ? part(parts, "path") : id;

    if (place == NULL || !q_matches(kinds[row].place, place)
        || (id != NULL && !q_matches(ID, id))) {
        return NULL;
    }
    GuestMapped *mapped = g_new0(GuestMapped, 1);
    mapped->place = g_strdup(place);
    mapped->id = g_strdup(id);
    mapped->subsystem_id = g_strdup(part(parts, "subsystem-id"));
    /* -1 is what the device list shows without an IOMMU. */
    if (g_strcmp0(part(parts, "iommugroup"), "-1") != 0) {
        mapped->iommu_group = g_strdup(part(parts, "iommugroup"));
    }
    return mapped;
}

/* By the lines for @node of mapping @name in @text, which is @kind's file. Only a PCI mapping uses
 * more than the first. */
static GuestMapped *
find_mapped(const GuestMappingKind *kind, const char *text, const char *name, const char *node,
            GError **error)
{
    size_t row = kind_row(kind);
    bool known;
    int stray;
    g_autoptr(GPtrArray) lines = find_lines(text, name, node, &known, &stray);
    char **parts = lines->len > 0 ? lines->pdata[0] : NULL;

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
                    name, known ? "has no entry for that node" : "does not exist", kind->file, name,
                    node, kinds[row].example);
        return NULL;
    }
    GuestMapped *mapped = mapped_new(row, parts);
    if (mapped == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "mapping '%s' in /etc/pve/%s: expected a line such as 'map node=%s,%s'", name,
                    kind->file, node, kinds[row].example);
        return NULL;
    }
    GuestMapped *last = mapped;
    for (guint i = 1; strcmp(kind->name, "pci") == 0 && i < lines->len; i++) {
        last->next = mapped_new(row, lines->pdata[i]);
        last = last->next != NULL ? last->next : last;
    }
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

/* ------------------------------------------------------------------ editing the files */

GuestMapping *
guest_mapping_new(const char *id)
{
    GuestMapping *mapping = g_new0(GuestMapping, 1);

    mapping->id = g_strdup(id);
    mapping->description = g_strdup("");
    mapping->map = g_new0(char *, 1);
    return mapping;
}

void
guest_mapping_free(GuestMapping *mapping)
{
    if (mapping != NULL) {
        g_free(mapping->id);
        g_free(mapping->description);
        g_strfreev(mapping->map);
        g_free(mapping);
    }
}

const GuestMappingKind *
guest_mapping_kind(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        if (strcmp(kinds[i].kind.name, name) == 0) {
            return &kinds[i].kind;
        }
    }
    return NULL;
}

/* (transfer full) (nullable): the name in a header, unless it is commented out */
static char *
header_name(const char *line)
{
    line += strspn(line, " \t");
    return *line != '#' ? g_strndup(line, strcspn(line, " \t:")) : NULL;
}

/* Returns: whether @line is an option that GuestMapping holds */
static bool
read_option(GuestMapping *mapping, const char *line)
{
    const char *text = line + strspn(line, " \t");
    g_autofree char *key = g_strndup(text, strcspn(text, " \t:"));
    const char *value = text + strlen(key) + strspn(text + strlen(key), " \t:");
    bool *flag = strcmp(key, "mdev") == 0                     ? &mapping->mdev
                 : strcmp(key, "live-migration-capable") == 0 ? &mapping->live
                                                              : NULL;

    if (map_value(text) != NULL) {
        guint count = g_strv_length(mapping->map);

        mapping->map = g_renew(char *, mapping->map, count + 2);
        mapping->map[count] = g_strdup(map_value(text));
        mapping->map[count + 1] = NULL;
    } else if (strcmp(key, "description") == 0) {
        g_free(mapping->description);
        mapping->description = g_strdup(text + strlen(key) + (text[strlen(key)] != '\0'));
        g_strstrip(mapping->description);
    } else if (flag != NULL && !q_parse_bool(value, flag)) {
        *flag = *value == '\0';
    }
    return map_value(text) != NULL || strcmp(key, "description") == 0 || flag != NULL;
}

GPtrArray *
guest_mapping_list(const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GHashTable) by_id = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *mappings = g_ptr_array_new_with_free_func((GDestroyNotify)guest_mapping_free);
    GuestMapping *current = NULL;

    for (int i = 0; lines[i] != NULL; i++) {
        if (!guest_mapping_is_header(lines, i)) {
            if (current != NULL) {
                read_option(current, lines[i]);
            }
            continue;
        }
        g_autofree char *name = header_name(lines[i]);
        current = name != NULL ? g_hash_table_lookup(by_id, name) : NULL;
        if (name != NULL && current == NULL) {
            current = guest_mapping_new(name);
            g_ptr_array_add(mappings, current);
            g_hash_table_insert(by_id, current->id, current);
        }
    }
    return mappings;
}

static void
visit_option(size_t row, const char *line, int number, GuestMappingLineFunc visit, gpointer data)
{
    g_autoptr(GuestMapping) mapping = guest_mapping_new("");

    if (!read_option(mapping, line)) {
        visit(number, NULL, "unknown option", data);
    } else if (mapping->map[0] != NULL) {
        g_auto(GStrv) parts = g_strsplit(mapping->map[0], ",", -1);
        g_autoptr(GuestMapped) mapped = mapped_new(row, parts);
        const char *node = mapped != NULL ? part(parts, "node") : NULL;
        g_autofree char *expected =
            g_strdup_printf("expected a line such as 'map node=NODE,%s'", kinds[row].example);

        visit(number, node, node == NULL ? expected : NULL, data);
    }
}

void
guest_mapping_visit(const char *file, const char *text, GuestMappingLineFunc visit, gpointer data)
{
    g_auto(GStrv) lines = q_text_lines(text);
    bool inside = false;
    size_t row = 0;

    while (row < G_N_ELEMENTS(kinds) && strcmp(kinds[row].kind.file, file) != 0) {
        row++;
    }
    for (int i = 0; row < G_N_ELEMENTS(kinds) && lines[i] != NULL; i++) {
        char first = lines[i][strspn(lines[i], " \t")];

        if (guest_mapping_is_header(lines, i)) {
            inside = first != '#';
        } else if (first != '\0' && first != '#' && inside) {
            visit_option(row, lines[i], i + 1, visit, data);
        } else if (first != '\0' && first != '#') {
            visit(i + 1, NULL, "the line belongs to no mapping and is ignored", data);
        }
    }
}

static void
append_mapping(GString *out, const GuestMapping *mapping)
{
    g_string_append_printf(out, "%s\n", mapping->id);
    if (*mapping->description != '\0') {
        g_string_append_printf(out, "\tdescription %s\n", mapping->description);
    }
    if (mapping->live) {
        g_string_append(out, "\tlive-migration-capable 1\n");
    }
    for (char **entry = mapping->map; *entry != NULL; entry++) {
        g_string_append_printf(out, "\tmap %s\n", *entry);
    }
    if (mapping->mdev) {
        g_string_append(out, "\tmdev 1\n");
    }
}

char *
guest_mapping_replace(const char *text, const char *id, const GuestMapping *mapping)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GuestMapping) old = guest_mapping_new(id);
    GString *out = g_string_new(NULL);
    bool inside = false;
    bool pending = mapping != NULL;

    for (int i = 0; lines[i] != NULL && (*lines[i] != '\0' || lines[i + 1] != NULL); i++) {
        bool keep;

        if (guest_mapping_is_header(lines, i)) {
            g_autofree char *name = header_name(lines[i]);

            inside = g_strcmp0(name, id) == 0;
            keep = !inside;
        } else {
            keep = !inside || (mapping != NULL && !read_option(old, lines[i]));
        }
        if (inside && pending) {
            append_mapping(out, mapping);
            pending = false;
        }
        if (keep) {
            g_string_append_printf(out, "%s\n", lines[i]);
        }
    }
    if (pending) {
        g_string_append(out, out->len > 0 && !g_str_has_suffix(out->str, "\n\n") ? "\n" : "");
        append_mapping(out, mapping);
    }
    return g_string_free(out, FALSE);
}

/* clang-format off */
#define ROW_NODE { "node", .required = true, .pattern = "[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?" }
static const QPropertyRow dir_rows[] = {
    ROW_NODE, { "path", .required = true, .pattern = "/[^\\\\;=()]*" }, { NULL },
};
static const QPropertyRow pci_rows[] = {
    ROW_NODE, { "path", .required = true, .pattern = PCI "(;" PCI ")*" }, { "id", .required = true, .pattern = ID },
    { "subsystem-id", .pattern = ID }, { "iommugroup", Q_PROPERTY_INT }, { "description", .max_length = 4096 }, { NULL },
};
static const QPropertyRow usb_rows[] = {
    ROW_NODE, { "path", .pattern = "\\d+-\\d+(\\.\\d+)*" }, { "id", .required = true, .pattern = ID },
    { "description", .max_length = 4096 }, { NULL },
};
/* clang-format on */

char *
guest_mapping_property(const char *entry, const char *name)
{
    g_auto(GStrv) parts = g_strsplit(entry, ",", -1);

    return g_strdup(part(parts, name));
}

guint
guest_mapping_count(const GuestMapping *mapping, const char *node)
{
    guint count = 0;

    for (char **entry = mapping->map; *entry != NULL; entry++) {
        g_autofree char *named = guest_mapping_property(*entry, "node");
        count += g_strcmp0(named, node) == 0;
    }
    return count;
}

/* (transfer full) (nullable): a node with several entries */
static char *
repeated_node(const GuestMapping *mapping)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (char **entry = mapping->map; *entry != NULL; entry++) {
        g_autofree char *node = guest_mapping_property(*entry, "node");

        if (node != NULL && !g_hash_table_add(seen, g_strdup(node))) {
            return g_steal_pointer(&node);
        }
    }
    return NULL;
}

bool
guest_mapping_check(const GuestMappingKind *kind, const GuestMapping *mapping, GError **error)
{
    const QPropertyRow *rows = strcmp(kind->name, "dir") == 0   ? dir_rows
                               : strcmp(kind->name, "pci") == 0 ? pci_rows
                                                                : usb_rows;

    if (mapping->map[0] == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "a mapping needs at least one entry");
    }
    for (char **entry = mapping->map; *entry != NULL; entry++) {
        if (strpbrk(*entry, "\r\n") != NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "an entry must be one line");
        }
        g_autoptr(QPropertyString) parsed =
            q_property_string_parse(rows, *entry, Q_PROPERTY_STRICT, error);
        if (parsed == NULL) {
            return false;
        }
    }
    g_autofree char *node = rows != pci_rows ? repeated_node(mapping) : NULL;
    return node == NULL
           || q_set_error(error, Q_ERROR_INVALID, "node '%s' has more than one entry", node);
}

char *
guest_mapping_without_effect(const GuestMapping *mapping)
{
    GString *text = g_string_new(NULL);

    if (mapping->mdev) {
        g_string_append(text, "; mdev has no effect, because mediated devices are not supported");
    }
    if (mapping->live) {
        g_string_append(text, "; live-migration-capable has no effect, because a VM with a PCI "
                              "device cannot be live-migrated");
    }
    g_autofree char *all = g_string_free(text, FALSE);
    return *all != '\0' ? g_strdup_printf("mapping '%s':%s", mapping->id, all + 1) : NULL;
}

char *
guest_mapping_attach(const GuestMappingKind *kind, const char *id, GuestSection *section)
{
    size_t row = kind_row(kind);
    char *key = g_strconcat(kinds[row].key, "0", NULL);
    g_autofree char *value = g_strdup_printf("%s=%s", kinds[row].property, id);

    guest_set(section, key, value);
    return key;
}
