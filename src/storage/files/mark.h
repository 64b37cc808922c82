#pragma once
#include "storage/core/media.h"
#include "storage/core/storage_cfg.h"

/* The mark in the directory of a file storage. @entry is the storage's, as in core/media.h. */

bool storage_takes_mark(const QSection *section);

/** storage_mark_judge: reads only, and waits at most 2 s. Returns: false if it cannot tell */
[[nodiscard]] bool storage_mark_judge(const QSection *section, JsonObject *entry, const char *node,
                                      MediumVerdict *verdict, GError **error);

/** storage_mark_refuse: sets @error to the cause and the remedy of @verdict. Returns: false */
bool storage_mark_refuse(const QSection *section, JsonObject *entry, const char *node,
                         MediumVerdict verdict, GError **error);

/** storage_mark_check_content: fails if the directory for @content has lost its own file system. */
[[nodiscard]] bool storage_mark_check_content(const QSection *section, JsonObject *entry,
                                              const char *node, const char *content,
                                              GError **error);

typedef enum : unsigned char {
    MARK_READ,  /* write nothing */
    MARK_WRITE, /* mark and sign the medium, unless the verdict is against it */
    MARK_ADOPT, /* the same, whatever the verdict */
} MarkAction;

/** storage_mark_row: (transfer full) (nullable): the row to record for @node. NULL without an error
 *  if the verdict is against the medium. A dead server blocks this call. */
JsonObject *storage_mark_row(const QSection *section, JsonObject *entry, const char *node,
                             MarkAction action, GError **error);

/** storage_mark_new_entry: (transfer full): for a storage that @node adds. It names that node's
 *  mount point, so that the other nodes do not mark a directory on which it is not mounted. */
JsonObject *storage_mark_new_entry(const QSection *section, const char *node);
