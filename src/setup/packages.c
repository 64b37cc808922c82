#include "setup/packages.h"
#include <stdint.h>
#include <string.h>

#define BACKPORT "~bpo"

enum { MINORS = 1000 };

/* Returns: (transfer full) (nullable): the first group of the first match */
static char *
find(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    return g_regex_match(regex, text, 0, &match) ? g_match_info_fetch(match, 1) : NULL;
}

/* 6012 for "6.12.74+deb13-amd64" */
static uint64_t
series_of(const char *version)
{
    char *end = NULL;
    uint64_t major = g_ascii_strtoull(version, &end, 10);

    return major * MINORS + (*end == '.' ? g_ascii_strtoull(end + 1, NULL, 10) : 0);
}

bool
setup_zfs_supports(const char *record, const char *release)
{
    g_autofree char *limit = find("^Recommends:.*linux-libc-dev \\(<< ([\\d.]+)", record);

    return limit == NULL || series_of(release) < series_of(limit);
}

bool
setup_is_backport(const char *record)
{
    g_autofree char *version = find("^Version: (.*)", record);

    return version != NULL && strstr(version, BACKPORT) != NULL;
}

char *
setup_backports_suite(const char *versions)
{
    return find(BACKPORT "\\S* *\\| \\S+ ([\\w-]+)/.* Packages$", versions);
}

char *
setup_headers_argument(const char *package, const char *versions, const char *image_version)
{
    g_autofree char *same = g_strconcat(" ", image_version, " |", NULL);
    g_autofree char *suite = setup_backports_suite(versions);

    if (strstr(versions, " Packages") == NULL) {
        return NULL;
    }
    if (image_version != NULL && strstr(versions, same) != NULL) {
        return g_strconcat(package, "=", image_version, NULL);
    }
    return image_version != NULL && strstr(image_version, BACKPORT) != NULL && suite != NULL
               ? g_strconcat(package, "/", suite, NULL)
               : g_strdup(package);
}
