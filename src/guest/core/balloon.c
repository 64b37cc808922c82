#include "guest/core/balloon.h"
#include "guest/core/node_config.h"

enum {
    STEP_MIB = 100, /* at a time: a guest needs a while to give memory up, or to use it */
    STEPS = 20,     /* large guests take larger ones: so many for all of their memory */
    NOISE_MIB = 10, /* no node's use stands still: nobody is troubled for less */
};

bool
guest_balloon_bounds(const GuestSection *section, GuestBalloon *balloon)
{
    balloon->least_mib = guest_get_int(section, "balloon", 0);
    balloon->most_mib = guest_config_memory_mib(section);
    balloon->shares = guest_get_int(section, "shares", 1000);
    return balloon->least_mib > 0 && balloon->least_mib < balloon->most_mib && balloon->shares > 0;
}

/* Adds to next_mib of those who can take more. Returns: how much of @pool_mib they have taken */
static int64_t
deal(GuestBalloon *balloons, size_t count, int64_t pool_mib)
{
    double shares = 0;
    int64_t dealt_mib = 0;

    for (size_t i = 0; i < count; i++) {
        shares += balloons[i].next_mib < balloons[i].most_mib ? (double)balloons[i].shares : 0;
    }
    for (size_t i = 0; i < count; i++) {
        GuestBalloon *balloon = &balloons[i];
        int64_t room_mib = balloon->most_mib - balloon->next_mib;
        int64_t part_mib =
            room_mib > 0 ? (int64_t)((double)pool_mib * (double)balloon->shares / shares) : 0;

        balloon->next_mib += MIN(part_mib, room_mib);
        dealt_mib += MIN(part_mib, room_mib);
    }
    return dealt_mib;
}

static int64_t
step_towards(const GuestBalloon *balloon, int64_t due_mib, bool may_grow)
{
    int64_t step_mib = MAX(STEP_MIB, balloon->most_mib / STEPS);
    int64_t change_mib = CLAMP(due_mib - balloon->actual_mib, -step_mib, may_grow ? step_mib : 0);

    if (ABS(change_mib) < NOISE_MIB && due_mib != balloon->least_mib
        && due_mib != balloon->most_mib) {
        change_mib = 0;
    }
    return CLAMP(balloon->actual_mib + change_mib, balloon->least_mib, balloon->most_mib);
}

void
guest_balloon_plan(GuestBalloon *balloons, size_t count, int64_t spare_mib)
{
    int64_t pool_mib = spare_mib;

    for (size_t i = 0; i < count; i++) {
        pool_mib += balloons[i].actual_mib - balloons[i].least_mib;
        balloons[i].next_mib = balloons[i].least_mib;
    }
    /* What one cannot take goes to the others: each round but the last fills one at least. */
    for (size_t round = 0; round < count && pool_mib > 0; round++) {
        pool_mib -= deal(balloons, count, pool_mib);
    }
    for (size_t i = 0; i < count; i++) {
        balloons[i].next_mib = step_towards(&balloons[i], balloons[i].next_mib, spare_mib >= 0);
    }
}

int
guest_balloon_target(const char *text, int fallback)
{
    int percent = node_config_number(text, GUEST_BALLOON_TARGET, 100);

    return percent >= 0 ? percent : fallback;
}
