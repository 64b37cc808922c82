#include <string.h>
#include "ha/core/fencing/fence.h"

static void
test_quoting(void)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(
        "device d fence_x ip=10.0.0.1 password=\"it's 5\" o=on ssh v \"a b\"\nconnect d "
        "node=node1 plug=3\n");
    g_autoptr(GPtrArray) commands = ha_fence_commands(config, "node1", 0);
    g_autoptr(GPtrArray) nothing = ha_fence_commands(config, "node1", 1);
    g_autoptr(GPtrArray) unknown = ha_fence_commands(config, "node2", 0);

    g_assert_cmpuint(ha_fence_problems(config)->len, ==, 0);
    g_assert_cmpuint(commands->len, ==, 1);
    g_assert_cmpstr(
        commands->pdata[0], ==,
        "fence_x --ip=10.0.0.1 --password='it'\\''s 5' -o on --ssh -v --'a b' --plug=3");
    g_assert_cmpuint(nothing->len, ==, 0);
    g_assert_cmpuint(unknown->len, ==, 0);
}

static void
test_problems(void)
{
    g_autoptr(HaFenceConfig) config =
        ha_fence_parse("# a comment\n\ndevice d\nconnect e node=node1\nconnect d plug=1\n"
                       "odd line\ndevice \"open\n");
    GPtrArray *problems = ha_fence_problems(config);
    static const int lines[] = { 3, 4, 5, 6, 7 };

    g_assert_cmpuint(problems->len, ==, G_N_ELEMENTS(lines));
    for (guint i = 0; i < problems->len; i++)
        g_assert_cmpint(((HaFenceProblem *)problems->pdata[i])->line, ==, lines[i]);
}

/* What an agent reads: long names, no action of the file's, flags as 1. */
static void
test_input(void)
{
    g_autoptr(HaFenceConfig) config =
        ha_fence_parse("device d:1 fence_x ip=1 action=reboot ssh p=\"a b\" power-wait=2\n"
                       "device d:2 fence_y ip=2 o=on\nconnect d:1 node=n plug=3\n"
                       "connect d:2 node=n n=4\n");
    g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, "n", 0);
    const HaFenceOutlet *first = outlets->pdata[0], *second = outlets->pdata[1];

    g_assert_cmpuint(outlets->len, ==, 2);
    g_assert_cmpstr(first->name, ==, "d:1");
    g_assert_cmpstr(first->input, ==, "ip=1\nssh=1\npassword=a b\npower_wait=2\nplug=3\n");
    g_assert_cmpstr(second->agent, ==, "fence_y");
    g_assert_cmpstr(second->input, ==, "ip=2\nplug=4\n");
}

/* An agent is the name of one, and no other program. */
static void
test_agents(void)
{
    static const char *const bad[] = { "sh", "/usr/sbin/fence_x", "fence_../x" };

    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_test_message("%s", bad[i]);
        g_autofree char *text = g_strdup_printf("device d %s\n", bad[i]);
        g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
        g_assert_cmpuint(ha_fence_problems(config)->len, ==, 1);
    }
}

/* S35: trusted is what was tested as it is configured now. */
static void
test_trust(void)
{
    g_autoptr(HaFenceConfig) config =
        ha_fence_parse("device d fence_x ip=1\nconnect d node=n plug=3\n");
    g_autoptr(HaFenceConfig) moved =
        ha_fence_parse("device d fence_x ip=1\nconnect d node=n plug=4\n");
    g_autofree char *digest = ha_fence_digest(config, "n", 0);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(NULL);

    g_assert_false(ha_fence_trusted(config, trust, "n", 0));
    ha_fence_trust_set(trust, "n", "d", digest, 5, NULL);
    g_autofree char *text = ha_fence_trust_text(trust);
    g_autoptr(HaFenceTrust) again = ha_fence_trust_parse(text);
    g_assert_true(ha_fence_trusted(config, again, "n", 0));
    g_assert_false(ha_fence_trusted(moved, again, "n", 0));
    g_assert_false(ha_fence_trusted(config, again, "m", 0));
    g_assert_false(ha_fence_trusted(config, again, "n", 1));
    ha_fence_trust_set(again, "n", "d", digest, 6, "it lied");
    g_assert_false(ha_fence_trusted(config, again, "n", 0));
    g_autoptr(HaFenceTrust) malformed = ha_fence_trust_parse("{\"n\":{\"d\":[1]},\"x\":3");
    g_assert_false(ha_fence_trusted(config, malformed, "n", 0));
}

static void
test_secrets(void)
{
    static const char text[] = "device a fence_apc ip=1 password=s3cret\n"
                               "device 'b c:2' fence_ipmilan p=s3cret\n"
                               "connect a node=n plug=s3cret\nconnect 'b c:2' node=n\n"
                               "connect a node=m plug=2\n";
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(NULL);
    g_autofree char *digest = ha_fence_digest(config, "n", 1);
    g_autofree char *bare_text = NULL, *bare_status = NULL;

    ha_fence_trust_set(trust, "n", "b c", digest, 5, NULL);
    ha_fence_trust_set(trust, "m", "a", "of other options", 5, NULL);
    g_autofree char *status = ha_fence_trust_text(trust);
    ha_fence_without_secrets(text, status, &bare_text, &bare_status);
    g_assert_null(strstr(bare_text, "s3cret"));
    g_assert_null(strstr(bare_status, digest));

    g_autoptr(HaFenceConfig) bare = ha_fence_parse(bare_text);
    g_autoptr(HaFenceTrust) bare_trust = ha_fence_trust_parse(bare_status);
    g_assert_cmpuint(ha_fence_problems(bare)->len, ==, 0);
    g_assert_false(ha_fence_trusted(bare, bare_trust, "n", 0));
    g_assert_true(ha_fence_trusted(bare, bare_trust, "n", 1));
    g_assert_false(ha_fence_trusted(bare, bare_trust, "m", 0));
}

static void
test_secrets_of_a_faulty_line(void)
{
    static const char text[] = "device a fence_apc password=\"s3cret\ndevice b password=s3cret\n";
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
    g_autofree char *said = ha_fence_problem_text(ha_fence_problems(config)->pdata[0]);
    g_autofree char *no_agent = ha_fence_problem_text(ha_fence_problems(config)->pdata[1]);
    g_autofree char *bare_text = NULL, *bare_status = NULL;

    ha_fence_without_secrets(text, NULL, &bare_text, &bare_status);
    g_autoptr(HaFenceConfig) bare = ha_fence_parse(bare_text);
    g_assert_null(strstr(said, "s3cret"));
    g_assert_null(strstr(no_agent, "s3cret"));
    g_assert_null(strstr(bare_text, "s3cret"));
    g_assert_cmpuint(ha_fence_problems(bare)->len, ==, 1);
}

/* A faulty line may be a second outlet: its device is not used, and no other is affected. */
static void
test_faulty_line(void)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(
        "stray text\ndevice strip:1 fence_a\ndevice strip:2 fence_a\ndevice bmc fence_b\n"
        "connect strip:1 node=n\nconect strip:2 node=n\nconnect bmc node=n\n"
        "Connect strip:1 Node=m\n");

    g_assert_cmpuint(ha_fence_problems(config)->len, ==, 2);
    g_assert_cmpstr(ha_fence_device(config, "n", 0), ==, "bmc");
    g_assert_null(ha_fence_device(config, "n", 1));
    g_assert_cmpstr(ha_fence_device(config, "m", 0), ==, "strip");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/fence/quoting", test_quoting);
    g_test_add_func("/ha/core/fence/problems", test_problems);
    g_test_add_func("/ha/core/fence/input", test_input);
    g_test_add_func("/ha/core/fence/agents", test_agents);
    g_test_add_func("/ha/core/fence/trust", test_trust);
    g_test_add_func("/ha/core/fence/secrets", test_secrets);
    g_test_add_func("/ha/core/fence/secrets-of-a-faulty-line", test_secrets_of_a_faulty_line);
    g_test_add_func("/ha/fence/faulty-line", test_faulty_line);
    return g_test_run();
}
