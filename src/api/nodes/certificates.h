#pragma once
#include "api/method.h"

/* /nodes/{node}/certificates: the node's certificates, and the custom one for port 8006. */
extern const ApiMethod *const api_nodes_certificates_methods[];
