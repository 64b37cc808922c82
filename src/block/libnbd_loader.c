#include "block/libnbd_loader.h"
#include "sys/library.h"

#define SYMBOL(name) { "nbd_" #name, (void **)&libnbd.name },

Libnbd libnbd;

static gpointer
load(gpointer data)
{
    static const QLibrarySymbol symbols[] = { LIBNBD_FUNCTIONS(SYMBOL) };

    return q_library_load("libnbd.so.0", symbols, G_N_ELEMENTS(symbols));
}

bool
libnbd_load(GError **error)
{
    static GOnce once = G_ONCE_INIT;
    const char *problem = g_once(&once, load, NULL);

    return problem == NULL
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "cannot read disk images: %s: install package libnbd0", problem);
}
