#include "storage/config/remembered.h"
#include <glib.h>

static char *config_text;
G_LOCK_DEFINE_STATIC(config_text);

void
storage_remember_config(const char *text)
{
    G_LOCK(config_text);
    g_free(config_text);
    config_text = g_strdup(text != NULL ? text : "");
    G_UNLOCK(config_text);
}

char *
storage_remembered_config(void)
{
    G_LOCK(config_text);
    char *text = g_strdup(config_text);
    G_UNLOCK(config_text);
    return text;
}
