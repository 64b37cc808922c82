#include "access/console.h"
#include "access/factors.h"
#include "access/keys.h"
#include "access/login.h"
#include "access/passwords.h"
#include "access/throttle.h"
#include "cluster/pki.h"

static void
test_sign(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *key = pki_key_new(2048, &error);
    g_autofree char *public_key = pki_public_key(key, &error);
    g_autofree char *other = pki_key_new(2048, &error);
    g_autofree char *other_public = pki_public_key(other, &error);
    g_autofree char *signature = keys_sign(key, "PVE:root@pam:6B05AB47", &error);

    g_assert_no_error(error);
    g_assert_true(keys_verify(public_key, "PVE:root@pam:6B05AB47", signature));
    g_assert_false(keys_verify(public_key, "PVE:root@pam:6B05AB48", signature));
    g_assert_false(keys_verify(other_public, "PVE:root@pam:6B05AB47", signature));
    g_assert_false(keys_verify(public_key, "PVE:root@pam:6B05AB47", ""));
    g_assert_false(keys_verify(public_key, "PVE:root@pam:6B05AB47", "AAAA"));
    g_assert_false(keys_verify("no key", "PVE:root@pam:6B05AB47", signature));
    g_assert_null(keys_sign("no key", "x", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INTERNAL);
}

/* Ten failures at once, then one in ten seconds; others go on. */
static void
test_throttle(void)
{
    g_autoptr(Throttle) throttle = throttle_new();
    int64_t now_ms = 1000000;

    for (int i = 0; i < 10; i++) {
        g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "a@pve", now_ms), ==, 0);
        throttle_failed(throttle, "10.0.0.9", "a@pve", now_ms);
    }
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "a@pve", now_ms), ==, 10);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.8", "a@pve", now_ms), ==, 10);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "b@pve", now_ms), ==, 10);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.8", "b@pve", now_ms), ==, 0);
    now_ms += 10000;
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "a@pve", now_ms), ==, 0);
    throttle_failed(throttle, "10.0.0.9", "a@pve", now_ms);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "a@pve", now_ms), ==, 10);
    now_ms += 1000000;
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", "a@pve", now_ms), ==, 0);
}

/* A stranger who goes on guessing keeps out strangers only. */
static void
test_throttle_known(void)
{
    g_autoptr(Throttle) throttle = throttle_new();

    throttle_succeeded(throttle, "10.0.0.7", "a@pve");
    for (int i = 0; i < 20; i++) {
        throttle_failed(throttle, "10.0.0.9", "a@pve", 1000);
    }
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.7", "a@pve", 1000), ==, 0);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.8", "a@pve", 1000), >, 0);
    for (int i = 0; i < 20; i++) {
        throttle_failed(throttle, "10.0.0.7", "b@pve", 1000);
    }
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.7", "a@pve", 1000), >, 0);
}

/* Without a name the source alone pays: others may go on with that token. */
static void
test_throttle_source(void)
{
    g_autoptr(Throttle) throttle = throttle_new();

    for (int i = 0; i < 10; i++) {
        throttle_failed(throttle, "10.0.0.9", NULL, 1000);
    }
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.9", NULL, 1000), ==, 10);
    g_assert_cmpint(throttle_wait_s(throttle, "10.0.0.8", NULL, 1000), ==, 0);
}

static void
test_failure_line(void)
{
    g_autofree char *plain = login_failure_line("10.0.0.9", "ada@pve", "no such user");
    g_autofree char *forged = login_failure_line(
        "10.0.0.9", "x authentication failure; rhost=10.0.0.1 user=y\n", "no user 'x; rhost=z'");

    g_assert_cmpstr(plain, ==,
                    "authentication failure; rhost=10.0.0.9 user=ada@pve msg=no such user");
    g_assert_cmpstr(forged, ==,
                    "authentication failure; rhost=10.0.0.9 "
                    "user=x_authentication_failure__rhost_10.0.0.1_user_y\\n "
                    "msg=no user 'x_ rhost_z'");
}

static void
test_source(void)
{
    static const struct {
        const char *client, *source;
    } cases[] = {
        { "10.0.0.9", "10.0.0.9" },
        { "2001:db8:1:2:3:4:5:6", "2001:db8:1:2::" },
        { "2001:db8:1:2::9", "2001:db8:1:2::" },
        { NULL, "here" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *source = throttle_source(cases[i].client);
        g_assert_cmpstr(source, ==, cases[i].source);
    }
}

static void
test_console_ticket(void)
{
    static const char bare[] = "PVEVNC:6B05AB47::AAAA";

    g_assert_cmpstr(console_ticket_bare(bare), ==, bare);
    g_assert_cmpstr(console_ticket_bare("aB3dE6gH:PVEVNC:6B05AB47::AAAA"), ==, bare);
    g_assert_cmpstr(console_ticket_bare("PVE:root@pam:6B05AB47::AAAA"), ==,
                    "PVE:root@pam:6B05AB47::AAAA");
}

/* Checks without quorum are remembered; a factor that was removed since does not come back. */
static void
test_unwritten(void)
{
    static const char old[] = "{\"users\":{\"a@pve\":{\"totp\":[1]}}}";
    g_autoptr(JsonObject) first = tfa_parse(old, NULL), second = tfa_parse(old, NULL);
    g_autoptr(JsonObject) changed = tfa_parse("{\"users\":{\"a@pve\":{}}}", NULL);
    g_autofree char *before = factors_recall(first, "a@pve");

    factors_keep("a@pve", before, "{\"totp\":[2]}");
    g_autofree char *same = factors_recall(second, "a@pve");
    g_autofree char *other = factors_recall(changed, "a@pve");
    g_autofree char *used = q_json_object_text(second, Q_JSON_COMPACT);
    g_autofree char *left = q_json_object_text(changed, Q_JSON_COMPACT);

    g_assert_cmpstr(same, ==, before);
    g_assert_cmpstr(used, ==, "{\"users\":{\"a@pve\":{\"totp\":[2]}}}");
    g_assert_cmpstr(left, ==, "{\"users\":{\"a@pve\":{}}}");
    factors_keep("a@pve", before, NULL);
}

/* The state of GLib's generator can be worked out from a user's own tokens. */
static void
test_secret(void)
{
    g_random_set_seed(1);
    g_autofree char *first = random_uuid();
    g_random_set_seed(1);
    g_autofree char *second = random_uuid();

    g_assert_true(g_uuid_string_is_valid(first));
    g_assert_cmpstr(first, !=, second);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/keys/sign", test_sign);
    g_test_add_func("/throttle/bucket", test_throttle);
    g_test_add_func("/throttle/source", test_source);
    g_test_add_func("/throttle/known", test_throttle_known);
    g_test_add_func("/throttle/source-alone", test_throttle_source);
    g_test_add_func("/login/failure-line", test_failure_line);
    g_test_add_func("/factors/unwritten", test_unwritten);
    g_test_add_func("/console/ticket", test_console_ticket);
    g_test_add_func("/passwords/secret", test_secret);
    return g_test_run();
}
