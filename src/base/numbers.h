#pragma once
#include <glib.h>
#include <stdint.h>

/* Compare two elements of an array, for g_array_sort(), qsort() and bsearch(). */
int q_compare_u32(gconstpointer a, gconstpointer b);
int q_compare_u64(gconstpointer a, gconstpointer b);
int q_compare_i64(gconstpointer a, gconstpointer b);

/** q_ids_contain: @ids: (element-type uint32_t) */
bool q_ids_contain(const GArray *ids, uint32_t id);

/** q_big_endian: the number in the first @count bytes, at most 8 */
uint64_t q_big_endian(const uint8_t *bytes, size_t count);
