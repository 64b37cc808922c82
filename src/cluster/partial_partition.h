#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/*
 * Two nodes that do not hear each other, while others hear both. Corosync never comes to rest then:
 * one of the two is left out of the ring, but those that hear it begin anew every 1.4 s, for ever.
 * Nothing is decided meanwhile, and every HA guest ends.
 *
 * So one of the two leaves the others alone: it drops all of Corosync's packets for a while. They
 * come to rest, and recover what it ran. The kernel lets it back in by itself, whatever becomes of
 * us.
 *
 * It *yields* while the old ring still stands, if the two can agree through a third node: to the
 * others that is one node lost, which ends none of their guests (S38). Failing that, it goes when
 * it finds itself *left out* of the new ring; the ring has changed twice by then.
 */
typedef struct PartialPartition PartialPartition;

PartialPartition *partial_partition_new(void);
void partial_partition_free(PartialPartition *partition); /* NULL is fine */

/** partial_partition_quorum: only who has no quorum is left out. */
void partial_partition_quorum(PartialPartition *partition, bool quorate);
void partial_partition_changed(PartialPartition *partition); /* nodes have come or gone */

/* The ring stands still when a message was sent, and then nothing is delivered. Both are cheap. */
void partial_partition_sent(PartialPartition *partition);
void partial_partition_delivered(PartialPartition *partition);

/* ------------------------------------------------------------------ the decisions alone */

/* Another node of the cluster. */
typedef struct {
    uint32_t id;
    bool member;         /* of our ring */
    bool heard;          /* its heartbeats arrive */
    bool known;          /* it has been in a ring with us that had quorum */
    bool misses_only_us; /* it lives, and hears all of the ring but us */
} PartialPeer;

typedef enum {
    PARTIAL_NO,
    PARTIAL_STRANGE, /* or somebody joins, whom not all have read of yet */
    PARTIAL_YES,
} PartialAnswer;

/**
 * partial_partition_judge:
 * @own: our number
 *
 * Returns: whether we, without quorum, are left out of a ring of nodes that we hear, because of
 *   others that we do not. Of two equal halves it is the one without the lowest number.
 */
PartialAnswer partial_partition_judge(uint32_t own, const PartialPeer *peers, size_t count);

/**
 * partial_partition_yields:
 *
 * Of two that do not hear each other, never both, and never for a node that is dead. It is the one
 * that misses more, else the lower number: the higher one has been waiting for the new ring since
 * the token was lost, while the lower one may begin a second wait for a commit token.
 *
 * Returns: whether we are the one to go, of a ring that stands still
 */
bool partial_partition_yields(uint32_t own, const PartialPeer *peers, size_t count);
