#include "guest/cluster_shutdown.h"
#include "guest/file.h"

bool
guest_check_no_cluster_shutdown(const char *action, uint32_t vmid, GError **error)
{
    return !g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS)
           || q_set_error(error, Q_ERROR_BUSY, "cannot %s VM %u: the cluster is shutting down",
                          action, vmid);
}

bool
guest_cluster_shutdown_is_pending(void)
{
    return g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS)
           || g_file_test(SHUTDOWN_VMS_FILE, G_FILE_TEST_EXISTS);
}

bool
guest_starts_ahead_of_ha(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestHa) ha = { 0 };

    return g_file_test(SHUTDOWN_STARTING_FILE, G_FILE_TEST_EXISTS)
           && guest_ha_read(cfs, vmid, &ha, NULL) && ha.managed;
}
