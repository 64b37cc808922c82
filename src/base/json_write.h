#pragma once
#include "base/json.h"

/* For who writes JSON by hand, because it is a lot of it, or changes what was parsed. */

/** q_json_write_string: @text as a JSON string, with its quotes */
void q_json_write_string(GString *out, const char *text);

/** q_json_object_copy: (transfer full): one that can be changed: what was parsed cannot. Its
 * members are those of @object. */
JsonObject *q_json_object_copy(JsonObject *object);

/* Members that are left out unless they have a value, like q_json_set_optional(). */
void q_json_set_nonzero(JsonObject *object, const char *name, int64_t value); /* a bool gives 1 */
void q_json_set_flag(JsonObject *object, const char *name, bool value);       /* as true */

/** q_json_copy_member: a JsonObjectForeach that copies each member into the object @into */
void q_json_copy_member(JsonObject *object, const char *name, JsonNode *value, gpointer into);
