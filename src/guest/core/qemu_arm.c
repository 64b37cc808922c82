#include <string.h>
#include "guest/core/qemu_priv.h"

/* What differs for `arch: aarch64`: QEMU's board "virt", always emulated, always with UEFI. */

#define MODELS "cortex-a53 cortex-a57 cortex-a72 cortex-a76 neoverse-n1 max"

bool
guest_cpu_model_is_arm(const char *name)
{
    return q_is_word_of(MODELS, name);
}

/* To leave these out would start another computer than the one that was described. */
bool
qemu_arm_check(const QemuBuild *build, GError **error)
{
    /* clang-format off */
    static const struct { const char *key, *value, *instead; } lacking[] = {
        { "ide\\d",       ".*",                      "use scsi" },
        { "serial[1-3]",  ".*",                      "it has serial0" },
        { "parallel\\d",  ".*",                      "use usb" },
        { "bios",         "seabios",                 "use ovmf" },
        { "agent",        ".*type=isa.*",            "use type=virtio" },
        { "watchdog",     ".*ib700.*",               "use i6300esb" },
        { "net\\d+",      ".*ne2k_isa.*",            "use virtio" },
        { "vga",          ".*(qxl|vmware|cirrus).*", "use virtio or std" },
        { "hotplug",      ".*(cpu|memory).*",        "plug disk, network and usb only" },
    };
    /* clang-format on */
    g_autoptr(GPtrArray) keys = guest_section_keys(build->section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i], *value = guest_get(build->section, key);

        for (size_t k = 0; k < G_N_ELEMENTS(lacking); k++) {
            if (q_matches(lacking[k].key, key) && q_matches(lacking[k].value, value)) {
                return q_set_error(error, Q_ERROR_UNSUPPORTED,
                                   "%s: a VM of arch aarch64 cannot have '%s': %s", key, value,
                                   lacking[k].instead);
            }
        }
    }
    return true;
}

char *
qemu_arm_cpu(const QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) cpu = guest_get_properties(build->section, "cpu", NULL);
    const char *name = cpu != NULL ? q_property_get(cpu, "cputype", "") : "cortex-a57";

    /* Flags and the like are those of x86. */
    if (!guest_cpu_model_is_arm(name)
        || (cpu != NULL && strchr(guest_get(build->section, "cpu"), ',') != NULL)) {
        q_set_error(error, Q_ERROR_INVALID, "cpu: with arch aarch64 it is one of: " MODELS);
        return NULL;
    }
    return g_strdup(name);
}

/* Its root bus takes nothing while it runs: all that may be plugged is behind a bridge. */
void
qemu_arm_board(QemuBuild *build)
{
    qemu_add(build, "-device", "pci-bridge,id=pci.0,chassis_nr=5,bus=pcie.0,addr=0x2");
    qemu_add(build, "-device", "usb-ehci,id=ehci,bus=pcie.0,addr=0x1");
    qemu_add(build, "-device", "usb-kbd,id=keyboard,bus=ehci.0,port=2");
}
