#pragma once
#include "cluster/core/link_health.h"

/* Private to link_health.c: the verdict on one link to one peer, from the last rounds of probes. */

enum { LINK_PATH_ROUNDS = 32 };

/* A round of probes that is over. A peer that is dead or busy adds none. */
typedef struct {
    bool small_lost, full_lost;
} LinkPathRound;

typedef struct {
    LinkFaultKind fault; /* none, MTU or loss */
    bool is_heavy;       /* of a fault: the ring is better off without this node */
    bool is_losing;      /* in the newest rounds; a fault outlasts its losses */
    bool is_silent;      /* nothing is echoed: Corosync sees that too */
    int lost;            /* probes, of the last rounds */
    int loss_percent;
    int64_t clean_since_ms; /* 0: it is not */
    /* A full queue also drops large packets first. The fault is a loss until a search has found a
     * size that always passes, while one byte more never does. */
    uint32_t passes_bytes, fails_bytes; /* the bounds of the search; 0: there is none */
    int confirmations;                  /* probes of these two sizes that went as expected */
    int relapses;                       /* MTU: probes of @passes_bytes that were lost in a row */
    bool search_failed;
} LinkPath;

/** link_path_judge: @rounds: newest first, at most LINK_PATH_ROUNDS */
void link_path_judge(LinkPath *path, const LinkPathRound *rounds, int count, uint32_t full_bytes,
                     int64_t now_ms);

bool link_path_is_clean(const LinkPath *path);

/** link_path_search_bytes: the size to try in the round @round; 0: none. After a search,
 *  its result is checked for as long as the fault lasts. */
uint32_t link_path_search_bytes(const LinkPath *path, uint32_t round);
bool link_path_is_searching(const LinkPath *path);
/** link_path_note_search: once for each probe, and only if the small one of its round passed */
void link_path_note_search(LinkPath *path, uint32_t bytes, bool passed);
