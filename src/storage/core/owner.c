#include "storage/core/owner.h"
#include <string.h>

#define LABEL "backup owner: cluster "

StorageOwner
storage_owner_make(const char *cluster, const char *job)
{
    StorageOwner owner = {};

    if (cluster != nullptr && *cluster != '\0') {
        g_strlcpy(owner.cluster, cluster, sizeof owner.cluster);
        g_strlcpy(owner.job, job != nullptr ? job : "", sizeof owner.job);
    }
    return owner;
}

bool
storage_owner_equal(const StorageOwner *a, const StorageOwner *b)
{
    return strcmp(a->cluster, b->cluster) == 0 && strcmp(a->job, b->job) == 0;
}

bool
storage_owner_is_foreign(const StorageOwner *owner, const char *cluster)
{
    return owner->cluster[0] != '\0' && g_strcmp0(owner->cluster, cluster) != 0;
}

char *
storage_owner_text(const StorageOwner *owner, const char *cluster)
{
    g_autofree char *text = owner->cluster[0] == '\0' ? g_strdup(STORAGE_OWNER_UNKNOWN)
                            : storage_owner_is_foreign(owner, cluster)
                                ? g_strconcat("cluster:", owner->cluster, nullptr)
                            : owner->job[0] != '\0' ? g_strconcat("job:", owner->job, nullptr)
                                                    : g_strdup("manual");

    return g_utf8_make_valid(text, -1);
}

char *
storage_owner_log_line(const StorageOwner *owner)
{
    return g_strconcat(LABEL, owner->cluster, owner->job[0] != '\0' ? ", job " : ", manual",
                       owner->job, nullptr);
}

/* Only a complete line counts: a truncated name could be that of another job. */
StorageOwner
storage_owner_from_log(const char *log)
{
    g_autoptr(GRegex) regex =
        g_regex_new("^[-0-9]+ [:0-9]+ INFO: " LABEL "([0-9a-f]+), (?:manual|job (\\S+))\n",
                    G_REGEX_MULTILINE | G_REGEX_RAW, 0, nullptr);
    g_autoptr(GMatchInfo) match = nullptr;

    if (!g_regex_match(regex, log, 0, &match)) {
        return (StorageOwner){};
    }
    g_autofree char *cluster = g_match_info_fetch(match, 1), *job = g_match_info_fetch(match, 2);
    return storage_owner_make(cluster, job);
}
