#pragma once
#include <glib.h>

/* Lists and tables of strings. */

/** q_strings_copy: (transfer full): a list that owns copies of @strings */
GPtrArray *q_strings_copy(const GPtrArray *strings);

/** q_strings_contain: @strings: (nullable) */
bool q_strings_contain(const GPtrArray *strings, const char *string);

/** q_string_replace: frees *@string, and stores a copy of @value (nullable), which may be part of
 * it */
void q_string_replace(char **string, const char *value);

/* (transfer full): a table that owns its keys, which are strings; one that also owns its values. */
GHashTable *q_string_set_new(void);
GHashTable *q_string_table_new(void);

/** q_string_tables_equal: for sets, and tables of strings. NULL equals only NULL. */
bool q_string_tables_equal(GHashTable *a, GHashTable *b);
