#pragma once
#include "cfs/client/client.h"
#include "storage/core/storage_cfg.h"

/* One consistent reading of storage.cfg, with what this node knows about each storage. It goes
 * stale, so read it for one piece of work. */
typedef struct StorageSet StorageSet;

/** storage_set_read: reads storage.cfg; `local` is always in it. */
StorageSet *storage_set_read(CfsClient *cfs, GError **error);
/** storage_set_parse: the same from a text, as @node sees it. @text NULL: no file. */
StorageSet *storage_set_parse(const char *text, const char *node);
void storage_set_free(StorageSet *set);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageSet, storage_set_free)

const StorageConfig *storage_set_config(const StorageSet *set); /* borrowed */
GPtrArray *storage_set_ids(StorageSet *set); /* const char *, sorted; container to free */
const QSection *storage_set_section(StorageSet *set, const char *id,
                                    GError **error); /* also of disabled ones */
bool storage_volume_is_local(StorageSet *set,
                             const char *volid); /* false: or its storage is unknown */
const char *storage_set_node(const StorageSet *set);
bool storage_set_is_of_cluster(const StorageSet *set); /* from storage_set_read() */

/** storage_available_on: whether a guest with a disk on @id could run on @node, by configuration.
 */
bool storage_available_on(StorageSet *set, const char *id, const char *node, GError **error);

/** storage_set_expect: gives a set of storage_set_parse() the @text of STORAGE_MEDIA_FILE. Without
 *  that call, or with NULL, the set accepts any medium. */
void storage_set_expect(StorageSet *set, const char *text);
const char *storage_set_media(const StorageSet *set); /* that text, or NULL */
