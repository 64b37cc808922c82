#include "ha/beacon.h"
#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "ha/core/model/readiness.h"
#include "ha/watchdog/watchdog_client.h"
#include "ha/watchdog/watchdog_wire.h"
#include "sys/clock.h"

enum { MISSED_MAX = 2 }; /* checks in a row without a response; one may be a restart */

struct HaBeacon {
    CfsClient *cfs;
    int64_t renew_ms;
    bool sending;

    const char *watchdog_socket;
    int fd; /* a connection of its own, so that no promise waits behind a check; -1: none */
    bool asked;
    int missed;
    const char *fault;
};

/* ------------------------------------------------------------------ the watchdog */

static void
disconnect(HaBeacon *beacon)
{
    if (beacon->fd >= 0) {
        close(beacon->fd);
    }
    beacon->fd = -1;
    beacon->asked = false;
}

static void
read_check(HaBeacon *beacon)
{
    WatchdogAnswer answer;
    ssize_t got = recv(beacon->fd, &answer, sizeof answer, MSG_DONTWAIT);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (got != sizeof answer) {
        disconnect(beacon);
        return;
    }
    beacon->asked = false;
    beacon->missed = 0;
    beacon->fault = answer.status == 0       ? NULL
                    : answer.status == EPERM ? "the watchdog is being tested"
                                             : watchdog_client_reason(answer.status);
}

static void
connect_watchdogd(HaBeacon *beacon)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    g_strlcpy(address.sun_path, beacon->watchdog_socket, sizeof address.sun_path);
    beacon->fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (beacon->fd >= 0 && connect(beacon->fd, (struct sockaddr *)&address, sizeof address) != 0) {
        disconnect(beacon);
    }
}

static void
send_check(HaBeacon *beacon)
{
    WatchdogRequest request = { .magic = WATCHDOG_MAGIC, .verb = WATCHDOG_CHECK };
    bool unanswered = beacon->asked;

    if (beacon->fd < 0) {
        connect_watchdogd(beacon);
    }
    if (beacon->fd >= 0 && !beacon->asked) {
        beacon->asked = send(beacon->fd, &request, sizeof request, MSG_NOSIGNAL | MSG_DONTWAIT)
                        == sizeof request;
    }
    if (!beacon->asked) {
        disconnect(beacon);
    }
    if (unanswered || !beacon->asked) {
        beacon->missed = MIN(beacon->missed + 1, MISSED_MAX);
    }
    if (beacon->missed == MISSED_MAX) {
        beacon->fault =
            unanswered ? "quorate-watchdogd does not respond" : "quorate-watchdogd is not running";
    }
}

const char *
ha_beacon_watchdog_fault(const HaBeacon *beacon)
{
    return beacon->fault;
}

/* ------------------------------------------------------------------ the key */

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ((HaBeacon *)data)->sending = false;
}

static void
publish(HaBeacon *beacon)
{
    bool is_lrm = beacon->watchdog_socket != NULL;
    g_autoptr(JsonObject) report = json_object_new();
    JsonObject *arguments = json_object_new();

    q_json_set_optional(report, "fault", beacon->fault);
    g_autofree char *text = q_json_object_text(report, Q_JSON_COMPACT);
    json_object_set_string_member(arguments, "key", is_lrm ? HA_READY_LRM_KEY : HA_READY_CRM_KEY);
    json_object_set_string_member(arguments, "text", text);
    json_object_set_string_member(arguments, "final", ""); /* cfsd removes it when we exit */
    beacon->sending = true;
    cfs_client_send(beacon->cfs, "status.set", arguments, on_published, beacon);
}

bool
ha_beacon_step(HaBeacon *beacon)
{
    int64_t now_ms = q_clock_boot_ms();
    bool is_due = now_ms >= beacon->renew_ms;
    const char *before = beacon->fault;

    if (beacon->asked) {
        read_check(beacon);
    }
    if (is_due) {
        beacon->renew_ms = now_ms + HA_READY_RENEW_MS;
    }
    if (is_due && beacon->watchdog_socket != NULL) {
        send_check(beacon);
    }
    bool changed = g_strcmp0(before, beacon->fault) != 0;
    if ((is_due || changed) && !beacon->sending) {
        publish(beacon);
    }
    return changed;
}

void
ha_beacon_connected(HaBeacon *beacon)
{
    publish(beacon);
}

HaBeacon *
ha_beacon_new(CfsClient *cfs, const char *watchdog_socket)
{
    HaBeacon *beacon = g_new0(HaBeacon, 1);

    *beacon = (HaBeacon){ .cfs = cfs, .watchdog_socket = watchdog_socket, .fd = -1 };
    return beacon;
}

void
ha_beacon_free(HaBeacon *beacon)
{
    if (beacon != NULL) {
        disconnect(beacon);
        g_free(beacon);
    }
}
