#include "base/data_position.h"
#include <string.h>

static const char extent_letters[] = "pmwf";

static bool
read_number(const char **text, uint64_t max, uint64_t *number)
{
    char *end = NULL;

    if (!g_ascii_isdigit(**text)) {
        return false;
    }
    *number = g_ascii_strtoull(*text, &end, 10);
    *text = end + 1;
    return *end == '.' && *number <= max;
}

DataPosition
data_position_parse(const char *text)
{
    uint64_t branch = 0, count = 0, tick = 0;

    if (text == NULL || !read_number(&text, G_MAXINT64 / 2, &branch)
        || !read_number(&text, G_MAXUINT32, &count) || !read_number(&text, G_MAXUINT32, &tick)) {
        return (DataPosition){ 0 };
    }
    const char *letter = strlen(text) == 1 ? strchr(extent_letters, *text) : NULL;
    if (letter == NULL || branch == 0) {
        return (DataPosition){ 0 };
    }
    return (DataPosition){ (int64_t)branch, (uint32_t)count, (uint32_t)tick,
                           (DataExtent)(letter - extent_letters) };
}

char *
data_position_text(DataPosition position)
{
    if (position.branch == 0) {
        return g_strdup("");
    }
    return g_strdup_printf("%" G_GINT64_FORMAT ".%u.%u.%c", position.branch, position.count,
                           position.tick, extent_letters[position.extent]);
}

DataPosition
data_position_final(int64_t branch)
{
    return (DataPosition){ .branch = branch, .extent = branch != 0 ? DATA_FINAL : DATA_POINT };
}

static int
order(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

int
data_position_order(DataPosition a, DataPosition b)
{
    if (a.branch != b.branch) {
        return order(a.branch, b.branch);
    }
    if (a.extent == DATA_FINAL || b.extent == DATA_FINAL
        || (a.count == b.count && a.tick == b.tick)) {
        return order(a.extent, b.extent);
    }
    return a.count != b.count ? order(a.count, b.count) : order(a.tick, b.tick);
}
