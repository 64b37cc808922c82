#include "base/cfs_generation.h"
#include <glib.h>

char *
cfs_generation_text(CfsGeneration generation)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT ".%" G_GUINT64_FORMAT, generation.epoch,
                           generation.sequence);
}

bool
cfs_generation_parse(const char *text, CfsGeneration *generation)
{
    g_auto(GStrv) parts = g_strsplit(text, ".", 3);
    guint64 epoch, sequence;

    if (g_strv_length(parts) != 2
        || !g_ascii_string_to_unsigned(parts[0], 10, 0, G_MAXUINT64, &epoch, NULL)
        || !g_ascii_string_to_unsigned(parts[1], 10, 0, G_MAXUINT64, &sequence, NULL)) {
        return false;
    }
    *generation = (CfsGeneration){ epoch, sequence };
    return true;
}

int
cfs_generation_compare(CfsGeneration a, CfsGeneration b)
{
    if (a.epoch != b.epoch) {
        return a.epoch < b.epoch ? -1 : 1;
    }
    return a.sequence < b.sequence ? -1 : a.sequence > b.sequence;
}
