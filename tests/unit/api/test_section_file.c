#include "api/section_file.h"
#include "api/access/methods.h"
#include "api/ha/methods.h"
#include "api/param.h"
#include "api/replication/methods.h"

/* Applies @values, pairs of name and text, to the section @id of @text. @file has a splice.
 * Returns: (transfer full): the file, and then the response of a read */
static char *
apply(const ApiSectionFile *file, const char *text, const char *id, const char *const *values,
      GError **error)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GArray) keys = g_array_new(TRUE, TRUE, sizeof(ApiParam));
    g_autoptr(GHashTable) given = g_hash_table_new(g_str_hash, g_str_equal);
    ApiSection s = { .file = file,
                     .keys = keys,
                     .values = given,
                     .digest = (char *)"d",
                     .config = config,
                     .section = q_section_config_find(config, id) };
    ApiParam key;

    for (size_t n = 0; api_param_row(&file->update.params[1], n, &key); n++) {
        g_array_append_val(keys, key);
    }
    for (; *values != nullptr; values += 2) {
        g_hash_table_insert(given, (char *)values[0], (char *)values[1]);
    }
    if (!api_section_apply(&s, nullptr, error)) {
        return nullptr;
    }
    g_autofree char *written = q_section_config_text(config);
    g_autoptr(JsonObject) row = api_section_json(&s);
    g_autofree char *json = q_json_object_text(row, Q_JSON_COMPACT);
    return g_strconcat(written, g_strdelimit(json, "\"", '\''), nullptr);
}

#define VALUES(...) ((const char *const[]){ __VA_ARGS__, nullptr })

static void
test_order_and_types(void)
{
    g_autofree char *result =
        apply(&api_ha_resources, "vm: 100\n\tcolour red\n", "100",
              VALUES("max-loss", "90", "max_restart", "2", "failback", "0"), nullptr);

    g_assert_cmpstr(result, ==,
                    "vm: 100\n\tcolour red\n\tfailback 0\n\tmax_restart 2\n\tmax-loss 90\n\n"
                    "{'colour':'red','digest':'d','failback':0,'max-loss':'90','max_restart':2,"
                    "'sid':'100','type':'vm'}");
}

static void
test_secrets_stay_in_the_file(void)
{
    g_autofree char *result =
        apply(&api_access_realms, "openid: sso\n\tclient-key hush\n\tpassword hush\n", "sso",
              VALUES("client-id", "c"), nullptr);

    g_assert_cmpstr(result, ==,
                    "openid: sso\n\tclient-key hush\n\tpassword hush\n\tclient-id c\n\n"
                    "{'client-id':'c','digest':'d','realm':'sso','type':'openid'}");
}

static void
test_line_break(void)
{
    g_autoptr(GError) error = nullptr;

    g_assert_null(apply(&api_ha_resources, "vm: 100\n", "100",
                        VALUES("comment", "a\n\tstate stopped"), &error));
    g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "comment");
}

/* No compiler checks the lists of words. A key that is left out would be accepted and not stored.
 */
static void
test_keys_are_parameters(void)
{
    const ApiSectionFile *files[] = { &api_ha_rules, &api_ha_groups, &api_replication_jobs };

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_auto(GStrv) keys = q_split_list(files[i]->keys);
        guint count = 0;

        for (const ApiParam *param = files[i]->update.params; param->field != nullptr; param++) {
            const char *name = api_param_name(param);
            bool is_key = q_is_word_of(files[i]->keys, name);

            g_test_message("%s: %s", files[i]->path, name);
            g_assert_true(is_key || g_str_equal(name, files[i]->id)
                          || q_is_word_of("type delete digest dry-run", name));
            count += is_key;
        }
        g_assert_cmpuint(count, ==, g_strv_length(keys));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/section-file/order-and-types", test_order_and_types);
    g_test_add_func("/section-file/secrets", test_secrets_stay_in_the_file);
    g_test_add_func("/section-file/line-break", test_line_break);
    g_test_add_func("/section-file/keys", test_keys_are_parameters);
    return g_test_run();
}
