#include "cluster/core/link_path.h"

enum {
    MTU_ROUNDS = 8,
    MTU_CONFIRMATIONS = 24,
    NEWEST_ROUNDS = 8,
    SILENT_ROUNDS = 12,
    /* Of 2 * LINK_PATH_ROUNDS probes: */
    CLEAN_LOST = 2,
    FAULTY_LOST = 10,
    HEAVY_LOST = 19,
    GAPS_MIN = 4, /* a cable that is pulled and plugged in again makes only one */
    RECOVERY_MS = 10000,
};

static bool
drops_full_size(const LinkPathRound *rounds, int count)
{
    int matching = 0;

    while (matching < count && rounds[matching].full_lost && !rounds[matching].small_lost) {
        matching++;
    }
    return matching >= MTU_ROUNDS;
}

static int
count_silent(const LinkPathRound *rounds, int count)
{
    int silent = 0;

    while (silent < count && rounds[silent].full_lost && rounds[silent].small_lost) {
        silent++;
    }
    return silent;
}

/* Returns: the number of runs of lost probes */
static int
count_losses(const LinkPathRound *rounds, int count, int *lost)
{
    bool in_gap = false;
    int gaps = 0;

    *lost = 0;
    for (int i = 0; i < 2 * count; i++) {
        bool is_lost = i % 2 == 0 ? rounds[i / 2].full_lost : rounds[i / 2].small_lost;

        *lost += is_lost;
        gaps += is_lost && !in_gap;
        in_gap = is_lost;
    }
    return gaps;
}

bool
link_path_is_clean(const LinkPath *path)
{
    return path->lost <= CLEAN_LOST;
}

static void
give_up_search(LinkPath *path)
{
    path->passes_bytes = path->fails_bytes = 0;
    path->confirmations = 0;
    path->search_failed = true;
}

static void
note_loss(LinkPath *path, int count)
{
    int percent = MAX((path->lost * 50 / count + 5) / 10 * 10, 10);

    /* The figure is reported to all nodes, so it does not follow every fluctuation. */
    if (count == LINK_PATH_ROUNDS || path->fault == LINK_FAULT_NONE) {
        path->loss_percent = MAX(path->loss_percent, percent);
    }
    path->fault = LINK_FAULT_LOSS;
    path->is_heavy = path->is_heavy || path->lost >= HEAVY_LOST;
}

void
link_path_judge(LinkPath *path, const LinkPathRound *rounds, int count, uint32_t full_bytes,
                int64_t now_ms)
{
    int gaps = count_losses(rounds, count, &path->lost);
    int newest_lost = 0;

    count_losses(rounds, MIN(count, NEWEST_ROUNDS), &newest_lost);
    path->is_losing = newest_lost > 0;
    path->is_silent = count_silent(rounds, count) >= SILENT_ROUNDS;
    if (link_path_is_searching(path) && count > 0 && !rounds[0].full_lost) {
        give_up_search(path);
    }
    if (path->fails_bytes == 0 && drops_full_size(rounds, count)) {
        note_loss(path, count);
        path->is_heavy = true;
        path->passes_bytes = LINK_PROBE_SMALL_BYTES;
        path->fails_bytes = full_bytes;
    } else if (path->fault != LINK_FAULT_MTU && path->lost >= FAULTY_LOST && gaps >= GAPS_MIN) {
        note_loss(path, count);
    }
    if (!link_path_is_clean(path) || count == 0) {
        path->clean_since_ms = 0;
    } else if (path->clean_since_ms == 0) {
        path->clean_since_ms = now_ms;
    } else if (now_ms - path->clean_since_ms >= RECOVERY_MS) {
        *path = (LinkPath){ .lost = path->lost, .clean_since_ms = path->clean_since_ms };
    }
}

bool
link_path_is_searching(const LinkPath *path)
{
    return path->fault == LINK_FAULT_LOSS && path->fails_bytes != 0;
}

uint32_t
link_path_search_bytes(const LinkPath *path, uint32_t round)
{
    if (path->fault == LINK_FAULT_MTU) {
        return path->passes_bytes;
    }
    if (!link_path_is_searching(path)) {
        return 0;
    }
    if (path->fails_bytes > path->passes_bytes + 1) {
        return (path->passes_bytes + path->fails_bytes) / 2;
    }
    return round % 2 == 0 ? path->passes_bytes : path->fails_bytes;
}

/* The MTU may fall further, which a limited Corosync does not discover. */
static void
check_result(LinkPath *path, bool passed)
{
    path->relapses = passed ? 0 : path->relapses + 1;
    if (path->relapses >= MTU_ROUNDS) {
        path->fault = LINK_FAULT_LOSS;
        path->fails_bytes = path->passes_bytes;
        path->passes_bytes = LINK_PROBE_SMALL_BYTES;
        path->confirmations = path->relapses = 0;
    }
}

void
link_path_note_search(LinkPath *path, uint32_t bytes, bool passed)
{
    if (path->fault == LINK_FAULT_MTU && bytes == path->passes_bytes) {
        check_result(path, passed);
        return;
    }
    if (bytes == 0 || !link_path_is_searching(path)) {
        return;
    }
    if (passed ? bytes >= path->fails_bytes : bytes <= path->passes_bytes) {
        give_up_search(path);
    } else if (bytes > path->passes_bytes && bytes < path->fails_bytes) {
        *(passed ? &path->passes_bytes : &path->fails_bytes) = bytes;
    } else if (path->fails_bytes <= path->passes_bytes + 1
               && ++path->confirmations >= MTU_CONFIRMATIONS) {
        path->fault = LINK_FAULT_MTU;
    }
}
