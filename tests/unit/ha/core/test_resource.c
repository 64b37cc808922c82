#include "base/schema.h"
#include "ha/core/model/env.h"
#include "ha/core/model/resource.h"

/* The table of a resource's options, and through it each type of base/schema.h. */

#define ALL_OPTIONS                                                                                \
    "\tstate stopped\n\tgroup web\n\tcomment Shop\n\tfailback 0\n\tmax_restart 3\n"                \
    "\tmax_relocate 0\n\tprobe agent\n\tmax-loss 90\n\tstorage-loss relocate\n"                    \
    "\tnetwork-loss relocate\n\ton-poweroff stop\n\tdepends vm:101,vm:102\n"

static QSectionConfig *
file_of(const char *lines)
{
    g_autofree char *text = g_strconcat("vm: 100\n", lines, NULL);

    return q_section_config_parse(text);
}

static HaConfig *
parse(const char *lines, const char *warning)
{
    g_autoptr(QSectionConfig) file = file_of(lines);
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    HaConfig *config = g_new0(HaConfig, 1);

    q_schema_parse(ha_resource_options, q_section_config_find(file, "100"), config, warnings);
    g_assert_cmpuint(warnings->len, ==, warning != NULL);
    g_assert_cmpstr(warnings->len > 0 ? warnings->pdata[0] : NULL, ==, warning);
    return config;
}

static char *
json_of(const HaConfig *config)
{
    GString *out = g_string_new("{");

    q_schema_put_json(ha_resource_options, config, out);
    return g_string_free(g_string_append_c(out, '}'), FALSE);
}

static void
test_rows(void)
{
    for (const QKey *field = ha_resource_options; field->name != NULL; field++) {
        g_test_message("%s", field->name);
        g_assert_true(q_key_find(ha_resource_options, NULL, field->name) == field);
        g_assert_true(field->size == field->codec->size
                      || (field->size == 0 && field->json == NULL));
        g_assert_cmpint(field->values != NULL, ==, field->kind == Q_KEY_ENUM);
        g_assert_true(field->values == NULL || g_strv_contains(field->values, field->standard));
        g_assert_nonnull(field->doc);
        g_assert_nonnull(field->summary);

        /* Only a key that base/section_syntax.c lists is read without its indentation. */
        g_autofree char *text = g_strdup_printf("vm: 100\n%s 1\n", field->name);
        g_autoptr(QSectionConfig) file = q_section_config_parse(text);
        g_assert_cmpstr(q_section_get(q_section_config_sections(file)->pdata[0], field->name, NULL),
                        ==, "1");
    }
}

/* Each is parsed, copied, written as JSON and read back. */
static void
test_values(void)
{
    /* clang-format off */
    static const struct {
        const char *lines, *json, *warning;
    } cases[] = {
        { "", "{'state':'started'}" },
        { "\tstate enabled\n", "{'state':'started'}" },
        { "\tstate up\n", "{'state':'ignored'}", "state 'up' is unknown; the service is left alone" },
        { "\tfailback maybe\n", "{'state':'started'}", "failback 'maybe' is neither 0 nor 1; using 1" },
        { "\tmax_restart -1\n", "{'state':'started','max_restart':0}", "max_restart '-1' is negative; using 0" },
        { "\tmax_restart many\n", "{'state':'started'}", "max_restart 'many' is not a number; using 1" },
        { "\tmax_restart 99999\n", "{'state':'started','max_restart':32767}" },
        { "\tprobe tcp\n", "{'state':'started'}", "probe: tcp needs address and port; it is not probed" },
        { "\tmax-loss soon\n", "{'state':'started'}",
          "max-loss is not a number of seconds, 'auto' or 'unlimited'" },
        { "\ton-poweroff halt\n", "{'state':'started'}", "on-poweroff 'halt' is unknown; using restart" },
        { "\tcolour red\n", "{'state':'started'}", "unknown setting 'colour' is ignored" },
        { ALL_OPTIONS,
          "{'state':'stopped','group':'web','failback':0,'max_restart':3,'max_relocate':0,"
          "'probe':{'type':0,'path':'/','interval_s':10,'timeout_s':3,'failures':3,'grace_s':120},"
          "'max_loss_s':90,'follows_uplink':1,'stays_off':1,'depends':['vm:101','vm:102']}" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_autofree char *expected = g_strdelimit(g_strdup(cases[i].json), "'", '"');
        HaConfig *parsed = parse(cases[i].lines, cases[i].warning);
        HaConfig *copy = ha_config_copy(parsed), *restored = g_new0(HaConfig, 1);

        ha_config_free(parsed);
        g_autofree char *text = json_of(copy);
        g_assert_cmpstr(text, ==, expected);
        g_autoptr(JsonObject) object = q_json_parse_object(text, -1, NULL);
        q_schema_get_json(ha_resource_options, object, restored);
        g_autofree char *again = json_of(restored);
        g_assert_cmpstr(again, ==, expected);
        ha_config_free(copy);
        ha_config_free(restored);
    }
}

static void
test_option_outside_snapshots(void)
{
    HaConfig *stays = parse("", NULL), *leaves = parse("\tstorage-loss relocate\n", NULL);

    g_assert_false(stays->leaves_lost_storage);
    g_assert_true(leaves->leaves_lost_storage);
    ha_config_free(stays);
    ha_config_free(leaves);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/resource/rows", test_rows);
    g_test_add_func("/ha/resource/values", test_values);
    g_test_add_func("/ha/resource/option-outside-snapshots", test_option_outside_snapshots);
    return g_test_run();
}
