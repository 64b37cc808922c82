#pragma once
#include "storage/node/iscsi_client.h"

/* The kernel's sessions to a target, which open-iscsi maintains. */

#define ISCSI_SESSION_DIR "/sys/class/iscsi_session"

/** iscsi_session_list: (transfer full) (element-type utf8): the names, as in ISCSI_SESSION_DIR, of
 *  the sessions to @target that are logged in */
GPtrArray *iscsi_session_list(const char *target);

/** iscsi_session_open: logs in to each portal of @target that has no session, at most once a minute
 *  while one session works. @portal is used for discovery. Succeeds if one session works. */
bool iscsi_session_open(const IscsiLogin *login, const char *portal, const char *target,
                        GError **error);
