#include "stats/rrd.h"
#include <dlfcn.h>

#define LIBRARY "librrd.so.8"

static Rrd loaded;
static char *complaint;

static gpointer
load(gpointer data)
{
    static const struct {
        const char *name;
        void **into;
    } functions[] = {
        { "rrd_create_r", (void **)&loaded.create }, { "rrd_update_r", (void **)&loaded.update },
        { "rrd_fetch_r", (void **)&loaded.fetch },   { "rrd_last_r", (void **)&loaded.last },
        { "rrd_get_error", (void **)&loaded.error }, { "rrd_clear_error", (void **)&loaded.clear },
        { "rrd_freemem", (void **)&loaded.free },
    };
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);

    if (library == NULL) {
        complaint = g_strdup(dlerror());
        return NULL;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(functions); i++) {
        *functions[i].into = dlsym(library, functions[i].name);
        if (*functions[i].into == NULL) {
            complaint = g_strdup(dlerror());
            return NULL;
        }
    }
    return &loaded;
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
