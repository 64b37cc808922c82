#pragma once
#include "guest/core/config.h"

/* What kind of machine, and where its devices are plugged in: the guest sees both, so both stay the
 * same from start to start and from node to node. */

typedef struct {
    bool q35;
    bool arm;         /* the board "virt", with the bridges and slots of i440fx behind pci.0 */
    int major, minor; /* of the machine's version */
    int revision;     /* of the layout, "+pveN"; 0 if not given */
    char *type;       /* for QEMU: "pc-i440fx-7.2" */
    bool old_slots;   /* network cards keep the names that Linux gave them before QEMU 6.1 */
} GuestMachine;

bool guest_is_arm(const GuestSection *section); /* `arch: aarch64` */
bool guest_has_uefi(const GuestSection *section);

void guest_machine_clear(GuestMachine *machine);

/**
 * guest_machine_choose:
 * @running: (nullable): the type that it runs with ("pc-i440fx-7.2"), or whose state was saved:
 * used whatever the configuration says
 * @newest_major, @newest_minor: the newest machine version of this node's QEMU
 * @node: this node's name, for the message
 *
 * "pc" and "q35" become the newest version; Windows guests keep the version that they were made
 * with. Errors: Q_ERROR_INVALID if the version is newer than this node's QEMU.
 */
bool guest_machine_choose(const GuestSection *section, const char *running, int newest_major,
                          int newest_minor, const char *node, GuestMachine *machine,
                          GError **error);
bool guest_machine_since(const GuestMachine *machine, int major, int minor, int revision);

/** guest_machine_pinned: (transfer full): what a Windows guest gets as `machine`, so that it keeps
 * the hardware of today: its type with the version @major.@minor. NULL: it is none, or has a
 * version */
char *guest_machine_pinned(const GuestSection *section, int major, int minor);

/** guest_machine_keep_version: (transfer full): @wanted, a value of `machine` without a version,
 *  with the version of @section. NULL unless that is a Windows VM with a pinned version. */
char *guest_machine_keep_version(const GuestSection *section, const char *wanted);

int guest_windows_version(const char *ostype); /* 5 for XP … 11; 0: no Windows */

/** guest_pci_address: (transfer full): "bus=pci.0,addr=0x12" for "net0" and so on; never NULL for a
 *  name in the table (a mistake of ours aborts). */
char *guest_pci_address(const char *name, const GuestMachine *machine);

/** guest_pci_bridge: the bridge "pci.3" that @name is plugged into, or NULL if it is always there.
 */
const char *guest_pci_bridge(const char *name, const GuestMachine *machine);
