#pragma once
#include "base/section_config.h"

/*
 * Whether a section is understood well enough to be applied. An object whose section has a faulty
 * line stays inactive, because the rest of the section may mean something else without that line.
 */

/* The keys of one type of section, as words with a blank between. */
typedef struct {
    const char *values;   /* they define the object */
    const char *flags;    /* likewise, and their value must be a boolean */
    const char *harmless; /* the object is the same without them, so they may be misspelt */
} QSectionKeys;

/**
 * q_section_fault:
 *
 * Finds the first line that is unreadable, has an unknown key or an invalid flag, or contradicts an
 * earlier line. A comment is never a fault.
 *
 * Returns: (transfer full) (nullable): "line 7: 'shard' is not a key (did you mean 'shared'?)". It
 *   quotes no value, which may be a secret.
 */
char *q_section_fault(const QSection *section, const QSectionKeys *keys);

/** q_section_doubted_line: the line that may have been meant to set one of @keys (words, blank
 *  between), and does not: it is misspelt, commented out, or contradicts another. 0: none */
int q_section_doubted_line(const QSection *section, const char *keys);
