#pragma once
#include "cfs/client/client.h"

/*
 * A write is acknowledged when a majority has it; other nodes see it a little later. So that a
 * client of one node never meets an older cluster than it has seen, a forwarded call and its answer
 * tell how far their sender is (the sequence of cfsd), and whoever gets them waits until he is as
 * far. A node that cannot, for lack of quorum or within HTTP_SEEN_WAIT_MS, goes on with what it
 * has: it must still be looked at, and the node that was asked has judged the call by newer rights.
 */
#define HTTP_SEEN_HEADER "Quorate-Seen"
#define HTTP_SEEN_WAIT_MS 3000

/** http_seen_await: waits until this node has seen @sequence (0: does not wait).
 *  Returns: what it has seen; 0 if cfsd does not tell */
uint64_t http_seen_await(CfsClient *cfs, uint64_t sequence);

/** http_seen_await_async: the same in the main loop; @then is called once, later. */
typedef void (*HttpSeenFunc)(uint64_t seen, gpointer data);
void http_seen_await_async(CfsClient *cfs, uint64_t sequence, HttpSeenFunc then, gpointer data);
