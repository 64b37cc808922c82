#pragma once
#include "guest/core/config.h"
#include "guest/qemu/qmp.h"

/* What a running guest has that its configuration does not say: it came from the node on which it
 * was started. Whoever goes on with its memory, here or elsewhere, must offer the same. */
typedef struct {
    char *machine; /* "pc-i440fx-7.2" */
    char *cpu;     /* guest_cpu_running() */
    bool kvm;
    char *nets_mtu; /* what its virtio cards were told, 0: nothing: "net0=9000,net1=0"; or NULL */
    bool is_padded; /* its memory: see GuestPadding */
    bool may_lose_writes; /* to its memory in a live migration, for lack of that */
} GuestHardware;

void guest_hardware_clear(GuestHardware *hardware);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestHardware, guest_hardware_clear)

/** guest_hardware_read: asks the QEMU that runs with @section. */
bool guest_hardware_read(uint32_t vmid, const GuestSection *section, GuestHardware *hardware,
                         GError **error);

/** guest_hardware_ask: the same but for the machine, for a caller that holds the monitor. */
bool guest_hardware_ask(uint32_t vmid, Qmp *qmp, const GuestSection *section,
                        GuestHardware *hardware, GError **error);

/** guest_running_machine: (transfer full): "pc-i440fx-7.2", as the running QEMU says */
char *guest_running_machine(uint32_t vmid, GError **error);
