#pragma once
#include "api/method.h"

/* The configuration history: /cluster/revisions. */
extern const ApiMethod api_revisions_list, api_revisions_diff, api_revisions_revert;
extern const ApiMethod *const api_revisions_methods[];
extern const ApiMethod api_revisions_erase;
