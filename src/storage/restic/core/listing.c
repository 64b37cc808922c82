#include "storage/restic/core/listing.h"
#include <stdlib.h>
#include <string.h>
#include "base/json.h"

GArray *
restic_listing_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(ResticListed));
}

void
restic_listing_add(GArray *listing, const char *name, int64_t size_bytes, uint64_t stamp)
{
    ResticListed file = { .size_bytes = MAX(size_bytes, -1), .stamp = stamp };

    if (strlen(name) == RESTIC_ID_DIGITS && restic_id_parse(name, &file.id)) {
        g_array_append_val(listing, file);
    }
}

/* Version 1 of the protocol lists names, and version 2 objects. */
bool
restic_listing_add_rest(GArray *listing, GBytes *response, GError **error)
{
    size_t length = 0;
    const char *text = g_bytes_get_data(response, &length);
    g_autoptr(JsonNode) list = length > 0 ? q_json_parse(text, (gssize)length, nullptr) : nullptr;
    JsonArray *rows = q_json_rows(list);

    for (guint i = 0; rows != nullptr && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (JSON_NODE_HOLDS_OBJECT(row)) {
            JsonObject *file = json_node_get_object(row);

            restic_listing_add(listing, q_json_string(file, "name", ""),
                               q_json_int(file, "size", -1), 0);
        } else {
            restic_listing_add(listing, q_json_string_at(rows, i), -1, 0);
        }
    }
    return rows != nullptr || (list != nullptr && JSON_NODE_HOLDS_NULL(list))
           || q_set_error(error, Q_ERROR_IO, "the server's response is not a list of files");
}

/* The ID is the first member of a ResticListed. */
static int
compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(ResticId));
}

void
restic_listing_sort(GArray *listing)
{
    g_array_sort(listing, compare_ids);
}

const ResticListed *
restic_listed_find(const GArray *listing, const ResticId *id)
{
    return listing->len > 0
               ? bsearch(id, listing->data, listing->len, sizeof(ResticListed), compare_ids)
               : nullptr;
}
