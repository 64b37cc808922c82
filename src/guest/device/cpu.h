#pragma once
#include "cfs/client/client.h"
#include "guest/core/qemu_args.h"
#include "guest/qemu/qmp.h"

/* The CPU of a VM on this node. guest/core/cpu_features.h defines offers and pinned values. */

/** guest_cpu_running: (transfer full): the -cpu value of the VM's QEMU, pinned if the same value
 *  could give another CPU elsewhere */
char *guest_cpu_running(uint32_t vmid, Qmp *qmp, const GuestSection *section, bool kvm,
                        GError **error);

/** guest_cpu_continue: (transfer full): the -cpu value that gives the CPU @cpu on this node.
 *  Errors: Q_ERROR_UNSUPPORTED if the node lacks a part of it */
char *guest_cpu_continue(const char *node, const GuestSection *section, const char *cpu, bool kvm,
                         GError **error);

/** guest_cpu_check_option: whether this node can start a VM whose `cpu` is @option with KVM. It
 *  starts no QEMU, and passes as long as the node's offer is unknown. */
[[nodiscard]] bool guest_cpu_check_option(CfsClient *cfs, const char *option, GError **error);

/**
 * guest_cpu_check_target:
 * @offer: (nullable): of the target. NULL: unknown, so that only the start there checks it
 *
 * Returns: whether node @target would continue the VM of @section with its present CPU @cpu
 */
[[nodiscard]] bool guest_cpu_check_target(const GuestSection *section, const char *cpu,
                                          const char *target, JsonObject *offer, GError **error);

/** guest_cpu_note: records for guest_cpu_passthrough_vms() that the VM is started with @command. */
void guest_cpu_note(uint32_t vmid, const GuestSection *section, const GuestCommand *command);

/** guest_cpu_passthrough_vms: (transfer full): GuestFacts.host_cpu_vms of this node */
JsonObject *guest_cpu_passthrough_vms(void);
