#include "storage/restic/core/s3.h"
#include <nettle/hmac.h>
#include <string.h>

#define SIGNED_HEADERS "host;x-amz-content-sha256;x-amz-date"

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

char **
s3_signed_headers(const S3Request *request)
{
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_utc(request->now_s);
    g_autofree char *time = g_date_time_format(now, "%Y%m%dT%H%M%SZ");
    g_autofree char *day = g_date_time_format(now, "%Y%m%d");
    g_autofree char *scope = g_strdup_printf("%s/%s/s3/aws4_request", day, request->region);
    ResticIdText body = restic_id_text(&request->body);
    g_autofree char *canonical = g_strdup_printf(
        "%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n" SIGNED_HEADERS "\n%s",
        request->method, request->path, request->query, request->host, body.text, time, body.text);
    ResticId digest = restic_id_of(canonical, strlen(canonical));
    g_autofree char *statement =
        g_strdup_printf("AWS4-HMAC-SHA256\n%s\n%s\n%s", time, scope, restic_id_text(&digest).text);
    g_autofree char *secret = g_strconcat("AWS4", request->secret_key, NULL);
    const char *const steps[] = { request->region, "s3", "aws4_request", statement };
    ResticId signature = sign(secret, strlen(secret), day);
    char **headers = g_new0(char *, 5);

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        signature = sign(signature.bytes, sizeof signature.bytes, steps[i]);
    }
    headers[0] = g_strdup_printf("Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, "
                                 "SignedHeaders=" SIGNED_HEADERS ", Signature=%s",
                                 request->access_key, scope, restic_id_text(&signature).text);
    headers[1] = g_strconcat("Host: ", request->host, NULL);
    headers[2] = g_strconcat("x-amz-content-sha256: ", body.text, NULL);
    headers[3] = g_strconcat("x-amz-date: ", time, NULL);
    return headers;
}

typedef struct {
    GPtrArray *names;
    char *next;
    bool is_listing, is_truncated;
} Listing;

static void
read_element(GMarkupParseContext *context, const char *name, const char **attributes,
             const char **values, gpointer data, GError **error)
{
    Listing *listing = data;

    listing->is_listing = listing->is_listing || g_str_has_prefix(name, "ListBucketResult");
}

static void
read_text(GMarkupParseContext *context, const char *bytes, gsize length, gpointer data,
          GError **error)
{
    Listing *listing = data;
    const char *element = g_markup_parse_context_get_element(context);
    g_autofree char *text = g_strndup(bytes, length);

    if (g_strcmp0(element, "Key") == 0) {
        g_ptr_array_add(listing->names, g_path_get_basename(text));
    } else if (g_strcmp0(element, "IsTruncated") == 0) {
        listing->is_truncated = strcmp(text, "true") == 0;
    } else if (g_strcmp0(element, "NextContinuationToken") == 0 && length > 0) {
        g_free(listing->next);
        listing->next = g_steal_pointer(&text);
    }
}

bool
s3_parse_listing(const char *xml, size_t length, GPtrArray *names, char **next, GError **error)
{
    static const GMarkupParser parser = { .start_element = read_element, .text = read_text };
    Listing listing = { .names = names };
    g_autoptr(GMarkupParseContext) context = g_markup_parse_context_new(&parser, 0, &listing, NULL);
    bool ok = length > 0 && g_markup_parse_context_parse(context, xml, (gssize)length, NULL)
              && g_markup_parse_context_end_parse(context, NULL) && listing.is_listing;
    g_autofree char *token = listing.next;

    if (!ok || (listing.is_truncated && token == NULL)) {
        return q_set_error(error, Q_ERROR_IO, "the server's response is not a list of objects");
    }
    *next = listing.is_truncated ? g_steal_pointer(&token) : NULL;
    return true;
}
