#include "http/session_upkeep.h"
#include "access/sessions.h"

static bool
keep_sessions(JobRun *run, GError **error)
{
    sessions_reload();
    return run->cfs == nullptr || sessions_publish(run->cfs, error);
}

const JobRow http_session_job = {
    .name = "sessions",
    .action = "publish the ended sessions",
    .run = keep_sessions,
    .needs = JOB_NEEDS_NOTHING,
    .deadline_ms = 2 * 60 * 1000,
    .paths = { SESSIONS_FILE },
};
