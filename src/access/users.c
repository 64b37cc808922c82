#include "access/users.h"
#include <sys/stat.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

#define FILE_NAME Q_PVE_DIR "/user.cfg"

enum { USER_CFG_MAX_BYTES = 1024 * 1024, SETTLED_S = 3, KEPT_MS = 2000 };

/* What was read last, for calls that come one after the other. Times of files count whole seconds,
 * so only a file that has been the same for a while is known by them; and clocks differ, so that
 * nothing is believed for long. */
static GMutex mutex;
static UserCfg *kept;
static struct stat kept_info;
static int64_t kept_at_ms;
static int64_t looked_us; /* when the last look that confirmed it began */

static bool
is_kept(const struct stat *info, int64_t now_ms)
{
    return kept != NULL && now_ms - kept_at_ms < KEPT_MS && info->st_ino == kept_info.st_ino
           && info->st_size == kept_info.st_size && info->st_mtime == kept_info.st_mtime
           && q_clock_wall_s() - info->st_mtime > SETTLED_S;
}

UserCfg *
users_read(void)
{
    int64_t asked_us = g_get_monotonic_time();
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&mutex);
    int64_t look_us = g_get_monotonic_time();
    struct stat info;

    /* Each look is a round trip to cfsd. One that began while we waited is as good as our own. */
    if (kept != NULL && looked_us > asked_us) {
        return user_cfg_ref(kept);
    }
    if (stat(FILE_NAME, &info) != 0) {
        return user_cfg_parse("");
    }
    if (!is_kept(&info, q_clock_mono_ms())) {
        g_autofree char *text = q_file_read(FILE_NAME, USER_CFG_MAX_BYTES, NULL, NULL);
        if (text == NULL) {
            return user_cfg_parse(""); /* a failed read is not cached */
        }
        user_cfg_free(kept);
        kept = user_cfg_parse(text);
        kept_info = info;
        kept_at_ms = q_clock_mono_ms();
    }
    looked_us = look_us;
    return user_cfg_ref(kept);
}
