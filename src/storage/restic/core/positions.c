#include "storage/restic/core/positions.h"

/* The marks of a chunk of zeros, and of any data in a backup without the file. */
constexpr char ZERO = ' ';
constexpr char ANY_DATA = '!';

static char
mark_of(const ResticId *id)
{
    return (char)('0' + id->bytes[0] % 64);
}

char *
restic_positions_text(const ResticDisk *disk, const ResticId *chunks)
{
    GString *text = g_string_new(nullptr);

    for (size_t i = 0, count = restic_disk_chunks(disk); i < count; i++) {
        if (restic_disk_has_data(disk, i)) {
            g_string_append_c(text, mark_of(&chunks[i]));
        }
    }
    return g_string_free(g_string_append_c(text, '\n'), FALSE);
}

ResticId
restic_zero_chunk_id(const ResticDisk *disk, size_t index)
{
    size_t length = restic_disk_chunk_length(disk, index);
    g_autofree uint8_t *zeros = g_malloc0(length);

    return restic_id_of(zeros, length);
}

/* Returns: (transfer full): a mark for each chunk of @disk */
static char *
expected_marks(const ResticDisk *disk, GBytes *positions)
{
    size_t total = restic_disk_chunks(disk), with_data = 0, length = 0;
    const char *text = positions != nullptr ? g_bytes_get_data(positions, &length) : nullptr;
    char *marks = g_malloc(total);

    for (size_t i = 0; i < total; i++) {
        with_data += restic_disk_has_data(disk, i);
    }
    for (size_t i = 0, used = 0; i < total; i++) {
        marks[i] = !restic_disk_has_data(disk, i)               ? ZERO
                   : text != nullptr && length == with_data + 1 ? text[used++]
                                                                : ANY_DATA;
    }
    return marks;
}

typedef struct {
    char *marks;
    ResticId zero, last_zero;
} Pattern;

static bool
fits(const Pattern *pattern, size_t position, const ResticId *id)
{
    char mark = pattern->marks[position];

    if (restic_id_equal(id, &pattern->zero) || restic_id_equal(id, &pattern->last_zero)) {
        return mark == ZERO;
    }
    return mark == ANY_DATA || mark == mark_of(id);
}

/* Each chunk's true position lies between those of the earliest and the latest match. */
ResticId *
restic_positions_place(const ResticDisk *disk, GBytes *positions, const ResticId *remaining,
                       size_t count)
{
    size_t total = restic_disk_chunks(disk), matched = 0;
    g_autofree char *marks = expected_marks(disk, positions);
    Pattern pattern = { marks, restic_zero_chunk_id(disk, 0),
                        restic_zero_chunk_id(disk, total - 1) };
    g_autofree size_t *earliest = g_new(size_t, count);
    ResticId *chunks = g_new0(ResticId, total);

    for (size_t position = 0; position < total && matched < count; position++) {
        if (fits(&pattern, position, &remaining[matched])) {
            earliest[matched++] = position;
        }
    }
    if (matched < count) {
        return chunks;
    }
    for (size_t position = total; position-- > 0 && matched > 0;) {
        if (fits(&pattern, position, &remaining[matched - 1]) && earliest[--matched] == position) {
            chunks[position] = remaining[matched];
        }
    }
    return chunks;
}
