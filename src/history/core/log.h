#pragma once
#include "base/error.h"
#include "history/core/version.h"

/* All known versions of all files, and the changes that follow from them. */

typedef GBytes *(*HistoryLoadFunc)(const HistoryVersion *version, gpointer data, GError **error);

typedef struct {
    GHashTable *files;    /* key -> GPtrArray of HistoryVersion, oldest first; never empty */
    GHashTable *unsaved;  /* a set of HistoryVersion that are new or changed */
    uint64_t serial;      /* counts modifications */
    bool must_purge;      /* versions were erased, and the store may still have their bytes */
    uint64_t erasures;    /* counts how often that was set */
    HistoryLoadFunc load; /* reads content that is not in memory */
    gpointer load_data;
} HistoryLog;

HistoryLog *history_log_new(void);
void history_log_free(HistoryLog *log);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HistoryLog, history_log_free)

/** history_log_at: (nullable): the newest version of @key up to @number */
HistoryVersion *history_log_at(const HistoryLog *log, const char *key, uint64_t number);
HistoryVersion *history_log_find(const HistoryLog *log, const char *key, uint64_t number);
GPtrArray *
history_log_versions(const HistoryLog *log); /* (transfer container): by key and number */

/** history_log_lacks: whether changes of @key since @revision may have been erased or have expired
 */
bool history_log_lacks(const HistoryLog *log, const char *key, uint64_t revision);

/** history_log_stored: @version: (nullable). @content: (out) (transfer full): NULL if absent */
bool history_log_stored(const HistoryLog *log, const HistoryVersion *version, GBytes **content,
                        GError **error);
/** history_log_content: the same, with a text file in another encoding converted to UTF-8 */
bool history_log_content(const HistoryLog *log, const HistoryVersion *version, GBytes **content,
                         GError **error);

/** history_log_needs_content: whether @version can only be added together with its content */
bool history_log_needs_content(const HistoryLog *log, const HistoryVersion *version);

/** history_log_add: @version: (transfer full): is merged if it is known, and dropped if expired */
void history_log_add(HistoryLog *log, HistoryVersion *version);

/** history_log_observe: the same for an observation of this node, unless it shows no change */
void history_log_observe(HistoryLog *log, HistoryVersion *version);

/** history_log_modified: call it after changing a field of @version */
void history_log_modified(HistoryLog *log, HistoryVersion *version);

/** history_log_erase: drops the versions of @key before the one at @number, here and, through the
 *  exchange, on all nodes. Returns: false if that version is not known yet */
bool history_log_erase(HistoryLog *log, const char *key, uint64_t number);

/** history_log_truncate: drops the versions of @key after @number */
void history_log_truncate(HistoryLog *log, const char *key, uint64_t number);

/* What one revision did to one file. Both are borrowed until the log is modified. */
typedef struct {
    HistoryVersion *before; /* NULL: the file was created */
    HistoryVersion *after;
} HistoryChange;

/* Both return (transfer full) (element-type HistoryChange), oldest first. Steps include the
 * revisions that left the file as it was. */
GArray *history_log_steps(const HistoryLog *log, const char *key);
GArray *history_log_changes(const HistoryLog *log, const char *key);

/** history_log_vm_since: the first revision that is known to belong to the last VM with this ID */
uint64_t history_log_vm_since(const HistoryLog *log, uint32_t vmid);
