#include "storage/config/reports.h"

void
storage_status_clear(StorageStatus *status)
{
    g_clear_pointer(&status->why, g_free);
}

void
storage_volume_free(StorageVolume *volume)
{
    if (volume != NULL) {
        g_free(volume->volid);
        g_free(volume->content);
        g_free(volume->format);
        g_free(volume->parent);
        g_free(volume->notes);
        g_free(volume);
    }
}
