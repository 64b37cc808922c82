#include "cluster/connect.h"
#include <glib.h>

static GMutex mutex;

void
cluster_connect_lock(void)
{
    g_mutex_lock(&mutex);
}

cs_error_t
cluster_connect_unlock(cs_error_t result)
{
    g_mutex_unlock(&mutex);
    return result;
}
