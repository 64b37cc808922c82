#pragma once
#include "base/error.h"

/* IPv4 and IPv6 addresses and networks as values. The structs have no padding and unused bytes are
 * zero, so they can be compared with memcmp(). */

typedef struct {
    uint8_t family;    /* 4 or 6; 0: no address */
    uint8_t bytes[16]; /* network byte order */
} QIp;

typedef struct {
    QIp address;
    uint8_t length;
} QCidr;

#define Q_IP_TEXT_MAX 52 /* with "/128" and the final NUL */

bool q_ip_parse(const char *text, QIp *address);
/** q_ip_text: Returns: @buffer */
const char *q_ip_text(const QIp *address, char buffer[Q_IP_TEXT_MAX]);
int q_ip_compare(const QIp *a, const QIp *b); /* IPv4 sorts first */
int q_ip_bits(const QIp *address);            /* 32 or 128 */

/** q_cidr_parse: "ADDRESS" or "ADDRESS/LENGTH". Host bits are kept: see q_cidr_network(). */
bool q_cidr_parse(const char *text, QCidr *prefix);
/** q_cidr_text: a single address has no "/LENGTH". Returns: @buffer */
const char *q_cidr_text(const QCidr *prefix, char buffer[Q_IP_TEXT_MAX]);
QCidr q_cidr_of(const QIp *address);       /* /32 or /128 */
QCidr q_cidr_network(const QCidr *prefix); /* host bits cleared */
QIp q_cidr_last(const QCidr *prefix);      /* host bits set */
bool q_cidr_contains(const QCidr *prefix, const QIp *address);
int q_cidr_compare(const QCidr *a, const QCidr *b); /* by address, then length */
bool q_cidr_overlaps(const QCidr *a, const QCidr *b);

/** q_ip_increment: Returns: false after the last address of the family */
bool q_ip_increment(QIp *address);

/* Texts that last until the end of the enclosing block. */
#define Q_IP_TEXT(address) q_ip_text((address), (char[Q_IP_TEXT_MAX]){ 0 })
#define Q_CIDR_TEXT(prefix) q_cidr_text((prefix), (char[Q_IP_TEXT_MAX]){ 0 })
