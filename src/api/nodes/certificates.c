#include "api/nodes/methods.h"
#include "api/index.h"
#include "cfs/client/queries.h"
#include "cluster/pki.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

#define CUSTOM_CERT "pveproxy-ssl.pem"
#define CUSTOM_KEY "pveproxy-ssl.key"

enum { PEM_MAX_BYTES = 64 * 1024, FILE_MAX_BYTES = 1024 * 1024 };

typedef struct {
    char *node, *certificates, *key;
    bool force, restart;
} CertificateArgs;

#define PARAM_NODE API_PARAM(CertificateArgs, node, API_NODE, .doc = "Node of the certificate.")
#define PARAM_RESTART                                                                              \
    API_PARAM(CertificateArgs, restart, API_BOOLEAN, .optional = true, .def = "0",                 \
              .doc = "Not needed: the proxy always switches at once, and keeps its connections.")

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };
static const ApiColumn index_columns[] = { { "name", API_STRING, .doc = "Subdirectory." }, { 0 } };

static const ApiMethod certificates_index = {
    API_INDEX("/nodes/{node}/certificates", index_columns),
    .doc = "Index of a node's certificate methods.",
    .params = node_params,
    .access = "all",
};

/* (transfer full): the PEM blocks of @text whose label matches @label, and nothing else */
static char *
pem_blocks(const char *text, const char *label)
{
    g_autofree char *pattern = g_strdup_printf("-----BEGIN (%s)-----[^-]+-----END \\1-----", label);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    GString *blocks = g_string_new(NULL);

    for (g_regex_match(regex, text, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *block = g_match_info_fetch(match, 0);
        g_string_append_printf(blocks, "%s\n", block);
    }
    return g_string_free(blocks, FALSE);
}

/* Every user may read the result, so a private key in @text must not get into it. */
static JsonObject *
describe(const char *name, const char *text)
{
    g_autofree char *pem = pem_blocks(text, "CERTIFICATE");
    g_autoptr(PkiInfo) info = pki_info(pem, NULL);
    g_autofree char *fingerprint = pki_fingerprint(pem, NULL);

    if (info == NULL || fingerprint == NULL) {
        return NULL;
    }
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "filename", name);
    json_object_set_string_member(row, "fingerprint", fingerprint);
    json_object_set_string_member(row, "subject", info->subject);
    json_object_set_string_member(row, "issuer", info->issuer);
    json_object_set_int_member(row, "notbefore", info->from_s);
    json_object_set_int_member(row, "notafter", info->until_s);
    json_object_set_string_member(row, "public-key-type", info->key_type);
    json_object_set_int_member(row, "public-key-bits", info->key_bits);
    json_object_set_array_member(row, "san", q_json_strv(info->names));
    json_object_set_string_member(row, "pem", pem);
    return row;
}

static JsonNode *
info_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *own = g_strdup_printf(Q_PVE_DIR "/nodes/%s", call->node);
    const char *const files[][2] = { { Q_PVE_DIR, "pve-root-ca.pem" },
                                     { own, "pve-ssl.pem" },
                                     { own, CUSTOM_CERT } };
    JsonArray *rows = json_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_autofree char *path = g_build_filename(files[i][0], files[i][1], NULL);
        g_autofree char *pem = q_file_read(path, FILE_MAX_BYTES, NULL, NULL);
        JsonObject *row = pem != NULL ? describe(files[i][1], pem) : NULL;
        if (row != NULL) {
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

/* clang-format off */
static const ApiColumn info_columns[] = {
    { "filename",        API_STRING,  .optional = true, .doc = "File name." },
    { "fingerprint",     API_STRING,  .optional = true, .doc = "SHA-256 fingerprint." },
    { "subject",         API_STRING,  .optional = true, .doc = "Subject, as /O=A/CN=B." },
    { "issuer",          API_STRING,  .optional = true, .doc = "Issuer, as /O=A/CN=B." },
    { "notbefore",       API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Valid from." },
    { "notafter",        API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Valid until." },
    { "public-key-type", API_STRING,  .optional = true, .doc = "Type of the key." },
    { "public-key-bits", API_INTEGER, .optional = true, .doc = "Length of the key." },
    { "san",             API_STRINGS, .optional = true, .doc = "Alternative names and addresses." },
    { "pem",             API_STRING,  .optional = true, .doc = "The certificate or chain." },
    { 0 },
};
/* clang-format on */

const ApiMethod api_nodes_certificates_info = {
    .verb = API_GET,
    .path = "/nodes/{node}/certificates/info",
    .doc = "Certificates of a node, and of the cluster's CA.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = info_columns,
    .access = "all",
    .on_node = "node",
    .run = info_run,
};

/* ------------------------------------------------------------------ the custom certificate */

typedef struct {
    char *path, *text;
    uint64_t version;
} StoredFile;

static void
stored_file_clear(StoredFile *file)
{
    g_free(file->path);
    g_free(file->text);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StoredFile, stored_file_clear)

/* Reads a file of this node, and makes @txn depend on its version. */
static bool
read_stored(ApiCall *call, const char *name, CfsTxn *txn, StoredFile *file, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    file->path = g_strdup_printf("nodes/%s/%s", call->node, name);
    file->text = cfs != NULL ? cfs_read_or_empty(cfs, file->path, &file->version, error) : NULL;
    cfs_txn_if_version(txn, file->path, file->version);
    return file->text != NULL;
}

static bool
check_pair(const char *chain, const char *key, bool key_given, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(PkiInfo) info = pki_info(chain, NULL);

    if (info == NULL) {
        return api_blame(error, "certificates", "expected certificates in PEM format");
    }
    if (*key == '\0') {
        return api_blame(error, "key",
                         key_given ? "expected an unencrypted private key in PEM format"
                                   : "required, because the node has no custom key yet");
    }
    return pki_check_pair(chain, key, &cause) || api_blame(error, "key", "%s", cause->message);
}

static JsonNode *
upload_run(ApiCall *call, const void *data, GError **error)
{
    const CertificateArgs *args = data;
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_auto(StoredFile) cert = { 0 };
    g_auto(StoredFile) stored_key = { 0 };

    if (!read_stored(call, CUSTOM_CERT, txn, &cert, error)
        || !read_stored(call, CUSTOM_KEY, txn, &stored_key, error)) {
        return NULL;
    }
    if (cert.version != CFS_ABSENT && !args->force) {
        q_set_error(error, Q_ERROR_EXISTS,
                    "a custom certificate already exists on node '%s': set 'force' to replace it",
                    call->node);
        return NULL;
    }
    g_autofree char *chain = pem_blocks(args->certificates, "CERTIFICATE");
    g_autofree char *key =
        pem_blocks(args->key != NULL ? args->key : stored_key.text, "(?:RSA |EC )?PRIVATE KEY");
    if (!check_pair(chain, key, args->key != NULL, error)) {
        return NULL;
    }
    cfs_txn_write(txn, cert.path, chain);
    cfs_txn_write(txn, stored_key.path, key);
    if (!cfs_txn_commit(api_cfs(call, NULL), g_steal_pointer(&txn), NULL, error)) {
        return NULL;
    }
    JsonObject *row = describe(CUSTOM_CERT, chain);
    if (q_json_int(row, "notafter", 0) < q_clock_wall_s()) {
        api_caution(call, "the certificate has expired: clients will refuse it");
    }
    return q_json_node_object(row);
}

static const ApiParam upload_params[] = {
    PARAM_NODE,
    /* Secret, because a combined PEM file holds the key too. */
    API_PARAM(CertificateArgs, certificates, API_STRING, .max_length = PEM_MAX_BYTES,
              .secret = true, .doc = "Certificate chain in PEM format, the node's own first."),
    API_PARAM(CertificateArgs, key, API_STRING, .optional = true, .max_length = PEM_MAX_BYTES,
              .secret = true, .doc = "Private key in PEM format. Without it the stored key stays."),
    API_PARAM(CertificateArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Replace an existing custom certificate."),
    PARAM_RESTART,
    { 0 },
};

const ApiMethod api_nodes_certificates_upload = {
    .verb = API_POST,
    .path = "/nodes/{node}/certificates/custom",
    .doc = "Set the certificate that a node presents on port 8006.",
    .params = upload_params,
    .returns = API_OBJECT,
    .columns = info_columns,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = upload_run,
};

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const names[] = { CUSTOM_CERT, CUSTOM_KEY };
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    bool any = false;

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_auto(StoredFile) file = { 0 };

        if (!read_stored(call, names[i], txn, &file, error)) {
            return NULL;
        }
        if (file.version != CFS_ABSENT) {
            cfs_txn_remove(txn, file.path);
            any = true;
        }
    }
    return !any || cfs_txn_commit(api_cfs(call, NULL), g_steal_pointer(&txn), NULL, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiParam delete_params[] = { PARAM_NODE, PARAM_RESTART, { 0 } };

const ApiMethod api_nodes_certificates_delete = {
    .verb = API_DELETE,
    .path = "/nodes/{node}/certificates/custom",
    .doc = "Remove a node's custom certificate and its key.",
    .params = delete_params,
    .access = "perm(/nodes/{node}, Sys.Modify)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = delete_run,
};

const ApiMethod *const api_nodes_certificates_methods[] = {
    &certificates_index,
    &api_nodes_certificates_info,
    &api_nodes_certificates_upload,
    &api_nodes_certificates_delete,
    NULL,
};
