#pragma once
#include "api/method.h"

/* Tasks: of a node, one of them, its log; of the cluster. */
extern const ApiMethod api_tasks_list;
extern const ApiMethod api_tasks_index;
extern const ApiMethod api_tasks_stop;
extern const ApiMethod api_tasks_status;
extern const ApiMethod api_tasks_log;
extern const ApiMethod api_tasks_cluster;
extern const ApiMethod *const api_tasks_methods[];

/** api_tasks_may_list: whether the list of its node shows the task @text, a UPID, to the caller,
 *  unless its VM is hidden */
[[nodiscard]] bool api_tasks_may_list(ApiCall *call, const char *text);
