#include "guest/config/cluster_shutdown.h"
#include <string.h>
#include "guest/config/file.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/record.h"

enum { HOLD_MS = 30000 };

bool
guest_check_no_cluster_shutdown(const char *action, uint32_t vmid, GError **error)
{
    return !g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS)
           || q_set_error(error, Q_ERROR_BUSY, "cannot %s VM %u: the cluster is shutting down",
                          action, vmid);
}

bool
guest_cluster_shutdown_has_list(void)
{
    return q_record_read(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL, NULL) != Q_RECORD_MISSING;
}

bool
guest_cluster_shutdown_is_pending(void)
{
    return g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS)
           || guest_cluster_shutdown_has_list();
}

/* The file has the end of the hold on the boot clock, and the VM IDs. A space follows each. */
bool
guest_startup_hold(const GArray *vmids, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);

    g_string_printf(text, "%" G_GINT64_FORMAT " ", q_clock_boot_ms() + HOLD_MS);
    for (guint i = 0; i < vmids->len; i++) {
        g_string_append_printf(text, "%u ", g_array_index(vmids, uint32_t, i));
    }
    return q_file_write_atomic(SHUTDOWN_STARTING_FILE, text->str, text->len, 0600, error);
}

/* Returns: whether the startup task of this boot has yet to end its first round */
static bool
awaits_first_hold(int64_t *asked_ms)
{
    if (g_file_test(SHUTDOWN_STARTING_FILE, G_FILE_TEST_EXISTS)
        || !guest_cluster_shutdown_has_list()) {
        return false;
    }
    if (*asked_ms == 0) {
        *asked_ms = q_clock_boot_ms();
    }
    return q_clock_boot_ms() - *asked_ms < HOLD_MS;
}

bool
guest_startup_is_held(uint32_t vmid, int64_t *asked_ms)
{
    if (awaits_first_hold(asked_ms)) {
        return true;
    }
    g_autofree char *text = q_file_read_or_empty(SHUTDOWN_STARTING_FILE);
    g_autofree char *word = g_strdup_printf(" %u ", vmid);

    return strstr(text, word) != NULL && q_clock_boot_ms() < g_ascii_strtoll(text, NULL, 10);
}
