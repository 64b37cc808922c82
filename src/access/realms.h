#pragma once
#include "base/section_config.h"

/* Where users come from: sections of /etc/pve/domains.cfg. Realms pam and pve are always there. */
#define REALMS_FILE "domains.cfg"

/** realms_parse: (transfer full): with pam and pve added where they are missing. */
QSectionConfig *realms_parse(const char *text);
QSectionConfig *realms_read(void); /* as they stand now */

/** realm_mode: of a directory: "ldap", "ldaps" or "ldap+starttls". A section without `mode` and
 *  `secure` is unencrypted, as in Proxmox VE, so the API stores the default of a new realm. */
const char *realm_mode(const QSection *realm);

/** realms_password_file: (transfer full): "priv/realm/REALM.pw": of the account that searches */
char *realms_password_file(const char *realm);

/** realms_client_key: (transfer full) (nullable): the secret at a provider of OpenID. It is kept in
 *  realms_client_key_file(), where quorate-proxyd cannot read it; one that somebody has written
 *  into the section counts first. */
char *realms_client_key(const QSection *realm);
char *realms_client_key_file(const char *realm); /* (transfer full): "priv/realm/REALM.key" */
