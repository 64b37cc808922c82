#pragma once
#include <stdint.h>

/** image_find_writer: (transfer full) (nullable): who can write to the local image @path at this
 *  moment, for a message: "VM 101", "qemu-nbd (process 12)". VM @vmid must not be running. */
char *image_find_writer(const char *path, uint32_t vmid);
