#pragma once
#include "cfs/client/client.h"

/* Checks files of /etc/pve with the parsers that put them in force. Paths are relative to it. */

typedef enum {
    CONFIG_INVALID,
    CONFIG_DANGLING, /* it names something that does not exist */
    CONFIG_UNKNOWN,  /* an unknown key, or another oddity that the parser tolerates */
} ConfigProblemKind;

typedef struct {
    int line; /* from 1; 0: the file as a whole */
    ConfigProblemKind kind;
    char *text; /* without file and line. It quotes no line that looks as if it held a secret */
} ConfigProblem;

/* Files in memory, among which references are resolved. */
typedef struct ConfigTree ConfigTree;

ConfigTree *config_tree_new(void);
ConfigTree *config_tree_copy(const ConfigTree *tree);
void config_tree_free(ConfigTree *tree);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConfigTree, config_tree_free)

/** config_tree_read: (transfer full): the files that validators need. For root; needs no quorum. */
ConfigTree *config_tree_read(CfsClient *cfs, GError **error);

void config_tree_set(ConfigTree *tree, const char *path, const char *text); /* NULL removes */
const char *config_tree_get(const ConfigTree *tree, const char *path);      /* or NULL */
GPtrArray *config_tree_paths(const ConfigTree *tree); /* (transfer container): sorted */

/** config_validate: (transfer full) (element-type ConfigProblem): sorted by line; empty if the file
 *  is missing or has no parser. Of a volume, only the storage is looked up. */
GPtrArray *config_validate(ConfigTree *tree, const char *path);
