#include "storage/core/storage_key.h"
#include <string.h>
#include "base/section_config.h"
#include "storage/core/prune.h"
#include "storage/core/volume_id.h"

#define FILE_TYPES "dir nfs cifs btrfs"
#define PATHS "/[-/a-zA-Z0-9_.@]*"
#define SERVER "[A-Za-z0-9]([A-Za-z0-9.\\-:]*[A-Za-z0-9])?"
#define NAME "[A-Za-z][A-Za-z0-9\\-_.]*[A-Za-z0-9]"
#define NODE_LIST                                                                                  \
    "[a-zA-Z0-9]([a-zA-Z0-9\\-]*[a-zA-Z0-9])?([,; "                                                \
    "]+[a-zA-Z0-9]([a-zA-Z0-9\\-]*[a-zA-Z0-9])?)*[,; ]*"

/* clang-format off */
const StorageKey storage_keys[] = {
    /* name            type            fixed in                  optional in */
    { "authsupported", STORAGE_STRING, NULL,                     "rbd", .doc = "Deprecated; Ceph ignores it." },
    { "base",          STORAGE_STRING, NULL,                     "lvm", .doc = "Volume on which the group is made." },
    { "blocksize",     STORAGE_STRING, "zfs",                    "zfspool", .pattern = "\\d{1,9}[kKmM]?", .doc = "Block size: a power of two from 512 to 16m." },
    { "bwlimit",       STORAGE_STRING, NULL,                     "dir nfs cifs cephfs zfspool zfs lvm lvmthin iscsi iscsidirect rbd", .pattern = "((default|restore|migration|clone|move)=\\d+(\\.\\d+)?)(,(default|restore|migration|clone|move)=\\d+(\\.\\d+)?)*", .doc = "Limits in KiB/s: migration=10240,clone=5120." },
    { "comment",       STORAGE_STRING, NULL,                     "*", .doc = "Free-form description." },
    { "comstar_hg",    STORAGE_STRING, NULL,                     "zfs", .doc = "Host group of COMSTAR." },
    { "comstar_tg",    STORAGE_STRING, NULL,                     "zfs", .doc = "Target group of COMSTAR." },
    { "content",       STORAGE_STRING, NULL,                     "*", .pattern = "(images|rootdir|vztmpl|iso|backup|snippets|import|none)([,; ]+(images|rootdir|vztmpl|iso|backup|snippets|import))*", .doc = "Allowed content types: images, iso, vztmpl, rootdir, snippets, import, backup." },
    { "content-dirs",  STORAGE_STRING, NULL,                     "dir nfs cifs cephfs", .doc = "Directory of each content type." },
    { "create-base-path", STORAGE_BOOL, NULL,                    FILE_TYPES, .standard = "1", .doc = "Create the directory if it is missing." },
    { "create-subdirs", STORAGE_BOOL,  NULL,                     FILE_TYPES, .standard = "1", .doc = "Create the directories of the content types." },
    { "data-pool",     STORAGE_STRING, NULL,                     "rbd", .doc = "Pool for data." },
    { "datastore",     STORAGE_STRING, "pbs",                    NULL, .doc = "Datastore." },
    { "disable",       STORAGE_BOOL,   NULL,                     "*", .doc = "Disable the storage." },
    { "domain",        STORAGE_STRING, NULL,                     "cifs", .doc = "Domain." },
    { "encryption-key", STORAGE_STRING, NULL,                    "pbs", .doc = "Key that backups are encrypted with." },
    { "export",        STORAGE_STRING, "nfs",                    NULL, .pattern = "/[^ ;()]*", .doc = "Exported directory: /srv/vms." },
    { "fingerprint",   STORAGE_STRING, NULL,                     "pbs esxi", .doc = "Fingerprint of the server's certificate." },
    { "format",        STORAGE_STRING, NULL,                     FILE_TYPES " lvm", .words = "raw qcow2 vmdk subvol", .doc = "Default format of images." },
    { "fs-name",       STORAGE_STRING, NULL,                     "cephfs", .doc = "File system." },
    { "fuse",          STORAGE_BOOL,   NULL,                     "cephfs", .doc = "Mount by FUSE." },
    { "is_mountpoint", STORAGE_STRING, NULL,                     "dir btrfs", .pattern = "yes|no|1|0|on|off|true|false|/.*", .standard = "no", .doc = "A file system must be mounted at the path, or at another one: yes, /srv." },
    { "iscsiprovider", STORAGE_STRING, "zfs",                    NULL, .words = "comstar istgt iet LIO", .doc = "iSCSI provider." },
    { "keyring",       STORAGE_STRING, NULL,                     "rbd cephfs", .secret = true, .doc = "Keyring of the user, for a cluster given by its monitors." },
    { "krbd",          STORAGE_BOOL,   NULL,                     "rbd", .standard = "0", .doc = "Access images through the kernel's RBD driver." },
    { "lio_tpg",       STORAGE_STRING, NULL,                     "zfs", .doc = "Portal group of LIO." },
    { "master-pubkey", STORAGE_STRING, NULL,                     "pbs", .doc = "Public key that the encryption key is kept with." },
    { "max-protected-backups", STORAGE_INT, NULL,                FILE_TYPES " pbs cephfs", .min = -1, .max = 1e9, .doc = "Maximum number of protected backups per VM; -1: no limit." },
    { "mkdir",         STORAGE_BOOL,   NULL,                     FILE_TYPES, .standard = "1", .doc = "Deprecated: sets both create options." },
    { "monhost",       STORAGE_STRING, NULL,                     "rbd cephfs", .doc = "Monitors." },
    { "mountpoint",    STORAGE_STRING, NULL,                     "zfspool", .pattern = PATHS, .doc = "Mount point: /tank." },
    { "namespace",     STORAGE_STRING, NULL,                     "rbd pbs", .doc = "Namespace." },
    { "nocow",         STORAGE_BOOL,   NULL,                     "btrfs", .standard = "0", .doc = "No copy on write." },
    { "nodes",         STORAGE_STRING, NULL,                     "*", .pattern = NODE_LIST, .doc = "Nodes that have this storage: node1,node2. All by default." },
    { "nowritecache",  STORAGE_BOOL,   NULL,                     "zfs", .doc = "No write cache on the target." },
    { "options",       STORAGE_STRING, NULL,                     "nfs cifs cephfs", .pattern = "\\S+", .doc = "Mount options, no blanks: soft,vers=4.2." },
    { "password",      STORAGE_STRING, NULL,                     "cifs pbs esxi", .secret = true, .doc = "Password of the user." },
    { "path",          STORAGE_STRING, "dir btrfs nfs cifs cephfs", NULL, .pattern = "/[^;()]*", .doc = "Absolute path of the directory: /srv/vms." },
    { "pool",          STORAGE_STRING, "zfspool zfs",            "rbd", .doc = "Pool." },
    { "port",          STORAGE_INT,    NULL,                     "pbs esxi", .min = 1, .max = 65535, .doc = "Port." },
    { "portal",        STORAGE_STRING, "iscsi iscsidirect zfs",  NULL, .doc = "iSCSI portal." },
    { "preallocation", STORAGE_STRING, NULL,                     "dir nfs cifs btrfs", .words = "off metadata falloc full", .standard = "metadata", .doc = "Preallocation of images." },
    { "prune-backups", STORAGE_STRING, NULL,                     "dir nfs cifs cephfs btrfs pbs", .doc = "Backup retention." },
    { "saferemove",    STORAGE_BOOL,   NULL,                     "lvm", .doc = "Zero removed volumes." },
    { "saferemove-stepsize", STORAGE_STRING, NULL,               "lvm", .words = "1 2 4 8 16 32", .standard = "32", .doc = "MiB to zero in one step." },
    { "saferemove_throughput", STORAGE_STRING, NULL,             "lvm", .doc = "Throughput of zeroing." },
    { "server",        STORAGE_STRING, "nfs cifs pbs esxi",      NULL, .pattern = SERVER, .doc = "Server: its address or name." },
    { "share",         STORAGE_STRING, "cifs",                   NULL, .doc = "Share." },
    { "shared",        STORAGE_BOOL,   NULL,                     "dir btrfs lvm esxi", .doc = "The storage has the same content on all nodes." },
    { "skip-cert-verification", STORAGE_BOOL, NULL,              "esxi", .standard = "0", .doc = "Do not check the certificate." },
    { "smbversion",    STORAGE_STRING, NULL,                     "cifs", .words = "default 2.0 2.1 3 3.0 3.11", .standard = "default", .doc = "SMB version." },
    { "snapshot-as-volume-chain", STORAGE_BOOL, NULL,            "dir nfs cifs lvm", .standard = "0", .doc = "Snapshots as chains of volumes." },
    { "sparse",        STORAGE_BOOL,   NULL,                     "zfspool zfs", .doc = "Sparse volumes." },
    { "subdir",        STORAGE_STRING, NULL,                     "cifs cephfs", .doc = "Directory in the share." },
    { "tagged_only",   STORAGE_BOOL,   NULL,                     "lvm", .doc = "Use only volumes that are tagged for a VM." },
    { "target",        STORAGE_STRING, "iscsi iscsidirect zfs",  NULL, .doc = "iSCSI target." },
    { "thinpool",      STORAGE_STRING, "lvmthin",                NULL, .pattern = NAME, .doc = "Thin pool: its name." },
    { "username",      STORAGE_STRING, NULL,                     "cifs rbd cephfs pbs esxi", .doc = "User." },
    { "vgname",        STORAGE_STRING, "lvm lvmthin",            NULL, .pattern = NAME, .doc = "Volume group: its name." },
    { "zfs-base-path", STORAGE_STRING, NULL,                     "zfs", .pattern = PATHS, .doc = "Where the target finds its volumes: /dev/zvol." },
    { NULL },
};

/* What each type holds: all it can, and what it does unless told. */
static const StorageType types[] = {
    { "dir",         "images rootdir vztmpl iso backup snippets import none", "images,rootdir", "raw qcow2 vmdk subvol", false },
    { "btrfs",       "images rootdir vztmpl iso backup snippets import none", "images,rootdir", "raw subvol", false },
    { "nfs",         "images rootdir vztmpl iso backup snippets import", "images", "raw qcow2 vmdk", true },
    { "cifs",        "images rootdir vztmpl iso backup snippets import", "images", "raw qcow2 vmdk", true },
    { "cephfs",      "vztmpl iso backup snippets import", "backup", "", true },
    { "zfspool",     "images rootdir", "images,rootdir", "raw subvol", false },
    { "zfs",         "images", "images", "raw", true },
    { "lvm",         "images rootdir", "images", "raw", false },
    { "lvmthin",     "images rootdir", "images,rootdir", "raw", false },
    { "iscsi",       "images none", "images", "raw", true },
    { "iscsidirect", "images none", "images", "raw", true },
    { "rbd",         "images rootdir", "images", "raw", true },
    { "pbs",         "backup", "backup", "", true },
    { "esxi",        "import", "import", "", false },
};
/* clang-format on */

const StorageType *
storage_type_find(const char *type)
{
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        if (strcmp(types[i].type, type) == 0) {
            return &types[i];
        }
    }
    return NULL;
}

char *
storage_type_names(void)
{
    GString *names = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        g_string_append_printf(names, "%s%s", i > 0 ? ", " : "", types[i].type);
    }
    return g_string_free(names, FALSE);
}

const StorageKey *
storage_key_find(const char *name)
{
    for (const StorageKey *key = storage_keys; key->name != NULL; key++) {
        if (strcmp(key->name, name) == 0) {
            return key;
        }
    }
    return NULL;
}

bool
storage_key_is_fixed(const StorageKey *key, const char *type)
{
    return key->fixed != NULL && q_is_word_of(key->fixed, type);
}

bool
storage_key_is_of(const StorageKey *key, const char *type)
{
    return storage_key_is_fixed(key, type)
           || (key->optional != NULL
               && (strcmp(key->optional, "*") == 0 || q_is_word_of(key->optional, type)));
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

static bool
check_simple(const StorageKey *key, const char *value, GError **error)
{
    gint64 number;

    if (key->type == STORAGE_INT
        && !g_ascii_string_to_signed(value, 10, (gint64)key->min, (gint64)key->max, &number,
                                     NULL)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a number from %.0f to %.0f", value,
                           key->min, key->max);
    }
    if (key->words != NULL && !q_is_word_of(key->words, value)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "value '%s' does not have a value in the enumeration '%s'", value,
                           key->words);
    }
    return key->pattern == NULL
           || (strcmp(key->name, "nodes") == 0 ? is_node_list(value)
                                               : q_matches(key->pattern, value))
           || q_set_error(error, Q_ERROR_INVALID,
                          "value does not match the regex pattern: '%s' (%s)", value, key->doc);
}

/* A keyring has several lines. A password may end with a line break, which is not stored; any other
 * would add a line to the credentials file of mount.cifs. */
static bool
has_line_break(const StorageKey *key, const char *value)
{
    g_autofree char *copy = g_strdup(value);

    return strcmp(key->name, "keyring") != 0
           && strpbrk(key->secret ? g_strchomp(copy) : copy, "\n\r") != NULL;
}

char *
storage_key_check(const StorageKey *key, const char *type, const char *value, GError **error)
{
    const StorageType *found = storage_type_find(type);
    bool yes;

    if (*value == '\0' || has_line_break(key, value)) {
        q_set_error(error, Q_ERROR_INVALID, "the value must be one line of text");
        return NULL;
    }
    if (key->type == STORAGE_BOOL) {
        if (!q_parse_bool(value, &yes)) {
            q_set_error(error, Q_ERROR_INVALID, "type check ('boolean') failed - got '%s'", value);
            return NULL;
        }
        return g_strdup(yes ? "1" : "0");
    }
    if (!check_simple(key, value, error) || !check_more(found, key->name, value, error)) {
        return NULL;
    }
    return strcmp(key->name, "content") == 0 ? check_content(found, value, error) : g_strdup(value);
}
