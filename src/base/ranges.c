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

/* The stored form is Base64 of unsigned LEB128 numbers: a unit in bytes, and then for each range
 * the gap before it and its length, in that unit. */

enum { DIGIT_BITS = 7, MORE_DIGITS = 1 << DIGIT_BITS };

static void
put_number(GByteArray *bytes, uint64_t number)
{
    do {
        guint8 digit = (number % MORE_DIGITS) | (number >= MORE_DIGITS ? MORE_DIGITS : 0);

        g_byte_array_append(bytes, &digit, 1);
        number >>= DIGIT_BITS;
    } while (number > 0);
}

void
q_ranges_put(JsonObject *object, const char *member, const GArray *ranges)
{
    g_autoptr(GByteArray) bytes = g_byte_array_new();
    uint64_t bits = 0;

    for (guint i = 0; i < ranges->len; i++) {
        bits |= at(ranges, i)->start | at(ranges, i)->end;
    }
    uint64_t unit = MAX(bits & -bits, 1);
    put_number(bytes, unit);
    for (guint i = 0; i < ranges->len; i++) {
        put_number(bytes, (at(ranges, i)->start - (i > 0 ? at(ranges, i - 1)->end : 0)) / unit);
        put_number(bytes, (at(ranges, i)->end - at(ranges, i)->start) / unit);
    }
    g_autofree char *text = g_base64_encode(bytes->data, bytes->len);
    json_object_set_string_member(object, member, text);
}

/* Adds the next number, times @unit, to @sum. */
static bool
add_number(const guint8 **next, const guint8 *end, uint64_t unit, uint64_t *sum)
{
    while (*next < end) {
        guint8 digit = *(*next)++;
        uint64_t value = 0;

        if (!g_uint64_checked_mul(&value, digit % MORE_DIGITS, unit)
            || !g_uint64_checked_add(sum, *sum, value)) {
            return false;
        }
        if (digit < MORE_DIGITS || !g_uint64_checked_mul(&unit, unit, MORE_DIGITS)) {
            return digit < MORE_DIGITS;
        }
    }
    return false;
}

GArray *
q_ranges_get(JsonObject *object, const char *member, GError **error)
{
    const char *text = object != NULL ? q_json_string(object, member, "") : "";
    gsize length = 0;
    g_autofree guint8 *bytes = g_base64_decode(text, &length);
    g_autofree char *canonical = g_base64_encode(bytes, length); /* the decoder ignores errors */
    g_autoptr(GArray) ranges = q_ranges_new();
    const guint8 *next = bytes, *end = bytes + length;
    uint64_t unit = 0, offset = 0;
    bool valid = g_str_equal(text, canonical) && add_number(&next, end, 1, &unit) && unit > 0;

    while (valid && next < end) {
        valid = add_number(&next, end, unit, &offset);
        uint64_t start = offset;
        valid = valid && add_number(&next, end, unit, &offset);
        q_ranges_add(ranges, start, offset);
    }
    if (!valid) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a list of byte ranges", member);
        return NULL;
    }
    return g_steal_pointer(&ranges);
}
