#include "ha/watchdog/watchdog_client.h"
#include <errno.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "ha/core/fencing/watchdog.h"
#include "ha/watchdog/watchdog_wire.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/loop.h"

enum { RETRY_MS = 100, TEST_WAIT_S = 3, FILE_MAX_BYTES = 64 * 1024 };

struct WatchdogClient {
    char *socket_path;
    char *deadlines_path;
    WatchdogNews news;
    gpointer data;
    int fd;
    GMainContext *context;
    GSource *readable;
    GSource *retry;

    WatchdogRequest asked;   /* under way; verb 0: nothing */
    WatchdogRequest promise; /* the newest, to be sent when there is a way; verb 0: none */
    WatchdogRequest done;    /* the newest that was answered; verb 0: none, or told already */
    uint32_t done_status;
    bool denied; /* the newest promise: it will not be kept */
    bool said_away;
    bool wants_reset; /* until watchdogd has responded to that */

    bool armed;
    uint32_t timeout_ms, granularity_ms;
    uint32_t wish_ms;   /* for the timeout; 0: none */
    HaGeneration owner; /* of the newest promise that was kept */
    HaTime deadline;
    char *why;
};

static gboolean on_retry(gpointer data);

/* ------------------------------------------------------------------ the connection */

static GSource *
attach(WatchdogClient *client, GSource *source, GSourceFunc func)
{
    g_source_set_callback(source, func, client, NULL);
    g_source_attach(source, client->context);
    return source;
}

static void
drop(WatchdogClient *client)
{
    q_source_clear(&client->readable);
    if (client->fd >= 0) {
        close(client->fd);
        client->fd = -1;
    }
    /* Unknown whether it was done; asking again does no harm. */
    client->asked.verb = 0;
    if (client->retry == NULL) {
        client->retry = attach(client, g_timeout_source_new(RETRY_MS), on_retry);
    }
}

const char *
watchdog_client_reason(uint32_t status)
{
    switch (status) {
    case ENODEV:
        return "no watchdog device; check the log of quorate-watchdogd";
    case EBUSY:
        return "the watchdog device is in use by another program, or was started by an unknown one";
    case EOPNOTSUPP:
        return "the watchdog device is not reliable; check the log of quorate-watchdogd";
    case ETIME:
        return "the last deadline has passed";
    default:
        return g_strerror(status);
    }
}

/* Not "not now", but "never": the generation's time is over, or nobody knows of it. */
static bool
is_denial(uint32_t status)
{
    return status == ETIME || status == EPERM || status == EINVAL || status == ENODEV;
}

static bool send_request(WatchdogClient *client, const WatchdogRequest *request);

static void
send_promise(WatchdogClient *client)
{
    if (client->wants_reset && client->asked.verb == 0) {
        send_request(client, &(WatchdogRequest){ .magic = WATCHDOG_MAGIC, .verb = WATCHDOG_RESET });
    } else if (client->promise.verb != 0 && client->asked.verb == 0) {
        send_request(client, &client->promise);
    }
}

static void
take_promise(WatchdogClient *client, uint32_t status)
{
    const WatchdogRequest *done = &client->done;

    if (status == 0) {
        client->owner = (HaGeneration){ done->epoch, done->sequence };
        client->deadline = (HaTime){ done->deadline_boot_ms, done->deadline_raw_ms };
    }
    if (client->promise.verb != 0 && memcmp(&client->promise, done, sizeof *done) == 0
        && (status == 0 || is_denial(status))) {
        client->promise.verb = 0;
        client->denied = status != 0;
    }
}

static void
take_answer(WatchdogClient *client, const WatchdogAnswer *answer)
{
    client->timeout_ms = answer->timeout_ms;
    client->granularity_ms = answer->granularity_ms;
    client->armed = answer->timeout_ms > 0;
    client->wants_reset = client->wants_reset && client->asked.verb != WATCHDOG_RESET;
    /* A refusal of these is not a fault of the device. */
    if (client->asked.verb == WATCHDOG_TIMEOUT || client->asked.verb == WATCHDOG_RESET) {
        client->asked.verb = 0;
        send_promise(client);
        return;
    }
    client->done = client->asked;
    client->done_status = answer->status;
    client->asked.verb = 0;
    g_free(client->why);
    client->why = answer->status != 0 ? g_strdup(watchdog_client_reason(answer->status)) : NULL;
    if (client->done.verb == WATCHDOG_PROMISE) {
        take_promise(client, answer->status);
    }
    if (client->done.verb == WATCHDOG_CLOSE && answer->status == 0) {
        client->owner = (HaGeneration){ 0, 0 };
        client->promise.verb = 0;
        client->wish_ms = 0;
    }
    send_promise(client);
    /* Right after a promise the deadline is farthest away, and a longer timeout fits. */
    if (client->done.verb == WATCHDOG_PROMISE && answer->status == 0 && client->asked.verb == 0
        && client->wish_ms != 0 && client->wish_ms != client->timeout_ms) {
        send_request(client, &(WatchdogRequest){ .magic = WATCHDOG_MAGIC,
                                                 .verb = WATCHDOG_TIMEOUT,
                                                 .sequence = client->wish_ms });
    }
}

static gboolean
on_readable(gint fd, GIOCondition condition, gpointer data)
{
    WatchdogClient *client = data;
    WatchdogAnswer answer = { 0 };
    ssize_t got = recv(fd, &answer, sizeof answer, MSG_DONTWAIT);

    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return G_SOURCE_CONTINUE;
    }
    if (got == (ssize_t)sizeof answer && answer.magic == WATCHDOG_MAGIC
        && client->asked.verb != 0) {
        take_answer(client, &answer);
        client->news(client->data);
        return G_SOURCE_CONTINUE;
    }
    drop(client);
    client->news(client->data);
    return G_SOURCE_REMOVE;
}

static bool
send_request(WatchdogClient *client, const WatchdogRequest *request)
{
    if (client->fd < 0
        || send(client->fd, request, sizeof *request, MSG_NOSIGNAL | MSG_DONTWAIT)
               != sizeof *request) {
        if (client->fd >= 0) {
            drop(client);
        }
        return false;
    }
    client->asked = *request;
    return true;
}

static bool
open_socket(WatchdogClient *client)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    WatchdogRequest ask = { .magic = WATCHDOG_MAGIC, .verb = WATCHDOG_ASK };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    g_strlcpy(address.sun_path, client->socket_path, sizeof address.sun_path);
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) != 0) {
        if (fd >= 0) {
            close(fd);
        }
        return false;
    }
    client->fd = fd;
    client->readable =
        attach(client, g_unix_fd_source_new(fd, G_IO_IN), G_SOURCE_FUNC(on_readable));
    send_request(client, &ask);
    return true;
}

static gboolean
on_retry(gpointer data)
{
    WatchdogClient *client = data;

    if (!open_socket(client)) {
        if (!client->said_away) {
            q_warn("quorate-watchdogd does not respond on %s", client->socket_path);
            client->said_away = true;
        }
        return G_SOURCE_CONTINUE;
    }
    client->said_away = false;
    if (client->fd >= 0) { /* else its first request could not be sent */
        q_source_clear(&client->retry);
    }
    client->news(client->data);
    return G_SOURCE_CONTINUE;
}

/* ------------------------------------------------------------------ requests */

static bool
same(const WatchdogRequest *a, const WatchdogRequest *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

static HaOutcome
ask(WatchdogClient *client, uint32_t verb, HaGeneration owner, HaTime deadline)
{
    WatchdogRequest request = {
        .magic = WATCHDOG_MAGIC,
        .verb = verb,
        .epoch = owner.epoch,
        .sequence = owner.sequence,
        .deadline_boot_ms = deadline.boot_ms,
        .deadline_raw_ms = deadline.raw_ms,
    };

    if (client->done.verb != 0 && same(&client->done, &request)) {
        client->done.verb = 0;
        return client->done_status == 0 ? HA_DONE : HA_REFUSED;
    }
    if (client->asked.verb != 0) {
        return HA_PENDING; /* this one, or one before it */
    }
    return send_request(client, &request) ? HA_PENDING : HA_REFUSED;
}

HaOutcome
watchdog_client_arm(WatchdogClient *client)
{
    /* Armed means open *now*: after a restart of watchdogd it is asked again. */
    if (client->armed && client->fd >= 0) {
        return HA_DONE;
    }
    return ask(client, WATCHDOG_ARM, (HaGeneration){ 0, 0 }, (HaTime){ 0, 0 });
}

HaOutcome
watchdog_client_promise(WatchdogClient *client, HaGeneration owner, HaTime deadline)
{
    if (ha_generation_compare(client->owner, owner) == 0
        && client->deadline.boot_ms >= deadline.boot_ms
        && client->deadline.raw_ms >= deadline.raw_ms) {
        return HA_DONE;
    }
    if (client->denied) {
        client->denied = false;
        return HA_REFUSED;
    }
    /* Kept until it is answered, also over a restart of watchdogd: the newest is all that counts.
     */
    client->promise = (WatchdogRequest){
        .magic = WATCHDOG_MAGIC,
        .verb = WATCHDOG_PROMISE,
        .epoch = owner.epoch,
        .sequence = owner.sequence,
        .deadline_boot_ms = deadline.boot_ms,
        .deadline_raw_ms = deadline.raw_ms,
    };
    send_promise(client);
    return HA_PENDING;
}

HaOutcome
watchdog_client_close(WatchdogClient *client, HaGeneration owner)
{
    return ask(client, WATCHDOG_CLOSE, owner, (HaTime){ 0, 0 });
}

void
watchdog_client_reset(WatchdogClient *client)
{
    client->wants_reset = true;
    send_promise(client);
}

void
watchdog_client_wish(WatchdogClient *client, int timeout_ms)
{
    client->wish_ms = (uint32_t)timeout_ms;
}

bool
watchdog_client_open(const WatchdogClient *client)
{
    return client->armed;
}

int
watchdog_client_timeout_ms(const WatchdogClient *client)
{
    return client->timeout_ms;
}

int
watchdog_client_granularity_ms(const WatchdogClient *client)
{
    return client->granularity_ms;
}

const char *
watchdog_client_why(const WatchdogClient *client)
{
    return client->fd < 0 ? "quorate-watchdogd is not running" : client->why;
}

bool
watchdog_client_deadline(WatchdogClient *client, HaGeneration *owner, HaTime *deadline)
{
    g_autofree char *text = q_file_read(client->deadlines_path, FILE_MAX_BYTES, NULL, NULL);

    if (text == NULL || text[0] == '\0') {
        return false;
    }
    g_autoptr(Watchdog) kept = watchdog_new(0, 0, text, true);
    return watchdog_deadline(kept, (HaGeneration){ 0, 0 }, owner, deadline);
}

bool
watchdog_client_test(const char *socket_path, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    struct timeval wait = { .tv_sec = TEST_WAIT_S };
    WatchdogRequest request = { .magic = WATCHDOG_MAGIC, .verb = WATCHDOG_TEST };
    WatchdogAnswer answer;
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, socket_path, sizeof address.sun_path);
    bool answered = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) == 0
                    && connect(fd, (struct sockaddr *)&address, sizeof address) == 0
                    && send(fd, &request, sizeof request, MSG_NOSIGNAL) == sizeof request
                    && recv(fd, &answer, sizeof answer, 0) == (ssize_t)sizeof answer;
    int saved = errno;
    if (fd >= 0) {
        close(fd);
    }
    if (!answered) {
        return q_set_error_errno(error, saved, "quorate-watchdogd does not respond");
    }
    return answer.status == 0
           || q_set_error(error, Q_ERROR_UNSUPPORTED, "%s",
                          answer.status == EPERM ? "a test is already running"
                                                 : watchdog_client_reason(answer.status));
}

/* ------------------------------------------------------------------ life */

WatchdogClient *
watchdog_client_new(const char *socket_path, const char *deadlines_path, WatchdogNews news,
                    gpointer data)
{
    WatchdogClient *client = g_new0(WatchdogClient, 1);

    client->socket_path = g_strdup(socket_path);
    client->deadlines_path = g_strdup(deadlines_path);
    client->news = news;
    client->data = data;
    client->context = g_main_context_ref_thread_default();
    client->fd = -1;
    if (!open_socket(client)) {
        client->retry = attach(client, g_timeout_source_new(RETRY_MS), on_retry);
    }
    return client;
}

void
watchdog_client_free(WatchdogClient *client)
{
    if (client == NULL) {
        return;
    }
    q_source_clear(&client->readable);
    q_source_clear(&client->retry);
    g_main_context_unref(client->context);
    if (client->fd >= 0) {
        close(client->fd);
    }
    g_free(client->socket_path);
    g_free(client->deadlines_path);
    g_free(client->why);
    g_free(client);
}
