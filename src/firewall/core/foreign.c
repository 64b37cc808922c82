#include "firewall/core/foreign.h"
#include <string.h>

enum { JUMPS_MAX = 16, RULES_VISITED_MAX = 100000 };

typedef enum { CONTINUE, ACCEPT, DROP, RETURN, JUMP, GOTO } Action;

typedef struct {
    char **names; /* NULL: any. A final '*' or '+' is a wildcard. */
    bool negated;
    bool is_named_set; /* its elements are unknown */
} InterfaceMatch;

typedef struct {
    InterfaceMatch in, out;
    bool only_bridged; /* it uses the match `physdev` */
    bool has_addresses;
    Action action;
    char *target;
} Rule;

typedef struct {
    GPtrArray *rules; /* Rule: those that can apply to any new connection of a VM */
    bool drops;       /* its policy */
} Chain;

struct FwForeignTable {
    GHashTable *chains;          /* name -> Chain */
    GPtrArray *forward, *output; /* the names of the base chains */
};

/* ------------------------------------------------------------------ parsing */

enum { PART_IGNORED, PART_ACTION, PART_IN, PART_OUT, PART_PHYSDEV, PART_ADDRESS, PARTS };

#define QUOTED "\"(?:[^\"\\\\]|\\\\.)*\""
#define NFT_VALUE "(\\{[^}]*\\}|\\S+)"

/* The parts of a rule, in the order in which they are cut out of it. A rule with anything else has
 * a condition that ordinary connections of VMs do not all meet. */
/* clang-format off */
static const char *const part_patterns[][PARTS] = {
    [FW_FOREIGN_NFT] = {
        [PART_IGNORED] = ("comment " QUOTED "|/\\*.*?\\*/|xt match \"?comment\"?|counter(?: packets \\d+ bytes \\d+)?"
                          "|\\blog(?: prefix " QUOTED "| (?:level|flags|group) \\S+)*|ct state (?:\\{[^}]*new[^}]*\\}|\\S*new\\S*)"),
        [PART_ACTION]  = "(?:^|\\s)(?:xt target \"?)?((?i)accept|drop|return|reject|jump|goto)\"?(?: +(\\S+).*)? *$",
        [PART_IN]      = ("(?:meta )?iif(?:name)? (!= )?" NFT_VALUE),
        [PART_OUT]     = ("(?:meta )?oif(?:name)? (!= )?" NFT_VALUE),
        [PART_PHYSDEV] = "xt match \"?physdev\"?|#? *PHYSDEV match(?: !| --\\S+(?: (?!--)\\S+)?)*",
        [PART_ADDRESS] = ("ip6? [sd]addr (?:!= )?" NFT_VALUE),
    },
    [FW_FOREIGN_IPTABLES] = {
        [PART_IGNORED] = ("-m comment --comment (?:" QUOTED "|\\S+)|-m (?:conntrack --ctstate|state --state) \\S*NEW\\S*"),
        [PART_ACTION]  = "(?:^|\\s)(?|-j (ACCEPT|DROP|RETURN|REJECT)(?!\\S)|-(j|g) (\\S+)).*$",
        [PART_IN]      = "(?<!\\S)(! )?-i (\\S+)",
        [PART_OUT]     = "(?<!\\S)(! )?-o (\\S+)",
        [PART_PHYSDEV] = "-m physdev(?: --physdev-is-\\S+| --physdev-(?:in|out) \\S+)+",
        [PART_ADDRESS] = "(?<!\\S)(?:! )?-[sd] \\S+",
    },
};
/* clang-format on */

static void
rule_free(gpointer data)
{
    Rule *rule = data;

    g_strfreev(rule->in.names);
    g_strfreev(rule->out.names);
    g_free(rule->target);
    g_free(rule);
}

static void
chain_free(gpointer chain)
{
    g_ptr_array_unref(((Chain *)chain)->rules);
    g_free(chain);
}

static Chain *
ensure_chain(FwForeignTable *table, const char *name)
{
    Chain *chain = g_hash_table_lookup(table->chains, name);

    if (chain == NULL) {
        chain = g_new0(Chain, 1);
        chain->rules = g_ptr_array_new_with_free_func(rule_free);
        g_hash_table_insert(table->chains, g_strdup(name), chain);
    }
    return chain;
}

/* Blanks out every match in @text.
 * Returns: (transfer full) (nullable): the groups of the first match, with the match itself */
static char **
cut_out(const GRegex *regex, char *text)
{
    g_autofree char *original = g_strdup(text);
    g_autoptr(GMatchInfo) match = NULL;
    char **groups = NULL;

    for (g_regex_match(regex, original, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        int start = 0, end = 0;

        groups = groups != NULL ? groups : g_match_info_fetch_all(match);
        g_match_info_fetch_pos(match, 0, &start, &end);
        memset(text + start, ' ', (size_t)(end - start));
    }
    return groups;
}

/* @groups: (nullable): the match, the negation, and the value */
static InterfaceMatch
interface_match(char **groups)
{
    if (groups == NULL) {
        return (InterfaceMatch){ 0 };
    }
    return (InterfaceMatch){ g_strsplit_set(groups[2], "{}\", ", -1), groups[1][0] != '\0',
                             groups[2][0] == '@' };
}

static Action
action_of(const char *word)
{
    static const struct {
        const char *word;
        Action action;
    } words[] = { { "accept", ACCEPT }, { "drop", DROP }, { "reject", DROP }, { "return", RETURN },
                  { "jump", JUMP },     { "j", JUMP },    { "goto", GOTO },   { "g", GOTO } };

    for (size_t i = 0; i < G_N_ELEMENTS(words); i++) {
        if (g_ascii_strcasecmp(word, words[i].word) == 0) {
            return words[i].action;
        }
    }
    return CONTINUE;
}

static void
add_rule(Chain *chain, GRegex *const patterns[PARTS], const char *line)
{
    g_autofree char *rest = g_strdup(line);
    char **parts[PARTS];

    for (int i = 0; i < PARTS; i++) {
        parts[i] = cut_out(patterns[i], rest);
    }
    if (parts[PART_ACTION] != NULL && g_strstrip(rest)[0] == '\0') {
        Rule *rule = g_new0(Rule, 1);

        *rule = (Rule){ interface_match(parts[PART_IN]),  interface_match(parts[PART_OUT]),
                        parts[PART_PHYSDEV] != NULL,      parts[PART_ADDRESS] != NULL,
                        action_of(parts[PART_ACTION][1]), g_strdup(parts[PART_ACTION][2]) };
        g_ptr_array_add(chain->rules, rule);
    }
    for (int i = 0; i < PARTS; i++) {
        g_strfreev(parts[i]);
    }
}

static void
parse_nft(FwForeignTable *table, GRegex *const patterns[PARTS], char **lines)
{
    g_autofree char *name = NULL; /* of the chain that the line is in */

    for (char **each = lines; *each != NULL; each++) {
        const char *line = g_strstrip(*each);
        bool is_output = g_str_has_prefix(line, "type filter hook output ");

        if (name == NULL && g_str_has_prefix(line, "flags dormant")) {
            return;
        }
        if (name == NULL && g_str_has_prefix(line, "chain ")) {
            name = g_strndup(line + strlen("chain "), strcspn(line + strlen("chain "), " "));
        } else if (strcmp(line, "}") == 0) {
            g_clear_pointer(&name, g_free);
        } else if (name != NULL
                   && (is_output || g_str_has_prefix(line, "type filter hook forward "))) {
            ensure_chain(table, name)->drops = strstr(line, "policy drop") != NULL;
            g_ptr_array_add(is_output ? table->output : table->forward, g_strdup(name));
        } else if (name != NULL) {
            add_rule(ensure_chain(table, name), patterns, line);
        }
    }
}

static void
parse_iptables(FwForeignTable *table, GRegex *const patterns[PARTS], char **lines)
{
    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", 3);

        if (g_strv_length(words) < 3) {
            continue;
        }
        bool is_output = strcmp(words[0], ":OUTPUT") == 0;
        if (is_output || strcmp(words[0], ":FORWARD") == 0) {
            ensure_chain(table, words[0] + 1)->drops = strcmp(words[1], "DROP") == 0;
            g_ptr_array_add(is_output ? table->output : table->forward, g_strdup(words[0] + 1));
        } else if (strcmp(words[0], "-A") == 0) {
            add_rule(ensure_chain(table, words[1]), patterns, words[2]);
        }
    }
}

FwForeignTable *
fw_foreign_parse(FwForeignSyntax syntax, const char *text)
{
    FwForeignTable *table = g_new0(FwForeignTable, 1);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GRegex *patterns[PARTS];

    table->chains = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, chain_free);
    table->forward = g_ptr_array_new_with_free_func(g_free);
    table->output = g_ptr_array_new_with_free_func(g_free);
    for (int i = 0; i < PARTS; i++) {
        patterns[i] = g_regex_new(part_patterns[syntax][i], G_REGEX_RAW, 0, NULL);
        g_assert(patterns[i] != NULL);
    }
    (syntax == FW_FOREIGN_NFT ? parse_nft : parse_iptables)(table, patterns, lines);
    for (int i = 0; i < PARTS; i++) {
        g_regex_unref(patterns[i]);
    }
    return table;
}

void
fw_foreign_free(FwForeignTable *table)
{
    if (table != NULL) {
        g_hash_table_unref(table->chains);
        g_ptr_array_unref(table->forward);
        g_ptr_array_unref(table->output);
        g_free(table);
    }
}

const GPtrArray *
fw_foreign_forward_chains(const FwForeignTable *table)
{
    return table->forward;
}

const GPtrArray *
fw_foreign_output_chains(const FwForeignTable *table)
{
    return table->output;
}

/* ------------------------------------------------------------------ judging */

typedef enum { NO, MAYBE, YES } Applies;

/* @name: (nullable) */
static Applies
matches_interface(const InterfaceMatch *match, const char *name)
{
    bool found = false;

    if (match->names == NULL) {
        return YES;
    }
    if (name == NULL || match->is_named_set) {
        return MAYBE;
    }
    for (char **each = match->names; *each != NULL; each++) {
        size_t length = strcspn(*each, "*+");

        found = found
                || (**each != '\0'
                    && ((*each)[length] != '\0' ? strncmp(name, *each, length) == 0
                                                : strcmp(name, *each) == 0));
    }
    return found != match->negated ? YES : NO;
}

static Applies
rule_applies(const Rule *rule, const FwForeignPath *path)
{
    Applies in = matches_interface(&rule->in, path->in);
    Applies out = matches_interface(&rule->out, path->out);
    Applies rest = rule->only_bridged || rule->has_addresses ? MAYBE : YES;

    if ((rule->only_bridged && g_strcmp0(path->in, path->out) != 0)
        || (rule->has_addresses && path->is_from_host)) {
        return NO;
    }
    return MIN(MIN(in, out), rest);
}

typedef struct {
    const FwForeignTable *table;
    const FwForeignPath *path;
    int rules_left; /* chains that jump to each other many times take exponential time */
} Walk;

/* An accept that may apply counts. A drop counts only if it certainly applies. */
static Action
judge_chain(Walk *walk, const char *name, int depth, Applies reached)
{
    const Chain *chain = name != NULL ? g_hash_table_lookup(walk->table->chains, name) : NULL;

    for (guint i = 0; chain != NULL && depth < JUMPS_MAX && i < chain->rules->len; i++) {
        const Rule *rule = chain->rules->pdata[i];
        Applies here = rule_applies(rule, walk->path);
        Action action = rule->action;

        if (walk->rules_left-- <= 0) {
            return ACCEPT;
        }
        if (here != NO && (action == JUMP || action == GOTO)) {
            action = judge_chain(walk, rule->target, depth + 1, MIN(here, reached));
            action = action == CONTINUE && rule->action == GOTO ? RETURN : action;
        }
        if ((action == ACCEPT && here != NO) || (action == DROP && MIN(here, reached) == YES)) {
            return action;
        }
        if (action == RETURN && here == YES) {
            break;
        }
    }
    return CONTINUE;
}

FwForeignVerdict
fw_foreign_judge(const FwForeignTable *table, const char *chain, const FwForeignPath *path)
{
    const Chain *base = g_hash_table_lookup(table->chains, chain);
    Action action = judge_chain(&(Walk){ table, path, RULES_VISITED_MAX }, chain, 0, YES);

    if (action == DROP) {
        return FW_FOREIGN_RULE_DROPS;
    }
    return action == CONTINUE && base != NULL && base->drops ? FW_FOREIGN_POLICY_DROPS
                                                             : FW_FOREIGN_PASSES;
}
