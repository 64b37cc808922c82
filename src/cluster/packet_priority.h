#pragma once
#include <netinet/in.h>
#include <netinet/ip.h>
#include <sys/socket.h>

enum { PACKET_PRIORITY_INTERACTIVE = 6 }; /* TC_PRIO_INTERACTIVE */

/* Gives the packets of the UDP socket @fd the marks that knet gives Corosync's, so that hosts and
 * switches queue both alike. knet sets no IPv6 traffic class. Without the marks, probes still work.
 */
static inline void
packet_priority_as_corosync(int fd)
{
    const int tos = IPTOS_LOWDELAY;
    const int priority = PACKET_PRIORITY_INTERACTIVE;

    setsockopt(fd, IPPROTO_IP, IP_TOS, &tos, sizeof tos);
    setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &priority, sizeof priority);
}
