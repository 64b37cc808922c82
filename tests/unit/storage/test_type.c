#include "storage/core/type.h"
#include "storage/core/storage_key.h"

static guint
count_keys(const StorageType *type)
{
    guint count = 0;

    for (const QKey *key = storage_keys; key->name != NULL; key++) {
        count +=
            !q_is_word_of(STORAGE_COMMON_KEYS, key->name) && storage_key_is_of(key, type->type);
    }
    return count;
}

/* No compiler checks the lists of words. */
static void
test_keys_exist(void)
{
    for (const StorageType *type = storage_types; type->type != NULL; type++) {
        g_auto(GStrv) required = q_split_list(type->required),
                      optional = q_split_list(type->optional);

        g_test_message("%s", type->type);
        g_assert_cmpuint(count_keys(type), ==, g_strv_length(required) + g_strv_length(optional));
        g_assert_true(type->server_key == NULL
                      || storage_key_is_of(storage_key_find(type->server_key), type->type));
        g_assert_true((type->layout == STORAGE_LAYOUT_FILES)
                      == q_is_word_of(type->required, "path"));
    }
}

static void
test_secrets_have_files(void)
{
    for (const StorageType *type = storage_types; type->type != NULL; type++) {
        for (const QKey *key = storage_keys; key->name != NULL; key++) {
            if (key->secret && storage_key_is_of(key, type->type)) {
                g_assert_true(g_strcmp0(type->secret.key, key->name) == 0
                              || g_strcmp0(type->second_secret.key, key->name) == 0);
            }
        }
    }
}

static void
test_volume_chain(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("dir: chain\n\tpath /a\n\tsnapshot-as-volume-chain 1\n");
    const QSection *section = q_section_config_find(config, "chain");

    g_assert_false(storage_section_can(section, "qcow2", STORAGE_CAN_SNAPSHOT, STORAGE_OF_CURRENT));
    g_assert_false(storage_section_can(section, "qcow2", STORAGE_CAN_RENAME, STORAGE_OF_CURRENT));
    g_assert_true(storage_section_can(section, "qcow2", STORAGE_CAN_COPY, STORAGE_OF_CURRENT));
    g_assert_true(storage_section_can(section, "raw", STORAGE_CAN_RENAME, STORAGE_OF_CURRENT));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/type/keys-exist", test_keys_exist);
    g_test_add_func("/storage/type/secrets-have-files", test_secrets_have_files);
    g_test_add_func("/storage/type/volume-chain", test_volume_chain);
    return g_test_run();
}
