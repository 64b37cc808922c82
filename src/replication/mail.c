#include "replication/mail.h"
#include <string.h>
#include "cfs/datacenter.h"
#include "replication/core/plan.h"
#include "replication/files.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

enum { SEND_MS = 30000, EMAIL_FIELD = 6 };

static char *
root_address(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "user.cfg", NULL, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, ":", -1);
        if (g_str_has_prefix(*line, "user:root@pam:") && g_strv_length(fields) > EMAIL_FIELD
            && *fields[EMAIL_FIELD] != '\0') {
            return g_strdup(fields[EMAIL_FIELD]);
        }
    }
    return g_strdup("root");
}

/* "": sendmail says who it is from. */
static char *
from_line(CfsClient *cfs)
{
    g_autofree char *from = datacenter_get(cfs, "email_from");

    return from != NULL && *from != '\0' ? g_strdup_printf("From: %s\n", from) : g_strdup("");
}

static char *
time_text(int64_t at_s)
{
    g_autoptr(GDateTime) time = at_s > 1 ? g_date_time_new_from_unix_local(at_s) : NULL;

    return time != NULL ? g_date_time_format(time, "%Y-%m-%d %H:%M:%S") : g_strdup("-");
}

static char *
letter(const ReplicationJob *job, const ReplicationState *state, const char *to)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autofree char *last = time_text(state->last_sync_s);
    g_autofree char *next = time_text(replication_next(job, state, true, zone));

    return g_strdup_printf("To: %s\n"
                           "Subject: Replication Job: '%s' failed\n"
                           "Content-Type: text/plain; charset=UTF-8\n\n"
                           "Replication job '%s' with target '%s' and schedule '%s' failed!\n\n"
                           "Last successful sync: %s\n"
                           "Next sync try: %s\n"
                           "Failure count: %d\n\n"
                           "Error:\n%s\n",
                           to, job->id, job->id, job->target, job->schedule, last, next,
                           state->fail_count, state->error);
}

static void
note_told(ReplicationState *state, gpointer data)
{
    state->told = state->fail_count;
}

void
replication_mail_failure(CfsClient *cfs, const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) error = NULL;

    replication_read_state(job->id, &state);
    /* A run that did not get the guest's lock ends, too, and is no new failure. */
    if (state.error == NULL || state.told == state.fail_count
        || !replication_should_mail(state.fail_count)
        || !replication_change_state(job->id, note_told, NULL, &error)) {
        return;
    }
    g_autofree char *to = root_address(cfs);
    g_autofree char *from = from_line(cfs), *rest = letter(job, &state, to);
    g_autofree char *text = g_strconcat(from, rest, NULL);
    const char *const argv[] = { "sendmail", "-i", "-t", NULL };
    if (!q_run_ok(argv, &(QRunOptions){ .input = text, .timeout_ms = SEND_MS }, NULL, &error)) {
        q_warn("job %s has failed %d times, and nobody could be told by mail: %s", job->id,
               state.fail_count, error->message);
    }
}
