#pragma once
#include "api/method.h"

/* `pvecm setup`: docs/guide/install.md. Its decisions are in src/setup. */
extern const ApiMethod api_pvecm_setup;
