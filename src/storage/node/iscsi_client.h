#pragma once
#include "base/error.h"

/* How this node logs in to an iSCSI target, and what it reads there itself. */
typedef struct {
    char *initiator;       /* (nullable): the node's name in /etc/iscsi/initiatorname.iscsi */
    char *user, *password; /* (nullable): for CHAP */
} IscsiLogin;

void iscsi_login_clear(IscsiLogin *login);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(IscsiLogin, iscsi_login_clear)

char *iscsi_node_initiator(void); /* (transfer full) (nullable) */

/** iscsi_list_portal: (transfer full): the output of iscsi-ls. @luns: also log in to each target */
char *iscsi_list_portal(const IscsiLogin *login, const char *portal, bool luns, GError **error);

/** iscsi_read_wwids: (transfer full) (element-type utf8): the WWIDs of a LUN in udev's notation,
 *  the preferred one first; empty if it has none */
GPtrArray *iscsi_read_wwids(const IscsiLogin *login, const char *portal, const char *target,
                            int lun, GError **error);
