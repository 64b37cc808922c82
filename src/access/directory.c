#include "access/directory.h"
#include <ldap.h>
#include <string.h>
#include <sys/stat.h>
#include "access/core/entry.h"
#include "access/core/sync.h"
#include "access/realms.h"
#include "sys/file.h"
#include "sys/paths.h"

enum { ANSWER_S = 5, PASSWORD_MAX_BYTES = 4096, PAGE_ENTRIES = 500, PAGES_MAX = 200, PAGE_S = 60 };

static const char *const servers[] = { "server1", "server2" };

static void
ldap_end(LDAP *ldap)
{
    ldap_unbind_ext_s(ldap, NULL, NULL);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LDAP, ldap_end)

static bool
check(int code, const char *what, GError **error)
{
    return code == LDAP_SUCCESS
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED, "%s: %s", what, ldap_err2string(code));
}

/* ------------------------------------------------------------------ the connection */

static void
set_tls(LDAP *ldap, const QSection *realm)
{
    int demand =
        q_section_get_bool(realm, "verify", false) ? LDAP_OPT_X_TLS_DEMAND : LDAP_OPT_X_TLS_NEVER;
    const char *ca = q_section_get(realm, "capath", "/etc/ssl/certs");
    static const struct {
        const char *name;
        int version;
    } versions[] = { { "tlsv1", LDAP_OPT_X_TLS_PROTOCOL_TLS1_0 },
                     { "tlsv1_1", LDAP_OPT_X_TLS_PROTOCOL_TLS1_1 },
                     { "tlsv1_2", LDAP_OPT_X_TLS_PROTOCOL_TLS1_2 },
                     { "tlsv1_3", LDAP_OPT_X_TLS_PROTOCOL_TLS1_3 } };
    const char *cert = q_section_get(realm, "cert", NULL);
    const char *least = q_section_get(realm, "sslversion", "");
    int as_client = 0;
    struct stat info;

    ldap_set_option(ldap, LDAP_OPT_X_TLS_REQUIRE_CERT, &demand);
    if (stat(ca, &info) == 0) {
        ldap_set_option(
            ldap, S_ISDIR(info.st_mode) ? LDAP_OPT_X_TLS_CACERTDIR : LDAP_OPT_X_TLS_CACERTFILE, ca);
    }
    if (cert != NULL) {
        ldap_set_option(ldap, LDAP_OPT_X_TLS_CERTFILE, cert);
        ldap_set_option(ldap, LDAP_OPT_X_TLS_KEYFILE, q_section_get(realm, "certkey", cert));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(versions); i++) {
        if (strcmp(versions[i].name, least) == 0) {
            ldap_set_option(ldap, LDAP_OPT_X_TLS_PROTOCOL_MIN, &versions[i].version);
        }
    }
    ldap_set_option(ldap, LDAP_OPT_X_TLS_NEWCTX, &as_client);
}

static LDAP *
connect_to(const QSection *realm, const char *server, GError **error)
{
    const char *mode = realm_mode(realm);
    bool ldaps = strcmp(mode, "ldaps") == 0;
    bool brackets = strchr(server, ':') != NULL && server[0] != '[';
    g_autofree char *uri = g_strdup_printf(
        "%s://%s%s%s:%d", ldaps ? "ldaps" : "ldap", brackets ? "[" : "", server,
        brackets ? "]" : "", (int)q_section_get_int(realm, "port", ldaps ? LDAPS_PORT : LDAP_PORT));
    struct timeval limit = { .tv_sec = ANSWER_S };
    int version = LDAP_VERSION3;
    g_autoptr(LDAP) ldap = NULL;

    if (!check(ldap_initialize(&ldap, uri), uri, error)) {
        return NULL;
    }
    ldap_set_option(ldap, LDAP_OPT_PROTOCOL_VERSION, &version);
    ldap_set_option(ldap, LDAP_OPT_NETWORK_TIMEOUT, &limit);
    ldap_set_option(ldap, LDAP_OPT_TIMEOUT, &limit);
    ldap_set_option(ldap, LDAP_OPT_REFERRALS, LDAP_OPT_OFF);
    set_tls(ldap, realm);
    if (strcmp(mode, "ldap+starttls") == 0
        && !check(ldap_start_tls_s(ldap, NULL, NULL), uri, error)) {
        return NULL;
    }
    return g_steal_pointer(&ldap);
}

static int
bind_as(LDAP *ldap, const char *dn, const char *password)
{
    struct berval secret = { .bv_len = strlen(password), .bv_val = (char *)password };

    return ldap_sasl_bind_s(ldap, dn, LDAP_SASL_SIMPLE, &secret, NULL, NULL, NULL);
}

/* ------------------------------------------------------------------ who it is */

/* RFC 4515: what would be read as part of the filter. */
static char *
filter_escape(const char *text)
{
    GString *out = g_string_new(NULL);

    for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++) {
        if (strchr("*()\\/", *p) != NULL || *p >= 0x80) {
            g_string_append_printf(out, "\\%02x", *p);
        } else {
            g_string_append_c(out, *p);
        }
    }
    return g_string_free(out, FALSE);
}

static bool
is_ad(const QSection *realm)
{
    return strcmp(q_section_type(realm), "ad") == 0;
}

/* (transfer full): base_dn, else by the domain: example.org is dc=example,dc=org */
static char *
base_of(const QSection *realm)
{
    g_autoptr(GString) domain = g_string_new("dc=");

    g_string_append(domain, q_section_get(realm, "domain", ""));
    g_string_replace(domain, ".", ",dc=", 0);
    return g_strdup(q_section_get(realm, "base_dn", is_ad(realm) ? domain->str : ""));
}

/* (transfer full): finds whom a login as @name is of */
static char *
user_filter(const QSection *realm, const char *name)
{
    const char *more = q_section_get(realm, "filter", "");
    g_autofree char *escaped = filter_escape(name);
    bool bare = *more != '\0' && *more != '(';

    if (is_ad(realm)) {
        g_autofree char *domain = filter_escape(q_section_get(realm, "domain", ""));
        return g_strdup_printf("(|(sAMAccountName=%s)(userPrincipalName=%s@%s))", escaped, escaped,
                               domain);
    }
    return g_strdup_printf("(&(%s=%s)%s%s%s)", q_section_get(realm, "user_attr", "uid"), escaped,
                           bare ? "(" : "", more, bare ? ")" : "");
}

/* Returns: (transfer full): the answer with one entry */
static LDAPMessage *
find(LDAP *ldap, const QSection *realm, const char *name, const char *const *wanted, GError **error)
{
    g_autofree char *base = base_of(realm), *filter = user_filter(realm, name);
    LDAPMessage *found = NULL;

    int code = ldap_search_ext_s(ldap, base, LDAP_SCOPE_SUBTREE, filter, (char **)wanted, 0, NULL,
                                 NULL, NULL, 2, &found);
    if (code == LDAP_SUCCESS && ldap_count_entries(ldap, found) == 1) {
        return found;
    }
    if (code == LDAP_SUCCESS) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, "the directory has %d entries for '%s'",
                    ldap_count_entries(ldap, found), name);
    } else {
        check(code, "searching for the user", error);
    }
    ldap_msgfree(found);
    return NULL;
}

static char *
find_dn(LDAP *ldap, const QSection *realm, const char *name, GError **error)
{
    static const char *const nothing[] = { LDAP_NO_ATTRS, NULL };
    LDAPMessage *found = find(ldap, realm, name, nothing, error);
    char *text = found != NULL ? ldap_get_dn(ldap, ldap_first_entry(ldap, found)) : NULL;
    char *dn = g_strdup(text);

    ldap_memfree(text);
    ldap_msgfree(found);
    return dn;
}

static bool
bind_to_search(LDAP *ldap, const QSection *realm, const char *password, GError **error)
{
    const char *dn = q_section_get(realm, "bind_dn", NULL);

    return dn == NULL || check(bind_as(ldap, dn, password), "binding as bind_dn", error);
}

static char *
search_password(const QSection *realm)
{
    g_autofree char *file = realms_password_file(q_section_id(realm));
    g_autofree char *path = g_strconcat(Q_PVE_DIR "/", file, NULL);
    char *text = q_file_read(path, PASSWORD_MAX_BYTES, NULL, NULL);

    return text != NULL ? g_strchomp(text) : g_strdup("");
}

static bool
check_at(const QSection *realm, const char *server, const char *name, const char *password,
         bool *answered, GError **error)
{
    g_autoptr(LDAP) ldap = connect_to(realm, server, error);
    g_autofree char *dn = NULL;

    if (ldap == NULL) {
        return false;
    }
    if (is_ad(realm)) {
        dn = g_strdup_printf("%s@%s", name, q_section_get(realm, "domain", ""));
    } else {
        g_autofree char *secret = search_password(realm);
        dn = bind_to_search(ldap, realm, secret, error) ? find_dn(ldap, realm, name, error) : NULL;
    }
    int code = dn != NULL ? bind_as(ldap, dn, password) : LDAP_SUCCESS;
    int last = LDAP_SUCCESS;
    ldap_get_option(ldap, LDAP_OPT_RESULT_CODE, &last);
    *answered = code != LDAP_SERVER_DOWN && code != LDAP_TIMEOUT && last != LDAP_SERVER_DOWN
                && last != LDAP_TIMEOUT;
    return dn != NULL && check(code, "wrong password, or no such user", error);
}

/* The server's last word tells whether it has nobody of that name, or cannot say. */
static bool
still_lets_at(const QSection *realm, const char *server, const char *name, int64_t since_s,
              GError **error)
{
    g_autoptr(LDAP) ldap = connect_to(realm, server, error);
    g_autofree char *secret = search_password(realm);
    bool lets = ldap != NULL && bind_to_search(ldap, realm, secret, error);
    LDAPMessage *found = lets ? find(ldap, realm, name, entry_attributes, error) : NULL;
    int last = LDAP_SERVER_DOWN;

    if (found == NULL) {
        if (ldap != NULL) {
            ldap_get_option(ldap, LDAP_OPT_RESULT_CODE, &last);
        }
        if (last != LDAP_SUCCESS && error != NULL) {
            (*error)->code = Q_ERROR_UNREACHABLE;
        }
        return false;
    }
    for (size_t i = 0; lets && entry_attributes[i] != NULL; i++) {
        struct berval **values =
            ldap_get_values_len(ldap, ldap_first_entry(ldap, found), entry_attributes[i]);
        if (values != NULL && values[0] != NULL) {
            g_autofree char *text = g_strndup(values[0]->bv_val, values[0]->bv_len);
            lets = entry_still_lets(entry_attributes[i], text, since_s, error);
        }
        ldap_value_free_len(values);
    }
    ldap_msgfree(found);
    return lets;
}

bool
directory_still_lets(const QSection *realm, const char *name, int64_t since_s, GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(servers); i++) {
        const char *server = q_section_get(realm, servers[i], NULL);
        g_autoptr(GError) why = NULL;

        if (server == NULL) {
            continue;
        }
        if (still_lets_at(realm, server, name, since_s, &why)) {
            return true;
        }
        if (why->code != Q_ERROR_UNREACHABLE) {
            return q_propagate_error(error, &why);
        }
    }
    return q_set_error(error, Q_ERROR_UNREACHABLE, "no server of the realm responded");
}

bool
directory_check(const QSection *realm, const char *name, const char *password, GError **error)
{
    g_autoptr(GError) why = NULL;

    /* A bind without password is anonymous, and always good. */
    if (*password == '\0') {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "no password");
    }
    for (size_t i = 0; i < G_N_ELEMENTS(servers); i++) {
        const char *server = q_section_get(realm, servers[i], NULL);
        bool answered = false;
        if (server == NULL) {
            continue;
        }
        g_clear_error(&why);
        if (check_at(realm, server, name, password, &answered, &why)) {
            return true;
        }
        if (answered) {
            break;
        }
    }
    return q_wrap_error(error, why, Q_ERROR_UNAUTHENTICATED, "%s",
                        why != NULL ? why->message : "the realm has no server");
}

bool
directory_try(const QSection *realm, const char *bind_password, GError **error)
{
    g_autoptr(GError) why = NULL;
    g_autoptr(LDAP) ldap = connect_to(realm, q_section_get(realm, "server1", ""), &why);
    g_autofree char *kept = bind_password == NULL ? search_password(realm) : NULL;
    bool anonymous = q_section_get(realm, "bind_dn", NULL) == NULL;

    if (ldap != NULL
        && (anonymous ? check(bind_as(ldap, NULL, ""), "connecting", &why)
                      : bind_to_search(ldap, realm, kept != NULL ? kept : bind_password, &why))) {
        return true;
    }
    return q_wrap_error(error, why, Q_ERROR_UNREACHABLE, "%s", why->message);
}

/* ------------------------------------------------------------------ everybody */

typedef struct Listing Listing;
struct Listing {
    LDAP *ldap;
    const char *base, *filter;
    const char *const *wanted; /* attributes; the first is the name */
    bool (*take)(const Listing *listing, LDAPMessage *found, SyncEntry *entry, GError **error);
    GPtrArray *entries;
    GHashTable *names; /* DN of a user, by dn_key() → its name */
};

static char **
values_of(LDAP *ldap, LDAPMessage *found, const char *attribute)
{
    struct berval **values = ldap_get_values_len(ldap, found, attribute);
    char **texts = g_new0(char *, ldap_count_values_len(values) + 1);

    for (int i = 0; values != NULL && values[i] != NULL; i++) {
        texts[i] = g_utf8_make_valid(values[i]->bv_val, (gssize)values[i]->bv_len);
    }
    ldap_value_free_len(values);
    return texts;
}

/* (transfer full): the same for all ways to write one DN */
static char *
dn_key(const char *dn)
{
    char *plain = NULL;

    ldap_dn_normalize(dn, LDAP_DN_FORMAT_LDAP, &plain, LDAP_DN_FORMAT_LDAPV3);
    char *key = g_ascii_strdown(plain != NULL ? plain : dn, -1);
    ldap_memfree(plain);
    return key;
}

static bool
take_user(const Listing *listing, LDAPMessage *found, SyncEntry *entry, GError **error)
{
    char *dn = ldap_get_dn(listing->ldap, found);

    if (dn == NULL) {
        return q_set_error(error, Q_ERROR_IO, "the directory sent an entry without a DN");
    }
    g_hash_table_insert(listing->names, dn_key(dn), entry->name);
    ldap_memfree(dn);
    for (int i = 0; i < SYNC_PROPERTIES; i++) {
        g_auto(GStrv) values = values_of(listing->ldap, found, listing->wanted[1 + i]);
        entry->properties[i] = g_strdup(values[0]);
    }
    return true;
}

/* Active Directory gives the members of a large group in portions: "member;range=0-1499". */
static bool
is_in_portions(LDAP *ldap, LDAPMessage *found)
{
    BerElement *at = NULL;
    bool portions = false;

    for (char *name = ldap_first_attribute(ldap, found, &at); name != NULL;
         name = ldap_next_attribute(ldap, found, at)) {
        portions = portions || strstr(name, ";range=") != NULL;
        ldap_memfree(name);
    }
    ber_free(at, 0);
    return portions;
}

static bool
take_group(const Listing *listing, LDAPMessage *found, SyncEntry *entry, GError **error)
{
    if (is_in_portions(listing->ldap, found)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "group '%s' has more members than the server returns in one response; "
                           "exclude it with group_filter",
                           entry->name);
    }
    for (const char *const *attribute = listing->wanted + 1; *attribute != NULL; attribute++) {
        g_auto(GStrv) values = values_of(listing->ldap, found, *attribute);
        for (char **value = values; *value != NULL; value++) {
            g_autofree char *key = strcmp(*attribute, "memberUid") != 0 ? dn_key(*value) : NULL;
            const char *name = key != NULL ? g_hash_table_lookup(listing->names, key) : *value;
            if (name != NULL) {
                g_ptr_array_add(entry->members, g_strdup(name));
            }
        }
    }
    return true;
}

/* @cookie: (inout): where the next page begins; empty behind the last */
static int
turn_page(LDAP *ldap, LDAPMessage *page, struct berval *cookie)
{
    LDAPControl **controls = NULL;
    int code = ldap_parse_result(ldap, page, NULL, NULL, NULL, NULL, &controls, 0);
    LDAPControl *paging = ldap_control_find(LDAP_CONTROL_PAGEDRESULTS, controls, NULL);
    ber_int_t count;

    ldap_memfree(cookie->bv_val);
    *cookie = (struct berval){ 0 };
    if (paging != NULL) {
        code = ldap_parse_pageresponse_control(ldap, paging, &count, cookie);
    }
    ldap_controls_free(controls);
    return code;
}

static bool
list_page(const Listing *listing, struct berval *cookie, GError **error)
{
    LDAP *ldap = listing->ldap;
    LDAPControl *controls[2] = { NULL };
    LDAPMessage *page = NULL;
    struct timeval limit = { .tv_sec = PAGE_S };

    ldap_create_page_control(ldap, PAGE_ENTRIES, cookie, 0, &controls[0]);
    int code = ldap_search_ext_s(ldap, listing->base, LDAP_SCOPE_SUBTREE, listing->filter,
                                 (char **)listing->wanted, 0, controls, NULL, &limit, 0, &page);
    bool good =
        check(code == LDAP_SUCCESS ? turn_page(ldap, page, cookie) : code, listing->base, error);
    for (LDAPMessage *found = good ? ldap_first_entry(ldap, page) : NULL; good && found != NULL;
         found = ldap_next_entry(ldap, found)) {
        g_auto(GStrv) names = values_of(ldap, found, listing->wanted[0]);
        good =
            names[0] == NULL
            || listing->take(listing, found, sync_entries_add(listing->entries, names[0]), error);
    }
    ldap_control_free(controls[0]);
    ldap_msgfree(page);
    return good;
}

static bool
list_all(const Listing *listing, GError **error)
{
    struct berval cookie = { 0 };
    bool good = list_page(listing, &cookie, error);

    for (int pages = 1; good && cookie.bv_len > 0; pages++) {
        good = pages < PAGES_MAX
                   ? list_page(listing, &cookie, error)
                   : q_set_error(error, Q_ERROR_FULL, "too many entries; narrow the filter");
    }
    ldap_memfree(cookie.bv_val);
    return good;
}

static char *
class_filter(const char *classes, const char *more)
{
    g_auto(GStrv) names = g_strsplit_set(classes, ",; ", -1);
    GString *filter = g_string_new("(&(|");

    for (char **name = names; *name != NULL; name++) {
        if (**name != '\0') {
            g_string_append_printf(filter, "(objectClass=%s)", *name);
        }
    }
    g_string_append_printf(filter, *more != '\0' && *more != '(' ? ")(%s))" : ")%s)", more);
    return g_string_free(filter, FALSE);
}

/* @pairs: "email=mailbox", … @attributes: (inout): by sync_properties; borrowed from @pairs */
static bool
map_attributes(char **pairs, const char **attributes, GError **error)
{
    for (char **pair = pairs; *pair != NULL; pair++) {
        size_t length = strcspn(g_strstrip(*pair), "=");
        g_autofree char *property = g_strndup(*pair, length);
        int i = 0;

        while (i < SYNC_PROPERTIES && strcmp(sync_properties[i], property) != 0) {
            i++;
        }
        if (i == SYNC_PROPERTIES || (*pair)[length] != '=') {
            return q_set_error(
                error, Q_ERROR_INVALID,
                "sync_attributes: '%s': expected firstname, lastname, email or comment=ATTRIBUTE",
                *pair);
        }
        attributes[i] = *pair + length + 1;
    }
    return true;
}

static bool
list_users(const QSection *realm, Listing listing, GError **error)
{
    bool ad = is_ad(realm);
    const char *wanted[] = { q_section_get(realm, "user_attr", ad ? "sAMAccountName" : "uid"),
                             "givenName",
                             "sn",
                             "mail",
                             "description",
                             NULL };
    g_auto(GStrv) pairs = g_strsplit(q_section_get(realm, "sync_attributes", ""), ",", -1);
    g_autofree char *filter =
        class_filter(q_section_get(realm, "user_classes", DIRECTORY_USER_CLASSES),
                     q_section_get(realm, "filter", ""));

    listing.filter = filter;
    listing.wanted = wanted;
    listing.take = take_user;
    return (map_attributes(pairs, wanted + 1, error) && list_all(&listing, error))
           || q_prefix_error(error, "listing users: ");
}

static bool
list_groups(const QSection *realm, Listing listing, GError **error)
{
    const char *wanted[] = { q_section_get(realm, "group_name_attr", "cn"), "member",
                             "uniqueMember", "memberUid", NULL };
    g_autofree char *filter =
        class_filter(q_section_get(realm, "group_classes", DIRECTORY_GROUP_CLASSES),
                     q_section_get(realm, "group_filter", ""));

    listing.base = q_section_get(realm, "group_dn", listing.base);
    listing.filter = filter;
    listing.wanted = wanted;
    listing.take = take_group;
    return list_all(&listing, error) || q_prefix_error(error, "listing groups: ");
}

static LDAP *
connect_to_any(const QSection *realm, GError **error)
{
    const char *dn = q_section_get(realm, "bind_dn", NULL);
    g_autofree char *secret = dn != NULL ? search_password(realm) : g_strdup("");
    g_autoptr(GError) why = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(servers); i++) {
        const char *server = q_section_get(realm, servers[i], NULL);
        if (server == NULL) {
            continue;
        }
        g_clear_error(&why);
        g_autoptr(LDAP) ldap = connect_to(realm, server, &why);
        if (ldap != NULL && check(bind_as(ldap, dn, secret), server, &why)) {
            return g_steal_pointer(&ldap);
        }
    }
    q_wrap_error(error, why, Q_ERROR_UNREACHABLE, "%s",
                 why != NULL ? why->message : "the realm has no server");
    return NULL;
}

bool
directory_list(const QSection *realm, GPtrArray *users, GPtrArray *groups, GError **error)
{
    g_autoptr(LDAP) ldap = connect_to_any(realm, error);
    g_autoptr(GHashTable) names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autofree char *base = base_of(realm);
    Listing listing = { .ldap = ldap, .base = base, .entries = users, .names = names };

    if (ldap == NULL || !list_users(realm, listing, error)) {
        return false;
    }
    listing.entries = groups;
    return groups == NULL || list_groups(realm, listing, error);
}
