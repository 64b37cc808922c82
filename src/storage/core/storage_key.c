#include "storage/core/storage_key.h"
#include <string.h>
#include "base/section_config.h"
#include "storage/core/prune.h"
#include "storage/core/volume_id.h"

#define PATHS "/[-/a-zA-Z0-9_.@]*"
#define SERVER "[A-Za-z0-9]([A-Za-z0-9.\\-:]*[A-Za-z0-9])?"
#define URL_HOST "([A-Za-z0-9][-A-Za-z0-9.]*|\\[[0-9a-fA-F:.]+\\])(:[0-9]{1,5})?"
#define URL_PART "/[A-Za-z0-9_][-A-Za-z0-9_.]*"
#define NAME "[A-Za-z][A-Za-z0-9\\-_.]*[A-Za-z0-9]"
#define NODE_LIST                                                                                  \
    "[a-zA-Z0-9]([a-zA-Z0-9\\-]*[a-zA-Z0-9])?([,; "                                                \
    "]+[a-zA-Z0-9]([a-zA-Z0-9\\-]*[a-zA-Z0-9])?)*[,; ]*"

/* NODE_LIST, without the backtracking frame that the regular expression keeps for each name. */
static bool
is_node_list(const char *text)
{
    do {
        size_t length = strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-");

        if (length == 0 || text[0] == '-' || text[length - 1] == '-') {
            return false;
        }
        text += length + strspn(text + length, ",; ");
    } while (*text != '\0');
    return true;
}

/* clang-format off */
const QKey storage_keys[] = {
    { "append-only",               Q_KEY_BOOL,   .standard = "0", .doc = "The cluster never changes or deletes a backup; retention runs on the server." },
    { "authsupported",             Q_KEY_STRING, .doc = "Deprecated; Ceph ignores it." },
    { "base",                      Q_KEY_STRING, .doc = "iSCSI volume of the volume group. A group that does not exist is created on it." },
    { "blocksize",                 Q_KEY_STRING, .pattern = "\\d{1,9}[kKmM]?", .doc = "Block size: a power of two from 512 to 16m." },
    { "bucket-lookup",             Q_KEY_STRING, .words = "path dns", .standard = "path", .since = 6, .doc = "How requests name the S3 bucket: HOST/BUCKET (path), or the virtual host BUCKET.HOST (dns)." },
    { "bwlimit",                   Q_KEY_STRING, .pattern = "((default|restore|migration|clone|move)=\\d+(\\.\\d+)?)(,(default|restore|migration|clone|move)=\\d+(\\.\\d+)?)*", .doc = "Limits in KiB/s: migration=10240,clone=5120." },
    { "comment",                   Q_KEY_STRING, .doc = "Free-form description." },
    { "comstar_hg",                Q_KEY_STRING, .doc = "Host group of COMSTAR." },
    { "comstar_tg",                Q_KEY_STRING, .doc = "Target group of COMSTAR." },
    { "content",                   Q_KEY_STRING, .pattern = "(images|rootdir|vztmpl|iso|backup|snippets|import|none)([,; ]+(images|rootdir|vztmpl|iso|backup|snippets|import))*", .doc = "Allowed content types: images, iso, vztmpl, rootdir, snippets, import, backup." },
    { "content-dirs",              Q_KEY_STRING, .doc = "Directory of each content type." },
    { "create-base-path",          Q_KEY_BOOL,   .standard = "1", .doc = "Create the directory if it is missing." },
    { "create-subdirs",            Q_KEY_BOOL,   .standard = "1", .doc = "Create the directories of the content types." },
    { "data-pool",                 Q_KEY_STRING, .doc = "Pool for data." },
    { "datastore",                 Q_KEY_STRING, .doc = "Datastore." },
    { "disable",                   Q_KEY_BOOL,   .doc = "Disable the storage." },
    { "domain",                    Q_KEY_STRING, .max_length = 256, .doc = "Domain." },
    { "encryption-key",            Q_KEY_STRING, .doc = "Key that backups are encrypted with." },
    { "export",                    Q_KEY_STRING, .pattern = "/[^ ;()]*", .doc = "Exported directory: /srv/vms." },
    { "fingerprint",               Q_KEY_STRING, .doc = "Fingerprint of the server's certificate." },
    { "format",                    Q_KEY_STRING, .words = "raw qcow2 vmdk subvol", .doc = "Default format of images." },
    { "fs-name",                   Q_KEY_STRING, .doc = "File system." },
    { "fuse",                      Q_KEY_BOOL,   .doc = "Mount by FUSE." },
    { "is_mountpoint",             Q_KEY_STRING, .pattern = "yes|no|1|0|on|off|true|false|/.*", .standard = "no", .doc = "A file system must be mounted at the path, or at another one: yes, /srv." },
    { "iscsiprovider",             Q_KEY_STRING, .words = "comstar istgt iet LIO", .doc = "iSCSI provider." },
    { "keyring",                   Q_KEY_STRING, .secret = true, .doc = "Keyring of the user, for a cluster given by its monitors." },
    { "krbd",                      Q_KEY_BOOL,   .standard = "0", .doc = "Access images through the kernel's RBD driver." },
    { "lio_tpg",                   Q_KEY_STRING, .doc = "Portal group of LIO." },
    { "master-pubkey",             Q_KEY_STRING, .doc = "Public key that the encryption key is kept with." },
    { "max-protected-backups",     Q_KEY_INT,    Q_MIN(-1), .max = 1e9, .doc = "Maximum number of protected backups per VM; -1: no limit." },
    { "mkdir",                     Q_KEY_BOOL,   .standard = "1", .doc = "Deprecated: sets both create options." },
    { "monhost",                   Q_KEY_STRING, .doc = "Monitors." },
    { "mountpoint",                Q_KEY_STRING, .pattern = PATHS, .doc = "Mount point: /tank." },
    { "namespace",                 Q_KEY_STRING, .doc = "Namespace." },
    { "nocow",                     Q_KEY_BOOL,   .standard = "0", .doc = "No copy on write." },
    { "nodes",                     Q_KEY_STRING, .pattern = NODE_LIST, .is_valid = is_node_list, .expected = "a list of nodes", .doc = "Nodes that have this storage: node1,node2. All by default." },
    { "nowritecache",              Q_KEY_BOOL,   .doc = "No write cache on the target." },
    { "options",                   Q_KEY_STRING, .pattern = "\\S+", .doc = "Mount options, no blanks: soft,vers=4.2." },
    { "password",                  Q_KEY_STRING, .max_length = 256, .secret = true, .doc = "Password of the user; for iSCSI, the CHAP secret; for restic, the password that encrypts the backups." },
    { "password-saved",            Q_KEY_BOOL,   .standard = "0", .doc = "Confirms that the password is stored outside the cluster." },
    { "path",                      Q_KEY_STRING, .pattern = "/[^;()]*", .doc = "Absolute path of the directory: /srv/vms." },
    { "pool",                      Q_KEY_STRING, .doc = "Pool." },
    { "port",                      Q_KEY_INT,    Q_MIN(1), .max = 65535, .doc = "Port." },
    { "portal",                    Q_KEY_STRING, .doc = "iSCSI portal." },
    { "preallocation",             Q_KEY_STRING, .words = "off metadata falloc full", .standard = "metadata", .doc = "Preallocation of images. Unless this is set, qcow2 images above 8 GiB get none, because it slows down their snapshots." },
    { "prune-backups",             Q_KEY_STRING, .doc = "Backup retention." },
    { "read-only",                 Q_KEY_BOOL,   .standard = "0", .doc = "The cluster only lists, verifies and restores backups." },
    { "region",                    Q_KEY_STRING, .pattern = "[A-Za-z0-9_-]{1,64}", .standard = "us-east-1", .doc = "Region of the S3 bucket: eu-west-1." },
    { "repository",                Q_KEY_STRING, .doc = "Where the restic repositories are: /PATH, rest:https://HOST/PATH or s3:https://HOST/BUCKET/PATH." },
    { "saferemove",                Q_KEY_BOOL,   .doc = "Zero removed volumes." },
    { "saferemove-stepsize",       Q_KEY_STRING, .words = "1 2 4 8 16 32", .standard = "32", .doc = "MiB to zero in one step." },
    { "saferemove_throughput",     Q_KEY_STRING, .doc = "Throughput of zeroing." },
    { "server",                    Q_KEY_STRING, .pattern = SERVER, .doc = "Server: its address or name." },
    { "server-secret",             Q_KEY_STRING, .max_length = 256, .secret = true, .doc = "Password of the user on the REST server, or the secret key for S3." },
    { "share",                     Q_KEY_STRING, .doc = "Share." },
    { "shared",                    Q_KEY_BOOL,   .doc = "The storage has the same content on all nodes." },
    { "skip-cert-verification",    Q_KEY_BOOL,   .standard = "0", .doc = "Do not check the certificate." },
    { "smbversion",                Q_KEY_STRING, .words = "default 2.0 2.1 3 3.0 3.11", .standard = "default", .doc = "SMB version." },
    { "snapshot-as-volume-chain",  Q_KEY_BOOL,   .standard = "0", .doc = "Snapshots as chains of volumes." },
    { "sparse",                    Q_KEY_BOOL,   .doc = "Sparse volumes." },
    { "subdir",                    Q_KEY_STRING, .doc = "Directory in the share." },
    { "tagged_only",               Q_KEY_BOOL,   .doc = "Use only volumes that are tagged for a VM." },
    { "target",                    Q_KEY_STRING, .doc = "iSCSI target." },
    { "thinpool",                  Q_KEY_STRING, .pattern = NAME, .doc = "Thin pool: its name." },
    { "trusted",                   Q_KEY_BOOL,   .doc = "Follow links that lead outside the storage, and run its hook scripts unchecked. Only root can turn it on. Default: 0 on a share, or if another user defines the storage; else 1." },
    { "username",                  Q_KEY_STRING, .doc = "User; for iSCSI, the CHAP name; for S3, the access key." },
    { "vgname",                    Q_KEY_STRING, .pattern = NAME, .doc = "Volume group: its name." },
    { "zfs-base-path",             Q_KEY_STRING, .pattern = PATHS, .doc = "Where the target finds its volumes: /dev/zvol." },
    { NULL },
};
/* clang-format on */

const QKey *
storage_key_find(const char *name)
{
    return q_key_find(storage_keys, NULL, name);
}

bool
storage_key_is_fixed(const QKey *key, const char *type)
{
    const StorageType *found = storage_type_find(type);

    return found != NULL && q_is_word_of(found->required, key->name);
}

bool
storage_key_is_of(const QKey *key, const char *type)
{
    const StorageType *found = storage_type_find(type);

    return q_is_word_of(STORAGE_COMMON_KEYS, key->name) || storage_key_is_fixed(key, type)
           || (found != NULL && q_is_word_of(found->optional, key->name));
}

/* ------------------------------------------------------------------ values */

static bool
check_path(const StorageType *type, const char *value, GError **error)
{
    if (g_regex_match_simple("(^|/)\\.\\.(/|$)", value, 0, 0)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s': '..' is not allowed", value);
    }
    if (strcmp(type->type, "dir") == 0 && !q_matches(PATHS, value)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s': only letters, digits and / - _ . @ are allowed", value);
    }
    return !g_regex_match_simple("^/+etc/+pve(/|$)", value, 0, 0)
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s': /etc/pve is the cluster's configuration and cannot hold volumes",
                          value);
}

/* (transfer full): with commas, as it is written */
static char *
check_content(const StorageType *type, const char *value, GError **error)
{
    g_auto(GStrv) parts = q_split_list(value);

    for (int i = 0; parts[i] != NULL; i++) {
        if (!q_is_word_of(type->contents, parts[i])) {
            q_set_error(error, Q_ERROR_INVALID,
                        "storage type '%s' does not support content type '%s'", type->type,
                        parts[i]);
            return NULL;
        }
        if (strcmp(parts[i], "none") == 0 && parts[1] != NULL) {
            q_set_error(error, Q_ERROR_INVALID,
                        "'none' cannot be combined with another content type");
            return NULL;
        }
    }
    return g_strjoinv(",", parts);
}

static bool
check_block_size(const char *value, GError **error)
{
    enum { LEAST = 512, MOST = 16 << 20 };
    char *end;
    uint64_t size = g_ascii_strtoull(value, &end, 10);

    size <<= g_ascii_tolower(*end) == 'k' ? 10 : g_ascii_tolower(*end) == 'm' ? 20 : 0;
    return (size >= LEAST && size <= MOST && (size & (size - 1)) == 0)
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not a power of two from 512 to 16m",
                          value);
}

/* "iso=my/images,backup=dumps" */
static bool
check_folders(const char *value, GError **error)
{
    enum { PATH_BYTES = 1023, NAME_BYTES = 255 };
    g_auto(GStrv) parts = q_split_list(value);

    for (int i = 0; parts[i] != NULL; i++) {
        g_auto(GStrv) pair = g_strsplit(parts[i], "=", 2);
        g_auto(GStrv) names = g_strsplit(pair[1] != NULL ? pair[1] : "", "/", -1);

        if (pair[1] == NULL || *pair[1] == '\0' || file_content_folder(pair[0]) == NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s': expected CONTENT=FOLDER", parts[i]);
        }
        for (int n = 0; names[n] != NULL; n++) {
            if (strcmp(names[n], "..") == 0 || strlen(names[n]) >= NAME_BYTES
                || strlen(pair[1]) >= PATH_BYTES) {
                return q_set_error(
                    error, Q_ERROR_INVALID,
                    "'%s': the directory must be below the storage's, its name not too long",
                    parts[i]);
            }
        }
    }
    return true;
}

/* The message never repeats a URL, which may contain a password. */
static bool
check_repository(const StorageType *type, const char *value, GError **error)
{
    if (value[0] == '/') {
        return check_path(type, value, error);
    }
    if (strchr(value, '@') != NULL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the URL is visible to other users: give the credentials as the options "
                           "username and server-secret");
    }
    return q_matches("(rest:https?://" URL_HOST "|s3:(https?://)?" URL_HOST URL_PART ")(" URL_PART
                     ")*/?",
                     value)
           || q_set_error(error, Q_ERROR_INVALID,
                          "expected /PATH, rest:https://HOST/PATH or s3:https://HOST/BUCKET/PATH");
}

/* What a pattern cannot say. */
static bool
check_more(const StorageType *type, const char *key, const char *value, GError **error)
{
    StoragePrune rules;

    if (strcmp(key, "path") == 0 || strcmp(key, "mountpoint") == 0) {
        return check_path(type, value, error);
    }
    if (strcmp(key, "prune-backups") == 0) {
        return storage_prune_parse(value, &rules, error);
    }
    if (strcmp(key, "repository") == 0) {
        return check_repository(type, value, error);
    }
    if (strcmp(key, "blocksize") == 0) {
        return check_block_size(value, error);
    }
    if (strcmp(key, "content-dirs") == 0) {
        return check_folders(value, error);
    }
    return strcmp(key, "format") != 0 || q_is_word_of(type->formats, value)
           || q_set_error(error, Q_ERROR_INVALID, "storage type '%s' has no images of format '%s'",
                          type->type, value);
}

/* A keyring has several lines. A password may end with a line break, which is not stored; any other
 * would add a line to the credentials file of mount.cifs. */
static bool
has_line_break(const QKey *key, const char *value)
{
    g_autofree char *copy = g_strdup(value);

    return strcmp(key->name, "keyring") != 0
           && strpbrk(key->secret ? g_strchomp(copy) : copy, "\n\r") != NULL;
}

char *
storage_key_check(const QKey *key, const char *type, const char *value, GError **error)
{
    const StorageType *found = storage_type_find(type);
    bool yes;

    if (*value == '\0' || has_line_break(key, value)) {
        q_set_error(error, Q_ERROR_INVALID, "the value must be one line of text");
        return NULL;
    }
    if (!q_key_check(key, value, error) || !check_more(found, key->name, value, error)) {
        return NULL;
    }
    if (key->kind == Q_KEY_BOOL) {
        return g_strdup(q_parse_bool(value, &yes) && yes ? "1" : "0");
    }
    return strcmp(key->name, "content") == 0 ? check_content(found, value, error) : g_strdup(value);
}
