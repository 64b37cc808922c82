#include "storage/restic/index_load.h"
#include <string.h>

constexpr int LOAD_TRIES = 5;
constexpr size_t LENGTH_BYTES = 4;
constexpr size_t TAIL_BYTES = 16 * 1024;
constexpr size_t HEADER_MAX_BYTES = 16 << 20;

/* Returns: the number of files that were deleted since they were listed */
static size_t
add_files(const ResticRepository *repository, ResticBlobIndex *index, GArray *files,
          size_t *damaged_files)
{
    size_t deleted = 0;

    for (guint i = 0; i < files->len; i++) {
        ResticLoaded *file = &g_array_index(files, ResticLoaded, i);
        g_autoptr(GBytes) sealed = g_steal_pointer(&file->content);
        g_autoptr(GBytes) text =
            sealed != nullptr ? restic_file_text(&repository->key, sealed, nullptr) : nullptr;

        if (sealed == nullptr && file->error->code == Q_ERROR_NOT_FOUND) {
            deleted++;
        } else if (text == nullptr || !restic_blob_index_add(index, text, nullptr)) {
            ++*damaged_files;
        }
        restic_backend_tick(repository->store->backend);
    }
    return deleted;
}

ResticBlobIndex *
restic_index_load(const ResticRepository *repository, size_t *damaged_files, GError **error)
{
    for (int try = 0; try < LOAD_TRIES; try++) {
        g_autoptr(GArray) files = restic_repository_load_all(repository, "index", error);
        g_autoptr(ResticBlobIndex) index = restic_blob_index_new();
        size_t damaged = 0;

        if (files == nullptr) {
            return nullptr;
        }
        if (add_files(repository, index, files, &damaged) == 0) {
            if (damaged_files != nullptr) {
                *damaged_files = damaged;
            }
            return g_steal_pointer(&index);
        }
    }
    q_set_error(error, Q_ERROR_BUSY, "the index of repository '%s' keeps changing; retry later",
                repository->name);
    return nullptr;
}

/* A pack ends with its sealed header and that header's length. */
static GBytes *
load_header(const ResticRepository *repository, const ResticListed *pack, GError **error)
{
    uint64_t size = (uint64_t)pack->size_bytes;
    size_t tail_bytes = (size_t)MIN(size, TAIL_BYTES);
    g_autoptr(GBytes) tail =
        restic_repository_load_range(repository, &pack->id, size - tail_bytes, tail_bytes, error);
    uint32_t length = 0;

    if (tail == nullptr) {
        return nullptr;
    }
    size_t end = tail_bytes - LENGTH_BYTES;
    memcpy(&length, (const uint8_t *)g_bytes_get_data(tail, nullptr) + end, sizeof length);
    length = GUINT32_FROM_LE(length);
    if (length > MIN(size - LENGTH_BYTES, HEADER_MAX_BYTES)) {
        q_set_error(error, Q_ERROR_INVALID, "the pack has no header");
        return nullptr;
    }
    g_autoptr(GBytes) sealed =
        length <= end ? g_bytes_new_from_bytes(tail, end - length, length)
                      : restic_repository_load_range(repository, &pack->id,
                                                     size - LENGTH_BYTES - length, length, error);
    return sealed != nullptr ? restic_unseal(&repository->key, sealed, error) : nullptr;
}

bool
restic_index_add_unlisted(const ResticRepository *repository, ResticBlobIndex *index,
                          GError **error)
{
    g_autoptr(GArray) packs = restic_repository_list_sizes(repository, "data", error);

    for (guint i = 0; packs != nullptr && i < packs->len; i++) {
        const ResticListed *pack = &g_array_index(packs, ResticListed, i);
        g_autoptr(GError) cause = nullptr;

        if (pack->size_bytes <= RESTIC_SEAL_BYTES || restic_blob_index_has_pack(index, &pack->id)) {
            continue;
        }
        g_autoptr(GBytes) header = load_header(repository, pack, &cause);
        if ((header == nullptr || !restic_blob_index_add_header(index, &pack->id, header, &cause))
            && !restic_repository_is_lost(cause)) {
            return q_propagate_error(error, &cause);
        }
    }
    return packs != nullptr;
}
