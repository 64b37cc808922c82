#pragma once
#include <sys/types.h>
#include "guest/migrate/channels.h"

/*
 * QEMU's multifd connections must not fail even if the relay is killed or crashes: QEMU 7.2 may
 * then never migrate again. A second process, `quorate migration-drain`, shares the relay's file
 * descriptors. If the relay dies, it breaks the main connection and discards what the others send.
 */
typedef struct {
    pid_t pid;
    int listener_fd; /* -1 until the relay listens */
    int count;       /* of the connections that QEMU will open */
    int accepted;
    int fds[CHANNELS_MAX + 1]; /* the main one first */
} ChannelsDrain;

enum {
    CHANNELS_LINGER_MS = 5000
}; /* for QEMU's remaining connections, once the stream is broken */

/** channels_drain_start: call it before there are threads. @control_fd: gets the reason.
 *  Returns: memory that both processes see, which the relay keeps current; NULL with an error */
ChannelsDrain *channels_drain_start(int control_fd, GError **error);

/** channels_drain_accept: Returns: QEMU's next connection; -1 on failure */
int channels_drain_accept(ChannelsDrain *drain);

void channels_drain_stop(ChannelsDrain *drain); /* before the relay exits */
