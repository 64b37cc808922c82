#pragma once
#include <stddef.h>

/* Macros: names for the protocols and ports of well-known services. */

#define FW_MACRO_MATCHES_MAX 4

typedef struct {
    const char *protocol; /* NULL ends the list */
    const char *dport;    /* with an ICMP protocol: the type */
    const char *sport;
    int family; /* 0: both */
} FwMacroMatch;

typedef struct {
    const char *name;
    const char *description;
    FwMacroMatch matches[FW_MACRO_MATCHES_MAX];
} FwMacro;

const FwMacro *fw_macro_find(const char *name); /* in any case; NULL if unknown */
const FwMacro *fw_macro_at(size_t n);           /* by name; NULL after the last */
