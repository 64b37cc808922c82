#pragma once
#include "api/bind.h"

/*
 * Refuses the methods, parameters, values and keys of property strings that an older node would
 * ignore or misread. Their rows name the cluster version that they need in `.since`.
 * tests/compat/parameters.py fails if something is new since the last release and has none.
 */

/** api_version_needed: @what: (out) (transfer full): for a message; set unless the result is 0.
 *  Returns: the cluster version that a call with @args needs; 0: none */
int api_version_needed(const ApiMethod *method, const ApiArgs *args, char **what);

/** api_version_check: @error: as cluster_version_require() */
[[nodiscard]] bool api_version_check(ApiCall *call, const ApiArgs *args, GError **error);
