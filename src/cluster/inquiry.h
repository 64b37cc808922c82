#pragma once
#include "cluster/sight.h"

/*
 * Is a member that this node does not hear dead, or only cut off from it? Corosync cannot tell. The
 * nodes ask each other by pings, on the UDP port below that of Corosync's link 0, and pass on those
 * of others. Without that port, or without Corosync's key, nobody ever answers.
 */
typedef struct Inquiry Inquiry;

/* Another node's ring stands still: its questions can be answered only from a fresh sight. */
typedef void (*InquiryWoken)(gpointer data);

Inquiry *inquiry_new(InquiryWoken woken, gpointer data);
void inquiry_free(Inquiry *inquiry); /* NULL is fine */

/** inquiry_see: @sight (transfer full) is what all else here goes by, until the next. */
void inquiry_see(Inquiry *inquiry, Sight *sight);

/** inquiry_ask: the members that are not heard, through others. @stalled: our ring stands still,
 *  and they are woken; if all are heard, all are woken, as two of them may be cut. */
void inquiry_ask(Inquiry *inquiry, bool stalled);

/** inquiry_misses_only_us: Returns: whether @node has said a moment ago, through a third one, that
 *  it hears all of its ring but us */
bool inquiry_misses_only_us(const Inquiry *inquiry, uint32_t node);
