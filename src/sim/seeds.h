#pragma once
#include <glib.h>

/* The options of a simulator that runs one history for each seed. */
typedef struct {
    gint64 count, first;
    gboolean trace;
} SimSeeds;

/** sim_seeds_parse: --seeds, --first and --trace. Returns: false for anything else */
static inline bool
sim_seeds_parse(int argc, char **argv, SimSeeds *seeds)
{
    const GOptionEntry entries[] = { { "seeds", 0, 0, G_OPTION_ARG_INT64, &seeds->count },
                                     { "first", 0, 0, G_OPTION_ARG_INT64, &seeds->first },
                                     { "trace", 0, 0, G_OPTION_ARG_NONE, &seeds->trace },
                                     { 0 } };
    g_autoptr(GOptionContext) context = g_option_context_new(NULL);

    *seeds = (SimSeeds){ .count = 1000, .first = 1 };
    g_option_context_set_help_enabled(context, FALSE);
    g_option_context_add_main_entries(context, entries, NULL);
    return g_option_context_parse(context, &argc, &argv, NULL) && argc <= 1 && seeds->count >= 1;
}
