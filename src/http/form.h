#pragma once
#include "base/json.h"

/*
 * Parameters as text: a query string or an urlencoded body. Separators are & and ;, a repeated key
 * becomes a list; _dc (a browser's way past caches) is dropped. A value with NULs, as some write
 * lists, is a list in the list: ["a",["b","c"]]; what takes lists takes that, all else refuses it.
 */

/** http_form_decode: adds to @into; keys that are in it already stay as they are.
 *  Errors: Q_ERROR_INVALID: a bad escape, a NUL in a key, not UTF-8, more than 1000 keys */
bool http_form_decode(const char *text, JsonObject *into, GError **error);

/** http_form_encode: (transfer full): scalars, and lists as repeated keys; null is left out. */
char *http_form_encode(JsonObject *parameters);

/** http_json_decode: a body that is a JSON object; as http_form_decode(). */
bool http_json_decode(const char *text, size_t length, JsonObject *into, GError **error);

/** http_form_masked: (transfer full): a query string for a log: values of passwords, tickets and
 * URLs, or @all values, are replaced by "*". */
char *http_form_masked(const char *query, bool all);
