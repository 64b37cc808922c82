#include "sys/library.h"
#include <dlfcn.h>

char *
q_library_load(const char *soname, const QLibrarySymbol *symbols, size_t count)
{
    void *library = dlopen(soname, RTLD_NOW | RTLD_LOCAL);

    if (library == NULL) {
        return g_strdup(dlerror());
    }
    for (size_t i = 0; i < count; i++) {
        *symbols[i].into = dlsym(library, symbols[i].name);
        if (*symbols[i].into == NULL) {
            return g_strdup(dlerror());
        }
    }
    return NULL;
}
