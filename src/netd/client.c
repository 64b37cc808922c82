#include "netd/client.h"
#include <unistd.h>
#include "base/json_write.h"
#include "cfs/client/client_priv.h"
#include "sys/clock.h"

enum { RETRY_MS = 50 };

static JsonObject *
call_once(const char *op, JsonObject *arguments, int timeout_ms, GError **error)
{
    /* Without a socket, connecting would wait for a second. */
    g_autoptr(CfsClient) client = access(NETD_SOCKET, F_OK) == 0
                                      ? cfs_client_connect_path(NETD_SOCKET, "netd-client", NULL)
                                      : NULL;

    if (client == NULL) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "not connected");
        return NULL;
    }
    return cfs_client_call(client, op, arguments != NULL ? q_json_object_copy(arguments) : NULL,
                           timeout_ms, error);
}

JsonObject *
netd_call(const char *op, JsonObject *arguments, int timeout_ms, GError **error)
{
    g_autoptr(JsonObject) owned = arguments;
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;

    for (int64_t left_ms = timeout_ms; left_ms > 0; left_ms = deadline_ms - q_clock_mono_ms()) {
        g_autoptr(GError) cause = NULL;
        JsonObject *response = call_once(op, owned, (int)left_ms, &cause);

        if (response != NULL) {
            return response;
        }
        if (cause->code != Q_ERROR_UNREACHABLE && cause->code != Q_ERROR_UNKNOWN) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return NULL;
        }
        g_usleep(RETRY_MS * G_TIME_SPAN_MILLISECOND);
    }
    q_set_error(error, Q_ERROR_UNREACHABLE,
                "quorate-netd did not respond in time: check 'systemctl status quorate-netd'");
    return NULL;
}
