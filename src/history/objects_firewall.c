/* The objects of a firewall file: sections, and their options, aliases, entries and rules. */
#include "history/objects_priv.h"
#include <string.h>
#include "firewall/core/file.h"

/* What the parser has made of a line. */
typedef struct {
    const FwSection *header; /* the section that the line opens */
    const FwSection *section;
    const FwItem *item;
    bool is_stray, is_ignored;
} Line;

static void
mark_section(Line *lines, const FwSection *section)
{
    for (guint i = 0; i < section->headers->len; i++) {
        lines[g_array_index(section->headers, int, i) - 1].header = section;
    }
    for (guint i = 0; i < section->items->len; i++) {
        const FwItem *item = fw_section_item(section, i);

        lines[item->line - 1] = (Line){ .section = section, .item = item };
    }
}

static Line *
classify(const FwFile *file)
{
    Line *lines = g_new0(Line, file->lines->len + 1);

    mark_section(lines, file->options);
    mark_section(lines, file->aliases);
    mark_section(lines, file->rules);
    for (guint i = 0; i < file->sets->len; i++) {
        mark_section(lines, file->sets->pdata[i]);
    }
    for (guint i = 0; i < file->groups->len; i++) {
        mark_section(lines, file->groups->pdata[i]);
    }
    for (guint i = 0; i < file->strays->len; i++) {
        lines[g_array_index(file->strays, FwItem, i).line - 1].is_stray = true;
    }
    for (guint i = 0; i < file->ignored->len; i++) {
        lines[g_array_index(file->ignored, int, i) - 1].is_ignored = true;
    }
    return lines;
}

static Object *
open_section(ObjectReader *reader, const FwSection *section)
{
    static const char *const titles[] = {
        [FW_SECTION_OPTIONS] = "[OPTIONS]",    [FW_SECTION_ALIASES] = "[ALIASES]",
        [FW_SECTION_IPSET] = "IP set",         [FW_SECTION_RULES] = "[RULES]",
        [FW_SECTION_GROUP] = "security group",
    };
    Object *root = reader->root;
    const char *name = section->name != NULL ? object_printf(root->pool, "%s '%s'",
                                                             titles[section->kind], section->name)
                                             : titles[section->kind];
    Object *object = object_child(root, name);

    if (object != NULL) { /* a second header continues the section */
        object_reader_keep(reader, object, true);
        return object;
    }
    bool has_comment = section->name != NULL && section->comment != NULL;
    object = object_as_parent(object_put(root, name, has_comment ? section->comment : ""));
    object->is_implicit = section->name == NULL;
    return object_reader_give(reader, object);
}

static Object *
add_item(Object *parent, FwSectionKind kind, const FwItem *item)
{
    ObjectPool *pool = parent->pool;
    const char *comment = item->comment != NULL ? item->comment : "";

    if (kind == FW_SECTION_RULES || kind == FW_SECTION_GROUP) {
        /* A broken rule has a place too: it drops the packets of a VM. */
        g_autofree char *rule = item->error == NULL
                                    ? fw_rule_line(item->words, item->negated, NULL)
                                    : g_strconcat(item->negated ? "|" : "", item->name, NULL);

        return object_add(parent, OBJECT_RANKED, object_printf(pool, "rule '%s'", rule), comment);
    }
    g_autofree char *name = g_ascii_strdown(item->name, -1);
    if (kind == FW_SECTION_OPTIONS) {
        return object_put(parent, object_printf(pool, "option '%s'", name), item->value);
    }
    if (kind == FW_SECTION_ALIASES) {
        return object_put(parent, object_printf(pool, "alias '%s'", name),
                          object_printf(pool, "%s #%s", item->value, comment));
    }
    const char *entry = item->prefix.address.family != 0 ? Q_CIDR_TEXT(&item->prefix) : name;
    return object_put(parent, object_printf(pool, "entry '%s'", entry),
                      object_printf(pool, "%d #%s", item->negated, comment));
}

void
objects_read_firewall(ObjectReader *reader, const char *key, const char *text)
{
    FwFileKind kind = FW_FILE_GUEST;

    fw_path_parse(key, &kind, NULL);
    g_autoptr(FwFile) file = fw_file_parse(kind, text);
    g_autofree Line *lines = classify(file);
    g_auto(GStrv) plain = g_new0(char *, file->lines->len + 1);
    ObjectReader own = { reader->root, (char **)file->lines->pdata, plain, file->lines->len,
                         reader->at };
    Object *section = own.root;

    for (guint i = 0; i < own.count; i++) {
        plain[i] = g_strstrip(g_strdup(own.lines[i]));
    }
    while (object_reader_next(&own)) {
        const Line *line = &lines[own.at];

        if (line->header != NULL) {
            section = open_section(&own, line->header);
        } else if (line->item != NULL) {
            object_reader_give(&own, add_item(section, line->section->kind, line->item));
        } else if (line->is_stray && (section != own.root || plain[own.at][0] == '[')) {
            section = object_as_parent(object_add(own.root, OBJECT_NAMED, plain[own.at], ""));
            object_reader_give(&own, section)->label = "an invalid section";
        } else {
            object_reader_keep(&own, section, !line->is_stray && !line->is_ignored);
        }
    }
}
