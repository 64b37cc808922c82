#include "storage/node/lab_clients.h"
#include "sys/conf.h"

static gpointer
read_choice(gpointer data)
{
    return GINT_TO_POINTER(q_conf_bool("lab", "userspace_storage_clients", false));
}

bool
storage_has_lab_clients(void)
{
    static GOnce once = G_ONCE_INIT;

    return g_once(&once, read_choice, nullptr) != nullptr;
}
