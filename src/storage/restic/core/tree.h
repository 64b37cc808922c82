#pragma once
#include "storage/restic/core/blob.h"

/* A tree is the JSON text of one directory. A disk's entry lists millions of chunks, so trees are
 * written and read without a JSON library. */

typedef struct {
    char *name; /* letters, digits, dots and hyphens */
    uint64_t size_bytes;
    ResticId *chunks; /* of a file */
    size_t chunk_count;
    bool is_directory;
    ResticId subtree;
} ResticNode;

GPtrArray *restic_tree_new(void); /* (transfer full) (element-type ResticNode) */

/* These return the new node, which @tree owns. The chunks of a file are left to the caller. */
ResticNode *restic_tree_add_file(GPtrArray *tree, const char *name, uint64_t size_bytes,
                                 size_t chunk_count);
ResticNode *restic_tree_add_directory(GPtrArray *tree, const char *name, const ResticId *subtree);

const ResticNode *restic_tree_find(const GPtrArray *tree, const char *name); /* or NULL */

/** restic_tree_text: sorts @tree. Equal content gives equal text. Returns: (transfer full) */
GBytes *restic_tree_text(GPtrArray *tree);

/** restic_tree_pack: that text, compressed. It is never in memory as a whole. */
ResticPacked restic_tree_pack(GPtrArray *tree);

/** restic_tree_parse: as restic_tree_new(), from the writer's own layout. Errors: Q_ERROR_INVALID
 */
GPtrArray *restic_tree_parse(GBytes *text, GError **error);

/** restic_tree_parse_any: also a tree that restic has written. Its names may be any text, and its
 *  chunks of any length. */
GPtrArray *restic_tree_parse_any(GBytes *text, GError **error);
