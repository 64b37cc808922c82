#include "storage/restic/core/s3.h"
#include <nettle/hmac.h>
#include <string.h>

constexpr size_t ERROR_MAX_BYTES = 64 << 10;

static ResticId
sign(const void *key, size_t key_bytes, const char *text)
{
    struct hmac_sha256_ctx hmac;
    ResticId digest;

    hmac_sha256_set_key(&hmac, key_bytes, key);
    hmac_sha256_update(&hmac, strlen(text), (const uint8_t *)text);
    hmac_sha256_digest(&hmac, sizeof digest.bytes, digest.bytes);
    return digest;
}

/* A bucket with Object Lock requires this of an upload. */
static char *
md5_of(GBytes *body)
{
    g_autoptr(GChecksum) md5 = g_checksum_new(G_CHECKSUM_MD5);
    uint8_t digest[16];
    size_t length = sizeof digest;

    g_checksum_update(md5, g_bytes_get_data(body, nullptr), (gssize)g_bytes_get_size(body));
    g_checksum_get_digest(md5, digest, &length);
    return g_base64_encode(digest, length);
}

static char *
authorization(const S3Request *request, const char *time, const char *names, const char *canonical)
{
    g_autofree char *day = g_strndup(time, strlen("YYYYMMDD"));
    g_autofree char *scope = g_strdup_printf("%s/%s/s3/aws4_request", day, request->region);
    ResticId digest = restic_id_of(canonical, strlen(canonical));
    g_autofree char *statement =
        g_strdup_printf("AWS4-HMAC-SHA256\n%s\n%s\n%s", time, scope, restic_id_text(&digest).text);
    g_autofree char *secret = g_strconcat("AWS4", request->secret_key, nullptr);
    const char *const steps[] = { request->region, "s3", "aws4_request", statement };
    ResticId signature = sign(secret, strlen(secret), day);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        signature = sign(signature.bytes, sizeof signature.bytes, steps[i]);
    }
    return g_strdup_printf(
        "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
        request->access_key, scope, names, restic_id_text(&signature).text);
}

char **
s3_signed_headers(const S3Request *request)
{
    GBytes *body = request->body;
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_utc(request->now_s);
    g_autofree char *time = g_date_time_format(now, "%Y%m%dT%H%M%SZ");
    g_autofree char *md5 = body != nullptr ? md5_of(body) : nullptr;
    ResticId hash = body != nullptr ? restic_id_of_bytes(body) : restic_id_of("", 0);
    ResticIdText payload = restic_id_text(&hash);
    const char *const fields[][2] = {
        /* sorted by name */
        { "Content-MD5", md5 },
        { "Content-Type", body != nullptr ? "application/octet-stream" : nullptr },
        { "Host", request->host },
        { "Range", request->range },
        { "x-amz-content-sha256", payload.text },
        { "x-amz-date", time },
    };
    g_autoptr(GString) names = g_string_new(nullptr), canonical = g_string_new(nullptr);
    char **headers = g_new0(char *, G_N_ELEMENTS(fields) + 2);

    g_string_printf(canonical, "%s\n%s\n%s\n", request->method, request->path, request->query);
    for (size_t i = 0, count = 0; i < G_N_ELEMENTS(fields); i++) {
        g_autofree char *name = g_ascii_strdown(fields[i][0], -1);

        if (fields[i][1] != nullptr) {
            g_string_append_printf(names, "%s%s", count > 0 ? ";" : "", name);
            g_string_append_printf(canonical, "%s:%s\n", name, fields[i][1]);
            headers[++count] = g_strconcat(fields[i][0], ": ", fields[i][1], nullptr);
        }
    }
    g_string_append_printf(canonical, "\n%s\n%s", names->str, payload.text);
    headers[0] = authorization(request, time, names->str, canonical->str);
    return headers;
}

/* ------------------------------------------------------------------ responses */

typedef struct Document {
    const char *root;
    void (*read)(struct Document *document, const char *element, const char *text);
    bool has_root;

    S3Error error;
    GArray *listing;
    char name[RESTIC_ID_DIGITS + 2]; /* a longer name remains too long for an ID */
    ResticListed file;
    char *next;
    bool is_truncated;
} Document;

static void
begin_element(GMarkupParseContext *context, const char *name, const char **, const char **,
              gpointer data, GError **)
{
    Document *document = data;

    if (g_markup_parse_context_get_element_stack(context)->next == nullptr) {
        document->has_root = g_str_has_prefix(name, document->root);
    } else if (strcmp(name, "Contents") == 0) {
        document->name[0] = '\0';
        document->file = (ResticListed){ .size_bytes = -1 };
    }
}

static void
end_element(GMarkupParseContext *, const char *name, gpointer data, GError **)
{
    Document *document = data;

    if (document->listing != nullptr && strcmp(name, "Contents") == 0) {
        restic_listing_add(document->listing, document->name, document->file.size_bytes,
                           document->file.stamp);
    }
}

static void
read_text(GMarkupParseContext *context, const char *bytes, gsize length, gpointer data, GError **)
{
    Document *document = data;
    const char *element = g_markup_parse_context_get_element(context);
    g_autofree char *text = g_strndup(bytes, length);

    if (element != nullptr && length > 0) {
        document->read(document, element, text);
    }
}

static bool
parse(const char *xml, size_t length, Document *document)
{
    static const GMarkupParser parser = { begin_element, end_element, read_text };
    g_autoptr(GMarkupParseContext) context =
        g_markup_parse_context_new(&parser, 0, document, nullptr);

    return length > 0 && g_markup_parse_context_parse(context, xml, (gssize)length, nullptr)
           && g_markup_parse_context_end_parse(context, nullptr) && document->has_root;
}

static void
read_listing(Document *document, const char *element, const char *text)
{
    if (strcmp(element, "Key") == 0) {
        const char *slash = strrchr(text, '/');

        g_strlcpy(document->name, slash != nullptr ? slash + 1 : text, sizeof document->name);
    } else if (strcmp(element, "Size") == 0) {
        g_ascii_string_to_signed(text, 10, 0, INT64_MAX, &document->file.size_bytes, nullptr);
    } else if (strcmp(element, "ETag") == 0) {
        document->file.stamp = g_str_hash(text);
    } else if (strcmp(element, "IsTruncated") == 0) {
        document->is_truncated = strcmp(text, "true") == 0;
    } else if (strcmp(element, "NextContinuationToken") == 0) {
        g_free(document->next);
        document->next = g_strdup(text);
    }
}

bool
s3_parse_listing(const char *xml, size_t length, GArray *listing, char **next, GError **error)
{
    Document page = { "ListBucketResult", read_listing, .listing = listing };
    guint count = listing->len;
    bool is_whole = parse(xml, length, &page);
    g_autofree char *token = page.next;

    if (!is_whole || (page.is_truncated && token == nullptr)) {
        g_array_set_size(listing, count);
        return q_set_error(error, Q_ERROR_IO, "the server's response is not a list of objects");
    }
    *next = page.is_truncated ? g_steal_pointer(&token) : nullptr;
    return true;
}

static void
read_error(Document *document, const char *element, const char *text)
{
    S3Error *error = &document->error;
    const struct {
        const char *element;
        char *value;
        size_t room;
    } fields[] = {
        { "Code", error->code, sizeof error->code },
        { "Message", error->message, sizeof error->message },
        { "Region", error->region, sizeof error->region },
        { "Endpoint", error->endpoint, sizeof error->endpoint },
        { "ServerTime", error->server_time, sizeof error->server_time },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++) {
        if (strcmp(element, fields[i].element) != 0) {
            continue;
        }
        g_strlcpy(fields[i].value, text, fields[i].room);
        for (char *at = fields[i].value; *at != '\0'; at++) {
            *at = g_ascii_isprint(*at) ? *at : ' ';
        }
    }
}

S3Error
s3_parse_error(GBytes *body)
{
    Document document = { "Error", read_error };
    size_t length = 0;
    const char *xml = g_bytes_get_data(body, &length);

    return length <= ERROR_MAX_BYTES && parse(xml, length, &document) ? document.error
                                                                      : (S3Error){};
}
