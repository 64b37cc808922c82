#include "access/realms.h"
#include "base/text_encoding.h"
#include "cfs/client/text.h"
#include "sys/file.h"
#include "sys/paths.h"

enum { FILE_MAX_BYTES = 1024 * 1024 };

QSectionConfig *
realms_parse(const char *text)
{
    static const char *const always[][2] = {
        { "pam", "Linux PAM accounts of the node" },
        { "pve", "Quorate cluster accounts" },
    };
    QSectionConfig *config = q_section_config_parse(text);

    for (size_t i = 0; i < G_N_ELEMENTS(always); i++) {
        if (q_section_config_find(config, always[i][0]) == NULL) {
            QSection *section = q_section_config_add(config, always[i][0], always[i][0], NULL);
            q_section_set(section, "comment", always[i][1]);
        }
    }
    return config;
}

QSectionConfig *
realms_read(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = cfs_read_mounted(REALMS_FILE, &error);

    if (!g_error_matches(error, Q_ERROR, Q_ERROR_INVALID)) {
        return realms_parse(text);
    }
    /* A file in another encoding adds no realm, but must not lift a required second factor. */
    size_t size = 0;
    g_autofree char *bytes = q_file_read(Q_PVE_DIR "/" REALMS_FILE, FILE_MAX_BYTES, &size, NULL);
    g_autofree char *converted = q_text_convert(bytes, size);
    g_autoptr(QSectionConfig) written = realms_parse(converted);
    QSectionConfig *realms = realms_parse(NULL);
    const GPtrArray *sections = q_section_config_sections(realms);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *same = q_section_config_find(written, q_section_id(sections->pdata[i]));

        q_section_set(sections->pdata[i], "tfa", q_section_get(same, "tfa", NULL));
    }
    g_ptr_array_add((GPtrArray *)q_section_config_warnings(realms), g_strdup(error->message));
    return realms;
}

char *
realms_password_file(const char *realm)
{
    return g_strdup_printf("priv/realm/%s.pw", realm);
}

char *
realms_client_key_file(const char *realm)
{
    return g_strdup_printf("priv/realm/%s.key", realm);
}

char *
realms_client_key(const QSection *realm)
{
    const char *written = q_section_get(realm, "client-key", NULL);
    g_autofree char *file = realms_client_key_file(q_section_id(realm));
    g_autofree char *path = g_build_filename(Q_PVE_DIR, file, NULL);

    return written != NULL ? g_strdup(written) : q_file_read(path, FILE_MAX_BYTES, NULL, NULL);
}

const char *
realm_mode(const QSection *realm)
{
    return q_section_get(realm, "mode",
                         q_section_get_bool(realm, "secure", false) ? "ldaps" : "ldap");
}
