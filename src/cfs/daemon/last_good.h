#pragma once
#include "cfs/host/history.h"

/*
 * A file in another encoding is not read, but no VM may stay down because of it. The files that a
 * start or a failover needs therefore keep their last good version, which the history has.
 */

/** cfs_last_good_respond: responds to @request, a "get" of @entry, with @ok (transfer full). If the
 *  request has "last_good", the response to such a file has "fault" and that version instead. */
void cfs_last_good_respond(CfsHistory *history, CfsRequest *request, const TreeEntry *entry,
                           JsonObject *ok);
