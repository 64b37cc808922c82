#include "storage/restic/blobs.h"
#include <stdlib.h>

/* A gap between two blobs is loaded with them if that takes less time than another request. */
constexpr uint64_t GAP_MAX_BYTES = 256 * 1024;
constexpr uint64_t SPAN_MAX_BYTES = 16 << 20;

/* The chunk list of a large disk exceeds the limit of a request. */
static GBytes *
load_range(const ResticRepository *repository, const ResticId *pack, uint64_t offset, size_t length,
           GError **error)
{
    if (length <= RESTIC_LOAD_MAX_BYTES) {
        return restic_repository_load_range(repository, pack, offset, length, error);
    }
    g_autoptr(GByteArray) whole = g_byte_array_new();
    while (whole->len < length) {
        size_t step = MIN(length - whole->len, SPAN_MAX_BYTES);
        g_autoptr(GBytes) piece =
            restic_repository_load_range(repository, pack, offset + whole->len, step, error);

        if (piece == nullptr) {
            return nullptr;
        }
        g_byte_array_append(whole, g_bytes_get_data(piece, nullptr), (guint)step);
    }
    return g_byte_array_free_to_bytes(g_steal_pointer(&whole));
}

static GBytes *
load_copy(const ResticRepository *repository, const ResticBlobIndex *index,
          const ResticLocation *copy, GError **error)
{
    const ResticId *pack = &restic_blob_index_pack(index, copy->pack)->id;
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) sealed =
        load_range(repository, pack, copy->offset, copy->sealed_bytes, &cause);

    if (sealed == nullptr && !restic_repository_is_lost(cause)) {
        q_propagate_error(error, &cause);
        return nullptr;
    }
    GBytes *content = sealed != nullptr
                          ? restic_blob_open(&repository->key, &copy->id, sealed, copy->plain_bytes)
                          : nullptr;
    if (content == nullptr) {
        q_set_error(error, Q_ERROR_INVALID, "pack %.8s is %s", restic_id_text(pack).text,
                    sealed != nullptr                  ? "corrupt"
                    : cause->code == Q_ERROR_NOT_FOUND ? "missing"
                                                       : "truncated");
    }
    if (sealed == nullptr) {
        q_error_add_reason(error, Q_REASON_MISSING_OBJECT);
    }
    return content;
}

/* An outage outweighs wrong bytes, and those outweigh a loss. */
static void
keep_worse(GError **kept, GError **cause)
{
    if (*kept == nullptr || (*cause)->code != Q_ERROR_INVALID
        || (q_error_has_reason(*kept, Q_REASON_MISSING_OBJECT)
            && !q_error_has_reason(*cause, Q_REASON_MISSING_OBJECT))) {
        g_clear_error(kept);
        *kept = g_steal_pointer(cause);
    }
}

GBytes *
restic_blob_load(const ResticRepository *repository, const ResticBlobIndex *index,
                 ResticBlobType type, const ResticId *id, GError **error)
{
    g_autoptr(GError) failure = nullptr;

    for (const ResticLocation *copy = restic_blob_index_find(index, type, id); copy != nullptr;
         copy = restic_blob_index_next(index, copy)) {
        g_autoptr(GError) cause = nullptr;
        GBytes *content = load_copy(repository, index, copy, &cause);

        if (content != nullptr) {
            return content;
        }
        keep_worse(&failure, &cause);
    }
    if (failure == nullptr) {
        q_set_error(&failure, Q_ERROR_INVALID, "blob %.8s is not in the index",
                    restic_id_text(id).text);
        q_error_add_reason(&failure, Q_REASON_MISSING_OBJECT);
    }
    q_propagate_error(error, &failure);
    return nullptr;
}

/* ------------------------------------------------------------------ several at once */

typedef struct {
    const ResticLocation *location;
    GBytes **content;
} Wanted;

static uint64_t
place_of(const Wanted *wanted)
{
    return (uint64_t)wanted->location->pack << 32 | wanted->location->offset;
}

static int
by_place(const void *a, const void *b)
{
    return (place_of(a) > place_of(b)) - (place_of(a) < place_of(b));
}

/* Returns: how many of @wanted one request loads. @end: (out): in their pack */
static size_t
measure_span(const Wanted *wanted, size_t count, uint64_t *end)
{
    const ResticLocation *first = wanted[0].location;
    size_t taken = 0;

    for (*end = first->offset; taken < count; taken++) {
        const ResticLocation *next = wanted[taken].location;

        if (next->pack != first->pack || next->offset > *end + GAP_MAX_BYTES
            || *end - first->offset > SPAN_MAX_BYTES) {
            break;
        }
        *end = MAX(*end, (uint64_t)next->offset + next->sealed_bytes);
    }
    return taken;
}

static void
open_span(const ResticRepository *repository, GBytes *span, const Wanted *wanted, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const ResticLocation *at = wanted[i].location;
        g_autoptr(GBytes) sealed =
            g_bytes_new_from_bytes(span, at->offset - wanted[0].location->offset, at->sealed_bytes);
        bool is_repeated =
            i > 0 && at == wanted[i - 1].location && *wanted[i - 1].content != nullptr;

        *wanted[i].content =
            is_repeated ? g_bytes_ref(*wanted[i - 1].content)
                        : restic_blob_open(&repository->key, &at->id, sealed, at->plain_bytes);
    }
}

/* Leaves out what is unreadable in its first copy. Errors: an outage */
static bool
load_spans(const ResticRepository *repository, const ResticBlobIndex *index, Wanted *wanted,
           size_t count, GError **error)
{
    qsort(wanted, count, sizeof *wanted, by_place);
    for (size_t done = 0, taken; done < count; done += taken) {
        const ResticLocation *first = wanted[done].location;
        g_autoptr(GError) cause = nullptr;
        uint64_t end = 0;

        taken = measure_span(wanted + done, count - done, &end);
        g_autoptr(GBytes) span =
            load_range(repository, &restic_blob_index_pack(index, first->pack)->id, first->offset,
                       (size_t)(end - first->offset), &cause);
        if (span != nullptr) {
            open_span(repository, span, wanted + done, taken);
        } else if (!restic_repository_is_lost(cause)) {
            return q_propagate_error(error, &cause);
        }
    }
    return true;
}

bool
restic_blobs_load(const ResticRepository *repository, const ResticBlobIndex *index,
                  const ResticId *ids, size_t count, GBytes **contents, GError **error)
{
    g_autofree Wanted *wanted = g_new(Wanted, count + 1);
    g_autoptr(GError) damage = nullptr;
    size_t indexed = 0;

    for (size_t i = 0; i < count; i++) {
        const ResticLocation *location = restic_blob_index_find(index, RESTIC_DATA, &ids[i]);

        if (contents[i] == nullptr && location != nullptr) {
            wanted[indexed++] = (Wanted){ location, &contents[i] };
        }
    }
    if (!load_spans(repository, index, wanted, indexed, error)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        g_autoptr(GError) cause = nullptr;

        if (contents[i] == nullptr) {
            contents[i] = restic_blob_load(repository, index, RESTIC_DATA, &ids[i], &cause);
        }
        if (cause != nullptr && cause->code != Q_ERROR_INVALID) {
            return q_propagate_error(error, &cause);
        }
        if (cause != nullptr) {
            keep_worse(&damage, &cause);
        }
    }
    return damage == nullptr || q_propagate_error(error, &damage);
}
