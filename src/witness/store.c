#include "witness/store.h"
#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>
#include "cluster/join_token.h"
#include "cluster/pki.h"
#include "sys/file.h"
#include "sys/record.h"

enum { FILE_MAX_BYTES = 64 * 1024 };

struct WitnessStore {
    char *folder;
    WitnessRegister *reg; /* NULL: not enrolled */
    bool dirty;           /* the file may not say what reg says */
};

static char *
path_of(const char *folder, const char *name)
{
    return g_build_filename(folder, name, NULL);
}

static bool
write_file(const char *folder, const char *name, const char *text, GError **error)
{
    g_autofree char *path = path_of(folder, name);

    return q_file_write_atomic(path, text, strlen(text), 0600, error);
}

static char *
read_file(const char *folder, const char *name, GError **error)
{
    g_autofree char *path = path_of(folder, name);

    return q_file_read(path, FILE_MAX_BYTES, NULL, error);
}

static bool
exists(const char *folder, const char *name)
{
    g_autofree char *path = path_of(folder, name);

    return access(path, F_OK) == 0;
}

/* ------------------------------------------------------------------ opening */

/* No release writes this line yet: 0.4.0 takes a register with an unknown line for damaged. */
static bool
check_not_newer(const char *folder, const char *text, GError **error)
{
    g_autofree char *path = path_of(folder, "register");
    const char *line = strstr(text, Q_RECORD_FORMAT_KEY ":");

    return line == NULL
           || q_record_check_format(path, g_ascii_strtoll(strchr(line, ':') + 1, NULL, 10), error);
}

WitnessStore *
witness_store_open(const char *folder, GError **error)
{
    g_autoptr(WitnessStore) store = g_new0(WitnessStore, 1);

    store->folder = g_strdup(folder);
    if (!exists(folder, "key.pem") || !exists(folder, "cert.pem")) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "'%s' holds no key yet: run 'quorate-witnessd setup' as root", folder);
        return NULL;
    }
    if (!exists(folder, "register"))
        return g_steal_pointer(&store);
    g_autofree char *text = read_file(folder, "register", error);
    if (text != NULL && !check_not_newer(folder, text, error))
        return NULL;
    if (text != NULL)
        store->reg = witness_register_parse(text, error);
    if (store->reg == NULL) {
        /* A register that was lost must not begin anew: it could give its word twice. */
        q_prefix_error(error,
                       "the register in '%s' is damaged; set this witness up again "
                       "('quorate-witnessd setup --force', then 'pvecm qdevice setup'): ",
                       folder);
        return NULL;
    }
    store->dirty = true; /* who wrote it may have died before it was on the disk */
    return g_steal_pointer(&store);
}

void
witness_store_free(WitnessStore *store)
{
    if (store == NULL)
        return;
    witness_register_free(store->reg);
    g_free(store->folder);
    g_free(store);
}

char *
witness_store_cert(const WitnessStore *store)
{
    return path_of(store->folder, "cert.pem");
}

char *
witness_store_key(const WitnessStore *store)
{
    return path_of(store->folder, "key.pem");
}

char *
witness_store_ca(const WitnessStore *store)
{
    return path_of(store->folder, "ca.pem");
}

const WitnessRegister *
witness_store_register(const WitnessStore *store)
{
    return store->reg;
}

/* ------------------------------------------------------------------ the register */

static bool
write_register(WitnessStore *store, GError **error)
{
    g_autofree char *text = witness_register_text(store->reg);

    store->dirty = true;
    if (!write_file(store->folder, "register", text, error))
        return false;
    store->dirty = false;
    return true;
}

bool
witness_store_try(WitnessStore *store, const WitnessWish *wish, WitnessVerdict *verdict,
                  GError **error)
{
    uint64_t epoch, plan;

    if (store->reg == NULL) {
        *verdict = WITNESS_FOREIGN;
        return true;
    }
    /* Whatever is said of it must hold after a restart as well. */
    if (store->dirty && !write_register(store, error))
        return false;
    epoch = store->reg->epoch;
    plan = store->reg->plan;
    *verdict = witness_register_try(store->reg, wish);
    bool changed = store->reg->epoch != epoch || store->reg->plan != plan;
    return !changed || write_register(store, error);
}

bool
witness_store_retire(WitnessStore *store, GError **error)
{
    if (store->reg == NULL)
        return q_set_error(error, Q_ERROR_NOT_FOUND, "it serves no cluster");
    store->reg->retired = true;
    return write_register(store, error);
}

/* ------------------------------------------------------------------ enrolment */

static char *
hash_of(const char *secret)
{
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, secret, -1);
}

static bool
check_secret(const WitnessStore *store, const char *secret, int64_t now_s, GError **error)
{
    g_autofree char *text = read_file(store->folder, "enrol", NULL);
    g_autofree char *hash = hash_of(secret);
    g_auto(GStrv) words = g_strsplit(text != NULL ? text : "", " ", 2);
    guint64 end_s;

    if (g_strv_length(words) != 2 || strcmp(words[0], hash) != 0)
        return q_set_error(error, Q_ERROR_DENIED,
                           "no such token, or it was used before; 'quorate-witnessd setup' on the "
                           "witness prints a new one");
    g_strstrip(words[1]);
    if (!g_ascii_string_to_unsigned(words[1], 10, 0, G_MAXINT64, &end_s, NULL)
        || (int64_t)end_s < now_s)
        return q_set_error(
            error, Q_ERROR_DENIED,
            "the token has expired; 'quorate-witnessd setup' on the witness prints a new one");
    return true;
}

bool
witness_store_enrol(WitnessStore *store, const char *secret, uint64_t id, uint64_t cluster,
                    const char *ca, const char *cert, const char *key, int64_t now_s,
                    GError **error)
{
    g_autofree char *enrol = path_of(store->folder, "enrol");

    if (!check_secret(store, secret, now_s, error))
        return false;
    if (id == 0 || cluster == 0 || *ca == '\0' || *cert == '\0' || *key == '\0')
        return q_set_error(error, Q_ERROR_INVALID, "the enrolment is not complete");
    WitnessRegister *reg = witness_register_new(id, cluster);
    witness_register_free(store->reg);
    store->reg = reg;
    if (!write_register(store, error) || !write_file(store->folder, "ca.pem", ca, error)
        || !write_file(store->folder, "key.pem", key, error)
        || !write_file(store->folder, "cert.pem", cert, error))
        return false;
    unlink(enrol);
    return true;
}

bool
witness_store_trust(WitnessStore *store, const char *ca, bool only, GError **error)
{
    g_autoptr(PkiInfo) info = pki_info(ca, error);

    if (info == NULL)
        return false;
    g_autofree char *present = only ? g_strdup("") : read_file(store->folder, "ca.pem", error);
    if (present == NULL)
        return false;
    g_autofree char *text = g_strconcat(present, ca, NULL);
    if (strlen(text) > FILE_MAX_BYTES)
        return q_set_error(error, Q_ERROR_INVALID,
                           "too many unfinished key rotations: set this witness up again");
    return write_file(store->folder, "ca.pem", text, error);
}

/* ------------------------------------------------------------------ setting up, as root */

static bool
give_to_user(const char *folder, GError **error)
{
    static const char *const names[] = { "", "key.pem", "cert.pem", "ca.pem", "register", "enrol" };
    const struct passwd *user = geteuid() == 0 ? getpwnam(WITNESS_USER) : NULL;

    if (user == NULL)
        return true;
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = path_of(folder, names[i]);
        if (chown(path, user->pw_uid, user->pw_gid) != 0 && errno != ENOENT)
            return q_set_error_errno(error, errno, "'%s'", path);
    }
    return true;
}

/* Whom its cluster has taken leave of is free. */
static bool
serves(const char *folder)
{
    g_autofree char *text = read_file(folder, "register", NULL);
    g_autoptr(WitnessRegister) reg = text != NULL ? witness_register_parse(text, NULL) : NULL;

    return exists(folder, "register") && (reg == NULL || !reg->retired);
}

/* For the time until a cluster gives it one. The token pins its fingerprint, so any CA will do. */
static bool
make_identity(const char *folder, int64_t now_s, GError **error)
{
    const PkiSubject subject = { .node = "witness" };
    g_autofree char *key = pki_key_new(PKI_NODE_BITS, error);
    g_autofree char *ca = key != NULL ? pki_ca_new(key, now_s, error) : NULL;
    g_autofree char *cert = ca != NULL ? pki_cert_new(ca, key, key, &subject, now_s, error) : NULL;

    return cert != NULL && write_file(folder, "key.pem", key, error)
           && write_file(folder, "cert.pem", cert, error);
}

bool
witness_store_setup(const char *folder, bool force, int64_t now_s, char **secret,
                    char **fingerprint, GError **error)
{
    g_autofree char *own = join_secret_new();
    g_autofree char *hash = hash_of(own);
    g_autofree char *line =
        g_strdup_printf("%s %" G_GINT64_FORMAT "\n", hash, now_s + WITNESS_TOKEN_TTL_S);
    g_autofree char *reg = path_of(folder, "register");

    if (!force && serves(folder))
        return q_set_error(
            error, Q_ERROR_EXISTS,
            "this witness already serves a cluster; with --force it serves the next one that "
            "enrols, and the old one loses its witness (run 'pvecm qdevice remove' there first)");
    if (!q_file_make_dir(folder, 0700, error))
        return false;
    if (unlink(reg) != 0 && errno != ENOENT)
        return q_set_error_errno(error, errno, "'%s'", reg);
    if ((force || !exists(folder, "key.pem") || !exists(folder, "cert.pem"))
        && !make_identity(folder, now_s, error))
        return false;
    g_autofree char *cert = read_file(folder, "cert.pem", error);
    if (cert == NULL || !write_file(folder, "enrol", line, error) || !give_to_user(folder, error))
        return false;
    *fingerprint = pki_fingerprint(cert, error);
    if (*fingerprint == NULL)
        return false;
    *secret = g_steal_pointer(&own);
    return true;
}
