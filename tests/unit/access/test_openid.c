#include <string.h>
#include "access/openid.h"

/* Made with Node's crypto module; the claims: iss https://id.example.org, aud quorate, sub ada,
 * nonce n1, iat 1300819000, exp 1300819380. */
/* clang-format off */
static const char rsa_token[] =
    "eyJhbGciOiJSUzI1NiIsImtpZCI6ImstUlMyNTYifQ.eyJpc3MiOiJodHRwczovL2lkLmV4YW1wbGUub3JnIiwiY"
    "XVkIjoicXVvcmF0ZSIsInN1YiI6ImFkYSIsIm5vbmNlIjoibjEiLCJleHAiOjEzMDA4MTkzODAsImlhdCI6MTMwM"
    "DgxOTAwMH0.PX1-oha0Rh6J4MasIMXo-jGXXaCDd7rEImSrEu2OTyizRb3SmJbRxNPwKHKB6bIfkmzsOpy3y_9ZT"
    "UgM3oCKDI6Pl_N-fJ2XZGSfsC7XCJ5oO0JSp3usG3xR-JCtUq10hkkhOdRDginerohsiQGZ3VX36ooPtxu5yN0u2"
    "wz-uXoyoeyzFF2XqtMs1588GR8cP03cU-TAKLVH5HZ3meZSSj9tPykYEbFNF9gxi6vAVI_eHumMtgPeidiWwxn4s"
    "U59AvDS1M6M-pk4c1ZpcXEK4s8cpIoI9yaguPkPDCQDBLJGpuESQWSc2cAuyFLadKvuoYBcN3th2K5x_6CcKN_1W"
    "w";
static const char ec_token[] =
    "eyJhbGciOiJFUzI1NiIsImtpZCI6ImstRVMyNTYifQ.eyJpc3MiOiJodHRwczovL2lkLmV4YW1wbGUub3JnIiwiY"
    "XVkIjoicXVvcmF0ZSIsInN1YiI6ImFkYSIsIm5vbmNlIjoibjEiLCJleHAiOjEzMDA4MTkzODAsImlhdCI6MTMwM"
    "DgxOTAwMH0.8Ha0kOCANlAm-32fJ0NJ7oP4Vw0IJaEY1Y-NRraxmpek3n6kbkAnZ_9uer9vmYt2PQ-BvQAxf-i3o"
    "8OPzYqhww";
static const char known_keys[] =
    "[{\"kty\":\"RSA\",\"n\":\"xdHTxiyXzpasZ7Deg7kiAXanenFr6vYSQuOEuhty2OH1G2EKgCsnotIkdhg_h5"
    "6Rq1ec_2DW6UM8jUFNDUHqQPq5PmI4E4GGWIodoDjXUbM0ypAeaC6FEfxEqYLp7opcrFJNctTmMehjthUSjFs_1x"
    "fQr9OXwNiRmgwNOY312ucr62L-WkiWX-d-u3lvMwKrWU_P8qzv3ynr1ZWw3Dj88TxfcMYKv2Ud_b2eqp4fjLyACm"
    "luWjOgDh6-7QMk4ubDI8-TmYhCzGNdT2wweJHak1_AwuaYNzlQ6sP9PHEr0A4GWo5aCj9Lg-iTiSqGIDslOVPo4Q"
    "RjX1zZkn3Q5PIfgw\",\"e\":\"AQAB\",\"kid\":\"k-RS256\"},{\"kty\":\"EC\",\"x\":\"aKx9yaEI3"
    "svrGLahOvTgOTsnkEuThbRwUpt81rzXpr8\",\"y\":\"gruK1f2xvXKQVuMvvV7dsKV502Dvmqu-IXd8mQjICyo"
    "\",\"crv\":\"P-256\",\"kid\":\"k-ES256\"}]";
/* clang-format on */

static bool
is_signed(const char *text)
{
    g_autoptr(JsonNode) keys = q_json_parse(known_keys, -1, NULL);
    g_autoptr(OpenidToken) token = openid_token_parse(text, NULL);

    return token != NULL && openid_verify(token, json_node_get_array(keys), NULL);
}

static void
test_signature(void)
{
    static const char *const tokens[] = { rsa_token, ec_token };

    for (size_t i = 0; i < G_N_ELEMENTS(tokens); i++) {
        g_assert_true(is_signed(tokens[i]));
        /* One changed character of header, claims or signature, and it is nobody's. */
        for (size_t at = 3; at < strlen(tokens[i]) - 1; at += 41) {
            g_autofree char *changed = g_strdup(tokens[i]);
            changed[at] = changed[at] == 'A' ? 'B' : 'A';
            g_assert_false(is_signed(changed));
        }
    }
}

/* Tokens that sign themselves, or by what everybody knows. */
static void
test_forged(void)
{
    static const char *const headers[] = { "{\"alg\":\"none\"}",
                                           "{\"alg\":\"HS256\"}",
                                           "{\"alg\":\"ES256\"}",
                                           "{}",
                                           "{\"alg\":\"RS256\",\"crit\":[\"x\"]}",
                                           "[]" };
    g_auto(GStrv) parts = g_strsplit(rsa_token, ".", 3);

    for (size_t i = 0; i < G_N_ELEMENTS(headers); i++) {
        g_test_message("%s", headers[i]);
        g_autofree char *header = openid_base64((const guint8 *)headers[i], strlen(headers[i]));
        g_autofree char *forged = g_strjoin(".", header, parts[1], parts[2], NULL);
        g_autofree char *bare = g_strjoin(".", header, parts[1], "", NULL);
        g_assert_false(is_signed(forged));
        g_assert_false(is_signed(bare));
    }
    g_assert_null(openid_token_parse("a.b", NULL));
    g_assert_null(openid_token_parse("", NULL));
}

static void
test_claims(void)
{
    static const struct {
        const char *claims;
        bool good;
    } cases[] = {
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"nonce\":\"n\",\"exp\":1100,\"iat\":990}", true },
        { "{\"iss\":\"https://a\",\"aud\":[\"x\",\"q\"],\"azp\":\"q\",\"nonce\":\"n\",\"exp\":950}",
          true },
        { "{\"iss\":\"https://b\",\"aud\":\"q\",\"nonce\":\"n\",\"exp\":1100}", false },
        { "{\"iss\":\"https://a\",\"aud\":\"x\",\"nonce\":\"n\",\"exp\":1100}", false },
        { "{\"iss\":\"https://"
          "a\",\"aud\":[\"x\",\"q\"],\"azp\":\"x\",\"nonce\":\"n\",\"exp\":1100}",
          false },
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"nonce\":\"m\",\"exp\":1100}", false },
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"exp\":1100}", false },
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"nonce\":\"n\"}", false },
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"nonce\":\"n\",\"exp\":900}", false },
        { "{\"iss\":\"https://a\",\"aud\":\"q\",\"nonce\":\"n\",\"exp\":9000,\"iat\":2000}",
          false },
        { "{}", false },
    };
    const OpenidExpected expected = { "https://a", "q", "n", 1000 };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].claims);
        g_autoptr(JsonObject) claims = q_json_parse_object(cases[i].claims, -1, NULL);
        g_assert_cmpint(openid_claims_check(claims, &expected, NULL), ==, cases[i].good);
    }
    g_autoptr(JsonObject) two = q_json_parse_object(cases[1].claims, -1, NULL);
    g_autoptr(JsonObject) only_other = q_json_parse_object(cases[3].claims, -1, NULL);
    const OpenidExpected trusting = { "https://a", "q", "n", 1000, "y, x" };
    const OpenidExpected distrusting = { "https://a", "q", "n", 1000, "y" };
    g_assert_true(openid_claims_check(two, &trusting, NULL));
    g_assert_false(openid_claims_check(two, &distrusting, NULL));
    g_assert_false(openid_claims_check(only_other, &trusting, NULL));

    g_autofree char *scopes = openid_scopes("email,profile openid, groups");
    g_assert_cmpstr(scopes, ==, "openid email profile groups");
}

static void
test_user(void)
{
    static const struct {
        const char *claim, *user;
    } cases[] = {
        { NULL, "7@corp" },
        { "subject", "7@corp" },
        { "username", "ada@corp" },
        { "email", "ada@example.org@corp" },
        { "upn", NULL },
        { "bad", NULL },
    };
    g_autoptr(JsonObject) claims =
        q_json_parse_object("{\"sub\":\"7\",\"preferred_username\":\"ada\",\"email\":\"ada@example."
                            "org\",\"bad\":\"a b:c\"}",
                            -1, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *user = openid_user(claims, cases[i].claim, "corp", NULL);
        g_assert_cmpstr(user, ==, cases[i].user);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/openid/signature", test_signature);
    g_test_add_func("/openid/forged", test_forged);
    g_test_add_func("/openid/claims", test_claims);
    g_test_add_func("/openid/user", test_user);
    return g_test_run();
}
