#include "base/spelling.h"
#include <glib.h>
#include <stdint.h>
#include <string.h>

constexpr size_t WORD_MAX = 128;
constexpr size_t EDITS_MAX = 2;

static bool
is_same_letter(char a, char b)
{
    return g_ascii_tolower(a) == g_ascii_tolower(b) || (strchr("-_", a) && strchr("-_", b));
}

size_t
q_edit_distance(const char *a, const char *b)
{
    size_t height = strlen(a), width = strlen(b), rows[3][WORD_MAX];

    if (height >= WORD_MAX || width >= WORD_MAX) {
        return SIZE_MAX;
    }
    for (size_t i = 0; i <= height; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];

        for (size_t j = 0; j <= width; j++) {
            if (i == 0 || j == 0) {
                row[j] = i + j;
                continue;
            }
            size_t replaced = above[j - 1] + !is_same_letter(a[i - 1], b[j - 1]);
            row[j] = MIN(replaced, MIN(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                row[j] = MIN(row[j], two_above[j - 2] + 1);
            }
        }
    }
    return rows[height % 3][width];
}

char *
q_nearest_word(const char *words, const char *typed)
{
    g_auto(GStrv) list = g_strsplit(words, " ", -1);
    size_t limit = MIN(EDITS_MAX, strlen(typed) / 3) + 1;
    const char *nearest = nullptr;

    for (char **word = list; *word != nullptr; word++) {
        size_t edits = **word != '\0' ? q_edit_distance(typed, *word) : SIZE_MAX;

        if (edits < limit) {
            limit = edits;
            nearest = *word;
        }
    }
    return g_strdup(nearest);
}
