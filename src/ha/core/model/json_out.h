#pragma once
#include "ha/core/model/env.h"
#include "ha/core/model/fields.h"

/*
 * JSON written straight into a text: documents of thousands of entries are made at each decision.
 * Members go into an object that the caller opened with "{"; names in byte order are the caller's
 * business. Members that have their usual value are left out.
 */
void ha_put_text(GString *out, const char *text); /* quoted */
void ha_put_name(GString *out, const char *name); /* `"name":`, with a comma if it needs one */
void ha_put_string(GString *out, const char *name, const char *value); /* NULL: left out */
void ha_put_int(GString *out, const char *name, int64_t value, int64_t usual);
void ha_put_number(GString *out, const char *name, double value); /* exactly; 0: left out */
void ha_put_generation(GString *out, const char *name, HaGeneration generation);
void ha_put_strings(GString *out, char *const *strings, guint count); /* the array alone */
void ha_put_set(GString *out, const char *name, GHashTable *set);     /* sorted; NULL: left out */

/** ha_put_fields: the members of @record, for the types of field that the calls above write */
void ha_put_fields(GString *out, const QJsonField *fields, const void *record);
/** ha_put_record: the same as an object of its own. @record: NULL: left out */
void ha_put_record(GString *out, const char *name, const QJsonField *fields, const void *record);

/** ha_put_service: the value alone: an object as manager_status has it, keys in byte order. */
void ha_put_service(GString *out, const HaService *service);
void ha_put_result(GString *out, const HaResult *result); /* as in lrm_status */
