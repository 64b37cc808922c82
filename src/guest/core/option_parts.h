#pragma once
#include "base/error.h"

/* The value of a QEMU option, "type,name=value,…", in which a comma inside of a value is doubled.
 */

/** option_parts_split: Returns: (transfer full): the parts, with single commas */
GPtrArray *option_parts_split(const char *text);
char *option_parts_join(const GPtrArray *parts); /* (transfer full) */

/** option_parts_find: (nullable): borrowed; "on" for a name without a value.
 *  @index: (out) (optional) */
const char *option_parts_find(const GPtrArray *parts, const char *name, guint *index);
bool option_parts_have(const GPtrArray *parts, const char *name, const char *value);

/** option_parts_set: @value: NULL removes it */
void option_parts_set(GPtrArray *parts, const char *name, const char *value);
