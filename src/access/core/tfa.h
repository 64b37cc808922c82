#pragma once
#include "base/json.h"

/*
 * Second factors as values: the objects of priv/tfa.cfg, {"users":{"ada@pve":{"totp":[…],
 * "recovery":{…},"totp-locked":true,"tfa-locked-until":N}}}. Members that we do not know stay. All
 * times are unix times.
 */
enum {
    TFA_ENTRIES = 16,   /* of a user: the file is everybody's, and has a limit */
    TFA_CODES = 10,     /* recovery keys of a set */
    TFA_TOTP_TRIES = 8, /* wrong codes until totp is locked */
    TFA_TRIES = 100,    /* wrong answers of any kind until all is refused */
    TFA_LOCKED_S = 3600,
};

/** tfa_parse: (transfer full): "" is a file without users. */
JsonObject *tfa_parse(const char *text, GError **error);

/** tfa_user: (transfer none): the object of @user; @make: adds it if there is none, else NULL */
JsonObject *tfa_user(JsonObject *cfg, const char *user, bool make);

/** tfa_challenge: (transfer full): what may answer: {"totp":true,"recovery":[0,3]}; NULL: the user
 *  has no second factor */
JsonObject *tfa_challenge(JsonObject *user);

/**
 * tfa_check:
 * @response: "totp:123456", "123456", "recovery:xxxx-xxxx-xxxx-xxxx"
 *
 * Changes @user in either case: a code is good once, failures are counted and lock.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED and the reason, for the log only
 */
[[nodiscard]] bool tfa_check(JsonObject *user, const char *response, int64_t now_s, GError **error);

/** tfa_check_other: the same of an answer that was judged elsewhere: a key's. */
[[nodiscard]] bool tfa_check_other(JsonObject *user, bool good, int64_t now_s, GError **error);

/** tfa_locked: what is refused after too many wrong answers: "all", "totp"; NULL: nothing */
const char *tfa_locked(JsonObject *user, int64_t now_s);
bool tfa_unlock(JsonObject *user); /* Returns: whether it was locked */

/* Entries for people: id, type, description, created, enable; no secrets. (transfer full) */
JsonArray *tfa_rows(JsonObject *user);
JsonObject *tfa_row(JsonObject *user, const char *id); /* NULL: there is none */

/** tfa_add_entry: @kind: "totp" or "webauthn"; @content (transfer full): what it is judged by.
 *  Errors: Q_ERROR_INVALID: @user has TFA_ENTRIES of them */
bool tfa_add_entry(JsonObject *user, const char *kind, const char *id, const char *description,
                   JsonObject *content, int64_t now_s, GError **error);

/** tfa_add_totp: @uri: otpauth://totp/NAME?secret=BASE32&…; @code: a present one, as a proof.
 *  Errors: Q_ERROR_INVALID */
bool tfa_add_totp(JsonObject *user, const char *id, const char *description, const char *uri,
                  const char *code, int64_t now_s, GError **error);

/** tfa_totp_is_valid: whether @entry, an element of a user's "totp", has a usable secret */
bool tfa_totp_is_valid(JsonObject *entry);

/** tfa_add_recovery: @secret: 16 random hex digits; @codes: TFA_CODES of "xxxx-xxxx-xxxx-xxxx" */
void tfa_add_recovery(JsonObject *user, const char *secret, const char *const *codes,
                      int64_t now_s);

/** tfa_change: @description, @enable (-1): (nullable). Returns: false: no such entry */
bool tfa_change(JsonObject *user, const char *id, const char *description, int enable);
bool tfa_remove(JsonObject *user, const char *id);
