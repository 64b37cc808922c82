#pragma once
#include "api/method.h"

/*
 * Who changed what, from where, with which result: calls of the API and commands, as lines of JSON
 * in /var/log/quorate/audit.log of the node that took them. The newest 2 MiB are kept, and 2
 * MiB of those before (trail_thin). GET /cluster/history reads those of all nodes.
 */
typedef struct {
    const char *user;    /* NULL: nobody has logged in */
    const char *client;  /* address; NULL: this machine */
    const char *program; /* "qm"; NULL: the API */
    ApiVerb verb;
    const char *path;        /* NULL: the method's own */
    const ApiMethod *method; /* (nullable): none was found */
    JsonObject *raw;         /* (nullable) as it came; secrets are left out of the record */
    const char *upid;        /* (nullable): of the task that was started */
    const GError *error;     /* NULL: done */
    bool is_login;           /* of @user; has a share of its own, and is read only by its path */
} ApiAudit;

void api_audit(const ApiAudit *what);

/** api_audit_parameters: (transfer full): " name=value …" as JSON, secrets as "*", long values cut
 */
char *api_audit_parameters(const ApiMethod *method, JsonObject *raw);

bool api_name_is_secret(const char *name); /* by its name: a password, a ticket, a key, … */

typedef struct {
    char *user, *path; /* (nullable): the user or a token of his; what the path begins with */
    int64_t since_s, until_s, limit;
} ApiAuditFilter;

/** api_audit_read: (transfer full): the newest records of this node that fit, newest first */
JsonArray *api_audit_read(const ApiAuditFilter *filter, const char *node);
