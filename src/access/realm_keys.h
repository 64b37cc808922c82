#pragma once
#include "base/section_config.h"

/* The types and options of realms: one table for the API and for the check of domains.cfg. */

enum { FOR_LDAP = 1, FOR_AD = 2, FOR_OPENID = 4, FOR_DIRECTORY = 3, FOR_ALL = 15 };

typedef struct {
    const char *name;
    unsigned types; /* the marks of those that have it */
    enum { REALM_STRING, REALM_BOOLEAN, REALM_INTEGER, REALM_ENUM } kind;
    uint16_t max_length;
    const char *def;
    const char *doc;
} RealmKey;

typedef struct {
    const char *type;
    unsigned mark;
    const char *needed[3];
} RealmType;

extern const RealmKey realm_keys[];
extern const RealmType realm_types[];
extern const size_t realm_key_count, realm_type_count;

const char *const *realm_key_values(const RealmKey *key); /* NULL unless it is a REALM_ENUM */

/** realm_check: adds a message to @warnings (element-type utf8) for each mistake in @realm. */
void realm_check(const QSection *realm, GPtrArray *warnings);
