#pragma once
#include "guest/power/lifecycle.h"
#include "replication/replica/own_disks.h"

/* G6, G8: whether a replicated VM may continue from the disks on its node. */

/* What the other online nodes have published of their copies. */
typedef struct PublishedCopies PublishedCopies;

PublishedCopies *published_copies_read(CfsClient *cfs);
void published_copies_free(PublishedCopies *published);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(PublishedCopies, published_copies_free)

bool published_copies_are_pending(const PublishedCopies *published); /* of some online node */

/** published_rows_read: (transfer full): the status @key of @node; empty if it has none. */
JsonObject *published_rows_read(CfsClient *cfs, const char *node, const char *key);

/** own_copy_probe: calls own_copy_lose() if a needed volume is missing or unreadable. */
void own_copy_probe(OwnCopy *own);

typedef enum { OWN_USE_RUN, OWN_USE_MANUAL_START, OWN_USE_HA_START } OwnUse;

/** own_use_of_task: a task makes the disks the head, which for an HA VM would bypass max-loss. */
OwnUse own_use_of_task(CfsClient *cfs, uint32_t vmid);

/** own_copy_objection: @published: read before @own, so that no replica seems ahead of its source.
 *  @remedy: (out) (optional) (transfer full)
 *  Sets own->disks.replaced if the objection is only their unknown origin.
 *  Returns: (transfer full): why the disks of the stopped VM are not fit for @use; NULL: they are
 */
char *own_copy_objection(OwnCopy *own, const PublishedCopies *published, OwnUse use, char **remedy);

/** own_copy_damage: (transfer full) (nullable): why HA has to choose between the disks, which have
 *  unreadable blocks, and an intact replica. Not for tasks: a restore is a remedy for that. */
char *own_copy_damage(const OwnCopy *own, const PublishedCopies *published);

/** own_copy_check: the same as an error, Q_ERROR_CONFLICT. */
[[nodiscard]] bool own_copy_check(OwnCopy *own, const PublishedCopies *published, OwnUse use,
                                  GError **error);

/** own_disks_check_source: for a run of a stopped VM. Takes the replica lock. */
[[nodiscard]] bool own_disks_check_source(CfsClient *cfs, uint32_t vmid, GError **error);

/** own_disks_warn: for a task that only reads the disks, if that check fails. */
void own_disks_warn(const GuestCall *call);
