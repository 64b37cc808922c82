#include "access/pam.h"
#include <security/pam_appl.h>
#include <shadow.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/cluster_time.h"

#define SERVICE "proxmox-ve-auth"
#define SERVICE_ELSE "login"

enum { DAY_S = 24 * 60 * 60, ENTRY_BYTES = 4096 };

/* Answers every question of PAM with the one secret. */
static int
converse(int count, const struct pam_message **messages, struct pam_response **responses,
         void *data)
{
    struct pam_response *replies = calloc((size_t)count, sizeof *replies);

    if (replies == NULL) {
        return PAM_BUF_ERR;
    }
    for (int i = 0; i < count; i++) {
        int style = messages[i]->msg_style;
        if (style == PAM_PROMPT_ECHO_OFF || style == PAM_PROMPT_ECHO_ON) {
            replies[i].resp = strdup(data);
        }
    }
    *responses = replies;
    return PAM_SUCCESS;
}

/* A failed login waits in the daemon's loop, not in a thread here. */
static void
no_delay(int status, unsigned delay_us, void *data)
{
}

/* @password (nullable): not asked for */
static bool
ask(const char *name, const char *password, const char *client, GError **error)
{
    const char *service = access("/etc/pam.d/" SERVICE, R_OK) == 0 ? SERVICE : SERVICE_ELSE;
    struct pam_conv conversation = { converse, (void *)(password != NULL ? password : "") };
    pam_handle_t *pam = NULL;
    int code = pam_start(service, name, &conversation, &pam);

    if (code != PAM_SUCCESS) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "cannot initialize PAM");
    }
    pam_set_item(pam, PAM_FAIL_DELAY, (const void *)no_delay);
    if (client != NULL) {
        pam_set_item(pam, PAM_RHOST, client);
    }
    if (password != NULL) {
        code = pam_authenticate(pam, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
    }
    if (code == PAM_SUCCESS) {
        code = pam_acct_mgmt(pam, PAM_SILENT | PAM_DISALLOW_NULL_AUTHTOK);
    }
    if (code != PAM_SUCCESS) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, "%s", pam_strerror(pam, code));
    }
    pam_end(pam, code);
    return code == PAM_SUCCESS;
}

bool
pam_check(const char *name, const char *password, const char *client, GError **error)
{
    return ask(name, password, client, error);
}

/* ------------------------------------------------------------------ later */

/* A password that is locked has a "!" before it. One that never was is none of ours: such an
 * account is let in by something else. */
static bool
is_locked(const struct spwd *entry)
{
    return entry->sp_pwdp != NULL && g_str_has_prefix(entry->sp_pwdp, "!$");
}

static bool
has_changed(const struct spwd *entry, int64_t since_s)
{
    struct stat info;
    int64_t system_ahead_s =
        (q_clock_system_base_ms() + q_clock_boot_ms() - q_clock_wall_ms()) / 1000;
    int64_t day = (since_s + system_ahead_s) / DAY_S;

    return entry->sp_lstchg > day
           || (entry->sp_lstchg == day && stat(SHADOW, &info) == 0
               && info.st_mtime - system_ahead_s > since_s);
}

bool
pam_still_lets(const char *name, int64_t since_s, GError **error)
{
    struct spwd entry, *found = NULL;
    char buffer[ENTRY_BYTES];

    if (!ask(name, NULL, NULL, error)) {
        return false;
    }
    if (getspnam_r(name, &entry, buffer, sizeof buffer, &found) != 0 || found == NULL) {
        return true; /* its password is kept elsewhere */
    }
    bool good = !is_locked(found) && !has_changed(found, since_s);
    explicit_bzero(buffer, sizeof buffer);
    return good
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                          "the password was changed or locked after the ticket was issued");
}
