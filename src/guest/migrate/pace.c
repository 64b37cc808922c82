#include "guest/migrate/pace.h"
#include <stdatomic.h>
#include "guest/migrate/migrate_priv.h"
#include "sys/clock.h"

#define COUNT_EACH_MS 300 /* sooner than a QEMU starts for the next guest */
#define WEIGH_EACH_MS 1000
#define MEMORY_LEAST 10 /* one part in so many stays for memory: none would be taken for a cut */

/* While the cluster cannot be asked no migration begins or is completed: the last count holds. */
static int
sharers(GuestPace *pace)
{
    if (pace->shared && q_clock_mono_ms() - pace->counted_ms >= COUNT_EACH_MS) {
        int leaving = pace->leaving;

        migrate_count_leaving(pace->cfs, &leaving);
        pace->leaving = leaving;
        pace->counted_ms = q_clock_mono_ms();
    }
    return MAX(pace->leaving, 1);
}

uint64_t
guest_pace_disks(uint64_t bytes, gpointer data)
{
    GuestPace *pace = data;

    pace->disk_bytes += bytes;
    return (bytes + atomic_exchange(&pace->mirrored_bytes, 0)) * sharers(pace);
}

uint64_t
guest_pace_writes(GuestPace *pace, uint64_t bytes)
{
    int leaving = pace->leaving;

    pace->disk_bytes += bytes;
    pace->mirrored_bytes += bytes;
    return 2 * bytes * MAX(leaving, 1);
}

int64_t
guest_pace_memory(GuestPace *pace, int64_t limit_bytes_s)
{
    int64_t now_ms = q_clock_mono_ms(), share_bytes_s = limit_bytes_s / sharers(pace);

    if (now_ms - pace->weighed_ms >= WEIGH_EACH_MS) {
        uint64_t bytes = atomic_exchange(&pace->disk_bytes, 0);

        /* What went before any memory did has had the limit to itself. */
        pace->disk_bytes_s = pace->weighed_ms != 0 ? bytes * 1000 / (now_ms - pace->weighed_ms) : 0;
        pace->weighed_ms = now_ms;
    }
    return MAX(share_bytes_s - pace->disk_bytes_s, share_bytes_s / MEMORY_LEAST + 1);
}
