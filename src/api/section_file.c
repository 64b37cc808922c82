#include "api/section_file.h"
#include <string.h>
#include "api/param.h"
#include "base/round_trip.h"
#include "cfs/client/queries.h"

/* The file that has the row of @call as its @member. */
#define FILE_OF(call, member)                                                                      \
    ((const ApiSectionFile *)((const char *)(call)->method - offsetof(ApiSectionFile, member)))

static void
section_clear(ApiSection *s)
{
    g_free(s->id);
    g_free(s->text);
    g_free(s->digest);
    g_clear_pointer(&s->keys, g_array_unref);
    g_clear_pointer(&s->values, g_hash_table_unref);
    g_clear_pointer(&s->config, q_section_config_free);
    g_clear_pointer(&s->txn, cfs_txn_free);
    g_clear_pointer(&s->response, json_node_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ApiSection, section_clear)

/* ------------------------------------------------------------------ keys and values */

static bool
is_listed(const char *words, const char *name)
{
    return words != nullptr && q_is_word_of(words, name);
}

/* Returns: (nullable) */
static const ApiParam *
find_splice(const ApiParam *param)
{
    while (param != nullptr && param->field != nullptr && param->kind != API_SPLICE) {
        param++;
    }
    return param != nullptr && param->field != nullptr ? param : nullptr;
}

static const ApiParam *
find_key(const ApiSection *s, const char *name)
{
    for (const ApiParam *key = (ApiParam *)s->keys->data; key->field != nullptr; key++) {
        if (strcmp(api_param_name(key), name) == 0) {
            return key;
        }
    }
    return nullptr;
}

static GArray *
list_keys(const ApiSectionFile *file)
{
    GArray *keys = g_array_sized_new(TRUE, TRUE, sizeof(ApiParam), 1);
    g_auto(GStrv) names = q_split_list(file->keys != nullptr ? file->keys : "");
    const ApiParam *splice = find_splice(file->update.params);
    ApiParam key;

    for (char **name = names; *name != nullptr; name++) {
        if (api_param_for(file->update.params, *name, &key)) {
            g_array_append_val(keys, key);
        }
    }
    for (size_t n = 0; splice != nullptr && api_param_row(splice, n, &key); n++) {
        g_array_append_val(keys, key);
    }
    return keys;
}

const char *
api_section_value(const ApiSection *s, const char *key)
{
    return g_hash_table_lookup(s->values, key);
}

void
api_section_replace_value(ApiSection *s, const char *key, char *value)
{
    g_hash_table_insert(s->values, g_strdup(key), value);
}

static void
copy_values(ApiSection *s)
{
    const ApiParam *splice = find_splice(s->call->method->params);
    GHashTable *spliced =
        splice != nullptr ? G_STRUCT_MEMBER(GHashTable *, s->args, splice->offset) : nullptr;

    s->deleted = api_given_text(s->call, "delete");
    s->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    for (const ApiParam *key = (ApiParam *)s->keys->data; key->field != nullptr; key++) {
        const char *name = api_param_name(key);
        char *value = g_strdup(spliced != nullptr ? g_hash_table_lookup(spliced, name)
                                                  : api_given_text(s->call, name));

        if (value != nullptr) {
            api_section_replace_value(
                s, name, is_listed(s->file->stripped, name) ? g_strstrip(value) : value);
        }
    }
}

/* ------------------------------------------------------------------ reading */

/* @begin: (nullable) */
static bool
open_file(ApiSection *s, ApiSectionHook begin, GError **error)
{
    const ApiSectionFile *file = s->file;
    const char *type = api_given_text(s->call, "type");
    uint64_t version = CFS_ABSENT;

    s->id = g_strdup(api_given_text(s->call, file->id));
    s->type = type != nullptr ? type : file->type;
    s->keys = list_keys(file);
    s->cfs = api_cfs(s->call, error);
    if (s->cfs == nullptr || (begin != nullptr && !begin(s, error))) {
        return false;
    }
    s->text = cfs_read_or_empty(s->cfs, file->path, &version, error);
    if (s->text == nullptr) {
        return false;
    }
    s->digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, s->text, -1);
    s->config = (file->parse != nullptr ? file->parse : q_section_config_parse)(
        file->has_own_syntax ? "" : s->text);
    s->txn = cfs_txn_new();
    cfs_txn_if_version(s->txn, file->path, version);
    return true;
}

static bool
find_section(ApiSection *s, GError **error)
{
    if (s->file->find != nullptr) {
        s->section = s->file->find(s, error);
        return s->section != nullptr;
    }
    s->section = q_section_config_find(s->config, s->id);
    return s->section != nullptr || q_set_error(error, Q_ERROR_NOT_FOUND, s->file->missing, s->id);
}

JsonObject *
api_section_json(const ApiSection *s)
{
    JsonObject *row = json_object_new();
    g_autoptr(GPtrArray) names = q_section_keys(s->section);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i], *value = q_section_get(s->section, name, "");
        const ApiParam *key = find_key(s, name);
        ApiKind kind = key != nullptr ? key->kind : API_STRING;

        if (key != nullptr ? key->secret : s->file->hides_unknown_keys) {
            continue;
        }
        if (kind == API_BOOLEAN) {
            json_object_set_int_member(
                row, name, q_section_get_bool(s->section, name, s->file->invalid_is_on));
        } else if (kind == API_INTEGER) {
            json_object_set_int_member(row, name, q_section_get_int(s->section, name, 0));
        } else if (kind == API_NUMBER) {
            json_object_set_double_member(row, name, g_ascii_strtod(value, nullptr));
        } else {
            json_object_set_string_member(row, name, value);
        }
    }
    json_object_set_string_member(row, s->file->id, q_section_id(s->section));
    json_object_set_string_member(row, "type", q_section_type(s->section));
    json_object_set_string_member(row, "digest", s->digest);
    return row;
}

static JsonObject *
to_json(const ApiSection *s)
{
    return (s->file->to_json != nullptr ? s->file->to_json : api_section_json)(s);
}

void
api_section_warn(const ApiSection *s, void (*check)(const QSection *, GPtrArray *warnings))
{
    const GPtrArray *sections = q_section_config_sections(s->config);
    GPtrArray *warnings = q_section_config_warnings(s->config);

    for (guint i = 0; s->call->is_cli && check != nullptr && i < sections->len; i++) {
        check(sections->pdata[i], warnings);
    }
    for (guint i = 0; i < warnings->len; i++) {
        api_warn(s->call, "%s: %s", s->file->path, (char *)warnings->pdata[i]);
    }
}

JsonArray *
api_section_rows(ApiCall *call, const ApiSectionFile *file, const void *args, GError **error)
{
    g_auto(ApiSection) s = { call, .file = file, .args = args };
    g_autoptr(JsonArray) rows = json_array_new();
    const char *type = api_given_text(call, "type");

    if (!open_file(&s, nullptr, error)) {
        return nullptr;
    }
    GPtrArray *sections = q_section_config_sections(s.config);
    if (file->compare != nullptr) {
        g_ptr_array_sort(sections, file->compare);
    }
    while (s.place < sections->len) {
        s.section = sections->pdata[s.place++];
        JsonObject *row =
            type == nullptr || strcmp(type, q_section_type(s.section)) == 0 ? to_json(&s) : nullptr;

        if (row != nullptr) {
            json_array_add_object_element(rows, row);
        }
    }
    return file->finish_list == nullptr || file->finish_list(&s, rows, error)
               ? g_steal_pointer(&rows)
               : nullptr;
}

JsonNode *
api_section_list_run(ApiCall *call, const void *args, GError **error)
{
    JsonArray *rows = api_section_rows(call, FILE_OF(call, list), args, error);

    return rows != nullptr ? q_json_node_array(rows) : nullptr;
}

JsonNode *
api_section_read_run(ApiCall *call, const void *args, GError **error)
{
    g_auto(ApiSection) s = { call, .file = FILE_OF(call, read), .args = args };

    return open_file(&s, s.file->begin, error) && find_section(&s, error)
               ? q_json_node_object(to_json(&s))
               : nullptr;
}

/* ------------------------------------------------------------------ changing */

bool
api_section_require(const ApiSection *s, const char *names, GError **error)
{
    g_auto(GStrv) list = q_split_list(s->is_new ? names : "");
    bool is_complete = true;

    for (char **name = list; *name != nullptr; name++) {
        if (!api_given(s->call, *name)) {
            is_complete = api_blame(error, *name, "property is missing and it is not optional");
        }
    }
    return is_complete;
}

bool
api_section_add(ApiSection *s, GError **error)
{
    if (s->section == nullptr) {
        s->section = q_section_config_add(s->config, s->type, s->id, error);
    }
    return s->section != nullptr;
}

static bool
delete_keys(const ApiSection *s, const char *deletable, GError **error)
{
    g_auto(GStrv) names = q_split_list(s->deleted != nullptr ? s->deleted : "");

    for (char **name = names; *name != nullptr; name++) {
        if (deletable == nullptr ? find_key(s, *name) == nullptr
                                 : *deletable != '*' && !q_is_word_of(deletable, *name)) {
            return api_blame(error, "delete", "no such option '%s'", *name);
        }
        if (api_given(s->call, *name)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *name);
        }
        q_section_set(s->section, *name, nullptr);
    }
    return true;
}

bool
api_section_apply(ApiSection *s, const char *deletable, GError **error)
{
    if (!api_section_add(s, error) || !delete_keys(s, deletable, error)) {
        return false;
    }
    for (const ApiParam *key = (ApiParam *)s->keys->data; key->field != nullptr; key++) {
        const char *name = api_param_name(key), *value = api_section_value(s, name);

        if (value == nullptr) {
            continue;
        }
        if (strchr(value, '\n') != nullptr) {
            return api_blame(error, name, "must be one line");
        }
        bool is_off = is_listed(s->file->flags, name) && strcmp(value, "0") == 0;
        q_section_set(s->section, name, is_off ? nullptr : value);
    }
    return true;
}

bool
api_section_commit_text(ApiSection *s, const char *text, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(s->file->path);

    if (*s->text == '\0' && strcmp(directory, ".") != 0) {
        cfs_try_mkdir(s->cfs, directory);
    }
    cfs_txn_write(s->txn, s->file->path, text);
    return cfs_txn_commit(s->cfs, g_steal_pointer(&s->txn), nullptr, error);
}

bool
api_section_commit(ApiSection *s, GError **error)
{
    g_autofree char *text = q_section_config_checked_text(s->config, error);

    return text != nullptr && api_section_commit_text(s, text, error);
}

bool
api_section_erase(ApiSection *s, GError **error)
{
    q_section_config_remove(s->config, s->id);
    return api_section_commit(s, error);
}

static bool
apply_and_commit(ApiSection *s, GError **error)
{
    return api_section_apply(s, nullptr, error) && api_section_commit(s, error);
}

/* Whether a new section's ID is free, or an existing one is as the caller has read it. */
static bool
check_target(ApiSection *s, GError **error)
{
    const char *given = api_given_text(s->call, "digest");
    g_autofree char *digest = given != nullptr ? g_ascii_strdown(given, -1) : nullptr;
    const ApiSectionFile *file = s->file;

    if (file->has_own_syntax) {
        return api_check_digest(digest, s->digest, error);
    }
    if (s->is_new) {
        return q_section_config_find(s->config, s->id) == nullptr
               || (file->blames_id
                       ? api_blame(error, file->id, file->exists, s->id, s->type)
                       : q_set_error(error, Q_ERROR_EXISTS, file->exists, s->id, s->type));
    }
    return file->checks_digest_first
               ? api_check_digest(digest, s->digest, error) && find_section(s, error)
               : find_section(s, error) && api_check_digest(digest, s->digest, error);
}

JsonNode *
api_section_write_run(ApiCall *call, const void *args, GError **error)
{
    ApiVerb verb = call->method->verb;
    const ApiSectionFile *file = verb == API_POST  ? FILE_OF(call, create)
                                 : verb == API_PUT ? FILE_OF(call, update)
                                                   : FILE_OF(call, remove);
    g_auto(ApiSection) s = { call, .file = file, .args = args, .is_new = verb == API_POST };
    ApiSectionHook hook = s.is_new && file->add != nullptr ? file->add : file->change;

    if (verb == API_DELETE) {
        hook = file->erase != nullptr ? file->erase : api_section_erase;
    }
    if (!open_file(&s, file->begin, error) || !check_target(&s, error)) {
        return nullptr;
    }
    copy_values(&s);
    if (!(hook != nullptr ? hook : apply_and_commit)(&s, error)) {
        return nullptr;
    }
    return s.response != nullptr ? g_steal_pointer(&s.response) : q_json_node_null();
}
