#pragma once
#include "network/core/interfaces.h"

/* One logical line: physical lines that end with a backslash are joined. */
typedef struct {
    char *raw;   /* as it is written back, without the final newline */
    char *key;   /* the first word, in lower case and with "-" for "_"; NULL: comment or empty */
    char *value; /* the other words, one blank between them; of a comment the text after "#" */
    bool stray;  /* an option that follows no active stanza head */
} InterfacesLine;

/* A stanza with its lines, or, without a name, the lines between such stanzas. */
typedef struct {
    char *name;
    InterfacesFamily family;
    char *method;     /* NULL: the head has none, as ifupdown2 allows */
    char *head;       /* the "iface" line as it is written back */
    char *head_rest;  /* words after the method, such as "inherits NAME"; or NULL */
    GPtrArray *lines; /* InterfacesLine *; of a stanza those below its head */
} InterfacesBlock;

struct Interfaces {
    GPtrArray *blocks;
    GHashTable *stanzas; /* name -> GPtrArray of its blocks, borrowed, in the order of the file */
    GHashTable *autos;   /* set of the names in "auto" lines */
    GPtrArray *warnings;
};

InterfacesLine *interfaces_line_new(const char *raw);
bool interfaces_line_is_auto(const InterfacesLine *line);
bool interfaces_line_starts_stanza(const InterfacesLine *line);

/* Inserts a block at @place (-1: the end). A stanza must be added after all others of its name. */
InterfacesBlock *interfaces_block_add(Interfaces *file, int place, const char *name,
                                      InterfacesFamily family);
