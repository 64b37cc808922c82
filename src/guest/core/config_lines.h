#pragma once
#include "guest/core/config.h"

/* The parsers of this directory, reporting line numbers. These count from 1. */

typedef void (*GuestLineFunc)(int line, const char *key, const char *value, bool in_snapshot,
                              gpointer data);

/** guest_config_parse_lines: as guest_config_parse(); @visit gets each option that was read */
GuestConfig *guest_config_parse_lines(const char *text, GuestLineFunc visit, gpointer data);

/* Gets either the @node of a valid entry, or the @problem of a line. */
typedef void (*GuestMappingLineFunc)(int line, const char *node, const char *problem,
                                     gpointer data);

/** guest_mapping_visit: @file: the path of @text. Does nothing unless that is a mapping file. */
void guest_mapping_visit(const char *file, const char *text, GuestMappingLineFunc visit,
                         gpointer data);

/** guest_mapping_is_header: whether @lines[@at], of q_text_lines(), ends the mapping above it */
bool guest_mapping_is_header(char **lines, int at);
