#pragma once
#include "firewall/core/file.h"

/* Changes to the lines of a file. Every other line stays byte for byte. Line numbers are those of
 * the parsed file, whatever has been changed before. */
typedef struct FwEdit FwEdit;

FwEdit *fw_edit_new(const FwFile *file); /* @file must outlive it */
void fw_edit_free(FwEdit *edit);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwEdit, fw_edit_free)

void fw_edit_replace(FwEdit *edit, int line, const char *text);
void fw_edit_remove(FwEdit *edit, int line);
void fw_edit_insert_before(FwEdit *edit, int line, const char *text);

/** fw_edit_append: adds a line at the end of @section, and its header if the file lacks it */
void fw_edit_append(FwEdit *edit, const FwSection *section, const char *text);

/** fw_edit_add_section: an empty set or group. @comment is nullable. */
void fw_edit_add_section(FwEdit *edit, FwSectionKind kind, const char *name, const char *comment);
void fw_edit_rename_section(FwEdit *edit, const FwSection *section, const char *name,
                            const char *comment);
void fw_edit_remove_section(FwEdit *edit, const FwSection *section);

bool fw_edit_is_empty(const FwEdit *edit);
char *fw_edit_text(const FwEdit *edit); /* (transfer full) */

/** fw_entry_line: Returns: (transfer full): the line of an entry of an IP set */
char *fw_entry_line(const char *address, bool excluded, const char *comment);
