#include "ha/core/fencing/retime.h"

enum { RETRY_MS = 1000 };

static bool
has_passed(HaTime time, HaTime now)
{
    return ha_elapsed_ms(time, now) >= 0;
}

static void
note_old_deadline(HaRetime *retime, HaTime deadline)
{
    retime->old_deadline.boot_ms = MAX(retime->old_deadline.boot_ms, deadline.boot_ms);
    retime->old_deadline.raw_ms = MAX(retime->old_deadline.raw_ms, deadline.raw_ms);
}

static void
begin(HaRetime *retime, HaGeneration generation, HaTime now)
{
    *retime = (HaRetime){ .generation = generation, .old_deadline = now, .next_request = now };
}

/* Step 2. The renewal must also be recent, or a shorter K would expire at once. */
static void
follow(HaRetime *retime, HaTiming *timing, const HaRetimeInput *input)
{
    const HaLeaseTimes *times = &input->record->times;
    bool sent_after_commit = ha_elapsed_ms(retime->seen, input->heard) > 0;

    if (!sent_after_commit || ha_elapsed_ms(input->heard, input->now) >= 2L * timing->renew_ms) {
        return;
    }
    if (input->guards && times->fires_ms < timing->fires_ms) {
        note_old_deadline(retime, ha_time_after(input->heard, timing->fires_ms));
    }
    *timing = *input->wanted;
    ha_timing_follow_record(timing, times);
    retime->followed_serial = times->serial;
}

/* Steps 1 and 3. Returns: false if there is nothing to commit now */
static bool
next_times(const HaRetime *retime, const HaTiming *timing, const HaRetimeInput *input,
           HaLeaseTimes *next)
{
    const HaLeaseTimes *times = &input->record->times;
    const HaTiming *wanted = input->wanted;
    bool in_force =
        timing->local_end_ms == wanted->local_end_ms && timing->fires_ms == wanted->fires_ms;

    *next = (HaLeaseTimes){ .hold_ms = wanted->local_end_ms,
                            .fires_ms = wanted->fires_ms,
                            .lapse_ms = MAX(times->lapse_ms, wanted->lapse_ms),
                            .serial = times->serial };
    if (!in_force || times->lapse_ms < wanted->lapse_ms) {
        return true;
    }
    if (times->lapse_ms == wanted->lapse_ms) {
        return false;
    }
    /* W must be on record first: a successor would otherwise derive it from the long L. */
    if (times->serial == 0) {
        return true;
    }
    next->lapse_ms = wanted->lapse_ms;
    return has_passed(retime->old_deadline, input->now);
}

bool
ha_retime_step(HaRetime *retime, HaTiming *timing, const HaRetimeInput *input,
               HaLeaseTimes *request)
{
    const HaLeaseView *record = input->record;

    if (ha_generation_compare(retime->generation, input->generation) != 0) {
        begin(retime, input->generation, input->now);
    }
    if (record == NULL || record->state != HA_LEASE_HELD
        || ha_generation_compare(record->generation, input->generation) != 0
        || record->times.serial < retime->seen_serial
        || ha_elapsed_ms(input->heard, input->now) >= timing->local_end_ms) {
        return false;
    }
    if (record->times.serial > retime->seen_serial) {
        retime->seen_serial = record->times.serial;
        retime->seen = retime->next_request = input->now;
        timing->lapse_ms = record->times.lapse_ms;
    }
    if (retime->followed_serial != retime->seen_serial) {
        follow(retime, timing, input);
    }
    if (retime->followed_serial != retime->seen_serial
        || !has_passed(retime->next_request, input->now)
        || !next_times(retime, timing, input, request)) {
        return false;
    }
    retime->next_request = ha_time_after(input->now, RETRY_MS);
    return true;
}

HaTime
ha_retime_adopt(HaRetime *retime, HaTiming *timing, const HaLeaseView *record, HaTime deadline,
                HaTime now)
{
    begin(retime, record->generation, now);
    retime->seen_serial = retime->followed_serial = record->times.serial;
    /* A promise of the earlier process may still be on its way; L covers that one too. */
    note_old_deadline(retime, ha_time_after(now, record->times.lapse_ms));
    ha_timing_follow_record(timing, &record->times);

    /* A deadline promised under a longer W would put s into the future. */
    HaTime heard = ha_time_after(deadline, -(int64_t)timing->fires_ms);
    return (HaTime){ MIN(heard.boot_ms, now.boot_ms), MIN(heard.raw_ms, now.raw_ms) };
}

int
ha_retime_device_ms(const HaTiming *in_force, const HaTiming *wanted)
{
    return ha_timing_device_ms(wanted, MIN(in_force->local_end_ms, wanted->local_end_ms));
}
