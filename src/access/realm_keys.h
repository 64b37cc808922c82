#pragma once
#include "base/key.h"
#include "base/section_config.h"

/* The types and options of realms: one table for the API and for the check of domains.cfg. */

#define REALM_DIRECTORIES "ad ldap"
#define REALM_TYPES REALM_DIRECTORIES " openid pam pve"

extern const QKey realm_keys[];

/** realm_check: adds a message to @warnings (element-type utf8) for each mistake in @realm. */
void realm_check(const QSection *realm, GPtrArray *warnings);
