#include "storage/core/claim_file.h"
#include <string.h>
#include "base/sorted.h"

/* A file has the line "run START_ID", and a line "VMID MODE OWNERS KEY VOLUME" for each claim. */

static const char *const mode_names[] = {
    [CLAIM_READ] = "read",
    [CLAIM_WRITE] = "write",
    [CLAIM_SHARED] = "shared",
};

VolumeClaim *
volume_claim_copy(const VolumeClaim *claim)
{
    VolumeClaim *copy = g_memdup2(claim, sizeof *claim);

    copy->owners = g_strdup(claim->owners);
    copy->key = g_strdup(claim->key);
    copy->volume = g_strdup(claim->volume);
    return copy;
}

void
volume_claim_free(VolumeClaim *claim)
{
    if (claim != nullptr) {
        g_free(claim->owners);
        g_free(claim->key);
        g_free(claim->volume);
        g_free(claim);
    }
}

GPtrArray *
volume_claims_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)volume_claim_free);
}

gboolean
volume_claim_equal(gconstpointer one, gconstpointer other)
{
    const VolumeClaim *a = one, *b = other;

    return a->vmid == b->vmid && a->mode == b->mode && g_str_equal(a->key, b->key)
           && g_str_equal(a->volume, b->volume);
}

/* ------------------------------------------------------------------ the file */

static VolumeClaim *
parse_claim(const char *line)
{
    constexpr int FIELDS = 5;
    g_auto(GStrv) words = g_strsplit(line, " ", FIELDS);
    guint64 vmid = 0;

    if (g_strv_length(words) != FIELDS || *words[4] == '\0'
        || !g_ascii_string_to_unsigned(words[0], 10, 1, UINT32_MAX, &vmid, nullptr)
        || words[2][strspn(words[2], "0123456789,")] != '\0') {
        return nullptr;
    }
    for (size_t mode = 0; mode < G_N_ELEMENTS(mode_names); mode++) {
        if (g_str_equal(words[1], mode_names[mode])) {
            return volume_claim_copy(
                &(VolumeClaim){ (uint32_t)vmid, (ClaimMode)mode, words[2], words[3], words[4] });
        }
    }
    return nullptr;
}

ClaimFile *
claim_file_parse(const char *text)
{
    ClaimFile *file = g_new0(ClaimFile, 1);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    bool is_damaged = false;

    file->claims = volume_claims_new();
    for (char **line = lines; *line != nullptr; line++) {
        VolumeClaim *claim = parse_claim(*line);

        if (claim != nullptr) {
            g_ptr_array_add(file->claims, claim);
        } else if (file->run == nullptr && g_str_has_prefix(*line, "run ")) {
            file->run = g_strdup(*line + strlen("run "));
        } else if (**line != '\0') {
            is_damaged = true;
        }
    }
    if (is_damaged) {
        g_clear_pointer(&file->run, g_free);
    }
    return file;
}

char *
claim_file_text(const ClaimFile *file)
{
    g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
    GString *text = g_string_new(nullptr);

    for (guint i = 0; i < file->claims->len; i++) {
        const VolumeClaim *claim = file->claims->pdata[i];

        g_ptr_array_add(lines,
                        g_strdup_printf("%u %s %s %s %s\n", claim->vmid, mode_names[claim->mode],
                                        claim->owners, claim->key, claim->volume));
    }
    g_ptr_array_sort(lines, q_strcmp_ptr);
    if (file->run != nullptr) {
        g_string_append_printf(text, "run %s\n", file->run);
    }
    for (guint i = 0; i < lines->len; i++) {
        g_string_append(text, lines->pdata[i]);
    }
    return g_string_free(text, FALSE);
}

void
claim_file_free(ClaimFile *file)
{
    if (file != nullptr) {
        g_free(file->run);
        g_ptr_array_unref(file->claims);
        g_free(file);
    }
}

/* ------------------------------------------------------------------ decisions */

static uint32_t
number_before(const char *text, char end)
{
    char *rest = nullptr;
    guint64 number = g_ascii_isdigit(*text) ? g_ascii_strtoull(text, &rest, 10) : 0;

    return number != 0 && number <= UINT32_MAX && *rest == end ? (uint32_t)number : 0;
}

/* The last mention counts, because a linked clone has its base in front. The device mapper doubles
 * the hyphens of a name. */
uint32_t
claim_owner_of(const char *name)
{
    static const struct {
        const char *prefix;
        char end;
    } marks[] = { { "/images/", '/' }, { "vm-", '-' },    { "base-", '-' },
                  { "vm--", '-' },     { "base--", '-' }, { "subvol-", '-' } };
    uint32_t owner = 0;

    for (const char *at = name; *at != '\0'; at++) {
        for (size_t i = 0; i < G_N_ELEMENTS(marks); i++) {
            size_t length = strlen(marks[i].prefix);
            uint32_t number = *at == marks[i].prefix[0] && strncmp(at, marks[i].prefix, length) == 0
                                  ? number_before(at + length, marks[i].end)
                                  : 0;

            owner = number != 0 ? number : owner;
        }
    }
    return owner;
}

bool
claim_modes_conflict(ClaimMode one, ClaimMode other)
{
    return one != CLAIM_READ && other != CLAIM_READ
           && !(one == CLAIM_SHARED && other == CLAIM_SHARED);
}

bool
claim_run_is_alive(ClaimRun run)
{
    return run == CLAIM_RUN_VM || run == CLAIM_RUN_TASK;
}

bool
claim_blocks_deletion(ClaimRun run, bool is_on_this_node)
{
    return run == CLAIM_RUN_VM || (run == CLAIM_RUN_TASK && !is_on_this_node);
}
