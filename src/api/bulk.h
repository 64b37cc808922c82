#pragma once
#include "api/method.h"

/* Start, shut down, suspend or move many guests in one task, of a node or of the whole cluster. */
extern const ApiMethod api_bulk_startall, api_bulk_stopall, api_bulk_migrateall;
extern const ApiMethod *const api_bulk_methods[];
