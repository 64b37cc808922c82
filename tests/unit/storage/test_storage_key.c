#include "storage/core/storage_key.h"
#include <string.h>

/* As it is written; NULL: refused. */
static void
test_check(void)
{
    static const struct {
        const char *type, *key, *given, *written;
    } cases[] = {
        { "dir", "shared", "yes", "1" },
        { "dir", "shared", "perhaps", NULL },
        { "dir", "comment", "two\nlines", NULL },
        { "dir", "content", "iso images", "iso,images" },
        { "lvm", "content", "iso", NULL },
        { "dir", "path", "/srv/a b", NULL },
        { "nfs", "path", "/srv/a b", "/srv/a b" },
        { "dir", "path", "/etc/pve/x", NULL },
        { "zfspool", "blocksize", "8K", "8K" },
        { "zfspool", "blocksize", "256", NULL },
        { "nfs", "format", "qcow2", "qcow2" },
        { "btrfs", "format", "qcow2", NULL },
        { "restic", "repository", "/mnt/vault", "/mnt/vault" },
        { "restic", "repository", "rest:https://[::1]:8000/a/", "rest:https://[::1]:8000/a/" },
        { "restic", "repository", "s3:host/bucket", "s3:host/bucket" },
        { "restic", "repository", "s3:https://host", NULL },
        { "restic", "repository", "rest:https://ada:secret@host/", NULL },
        { "restic", "repository", "rest:https://host/../a", NULL },
        { "restic", "repository", "sftp:host:/a", NULL },
        { "restic", "repository", "vault", NULL },
        { "pbs", "port", "8007", "8007" },
        { "pbs", "port", "80070", NULL },
        { "rbd", "keyring", "[client.admin]\n\tkey = abc\n", "[client.admin]\n\tkey = abc\n" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *written = storage_key_check(storage_key_find(cases[i].key), cases[i].type,
                                                     cases[i].given, &error);

        g_test_message("%s %s '%s'", cases[i].type, cases[i].key, cases[i].given);
        g_assert_cmpstr(written, ==, cases[i].written);
        g_assert_true((error != NULL) == (cases[i].written == NULL));
    }
}

static void
test_of_type(void)
{
    const QKey *path = storage_key_find("path"), *comment = storage_key_find("comment");

    g_assert_true(storage_key_is_fixed(path, "dir"));
    g_assert_false(storage_key_is_of(path, "rbd"));
    g_assert_true(storage_key_is_of(comment, "rbd"));
    g_assert_null(storage_key_find("contend"));
    g_assert_null(storage_type_find("floppy"));
}

/* A value that is refused is answered with the key's text: it shows what would do. */
static void
test_examples(void)
{
    for (const QKey *key = storage_keys; key->name != NULL; key++) {
        g_test_message("%s: %s", key->name, key->doc);
        g_assert_true(key->pattern == NULL || strchr(key->doc, ':') != NULL);
    }
}

static void
test_line_breaks_in_secrets(void)
{
    const QKey *password = storage_key_find("password");
    g_autofree char *ended = storage_key_check(password, "cifs", "word\n", NULL);
    g_autofree char *keyring =
        storage_key_check(storage_key_find("keyring"), "rbd", "[client.a]\n\tkey = b\n", NULL);

    g_assert_nonnull(ended);
    g_assert_nonnull(keyring);
    g_assert_null(storage_key_check(password, "cifs", "word\nusername=other", NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/key/check", test_check);
    g_test_add_func("/storage/key/of-type", test_of_type);
    g_test_add_func("/storage/key/examples", test_examples);
    g_test_add_func("/storage-key/line-breaks-in-secrets", test_line_breaks_in_secrets);
    return g_test_run();
}
