#pragma once

#define LAB_CLOCK_DIR "/run/lab"        /* in a host; outside, "lab" in the node's directory */
#define LAB_CLOCK_OFFSET "clock-offset" /* seconds, as an int64_t */
#define LAB_CLOCK_LIBRARY "lab-clock.so"
