#include <arpa/inet.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <string.h>
#include "cluster/pki.h"

enum { NAME_MAX_BYTES = 1024, IPV4_BYTES = 4 };

void
pki_info_free(PkiInfo *info)
{
    if (info != NULL) {
        g_free(info->subject);
        g_free(info->issuer);
        g_strfreev(info->names);
        g_free(info);
    }
}

/* "O=A\, Inc.,CN=B" becomes "/O=A, Inc./CN=B". */
static char *
take_name(int rc, gnutls_datum_t *name)
{
    if (rc != 0) {
        return g_strdup("");
    }
    GString *text = g_string_new("/");
    for (unsigned int i = 0; i < name->size; i++) {
        bool escaped = name->data[i] == '\\' && i + 1 < name->size;

        i += escaped;
        g_string_append_c(text, name->data[i] == ',' && !escaped ? '/' : (char)name->data[i]);
    }
    gnutls_free(name->data);
    return g_string_free(text, FALSE);
}

static char **
read_names(gnutls_x509_crt_t cert)
{
    GPtrArray *names = g_ptr_array_new();
    unsigned char name[NAME_MAX_BYTES];
    int type;

    for (unsigned int i = 0;; i++) {
        size_t size = sizeof name - 1;
        type = gnutls_x509_crt_get_subject_alt_name(cert, i, name, &size, NULL);
        if (type < 0) {
            break;
        }
        char text[INET6_ADDRSTRLEN];
        if (type == GNUTLS_SAN_DNSNAME) {
            g_ptr_array_add(names, g_strndup((char *)name, size));
        } else if (type == GNUTLS_SAN_IPADDRESS
                   && inet_ntop(size == IPV4_BYTES ? AF_INET : AF_INET6, name, text, sizeof text)
                          != NULL) {
            g_ptr_array_add(names, g_strdup(text));
        }
    }
    g_ptr_array_add(names, NULL);
    return (char **)g_ptr_array_free(names, FALSE);
}

static const char *
key_type(int algorithm)
{
    switch (algorithm) {
    case GNUTLS_PK_RSA:
        return "rsaEncryption";
    case GNUTLS_PK_ECDSA:
        return "id-ecPublicKey";
    default:
        return gnutls_pk_get_name(algorithm);
    }
}

PkiInfo *
pki_info(const char *pem, GError **error)
{
    gnutls_datum_t data = { (unsigned char *)pem, (unsigned int)strlen(pem) }, name;
    gnutls_x509_crt_t cert;
    PkiInfo *info = NULL;

    gnutls_x509_crt_init(&cert);
    int rc = gnutls_x509_crt_import(cert, &data, GNUTLS_X509_FMT_PEM);
    if (rc == 0) {
        info = g_new0(PkiInfo, 1);
        info->subject =
            take_name(gnutls_x509_crt_get_dn3(cert, &name, GNUTLS_X509_DN_FLAG_COMPAT), &name);
        info->issuer = take_name(
            gnutls_x509_crt_get_issuer_dn3(cert, &name, GNUTLS_X509_DN_FLAG_COMPAT), &name);
        info->names = read_names(cert);
        info->from_s = gnutls_x509_crt_get_activation_time(cert);
        info->until_s = gnutls_x509_crt_get_expiration_time(cert);
        info->key_type = key_type(gnutls_x509_crt_get_pk_algorithm(cert, &info->key_bits));
    } else {
        q_set_error(error, Q_ERROR_INVALID, "no certificate: %s", gnutls_strerror(rc));
    }
    gnutls_x509_crt_deinit(cert);
    return info;
}

bool
pki_check_pair(const char *chain, const char *key, GError **error)
{
    gnutls_datum_t chain_data = { (unsigned char *)chain, (unsigned int)strlen(chain) };
    gnutls_datum_t key_data = { (unsigned char *)key, (unsigned int)strlen(key) };
    gnutls_certificate_credentials_t credentials;
    int rc = gnutls_certificate_allocate_credentials(&credentials);

    if (rc >= 0) {
        rc = gnutls_certificate_set_x509_key_mem(credentials, &chain_data, &key_data,
                                                 GNUTLS_X509_FMT_PEM);
        gnutls_certificate_free_credentials(credentials);
    }
    if (rc == GNUTLS_E_CERTIFICATE_KEY_MISMATCH) {
        return q_set_error(error, Q_ERROR_INVALID, "the key does not match the first certificate");
    }
    return rc >= 0
           || q_set_error(error, Q_ERROR_INVALID, "cannot use the key with the certificates: %s",
                          gnutls_strerror(rc));
}
