#pragma once
#include "notify/core/config.h"

/*
 * What one target is to be sent for one event, as the JSON object that quorate-send executes:
 *
 *   kind "sendmail"  from (absent: the default of sendmail), to: [address], body
 *   kind "smtp"      url, starttls, username, password, from, to: [address], body
 *   kind "http"      url, method, headers: ["Name: value"], body, proxy
 *
 * "mask" lists the texts that no error message may show.
 */

/* The target of an event that has its own recipients; no section can have this name. */
#define NOTIFY_MAILTO_TARGET "(mailto)"

typedef struct {
    NotifyConfig *config;
    GHashTable *addresses; /* user ID -> mail address, "" if the user has none */
    char *email_from;      /* (nullable) of datacenter.cfg */
    char *http_proxy;      /* (nullable) likewise */
    GTimeZone *zone;
} NotifyContext;

/** notify_request_new: Errors: Q_ERROR_NOT_FOUND: no such target; Q_ERROR_INVALID */
JsonObject *notify_request_new(const NotifyContext *context, const char *target,
                               const NotifyEvent *event, GError **error);

/** notify_request_mask: (transfer full): @text with "<masked>" in place of each secret */
char *notify_request_mask(JsonObject *request, const char *text);
