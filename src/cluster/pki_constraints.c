#include "cluster/pki_constraints.h"
#include <arpa/inet.h>
#include <gnutls/crypto.h>
#include <gnutls/x509.h>
#include <string.h>

constexpr size_t SERIAL_BYTES = 16;
constexpr size_t ADDRESS_MAX_BYTES = 16;

/* No public site has these, and a node can change among them without a new certificate of the CA.
 */
static const char *const private_networks[] = {
    "10.0.0.0/8",     "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
    "192.168.0.0/16", "::1/128",       "fc00::/7",    "fe80::/10",
};

G_DEFINE_AUTO_CLEANUP_FREE_FUNC(gnutls_x509_crt_t, gnutls_x509_crt_deinit, nullptr)
G_DEFINE_AUTO_CLEANUP_FREE_FUNC(gnutls_x509_privkey_t, gnutls_x509_privkey_deinit, nullptr)
G_DEFINE_AUTO_CLEANUP_FREE_FUNC(gnutls_x509_name_constraints_t, gnutls_x509_name_constraints_deinit,
                                nullptr)

static gnutls_datum_t
datum(const char *text)
{
    return (gnutls_datum_t){ (unsigned char *)text, (unsigned)strlen(text) };
}

/* Returns: GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE if the certificate has no constraints */
static int
load(const char *ca, gnutls_x509_crt_t *crt, gnutls_x509_name_constraints_t *constraints)
{
    gnutls_datum_t pem = datum(ca);

    gnutls_x509_crt_init(crt);
    gnutls_x509_name_constraints_init(constraints);
    int rc = gnutls_x509_crt_import(*crt, &pem, GNUTLS_X509_FMT_PEM);
    return rc < 0 ? rc : gnutls_x509_crt_get_name_constraints(*crt, *constraints, 0, nullptr);
}

/* Returns: the length of the address in @bytes; 0 for a DNS name */
static unsigned
parse_address(const char *name, unsigned char *bytes)
{
    if (inet_pton(AF_INET, name, bytes) == 1) {
        return sizeof(struct in_addr);
    }
    return inet_pton(AF_INET6, name, bytes) == 1 ? sizeof(struct in6_addr) : 0;
}

static bool
permits(gnutls_x509_name_constraints_t constraints, const char *name)
{
    unsigned char bytes[ADDRESS_MAX_BYTES];
    gnutls_datum_t address = { bytes, parse_address(name, bytes) }, text = datum(name);

    return address.size > 0
               ? gnutls_x509_name_constraints_check(constraints, GNUTLS_SAN_IPADDRESS, &address)
               : gnutls_x509_name_constraints_check(constraints, GNUTLS_SAN_DNSNAME, &text);
}

bool
pki_ca_needs_names(const char *ca, const char *const *names)
{
    g_auto(gnutls_x509_crt_t) crt = nullptr;
    g_auto(gnutls_x509_name_constraints_t) constraints = nullptr;
    int rc = load(ca, &crt, &constraints);
    bool needs = rc == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;

    for (const char *const *name = names; rc == 0 && *name != nullptr; name++) {
        needs |= !permits(constraints, *name);
    }
    return needs && gnutls_x509_crt_check_issuer(crt, crt) != 0;
}

static int
permit_network(gnutls_x509_name_constraints_t constraints, const char *cidr)
{
    gnutls_datum_t network = { 0 };
    int rc = gnutls_x509_cidr_to_rfc5280(cidr, &network);

    if (rc == 0) {
        rc =
            gnutls_x509_name_constraints_add_permitted(constraints, GNUTLS_SAN_IPADDRESS, &network);
        gnutls_free(network.data);
    }
    return rc;
}

static int
permit(gnutls_x509_name_constraints_t constraints, const char *name)
{
    unsigned char bytes[ADDRESS_MAX_BYTES];
    unsigned length = parse_address(name, bytes);
    g_autofree char *cidr = g_strdup_printf("%s/%u", name, length * 8);
    gnutls_datum_t text = datum(name);

    return length > 0
               ? permit_network(constraints, cidr)
               : gnutls_x509_name_constraints_add_permitted(constraints, GNUTLS_SAN_DNSNAME, &text);
}

/* A type of name of which nothing is permitted is not constrained at all. */
static int
begin_constraints(gnutls_x509_crt_t crt, gnutls_x509_name_constraints_t constraints)
{
    int rc = permit(constraints, "localhost");

    for (size_t i = 0; rc == 0 && i < G_N_ELEMENTS(private_networks); i++) {
        rc = permit_network(constraints, private_networks[i]);
    }
    rc = rc < 0 ? rc : gnutls_x509_crt_set_version(crt, 3);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_SERVER, 0);
    return rc < 0 ? rc : gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_CLIENT, 0);
}

/* Clients refuse two certificates with the same issuer and serial number. */
static int
sign_again(gnutls_x509_crt_t crt, const char *key_pem)
{
    g_auto(gnutls_x509_privkey_t) key = nullptr;
    gnutls_datum_t pem = datum(key_pem);
    unsigned char serial[SERIAL_BYTES];
    int rc = gnutls_rnd(GNUTLS_RND_NONCE, serial, sizeof serial);

    serial[0] = (serial[0] & 0x7f) | 0x40; /* positive, and of fixed length */
    gnutls_x509_privkey_init(&key);
    rc = rc < 0 ? rc : gnutls_x509_privkey_import2(key, &pem, GNUTLS_X509_FMT_PEM, nullptr, 0);
    rc = rc < 0 ? rc : gnutls_x509_crt_set_serial(crt, serial, sizeof serial);
    return rc < 0 ? rc : gnutls_x509_crt_sign2(crt, crt, key, GNUTLS_DIG_SHA256, 0);
}

char *
pki_ca_constrain(const char *ca, const char *key, const char *const *names, GError **error)
{
    g_auto(gnutls_x509_crt_t) crt = nullptr;
    g_auto(gnutls_x509_name_constraints_t) constraints = nullptr;
    gnutls_datum_t pem = { 0 };
    int rc = load(ca, &crt, &constraints);

    if (rc == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
        rc = begin_constraints(crt, constraints);
    }
    for (const char *const *name = names; rc == 0 && *name != nullptr; name++) {
        rc = permits(constraints, *name) ? 0 : permit(constraints, *name);
    }
    rc = rc < 0 ? rc : gnutls_x509_crt_set_name_constraints(crt, constraints, 1);
    rc = rc < 0 ? rc : sign_again(crt, key);
    rc = rc < 0 ? rc : gnutls_x509_crt_export2(crt, GNUTLS_X509_FMT_PEM, &pem);
    if (rc < 0) {
        q_set_error(error, Q_ERROR_INVALID, "cannot limit the CA to the nodes' names: %s",
                    gnutls_strerror(rc));
        return nullptr;
    }
    char *text = g_strndup((const char *)pem.data, pem.size);
    gnutls_free(pem.data);
    return text;
}
