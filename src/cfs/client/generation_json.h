#pragma once
#include "base/cfs_generation.h"
#include "base/json.h"

/* "generation" travels as [E,S]; absent or null is {0,0}. */
CfsGeneration cfs_generation_from_json(JsonObject *object, const char *name);
void cfs_generation_to_json(JsonObject *object, const char *name, CfsGeneration generation);
