#pragma once
#include <stdint.h>

typedef struct {
    uint64_t epoch;
    uint64_t sequence;
} CfsGeneration; /* of a lease; never repeats. {0, 0}: none */

char *cfs_generation_text(CfsGeneration generation); /* "E.S" */
bool cfs_generation_parse(const char *text, CfsGeneration *generation);
int cfs_generation_compare(CfsGeneration a, CfsGeneration b);
