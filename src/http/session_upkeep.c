#include "http/session_upkeep.h"
#include "access/sessions.h"
#include "http/upkeep.h"

constexpr int RETRY_MS = 5000;

static int
keep_sessions(gpointer unused)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-apid", nullptr);

    sessions_reload();
    return cfs != nullptr && sessions_publish(cfs, nullptr) ? 0 : RETRY_MS;
}

void
http_session_upkeep_start(void)
{
    http_upkeep_start(SESSIONS_FILE, keep_sessions, nullptr);
}
