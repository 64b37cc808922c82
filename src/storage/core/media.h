#pragma once
#include "base/json.h"

/*
 * Which medium a storage is on (S63). A medium is a file system, or a directory of one. The first
 * node that uses it writes a random ID into its mark, and the cluster records which ID each node
 * expects. STORAGE_MEDIA_FILE has a line for each storage: its ID, a blank, and its entry,
 *
 *     {"added":true,"nodes":{"node1":{"id":"…","path":"/mnt/a/b","mount":"/mnt/a","marked":1700000000,
 *                                     "signed":true,"lacks":["node2"]}}}
 *
 * "added": a command has added the storage. The others are older, imported or written by hand.
 * A node's row has no "id" if the medium cannot be written. "marked" is the mark's ctime.
 * "plain": no mount is missing: the medium was adopted, or is the directory of `local`.
 * "mounts" has the mount point of each content type whose directory is on another file system.
 *
 * A copy of a medium has the same mark, as on hosts that were cloned from one image. So each node
 * also leaves a file with its name there ("signed"), and records whose files it "lacks".
 */
#define STORAGE_MEDIA_FILE "priv/storage-media"

/** storage_media_entry: (transfer full): empty if @text has no valid line for the storage @id */
JsonObject *storage_media_entry(const char *text, const char *id);

/** storage_media_with: (transfer full): @text with @entry for @id. @entry: (nullable): none */
char *storage_media_with(const char *text, const char *id, JsonObject *entry);

/** storage_media_with_row: (transfer full): @text with @row for @node in the entry of @id */
char *storage_media_with_row(const char *text, const char *id, const char *node, JsonObject *row);

/** storage_media_without_node: (transfer full): @text for a new host with the name @node.
 *  @keeps_disks: it replaces that node, so only the rows for the system disk are removed */
char *storage_media_without_node(const char *text, const char *node, bool keeps_disks);

/** storage_media_keep_mounts: a removed storage leaves its nodes' mount points, so that it is not
 *  put on an empty one when it returns. Copies those of @old into @entry.
 *  @path: (nullable): only the mount points that hold this directory */
void storage_media_keep_mounts(JsonObject *entry, JsonObject *old, const char *path);

JsonObject *storage_media_row(JsonObject *entry, const char *node); /* borrowed, or NULL */
GPtrArray *storage_media_nodes(JsonObject *entry); /* (transfer container): sorted names */

/* What a node finds at a storage's path. */
typedef struct {
    const char *id; /* of the mark; "": there is none */
    int64_t marked_s;
    const char *mount; /* the mount point that holds the path */
    /* These matter only if storage_media_is_expected() is false. */
    bool has_volumes;
    bool was_used;       /* it has the directories that an activation creates */
    bool left_empty;     /* the recorded medium is reachable in another place, and has no volumes */
    bool is_shared;      /* by storage.cfg */
    bool is_default_dir; /* the path of `local` */
} MediumFacts;

typedef enum : unsigned char {
    MEDIUM_EXPECTED,
    MEDIUM_NEW,      /* usable; the node marks it and records it */
    MEDIUM_UNPROVEN, /* usable as in earlier releases, but it may be an empty mount point */
    /* With these the storage is inactive. */
    MEDIUM_UNMOUNTED,
    MEDIUM_OTHER,
    MEDIUM_NOT_SHARED, /* other nodes have a mark for this shared storage, and it is not here */
} MediumVerdict;

[[nodiscard]] bool storage_media_is_expected(JsonObject *entry, const char *node,
                                             const MediumFacts *facts);
[[nodiscard]] MediumVerdict storage_media_judge(JsonObject *entry, const char *node,
                                                const MediumFacts *facts);
/** storage_media_judge_pool: for a ZFS pool or volume group, whose own ID is its mark. An empty one
 *  is new: unlike an empty mount point, it was created on purpose. Of @facts it reads id,
 *  has_volumes and is_shared. */
[[nodiscard]] MediumVerdict storage_media_judge_pool(JsonObject *entry, const char *node,
                                                     const MediumFacts *facts);
[[nodiscard]] bool medium_verdict_refuses(MediumVerdict verdict);
const char *medium_verdict_name(MediumVerdict verdict); /* "unmounted" */
MediumVerdict medium_verdict_parse(const char *name);   /* an unknown name: MEDIUM_EXPECTED */

/** storage_media_may_lack_mount: @node has only assumed that the directory needs no mount. Volumes
 *  there do not prove it, because they may have been written while the mount was missing. */
[[nodiscard]] bool storage_media_may_lack_mount(JsonObject *entry, const char *node);

/** storage_media_mount: (nullable): the mount point that @node, or else another node, has */
const char *storage_media_mount(JsonObject *entry, const char *node);

/** medium_adopt_command: (transfer full): the command that ends @verdict by accepting the medium */
char *medium_adopt_command(MediumVerdict verdict, const char *id, const char *node);

/* Both are false while one of the two nodes has no marked medium. */
[[nodiscard]] bool storage_media_are_same(JsonObject *entry, const char *node, const char *other);
[[nodiscard]] bool storage_media_differ(JsonObject *entry, const char *node, const char *other);
