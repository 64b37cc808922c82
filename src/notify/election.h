#pragma once
#include "cfs/client/client.h"

/*
 * Chooses the one quorate-schedd that sends notifications. It publishes a heartbeat as a status
 * key. When it leaves the membership, or its heartbeat stops, the online node with the lowest ID
 * takes over, or the next one if that does not react.
 *
 * This is not a lease, because a successor must not wait for one to expire before it reports the
 * fence of its predecessor. Two senders at once can cause a duplicate, but no loss.
 */
typedef struct NotifyElection NotifyElection;

enum { NOTIFY_TICK_MS = 500 };

NotifyElection *notify_election_new(void); /* lives as long as the process */

/**
 * notify_election_tick:
 * @members: the response to "members"
 *
 * Call it every NOTIFY_TICK_MS while this node is quorate. It counts ticks, not time, so a pause of
 * the whole cluster deposes no sender.
 *
 * Returns: whether this node is the sender
 */
bool notify_election_tick(NotifyElection *election, CfsClient *cfs, JsonObject *members);

/** notify_election_pause: quorum is lost; a sender must check for a rival when it returns */
void notify_election_pause(NotifyElection *election);

/** notify_member_rank: how many online members have a lower ID than this node */
int notify_member_rank(JsonObject *members);

/** notify_election_hears_sender: the last read of another node's heartbeat has found a new one. */
bool notify_election_hears_sender(const NotifyElection *election);
