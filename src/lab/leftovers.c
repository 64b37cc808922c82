#include "lab/leftovers.h"
#include <stdio.h>
#include <string.h>
#include "base/string_list.h"
#include "lab/enter.h"
#include "sys/clock.h"

enum { LOOK_WAIT_MS = 8000, GRACE_MS = 15000, AGAIN_MS = 500 };

/* What the hosts have said at one time: lines of "KIND VMID [WHAT]". */
typedef struct {
    GPtrArray *lines;
    bool whole; /* every host has had its word */
} Look;

/* @hangs: by node: it is not waited for a second time */
static Look
look(const Lab *lab, bool *hangs)
{
    g_autofree char *script = lab_data_path("leftovers.sh");
    const char *const argv[] = { "bash", script, lab->dir, NULL };
    Look all = { .lines = g_ptr_array_new_with_free_func(g_free), .whole = true };

    for (int node = 1; node <= lab->nodes; node++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *out = NULL;

        if (!hangs[node]) {
            lab_enter_output(lab, node, argv, LOOK_WAIT_MS, true, &out, &error);
        }
        if (g_error_matches(error, Q_ERROR, Q_ERROR_TIMEOUT)) {
            printf("node%d does not answer: not looked into\n", node);
            hangs[node] = true;
        }
        if (out == NULL || !g_str_has_suffix(out, "end\n")) {
            all.whole = false;
            continue;
        }
        g_auto(GStrv) lines = g_strsplit(out, "\n", -1);
        for (int i = 0; lines[i] != NULL; i++) {
            g_ptr_array_add(all.lines, g_strdup(lines[i]));
        }
    }
    return all;
}

static bool
is_said(const Look *all, const char *kind, const char *vmid)
{
    g_autofree char *line = g_strdup_printf("%s %s", kind, vmid);

    return q_strings_contain(all->lines, line);
}

static bool
counts(const Look *all, const char *kind, const char *vmid)
{
    return !is_said(all, "busy", vmid) && (all->whole || strcmp(kind, "left") == 0)
           && (strcmp(kind, "volume") != 0 || !is_said(all, "own", vmid));
}

/* @before: (nullable): only what was there then, too: the rest belongs to work that goes on */
static GPtrArray *
find(const Lab *lab, bool *hangs, GPtrArray *before)
{
    GPtrArray *left = g_ptr_array_new_with_free_func(g_free);
    Look all = look(lab, hangs);

    for (guint i = 0; i < all.lines->len; i++) {
        g_auto(GStrv) words = g_strsplit(all.lines->pdata[i], " ", 3);

        if (g_strv_length(words) == 3 && counts(&all, words[0], words[1])
            && !q_strings_contain(left, words[2])
            && (before == NULL || q_strings_contain(before, words[2]))) {
            g_ptr_array_add(left, g_strdup(words[2]));
        }
    }
    g_ptr_array_unref(all.lines);
    return left;
}

GPtrArray *
lab_leftovers(const Lab *lab)
{
    bool hangs[LAB_NODES_MAX + 1] = { false };
    GPtrArray *left = find(lab, hangs, NULL);
    int64_t deadline = q_clock_mono_ms() + GRACE_MS;

    while (left->len > 0 && q_clock_mono_ms() < deadline) {
        g_autoptr(GPtrArray) before = left;

        g_usleep(AGAIN_MS * 1000);
        left = find(lab, hangs, before);
    }
    return left;
}
