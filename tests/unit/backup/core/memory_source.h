#pragma once
#include "backup/core/vma_reader.h"

/* An archive in memory, which a VmaReader gets in pieces of at most @step bytes. */
typedef struct {
    const uint8_t *bytes;
    size_t left, step;
} MemorySource;

static inline bool
memory_source_read(gpointer data, const uint8_t **bytes, size_t *length, GError **error)
{
    MemorySource *source = data;

    *bytes = source->bytes;
    *length = MIN(source->left, source->step);
    source->bytes += *length;
    source->left -= *length;
    return true;
}
