#pragma once
#include "base/error.h"

/*
 * When one node has last seen each boot of each node, its own included, as a cluster member. It is
 * stored on disk, so that it outlives a blackout.
 *
 * A guarded VM writes only while a quorum hears its node renew its lease, and every later quorum
 * has a node of that one. So the latest time in the records of all online nodes, plus the lease's
 * time, is an upper bound for the VM's last write. All times are cluster time at the moment of the
 * observation, like that of a replica, so the clocks after a blackout play no part.
 */
typedef struct Presence Presence;

#define PRESENCE_STATUS_KEY "presence" /* presence_report(); no key: the node does not know */

enum {
    PRESENCE_SAVE_S = 5,   /* between two writes of the record */
    PRESENCE_MARGIN_S = 8, /* by which a stored record may be out of date */
    PRESENCE_BOOTS_MAX = 192,
};

/** presence_new: any boot may have been a member until @now_s.
 *  @voters: names the set of voters; records of different sets prove nothing together */
Presence *presence_new(const char *voters, int64_t now_s);
void presence_free(Presence *presence); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Presence, presence_free)

const char *presence_voters(const Presence *presence);

/** presence_note: @boots are the members now.
 *  @elapsed_s: since the last call, by a clock that is never stepped
 *  Returns: whether the members have changed */
bool presence_note(Presence *presence, const char *const *boots, int64_t now_s, int64_t elapsed_s);

char *presence_text(const Presence *presence); /* (transfer full): for the disk */

/** presence_report: (transfer full): for the other nodes. It changes only with the members. */
char *presence_report(const Presence *presence);

/** presence_parse: of either text. Returns: (nullable): NULL if @text (nullable) is not valid */
Presence *presence_parse(const char *text);

/** presence_resume: after a stored record was read: its members may have stayed a little longer. */
void presence_resume(Presence *presence);

typedef struct {
    int64_t seen_s;        /* 0: unknown, or it is a member now */
    int64_t set_back_s;    /* by how much cluster time was set back while it was a member */
    int64_t set_back_at_s; /* the time just after the last such step */
} PresenceEnd;

/** presence_end: of @boot. @reports: (element-type Presence): of every online node of a quorum;
 *  NULL for a node that has none */
PresenceEnd presence_end(const GPtrArray *reports, const char *boot);
