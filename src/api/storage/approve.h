#pragma once
#include "api/method.h"

extern const ApiMethod api_storage_approve;
