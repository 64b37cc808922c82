#include <string.h>
#include "witness/client.h"

/* witness.cfg. Apart from the client, so that its readers need not link TLS. */

bool
witness_conf_parse(const char *text, WitnessConf *conf)
{
    static const char *const keys[] = { "register:", "address:", "fingerprint:" };
    char **const fields[] = { &conf->id, &conf->address, &conf->fingerprint };
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    *conf = (WitnessConf){ 0 };
    for (char **line = lines; *line != NULL; line++) {
        for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
            if (g_str_has_prefix(*line, keys[i]) && *fields[i] == NULL)
                *fields[i] = g_strdup(g_strstrip(*line + strlen(keys[i])));
        }
    }
    if (conf->id != NULL && conf->address != NULL && conf->fingerprint != NULL)
        return true;
    witness_conf_clear(conf);
    return false;
}

char *
witness_conf_text(const WitnessConf *conf)
{
    return g_strdup_printf("register: %s\naddress: %s\nfingerprint: %s\n", conf->id, conf->address,
                           conf->fingerprint);
}

void
witness_conf_clear(WitnessConf *conf)
{
    g_clear_pointer(&conf->id, g_free);
    g_clear_pointer(&conf->address, g_free);
    g_clear_pointer(&conf->fingerprint, g_free);
}
