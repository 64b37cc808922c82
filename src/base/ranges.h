#pragma once
#include "base/json.h"

/* A set of byte ranges: a GArray of QRange, sorted, in which no two overlap or touch. */
typedef struct {
    uint64_t start, end; /* the end is not part of it */
} QRange;

GArray *q_ranges_new(void);

/** q_ranges_add: takes constant time behind the last range. An empty one is ignored. */
void q_ranges_add(GArray *ranges, uint64_t start, uint64_t end);

GArray *q_ranges_union(const GArray *a, const GArray *b);    /* (transfer full) */
GArray *q_ranges_subtract(const GArray *a, const GArray *b); /* (transfer full) */

/** q_ranges_next: (nullable): the first range that ends behind @offset */
const QRange *q_ranges_next(const GArray *ranges, uint64_t offset);
uint64_t q_ranges_bytes(const GArray *ranges);

/** q_ranges_coarsen: aligns the ranges to @block_bytes, and then closes the smallest gaps until at
 *  most @count_max (at least 1) are left. The set only grows. */
void q_ranges_coarsen(GArray *ranges, uint64_t block_bytes, guint count_max);

/** q_ranges_put: stores the set as a member of @object, in about 4 characters for each range. */
void q_ranges_put(JsonObject *object, const char *member, const GArray *ranges);

/** q_ranges_get: (transfer full). @object: (nullable). Errors: Q_ERROR_INVALID, also if missing */
GArray *q_ranges_get(JsonObject *object, const char *member, GError **error);
