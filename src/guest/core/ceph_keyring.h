#pragma once
#include "base/error.h"

/**
 * guest_ceph_conf_keyrings:
 * @conf: the text of a ceph.conf
 * @user: without "client."
 * @rest: (out) (transfer full): @conf without its keyring options
 *
 * Returns: (transfer full): the files in which Ceph's client looks for the key, in that order
 */
char **guest_ceph_conf_keyrings(const char *conf, const char *user, char **rest);
