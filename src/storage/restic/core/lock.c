#include "storage/restic/core/lock.h"
#include "storage/restic/core/name.h"

/* restic probes the process of a lock of its own host with SIGHUP. That would kill ours, or one
 * that has reused the PID, so our locks do not carry the plain name of the host. */
#define HOST_PREFIX "quorate@"

char *
restic_lock_text(const ResticLockInfo *lock)
{
    g_autofree char *time = restic_time_text(lock->time_s);
    g_autofree char *host = g_strconcat(HOST_PREFIX, lock->host, NULL);
    g_autoptr(JsonObject) json = q_json_with_string("time", time);

    json_object_set_boolean_member(json, "exclusive", lock->exclusive);
    json_object_set_string_member(json, "hostname", host);
    json_object_set_string_member(json, "username", "root");
    json_object_set_int_member(json, "pid", lock->pid);
    json_object_set_int_member(json, "start_ticks", (int64_t)lock->start_ticks);
    return q_json_object_text(json, Q_JSON_COMPACT);
}

bool
restic_lock_parse(JsonObject *json, ResticLockInfo *lock, GError **error)
{
    const char *host = q_json_string(json, "hostname", "");
    ResticLockInfo parsed = { .exclusive = q_json_bool(json, "exclusive", false),
                              .pid = q_json_int(json, "pid", 0),
                              .start_ticks = (uint64_t)q_json_int(json, "start_ticks", 0) };

    if (!restic_time_parse(q_json_string(json, "time", ""), &parsed.time_s)) {
        return q_set_error(error, Q_ERROR_INVALID, "the lock has no time");
    }
    g_strlcpy(parsed.host,
              host + (g_str_has_prefix(host, HOST_PREFIX) ? sizeof HOST_PREFIX - 1 : 0),
              sizeof parsed.host);
    *lock = parsed;
    return true;
}

bool
restic_lock_is_stale(const ResticLockInfo *lock, int64_t now_s, bool holder_is_dead)
{
    return holder_is_dead || now_s - lock->time_s > RESTIC_LOCK_STALE_S;
}

bool
restic_lock_is_trusted(const ResticLockInfo *lock, int64_t now_s)
{
    return now_s - lock->time_s < RESTIC_LOCK_TRUSTED_S;
}
