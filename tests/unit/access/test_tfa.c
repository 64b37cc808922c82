#include <string.h>
#include "access/core/tfa.h"

/* The test vectors of RFC 6238, appendix B. */
#define SECRET "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ" /* "12345678901234567890" */
#define URI "otpauth://totp/lab:ada%40pve?secret=" SECRET "&digits=8&algorithm=SHA1&period=30"

static const struct {
    int64_t time_s;
    const char *code;
} vectors[] = { { 59, "94287082" },
                { 1111111109, "07081804" },
                { 1111111111, "14050471" },
                { 1234567890, "89005924" },
                { 2000000000, "69279037" } };

static JsonObject *
user_with_totp(JsonObject *cfg, int64_t now_s, const char *code)
{
    JsonObject *user = tfa_user(cfg, "ada@pve", true);
    g_autoptr(GError) error = NULL;

    g_assert_true(tfa_add_totp(user, "1a2b", "phone", URI, code, now_s, &error));
    return user;
}

static void
test_vectors(void)
{
    for (size_t i = 1; i < G_N_ELEMENTS(vectors); i++) {
        g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
        JsonObject *user = user_with_totp(cfg, vectors[0].time_s, vectors[0].code);
        g_assert_true(tfa_check(user, vectors[i].code, vectors[i].time_s, NULL));
    }
}

static void
test_once(void)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = user_with_totp(cfg, 59, "94287082");

    g_assert_false(tfa_check(user, "94287082", 59, NULL)); /* it was the proof */
    g_assert_true(tfa_check(user, "totp:14050471", 1111111111, NULL));
    g_assert_false(tfa_check(user, "totp:14050471", 1111111111, NULL));
    g_assert_false(tfa_check(user, "07081804", 1111111111, NULL)); /* of the step before */

    /* The same holds after the file was written and read. */
    g_autofree char *text = q_json_object_text(cfg, Q_JSON_COMPACT);
    g_autoptr(JsonObject) again = tfa_parse(text, NULL);
    g_assert_false(tfa_check(tfa_user(again, "ada@pve", false), "14050471", 1111111111, NULL));
}

static void
test_refused(void)
{
    static const char *const uris[] = {
        "",
        "otpauth://hotp/x?secret=" SECRET,
        "otpauth://totp/x",
        "otpauth://totp/x?secret=",
        "otpauth://totp/x?secret=1111",
        URI "&algorithm=MD5",
        URI "&digits=40",
        URI "&period=0",
    };
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = tfa_user(cfg, "ada@pve", true);

    for (size_t i = 0; i < G_N_ELEMENTS(uris); i++) {
        g_autoptr(GError) error = NULL;
        g_test_message("%s", uris[i]);
        g_assert_false(tfa_add_totp(user, "x", "", uris[i], "94287082", 59, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
    g_assert_null(tfa_challenge(user));
}

static void
test_locked(void)
{
    static const char *const codes[] = { "0123-4567-89ab-cdef", "aaaa-bbbb-cccc-dddd", NULL };
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = user_with_totp(cfg, 59, "94287082");

    tfa_add_recovery(user, "00112233445566aa", codes, 59);
    for (int i = 0; i < TFA_TOTP_TRIES; i++) {
        g_assert_false(tfa_check(user, "00000000", 1111111111, NULL));
    }
    g_assert_false(tfa_check(user, "14050471", 1111111111, NULL)); /* the right one, too late */
    g_assert_false(tfa_check(user, "recovery:aaaa-bbbb-cccc-0000", 1111111111, NULL));
    g_assert_true(tfa_check(user, "recovery:aaaa-bbbb-cccc-dddd", 1111111111, NULL));
    g_assert_false(tfa_check(user, "recovery:aaaa-bbbb-cccc-dddd", 1111111111, NULL));
    g_assert_true(tfa_check(user, "14050471", 1111111111, NULL)); /* the key has unlocked it */

    g_autoptr(JsonObject) challenge = tfa_challenge(user);
    g_autofree char *text = q_json_object_text(challenge, Q_JSON_COMPACT);
    g_assert_cmpstr(text, ==, "{\"recovery\":[0],\"totp\":true}");

    for (int i = 0; i < TFA_TRIES; i++) {
        (void)tfa_check(user, "recovery:x", 2000000000, NULL);
    }
    g_assert_false(tfa_check(user, "recovery:0123-4567-89ab-cdef", 2000000000, NULL));
    g_assert_true(tfa_unlock(user));
    g_assert_false(tfa_unlock(user));
    g_assert_true(tfa_check(user, "recovery:0123-4567-89ab-cdef", 2000000000, NULL));
}

static void
test_entries(void)
{
    g_autoptr(JsonObject) cfg = tfa_parse("", NULL);
    JsonObject *user = user_with_totp(cfg, 59, "94287082");
    g_autoptr(JsonArray) rows = tfa_rows(user);
    g_autoptr(JsonNode) node = json_node_init_array(json_node_alloc(), rows);
    g_autofree char *text = q_json_text(node, Q_JSON_COMPACT);

    g_assert_null(strstr(text, SECRET));
    g_assert_true(tfa_change(user, "1a2b", "tablet", 0));
    g_assert_false(tfa_check(user, "14050471", 1111111111, NULL));
    g_assert_null(tfa_challenge(user));
    g_assert_true(tfa_change(user, "1a2b", NULL, 1));
    g_assert_true(tfa_check(user, "14050471", 1111111111, NULL));
    g_assert_false(tfa_remove(user, "none"));
    g_assert_true(tfa_remove(user, "1a2b"));
    g_assert_null(tfa_row(user, "1a2b"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/tfa/vectors", test_vectors);
    g_test_add_func("/tfa/once", test_once);
    g_test_add_func("/tfa/refused", test_refused);
    g_test_add_func("/tfa/locked", test_locked);
    g_test_add_func("/tfa/entries", test_entries);
    return g_test_run();
}
