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
    int64_t clean_since_ms;             /* 0: it is not */
    uint32_t passes_bytes, fails_bytes; /* MTU: the bounds of the search */
} LinkPath;

/** link_path_judge: @rounds: newest first, at most LINK_PATH_ROUNDS */
void link_path_judge(LinkPath *path, const LinkPathRound *rounds, int count, uint32_t full_bytes,
                     int64_t now_ms);

bool link_path_is_clean(const LinkPath *path);

/** link_path_search_bytes: the size to try next; 0: the MTU is known, or not at fault */
uint32_t link_path_search_bytes(const LinkPath *path);
void link_path_note_search(LinkPath *path, uint32_t bytes, bool passed);
