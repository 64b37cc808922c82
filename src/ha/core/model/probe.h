#pragma once
#include "base/error.h"
#include "base/property_string.h"

/*
 * How the health of a service is looked at, beside its process: the property `probe` in
 * ha/resources.cfg, "tcp,address=10.0.0.5,port=5432,failures=3".
 */
typedef enum {
    HA_PROBE_AGENT, /* the agent in the guest answers a ping */
    HA_PROBE_TCP,   /* something accepts a connection */
    HA_PROBE_HTTP,  /* something answers a GET with a status below 400 */
    HA_PROBE_PANIC, /* nothing is asked: only the panic device tells */
} HaProbeType;

typedef struct {
    HaProbeType type;
    char *address; /* TCP, HTTP; else NULL */
    int port;
    char *path;     /* HTTP */
    int interval_s; /* from the begin of one look to the next */
    int timeout_s;  /* of one look */
    int failures;   /* this many in a row count as one failure of the service */
    int grace_s;    /* after a start; ends with the first answer */
    bool quiet;     /* a failed look does not count while disk or network of the guest move */
} HaProbe;

extern const QPropertyRow ha_probe_rows[];

/** ha_probe_parse: @text checked in full. Errors: Q_ERROR_INVALID */
HaProbe *ha_probe_parse(const char *text, GError **error);
HaProbe *ha_probe_copy(const HaProbe *probe); /* NULL is fine, as with free() */
void ha_probe_free(HaProbe *probe);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaProbe, ha_probe_free)
const char *ha_probe_type_name(HaProbeType type);
