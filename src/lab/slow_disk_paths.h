#pragma once

#define LAB_SLOW_DISK_DIR "/run/lab"      /* in a host; outside, "lab" in the node's directory */
#define LAB_SLOW_DISK_DELAY "fsync-delay" /* milliseconds, as an int64_t; absent: no delay */
#define LAB_SLOW_DISK_LIBRARY "lab-disk.so"
