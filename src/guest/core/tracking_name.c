#include "guest/core/tracking_name.h"
#include "base/property_string.h"

/* No storage's ID begins with a digit. */
char *
tracking_storage_token(const char *id)
{
    if (q_matches("[A-Za-z][A-Za-z0-9_-]{0,39}", id)) {
        return g_strdup(id);
    }
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, id, -1);
    return g_strdup_printf("0%.16s", hash);
}

char *
tracking_name_text(const char *drive, const char *tree, const char *storage_token)
{
    return g_strdup_printf(TRACKING_PREFIX "%s-%s-%s", drive, tree, storage_token);
}

bool
tracking_name_parse(const char *text, TrackingName *name)
{
    if (!q_matches(TRACKING_NAME_PATTERN, text)) {
        return false;
    }
    if (name != NULL) {
        g_auto(GStrv) parts = g_strsplit(text, "-", 4);

        g_strlcpy(name->drive, parts[1], sizeof name->drive);
        g_strlcpy(name->tree, parts[2], sizeof name->tree);
        g_strlcpy(name->storage, parts[3], sizeof name->storage);
    }
    return true;
}
