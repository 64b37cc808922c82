#include <string.h>
#include "api/notify/methods.h"
#include "notify/store.h"

/* The same five methods for each type of section; the type is taken from the method's path. */

#define ENDPOINTS API_NOTIFY_PATH "/endpoints/"
#define MAY_AUDIT "perm(" API_NOTIFY_ACL ", Mapping.Audit)"
#define MAY_MODIFY "perm(" API_NOTIFY_ACL ", Mapping.Modify)"
/* A target makes the nodes connect to a server of the caller's choice. */
#define MAY_CONNECT                                                                                \
    "and(" MAY_MODIFY ", or(perm(/, Sys.Audit, Sys.Modify), perm(/, Sys.AccessNetwork)))"

typedef struct {
    char *name, *digest, *comment;
    char **delete;
    bool disable, invert_match;
    char *author, *from_address, *server, *mode, *username, *password, *token;
    char *url, *method, *body;
    int64_t port;
    char **mailto, **mailto_user, **header, **secret;
    char **match_calendar, **match_field, **match_severity, **target;
} SectionArgs;

/* clang-format off */
#define PARAM(field, KIND, ...) API_PARAM(SectionArgs, field, KIND, __VA_ARGS__)
#define OPTION(field, KIND, ...) API_PARAM(SectionArgs, field, KIND, .optional = true, __VA_ARGS__)

#define NAME_PARAM PARAM(name, API_STRING, .format = "pve-configid", .doc = "Name; targets and matchers share one set of names.")
#define COMMON_PARAMS NAME_PARAM, \
    OPTION(comment, API_STRING, .doc = "Free-form description."), \
    OPTION(disable, API_BOOLEAN, .def = "0", .doc = "Keep the entry, but do not use it.")
#define UPDATE_PARAMS \
    OPTION(delete, API_ARRAY, .doc = "Options to remove."), \
    OPTION(digest, API_STRING, .max_length = 64, .doc = "Refuse the change if the configuration's digest differs.")

/* In these, OPTIONAL is true for an update. */
#define MAIL_PARAMS \
    OPTION(author, API_STRING, .doc = "Name of the sender; default: Quorate."), \
    OPTION(mailto, API_ARRAY, .doc = "Mail addresses of the recipients."), \
    OPTION(mailto_user, API_ARRAY, API_NAME("mailto-user"), .format = "pve-userid", .doc = "Users whose mail addresses are recipients.")
#define SENDMAIL_PARAMS(OPTIONAL) MAIL_PARAMS, \
    OPTION(from_address, API_STRING, API_NAME("from-address"), .doc = "Address of the sender; default: email_from of the datacenter, else root.")
#define SMTP_PARAMS(OPTIONAL) MAIL_PARAMS, \
    PARAM(from_address, API_STRING, API_NAME("from-address"), .optional = (OPTIONAL), .doc = "Address of the sender."), \
    PARAM(server, API_STRING, .optional = (OPTIONAL), .doc = "Host name or IP address of the SMTP server."), \
    OPTION(mode, API_ENUM, API_VALUES("insecure", "starttls", "tls"), .def = "tls", .doc = "Encryption; starttls never falls back to clear text."), \
    OPTION(port, API_INTEGER, API_MIN(1), API_MAX(65535), .doc = "Default: 465 for tls, 587 for starttls, 25 for insecure."), \
    OPTION(username, API_STRING, .doc = "User name for the login."), \
    OPTION(password, API_STRING, .secret = true, .doc = "Password for the login.")
#define GOTIFY_PARAMS(OPTIONAL) \
    PARAM(server, API_STRING, .optional = (OPTIONAL), .doc = "URL of the Gotify server."), \
    PARAM(token, API_STRING, .optional = (OPTIONAL), .secret = true, .doc = "Token of the Gotify application.")
/* The URL and the headers often hold a token, so they stay out of the audit log. */
#define WEBHOOK_PARAMS(OPTIONAL) \
    PARAM(url, API_STRING, .optional = (OPTIONAL), .secret = true, .doc = "Template of the URL."), \
    PARAM(method, API_ENUM, .optional = (OPTIONAL), API_VALUES("post", "put", "get"), .doc = "HTTP method."), \
    OPTION(body, API_STRING, .secret = true, .doc = "Template of the body, as Base64."), \
    OPTION(header, API_ARRAY, .secret = true, .doc = "HTTP headers, each name=NAME,value=BASE64; the value is a template."), \
    OPTION(secret, API_ARRAY, .secret = true, .doc = "Values of {{ secrets.NAME }}, each name=NAME,value=BASE64; name=NAME alone keeps the stored value.")
#define MATCHER_PARAMS(OPTIONAL) \
    OPTION(target, API_ARRAY, .format = "pve-configid", .doc = "Targets that get the matching events."), \
    OPTION(match_severity, API_ARRAY, API_NAME("match-severity"), .doc = "Each a comma-separated list of info, notice, warning, error, unknown."), \
    OPTION(match_field, API_ARRAY, API_NAME("match-field"), .doc = "Each exact:FIELD=VALUE[,VALUE...] or regex:FIELD=EXPRESSION."), \
    OPTION(match_calendar, API_ARRAY, API_NAME("match-calendar"), .doc = "Each [WEEKDAYS] H[:MM]-H[:MM], in local time."), \
    OPTION(mode, API_ENUM, API_VALUES("all", "any"), .def = "all", .doc = "Whether all entries must match, or any one."), \
    OPTION(invert_match, API_BOOLEAN, API_NAME("invert-match"), .doc = "Negate the result.")

#define COLUMN(name, KIND, text) { name, KIND, .optional = true, .doc = (text) }
#define COMMON_COLUMNS \
    { "name", API_STRING, .doc = "Name." }, \
    COLUMN("comment", API_STRING, "Free-form description."), \
    COLUMN("disable", API_BOOLEAN, "Whether it is disabled.")
#define SENDMAIL_COLUMNS \
    COLUMN("author", API_STRING, "Name of the sender."), \
    COLUMN("from-address", API_STRING, "Address of the sender."), \
    COLUMN("mailto", API_STRINGS, "Addresses of the recipients."), \
    COLUMN("mailto-user", API_STRINGS, "Users that are recipients.")
#define SMTP_COLUMNS SENDMAIL_COLUMNS, \
    COLUMN("server", API_STRING, "SMTP server."), \
    COLUMN("port", API_INTEGER, "Its port."), \
    COLUMN("mode", API_STRING, "insecure, starttls or tls."), \
    COLUMN("username", API_STRING, "User name for the login.")
#define GOTIFY_COLUMNS COLUMN("server", API_STRING, "URL of the Gotify server.")
#define WEBHOOK_COLUMNS \
    COLUMN("url", API_STRING, "Template of the URL."), \
    COLUMN("method", API_STRING, "post, put or get."), \
    COLUMN("body", API_STRING, "Template of the body, as Base64."), \
    COLUMN("header", API_STRINGS, "Each name=NAME,value=BASE64."), \
    COLUMN("secret", API_STRINGS, "Each name=NAME, without its value.")
#define MATCHER_COLUMNS \
    COLUMN("target", API_STRINGS, "Targets that get the matching events."), \
    COLUMN("match-severity", API_STRINGS, "Lists of severities."), \
    COLUMN("match-field", API_STRINGS, "Tests of fields."), \
    COLUMN("match-calendar", API_STRINGS, "Time ranges."), \
    COLUMN("mode", API_STRING, "all or any."), \
    COLUMN("invert-match", API_BOOLEAN, "Whether the result is negated.")
/* clang-format on */

static const ApiParam name_params[] = { NAME_PARAM, { 0 } };

static char *
section_type(const ApiCall *call)
{
    const char *path = call->method->path;

    if (!g_str_has_prefix(path, ENDPOINTS)) {
        return g_strdup(NOTIFY_MATCHER);
    }
    path += strlen(ENDPOINTS);
    return g_strndup(path, strcspn(path, "/"));
}

static NotifyConfigFile *
read_file(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? notify_config_file_read(cfs, error) : NULL;
}

static JsonNode *
write_file(ApiCall *call, const NotifyConfigFile *file, GError **error)
{
    return notify_config_file_write(api_cfs(call, NULL), file, error) ? q_json_node_null() : NULL;
}

static char **
elements_of(ApiCall *call, const ApiParam *param, const SectionArgs *args)
{
    char *one[] = { (char *)api_given_text(call, api_param_name(param)), NULL };

    return g_strdupv(param->kind == API_ARRAY ? G_STRUCT_MEMBER(char **, args, param->offset)
                                              : one);
}

/* The options that the caller has given; defaults are not stored. */
static GHashTable *
given_values(ApiCall *call, const SectionArgs *args, const char *type)
{
    GHashTable *values =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_strfreev);

    for (const ApiParam *param = call->method->params; param->field != NULL; param++) {
        const char *name = api_param_name(param);

        if (api_given(call, name) && q_key_find(notify_keys, type, name) != NULL) {
            g_hash_table_insert(values, (gpointer)name, elements_of(call, param, args));
        }
    }
    return values;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *type = section_type(call);
    g_autoptr(NotifyConfigFile) file = read_file(call, error);

    if (file == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) sections = notify_config_sections(file->config, type);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < sections->len; i++) {
        JsonObject *row = notify_config_row(file->config, sections->pdata[i]);

        json_object_set_string_member(row, "origin",
                                      notify_config_origin(file->config, sections->pdata[i]));
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static JsonNode *
get_run(ApiCall *call, const void *data, GError **error)
{
    const SectionArgs *args = data;
    g_autofree char *type = section_type(call);
    g_autoptr(NotifyConfigFile) file = read_file(call, error);
    const QSection *section =
        file != NULL ? notify_config_find(file->config, type, args->name, error) : NULL;

    if (section == NULL) {
        return NULL;
    }
    JsonObject *row = notify_config_row(file->config, section);
    json_object_set_string_member(row, "digest", notify_config_digest(file->config));
    return q_json_node_object(row);
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const SectionArgs *args = data;
    g_autofree char *type = section_type(call);
    g_autoptr(GHashTable) values = given_values(call, args, type);
    g_autoptr(NotifyConfigFile) file = read_file(call, error);

    if (file == NULL || !notify_config_create(file->config, type, args->name, values, error)) {
        return NULL;
    }
    return write_file(call, file, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const SectionArgs *args = data;
    g_autofree char *type = section_type(call);
    g_autoptr(GHashTable) values = given_values(call, args, type);
    g_autofree char *joined = args->delete != NULL ? g_strjoinv(",", args->delete) : g_strdup("");
    g_auto(GStrv) delete = q_split_list(joined);
    g_autoptr(NotifyConfigFile) file = read_file(call, error);

    if (file == NULL || notify_config_find(file->config, type, args->name, error) == NULL) {
        return NULL;
    }
    if (args->digest != NULL && strcmp(args->digest, notify_config_digest(file->config)) != 0) {
        api_blame(error, "digest",
                  "detected modified configuration: " NOTIFY_CONFIG_FILE
                  " has changed since it was read; read it again");
        return NULL;
    }
    if (!notify_config_update(file->config, type, args->name, values, (const char *const *)delete,
                              error)) {
        return NULL;
    }
    return write_file(call, file, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const SectionArgs *args = data;
    g_autofree char *type = section_type(call);
    g_autoptr(NotifyConfigFile) file = read_file(call, error);

    if (file == NULL || !notify_config_delete(file->config, type, args->name, error)
        || !notify_store_forget_target(api_cfs(call, NULL), args->name, error)) {
        return NULL;
    }
    return write_file(call, file, error);
}

/* clang-format off */
#define CHANGES .as_root = true, .needs_quorum = true, .again = true
#define METHODS(type, PATH, NOUN, PARAMS, COLUMNS, MAY_LIST, MAY_WRITE) \
    static const ApiParam type##_create_params[] = { COMMON_PARAMS, PARAMS(false), { 0 } }; \
    static const ApiParam type##_update_params[] = { COMMON_PARAMS, PARAMS(true), UPDATE_PARAMS, { 0 } }; \
    static const ApiColumn type##_list_columns[] = { COMMON_COLUMNS, COLUMNS, \
        { "origin", API_STRING, .doc = "user-created, builtin or modified-builtin." }, { 0 } }; \
    static const ApiColumn type##_get_columns[] = { COMMON_COLUMNS, COLUMNS, \
        COLUMN("digest", API_STRING, "Of the configuration, for a later update."), { 0 } }; \
    static const ApiMethod type##_methods[] = { \
        { API_GET, PATH, .doc = "List the " NOUN "s.", .returns = API_ROWS, .columns = type##_list_columns, \
          .access = (MAY_LIST), .as_root = true, .run = list_run }, \
        { API_POST, PATH, .doc = "Create a " NOUN ".", .params = type##_create_params, \
          .access = (MAY_WRITE), CHANGES, .run = create_run }, \
        { API_GET, PATH "/{name}", .doc = "Read a " NOUN ".", .params = name_params, .returns = API_OBJECT, \
          .columns = type##_get_columns, .access = API_NOTIFY_MAY_READ, .as_root = true, .run = get_run }, \
        { API_PUT, PATH "/{name}", .doc = "Change a " NOUN ".", .params = type##_update_params, \
          .access = (MAY_WRITE), CHANGES, .run = update_run }, \
        { API_DELETE, PATH "/{name}", .doc = "Delete a " NOUN "; a built-in one is reset.", .params = name_params, \
          .access = MAY_MODIFY, CHANGES, .run = delete_run }, \
    }
#define ROWS(methods) &(methods)[0], &(methods)[1], &(methods)[2], &(methods)[3], &(methods)[4]

METHODS(sendmail, ENDPOINTS "sendmail", "sendmail target", SENDMAIL_PARAMS, SENDMAIL_COLUMNS, API_NOTIFY_MAY_READ, MAY_CONNECT);
METHODS(smtp, ENDPOINTS "smtp", "mail relay (SMTP) target", SMTP_PARAMS, SMTP_COLUMNS, API_NOTIFY_MAY_READ, MAY_CONNECT);
METHODS(gotify, ENDPOINTS "gotify", "Gotify target", GOTIFY_PARAMS, GOTIFY_COLUMNS, MAY_AUDIT, MAY_CONNECT);
METHODS(webhook, ENDPOINTS "webhook", "webhook target", WEBHOOK_PARAMS, WEBHOOK_COLUMNS, MAY_AUDIT, MAY_CONNECT);
METHODS(matcher, API_NOTIFY_PATH "/matchers", "matcher", MATCHER_PARAMS, MATCHER_COLUMNS, API_NOTIFY_MAY_USE, MAY_MODIFY);

const ApiMethod *const api_notify_config_methods[] = {
    ROWS(sendmail_methods), ROWS(smtp_methods), ROWS(gotify_methods), ROWS(webhook_methods), ROWS(matcher_methods), NULL,
};
/* clang-format on */
