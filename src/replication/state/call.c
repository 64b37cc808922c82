#include "replication/state/call.h"
#include "guest/effects.h"
#include "sys/log.h"

static void
log_notice(const char *line, gpointer data)
{
    q_notice("%s", line);
}

GuestCall
replication_call(CfsClient *cfs, uint32_t vmid)
{
    return (GuestCall){ .cfs = cfs, .vmid = vmid, .undo = &guest_effects, .say = log_notice };
}
