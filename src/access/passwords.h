#pragma once
#include "cfs/client/client.h"

/* Passwords of realm pve (priv/shadow.cfg, "NAME:CRYPT:"; priv/shadow-changed.cfg, "NAME:TIME:")
 * and of this host's accounts. */

/** passwords_check: Returns: false with Q_ERROR_UNAUTHENTICATED and the reason, for the log only */
[[nodiscard]] bool passwords_check(const char *name, const char *password, GError **error);

int64_t passwords_changed_s(const char *name); /* when it was set; 0: not known */
bool passwords_set(CfsClient *cfs, const char *name, const char *password, GError **error);
bool passwords_forget(CfsClient *cfs, const char *name, GError **error);

/** passwords_set_host: of an account of this host. */
bool passwords_set_host(const char *name, const char *password, GError **error);

/** random_text: (transfer full): @length characters of @alphabet, from the kernel's dice. */
char *random_text(const char *alphabet, size_t length);
char *random_uuid(void); /* (transfer full): lower case, from the same dice: good as a secret */
