#include "storage/restic/core/tree.h"
#include <nettle/sha2.h>
#include <string.h>
#include <zstd.h>
#include "storage/restic/core/scanner.h"

#define TIMES                                                                                      \
    "\"mtime\":\"1970-01-01T00:00:00Z\",\"atime\":\"1970-01-01T00:00:00Z\","                       \
    "\"ctime\":\"1970-01-01T00:00:00Z\",\"uid\":0,\"gid\":0"
#define TREE_START "{\"nodes\":["
#define TREE_END "]}\n"
#define NODE_START "{\"name\":\""
/* The modes are Go's: 0600, and 0700 with the bit of a directory. */
#define FILE_START "\",\"type\":\"file\",\"mode\":384," TIMES ",\"links\":1,\"size\":"
#define CHUNKS_START ",\"content\":["
#define DIRECTORY_START                                                                            \
    "\",\"type\":\"dir\",\"mode\":2147484096," TIMES ",\"content\":null,\"subtree\":"

enum { QUOTED_ID_BYTES = RESTIC_ID_DIGITS + 2, PIECE_BYTES = 128 * 1024 };

static void
node_free(gpointer data)
{
    ResticNode *node = data;

    g_free(node->name);
    g_free(node->chunks);
    g_free(node);
}

GPtrArray *
restic_tree_new(void)
{
    return g_ptr_array_new_with_free_func(node_free);
}

ResticNode *
restic_tree_add_file(GPtrArray *tree, const char *name, uint64_t size_bytes, size_t chunk_count)
{
    ResticNode *node = g_new0(ResticNode, 1);

    node->name = g_strdup(name);
    node->size_bytes = size_bytes;
    node->chunks = g_new0(ResticId, chunk_count);
    node->chunk_count = chunk_count;
    g_ptr_array_add(tree, node);
    return node;
}

ResticNode *
restic_tree_add_directory(GPtrArray *tree, const char *name, const ResticId *subtree)
{
    ResticNode *node = restic_tree_add_file(tree, name, 0, 0);

    node->is_directory = true;
    node->subtree = *subtree;
    return node;
}

const ResticNode *
restic_tree_find(const GPtrArray *tree, const char *name)
{
    for (guint i = 0; i < tree->len; i++) {
        if (strcmp(((const ResticNode *)tree->pdata[i])->name, name) == 0) {
            return tree->pdata[i];
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ writing */

static gint
compare_nodes(gconstpointer a, gconstpointer b)
{
    return strcmp((*(ResticNode *const *)a)->name, (*(ResticNode *const *)b)->name);
}

/* The text so far. With a @compressor, it is hashed and moved to @packed whenever it is long. */
typedef struct {
    GString *text;
    ZSTD_CCtx *compressor;
    struct sha256_ctx hash;
    ResticPacked *packed;
} Output;

static void
pack_text(Output *out, ZSTD_EndDirective directive)
{
    ZSTD_inBuffer input = { out->text->str, out->text->len, 0 };
    GByteArray *bytes = out->packed->bytes;
    size_t rest = 1;

    sha256_update(&out->hash, input.size, input.src);
    out->packed->plain_bytes += input.size;
    while (directive == ZSTD_e_end ? rest != 0 : input.pos < input.size) {
        guint before = bytes->len;

        g_byte_array_set_size(bytes, before + PIECE_BYTES);
        ZSTD_outBuffer output = { bytes->data + before, PIECE_BYTES, 0 };
        rest = ZSTD_compressStream2(out->compressor, &output, &input, directive);
        g_assert(!ZSTD_isError(rest));
        g_byte_array_set_size(bytes, before + (guint)output.pos);
    }
    g_string_truncate(out->text, 0);
}

static void
append_id(Output *out, const ResticId *id)
{
    g_string_append_c(out->text, '"');
    g_string_append_len(out->text, restic_id_text(id).text, RESTIC_ID_DIGITS);
    g_string_append_c(out->text, '"');
    if (out->compressor != NULL && out->text->len >= PIECE_BYTES) {
        pack_text(out, ZSTD_e_continue);
    }
}

static void
append_node(Output *out, const ResticNode *node)
{
    GString *text = out->text;

    g_string_append_printf(text, NODE_START "%s", node->name);
    if (node->is_directory) {
        g_string_append(text, DIRECTORY_START);
        append_id(out, &node->subtree);
        g_string_append_c(text, '}');
        return;
    }
    g_string_append_printf(text, FILE_START "%" G_GUINT64_FORMAT CHUNKS_START, node->size_bytes);
    for (size_t i = 0; i < node->chunk_count; i++) {
        if (i > 0) {
            g_string_append_c(text, ',');
        }
        append_id(out, &node->chunks[i]);
    }
    g_string_append(text, "]}");
}

static void
append_tree(Output *out, GPtrArray *tree)
{
    out->text = g_string_new(TREE_START);
    g_ptr_array_sort(tree, compare_nodes);
    for (guint i = 0; i < tree->len; i++) {
        g_string_append(out->text, i > 0 ? "," : "");
        append_node(out, tree->pdata[i]);
    }
    g_string_append(out->text, TREE_END);
}

GBytes *
restic_tree_text(GPtrArray *tree)
{
    Output out = { 0 };

    append_tree(&out, tree);
    return g_string_free_to_bytes(out.text);
}

/* Hex digits have no useful matches but whole IDs, so the fastest level is enough. */
ResticPacked
restic_tree_pack(GPtrArray *tree)
{
    ResticPacked packed = { .bytes =
                                g_byte_array_set_size(g_byte_array_new(), RESTIC_NONCE_BYTES) };
    Output out = { .compressor = ZSTD_createCCtx(), .packed = &packed };

    ZSTD_CCtx_setParameter(out.compressor, ZSTD_c_compressionLevel, 1);
    ZSTD_CCtx_setParameter(out.compressor, ZSTD_c_minMatch, 7);
    sha256_init(&out.hash);
    append_tree(&out, tree);
    pack_text(&out, ZSTD_e_end);
    sha256_digest(&out.hash, sizeof packed.id.bytes, packed.id.bytes);
    ZSTD_freeCCtx(out.compressor);
    g_string_free(out.text, TRUE);
    return packed;
}

/* ------------------------------------------------------------------ reading */

typedef struct {
    const char *at;
    size_t left;
} Cursor;

static void
advance(Cursor *cursor, size_t length)
{
    cursor->at += length;
    cursor->left -= length;
}

static bool
take(Cursor *cursor, const char *word)
{
    size_t length = strlen(word);

    if (cursor->left < length || memcmp(cursor->at, word, length) != 0) {
        return false;
    }
    advance(cursor, length);
    return true;
}

/* Returns: (transfer full) (nullable): the short text before @end, which is not consumed */
static char *
take_until(Cursor *cursor, char end)
{
    enum { WORD_MAX_BYTES = 256 };
    const char *found = memchr(cursor->at, end, MIN(cursor->left, WORD_MAX_BYTES));

    if (found == NULL) {
        return NULL;
    }
    char *word = g_strndup(cursor->at, (size_t)(found - cursor->at));
    advance(cursor, (size_t)(found - cursor->at));
    return word;
}

static bool
take_id(Cursor *cursor, ResticId *id)
{
    if (cursor->left < QUOTED_ID_BYTES || cursor->at[0] != '"'
        || cursor->at[QUOTED_ID_BYTES - 1] != '"' || !restic_id_parse(cursor->at + 1, id)) {
        return false;
    }
    advance(cursor, QUOTED_ID_BYTES);
    return true;
}

static bool
take_file(Cursor *cursor, const char *name, GPtrArray *tree)
{
    g_autofree char *digits = take_until(cursor, ',');
    guint64 size = 0;

    if (digits == NULL || !g_ascii_string_to_unsigned(digits, 10, 0, INT64_MAX, &size, NULL)
        || !take(cursor, CHUNKS_START)) {
        return false;
    }
    const char *end = memchr(cursor->at, ']', cursor->left);
    size_t count = end != NULL ? (size_t)(end - cursor->at + 1) / (QUOTED_ID_BYTES + 1) : 0;
    ResticNode *node = restic_tree_add_file(tree, name, size, count);
    for (size_t i = 0; i < count; i++) {
        if ((i > 0 && !take(cursor, ",")) || !take_id(cursor, &node->chunks[i])) {
            return false;
        }
    }
    return take(cursor, "]}");
}

static bool
take_node(Cursor *cursor, GPtrArray *tree)
{
    g_autofree char *name = take(cursor, NODE_START) ? take_until(cursor, '"') : NULL;
    ResticId subtree;

    if (name == NULL) {
        return false;
    }
    if (take(cursor, FILE_START)) {
        return take_file(cursor, name, tree);
    }
    if (!take(cursor, DIRECTORY_START) || !take_id(cursor, &subtree)) {
        return false;
    }
    restic_tree_add_directory(tree, name, &subtree);
    return take(cursor, "}");
}

GPtrArray *
restic_tree_parse(GBytes *text, GError **error)
{
    Cursor cursor = { g_bytes_get_data(text, NULL), g_bytes_get_size(text) };
    g_autoptr(GPtrArray) tree = restic_tree_new();
    bool ok = take(&cursor, TREE_START);

    while (ok && !take(&cursor, TREE_END)) {
        ok = (tree->len == 0 || take(&cursor, ",")) && take_node(&cursor, tree);
    }
    if (!ok || cursor.left != 0) {
        q_set_error(error, Q_ERROR_INVALID, "the tree was not written by Quorate");
        return NULL;
    }
    return g_steal_pointer(&tree);
}

static void
scan_chunks(ResticScanner *scanner, ResticNode *node)
{
    GArray *chunks = g_array_new(FALSE, FALSE, sizeof(ResticId));

    for (bool is_open = restic_scanner_enter(scanner, '[');
         is_open && restic_scanner_element(scanner);) {
        ResticId id = restic_scanner_id(scanner);

        g_array_append_val(chunks, id);
    }
    g_free(node->chunks);
    node->chunk_count = chunks->len;
    node->chunks = (ResticId *)g_array_free(chunks, FALSE);
}

static void
scan_node(ResticScanner *scanner, ResticNode *node)
{
    restic_scanner_enter(scanner, '{');
    while (restic_scanner_member(scanner)) {
        if (restic_scanner_key_is(scanner, "name")) {
            g_free(node->name);
            node->name = restic_scanner_string(scanner);
        } else if (restic_scanner_key_is(scanner, "size")) {
            node->size_bytes = restic_scanner_number(scanner, INT64_MAX);
        } else if (restic_scanner_key_is(scanner, "content")) {
            scan_chunks(scanner, node);
        } else if (restic_scanner_key_is(scanner, "subtree")) {
            node->subtree = restic_scanner_id(scanner);
            node->is_directory = true;
        } else {
            restic_scanner_skip(scanner);
        }
    }
}

GPtrArray *
restic_tree_parse_any(GBytes *text, GError **error)
{
    constexpr guint NODES_MAX = 100000;
    ResticScanner scanner = restic_scanner_of(text);
    g_autoptr(GPtrArray) tree = restic_tree_new();

    restic_scanner_enter(&scanner, '{');
    while (restic_scanner_member(&scanner)) {
        if (!restic_scanner_key_is(&scanner, "nodes")) {
            restic_scanner_skip(&scanner);
        } else if (restic_scanner_enter(&scanner, '[')) {
            while (restic_scanner_element(&scanner)) {
                scan_node(&scanner, restic_tree_add_file(tree, "", 0, 0));
                scanner.has_failed |= tree->len > NODES_MAX;
            }
        }
    }
    if (!restic_scanner_finish(&scanner)) {
        q_set_error(error, Q_ERROR_INVALID, "the tree is invalid");
        return nullptr;
    }
    return g_steal_pointer(&tree);
}
