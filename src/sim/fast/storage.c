#include "sim/fast/fast_priv.h"

/*
 * Storages that a host reaches no more. Of the guests that need one, some end there, and do not
 * start there again; the others stand still, and are to be taken elsewhere. The managers know by
 * the status of the storages which nodes lack it.
 */

static guint
storage_of(const char *sid)
{
    return ha_sid_vmid(sid) % FAST_STORAGES;
}

bool
storage_lacks(const Host *host, const char *sid)
{
    return host->lacks[storage_of(sid)] > 0;
}

static bool
hangs(const char *sid)
{
    return ha_sid_vmid(sid) % 2 == 1;
}

bool
storage_holds_up(const Qemu *qemu)
{
    return hangs(qemu->sid) && storage_lacks(qemu->host, qemu->sid);
}

static bool
edit_unfit(Fast *fast, State *state, gpointer data)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(state->world.configs);

    for (guint i = 0; i < sids->len; i++) {
        HaConfig *config = state_config(fast, state, sids->pdata[i]);
        g_autoptr(GStrvBuilder) names = g_strv_builder_new();
        bool any = false;
        for (guint h = 0; h < fast->count; h++) {
            if (!storage_lacks(fast->hosts[h], config->sid))
                continue;
            g_strv_builder_add(names, fast->hosts[h]->name);
            any = true;
        }
        g_clear_pointer(&config->unfit, g_strfreev);
        g_clear_pointer(&config->leaves, g_strfreev);
        if (any)
            config->unfit = g_strv_builder_end(names);
        if (hangs(config->sid))
            config->leaves = g_strdupv(config->unfit);
    }
    return true;
}

/* What is committed says so of each guest and host: an update may be lost with its view. */
static bool
is_known(Fast *fast)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, fast->committed->world.configs); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;
        for (guint h = 0; h < fast->count; h++) {
            if (ha_config_fits(config, fast->hosts[h]->name)
                == storage_lacks(fast->hosts[h], config->sid))
                return false;
        }
    }
    return true;
}

/* Again and again, until there is a majority to hear it. */
static void
publish(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (number == 0 || !is_known(fast)) {
        check_disturbed(fast, FAST_HOSTS);
        cfs_edit(fast, edit_unfit, NULL);
    } else if (fast->tail->len == 0) {
        return; /* no earlier report can still be committed */
    }
    fast_at(fast, fast->now_ms + 1000, host, -1, publish, 1, NULL, NULL);
}

void
storage_lose(Fast *fast, Host *host, guint storage)
{
    host->lacks[storage]++;
    fast_say(fast, host, "has lost storage %u", storage);
    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host == host && qemu->continued && !qemu->paused && host_runs(host)
            && storage_lacks(host, qemu->sid) && !hangs(qemu->sid))
            guest_die(qemu, true);
    }
    host_step_soon(host, PROC_LRMD);
    publish(fast, host, 0, NULL);
}

void
storage_return(Fast *fast, Host *host, guint storage)
{
    host->lacks[storage]--;
    fast_say(fast, host, "has storage %u again", storage);
    publish(fast, host, 0, NULL);
}
