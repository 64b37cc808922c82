#pragma once
#include "cfs/client/client.h"
#include "guest/device/port_check.h"
#include "guest/device/port_record.h"

/* Finds the ports of this node's VMs that differ from their records, and restores them. Root only.
 */

typedef struct {
    GuestPortRecord *record;
    unsigned faults; /* GuestPortFault */
} GuestBrokenPort;

typedef struct {
    GPtrArray *broken; /* GuestBrokenPort; NULL: the devices could not be read */
    bool has_rates;    /* the kernel announces the loss of a rate limit by no link notification */
    bool is_partial;   /* a port could not be checked yet */
} GuestPortSurvey;

/** guest_ports_survey: ports that a task is changing may be among the broken ones: see
 *  guest_port_claim(). */
void guest_ports_survey(GuestPortSurvey *survey);
void guest_port_survey_clear(GuestPortSurvey *survey);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestPortSurvey, guest_port_survey_clear)

/** guest_port_claim: Returns: (transfer full): the port's lock; %NULL if a task has it or has
 *  changed the port since the survey, or if HA has suspended the VM */
QFileLock *guest_port_claim(const GuestBrokenPort *broken);

/**
 * guest_port_repair:
 *
 * Fixes what does not need the administrator. The caller has claimed the port. New firewall devices
 * are connected only by the next call, so that quorate-netd can give them their rules in between.
 */
bool guest_port_repair(const GuestBrokenPort *broken, GError **error);

/** guest_ports_conditions: Returns: (transfer full) (element-type NodeCondition): a NODE_PORT for
 *  each broken port */
GPtrArray *guest_ports_conditions(void);
