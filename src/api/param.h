#pragma once
#include "api/method.h"

/* Questions to rows of parameters (method.h). @params: (nullable): ends with { 0 }. */

const char *api_kind_name(ApiKind kind); /* "string", "boolean", "integer", "number", "array", … */
const char *api_param_format(const ApiParam *param); /* (nullable): .format, else its kind's */

/** api_param_row: row @n of @param: a key of a splice, or @param itself as its only row.
 *  Returns: false if there are no more */
bool api_param_row(const ApiParam *param, size_t n, ApiParam *row);

/** api_param_for: the parameter that takes the raw name @name ("net0" finds the family net),
 * looking into splices too. @found (out): a copy of the row. */
bool api_param_for(const ApiParam *params, const char *name, ApiParam *found);
bool api_splice_takes(const ApiSplice *splice, const char *name, ApiParam *found);

/** api_param_nearest: Returns: (transfer full) (nullable): the name that was likely meant by @name,
 *  to stand between single quotes; of a family its range: "net0' to 'net31" */
char *api_param_nearest(const ApiParam *params, const char *name);
