#include "access/users.h"
#include <sys/stat.h>
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cfs/client/text.h"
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

/* A file in another encoding grants nothing. Root's line can only restrict root's login. */
static UserCfg *
parse_root_only(void)
{
    size_t size = 0;
    g_autofree char *bytes = q_file_read(FILE_NAME, USER_CFG_MAX_BYTES, &size, NULL);
    g_autofree char *converted = q_text_convert(bytes, size);
    g_auto(GStrv) lines = q_text_lines(converted);

    for (char **line = lines; *line != NULL; line++) {
        if (g_regex_match_simple("^\\s*user\\s*:\\s*root@pam\\s*:", *line, G_REGEX_CASELESS, 0)) {
            return user_cfg_parse(*line);
        }
    }
    return user_cfg_parse("");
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
        g_autoptr(GError) error = NULL;
        g_autofree char *text = cfs_read_mounted("user.cfg", &error);
        if (text == NULL) { /* a failed read is not cached */
            return error->code == Q_ERROR_INVALID ? parse_root_only() : user_cfg_parse("");
        }
        user_cfg_free(kept);
        kept = user_cfg_parse(text);
        kept_info = info;
        kept_at_ms = q_clock_mono_ms();
    }
    looked_us = look_us;
    return user_cfg_ref(kept);
}
