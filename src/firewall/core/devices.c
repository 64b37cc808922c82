#include "firewall/core/devices.h"
#include <string.h>

enum { NICS_MAX = 32 };

static void
format_name(char name[FW_DEVICE_NAME_MAX], const char *prefix, uint32_t vmid, char separator,
            int index)
{
    if (g_snprintf(name, FW_DEVICE_NAME_MAX, "%s%u%c%d", prefix, vmid, separator, index)
        >= FW_DEVICE_NAME_MAX) {
        g_snprintf(name, FW_DEVICE_NAME_MAX, "%.3s%u%c%d", prefix, vmid, separator, index);
    }
}

FwDevices
fw_devices(uint32_t vmid, int index)
{
    FwDevices devices;

    format_name(devices.tap, "tap", vmid, 'i', index);
    format_name(devices.bridge, "fwbr", vmid, 'i', index);
    format_name(devices.link, "fwln", vmid, 'i', index);
    format_name(devices.port, "fwpr", vmid, 'p', index);
    return devices;
}

FwDeviceKind
fw_device_parse(const char *name, uint32_t *vmid, int *index)
{
    char *rest = NULL;
    uint64_t id = g_ascii_strtoull(name + strcspn(name, "0123456789"), &rest, 10);
    uint64_t number = *rest != '\0' ? g_ascii_strtoull(rest + 1, NULL, 10) : NICS_MAX;

    if (id > G_MAXUINT32 || number >= NICS_MAX) {
        return FW_DEVICE_OTHER;
    }
    FwDevices devices = fw_devices((uint32_t)id, (int)number);
    FwDeviceKind kind = strcmp(name, devices.tap) == 0      ? FW_DEVICE_TAP
                        : strcmp(name, devices.bridge) == 0 ? FW_DEVICE_BRIDGE
                        : strcmp(name, devices.link) == 0   ? FW_DEVICE_LINK
                        : strcmp(name, devices.port) == 0   ? FW_DEVICE_PORT
                                                            : FW_DEVICE_OTHER;
    if (kind != FW_DEVICE_OTHER && vmid != NULL) {
        *vmid = (uint32_t)id;
    }
    if (kind != FW_DEVICE_OTHER && index != NULL) {
        *index = (int)number;
    }
    return kind;
}
