#include "witness/core/register.h"
#include <string.h>
#include "base/numbers.h"

enum { MEMBERS_MAX = 64 };

WitnessRegister *
witness_register_new(uint64_t id, uint64_t cluster)
{
    WitnessRegister *reg = g_new0(WitnessRegister, 1);

    reg->id = id;
    reg->cluster = cluster;
    reg->members = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    return reg;
}

void
witness_register_free(WitnessRegister *reg)
{
    if (reg == NULL)
        return;
    g_array_unref(reg->members);
    g_free(reg);
}

static bool
same_members(const GArray *a, const GArray *b)
{
    return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len * 8) == 0);
}

WitnessVerdict
witness_register_try(WitnessRegister *reg, const WitnessWish *wish)
{
    if (reg->retired || wish->id != reg->id || wish->cluster != reg->cluster || wish->epoch == 0
        || wish->members->len == 0)
        return WITNESS_FOREIGN;
    if (wish->others > reg->epoch)
        return WITNESS_OLD;
    if (wish->epoch == reg->epoch && wish->plan == reg->plan
        && same_members(wish->members, reg->members))
        return WITNESS_GRANTED; /* asked again: the answer was lost */
    if (wish->installed < reg->epoch && !same_members(wish->members, reg->members))
        return WITNESS_OTHERS;
    if (wish->epoch <= reg->epoch)
        return WITNESS_LOW;
    reg->epoch = wish->epoch;
    reg->plan = wish->plan;
    g_array_set_size(reg->members, 0);
    g_array_append_vals(reg->members, wish->members->data, wish->members->len);
    return WITNESS_GRANTED;
}

/* ------------------------------------------------------------------ text */

char *
witness_members_text(const GArray *members)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < members->len; i++)
        g_string_append_printf(text, "%s%016" G_GINT64_MODIFIER "x", i == 0 ? "" : ",",
                               g_array_index(members, uint64_t, i));
    return g_string_free(text, FALSE);
}

static bool
parse_number(const char *text, guint base, uint64_t *value)
{
    return g_ascii_string_to_unsigned(text, base, 0, G_MAXUINT64, value, NULL);
}

GArray *
witness_members_parse(const char *text)
{
    g_autoptr(GArray) members = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_auto(GStrv) list = g_strsplit(text, ",", MEMBERS_MAX + 1);

    for (char **at = list; *at != NULL; at++) {
        uint64_t id;
        if (members->len >= MEMBERS_MAX || !parse_number(*at, 16, &id))
            return NULL;
        g_array_append_val(members, id);
    }
    g_array_sort(members, q_compare_u64);
    return g_steal_pointer(&members);
}

char *
witness_register_text(const WitnessRegister *reg)
{
    g_autofree char *members = witness_members_text(reg->members);

    return g_strdup_printf("register: %016" G_GINT64_MODIFIER "x\n"
                           "cluster: %016" G_GINT64_MODIFIER "x\n"
                           "epoch: %" G_GUINT64_FORMAT "\n"
                           "plan: %016" G_GINT64_MODIFIER "x\n"
                           "members: %s\n"
                           "retired: %d\n",
                           reg->id, reg->cluster, reg->epoch, reg->plan, members, reg->retired);
}

static bool
take_line(WitnessRegister *reg, const char *key, const char *value, int *seen)
{
    static const char *const keys[] = {
        "register", "cluster", "epoch", "plan", "members", "retired"
    };
    uint64_t *const numbers[] = { &reg->id, &reg->cluster, &reg->epoch, &reg->plan };
    uint64_t retired = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        if (strcmp(key, keys[i]) != 0 || (*seen & 1 << i))
            continue;
        *seen |= 1 << i;
        if (i < G_N_ELEMENTS(numbers))
            return parse_number(value, i == 2 ? 10 : 16, numbers[i]);
        if (i == 5 && !parse_number(value, 10, &retired))
            return false;
        reg->retired = reg->retired || retired != 0;
        if (i == 4 && *value != '\0') {
            GArray *members = witness_members_parse(value);
            if (members == NULL)
                return false;
            g_array_unref(reg->members);
            reg->members = members;
        }
        return true;
    }
    return false;
}

WitnessRegister *
witness_register_parse(const char *text, GError **error)
{
    g_autoptr(WitnessRegister) reg = witness_register_new(0, 0);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    int seen = 0;

    for (int i = 0; lines[i] != NULL; i++) {
        char *colon = strchr(lines[i], ':');
        if (*lines[i] == '\0')
            continue;
        if (colon != NULL)
            *colon = '\0';
        if (colon == NULL || !take_line(reg, lines[i], g_strstrip(colon + 1), &seen)) {
            q_set_error(error, Q_ERROR_INVALID, "line %d cannot be read", i + 1);
            return NULL;
        }
    }
    if (seen != 0x3f) {
        q_set_error(error, Q_ERROR_INVALID, "it is not complete");
        return NULL;
    }
    return g_steal_pointer(&reg);
}
