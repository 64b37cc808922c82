#pragma once
#include "guest/config/call.h"
#include "guest/core/config.h"
#include "base/json.h"

/* The agent inside a guest (qemu-guest-agent), for guests whose configuration says that it has one.
 */

#define GUEST_AGENT_MS 10000
#define GUEST_FREEZE_MS 60000 /* a busy file system writes all that it holds first */

bool guest_agent_is_enabled(const GuestSection *section);
[[nodiscard]] bool
guest_agent_may_freeze(const GuestSection *section); /* it is, and `freeze-fs` is not off */
bool guest_agent_port_is_open(uint32_t vmid);   /* by the guest; true if QEMU does not respond */
bool guest_agent_port_is_serial(uint32_t vmid); /* type=isa, which always counts as open */
bool guest_agent_has_client(uint32_t vmid);     /* on the host's socket, which serves only one */

/** guest_agent_ping_exclusively: disconnects other clients. It can take four times @timeout_ms.
 *  @was_served: (out): after a failure, whether the request has reached the guest */
bool guest_agent_ping_exclusively(uint32_t vmid, int timeout_ms, bool *was_served, GError **error);

/**
 * guest_agent:
 * @command: as QEMU calls it, "guest-ping"
 * @arguments: (transfer full) (nullable)
 *
 * Errors: Q_ERROR_INVALID "No QEMU guest agent configured", Q_ERROR_CONFLICT (does not run, or is
 *   not the QEMU on record), Q_ERROR_UNREACHABLE "QEMU guest agent is not running", Q_ERROR_IO with
 *   the agent's own words
 */
JsonNode *guest_agent(CfsClient *cfs, uint32_t vmid, const char *command, JsonObject *arguments,
                      int timeout_ms, GError **error);

/** guest_agent_freeze: stops the guest's file systems for a consistent copy, if its configuration
 *  allows and an agent answers. Says why not; a copy without is still what a power cut would leave.
 *  Returns: whether they are frozen */
bool guest_agent_freeze(const GuestCall *call, const GuestSection *section);

/** guest_resume_after_copy: operation_resume(), with a warning if the node has to retry. */
void guest_resume_after_copy(const GuestCall *call);

/** guest_agent_trim: `fstrim_cloned_disks`: what the guest does not use takes no room where its
 * disks have just been copied to. Says so, or why not. Waits: not under the guest's lock. */
void guest_agent_trim(const GuestCall *call);
