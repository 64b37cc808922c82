#include "notify/core/request.h"
#include <inttypes.h>
#include <string.h>
#include "base/json_write.h"
#include "base/section_repeat.h"
#include "notify/core/mail.h"
#include "notify/core/template.h"

#define DEFAULT_AUTHOR "Quorate"

typedef struct {
    const NotifyContext *context;
    const QSection *target; /* NULL: NOTIFY_MAILTO_TARGET */
    const NotifyEvent *event;
    JsonObject *request;
} Build;

static const char *
option(const Build *build, const char *key, const char *fallback)
{
    return build->target != NULL ? q_section_get(build->target, key, fallback) : fallback;
}

/* A file that was edited by hand has not passed the API's checks. */
static bool
check_target(const QSection *target, GError **error)
{
    for (const QKey *key = notify_keys; key->name != NULL; key++) {
        if (key->secret || q_key_find(notify_keys, q_section_type(target), key->name) != key) {
            continue;
        }
        g_auto(GStrv) values = q_section_get_all(target, key->name);
        if (values[0] == NULL && g_strcmp0(key->required, q_section_type(target)) == 0) {
            return q_set_error(error, Q_ERROR_INVALID, "option '%s' is missing", key->name);
        }
        for (char **value = values; key->check != NULL && *value != NULL; value++) {
            if (!key->check(key->name, *value, error)) {
                return q_prefix_error(error, "option '%s': ", key->name);
            }
        }
    }
    return true;
}

static void
add_mask(Build *build, const char *secret)
{
    JsonArray *mask = q_json_array(build->request, "mask");
    g_autofree char *encoded = g_uri_escape_string(secret, NULL, FALSE);

    if (*secret != '\0') {
        json_array_add_string_element(mask, secret);
        json_array_add_string_element(mask, encoded);
    }
}

static const char *
private_option(Build *build, const char *key)
{
    const QSection *section = notify_config_private(build->context->config, build->target);
    const char *value = section != NULL ? q_section_get(section, key, "") : "";

    add_mask(build, value);
    return value;
}

/* ------------------------------------------------------------------ mail */

static void
add_address(GPtrArray *to, const char *address)
{
    if (notify_mail_address_is_valid(address)
        && !g_ptr_array_find_with_equal_func(to, address, g_str_equal, NULL)) {
        g_ptr_array_add(to, g_strdup(address));
    }
}

static void
add_user(const Build *build, GPtrArray *to, const char *user)
{
    const char *text = g_hash_table_lookup(build->context->addresses, user);
    g_auto(GStrv) addresses = q_split_list(text != NULL ? text : "");

    for (char **address = addresses; *address != NULL; address++) {
        add_address(to, *address);
    }
}

static void
add_recipients(const Build *build, GPtrArray *to)
{
    if (build->target == NULL) {
        for (char **name = build->event->mailto; name != NULL && *name != NULL; name++) {
            if (g_hash_table_contains(build->context->addresses, *name)) {
                add_user(build, to, *name);
            } else {
                add_address(to, *name);
            }
        }
        return;
    }
    g_auto(GStrv) addresses = q_section_get_all(build->target, "mailto");
    g_auto(GStrv) users = q_section_get_all(build->target, "mailto-user");
    for (char **address = addresses; *address != NULL; address++) {
        add_address(to, *address);
    }
    for (char **user = users; *user != NULL; user++) {
        add_user(build, to, *user);
    }
    /* Installations rely on replication failures reaching root's alias without any setup. */
    if (to->len == 0 && strcmp(q_section_id(build->target), NOTIFY_MAIL_TO_ROOT) == 0
        && g_strcmp0(notify_event_field(build->event, "type"), "replication") == 0) {
        add_address(to, "root");
    }
}

/* `email_from` is free text, and may be "Name <address>". Both results are NULL if it is unusable.
 */
static void
split_email_from(const char *text, char **author, char **address)
{
    const char *open = text != NULL ? strrchr(text, '<') : NULL;
    g_autofree char *found =
        open != NULL ? g_strndup(open + 1, strcspn(open + 1, ">")) : g_strdup(text);

    if (found == NULL || !notify_mail_address_is_valid(found)) {
        return;
    }
    *address = g_steal_pointer(&found);
    if (open != NULL && open != text) {
        *author = g_strstrip(g_strdelimit(g_strndup(text, (gsize)(open - text)), "\"", ' '));
    }
}

static bool
build_mail(Build *build, GError **error)
{
    g_autoptr(GPtrArray) to = g_ptr_array_new_null_terminated(0, g_free, TRUE);
    g_autofree char *author = NULL, *from = g_strdup(option(build, "from-address", NULL));

    add_recipients(build, to);
    if (to->len == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "no recipient has a mail address; set one with 'pveum user modify %s "
                           "--email ADDRESS'",
                           option(build, "mailto-user", "USER"));
    }
    if (from == NULL) {
        split_email_from(build->context->email_from, &author, &from);
    }
    if (from != NULL) {
        json_object_set_string_member(build->request, "from", from);
    }
    g_autofree char *body = notify_mail_text(
        build->event, option(build, "author", author != NULL ? author : DEFAULT_AUTHOR),
        from != NULL ? from : "root", (const char *const *)to->pdata, build->context->zone);
    JsonArray *recipients = q_json_strings(to);

    json_object_set_array_member(build->request, "to", recipients);
    json_object_set_string_member(build->request, "body", body);
    return true;
}

static bool
build_sendmail(Build *build, GError **error)
{
    json_object_set_string_member(build->request, "kind", "sendmail");
    return build_mail(build, error);
}

static bool
build_smtp(Build *build, GError **error)
{
    const char *mode = option(build, "mode", "tls"), *server = option(build, "server", "");
    bool starttls = strcmp(mode, "starttls") == 0, insecure = strcmp(mode, "insecure") == 0;
    int64_t port = q_section_get_int(build->target, "port", starttls ? 587 : insecure ? 25 : 465);
    bool is_ipv6 = strchr(server, ':') != NULL;
    g_autofree char *url =
        g_strdup_printf("%s://%s%s%s:%" PRId64, starttls || insecure ? "smtp" : "smtps",
                        is_ipv6 ? "[" : "", server, is_ipv6 ? "]" : "", port);

    json_object_set_string_member(build->request, "kind", "smtp");
    json_object_set_string_member(build->request, "url", url);
    json_object_set_boolean_member(build->request, "starttls", starttls);
    if (option(build, "username", NULL) != NULL) {
        json_object_set_string_member(build->request, "username", option(build, "username", NULL));
        json_object_set_string_member(build->request, "password",
                                      private_option(build, "password"));
    }
    return build_mail(build, error);
}

/* ------------------------------------------------------------------ HTTP */

static void
add_header(Build *build, const char *name, const char *value)
{
    g_autofree char *text = notify_header_text(value);
    g_autofree char *line = g_strdup_printf("%s: %s", name, g_strstrip(text));

    json_array_add_string_element(q_json_array(build->request, "headers"), line);
}

static void
begin_http(Build *build, const char *method, const char *url)
{
    g_autofree char *upper = g_ascii_strup(method, -1);

    json_object_set_string_member(build->request, "kind", "http");
    json_object_set_string_member(build->request, "method", upper);
    json_object_set_string_member(build->request, "url", url);
    json_object_set_array_member(build->request, "headers", json_array_new());
    if (build->context->http_proxy != NULL) {
        json_object_set_string_member(build->request, "proxy", build->context->http_proxy);
        add_mask(build, build->context->http_proxy); /* it may have a password */
    }
    add_header(build, "X-Quorate-Id", build->event->id);
}

/* The fence is longer than any run of backticks in @text, which therefore cannot close it. */
static char *
fenced(const char *text)
{
    size_t longest = 2;

    for (const char *at = strchr(text, '`'); at != NULL; at = strchr(at, '`')) {
        size_t run = strspn(at, "`");
        longest = MAX(longest, run);
        at += run;
    }
    g_autofree char *fence = g_strnfill(longest + 1, '`');
    return g_strdup_printf("%s\n%s\n%s", fence, text, fence);
}

static bool
build_gotify(Build *build, GError **error)
{
    static const int priorities[] = { [NOTIFY_INFO] = 1,
                                      [NOTIFY_NOTICE] = 3,
                                      [NOTIFY_UNKNOWN] = 3,
                                      [NOTIFY_WARNING] = 5,
                                      [NOTIFY_ERROR] = 9 };
    const char *server = option(build, "server", ""), *token = private_option(build, "token");
    g_autofree char *url =
        g_strconcat(server, g_str_has_suffix(server, "/") ? "" : "/", "message", NULL);
    g_autofree char *bearer = g_strconcat("Bearer ", token, NULL);
    g_autofree char *message = fenced(build->event->message);
    g_autoptr(GString) body = g_string_new("{\"title\":");

    if (*token == '\0') {
        return q_set_error(error, Q_ERROR_INVALID, "option 'token' is missing");
    }
    begin_http(build, "POST", url);
    add_header(build, "Authorization", bearer);
    add_header(build, "X-Gotify-Key", token);
    add_header(build, "Content-Type", "application/json");
    q_json_write_string(body, build->event->title);
    g_string_append(body, ",\"message\":");
    q_json_write_string(body, message);
    g_string_append_printf(
        body,
        ",\"priority\":%d,\"extras\":{\"client::display\":{\"contentType\":\"text/markdown\"}}}",
        priorities[build->event->severity]);
    json_object_set_string_member(build->request, "body", body->str);
    return true;
}

static GHashTable *
read_secrets(Build *build)
{
    GHashTable *secrets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    const QSection *section = notify_config_private(build->context->config, build->target);
    g_auto(GStrv) entries = section != NULL ? q_section_get_all(section, "secret") : NULL;

    for (char **entry = entries; entry != NULL && *entry != NULL; entry++) {
        g_autofree char *name = NULL, *value = NULL;

        if (notify_pair_parse(*entry, &name, &value, NULL) && value != NULL) {
            add_mask(build, value);
            g_hash_table_insert(secrets, g_steal_pointer(&name), g_steal_pointer(&value));
        }
    }
    return secrets;
}

/* A secret can be the whole URL, of which libcurl's errors quote the host. */
static void
mask_host(Build *build, const char *url)
{
    g_autofree char *host = NULL;

    if (!g_uri_split(url, G_URI_FLAGS_PARSE_RELAXED | G_URI_FLAGS_ENCODED, NULL, NULL, &host, NULL,
                     NULL, NULL, NULL, NULL)
        || host == NULL) {
        return;
    }
    JsonArray *mask = q_json_array(build->request, "mask");
    for (guint i = 0; i < json_array_get_length(mask); i++) {
        if (strstr(json_array_get_string_element(mask, i), host) != NULL) {
            add_mask(build, host);
            return;
        }
    }
}

/* @is_json: (out): whether the Content-Type is JSON */
static bool
add_webhook_headers(Build *build, GHashTable *secrets, bool *is_json, GError **error)
{
    g_auto(GStrv) entries = q_section_get_all(build->target, "header");

    for (char **entry = entries; *entry != NULL; entry++) {
        g_autofree char *name = NULL, *text = NULL;
        g_autofree char *value =
            notify_pair_parse(*entry, &name, &text, error) ? notify_template_render(
                text != NULL ? text : "", build->event, secrets, NOTIFY_INSERT_PLAIN, error)
                                                           : NULL;

        if (value == NULL) {
            return false;
        }
        if (g_ascii_strcasecmp(name, "Content-Type") == 0) {
            *is_json = g_regex_match_simple("^[^;]*[/+]json\\s*(;|$)", value, G_REGEX_CASELESS, 0);
        }
        add_header(build, name, value);
    }
    return true;
}

static bool
build_webhook(Build *build, GError **error)
{
    g_autoptr(GHashTable) secrets = read_secrets(build);
    g_autofree char *url = notify_template_render(option(build, "url", ""), build->event, secrets,
                                                  NOTIFY_INSERT_URL, error);
    bool is_json = false;

    if (url == NULL) {
        return false;
    }
    /* A secret that was encoded with `echo | base64` ends in a newline. */
    mask_host(build, g_strchomp(url));
    begin_http(build, option(build, "method", "post"), url);
    if (!add_webhook_headers(build, secrets, &is_json, error)) {
        return false;
    }
    g_autofree char *text = notify_base64_text(option(build, "body", ""), error);
    g_autofree char *body =
        text != NULL ? notify_template_render(
            text, build->event, secrets, is_json ? NOTIFY_INSERT_JSON : NOTIFY_INSERT_PLAIN, error)
                     : NULL;
    if (body == NULL) {
        return false;
    }
    json_object_set_string_member(build->request, "body", body);
    return true;
}

/* ------------------------------------------------------------------ any target */

JsonObject *
notify_request_new(const NotifyContext *context, const char *target, const NotifyEvent *event,
                   GError **error)
{
    g_autoptr(JsonObject) request = json_object_new();
    Build build = { .context = context, .event = event, .request = request };

    json_object_set_array_member(request, "mask", json_array_new());
    if (strcmp(target, NOTIFY_MAILTO_TARGET) != 0) {
        build.target = notify_config_find(context->config, NOTIFY_TARGET_TYPES, target, error);
        if (build.target == NULL || !check_target(build.target, error)) {
            return NULL;
        }
    }
    const char *type = build.target != NULL ? q_section_type(build.target) : "sendmail";
    bool built = strcmp(type, "sendmail") == 0 ? build_sendmail(&build, error)
                 : strcmp(type, "smtp") == 0   ? build_smtp(&build, error)
                 : strcmp(type, "gotify") == 0 ? build_gotify(&build, error)
                                               : build_webhook(&build, error);
    return built ? g_steal_pointer(&request) : NULL;
}

char *
notify_request_mask(JsonObject *request, const char *text)
{
    JsonArray *mask = q_json_array(request, "mask");
    GString *out = g_string_new(NULL);

    while (*text != '\0') {
        size_t longest = 0;

        for (guint i = 0; i < json_array_get_length(mask); i++) {
            const char *secret = json_array_get_string_element(mask, i);

            if (g_str_has_prefix(text, secret)) {
                longest = MAX(longest, strlen(secret));
            }
        }
        if (longest > 0) {
            g_string_append(out, "<masked>");
            text += longest;
        } else {
            g_string_append_c(out, *text++);
        }
    }
    return g_string_free(out, FALSE);
}
