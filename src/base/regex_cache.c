#include "base/regex_cache.h"

constexpr guint SLOTS = 1024;
constexpr guint PROBES = 8;

typedef struct {
    GRegex *regex;
    GRegexCompileFlags flags;
} Compiled;

/* A slot is filled once and never changes. No lock is needed, which a fork could leave held. */
static Compiled *slots[SLOTS];

GRegex *
q_regex(const char *pattern, GRegexCompileFlags flags)
{
    guint hash = g_str_hash(pattern);
    Compiled **vacant = nullptr;

    for (guint i = 0; i < PROBES && vacant == nullptr; i++) {
        Compiled **slot = &slots[(hash + i) % SLOTS];
        const Compiled *known = g_atomic_pointer_get(slot);

        if (known == nullptr) {
            vacant = slot;
        } else if (known->flags == flags
                   && g_str_equal(g_regex_get_pattern(known->regex), pattern)) {
            return g_regex_ref(known->regex);
        }
    }
    GRegex *regex = g_regex_new(pattern, flags, 0, nullptr);
    if (regex == nullptr || vacant == nullptr) {
        return regex;
    }
    Compiled *compiled = g_memdup2(&(Compiled){ regex, flags }, sizeof *compiled);
    if (g_atomic_pointer_compare_and_exchange(vacant, (Compiled *)nullptr, compiled)) {
        return g_regex_ref(regex);
    }
    g_free(compiled);
    return regex;
}
