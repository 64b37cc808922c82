#pragma once
#include "api/call.h"
#include "ops/preflight/preflight.h"

/* The preflight of ops/preflight with a time limit, and reduced to what the caller may see. */

enum { API_PREFLIGHT_ACTION_MS = 3000 }; /* the longest that it delays an action */

/** api_preflight_report: (transfer full): as consequences_report(). Never fails: after @limit_ms,
 *  its only consequence is of the kind "unknown". */
JsonObject *api_preflight_report(ApiCall *call, const PreflightRequest *request, int limit_ms);

/** api_preflight: call it before the action, or in .prepare of a task. If the call succeeds, the
 *  caller gets the warnings. They do not count as warnings of a task. */
void api_preflight(ApiCall *call, const PreflightRequest *request);

/** api_preflight_dry_run: likewise, and the report becomes the member "preflight" of @answer. */
void api_preflight_dry_run(ApiCall *call, const PreflightRequest *request, JsonObject *answer);

/* method.c */
extern const ApiMethod api_cluster_preflight;
extern const ApiMethod *const api_preflight_methods[];
