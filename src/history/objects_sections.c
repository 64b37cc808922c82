/* The objects of files with sections or options: storage.cfg and its kind, mappings, a VM's
 * configuration, datacenter.cfg and ceph.conf. */
#include "history/objects_priv.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_lines.h"
#include "base/section_repeat.h"
#include "base/text_lines.h"
#include "guest/core/config_lines.h"

static const char *
unindented(const ObjectReader *reader)
{
    const char *line = reader->plain[reader->at];

    return line + strspn(line, " \t");
}

static bool
is_comment(const char *text)
{
    return *text == '#' || *text == ';' || g_str_has_prefix(text, "//");
}

static Object *
put_option(ObjectReader *reader, Object *parent, const char *key, const char *value)
{
    const char *name = object_printf(parent->pool, "option '%s'", key);

    return object_reader_give(reader, object_put(parent, name, value));
}

static Object *
open_section(ObjectReader *reader, const char *title, const char *id, const char *type)
{
    const char *name = object_printf(reader->root->pool, "%s '%s'", title, id);
    Object *section = object_as_parent(object_add(reader->root, OBJECT_NAMED, name, type));

    section->is_typed = true;
    return object_reader_give(reader, section);
}

/* ------------------------------------------------------------------ section files */

typedef struct {
    const QSection *section;
    const char *key; /* NULL: the header, or a line that is not an option */
    bool is_header;
} SectionLine;

static void
mark_section(SectionLine *lines, const QSection *section)
{
    g_autoptr(GPtrArray) keys = q_section_keys(section);
    int header = q_section_line_number(section, NULL, NULL) - 1, last = header;

    lines[header].is_header = true;
    for (guint i = 0; i < keys->len; i++) {
        g_auto(GStrv) values = q_section_get_all(section, keys->pdata[i]);

        for (char **value = values; *value != NULL; value++) {
            int line = q_section_line_number(section, keys->pdata[i], *value) - 1;

            lines[line].key = keys->pdata[i];
            last = MAX(last, line);
        }
    }
    for (int line = header; line <= last; line++) {
        lines[line].section = section;
    }
}

static void
read_setting(ObjectReader *reader, Object *section, const SectionLine *line)
{
    g_auto(GStrv) values = q_section_get_all(line->section, line->key);
    g_autofree char *value = g_strjoinv("\n", values);
    Object *option = put_option(reader, section, line->key, value);

    option->repeats = values[1] != NULL;
    if (!option->repeats && q_is_word_of("vmid exclude resources", line->key)) {
        option->list_key = object_printf(option->pool, "%s", line->key);
    }
}

void
objects_read_sections(ObjectReader *reader, const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);
    g_autofree SectionLine *lines = g_new0(SectionLine, reader->count + 1);
    Object *parent = reader->root;

    for (guint i = 0; i < sections->len; i++) {
        mark_section(lines, sections->pdata[i]);
    }
    while (object_reader_next(reader)) {
        const SectionLine *line = &lines[reader->at];

        if (line->is_header) {
            parent = open_section(reader, "section", q_section_id(line->section),
                                  q_section_type(line->section));
        } else if (line->key != NULL) {
            read_setting(reader, parent, line);
        } else {
            bool continues = reader->gap == 0 && unindented(reader) != reader->plain[reader->at];

            parent = line->section != NULL || continues ? parent : reader->root;
            object_reader_keep(reader, parent, is_comment(unindented(reader)));
        }
    }
}

/* ------------------------------------------------------------------ mappings */

/* The `map` lines of one node are one object. */
static void
read_mapping_line(ObjectReader *reader, Object *mapping)
{
    const char *text = unindented(reader), *node = strstr(text, "node=");
    int length = (int)strcspn(text, " \t:");
    bool is_map = length == (int)strlen("map") && g_ascii_strncasecmp(text, "map", length) == 0;
    const char *name =
        is_map && node != NULL
            ? object_printf(mapping->pool, "map '%.*s'", (int)strcspn(node, ","), node)
            : object_printf(mapping->pool, "option '%.*s'", length, text);
    const Object *earlier = object_child(mapping, name);
    const char *value =
        object_printf(mapping->pool, "%s\n%s", earlier != NULL ? earlier->value : "",
                      text + length + strspn(text + length, " \t:"));

    object_reader_give(reader, object_put(mapping, name, value))->repeats = earlier != NULL;
}

void
objects_read_mappings(ObjectReader *reader)
{
    Object *parent = reader->root;

    while (object_reader_next(reader)) {
        const char *text = unindented(reader);
        bool is_header = guest_mapping_is_header(reader->plain, (int)reader->at);

        parent = is_header ? reader->root : parent;
        if (is_header && *text != '#') {
            g_autofree char *name = g_strndup(text, strcspn(text, " \t:"));

            parent = open_section(reader, "mapping", name, "");
        } else if (parent == reader->root || *text == '#') {
            object_reader_keep(reader, parent, *text == '#');
        } else {
            read_mapping_line(reader, parent);
        }
    }
}

/* ------------------------------------------------------------------ datacenter.cfg, ceph.conf */

void
objects_read_options(ObjectReader *reader)
{
    while (object_reader_next(reader)) {
        g_autofree char *key = g_strdup(reader->plain[reader->at]);
        const char *value = q_text_option_split(key);

        if (value != NULL) {
            put_option(reader, reader->root, g_strdelimit(key, "_", '-'), value);
        } else {
            object_reader_keep(reader, reader->root, *unindented(reader) == '#');
        }
    }
}

void
objects_read_ceph(ObjectReader *reader)
{
    Object *parent = reader->root;

    while (object_reader_next(reader)) {
        const char *text = unindented(reader), *equals = strchr(text, '=');

        if (*text == '[') {
            g_autofree char *name = g_strndup(text + 1, strcspn(text + 1, "]"));

            parent = open_section(reader, "section", name, "");
        } else if (equals != NULL && !is_comment(text)) {
            g_autofree char *key = g_strchomp(g_strndup(text, equals - text));

            put_option(reader, parent, g_strdelimit(key, " -", '_'),
                       equals + 1 + strspn(equals + 1, " \t"));
        } else {
            object_reader_keep(reader, parent, is_comment(text));
        }
    }
}

/* ------------------------------------------------------------------ VMs */

typedef struct {
    char *key, *value; /* NULL: the line is not an option */
    bool has_warning;
} VmLine;

static void
vm_line_clear(gpointer data)
{
    g_free(((VmLine *)data)->key);
    g_free(((VmLine *)data)->value);
}

static void
on_vm_option(int line, const char *key, const char *value, bool in_snapshot, gpointer lines)
{
    g_array_index((GArray *)lines, VmLine, line - 1) = (VmLine){ g_strdup(key), g_strdup(value) };
}

static GArray *
classify_vm(const char *text, guint count)
{
    GArray *lines = g_array_set_size(g_array_new(FALSE, TRUE, sizeof(VmLine)), count + 1);
    g_autoptr(GuestConfig) config = guest_config_parse_lines(text, on_vm_option, lines);
    const GPtrArray *warnings = guest_config_warnings(config);

    g_array_set_clear_func(lines, vm_line_clear);
    for (guint i = 0; i < warnings->len; i++) {
        const char *warning = warnings->pdata[i];
        guint64 line = g_ascii_strtoull(warning + strcspn(warning, " "), NULL, 10);

        if (line >= 1 && line <= count) {
            g_array_index(lines, VmLine, line - 1).has_warning = true;
        }
    }
    return lines;
}

static Object *
open_vm_section(ObjectReader *reader)
{
    const char *text = unindented(reader);
    bool is_pending = g_ascii_strcasecmp(text, "[PENDING]") == 0;
    const char *name =
        object_printf(reader->root->pool, "section %s", is_pending ? "[PENDING]" : text);
    Object *section = object_as_parent(object_add(reader->root, OBJECT_NAMED, name, ""));

    section->is_implicit = is_pending;
    return object_reader_give(reader, section);
}

/* A command encodes some characters of the description, which does not change it. */
static void
read_description(ObjectReader *reader, Object *section)
{
    g_autofree char *text = guest_decode_text(unindented(reader));
    Object *line = object_add(section, OBJECT_COMMENT, text, "");

    object_reader_give(reader, line)->label = "the description";
}

void
objects_read_vm(ObjectReader *reader, const char *text)
{
    g_autoptr(GArray) lines = classify_vm(text, reader->count);
    Object *section = object_as_parent(object_put(reader->root, "the VM", ""));

    while (object_reader_next(reader)) {
        const VmLine *line = &g_array_index(lines, VmLine, reader->at);
        const char *plain = unindented(reader);
        g_autofree char *key = g_strdup(plain);
        const char *value = line->has_warning ? NULL : q_text_option_split(key);

        /* The only comment that the parser warns of is a header that is commented out. */
        if (*plain == '[' || (*plain == '#' && line->has_warning)) {
            section = open_vm_section(reader);
        } else if (*plain == '#') {
            read_description(reader, section);
        } else if (line->key != NULL) {
            Object *option = put_option(reader, section, line->key, line->value);

            if (strcmp(line->key, "parent") == 0) {
                object_need(option, object_printf(option->pool, "section [%s]", line->value));
            }
        } else if (value != NULL) { /* `delete` of [PENDING], or in a special section */
            put_option(reader, section, key, value);
        } else {
            object_reader_keep(reader, section, false);
        }
    }
}
