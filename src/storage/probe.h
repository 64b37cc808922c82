#pragma once
#include "storage/storage.h"

/*
 * One look at a storage, in a process of its own, so that a server that hangs holds nobody else.
 * The helper reads the storage's section, and its base's, from standard input and prints one line
 * of JSON:
 * {"active","total","used","avail","error","broken","unwritable","read-only","medium","row",
 * "repeats"}. A NUL and the storage's line of STORAGE_MEDIA_FILE may follow the sections. "medium"
 * is then the verdict, and "row" what the cluster should record instead of this node's row.
 * "read-only": it refuses writes, but can be listed. Only a probe with a mode has that member.
 *
 * Starting a process costs far more than probing a directory. With "repeats" the helper stays, and
 * probes again for each message on its standard output, which is a socket. The message is the mode,
 * or an empty string, with its NUL, and then the storage's present line of that file.
 */

#define STORAGE_PROBE_WRITE                                                                        \
    "write" /* also create, sync and remove a small file beside the images */
#define STORAGE_PROBE_CHECK "check" /* the same, but on a local disk only test for write access */

/** storage_probe_main: the helper. @mode: (nullable): one of the above, for file types.
 *  Returns: its exit status */
int storage_probe_main(const char *mode);

/** storage_section_text: one section alone, as storage.cfg has it. (transfer full) */
char *storage_section_text(const QSection *section);
