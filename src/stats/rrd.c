#include "stats/rrd.h"
#include "sys/library.h"

#define LIBRARY "librrd.so.8"

static Rrd loaded;
static char *complaint;

static gpointer
load(gpointer data)
{
    static const QLibrarySymbol functions[] = {
        { "rrd_create_r", (void **)&loaded.create }, { "rrd_update_r", (void **)&loaded.update },
        { "rrd_fetch_r", (void **)&loaded.fetch },   { "rrd_last_r", (void **)&loaded.last },
        { "rrd_get_error", (void **)&loaded.error }, { "rrd_clear_error", (void **)&loaded.clear },
        { "rrd_freemem", (void **)&loaded.free },
    };

    complaint = q_library_load(LIBRARY, functions, G_N_ELEMENTS(functions));
    return complaint == NULL ? &loaded : NULL;
}

const Rrd *
rrd_load(GError **error)
{
    static GOnce once = G_ONCE_INIT;
    const Rrd *rrd = g_once(&once, load, NULL);

    if (rrd == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "no statistics history: %s: install package librrd8", complaint);
    }
    return rrd;
}
