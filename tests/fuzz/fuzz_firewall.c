#include <string.h>
#include "firewall/core/edit.h"
#include "firewall/core/foreign.h"
#include "firewall/core/verdict.h"
#include "fuzz.h"

/* Any text is a firewall file: it compiles to names that are safe in nftables, every entry chain
 * decides, and an edit keeps the lines that it does not touch. */

static void
assert_plain(const char *text)
{
    g_assert(text == NULL
             || text[strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-./:")] == '\0');
}

static void
assert_sound(const FwRuleset *ruleset)
{
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < ruleset->chains->len; i++) {
        const FwChain *chain = ruleset->chains->pdata[i];

        for (guint n = 0; n < chain->rules->len; n++) {
            const FwRule *rule = &g_array_index(chain->rules, FwRule, n);

            assert_plain(rule->origin);
            assert_plain(rule->in_interface);
            assert_plain(rule->out_interface);
            g_assert(rule->verdict != FW_JUMP || g_hash_table_contains(names, rule->target->name));
            g_assert(rule->family != 0 || (!rule->source.kind && !rule->dest.kind));
            g_assert(rule->protocol != 0 || (!rule->sport.given && !rule->dport.given));
        }
        assert_plain(chain->name);
        g_assert_true(g_hash_table_add(names, (char *)chain->name));
    }
    for (guint i = 0; i < ruleset->sets->len; i++) {
        assert_plain(((const FwSet *)ruleset->sets->pdata[i])->name);
    }
    for (guint i = 0; i < ruleset->errors->len; i++) {
        g_assert(g_utf8_validate(g_array_index(ruleset->errors, FwProblem, i).reason, -1, NULL));
    }
    FwPacket packet = {
        .family = 4, .protocol = FW_PROTO_TCP, .source = { 4, { 10 } }, .dport = 22
    };
    g_assert_cmpint(fw_judge(ruleset->host_in, &packet).verdict, <=, FW_REJECT);
    g_assert(fw_judge(fw_ruleset_nic(ruleset, 100, 0)->out, &packet).verdict <= FW_REJECT);
}

static void
assert_lines_kept(const char *text)
{
    g_autoptr(FwFile) file = fw_file_parse(FW_FILE_CLUSTER, text);
    g_autoptr(FwEdit) edit = fw_edit_new(file);
    g_autofree char *same = fw_edit_text(edit);

    g_assert(strchr(text, '\n') == NULL || g_str_has_prefix(same, text));
    fw_edit_append(edit, file->rules, "IN DROP");

    g_autofree char *longer = fw_edit_text(edit);
    g_autoptr(FwFile) changed = fw_file_parse(FW_FILE_CLUSTER, longer);
    g_assert_cmpuint(changed->rules->items->len, ==, file->rules->items->len + 1);
}

static void
run_files(const char *text, size_t length)
{
    static const char *const paths[] = { FW_CLUSTER_PATH, "nodes/node1/host.fw", "firewall/100.fw",
                                         "sdn/firewall/vnet1.fw" };
    g_autoptr(FwInputs) inputs = fw_inputs_new("node1", NULL, "ssh 22/tcp\n");

    fw_inputs_add_vnet(inputs, "vnet1");
    fw_inputs_set_nic(inputs, &(FwNicConfig){ .vmid = 100, .firewall = true });
    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        fw_inputs_set_text(inputs, paths[i], text);
        fw_inputs_set_good(inputs, paths[i], text); /* so that broken lines are compiled too */
    }
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    assert_sound(ruleset);
    assert_lines_kept(text);
}

static const char *const file_seeds[] = {
    "[OPTIONS]\nenable: 1\npolicy_out: REJECT\nlog_ratelimit: enable=1,rate=2/hour,burst=5\n"
    "ipfilter: 1\nlayer2_protocols: ARP,0x88cc\nnf_conntrack_helpers: ftp,sip\ntcpflags: 1\n"
    "[ALIASES]\nbackup 192.0.2.7 # c\n[IPSET blacklist] # c\n10.0.0.0/8\n!10.1.2.3\ndc/backup\n"
    "2001:db8::/32\n!2001:db8::1\n[IPSET ipfilter-net0]\nbackup\n[RULES]\nGROUP web -i net0\n"
    "IN SSH(ACCEPT) -source +dc/blacklist -log info # c\n|OUT REJECT -dest 10.0.0.1-10.0.0.9\n"
    "[group web]\nIN ACCEPT -p tcp -dport 80,ssh,1:9 -log err\nFORWARD Ping(DROP)\n",
    "\xef\xbb\xbf[options]\r\nenable:\t1\r\n[rules]\r\nin DROP -p icmpv6 --icmp-type 1/4\r\n"
    "OUT DROP -p udp -source ::1,::2,::3,::4,::5,::6 -sport 1,2,3,4,5,6 -dport 1,2,3,4,5,6\r\n"
    "IN ACCEPT -source local_network -dest +sdn/guest-ipam-100 -i eth0\r\n",
    NULL,
};

/* The rules of other programs, as their tools list them. */
static void
run_foreign(const char *text, size_t length)
{
    for (FwForeignSyntax syntax = FW_FOREIGN_NFT; syntax <= FW_FOREIGN_IPTABLES; syntax++) {
        g_autoptr(FwForeignTable) table = fw_foreign_parse(syntax, text);
        const GPtrArray *forward = fw_foreign_forward_chains(table);
        const GPtrArray *output = fw_foreign_output_chains(table);

        for (guint i = 0; i < forward->len; i++) {
            fw_foreign_judge(table, forward->pdata[i], &(FwForeignPath){ "vmbr0", "vmbr0" });
        }
        for (guint i = 0; i < output->len; i++) {
            fw_foreign_judge(table, output->pdata[i], &(FwForeignPath){ "", "vmbr0", true });
        }
    }
}

static const char *const foreign_seeds[] = {
    "table ip filter {\n\tchain FORWARD {\n\t\ttype filter hook forward priority filter; policy "
    "drop;\n"
    "\t\tcounter packets 0 bytes 0 jump USER\n\t\tiifname \"docker*\" oifname != { \"a\", \"b\" } "
    "accept\n\t}\n"
    "\tchain USER {\n\t\tct state established accept\n\t\tgoto FORWARD\n\t\treturn\n\t}\n"
    "\tchain OUT {\n\t\ttype filter hook output priority 0; policy accept;\n\t\treject\n\t}\n}\n",
    "*filter\n:FORWARD DROP [0:0]\n:OUTPUT ACCEPT [0:0]\n:USER - [0:0]\n-A FORWARD -j USER\n"
    "-A FORWARD -i docker+ ! -o vmbr0 -j ACCEPT\n-A USER -m physdev --physdev-is-bridged -g USER\n"
    "-A OUTPUT -m comment --comment \"a b\" -j REJECT\nCOMMIT\n",
    NULL,
};

int
main(int argc, char **argv)
{
    static const FuzzTarget targets[] = { { "firewall-file", run_files, file_seeds, NULL },
                                          { "foreign-rules", run_foreign, foreign_seeds, NULL },
                                          { 0 } };

    return fuzz_main(argc, argv, targets);
}
