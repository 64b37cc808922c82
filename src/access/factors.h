#pragma once
#include "access/core/tfa.h"
#include "cfs/client/client.h"

/* Second factors where they lie: /etc/pve/priv/tfa.cfg. */

JsonObject *factors_read(GError **error); /* (transfer full) */

/** factors_change: @change works on the file's object; may be called again. */
typedef bool (*FactorsChange)(JsonObject *cfg, gpointer data, GError **error);
bool factors_change(CfsClient *cfs, FactorsChange change, gpointer data, GError **error);

/** factors_challenge: (transfer full): as tfa_challenge(), with what a browser needs to ask a key,
 *  and "locked" (tfa_locked). Only for whoever has shown the password. */
JsonObject *factors_challenge(JsonObject *cfg, const char *user);

/**
 * factors_check: as tfa_check(), also "webauthn:JSON" of a key, and what it changes is written, so
 * that no other node takes the same code, or counts from the beginning. Without quorum this node
 * alone remembers it.
 */
[[nodiscard]] bool factors_check(const char *user, const char *response, GError **error);

/** factors_keep, factors_recall: what @user became by checks that could not be written; @state
 * NULL: forget it. It counts only while the file has @user as it was @before them: else somebody
 * has changed the factors since. Recalling puts it into @cfg. Returns: (transfer full): @before of
 * now */
void factors_keep(const char *user, const char *before, const char *state);
char *factors_recall(JsonObject *cfg, const char *user);
