#include "base/ranges.h"

static QRange *
at(const GArray *ranges, guint index)
{
    return &g_array_index(ranges, QRange, index);
}

GArray *
q_ranges_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(QRange));
}

static guint
first_ending_behind(const GArray *ranges, uint64_t offset)
{
    guint low = 0, high = ranges->len;

    if (high == 0 || at(ranges, high - 1)->end <= offset) {
        return high;
    }
    while (low < high) {
        guint middle = low + (high - low) / 2;

        if (at(ranges, middle)->end > offset) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

void
q_ranges_add(GArray *ranges, uint64_t start, uint64_t end)
{
    if (start >= end) {
        return;
    }
    guint first = start > 0 ? first_ending_behind(ranges, start - 1) : 0, last = first;
    QRange range = { start, end };

    for (; last < ranges->len && at(ranges, last)->start <= end; last++) {
        range.start = MIN(range.start, at(ranges, last)->start);
        range.end = MAX(range.end, at(ranges, last)->end);
    }
    if (last == first) {
        g_array_insert_val(ranges, first, range);
        return;
    }
    *at(ranges, first) = range;
    g_array_remove_range(ranges, first + 1, last - first - 1);
}

GArray *
q_ranges_union(const GArray *a, const GArray *b)
{
    GArray *all = q_ranges_new();

    for (guint i = 0, k = 0; i < a->len || k < b->len;) {
        bool from_a = k == b->len || (i < a->len && at(a, i)->start < at(b, k)->start);
        const QRange *range = from_a ? at(a, i++) : at(b, k++);

        q_ranges_add(all, range->start, range->end);
    }
    return all;
}

GArray *
q_ranges_subtract(const GArray *a, const GArray *b)
{
    GArray *rest = q_ranges_new();

    for (guint i = 0; i < a->len; i++) {
        for (uint64_t start = at(a, i)->start, end = at(a, i)->end; start < end;) {
            const QRange *cut = q_ranges_next(b, start);

            q_ranges_add(rest, start, cut != NULL ? MIN(cut->start, end) : end);
            start = cut != NULL ? cut->end : end;
        }
    }
    return rest;
}

const QRange *
q_ranges_next(const GArray *ranges, uint64_t offset)
{
    guint index = first_ending_behind(ranges, offset);

    return index < ranges->len ? at(ranges, index) : NULL;
}

uint64_t
q_ranges_bytes(const GArray *ranges)
{
    uint64_t bytes = 0;

    for (guint i = 0; i < ranges->len; i++) {
        bytes += at(ranges, i)->end - at(ranges, i)->start;
    }
    return bytes;
}

static void
close_gaps(GArray *ranges, uint64_t gap_bytes)
{
    guint count = 0;

    for (guint i = 0; i < ranges->len; i++) {
        uint64_t last_end = count > 0 ? at(ranges, count - 1)->end : 0;

        if (count > 0 && at(ranges, i)->start - MIN(last_end, at(ranges, i)->start) <= gap_bytes) {
            at(ranges, count - 1)->end = at(ranges, i)->end;
        } else {
            *at(ranges, count++) = *at(ranges, i);
        }
    }
    g_array_set_size(ranges, count);
}

void
q_ranges_coarsen(GArray *ranges, uint64_t block_bytes, guint count_max)
{
    for (guint i = 0; i < ranges->len; i++) {
        QRange *range = at(ranges, i);
        uint64_t missing = (block_bytes - range->end % block_bytes) % block_bytes;

        range->start -= range->start % block_bytes;
        range->end += MIN(missing, G_MAXUINT64 - range->end);
    }
    close_gaps(ranges, 0);
    for (uint64_t gap = block_bytes; ranges->len > count_max; gap = gap << 1 | 1) {
        close_gaps(ranges, gap);
    }
}

JsonArray *
q_ranges_json(const GArray *ranges)
{
    JsonArray *numbers = json_array_sized_new(2 * ranges->len);

    for (guint i = 0; i < ranges->len; i++) {
        json_array_add_int_element(numbers, (int64_t)MIN(at(ranges, i)->start, G_MAXINT64));
        json_array_add_int_element(numbers, (int64_t)MIN(at(ranges, i)->end, G_MAXINT64));
    }
    return numbers;
}

static int64_t
number_at(JsonArray *numbers, guint index)
{
    JsonNode *node =
        index < json_array_get_length(numbers) ? json_array_get_element(numbers, index) : NULL;

    return node != NULL && JSON_NODE_HOLDS_VALUE(node)
                   && json_node_get_value_type(node) == G_TYPE_INT64
               ? json_node_get_int(node)
               : -1;
}

GArray *
q_ranges_parse(JsonArray *numbers, GError **error)
{
    g_autoptr(GArray) ranges = q_ranges_new();
    bool valid = numbers != NULL;
    int64_t last_end = 0;

    for (guint i = 0; valid && i < json_array_get_length(numbers); i += 2) {
        int64_t start = number_at(numbers, i), end = number_at(numbers, i + 1);

        valid = start >= last_end && end >= start;
        q_ranges_add(ranges, (uint64_t)start, (uint64_t)end);
        last_end = end;
    }
    if (!valid) {
        q_set_error(error, Q_ERROR_INVALID, "expected a sorted list of byte ranges");
        return NULL;
    }
    return g_steal_pointer(&ranges);
}
