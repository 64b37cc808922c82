#pragma once
#include "ha/core/model/env.h"

/*
 * Changes the times of a lease while it is held (safety.md S61). The generation stays the same.
 *
 * 1. The holder commits the new K and W, with the larger of the old and the new L.
 * 2. It uses the new K and W once a renewal is heard that it sent after it saw that commit.
 * 3. If L is to shrink, it commits that when every deadline promised under a longer W has passed.
 *
 * So the L on record always covers every deadline in force. Each commit is conditional on the
 * serial number of the record, which makes a late or repeated one harmless, also if it was sent by
 * an earlier LRM process.
 */
typedef struct {
    HaGeneration generation;
    uint32_t seen_serial;     /* of the newest record */
    uint32_t followed_serial; /* of the record whose K and W are in force */
    HaTime seen;              /* when the newest record was first seen */
    HaTime old_deadline;      /* no deadline promised under an earlier W is later */
    HaTime next_request;      /* not before */
} HaRetime;

typedef struct {
    HaTime now;
    HaGeneration generation;   /* that the caller holds */
    HaTime heard;              /* s */
    const HaLeaseView *record; /* (nullable): the lease as committed */
    const HaTiming *wanted;    /* from the configuration, and the watchdog as it is set now */
    bool guards;               /* an agent lease: watchdog deadlines are promised under it */
} HaRetimeInput;

/**
 * ha_retime_step:
 * @timing: (inout): the times in force
 * @request: (out): the times to commit, with the serial number that the record must still have
 *
 * Call it at least once for each renewal. The outcome of a request shows in a later record.
 *
 * Returns: whether there is a request to send
 */
bool ha_retime_step(HaRetime *retime, HaTiming *timing, const HaRetimeInput *input,
                    HaLeaseTimes *request);

/**
 * ha_retime_adopt: for an LRM that continues the lease of an earlier process (S18).
 * @timing: (inout): gets the times of @record
 * @deadline: the D that watchdogd keeps for the lease
 *
 * Returns: s, the time from which K is counted
 */
HaTime ha_retime_adopt(HaRetime *retime, HaTiming *timing, const HaLeaseView *record,
                       HaTime deadline, HaTime now);

/** ha_retime_device_ms: the H to ask of the watchdog. It shrinks before K, and grows after it. */
int ha_retime_device_ms(const HaTiming *in_force, const HaTiming *wanted);
