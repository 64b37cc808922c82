#pragma once
#include "base/json.h"

/*
 * A fast reader for the large member of a status file: an object of thousands of rows, which differ
 * mostly in their names and in one string. What rows have in common is parsed only once.
 */

/** HaRowFunc: @common: the row without that string; the same pointer for equal rows.
 *  @own: (nullable): that string. Returns: false to give up */
typedef bool (*HaRowFunc)(const char *name, JsonObject *common, const char *own, gpointer data);

/**
 * ha_json_rows_scan:
 * @member: of the object in @text. It may have the form "groups" of status_groups.h.
 * @own_key: the key of the string in which rows differ
 *
 * Returns: (transfer full): @text with an empty object as @member. NULL if @text is not in the
 *   compact form that Quorate writes: the caller then discards the rows and parses all of it.
 */
char *ha_json_rows_scan(const char *text, const char *member, const char *own_key, HaRowFunc func,
                        gpointer data);
