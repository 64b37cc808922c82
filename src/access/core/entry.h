#pragma once
#include "base/error.h"

/*
 * What a directory's entry of a user tells of his password and his account: attributes that only
 * some servers keep, and only some let be read. What is not there says nothing.
 * Source: draft-behera-ldap-password-policy (OpenLDAP's ppolicy), RFC 2307, the schemas of
 * FreeIPA, 389 and Active Directory.
 */
extern const char *const entry_attributes[]; /* to be asked for; NULL at the end */

/** entry_still_lets: whether @value of @attribute speaks against who logged in at @since_s.
 *  Errors: Q_ERROR_UNAUTHENTICATED */
bool entry_still_lets(const char *attribute, const char *value, int64_t since_s, GError **error);
