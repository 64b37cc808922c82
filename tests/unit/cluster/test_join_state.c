/* The record of a join, in the form of release 0.5.0. It is stored in the working directory. */
#include "sys/paths.h"
#undef Q_STATE_DIR
#define Q_STATE_DIR "."
#include "cluster/join_state.c" /* NOLINT(bugprone-suspicious-include) */

#define MEMBERS                                                                                    \
    "{\"fingerprint\":\"f\",\"had-conf\":false,\"had-corosync\":true,\"had-key\":true,"            \
    "\"host\":\"h\",\"leaves\":false,\"may-replace\":true,\"node\":\"n\",\"origin\":\"o\","        \
    "\"secret\":\"\","

static bool
load(const char *text, JoinState *state)
{
    g_assert_true(g_file_set_contents(JOIN_STATE_FILE, text, -1, nullptr));
    return join_state_load(state, nullptr);
}

static void
test_sample(void)
{
    g_autofree char *directory = g_dir_make_tmp("join-state-XXXXXX", nullptr);
    g_auto(JoinState) state = {};
    g_autoptr(JsonObject) written = nullptr;

    g_assert_cmpint(chdir(directory), ==, 0);
    g_assert_false(load("{", &state));
    g_assert_false(load("{\"step\":\"new\"}", &state));
    g_assert_true(load(MEMBERS "\"step\":\"files\"}", &state));
    g_assert_true(state.step == JOIN_FILES && state.had_key && !state.had_conf);
    g_assert_true(state.may_replace && !state.leaves);

    g_assert_true(join_state_enter(&state, JOIN_VOTE, nullptr));
    g_assert_cmpint(q_record_read(Q_RECORD_JOIN, STATE_PATH, &written, nullptr), ==,
                    Q_RECORD_FOUND);
    g_autofree char *text = q_json_object_text(written, Q_JSON_COMPACT);
    g_assert_cmpstr(text, ==, MEMBERS "\"step\":\"vote\"}");
    g_assert_true(join_state_end(nullptr));
    g_assert_cmpint(rmdir(directory), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/join-state/sample", test_sample);
    return g_test_run();
}
