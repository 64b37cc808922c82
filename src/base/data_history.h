#pragma once
#include "base/data_position.h"

/*
 * The ancestry of a replicated VM's data, and the one comparison of its copies. The rules G1 to G10
 * are in docs/internals/data-generations.md.
 *
 * A branch is first reserved, then stored with the disks, then activated; only then may they
 * change. Until it is activated, a position on it means the position that it began from. An
 * interruption at any step therefore leaves every position true.
 */

#define DATA_HISTORY_DIR "ha/branches" /* in /etc/pve; one file for each VM, named by its ID */

enum { DATA_HISTORY_BRANCHES_MAX = 64 };

typedef struct {
    int64_t id;          /* greater than that of every earlier branch */
    DataPosition parent; /* that it began from; may be unknown */
    bool reserved;       /* not activated */
    char *migration;     /* (nullable): the ID of the migration whose commit activates it */
} DataBranch;

typedef struct {
    GArray *branches; /* DataBranch, oldest first */
    char *writer;     /* (nullable): the boot ID of the node that activated the head */
    /* (nullable): the last node that had the VM and recorded its writes here. A node of an older
     * release records none, so no copy is known to be current while the VM is on another node. */
    char *owner;
    bool shutdown;   /* G7: the VM is, or is being, stopped for the shutdown of its node */
    bool replaced;   /* A8: the owner has found the VM's disks replaced by ones of unknown origin */
    bool is_damaged; /* the file is, so the members above may be incomplete. An update ends that. */
    /* HA's decision to continue from a copy. It ends with the next branch. */
    char *approved_node; /* (nullable) */
    DataPosition approved;
    char **considered; /* (nullable): the online nodes whose copies HA has weighed against it */
} DataHistory;

char *data_history_path(uint32_t vmid); /* (transfer full) */

/** data_history_parse: (transfer full): never NULL. @text: NULL if the file is missing.
 *  Positions on branches that are lost compare as unknown. */
DataHistory *data_history_parse(const char *text);
char *data_history_text(const DataHistory *history); /* (transfer full) */
void data_history_free(DataHistory *history);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DataHistory, data_history_free)

/* ------------------------------------------------------------------ updates */

/** data_history_reserve: @now_ms: keeps IDs unique if the history is ever lost. @migration:
 *  (nullable). Returns: the position of the new branch's writer */
DataPosition data_history_reserve(DataHistory *history, DataPosition parent, const char *migration,
                                  int64_t now_ms);

/** data_history_activate: makes @branch the head, written by @node in its @boot (both nullable).
 *  Returns: false if it is not reserved, or a later one is active */
bool data_history_activate(DataHistory *history, int64_t branch, const char *node,
                           const char *boot);

/** data_history_migrated: activates the branch of @migration, which has all writes of the source.
 *  Returns: false if there is none */
bool data_history_migrated(DataHistory *history, const char *migration, const char *node,
                           const char *boot);

/** data_history_approve: for the update of a recovery. @position: as @node has published it */
void data_history_approve(DataHistory *history, const char *node, DataPosition position,
                          const char *const *considered);

void data_history_set_owner(DataHistory *history, const char *node); /* @node: (nullable) */

/* ------------------------------------------------------------------ comparison */

int64_t data_history_head(const DataHistory *history); /* the last active branch; 0: none */
bool data_history_has(const DataHistory *history, int64_t branch);

/** data_history_resolve: what @position means: its branch may be only reserved. The functions below
 *  resolve their arguments themselves. */
DataPosition data_history_resolve(const DataHistory *history, DataPosition position);

typedef enum { DATA_EQUAL, DATA_OLDER, DATA_NEWER, DATA_DIVERGED, DATA_UNKNOWN } DataRelation;

/** data_compare: G3: what the copy at @a is, relative to the copy at @b. */
DataRelation data_compare(const DataHistory *history, DataPosition a, DataPosition b);
const char *data_relation_name(DataRelation relation); /* "older" */

/** data_is_contained: G4: @a is equal to or older than @b. */
bool data_is_contained(const DataHistory *history, DataPosition a, DataPosition b);

/** data_rank: G5: positive if a VM should rather continue from @a than from @b. A total order: a
 *  newer copy ranks higher, and of two diverged ones the one that shares more with the head. The
 *  unknown position ranks lowest. */
int data_rank(const DataHistory *history, DataPosition a, DataPosition b);

/** data_history_restart: the branch with which the head's ancestry began from disks of unknown
 *  origin, after earlier branches. No copy from before it is an ancestor. Returns: 0: none */
int64_t data_history_restart(const DataHistory *history);

/** data_is_current: the history knows of no write that the copy at @position lacks. */
bool data_is_current(const DataHistory *history, DataPosition position);
