#pragma once

#define WITNESS_PORT 5407 /* TCP */
