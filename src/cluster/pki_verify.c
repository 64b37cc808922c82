#include "cluster/pki_verify.h"
#include <glib.h>
#include <gnutls/x509.h>
#include <string.h>

typedef struct {
    gnutls_x509_crt_t *list;
    unsigned count;
} Certificates;

static Certificates
certificates_parse(const char *pem)
{
    gnutls_datum_t text = { .data = (unsigned char *)pem, .size = (unsigned)strlen(pem) };
    Certificates parsed = { 0 };

    if (gnutls_x509_crt_list_import2(&parsed.list, &parsed.count, &text, GNUTLS_X509_FMT_PEM, 0)
        < 0) {
        return (Certificates){ 0 };
    }
    return parsed;
}

static void
certificates_clear(Certificates *certificates)
{
    for (unsigned i = 0; i < certificates->count; i++) {
        gnutls_x509_crt_deinit(certificates->list[i]);
    }
    gnutls_free(certificates->list);
}

static bool
is_current(gnutls_x509_crt_t certificate, int64_t now_s)
{
    return gnutls_x509_crt_get_activation_time(certificate) <= now_s
           && now_s <= gnutls_x509_crt_get_expiration_time(certificate);
}

static bool
is_issued_by(gnutls_x509_crt_t certificate, gnutls_x509_crt_t authority)
{
    unsigned flags = GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DISABLE_TRUSTED_TIME_CHECKS;
    unsigned status = 0;

    return gnutls_x509_crt_verify(certificate, &authority, 1, flags, &status) == 0 && status == 0;
}

bool
pki_verify_node(const char *cert_pem, const char *authorities_pem, const char *node, int64_t now_s)
{
    Certificates shown = certificates_parse(cert_pem);
    Certificates authorities = certificates_parse(authorities_pem);
    bool valid = false;

    if (shown.count > 0 && is_current(shown.list[0], now_s)
        && (node == NULL || gnutls_x509_crt_check_hostname(shown.list[0], node) != 0)) {
        for (unsigned i = 0; i < authorities.count && !valid; i++) {
            valid = is_current(authorities.list[i], now_s)
                    && is_issued_by(shown.list[0], authorities.list[i]);
        }
    }
    certificates_clear(&shown);
    certificates_clear(&authorities);
    return valid;
}
