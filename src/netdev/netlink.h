#pragma once
#include <libmnl/libmnl.h>
#include "base/ip.h"

/* Requests to the kernel over rtnetlink. */

enum {
    SDN_PROTOCOL = 113,              /* marks our addresses and routes */
    SDN_GROUP_CREATING = 0x71730001, /* link group of a device until it has its alias */
    SDN_GROUP_REMOVING = 0x71730002,
};

enum { NETLINK_REQUEST_BYTES = 20 * 1024 }; /* a classic BPF filter is the largest request */

typedef struct Netlink Netlink;

Netlink *netlink_new(void); /* the first request opens the socket */
Netlink *
netlink_new_timed(int wait_ms);       /* a request fails with EAGAIN without a response by then */
Netlink *netlink_new_netfilter(void); /* for nfnetlink instead of rtnetlink */
Netlink *netlink_open(GError **error);
void netlink_close(Netlink *netlink);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Netlink, netlink_close)

/** netlink_begin: starts a request. @header: (out): its zeroed header of @header_size bytes.
 *  Returns: (transfer none): valid until the next request */
struct nlmsghdr *netlink_begin(Netlink *netlink, uint16_t type, uint16_t flags, size_t header_size,
                               void *header);

/** netlink_run: sends the request, and passes each response to @each (nullable).
 *  Returns: 0, or an errno with @error set; EINTR: the state changed during a dump */
int netlink_run(Netlink *netlink, void (*each)(const struct nlmsghdr *message, gpointer data),
                gpointer data, GError **error);

/** netlink_monitor_open: a non-blocking socket for the notifications of @groups (RTMGRP_*) */
struct mnl_socket *netlink_monitor_open(unsigned groups, GError **error);

/** netlink_monitor_read: passes all waiting notifications to @each. Returns: false if some were
 * lost */
bool netlink_monitor_read(struct mnl_socket *monitor,
                          void (*each)(const struct nlmsghdr *message, gpointer data),
                          gpointer data);

/* Attributes by type; those beyond NETLINK_ATTRIBUTES are skipped. */
enum { NETLINK_ATTRIBUTES = 64 };
typedef struct {
    const struct nlattr *at[NETLINK_ATTRIBUTES];
} NetlinkAttributes;

NetlinkAttributes netlink_attributes(const struct nlmsghdr *message, size_t header_size);
NetlinkAttributes netlink_nested(const struct nlattr *nest); /* NULL has none */
NetlinkAttributes netlink_payload(const void *payload, size_t length);

/* Each takes NULL for an absent attribute, and then returns 0, "" or no address. */
uint32_t netlink_number(const struct nlattr *attribute); /* of 8, 16 or 32 bits */
const char *netlink_string(const struct nlattr *attribute);
QIp netlink_ip(const struct nlattr *attribute);

void netlink_put_ip(struct nlmsghdr *message, uint16_t type, const QIp *address);
