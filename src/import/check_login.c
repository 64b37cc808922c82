/* Who can log in after the import, by the rules of access/login.c. */
#include <string.h>
#include "access/core/tfa.h"
#include "access/realms.h"
#include "base/json_fields.h"
#include "base/sorted.h"
#include "base/text_lines.h"
#include "cfs/client/datacenter.h"
#include "import/check.h"
#include "import/factors.h"

#define USER_FILE "user.cfg"

static bool
is_usable(const char *kind, JsonObject *entry, bool has_webauthn_domain)
{
    JsonObject *content = q_json_object(entry, "entry");

    if (strcmp(kind, "totp") == 0) {
        return tfa_totp_is_valid(entry);
    }
    return strcmp(kind, "webauthn") == 0 && has_webauthn_domain && content != NULL
           && q_json_string(content, "credential", NULL) != NULL;
}

/* Adds the kinds of the enabled factors that no login accepts to @unusable.
 * Returns: whether @user has another one, apart from recovery keys */
static bool
sort_factors(JsonObject *user, bool has_webauthn_domain, GString *unusable)
{
    static const char *const kinds[] = { "totp", "webauthn", "u2f", "yubico" };
    bool any = false;

    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        JsonArray *entries = q_json_array(user, kinds[k]);

        for (guint i = 0; entries != NULL && i < json_array_get_length(entries); i++) {
            JsonObject *entry = q_json_object_at(entries, i);

            if (entry == NULL || !q_json_bool(entry, "enable", true)) {
                continue;
            }
            if (is_usable(kinds[k], entry, has_webauthn_domain)) {
                any = true;
            } else if (strstr(unusable->str, kinds[k]) == NULL) {
                g_string_append_printf(unusable, "%s%s", unusable->len > 0 ? ", " : "", kinds[k]);
            }
        }
    }
    return any;
}

static void
check_factors(const ImportCheck *check, const char *name, JsonObject *user)
{
    g_autofree char *options = import_source_text(check->source, DATACENTER_FILE);
    g_autoptr(QPropertyString) webauthn = datacenter_parts(options, "webauthn");
    bool has_domain = q_property_get(webauthn, "id", NULL) != NULL;
    g_autoptr(GString) unusable = g_string_new(NULL);
    bool has_usable = sort_factors(user, has_domain, unusable);

    if (unusable->len == 0) {
        return;
    }
    import_report_add(
        check->report, has_usable ? IMPORT_CHANGES : IMPORT_STOPS, IMPORT_TFA_FILE,
        "user '%s' %s: a second factor is not usable (%s). %s 'pveum user tfa delete %s', and "
        "enrol a new one",
        name, has_usable ? "loses a way to log in" : "cannot log in without a recovery key",
        unusable->str,
        !has_domain && strstr(unusable->str, "webauthn") != NULL
            ? "Set id= in the cluster option 'webauthn', or run"
            : "Run",
        name);
}

/* @factors: (nullable): the file is unreadable */
static void
check_user(const ImportCheck *check, const char *name, const QSectionConfig *realms,
           JsonObject *factors)
{
    const AccessUser *user = g_hash_table_lookup(check->users->users, name);
    const QSection *realm = q_section_config_find(realms, strrchr(name, '@') + 1);
    const char *type = realm != NULL ? q_section_type(realm) : "";
    JsonObject *own = factors != NULL ? tfa_user(factors, name, false) : NULL;
    g_autoptr(JsonObject) challenge = tfa_challenge(own);

    if (!q_is_word_of("pam pve ldap ad openid", type)) {
        import_report_add(check->report, IMPORT_STOPS, USER_FILE,
                          "user '%s' cannot log in: its realm is missing or unsupported", name);
    } else if (strcmp(type, "pam") == 0 && strcmp(name, ACCESS_ROOT) != 0) {
        import_report_add(check->report, IMPORT_CHANGES, USER_FILE,
                          "user '%s' needs a system account on each node", name);
    } else if (strcmp(type, "pve") == 0 && !import_has_file(check, "priv/shadow.cfg")) {
        import_report_add(check->report, IMPORT_STOPS, USER_FILE,
                          "user '%s' has no password: the source has no priv/shadow.cfg", name);
    }
    if (realm == NULL || factors == NULL || strcmp(type, "openid") == 0) {
        return;
    }
    if (challenge != NULL) {
        check_factors(check, name, own);
    } else if (q_section_get(realm, "tfa", NULL) != NULL) {
        import_report_add(
            check->report, IMPORT_STOPS, USER_FILE,
            "user '%s' cannot log in: its realm requires a second factor, and " IMPORT_TFA_FILE
            " has none for the user",
            name);
    } else if (*user->keys != '\0') {
        import_report_add(check->report, IMPORT_STOPS, USER_FILE,
                          "user '%s' cannot log in: its second factor is not in " IMPORT_TFA_FILE
                          ". Run \"pveum user modify %s --keys ''\", and enrol a new one",
                          name, name);
    }
}

static void
check_realm(const ImportCheck *check, const QSection *realm)
{
    static const char *const file_keys[] = { "capath", "cert", "certkey" };
    const char *id = q_section_id(realm);
    g_autofree char *password_file = realms_password_file(id);

    if (q_is_word_of("pam pve", q_section_type(realm))) {
        return;
    }
    if (q_section_get(realm, "bind_dn", NULL) != NULL && !import_has_file(check, password_file)) {
        import_report_add(check->report, IMPORT_STOPS, REALMS_FILE,
                          "realm '%s' has a bind_dn, but the source has no %s", id, password_file);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(file_keys); i++) {
        const char *path = q_section_get(realm, file_keys[i], NULL);

        if (path != NULL && !g_str_has_prefix(path, "/etc/pve/")) {
            import_report_add(check->report, IMPORT_CHANGES, REALMS_FILE,
                              "realm '%s' needs '%s' on each node, which the import does not copy",
                              id, path);
        }
    }
    import_report_add(check->report, IMPORT_UNCHECKED, REALMS_FILE,
                      "realm '%s' (%s): its server was not contacted; try a login", id,
                      q_section_type(realm));
}

void
import_check_logins(const ImportCheck *check)
{
    g_autofree char *realms_text = import_source_text(check->source, REALMS_FILE);
    g_autofree char *factors_text = import_source_text(check->source, IMPORT_TFA_FILE);
    g_autoptr(QSectionConfig) realms = realms_parse(realms_text != NULL ? realms_text : "");
    g_autoptr(JsonObject) factors = tfa_parse(factors_text != NULL ? factors_text : "", NULL);
    g_autoptr(GPtrArray) names = q_sorted_keys(check->users->users);
    GPtrArray *sections = q_section_config_sections(realms);

    if (factors == NULL) {
        import_report_add(check->report, IMPORT_STOPS, IMPORT_TFA_FILE,
                          "the file is not readable, so no user can log in with a password, not "
                          "even root@pam, until it is corrected or removed");
    }
    import_report_add_all(check->report, IMPORT_STOPS, REALMS_FILE,
                          q_section_config_warnings(realms));
    for (guint i = 0; i < sections->len; i++) {
        check_realm(check, sections->pdata[i]);
    }
    for (guint i = 0; i < names->len; i++) {
        check_user(check, names->pdata[i], realms, factors);
    }
}
