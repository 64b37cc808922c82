#pragma once
#include "api/method.h"

/* `pvecm setup`: docs/guide/install.md. The workflow is in src/ops/setup. */
extern const ApiMethod api_pvecm_setup;
