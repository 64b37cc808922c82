#pragma once
#include "cfs/core/state.h"

/*
 * Changed times of a held lease (safety.md S61). K and L are replaced in the lease's own record,
 * so a voter of any version applies them. The record times/NAME adds W and a serial number.
 */
typedef struct {
    int64_t fires_ms; /* W; 0 while @serial is */
    uint32_t serial;  /* changes since the grant */
} LeaseTimesRecord;

/** lease_times_of: all zero if @generation of the lease @name has the times of its grant. */
LeaseTimesRecord lease_times_of(const Records *records, const char *name, Generation generation);

/** lease_times_update: (transfer full): the update for @op, a LEASE_TIMES. */
Update *lease_times_update(const LeaseOp *op);

UpdateCode lease_times_apply(Edit *edit, const UpdateChange *change,
                             const UpdateEnvelope *envelope);
