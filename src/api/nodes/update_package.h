#pragma once
#include "api/method.h"

/* A node's part of `pvecm rolling-update --package`. */
extern const ApiMethod *const api_update_package_methods[];
