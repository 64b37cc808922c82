#pragma once
#include <glib.h>

/* Shared libraries that few commands need are loaded on first use, so that the others start faster.
 */

typedef struct {
    const char *name;
    void **into;
} QLibrarySymbol;

/** q_library_load: loads @soname for the life of the process, and stores each symbol's address.
 *  Returns: (transfer full): the loader's error message; NULL on success */
char *q_library_load(const char *soname, const QLibrarySymbol *symbols, size_t count);
