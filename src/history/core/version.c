#include "history/core/version.h"
#include <string.h>
#include "history/core/files.h"

enum { FLAG_ABSENT = 1, FLAG_CREATION = 2, FLAG_OLDEST = 4, FLAG_ERASED = 8 };

static uint64_t
hash_of(GBytes *content)
{
    gsize length;
    const void *data = g_bytes_get_data(content, &length);

    return length > 0 ? history_hash(data, length) : 0;
}

HistoryVersion *
history_version_new(const char *path, uint64_t number, GBytes *content, int64_t time_s,
                    const char *node)
{
    HistoryVersion *version = g_new(HistoryVersion, 1);

    *version = (HistoryVersion){ .key = history_key(path),
                                 .path = g_strdup(path),
                                 .number = number,
                                 .absent = content == NULL,
                                 .revision = number,
                                 .time_s = time_s,
                                 .node = g_strdup(node),
                                 .user = g_strdup(""),
                                 .command = g_strdup(""),
                                 .task = g_strdup("") };
    if (content != NULL) {
        version->content = history_content(version->key, content);
        version->size_bytes = (uint32_t)g_bytes_get_size(version->content);
        version->hash = hash_of(version->content);
        version->identity = history_vmid(version->key) != 0 ? history_vm_identity(content) : 0;
    }
    return version;
}

void
history_version_free(HistoryVersion *version)
{
    if (version == NULL) {
        return;
    }
    g_free(version->key);
    g_free(version->path);
    g_free(version->node);
    g_free(version->user);
    g_free(version->command);
    g_free(version->task);
    g_bytes_unref(version->content);
    g_free(version);
}

void
history_version_encode(const HistoryVersion *version, GByteArray *bytes)
{
    q_put_text(bytes, version->path);
    q_put_var(bytes, version->number);
    q_put_u8(bytes, (version->absent ? FLAG_ABSENT : 0) | (version->is_creation ? FLAG_CREATION : 0)
                        | (version->is_oldest ? FLAG_OLDEST : 0)
                        | (version->is_erased ? FLAG_ERASED : 0));
    q_put_var(bytes, version->size_bytes);
    q_put_u64(bytes, version->hash);
    q_put_var(bytes, version->identity);
    q_put_var(bytes, version->source);
    q_put_var(bytes, version->revision);
    q_put_svar(bytes, version->time_s);
    q_put_text(bytes, version->node);
    q_put_text(bytes, version->user);
    q_put_text(bytes, version->command);
    q_put_text(bytes, version->task);
}

HistoryVersion *
history_version_decode(QReader *reader)
{
    g_autoptr(HistoryVersion) version = g_new0(HistoryVersion, 1);

    version->path = q_get_text(reader, HISTORY_TEXT_MAX);
    version->key = history_key(version->path);
    version->number = q_get_var(reader);
    uint8_t flags = q_get_u8(reader);
    version->absent = (flags & FLAG_ABSENT) != 0;
    version->is_creation = (flags & FLAG_CREATION) != 0;
    version->is_oldest = (flags & FLAG_OLDEST) != 0;
    version->is_erased = (flags & FLAG_ERASED) != 0;
    version->size_bytes = (uint32_t)q_get_var_max(reader, HISTORY_CONTENT_MAX);
    version->hash = q_get_u64(reader);
    version->identity = q_get_var(reader);
    version->source = (HistorySource)q_get_var_max(reader, HISTORY_BY_COMMAND);
    version->revision = q_get_var(reader);
    version->time_s = q_get_svar(reader);
    version->node = q_get_text(reader, HISTORY_TEXT_MAX);
    version->user = q_get_text(reader, HISTORY_TEXT_MAX);
    version->command = q_get_text(reader, HISTORY_TEXT_MAX);
    version->task = q_get_text(reader, HISTORY_TEXT_MAX);
    return reader->failed ? NULL : g_steal_pointer(&version);
}

uint64_t
history_version_digest(HistoryVersion *version)
{
    if (version->digest == 0) {
        g_autoptr(GByteArray) bytes = g_byte_array_new();

        history_version_encode(version, bytes);
        version->digest = history_hash(bytes->data, bytes->len);
    }
    return version->digest;
}

static bool
knows_origin_better(const HistoryVersion *a, const HistoryVersion *b)
{
    if (a->source != b->source) {
        return a->source > b->source;
    }
    if (a->time_s != b->time_s) {
        return a->time_s < b->time_s;
    }
    int order = strcmp(a->node, b->node);
    return (order != 0 ? order : strcmp(a->path, b->path)) > 0;
}

static void
replace(char **text, const char *value)
{
    char *old = *text;

    *text = g_strdup(value);
    g_free(old);
}

bool
history_version_merge(HistoryVersion *version, const HistoryVersion *other)
{
    uint64_t before = history_version_digest(version);

    version->is_creation |= other->is_creation;
    version->is_oldest |= other->is_oldest;
    version->is_erased |= other->is_erased;
    if (knows_origin_better(other, version)) {
        version->source = other->source;
        version->revision = other->revision;
        version->time_s = other->time_s;
        replace(&version->path, other->path);
        replace(&version->node, other->node);
        replace(&version->user, other->user);
        replace(&version->command, other->command);
        replace(&version->task, other->task);
    }
    version->digest = 0;
    return history_version_digest(version) != before;
}

bool
history_version_has_content(const HistoryVersion *version, GBytes *content)
{
    return g_bytes_get_size(content) == version->size_bytes && hash_of(content) == version->hash;
}

bool
history_version_exists(const HistoryVersion *version)
{
    return version != NULL && !version->absent;
}

bool
history_version_same_content(const HistoryVersion *a, const HistoryVersion *b)
{
    if (!history_version_exists(a) || !history_version_exists(b)) {
        return history_version_exists(a) == history_version_exists(b);
    }
    return a->hash == b->hash && a->size_bytes == b->size_bytes;
}

bool
history_version_same(const HistoryVersion *a, const HistoryVersion *b)
{
    return history_version_same_content(a, b)
           && (!history_version_exists(a) || strcmp(a->path, b->path) == 0);
}
