#include "storage/restic/store.h"
#include <errno.h>
#include <string.h>
#include <sys/random.h>
#include "storage/core/secret.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "task/task.h"

enum { SECRET_MAX_BYTES = 4096 };

bool
restic_is_storage(const QSection *section)
{
    return strcmp(q_section_type(section), "restic") == 0;
}

/* restic strips the white space around a password that it reads from a file.
 * @value: (out) (transfer full): stays NULL if there is none */
static bool
read_secret(const QSection *section, GHashTable *given, const char *key, char **value,
            GError **error)
{
    g_autofree char *name = storage_secret_path("restic", key, q_section_id(section));
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, NULL);
    g_autofree char *text = given != NULL ? g_strdup(g_hash_table_lookup(given, key)) : NULL;
    g_autoptr(GError) cause = NULL;
    size_t length = 0;

    if (text == NULL && (text = q_file_read(path, SECRET_MAX_BYTES, &length, &cause)) == NULL) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    *value = *g_strstrip(text) != '\0' ? g_steal_pointer(&text) : NULL;
    return true;
}

ResticStore *
restic_store_open(const QSection *section, GHashTable *secrets, GError **error)
{
    g_autoptr(ResticStore) store = g_new0(ResticStore, 1);

    store->id = g_strdup(q_section_id(section));
    store->location = g_strdup(q_section_get(section, "repository", ""));
    store->user = g_strdup(q_section_get(section, "username", NULL));
    store->region = g_strdup(q_section_get(section, "region", "us-east-1"));
    store->is_virtual_host = strcmp(q_section_get(section, "bucket-lookup", "path"), "dns") == 0;
    store->append_only = q_section_get_bool(section, "append-only", false);
    store->read_only = q_section_get_bool(section, "read-only", false);
    store->key_cache = g_strdup(Q_RUN_DIR "/restic-keys");
    store->file_cache = g_strdup(Q_STATE_DIR "/restic-files");
    store->watched_locks = g_strdup(Q_RUN_DIR "/restic-locks");
    store->started_pids = g_strdup(Q_STATE_DIR "/restic-pids");
    if (!read_secret(section, secrets, "password", &store->password, error)
        || (store->user != NULL
            && !read_secret(section, secrets, "server-secret", &store->secret, error))) {
        return NULL;
    }
    ResticServerOptions server = { store->location, store->user, store->secret, store->region,
                                   store->is_virtual_host };
    store->backend = store->location[0] == '/' ? restic_backend_dir(store->location)
                                               : restic_backend_http(&server, error);
    if (store->backend == NULL) {
        return NULL;
    }
    store->backend->is_patient = task_own_upid() != NULL;
    return g_steal_pointer(&store);
}

void
restic_store_free(ResticStore *store)
{
    if (store == NULL) {
        return;
    }
    if (store->backend != NULL) {
        store->backend->free(store->backend);
    }
    g_free(store->id);
    g_free(store->location);
    g_free(store->password);
    g_free(store->user);
    g_free(store->secret);
    g_free(store->region);
    g_free(store->key_cache);
    g_free(store->file_cache);
    g_free(store->watched_locks);
    g_free(store->started_pids);
    g_free(store);
}

static ResticId
user_key_name(const ResticKdf *kdf, const char *password)
{
    g_autofree char *salt = g_base64_encode(kdf->salt, kdf->salt_bytes);
    g_autofree char *text = g_strdup_printf("%d %d %d %s %s", (int)kdf->cost.n, (int)kdf->cost.r,
                                            (int)kdf->cost.p, salt, password);

    return restic_id_of(text, strlen(text));
}

/* Every step of a backup, and every listing, is a process or a request of its own. */
static ResticKey
derive_cached(const ResticStore *store, const ResticKdf *kdf, const ResticId *name)
{
    g_autofree char *path =
        store->key_cache != NULL
            ? g_build_filename(store->key_cache, restic_id_text(name).text, NULL)
            : NULL;
    size_t length = 0;
    ResticKey key;
    g_autofree char *cached = path != NULL ? q_file_read(path, sizeof key, &length, NULL) : NULL;

    if (cached != NULL && length == sizeof key) {
        memcpy(&key, cached, sizeof key);
        return key;
    }
    key = restic_key_derive(kdf, store->password);
    if (path != NULL && q_file_make_dir(store->key_cache, 0700, NULL)) {
        Q_BEST_EFFORT(g_file_set_contents_full(path, (const char *)&key, sizeof key,
                                               G_FILE_SET_CONTENTS_CONSISTENT, 0600, NULL));
    }
    return key;
}

bool
restic_store_user_key(ResticStore *store, const ResticKdf *kdf, ResticKey *key, GError **error)
{
    if (store->password == NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                           "the password is missing: run pvesm set %s --password", store->id);
    }
    ResticId name = user_key_name(kdf, store->password);
    if (!store->has_user_key || !restic_id_equal(&name, &store->user_key_name)) {
        store->user_key = derive_cached(store, kdf, &name);
        store->user_key_name = name;
        store->has_user_key = true;
    }
    *key = store->user_key;
    return true;
}

bool
restic_store_check_writable(const ResticStore *store, GError **error)
{
    return !store->read_only
           || q_set_error(error, Q_ERROR_DENIED, "storage '%s' is read-only", store->id);
}

bool
restic_store_check_deletable(const ResticStore *store, GError **error)
{
    return restic_store_check_writable(store, error)
           && (!store->append_only
               || q_set_error(error, Q_ERROR_DENIED,
                              "storage '%s' is append-only: its backups can be changed or deleted "
                              "only on its server",
                              store->id));
}

void
restic_random(void *bytes, size_t length)
{
    ssize_t got;

    while ((got = getrandom(bytes, length, 0)) < 0 && errno == EINTR) {
    }
    if (got != (ssize_t)length) { /* up to 256 bytes are never cut short */
        g_error("getrandom() failed: %s", g_strerror(errno));
    }
}

ResticNonce
restic_nonce(void)
{
    ResticNonce nonce;

    restic_random(&nonce, sizeof nonce);
    return nonce;
}
