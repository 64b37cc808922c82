#pragma once
#include "base/error.h"

/*
 * The network devices of a NIC with firewall=1. Its frames travel
 *
 *     tap100i0 - fwbr100i0 - fwln100i0 = fwpr100p0 - the NIC's bridge
 *
 * The rules recognize the first three by their link groups.
 */
enum { FW_GROUP_BRIDGE = 0x71660001, FW_GROUP_TAP = 0x71660002, FW_GROUP_LINK = 0x71660003 };

#define FW_DEVICE_NAME_MAX 16 /* with the final NUL */

typedef struct {
    char tap[FW_DEVICE_NAME_MAX];
    char bridge[FW_DEVICE_NAME_MAX];
    char link[FW_DEVICE_NAME_MAX]; /* the end of the veth pair that is a port of `bridge` */
    char port[FW_DEVICE_NAME_MAX]; /* the other end */
} FwDevices;

/** fw_devices: of NIC number @index. Where a name would be too long, its prefix has 3 letters. */
FwDevices fw_devices(uint32_t vmid, int index);

typedef enum {
    FW_DEVICE_OTHER,
    FW_DEVICE_TAP,
    FW_DEVICE_BRIDGE,
    FW_DEVICE_LINK,
    FW_DEVICE_PORT
} FwDeviceKind;

/** fw_device_parse: the reverse. @vmid and @index are optional. */
FwDeviceKind fw_device_parse(const char *name, uint32_t *vmid, int *index);
