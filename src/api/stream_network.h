#pragma once
#include "api/method.h"

extern const ApiMethod *const api_stream_network_methods[];
