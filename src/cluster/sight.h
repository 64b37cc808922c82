#pragma once
#include <gio/gio.h>
#include <stdbool.h>
#include <stdint.h>

/* What this node's Corosync sees of the others at one moment. */

enum { SIGHT_LINKS = 8 };

typedef struct {
    uint32_t id;
    bool member;           /* of our ring */
    bool heard;            /* its heartbeats arrive */
    GInetAddress *address; /* on a link that is up; NULL: none is, or it never was a member */
} SightPeer;

typedef struct {
    uint32_t own; /* 0: Corosync did not answer, and all else is empty */
    uint32_t token_ms;
    uint16_t ports[SIGHT_LINKS]; /* UDP, by link */
    GBytes *key; /* that it signs its packets with; NULL: it has none in the usual file */
    uint64_t own_votes, ring_votes, all_votes;
    GArray *peers; /* SightPeer */
} Sight;

/** sight_take: some forty questions, and each waits for a stopped Corosync: for a thread.
 *  Returns: (transfer full): never NULL */
Sight *sight_take(void);
void sight_free(Sight *sight); /* NULL is fine */

/** sight_peer: Returns: (transfer none) (nullable) */
const SightPeer *sight_peer(const Sight *sight, uint32_t id);
