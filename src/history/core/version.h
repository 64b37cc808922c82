#pragma once
#include "base/wire.h"

/*
 * One observation: at version `number` of the tree, a file had this content, or was absent. Only
 * committed states are observed, so the observations of different nodes never contradict each
 * other, and the history is their union.
 */

enum { HISTORY_CONTENT_MAX = 1024 * 1024, HISTORY_TEXT_MAX = 4096 };

/* How much is known of a version's origin. The higher value wins a merge. */
typedef enum {
    HISTORY_FOUND,      /* after a restart or an absence */
    HISTORY_SEEN,       /* as it was committed */
    HISTORY_BY_HAND,    /* its node reported a write through the mount */
    HISTORY_BY_COMMAND, /* its node reported a command, an API call or a daemon */
} HistorySource;

typedef struct {
    char *key, *path;
    uint64_t number;
    bool absent;
    uint32_t size_bytes;
    uint64_t hash;     /* of the content */
    uint64_t identity; /* history_vm_identity() */

    bool is_creation; /* the file is known not to have existed before */
    bool is_oldest;   /* all earlier versions have expired */
    bool is_erased;   /* and none of them may stay on a disk; needs cluster version 5 */

    HistorySource source;
    uint64_t revision; /* the lowest number of all versions that belong to the same change */
    int64_t time_s;
    char *node, *user, *command, *task; /* "" if unknown */

    /* Local to a node: */
    uint64_t digest; /* of all of the above; 0: not computed */
    GBytes *content; /* (nullable): until it is stored */
    int64_t offset;  /* of the stored content */
} HistoryVersion;

/** history_version_new: @content: (nullable): the whole file; NULL: it is absent */
HistoryVersion *history_version_new(const char *path, uint64_t number, GBytes *content,
                                    int64_t time_s, const char *node);
void history_version_free(HistoryVersion *version);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HistoryVersion, history_version_free)

/* Without the content. */
void history_version_encode(const HistoryVersion *version, GByteArray *bytes);
HistoryVersion *history_version_decode(QReader *reader); /* NULL: malformed */
uint64_t history_version_digest(HistoryVersion *version);

/** history_version_merge: adds what @other knows of the same version. The order of merges does not
 *  matter. Returns: whether @version has changed */
bool history_version_merge(HistoryVersion *version, const HistoryVersion *other);

bool history_version_has_content(const HistoryVersion *version, GBytes *content);
/* NULL counts as absent in these. */
bool history_version_exists(const HistoryVersion *version);
bool history_version_same_content(const HistoryVersion *a, const HistoryVersion *b);
bool history_version_same(const HistoryVersion *a, const HistoryVersion *b); /* and same path */
