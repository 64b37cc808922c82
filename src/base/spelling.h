#pragma once
#include <stddef.h>

/** q_edit_distance: the insertions, deletions, replacements and swaps of neighbours that turn @a
 *  into @b. Letter case does not count, and "-" equals "_". SIZE_MAX for a very long word. */
size_t q_edit_distance(const char *a, const char *b);

/** q_nearest_word: the word of @words (blank between) that @typed is, or most likely was meant to
 *  be. Of equally near words, the first wins. Returns: (transfer full) (nullable) */
char *q_nearest_word(const char *words, const char *typed);
