#include "sys/logind.h"
#include <gio/gio.h>
#include <gio/gunixfdlist.h>
#include <string.h>
#include "sys/log.h"

#define NAME "org.freedesktop.login1"
#define PATH "/org/freedesktop/login1"
#define MANAGER NAME ".Manager"

enum { CALL_MS = 5000, RECONNECT_S = 10 };

struct QLogind {
    const char *who, *why;
    QLogindNews news;
    gpointer data;
    GCancellable *calls; /* cancelled when this is freed */
    GDBusConnection *bus;
    guint reconnect, watch, signals;
    char *owner;       /* logind's unique name on the bus; NULL: it is away */
    GUnixFDList *lock; /* held as long as the descriptor in it is open */
    bool preparing;    /* logind has announced a shutdown */
    QHostPlan told;
};

static bool
is_cancelled(const GError *error)
{
    return g_error_matches(error, G_IO_ERROR, G_IO_ERROR_CANCELLED);
}

/* ------------------------------------------------------------------ the lock */

static void
on_locked(GObject *bus, GAsyncResult *result, gpointer data)
{
    QLogind *logind = data;
    g_autoptr(GUnixFDList) lock = NULL;
    g_autoptr(GError) error = NULL;
    g_autoptr(GVariant) answer = g_dbus_connection_call_with_unix_fd_list_finish(
        G_DBUS_CONNECTION(bus), &lock, result, &error);

    if (answer != NULL)
        g_set_object(&logind->lock, lock);
    else if (!is_cancelled(error))
        q_warn(
            "cannot take a logind inhibitor lock; a shutdown is noticed when this unit stops: %s",
            error->message);
}

static void
take_lock(QLogind *logind)
{
    g_dbus_connection_call_with_unix_fd_list(
        logind->bus, logind->owner, PATH, MANAGER, "Inhibit",
        g_variant_new("(ssss)", "shutdown", logind->who, logind->why, "delay"),
        G_VARIANT_TYPE("(h)"), G_DBUS_CALL_FLAGS_NONE, CALL_MS, NULL, logind->calls, on_locked,
        logind);
}

void
q_logind_release(QLogind *logind)
{
    if (logind != NULL)
        g_clear_object(&logind->lock);
}

/* ------------------------------------------------------------------ what logind announces */

static void
tell(QLogind *logind, QHostPlan plan)
{
    if (plan == logind->told)
        return;
    logind->told = plan;
    logind->news(plan, logind->data);
}

/* Reboot and power-off mean different things for the guests: nothing is guessed. */
static void
announce(QLogind *logind, const char *kind)
{
    QHostPlan plan = q_service_parse_kind(kind);

    if (plan != Q_HOST_STAYS)
        tell(logind, plan);
    else
        q_logind_release(logind);
}

static void
stay(QLogind *logind)
{
    logind->preparing = false;
    tell(logind, Q_HOST_STAYS);
    take_lock(logind);
}

/* What a command has asked for stands here with the time 0, or with the one that has come. One
 * that is still to come is not what happens now: somebody has pressed the power button, say. */
static void
on_scheduled(GObject *bus, GAsyncResult *result, gpointer data)
{
    QLogind *logind = data;
    g_autoptr(GError) error = NULL;
    g_autoptr(GVariant) answer =
        g_dbus_connection_call_finish(G_DBUS_CONNECTION(bus), result, &error);
    g_autoptr(GVariant) value = NULL;
    const char *kind = "";
    guint64 at_us = 0;

    if (is_cancelled(error) || !logind->preparing)
        return;
    if (answer != NULL)
        g_variant_get(answer, "(v)", &value);
    if (value != NULL && g_variant_is_of_type(value, G_VARIANT_TYPE("(st)")))
        g_variant_get(value, "(&st)", &kind, &at_us);
    announce(logind, at_us <= (guint64)g_get_real_time() ? kind : "");
}

static void
ask_kind(QLogind *logind)
{
    g_dbus_connection_call(logind->bus, logind->owner, PATH, "org.freedesktop.DBus.Properties",
                           "Get", g_variant_new("(ss)", MANAGER, "ScheduledShutdown"),
                           G_VARIANT_TYPE("(v)"), G_DBUS_CALL_FLAGS_NONE, CALL_MS, logind->calls,
                           on_scheduled, logind);
}

static bool
is_signal(const char *name, GVariant *arguments, const char *wanted, const char *type)
{
    return strcmp(name, wanted) == 0 && g_variant_is_of_type(arguments, G_VARIANT_TYPE(type));
}

/* From systemd 255 on, a signal with the kind comes before the plain one. */
static void
on_signal(GDBusConnection *bus, const char *sender, const char *path, const char *interface,
          const char *name, GVariant *arguments, gpointer data)
{
    QLogind *logind = data;
    g_autoptr(GVariant) details = NULL;
    const char *kind;
    gboolean begins;

    if (logind->owner == NULL || g_strcmp0(sender, logind->owner) != 0)
        return; /* any user may send a signal of this name */
    if (is_signal(name, arguments, "PrepareForShutdownWithMetadata", "(ba{sv})")) {
        g_variant_get(arguments, "(b@a{sv})", &begins, &details);
        if (begins && g_variant_lookup(details, "type", "&s", &kind)) {
            logind->preparing = true;
            announce(logind, kind);
        }
    } else if (is_signal(name, arguments, "PrepareForShutdown", "(b)")) {
        g_variant_get(arguments, "(b)", &begins);
        if (!begins) {
            stay(logind);
        } else if (!logind->preparing) {
            logind->preparing = true;
            ask_kind(logind);
        }
    }
}

/* ------------------------------------------------------------------ the bus */

/* A logind that starts anew has forgotten a shutdown that it was delaying. */
static void
on_appeared(GDBusConnection *bus, const char *name, const char *owner, gpointer data)
{
    QLogind *logind = data;

    g_free(logind->owner);
    logind->owner = g_strdup(owner);
    stay(logind);
}

static void
on_vanished(GDBusConnection *bus, const char *name, gpointer data)
{
    g_clear_pointer(&((QLogind *)data)->owner, g_free);
}

static void
leave_bus(QLogind *logind)
{
    if (logind->bus == NULL)
        return;
    g_bus_unwatch_name(logind->watch);
    g_dbus_connection_signal_unsubscribe(logind->bus, logind->signals);
    g_signal_handlers_disconnect_by_data(logind->bus, logind);
    g_clear_object(&logind->bus);
    g_clear_pointer(&logind->owner, g_free);
}

static void join_bus(gpointer data);

static void
join_later(QLogind *logind)
{
    logind->reconnect = g_timeout_add_once(RECONNECT_S * 1000, join_bus, logind);
}

static void
on_closed(GDBusConnection *bus, gboolean by_peer, GError *error, gpointer data)
{
    leave_bus(data);
    join_later(data);
}

static void
on_joined(GObject *source, GAsyncResult *result, gpointer data)
{
    QLogind *logind = data;
    g_autoptr(GError) error = NULL;
    GDBusConnection *bus = g_dbus_connection_new_for_address_finish(result, &error);

    if (bus == NULL) {
        if (!is_cancelled(error))
            join_later(logind); /* without a word: a host need not have a bus */
        return;
    }
    logind->bus = bus;
    g_signal_connect(bus, "closed", G_CALLBACK(on_closed), logind);
    logind->signals = g_dbus_connection_signal_subscribe(
        bus, NAME, MANAGER, NULL, PATH, NULL, G_DBUS_SIGNAL_FLAGS_NONE, on_signal, logind, NULL);
    logind->watch = g_bus_watch_name_on_connection(bus, NAME, G_BUS_NAME_WATCHER_FLAGS_AUTO_START,
                                                   on_appeared, on_vanished, logind, NULL);
}

/* A connection of our own: the shared one of g_bus_get() ends the process when the bus goes. */
static void
join_bus(gpointer data)
{
    QLogind *logind = data;

    logind->reconnect = 0;
    g_dbus_connection_new_for_address("unix:path=/run/dbus/system_bus_socket",
                                      G_DBUS_CONNECTION_FLAGS_AUTHENTICATION_CLIENT
                                          | G_DBUS_CONNECTION_FLAGS_MESSAGE_BUS_CONNECTION,
                                      NULL, logind->calls, on_joined, logind);
}

QLogind *
q_logind_new(const char *who, const char *why, QLogindNews news, gpointer data)
{
    if (!q_service_has_systemd())
        return NULL;
    QLogind *logind = g_new0(QLogind, 1);
    *logind = (QLogind){
        .who = who, .why = why, .news = news, .data = data, .calls = g_cancellable_new()
    };
    join_bus(logind);
    return logind;
}

void
q_logind_free(QLogind *logind)
{
    if (logind == NULL)
        return;
    g_cancellable_cancel(logind->calls);
    g_object_unref(logind->calls);
    g_clear_handle_id(&logind->reconnect, g_source_remove);
    leave_bus(logind);
    q_logind_release(logind);
    g_free(logind);
}
