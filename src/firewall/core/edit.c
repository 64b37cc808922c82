#include "firewall/core/edit.h"
#include <string.h>

struct FwEdit {
    const FwFile *file;
    GHashTable *replaced;    /* line -> text, or NULL to remove it */
    GHashTable *inserted;    /* line -> the text before it, with line ends */
    const FwSection *opened; /* the last section whose header was added */
};

static const char *
line_end(const FwEdit *edit)
{
    return edit->file->has_crlf ? "\r\n" : "\n";
}

static int
end_of_file(const FwEdit *edit)
{
    return (int)edit->file->lines->len + 1;
}

FwEdit *
fw_edit_new(const FwFile *file)
{
    FwEdit *edit = g_new0(FwEdit, 1);

    edit->file = file;
    edit->replaced = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    edit->inserted = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return edit;
}

void
fw_edit_free(FwEdit *edit)
{
    if (edit != NULL) {
        g_hash_table_unref(edit->replaced);
        g_hash_table_unref(edit->inserted);
        g_free(edit);
    }
}

void
fw_edit_replace(FwEdit *edit, int line, const char *text)
{
    g_hash_table_insert(edit->replaced, GINT_TO_POINTER(line), g_strdup(text));
}

void
fw_edit_remove(FwEdit *edit, int line)
{
    fw_edit_replace(edit, line, NULL);
}

void
fw_edit_insert_before(FwEdit *edit, int line, const char *text)
{
    const char *earlier = g_hash_table_lookup(edit->inserted, GINT_TO_POINTER(line));

    g_hash_table_insert(edit->inserted, GINT_TO_POINTER(line),
                        g_strconcat(earlier != NULL ? earlier : "", text, line_end(edit), NULL));
}

static char *
header_line(FwSectionKind kind, const char *name, const char *comment)
{
    static const char *const words[] = {
        [FW_SECTION_OPTIONS] = "OPTIONS", [FW_SECTION_ALIASES] = "ALIASES",
        [FW_SECTION_IPSET] = "IPSET ",    [FW_SECTION_RULES] = "RULES",
        [FW_SECTION_GROUP] = "group ",
    };
    g_autofree char *lower = g_ascii_strdown(name != NULL ? name : "", -1);
    g_autofree char *header = g_strconcat("[", words[kind], lower, "]", NULL);

    return fw_line_with_comment(header, comment);
}

void
fw_edit_add_section(FwEdit *edit, FwSectionKind kind, const char *name, const char *comment)
{
    int end = end_of_file(edit);
    g_autofree char *header = header_line(kind, name, comment);

    if (end > 1 && !fw_text_is_blank(fw_file_line(edit->file, end - 1))) {
        fw_edit_insert_before(edit, end, "");
    }
    fw_edit_insert_before(edit, end, header);
}

void
fw_edit_append(FwEdit *edit, const FwSection *section, const char *text)
{
    if (section->headers->len == 0) {
        if (edit->opened != section) {
            fw_edit_add_section(edit, section->kind, NULL, NULL);
        }
        edit->opened = section;
        fw_edit_insert_before(edit, end_of_file(edit), text);
        return;
    }
    int last = section->items->len > 0 ? fw_section_item(section, section->items->len - 1)->line
                                       : g_array_index(section->headers, int, 0);
    fw_edit_insert_before(edit, last + 1, text);
}

void
fw_edit_rename_section(FwEdit *edit, const FwSection *section, const char *name,
                       const char *comment)
{
    for (guint i = 0; i < section->headers->len; i++) {
        g_autofree char *header = header_line(section->kind, name, i == 0 ? comment : NULL);
        fw_edit_replace(edit, g_array_index(section->headers, int, i), header);
    }
}

void
fw_edit_remove_section(FwEdit *edit, const FwSection *section)
{
    for (guint i = 0; i < section->headers->len; i++) {
        int line = g_array_index(section->headers, int, i);

        fw_edit_remove(edit, line);
        if (line > 1 && fw_text_is_blank(fw_file_line(edit->file, line - 1))) {
            fw_edit_remove(edit, line - 1); /* the separator that came with the section */
        }
    }
    for (guint i = 0; i < section->items->len; i++) {
        fw_edit_remove(edit, fw_section_item(section, i)->line);
    }
}

bool
fw_edit_is_empty(const FwEdit *edit)
{
    return g_hash_table_size(edit->replaced) == 0 && g_hash_table_size(edit->inserted) == 0;
}

char *
fw_edit_text(const FwEdit *edit)
{
    GString *text = g_string_new(edit->file->has_bom ? "\xef\xbb\xbf" : "");

    for (int line = 1; line <= end_of_file(edit); line++) {
        const char *inserted = g_hash_table_lookup(edit->inserted, GINT_TO_POINTER(line));
        gpointer replacement;

        if (inserted != NULL) {
            g_string_append(text, inserted);
        }
        if (g_hash_table_lookup_extended(edit->replaced, GINT_TO_POINTER(line), NULL,
                                         &replacement)) {
            if (replacement != NULL) {
                g_string_append(text, replacement);
                g_string_append(text, line_end(edit));
            }
        } else if (line < end_of_file(edit)) {
            g_string_append_c(g_string_append(text, fw_file_line(edit->file, line)), '\n');
        }
    }
    return g_string_free(text, FALSE);
}

char *
fw_entry_line(const char *address, bool excluded, const char *comment)
{
    g_autofree char *entry = g_strconcat(excluded ? "!" : "", address, NULL);

    return fw_line_with_comment(entry, comment);
}
