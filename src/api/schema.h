#pragma once
#include "api/method.h"
#include "base/schema.h"

/* The fields of a record (base/schema.h) as parameters, and as members of a response. */

/** api_schema_describe: ApiSplice.describe for @schema */
bool api_schema_describe(const QField *schema, size_t n, ApiParam *param);

/** api_schema_check: ApiSplice.check for @schema */
[[nodiscard]] bool api_schema_check(const QField *schema, const char *name, const char *value,
                                    GError **error);

ApiColumn api_schema_column(const QField *field);
