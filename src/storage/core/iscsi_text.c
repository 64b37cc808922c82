#include "storage/core/iscsi_text.h"
#include <string.h>
#include "base/property_string.h"

/* NAA before EUI-64, and the longer one first. */
static gint
by_preference(gconstpointer a, gconstpointer b)
{
    const char *left = *(char *const *)a, *right = *(char *const *)b;

    return left[0] != right[0] ? right[0] - left[0] : (int)strlen(right) - (int)strlen(left);
}

/* SPC-4, "Device Identification VPD page": each descriptor has four bytes before its designator. */
GPtrArray *
iscsi_text_wwids(const unsigned char *page, size_t length)
{
    enum { HEADER = 4, EUI_64 = 2, NAA = 3 };
    size_t end = length >= HEADER ? MIN((size_t)HEADER + (page[2] << 8 | page[3]), length) : 0;
    GPtrArray *wwids = g_ptr_array_new_with_free_func(g_free);

    for (size_t at = HEADER; at + HEADER <= end && at + HEADER + page[at + 3] <= end;
         at += HEADER + page[at + 3]) {
        int kind = page[at + 1] & 0x3f; /* with the association, which is 0 for the LUN itself */

        if (kind == EUI_64 || kind == NAA) {
            GString *wwid = g_string_new(kind == NAA ? "3" : "2");

            for (size_t i = 0; i < page[at + 3]; i++) {
                g_string_append_printf(wwid, "%02x", page[at + HEADER + i]);
            }
            g_ptr_array_add(wwids, g_string_free(wwid, FALSE));
        }
    }
    g_ptr_array_sort(wwids, by_preference);
    return wwids;
}

char *
iscsi_text_volume_wwid(const char *name)
{
    return q_matches("\\d+\\.\\d+\\.\\d+\\.scsi-[23][0-9a-f]{16,}", name)
               ? g_strdup(strchr(name, '-') + 1)
               : NULL;
}

GPtrArray *
iscsi_text_portals(const char *listing, const char *target)
{
    g_autofree char *prefix = g_strdup_printf("Target:%s Portal:", target);
    g_auto(GStrv) lines = g_strsplit(listing, "\n", -1);
    GPtrArray *portals = g_ptr_array_new_with_free_func(g_free);

    for (char **line = lines; *line != NULL; line++) {
        const char *portal = g_str_has_prefix(*line, prefix) ? *line + strlen(prefix) : "";

        if (q_matches("([A-Za-z0-9][A-Za-z0-9.-]*|\\[[0-9a-fA-F:.]+\\])(:\\d+)?(,\\d+)?", portal)
            && g_ascii_strncasecmp(portal, "[fe80:", strlen("[fe80:")) != 0) {
            g_ptr_array_add(portals, g_strdup(portal));
        }
    }
    return portals;
}

char *
iscsi_text_set_chap(const char *record, const char *user, const char *password)
{
    g_auto(GStrv) lines = g_strsplit(record, "\n", -1);
    GString *text = g_string_new(NULL);

    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0'
            && !q_matches("node\\.session\\.auth\\.(authmethod|username|password) *=.*", *line)) {
            g_string_append_printf(text, "%s\n", *line);
        }
    }
    g_string_append_printf(text,
                           "node.session.auth.authmethod = CHAP\nnode.session.auth.username = %s\n"
                           "node.session.auth.password = %s\n",
                           user, password);
    return g_string_free(text, FALSE);
}
