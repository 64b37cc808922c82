#include "stats/figures.h"
#include <string.h>

enum { TICKS = 8, IDLE = 3, WAIT = 4, STAT_UTIME = 14, STAT_CUTIME = 16 };

bool
stats_cpu_parse(const char *text, StatsCpu *cpu)
{
    double ticks[TICKS], all = 0;

    if (!g_str_has_prefix(text, "cpu ")) {
        return false;
    }
    /* user nice system idle iowait irq softirq steal; guest time is part of user */
    const char *at = text + strlen("cpu ");
    for (int i = 0; i < TICKS; i++) {
        char *end;
        ticks[i] = g_ascii_strtod(at, &end);
        all += ticks[i];
        at = end;
    }
    *cpu = (StatsCpu){ all - ticks[IDLE] - ticks[WAIT], ticks[WAIT], all };
    return true;
}

double
stats_cpu_share(const StatsCpu *before, const StatsCpu *after, double *wait)
{
    double all = after->all_ticks - before->all_ticks;

    if (wait != NULL) {
        *wait = all > 0 ? CLAMP((after->wait_ticks - before->wait_ticks) / all, 0, 1) : 0;
    }
    return all > 0 ? CLAMP((after->busy_ticks - before->busy_ticks) / all, 0, 1) : 0;
}

/* Where the line that begins with @key goes on; NULL: there is none. */
static const char *
behind_key(const char *text, const char *key)
{
    for (const char *line = text; line != NULL && *line != '\0';) {
        if (g_str_has_prefix(line, key)) {
            return line + strlen(key);
        }
        line = strchr(line, '\n');
        line = line != NULL ? line + 1 : NULL;
    }
    return NULL;
}

int64_t
stats_meminfo(const char *text, const char *key)
{
    const char *at = behind_key(text, key);

    return at != NULL ? g_ascii_strtoll(at, NULL, 10) * 1024 : 0;
}

double
stats_pressure(const char *text, const char *kind)
{
    const char *at = behind_key(text, kind);

    return at != NULL && g_str_has_prefix(at, " avg10=")
               ? g_ascii_strtod(at + strlen(" avg10="), NULL)
               : -1;
}

int64_t
stats_process_ticks(const char *text)
{
    /* The name may have blanks and parentheses; what follows the last one is numbers. */
    const char *at = strrchr(text, ')');
    int64_t ticks = 0;

    for (int field = 2; at != NULL && field < STAT_CUTIME; field++) {
        if (field >= STAT_UTIME) {
            ticks += g_ascii_strtoll(at, NULL, 10);
        }
        at = strchr(at + 1, ' ');
    }
    return ticks;
}

int64_t
stats_counter(const char *text, const char *key)
{
    const char *at = behind_key(text, key);

    if (at == NULL || (*at != ' ' && *at != ':')) {
        return -1;
    }
    return g_ascii_strtoll(at + 1, NULL, 10);
}

static bool
is_virtual(const char *name)
{
    static const char *const prefixes[] = { "lo",   "tap",  "fwbr",   "fwpr",
                                            "fwln", "veth", "docker", "virbr" };

    for (size_t i = 0; i < G_N_ELEMENTS(prefixes); i++) {
        if (g_str_has_prefix(name, prefixes[i])) {
            return true;
        }
    }
    return false;
}

/* Fields 1 and 9 behind the colon: bytes received and sent. */
static void
add_bytes(const char *at, int64_t *received, int64_t *sent)
{
    for (int field = 0; field < 9; field++) {
        char *end;
        int64_t value = g_ascii_strtoll(at, &end, 10);
        *received += field == 0 ? value : 0;
        *sent += field == 8 ? value : 0;
        at = end;
    }
}

void
stats_guest_net_bytes(const char *text, uint32_t vmid, int64_t *received, int64_t *sent)
{
    g_autofree char *prefix = g_strdup_printf("tap%ui", vmid);

    *received = *sent = 0;
    for (const char *at = text; (at = strstr(at, prefix)) != NULL; at++) {
        const char *colon = strchr(at, ':');
        if (colon != NULL && (at == text || at[-1] == ' ' || at[-1] == '\n')) {
            add_bytes(colon + 1, sent, received); /* what the node receives, the guest has sent */
        }
    }
}

void
stats_net_bytes(const char *text, int64_t *received, int64_t *sent)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    *received = *sent = 0;
    for (int i = 0; lines[i] != NULL; i++) {
        char *colon = strchr(lines[i], ':');
        if (colon == NULL) {
            continue; /* the heading */
        }
        *colon = '\0';
        char *name = g_strstrip(lines[i]);
        if (is_virtual(name)) {
            continue;
        }
        add_bytes(colon + 1, received, sent);
    }
}

int64_t
stats_arc_reserve(const char *arcstats, const char *limit, int64_t total_bytes)
{
    const char *line = strstr(arcstats, "\nc_max ");
    char *value = NULL;

    if (line == NULL) {
        return 0;
    }
    g_ascii_strtoll(line + strlen("\nc_max "), &value, 10); /* the column "type" */
    int64_t bytes = g_ascii_strtoll(value, NULL, 10);
    int64_t most_bytes = g_ascii_strtoll(limit, NULL, 10) > 0 ? total_bytes : total_bytes / 2;
    return CLAMP(bytes, 0, most_bytes);
}
