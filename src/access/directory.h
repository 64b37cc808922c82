#pragma once
#include "base/section_config.h"

#define DIRECTORY_USER_CLASSES "inetorgperson, posixaccount, person, user"
#define DIRECTORY_GROUP_CLASSES "groupOfNames, group, univentionGroup, ipausergroup"

/**
 * directory_check:
 * @realm: a section of type ldap or ad
 *
 * Whether the directory takes @password for @name: found below base_dn (as bind_dn, if there is
 * one), then bound as; in Active Directory bound as NAME@DOMAIN. The second server is asked when
 * the first does not answer within 5 s.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED and the reason, for the log only
 */
[[nodiscard]] bool directory_check(const QSection *realm, const char *name, const char *password,
                                   GError **error);

/**
 * directory_still_lets:
 * @realm: a section of type ldap, or of type ad with a bind_dn
 * @since_s: when @name logged in
 *
 * Whether @name is still found there, as bind_dn, and is neither locked nor has a newer password,
 * as far as the directory tells (access/core/entry.h).
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED if not; with Q_ERROR_UNREACHABLE if no server says
 */
bool directory_still_lets(const QSection *realm, const char *name, int64_t since_s, GError **error);

/** directory_try: whether the directory is there and takes bind_dn. @bind_password (nullable): the
 *  one that is kept. Errors: Q_ERROR_UNREACHABLE */
bool directory_try(const QSection *realm, const char *bind_password, GError **error);

/**
 * directory_list:
 * @users: gets a SyncEntry (access/core/sync.h) for each
 * @groups: (nullable): likewise
 *
 * All that the realm's classes and filters find, as bind_dn, at the first server that takes that.
 *
 * Returns: false unless the lists are whole: who is missing in them may be removed
 */
bool directory_list(const QSection *realm, GPtrArray *users, GPtrArray *groups, GError **error);
