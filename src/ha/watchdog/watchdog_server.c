#include "ha/watchdog/watchdog_server.h"
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#include "ha/core/fencing/watchdog.h"
#include "ha/watchdog/watchdog_device.h"
#include "ha/watchdog/watchdog_holder.h"
#include "ha/watchdog/watchdog_measure.h"
#include "ha/watchdog/watchdog_wire.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/service.h"

enum {
    CLIENTS_MAX = 16,
    FIRST_CLIENT = 3,
    FILE_MAX_BYTES = 64 * 1024,
    FIRST_RELEASE_LATE_MS = 1000, /* what it assumed of every hardware device */
    PROMISE_GAP_MS = 600,         /* until the next promise, in normal operation */
    TIMEOUT_MAX_MS = 600000,
};

typedef struct {
    const WatchdogSettings *settings;
    Watchdog *rule;         /* who has promised what, and whether the device may be fed */
    WatchdogDevice *device; /* NULL: closed, or could not be opened again yet */
    pid_t holder;           /* our child that keeps the device open; 0: none */
    bool holder_failed;     /* that is in the log already */
    bool reset_tried;
    int timeout_ms;  /* H, and */
    int assumed_ms;  /* g, as the rule has them */
    int shortest_ms; /* the H that the device had when it was opened with the base timeout */
    int refused_ms;  /* a timeout that the device did not take */
    char *driver;
    WatchdogTraits traits;
    JsonObject *measurement; /* NULL: none */
    bool silent;             /* the device did not reset the host when it was tested */
    WatchdogMeasure *test;   /* under way: nothing is fed or promised */
    char *said;              /* the refusal that is in the log already */
    bool holding;            /* a deadline has come too near: not fed any more */
    int64_t check_ms;        /* of the next check, on CLOCK_BOOTTIME */
    struct pollfd poll[FIRST_CLIENT + CLIENTS_MAX]; /* stop, timer, listen, clients */
    int clients;
} Server;

static HaTime
now(void)
{
    return (HaTime){ q_clock_boot_ms(), q_clock_raw_ms() };
}

/* ------------------------------------------------------------------ timeout and lateness */

static int
base_timeout_ms(const Server *server)
{
    int fixed_s = server->settings->timeout_s;

    return fixed_s > 0 ? fixed_s * 1000 : WATCHDOG_BASE_TIMEOUT_MS;
}

static int
late_ms(const Server *server, int timeout_ms)
{
    return watchdog_lateness_ms(&server->traits, timeout_ms, NULL);
}

/* @driver: (transfer full) */
static void
set_driver(Server *server, char *driver)
{
    g_free(server->driver);
    server->traits.driver = server->driver = driver;
    server->silent = !watchdog_measure_apply(server->measurement, &server->traits);
}

static bool
write_report(const Server *server)
{
    g_autoptr(JsonObject) report = json_object_new();
    g_autoptr(GError) error = NULL;
    const char *source;
    int real_ms = watchdog_lateness_ms(&server->traits, server->timeout_ms, &source);

    json_object_set_string_member(report, "driver", server->driver);
    json_object_set_int_member(report, "timeout_ms",
                               watchdog_armed(server->rule) ? server->timeout_ms : 0);
    json_object_set_int_member(report, "shortest_ms",
                               MAX(server->shortest_ms, base_timeout_ms(server)));
    json_object_set_int_member(report, "late_ms", real_ms);
    json_object_set_string_member(report, "source", source);
    json_object_set_int_member(report, "check_ms", WATCHDOG_CHECK_MS);
    json_object_set_int_member(report, "assumed_ms", server->assumed_ms);
    if (server->measurement != NULL) {
        json_object_set_object_member(report, "test", json_object_ref(server->measurement));
    }
    g_autofree char *text = q_json_object_text(report, Q_JSON_COMPACT);
    if (!q_file_write_atomic(server->settings->report_path, text, strlen(text), 0644, &error)) {
        q_warn("%s", error->message);
    }
    return error == NULL;
}

/* Returns: whether the next watchdogd will know these times */
static bool
assume(Server *server, int timeout_ms, int assumed_ms)
{
    server->timeout_ms = timeout_ms;
    server->assumed_ms = assumed_ms;
    watchdog_set_device(server->rule, timeout_ms, assumed_ms);
    return write_report(server);
}

/* A deadline that was promised for a more punctual device is kept as before, so that an upgrade
 * does not reset the host. The real lateness applies once the LRM has made room for it. */
static void
assume_real_lateness(Server *server)
{
    int real_ms = late_ms(server, server->timeout_ms);

    if (real_ms < server->assumed_ms
        || (real_ms > server->assumed_ms
            && watchdog_may_set_device(server->rule, server->timeout_ms, real_ms + PROMISE_GAP_MS,
                                       now()))) {
        assume(server, server->timeout_ms, real_ms);
    }
}

/* Returns: false if the open deadlines or the device do not allow it */
static bool
set_timeout(Server *server, int timeout_ms)
{
    g_autoptr(GError) error = NULL;
    int old_ms = server->timeout_ms;
    int old_assumed_ms = server->assumed_ms;

    if (!watchdog_may_set_device(server->rule, timeout_ms, late_ms(server, timeout_ms), now())) {
        return false;
    }
    /* A successor feeds the device by opening it, so it must know a longer timeout beforehand. */
    bool set = (timeout_ms < old_ms || assume(server, timeout_ms, late_ms(server, timeout_ms)))
               && watchdog_device_set_timeout(server->device, timeout_ms / 1000, &error);
    if (set && watchdog_device_timeout_ms(server->device) > MAX(timeout_ms, old_ms)) {
        watchdog_device_set_timeout(server->device, old_ms / 1000, NULL); /* it rounded up */
    }
    int real_ms = watchdog_device_timeout_ms(server->device);
    assume(server, real_ms, real_ms == old_ms ? old_assumed_ms : late_ms(server, real_ms));
    if (real_ms != timeout_ms) {
        server->refused_ms = timeout_ms;
    }
    q_info("watchdog timeout is %d s (%d s requested)", real_ms / 1000, timeout_ms / 1000);
    return real_ms == timeout_ms;
}

/* S61. Without a deadline the timeout stays short: the next owner's W is not known. */
static void
follow_wish(Server *server, uint64_t wish_ms)
{
    int timeout_ms =
        watchdog_longest_timeout_ms(&server->traits, (int)MIN(wish_ms, TIMEOUT_MAX_MS));
    HaTime deadline;

    if (server->settings->timeout_s > 0) {
        timeout_ms = base_timeout_ms(server);
    }
    if (server->device != NULL && timeout_ms != server->timeout_ms
        && timeout_ms != server->refused_ms
        && watchdog_deadline(server->rule, (HaGeneration){ 0, 0 }, NULL, &deadline)) {
        set_timeout(server, timeout_ms);
    }
}

/* ------------------------------------------------------------------ the device */

static void
stop_holder(Server *server)
{
    watchdog_holder_stop(server->settings->holder_path);
    if (server->holder > 0) {
        kill(server->holder, SIGKILL); /* it may not have taken its lock yet */
        waitpid(server->holder, NULL, 0);
        server->holder = 0;
    }
}

/* S27. Also replaces a holder that was killed. */
static void
keep_holder(Server *server)
{
    g_autoptr(GError) error = NULL;

    if (server->holder > 0 && waitpid(server->holder, NULL, WNOHANG) != 0) {
        server->holder = 0;
    }
    if (server->holder > 0 || server->device == NULL || !watchdog_needs_holder(server->rule)) {
        return;
    }
    pid_t pid = watchdog_holder_start(server->settings->holder_path,
                                      watchdog_device_fd(server->device), &error);
    if (pid < 0 && !server->holder_failed) {
        q_warn("%s; retrying", error->message);
    }
    server->holder = MAX(pid, 0);
    server->holder_failed = pid < 0;
}

/* This feeds the device. The holder of an earlier watchdogd has to release it first. */
static WatchdogDevice *
take_device(Server *server, GError **error)
{
    const WatchdogSettings *s = server->settings;

    stop_holder(server);
    return watchdog_device_open(s->device_path, server->timeout_ms / 1000, s->accept_virtual,
                                watchdog_needs_holder(server->rule), error);
}

/* S27. If an earlier watchdogd died together with its holder, that fed the device, which may now
 * fire too late. */
static void
enforce_deadline(Server *server)
{
    const WatchdogSettings *s = server->settings;
    g_autoptr(GError) error = NULL;

    if (server->device != NULL || server->reset_tried
        || !watchdog_is_due(server->rule, WATCHDOG_FEED_MS, now())
        || watchdog_holder_runs(s->holder_path)) {
        return;
    }
    server->reset_tried = true;
    q_err("resetting this host: the deadline of the HA VMs has come, and the watchdog was closed");
    if (!watchdog_device_reset_host(s->device_path, &error)) {
        q_err("%s", error->message);
    }
}

/* Opens the device if it is not open. It tells the timeout that it really has. */
static bool
open_device(Server *server, GError **error)
{
    const WatchdogSettings *s = server->settings;

    if (server->device != NULL) {
        return true;
    }
    server->device = take_device(server, error);
    if (server->device == NULL) {
        return false;
    }
    keep_holder(server);
    if (server->timeout_ms == base_timeout_ms(server)) {
        server->shortest_ms = watchdog_device_timeout_ms(server->device);
    }
    set_driver(server, g_strdup(watchdog_device_driver(server->device)));
    assume(server, watchdog_device_timeout_ms(server->device), server->assumed_ms);
    assume_real_lateness(server);
    q_info("watchdog '%s' open, %d ms", s->device_path, server->timeout_ms);
    return true;
}

/* What the last watchdogd of this boot left: deadlines that still bind us (S28). */
static void
load(Server *server)
{
    const WatchdogSettings *s = server->settings;
    g_autofree char *text = q_file_read(s->deadlines_path, FILE_MAX_BYTES, NULL, NULL);
    g_autofree char *report_text = q_file_read(s->report_path, FILE_MAX_BYTES, NULL, NULL);
    g_autoptr(JsonObject) report =
        q_json_parse_object(report_text != NULL ? report_text : "{}", -1, NULL);
    bool running = text != NULL ? text[0] != '\0' : watchdog_device_runs(s->device_path);
    int timeout_ms = base_timeout_ms(server);
    int assumed_ms = MAX(s->granularity_ms, FIRST_RELEASE_LATE_MS);

    server->traits.configured_ms = s->granularity_ms;
    server->measurement = watchdog_measure_load(s->measurement_path);
    set_driver(server, watchdog_device_find_driver(s->device_path));
    server->rule = watchdog_new(timeout_ms, assumed_ms, text, running);
    if (running && report != NULL && q_json_int(report, "timeout_ms", 0) > 0) {
        timeout_ms = (int)q_json_int(report, "timeout_ms", 0);
        server->shortest_ms = (int)q_json_int(report, "shortest_ms", 0);
        assumed_ms = (int)q_json_int(report, "assumed_ms", assumed_ms);
    }
    assume(server, timeout_ms, assumed_ms);
    if (running) {
        q_info("taking over a running watchdog%s",
               text == NULL ? " that an unknown program started" : "");
    }
}

static void
feed(Server *server)
{
    g_autoptr(GError) error = NULL;

    if (!watchdog_armed(server->rule) || server->test != NULL) {
        return;
    }
    if (!watchdog_may_feed(server->rule, now())) {
        if (!server->holding) {
            q_warn("not feeding the watchdog: the deadline of the HA VMs is too near");
        }
        server->holding = true;
        return;
    }
    if (server->holding) {
        q_info("the deadline was extended: feeding the watchdog again");
    }
    server->holding = false;
    if (!open_device(server, &error) || !watchdog_device_feed(server->device, &error)) {
        q_err("%s", error->message);
    }
}

/* ------------------------------------------------------------------ requests */

/* What a successor would not know must not be fed upon: nothing is answered before this. */
static bool
save(Server *server, GError **error)
{
    g_autofree char *text = watchdog_text(server->rule);

    return q_file_write_atomic(server->settings->deadlines_path, text, strlen(text), 0600, error);
}

/* Nothing is promised yet and the device is not to be had: as if never armed. */
static void
disarm(Server *server)
{
    bool device_too;

    if (watchdog_close(server->rule, (HaGeneration){ 0, 0 }, &device_too, NULL)) {
        save(server, NULL);
    }
}

static bool
arm(Server *server, GError **error)
{
    if (watchdog_armed(server->rule) && server->device != NULL) {
        return watchdog_arm(server->rule, error);
    }
    /* Opening feeds once, which an open deadline may forbid. */
    if (watchdog_armed(server->rule) && !watchdog_may_feed(server->rule, now())) {
        return q_set_error(error, Q_ERROR_BUSY, "an earlier deadline is too near");
    }
    /* On record before the device runs: whoever comes after us knows that it is ours. */
    if (!watchdog_arm(server->rule, error) || !save(server, error)) {
        return false;
    }
    if (!open_device(server, error)) {
        disarm(server);
        return false;
    }
    return true;
}

/* Also while the device could not be opened again after our restart: a later deadline may allow it.
 */
static bool
promise(Server *server, HaGeneration owner, const WatchdogRequest *request, GError **error)
{
    HaTime deadline = { request->deadline_boot_ms, request->deadline_raw_ms };

    if (!watchdog_armed(server->rule)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "the watchdog is not open");
    }
    if (!watchdog_promise(server->rule, owner, deadline, now(), error) || !save(server, error)) {
        return false;
    }
    if (server->device == NULL) {
        feed(server);
    }
    keep_holder(server);
    assume_real_lateness(server);
    return true;
}

/* Only an open device can be closed in order: after our restart it may not be open yet. */
static bool
close_device(Server *server, GError **error)
{
    if (server->device == NULL) {
        server->device = take_device(server, error);
    }
    if (server->device == NULL) {
        return false;
    }
    stop_holder(server); /* the last close is the one that stops the device */
    g_clear_pointer(&server->device, watchdog_device_close);
    server->holding = false;
    assume(server, base_timeout_ms(server), late_ms(server, base_timeout_ms(server)));
    q_info("watchdog closed cleanly");
    return true;
}

static bool
close_owner(Server *server, HaGeneration owner, GError **error)
{
    g_autofree char *before = watchdog_text(server->rule);
    bool device_too = false;

    if (!watchdog_armed(server->rule)) {
        return true;
    }
    if (!watchdog_close(server->rule, owner, &device_too, error)) {
        return false;
    }
    if (device_too && !close_device(server, error)) {
        watchdog_free(server->rule); /* it runs on, so the promise stands */
        server->rule = watchdog_new(server->timeout_ms, server->assumed_ms, before, true);
        return false;
    }
    return save(server, error);
}

/* S55. Setting a timeout feeds the device, which must not delay it beyond a deadline. */
static bool
reset_soon(Server *server, GError **error)
{
    bool may_feed = watchdog_may_feed(server->rule, now());

    if (!watchdog_expire(server->rule, now())) {
        return q_set_error(error, Q_ERROR_INVALID, "a reset was requested without a deadline");
    }
    q_warn("quorate-lrmd requested a reset of this host");
    for (int seconds = 1; may_feed && server->device != NULL && seconds < server->timeout_ms / 1000;
         seconds++) {
        if (watchdog_device_set_timeout(server->device, seconds, NULL)) {
            break;
        }
    }
    return save(server, error);
}

static bool
begin_test(Server *server, GError **error)
{
    bool was_armed = watchdog_armed(server->rule);

    if (!arm(server, error)) {
        return false;
    }
    if (server->timeout_ms > base_timeout_ms(server)) {
        set_timeout(server, base_timeout_ms(server));
    }
    server->test = watchdog_measure_begin(server->settings->measurement_path, server->driver,
                                          server->timeout_ms, error);
    if (server->test != NULL) {
        watchdog_measure_fed(server->test);
        if (watchdog_may_feed(server->rule, now())
                ? watchdog_device_feed(server->device, error)
                : q_set_error(error, Q_ERROR_BUSY, "an earlier deadline is too near")) {
            q_warn("watchdog test: not feeding the device; it will reset this host");
            return true;
        }
    }
    g_clear_pointer(&server->test, watchdog_measure_free);
    if (!was_armed) {
        close_owner(server, (HaGeneration){ 0, 0 }, NULL);
    }
    return false;
}

static void
continue_test(Server *server)
{
    if (server->test == NULL || watchdog_measure_step(server->test)) {
        return;
    }
    g_clear_pointer(&server->test, watchdog_measure_free);
    g_clear_pointer(&server->measurement, json_object_unref);
    server->measurement = watchdog_measure_load(server->settings->measurement_path);
    set_driver(server, g_strdup(server->driver));
    close_owner(server, (HaGeneration){ 0, 0 }, NULL); /* refused while an owner has a deadline */
    write_report(server);
}

static bool
passed_last_test(const Server *server, GError **error)
{
    return !server->silent
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "the watchdog did not reset this host in its last test; fix it and "
                          "repeat 'ha-manager watchdog-test'");
}

static bool
check_closed_device(const Server *server, GError **error)
{
    const WatchdogSettings *s = server->settings;
    HaTime deadline;

    /* With a deadline it is our own device, which the next feed opens again. */
    return watchdog_deadline(server->rule, (HaGeneration){ 0, 0 }, NULL, &deadline)
           || watchdog_device_check(s->device_path, s->accept_virtual, error);
}

static bool
carry_out(Server *server, const WatchdogRequest *request, GError **error)
{
    HaGeneration owner = { request->epoch, request->sequence };

    /* A refused promise makes the LRM give up its lease, so that no HA VM starts here. */
    if (server->test != NULL && request->verb != WATCHDOG_ASK) {
        return q_set_error(error, Q_ERROR_DENIED, "the watchdog is being tested");
    }
    switch (request->magic == WATCHDOG_MAGIC ? request->verb : 0) {
    case WATCHDOG_ASK:
        return true;
    case WATCHDOG_ARM:
        return passed_last_test(server, error) && arm(server, error);
    case WATCHDOG_CHECK:
        return server->device != NULL
               || (passed_last_test(server, error) && check_closed_device(server, error));
    case WATCHDOG_TIMEOUT:
        follow_wish(server, request->sequence);
        return true;
    case WATCHDOG_TEST:
        return begin_test(server, error);
    case WATCHDOG_RESET:
        return reset_soon(server, error);
    case WATCHDOG_PROMISE:
        return promise(server, owner, request, error);
    case WATCHDOG_CLOSE:
        return close_owner(server, owner, error);
    default:
        return q_set_error(error, Q_ERROR_INVALID, "invalid watchdog request");
    }
}

static uint32_t
errno_of(const GError *error)
{
    static const struct {
        QError code;
        int errnum;
    } table[] = {
        { Q_ERROR_NOT_FOUND, ENODEV },       { Q_ERROR_BUSY, EBUSY },
        { Q_ERROR_UNSUPPORTED, EOPNOTSUPP }, { Q_ERROR_DENIED, EPERM },
        { Q_ERROR_TIMEOUT, ETIME },          { Q_ERROR_INVALID, EINVAL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(table); i++) {
        if (g_error_matches(error, Q_ERROR, table[i].code)) {
            return table[i].errnum;
        }
    }
    return EIO;
}

/* A local manager asks twice a second for what it needs. */
static void
say_once(Server *server, const char *why)
{
    if (g_strcmp0(server->said, why) != 0) {
        g_free(server->said);
        server->said = g_strdup(why);
        q_warn("watchdog request refused: %s", why);
    }
}

static void
answer(Server *server, int client, const WatchdogRequest *request)
{
    WatchdogAnswer reply = { .magic = WATCHDOG_MAGIC, .feed_check_ms = WATCHDOG_CHECK_MS };
    g_autoptr(GError) error = NULL;
    HaTime deadline;

    if (!carry_out(server, request, &error)) {
        say_once(server, error->message);
        reply.status = errno_of(error);
    } else if (request->verb != WATCHDOG_ASK && request->verb != WATCHDOG_CHECK) {
        g_clear_pointer(&server->said, g_free);
    }
    if (server->device != NULL) {
        reply.timeout_ms = watchdog_device_timeout_ms(server->device);
    }
    reply.granularity_ms = late_ms(server, server->timeout_ms);
    if (watchdog_deadline(server->rule, (HaGeneration){ 0, 0 }, NULL, &deadline)) {
        reply.deadline_ms = deadline.boot_ms;
    }
    if (send(client, &reply, sizeof reply, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
        q_warn("a watchdog client does not read its response: %s", g_strerror(errno));
    }
}

/* ------------------------------------------------------------------ sockets */

static int
listen_on(const char *path, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    unlink(path);
    mode_t mask = umask(0177);
    bool ok = fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0
              && listen(fd, CLIENTS_MAX) == 0;
    int saved = errno;
    umask(mask);
    if (!ok) {
        if (fd >= 0) {
            close(fd);
        }
        q_set_error_errno(error, saved, "cannot listen on '%s'", path);
        return -1;
    }
    return fd;
}

static void
take_client(Server *server)
{
    int fd = accept4(server->poll[2].fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

    if (fd >= 0 && server->clients == CLIENTS_MAX) {
        close(fd);
    } else if (fd >= 0) {
        server->poll[FIRST_CLIENT + server->clients++] = (struct pollfd){ fd, POLLIN };
    }
}

/* A client that goes away takes nothing with it: its promises stand. */
static void
serve_client(Server *server, int index)
{
    struct pollfd *slot = &server->poll[FIRST_CLIENT + index];
    WatchdogRequest request;
    ssize_t got = recv(slot->fd, &request, sizeof request, MSG_DONTWAIT);

    if (got == sizeof request) {
        answer(server, slot->fd, &request);
    } else if (got >= 0 || (errno != EAGAIN && errno != EINTR)) {
        close(slot->fd);
        *slot = server->poll[FIRST_CLIENT + --server->clients];
    }
}

static bool
is_check_due(Server *server)
{
    bool due = q_clock_boot_ms() >= server->check_ms;

    server->check_ms = due ? INT64_MAX : server->check_ms;
    return due;
}

/* A request may bring the next check forward, but never delays it. */
static void
schedule_check(Server *server)
{
    HaTime time = now();
    int64_t check_ms = time.boot_ms + watchdog_next_check_ms(server->rule, time);
    struct itimerspec once = { .it_value = { check_ms / 1000, check_ms % 1000 * 1000 * 1000 } };

    if (check_ms < server->check_ms) {
        server->check_ms = check_ms;
        timerfd_settime(server->poll[1].fd, TFD_TIMER_ABSTIME, &once, NULL); /* clears its expiry */
    }
}

static void
serve(Server *server)
{
    while (server->poll[0].revents == 0) {
        int wait_ms = server->test != NULL ? WATCHDOG_MEASURE_STEP_MS : -1;

        if (poll(server->poll, FIRST_CLIENT + server->clients, wait_ms) < 0) {
            continue;
        }
        continue_test(server);
        for (int i = server->clients - 1; i >= 0; i--) {
            if (server->poll[FIRST_CLIENT + i].revents != 0) {
                serve_client(server, i);
            }
        }
        if (server->poll[2].revents != 0) {
            take_client(server);
        }
        if (is_check_due(server)) {
            feed(server);
            keep_holder(server);
            enforce_deadline(server);
            q_notify("WATCHDOG=1");
        }
        schedule_check(server);
    }
}

bool
watchdog_server_run(const WatchdogSettings *settings, int stop_fd, GError **error)
{
    Server server = { .settings = settings };
    struct itimerspec at_once = { .it_value.tv_nsec = 1 };

    load(&server);
    int listening = listen_on(settings->socket_path, error);
    int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (listening < 0 || timer < 0 || timerfd_settime(timer, 0, &at_once, NULL) != 0) {
        return listening < 0 ? false : q_set_error_errno(error, errno, "no timer");
    }
    server.poll[0] = (struct pollfd){ stop_fd, POLLIN };
    server.poll[1] = (struct pollfd){ timer, POLLIN };
    server.poll[2] = (struct pollfd){ listening, POLLIN };
    q_notify("READY=1");
    serve(&server);
    g_clear_pointer(&server.test, watchdog_measure_free);

    /* With a promise open this is refused, and the device runs on for whoever reads the deadlines.
     */
    if (close_owner(&server, (HaGeneration){ 0, 0 }, NULL)) {
        g_clear_pointer(&server.device, watchdog_device_close);
    } else {
        q_warn("exiting while HA VMs run: the watchdog keeps running and is not fed");
        /* While a feed is allowed, the device is left free for a watchdogd of any version. */
        if (watchdog_may_feed(server.rule, now())) {
            stop_holder(&server);
        }
        g_clear_pointer(&server.device, watchdog_device_abandon);
    }
    watchdog_free(server.rule);
    g_clear_pointer(&server.measurement, json_object_unref);
    g_free(server.driver);
    g_free(server.said);
    unlink(settings->socket_path);
    for (int i = 1; i < FIRST_CLIENT + server.clients; i++) {
        close(server.poll[i].fd);
    }
    return true;
}
