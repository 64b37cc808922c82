#pragma once
#include "cluster/peer_stream.h"

/** peer_stream_new_server: (transfer full) (nullable): for an accepted @socket, before its
 *  handshake */
GIOStream *peer_stream_new_server(GSocket *socket, const char *key);

typedef enum { PEER_WAITS, PEER_ADMITTED, PEER_REFUSED } PeerAdmission;

/** peer_stream_admit: continues the handshake with what has arrived, without waiting for more. */
PeerAdmission peer_stream_admit(GIOStream *stream);
