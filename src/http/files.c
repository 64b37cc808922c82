#include "http/files.h"
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include "http/reply.h"
#include "sys/file.h"

#define INSTALLED "/usr/share/quorate/www"

enum { FILE_MAX_BYTES = 8 * 1024 * 1024, HASH_LENGTH = 8, PARTS_MAX = 4, CHECK_S = 1 };

struct HttpFiles {
    char *root;
    GHashTable *kept; /* path → Kept */
};

typedef struct {
    GBytes *content;
    int64_t changed_at_s, checked_at_us;
    bool is_gzip;
} Kept;

/* clang-format off */
static const struct {
    const char *ending, *type;
} types[] = {
    { ".html",  "text/html; charset=UTF-8" },  { ".js",    "text/javascript; charset=UTF-8" },
    { ".css",   "text/css; charset=UTF-8" },   { ".json",  "application/json; charset=UTF-8" },
    { ".svg",   "image/svg+xml" },             { ".png",   "image/png" },
    { ".ico",   "image/x-icon" },              { ".woff2", "font/woff2" },
    { ".txt",   "text/plain; charset=UTF-8" }, { ".webmanifest", "application/manifest+json" },
    { ".map",   "application/json; charset=UTF-8" },
};
/* clang-format on */

#define POLICY                                                                                     \
    "default-src 'none'; script-src 'self'; connect-src 'self' wss:; img-src 'self' data: blob:; " \
    "font-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'self'; "                  \
    "frame-ancestors 'none'; style-src 'self'"

static void
kept_free(gpointer data)
{
    Kept *kept = data;

    g_bytes_unref(kept->content);
    g_free(kept);
}

HttpFiles *
http_files_new(void)
{
    HttpFiles *files = g_new0(HttpFiles, 1);
    g_autofree char *program = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *folder = g_path_get_dirname(program != NULL ? program : "/");
    g_autofree char *built = g_build_filename(folder, "www", NULL);
    /* The proxy's user cannot reach a build in a private home directory by its path. The
     * descriptor is that of the parent of www, because each build replaces www. */
    int fd = access(built, X_OK) == 0 ? open(folder, O_PATH | O_CLOEXEC) : -1;

    files->root = fd >= 0 ? g_strdup_printf("/proc/self/fd/%d/www", fd) : g_strdup(INSTALLED);
    files->kept = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, kept_free);
    return files;
}

/* Parts of letters, digits, "_", "-" and ".", none beginning with a dot: nothing leads out. */
static bool
path_is_plain(const char *path)
{
    int parts = 0;

    for (const char *p = path; *p != '\0'; p++) {
        if (*p == '/') {
            parts++;
            if (!g_ascii_isalnum(p[1]) && p[1] != '_') {
                return false;
            }
        } else if (!g_ascii_isalnum(*p) && strchr("_.-", *p) == NULL) {
            return false;
        }
    }
    return path[0] == '/' && parts <= PARTS_MAX;
}

/* "app-3KXW5T7Q.js" */
static bool
has_hash(const char *path)
{
    for (const char *p = strchr(path, '-'); p != NULL; p = strchr(p + 1, '-')) {
        size_t length = 0;
        while (g_ascii_isupper(p[1 + length]) || g_ascii_isdigit(p[1 + length])) {
            length++;
        }
        if (length == HASH_LENGTH && p[1 + length] == '.') {
            return true;
        }
    }
    return false;
}

/* What is in memory, as long as the file is the same: looked at once a second at most. */
static const Kept *
load(HttpFiles *files, const char *path, const char *ending)
{
    g_autofree char *name = g_strconcat(files->root, path, ending, NULL);
    Kept *kept = g_hash_table_lookup(files->kept, name);
    int64_t now_us = g_get_monotonic_time();
    struct stat info;
    gsize length;

    if (kept != NULL && now_us - kept->checked_at_us < CHECK_S * G_USEC_PER_SEC) {
        return kept;
    }
    if (stat(name, &info) != 0 || !S_ISREG(info.st_mode)) {
        g_hash_table_remove(files->kept, name);
        return NULL;
    }
    if (kept != NULL && kept->changed_at_s == info.st_mtime
        && g_bytes_get_size(kept->content) == (gsize)info.st_size) {
        kept->checked_at_us = now_us;
        return kept;
    }
    char *content = q_file_read(name, FILE_MAX_BYTES, &length, NULL);
    if (content == NULL) {
        return NULL;
    }
    kept = g_new0(Kept, 1);
    kept->content = g_bytes_new_take(content, length);
    kept->changed_at_s = info.st_mtime;
    kept->checked_at_us = now_us;
    kept->is_gzip = *ending != '\0';
    g_hash_table_insert(files->kept, g_steal_pointer(&name), kept);
    return kept;
}

bool
http_files_find(HttpFiles *files, const char *path, bool takes_gzip, HttpFile *file)
{
    g_autofree char *index_page =
        g_str_has_suffix(path, "/") ? g_strconcat(path, "index.html", NULL) : NULL;
    const char *name = index_page != NULL                  ? index_page
                       : strcmp(path, "/favicon.ico") == 0 ? "/favicon.svg"
                                                           : path;

    if (!path_is_plain(name)) {
        return false;
    }
    const Kept *kept = takes_gzip ? load(files, name, ".gz") : NULL;
    if (kept == NULL) {
        kept = load(files, name, "");
    }
    if (kept == NULL) {
        return false;
    }
    bool page = g_str_has_suffix(name, ".html");
    *file = (HttpFile){ .content = kept->content,
                        .changed_at_s = kept->changed_at_s,
                        .is_gzip = kept->is_gzip,
                        .type = "application/octet-stream",
                        .cache = page             ? "no-store"
                                 : has_hash(name) ? "public, max-age=31536000, immutable"
                                                  : "no-cache",
                        .policy = strcmp(name, "/console.html") == 0 ? POLICY " 'unsafe-inline'"
                                                                     : POLICY };
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        if (g_str_has_suffix(name, types[i].ending)) {
            file->type = types[i].type;
        }
    }
    return true;
}

void
http_file_answer(HttpRequest *request, const HttpFile *file)
{
    const char *since = http_request_header(request, "If-Modified-Since");
    g_autofree char *changed = http_date(file->changed_at_s);
    int64_t since_s;

    http_request_set_cache(request, file->cache);
    http_request_set_policy(request, file->policy);
    http_request_add_header(request, "Last-Modified", changed);
    http_request_add_header(request, "Vary", "Accept-Encoding");
    if (since != NULL && http_date_parse(since, &since_s) && file->changed_at_s <= since_s) {
        http_request_answer(request, 304, "Not Modified", NULL, NULL, 0);
        return;
    }
    if (file->is_gzip) {
        http_request_add_header(request, "Content-Encoding", "gzip");
    }
    http_request_answer_bytes(request, 200, "OK", file->type, file->content);
}
