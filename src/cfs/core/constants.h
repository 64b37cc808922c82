#pragma once

/* The constants of the core that its clients also need. */

#define TREE_FILE_MAX (1024 * 1024)        /* bytes of one file */
#define TREE_BYTES_MAX (128 * 1024 * 1024) /* bytes of all files together */
#define TREE_RESERVE_BYTES (8 << 20)       /* beyond that, for the status files of HA */
#define TREE_ENTRIES_MAX (256 * 1024)      /* files and folders, the root not counted */
#define TREE_NAME_MAX 256                  /* bytes of one name */
#define TREE_PATH_MAX 4095                 /* bytes of a path */

#define UPDATE_PARTS_MAX 1024 /* conditions, changes, ranges of a change */
/* Largest encoded envelope: a file of the largest size and room for names and conditions. */
#define UPDATE_BYTES_MAX (TREE_FILE_MAX + 256 * 1024)

/* The wait for missing nodes (S59) ends when this file holds its id, as 16 hex digits. */
#define REPLICA_GRACE_ENDED_FILE "ha/grace_ended"
