#pragma once
#include "api/method.h"
#include "replication/replica/removal_guard.h"

#define API_PARAM_FORCE_REMOVAL(Type)                                                              \
    API_PARAM(Type, force, API_BOOLEAN, .optional = true, .def = "0",                              \
              .doc = "Proceed even if this removes the newest copy of a VM's disks.")

/** api_check_removal: removal_check(), whose warning goes to the caller or to the task's log. */
[[nodiscard]] bool api_check_removal(ApiCall *call, const Removal *removal, GError **error);
