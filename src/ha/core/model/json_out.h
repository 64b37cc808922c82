#pragma once
#include "ha/core/model/env.h"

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

/** ha_put_service: the value alone: an object as manager_status has it, keys in byte order. */
void ha_put_service(GString *out, const HaService *service);
void ha_put_result(GString *out, const HaResult *result); /* as in lrm_status */
