#include <string.h>
#include "replication/core/begin.h"

static bool
parse(const char *text, BeginRequest *request, GError **error)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    g_autoptr(JsonObject) json = q_json_parse_object(quoted, -1, NULL);

    g_test_message("%s", text);
    return begin_request_parse(json, request, error);
}

static void
test_actions(void)
{
    static const struct {
        const char *message;
        const char *facts; /* m: is_migration, e: is_expected, o: owns_vm, r: has_replica */
        BeginAction action;
    } cases[] = {
        { "{'volumes':[]}", "", BEGIN_DO_RECEIVE },
        { "{'volumes':[]}", "r", BEGIN_DO_RECEIVE },
        { "{'volumes':[]}", "me", BEGIN_DO_RECEIVE },
        { "{'volumes':[]}", "m", BEGIN_WAIT_FOR_MIGRATION },
        { "{'volumes':[]}", "or", BEGIN_REFUSE_VM_IS_HERE },
        { "{'volumes':[]}", "meo", BEGIN_REFUSE_VM_IS_HERE },
        { "{'arrived':true}", "or", BEGIN_DO_CONFIRM },
        { "{'arrived':true}", "mo", BEGIN_DO_CONFIRM },
        { "{'arrived':true}", "r", BEGIN_REFUSE_VM_IS_ELSEWHERE },
        { "{'arrived':true}", "me", BEGIN_REFUSE_VM_IS_ELSEWHERE },
        { "{'remove':'local'}", "r", BEGIN_DO_FORGET },
        { "{'remove':'local'}", "", BEGIN_DO_DISPOSE },
        { "{'remove':'local'}", "or", BEGIN_REFUSE_VM_IS_HERE },
        { "{'remove':'full'}", "r", BEGIN_DO_DISPOSE },
        { "{'remove':'full'}", "er", BEGIN_DO_DISPOSE },
        { "{'remove':'full'}", "mr", BEGIN_DO_DISPOSE },
        { "{'remove':'full'}", "mer", BEGIN_WAIT_FOR_MIGRATION_END },
        { "{'remove':'full'}", "mor", BEGIN_REFUSE_VM_IS_HERE },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        const char *letters = cases[i].facts;
        BeginFacts facts = { .is_migration = strchr(letters, 'm') != NULL,
                             .is_expected = strchr(letters, 'e') != NULL,
                             .owns_vm = strchr(letters, 'o') != NULL,
                             .has_replica = strchr(letters, 'r') != NULL };
        BeginRequest request;

        g_test_message("facts '%s'", letters);
        g_assert_true(parse(cases[i].message, &request, NULL));
        g_assert_cmpint(begin_decide(&request, &facts), ==, cases[i].action);
        begin_request_clear(&request);
    }
}

static void
test_modes(void)
{
    static const struct {
        const char *message;
        ReceiveMode mode;
    } cases[] = {
        { "{'volumes':[],'resync':false}", RECEIVE_STAGED },
        { "{'volumes':[],'resync':true}", RECEIVE_RESYNC },
        { "{'volumes':[],'resync':true,'session':'s'}", RECEIVE_SESSION },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        BeginRequest request;

        g_assert_true(parse(cases[i].message, &request, NULL));
        g_assert_cmpint(request.mode, ==, cases[i].mode);
        begin_request_clear(&request);
    }
}

static void
test_refused(void)
{
    static const char *const cases[] = { "{}", "{'volumes':1}", "{'volumes':[{},1]}",
                                         "{'volumes':[],'session':'s'}" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        BeginRequest request;

        g_assert_false(parse(cases[i], &request, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/replication/begin/actions", test_actions);
    g_test_add_func("/replication/begin/modes", test_modes);
    g_test_add_func("/replication/begin/refused", test_refused);
    return g_test_run();
}
