#include <string.h>
#include "base/random.h"
#include "history/core/diff.h"
#include "history/core/secrets.h"
#include "history/objects.h"
#include "history/revert.h"

#define VM "nodes/a/qemu-server/100.conf"

static void
record(HistoryLog *log, const char *path, uint64_t number, const char *text, HistorySource source)
{
    g_autoptr(GBytes) content = text != NULL ? history_bytes(g_strdup(text)) : NULL;
    HistoryVersion *version = history_version_new(path, number, content, 0, "a");

    version->source = source;
    history_log_observe(log, version);
}

/* Returns: (transfer full): the text after the revert; "absent"; NULL: it is refused */
static char *
revert(const HistoryLog *log, const char *path, HistoryRequest request)
{
    g_autoptr(HistoryPlan) plan = history_plan_new();
    g_autofree char *key = history_key(path);

    request.key = key;
    request.may_edit_by_hand = true;
    if (!history_plan_add(plan, log, &request, NULL)) {
        return NULL;
    }
    const HistoryWrite *write = history_plan_find(plan, key);
    GBytes *result = write != NULL ? write->result : history_log_at(log, key, UINT64_MAX)->content;
    return result != NULL ? history_text(result) : g_strdup("absent");
}

/* ------------------------------------------------------------------ diffs */

static void
test_random_diffs(void)
{
    QRandom random;

    q_random_seed(&random, 1);
    for (int round = 0; round < 2000; round++) {
        static const char *const words[] = { "a", "b", "c" };
        g_autoptr(GPtrArray) old = g_ptr_array_new(), new = g_ptr_array_new();

        for (int i = 0; i < round % 30; i++) {
            const char *word = words[q_random_below(&random, 3)];

            g_ptr_array_add(q_random_chance(&random, 0.5) ? old : new, (gpointer)word);
        }
        g_autoptr(GArray) hunks = history_diff(old, new);
        for (guint i = hunks->len; i-- > 0;) {
            HistoryHunk hunk = g_array_index(hunks, HistoryHunk, i);

            g_ptr_array_remove_range(old, hunk.old_start, hunk.old_end - hunk.old_start);
            while (hunk.new_end > hunk.new_start) {
                g_ptr_array_insert(old, (gint)hunk.old_start, new->pdata[--hunk.new_end]);
            }
        }
        g_assert_cmpmem(old->pdata, old->len * sizeof(char *), new->pdata,
                        new->len * sizeof(char *));
    }
}

/* ------------------------------------------------------------------ cases */

static void
test_cases(void)
{
    /* The change from the first text to the second is reverted. The third is a later one by hand.
     */
    /* clang-format off */
    static const struct {
        const char *path, *texts[3], *expected;
        HistoryRequest request;
    } cases[] = {
        { "priv/shadow.cfg", { "old", "new", NULL }, "new", { .and_later = true } },
        { "priv/storage/nas.pw", { "old", NULL, NULL }, "absent" },
        { "corosync.conf", { "old", "new", "new" }, "new" },
        { "ha/fence.cfg", { "device a x ip=1 password='o ld' b=1\n", "device a x ip=2 password=new b=1\n", NULL },
          "device a x ip=1 password=new b=1\n", { .and_later = true } },
        { "ha/fence.cfg", { "device a x -p old\n", "", "" }, "device a x\n" },
        { "user.cfg", { "acl:1:/:a@pve:R:\n", "acl:1:/:a@pve,b@pve:R:\n", "acl:1:/:a@pve,b@pve,c@pve:R:\n" },
          "acl:1:/:a@pve:R:\nacl:1:/:c@pve:R:\n" },
        { "storage.cfg", { "dir: a\n\tpath /a\n", "", "dir: b\n\tpath /b\n" }, "dir: a\n\tpath /a\n\ndir: b\n\tpath /b\n" },
        { "storage.cfg", { "", "dir: a\n\tpath /a\n", "dir: a\n\tpath /b\n" }, NULL },
        { "replication.cfg", { "local: 100-0\n\ttarget b\n\n", "local: 100-0\n\ttarget a\n\n", NULL },
          "local: 100-0\n\ttarget a\n\n", { .and_later = true } },
        { VM, { "cores: 1\n", "cores: 2\n", "cores: 2\n" }, "cores: 2\n\n[PENDING]\ncores: 1\n", { .vm_is_running = true } },
        { VM, { "cipassword: old\n", "cipassword: new\n", NULL }, "cipassword: new\n", { .and_later = true } },
        { VM, { "scsi0: s:vm-100-disk-0,size=1G\n", "scsi0: s:vm-100-disk-0,size=1G,ssd=1\n", "scsi0: s:vm-100-disk-0,size=2G,ssd=1\n" },
          "scsi0: s:vm-100-disk-0,size=2G\n" },
        { VM, { "cores: 1\n", "cores: 1\nlock: suspended\nvmstate: s:vm-100-state-a\n", NULL },
          "cores: 1\nlock: suspended\nvmstate: s:vm-100-state-a\n", { .and_later = true } },
        { VM, { "name: first\n", NULL, "name: second\n" }, NULL },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HistoryLog) log = history_log_new();
        HistoryRequest request = cases[i].request;

        g_test_message("case %zu", i);
        for (int k = 0; k < 3; k++) {
            record(log, cases[i].path, k + 1, cases[i].texts[k],
                   k < 2 ? HISTORY_BY_COMMAND : HISTORY_BY_HAND);
        }
        request.revision = 2;
        g_autofree char *result = revert(log, cases[i].path, request);
        g_assert_cmpstr(result, ==, cases[i].expected);
    }
}

#define FW "firewall/cluster.fw"
#define ADA "user:ada@pve:1:0::::::\n"
#define BOB "user:bob@pve:1:0::::::\n"
#define TOKEN "token:ada@pve!ci:0:1::\n"

static void
test_objects(void)
{
    /* Before the change, after it, now, and the result; or "!" and the object that is refused. */
    /* clang-format off */
    static const char *const cases[][5] = {
        { FW, "[IPSET ok]\n10.0.0.1\n", "[IPSET ok]\n10.0.0.1\n\n[IPSET ban]\n", "[IPSET ok]\n10.0.0.1\n\n[IPSET ban]\n10.6.6.6\n",
          "!entry '10.6.6.6' without IP set 'ban'" },
        { FW, "[IPSET ok]\n\n[IPSET ban]\n10.6.6.6\n", "[IPSET ok]\n\n[IPSET ban]\n", "[IPSET ok]\n", "!entry '10.6.6.6' without IP set 'ban'" },
        { FW, "[RULES]\n", "[RULES]\n\n[group open]\n", "[RULES]\n\n[group open]\nIN ACCEPT\n", "!rule 'IN ACCEPT' without security group 'open'" },
        { FW, "[IPSET aa]\n10.0.0.1\n", "[IPSET bb]\n10.0.0.1\n", "[IPSET bb]\n10.0.0.1\n10.0.0.2\n", "!entry '10.0.0.2' without IP set 'bb'" },
        { FW, "", "[RULES]\nIN DROP\n", "[RULES]\nIN REJECT\nIN DROP\n", "[RULES]\nIN REJECT\n" },
        { FW, "[RULES]\nIN DROP\n", "", "[IPSET aa]\n", "[RULES]\nIN DROP\n\n[IPSET aa]\n" },
        { FW, "[RULES]\nIN DROP\n", "[RULES]\n", "[RULES]\nIN ACCEPT\n", "!rule 'IN DROP' of [RULES]" },
        { FW, "[RULES]\n", "[RULES]\nIN ACCEPT\n", "[RULES]\nIN ACCEPT -p tcp\n", "!rule 'IN ACCEPT' of [RULES]" },
        { FW, "[RULES]\nIN DROP\nIN ACCEPT\n", "[RULES]\nIN ACCEPT\nIN DROP\n", "[RULES]\nIN DROP\n", "!rule 'IN ACCEPT' of [RULES]" },
        { FW, "[RULES]\nOUT DROP\nIN DROP\n", "[RULES]\nIN DROP\nOUT DROP\nIN DROP\n", "[RULES]\nIN DROP\nOUT DROP\n", "!rule 'IN DROP' of [RULES]" },
        { FW, "[RULES]\n", "[RULES]\n\n[IPSET aa]\n", "[RULES]\n\n[IPSET aa]\n# note\n", "[RULES]\n\n# note\n" },
        { FW, "[RULES]\n", "[RULES]\n[IPSET\n", "[RULES]\n[IPSET\nIN ACCEPT\n", "!an unknown line without an invalid section" },
        { FW, "[RULES]\n", "", "IN ACCEPT\n", "![RULES]" },
        { "storage.cfg", "dir: a\n\tpath /a\n", "dir: a\n\tpath /b\n", "# mine\nDIR: a\n\tPath: /b\n\tshared 1 # yes\n\t???\n",
          "# mine\nDIR: a\n\tpath /a\n\tshared 1 # yes\n\t???\n" },
        { "storage.cfg", "dir: a\n\tshared 1\n", "dir: a\n", "nfs: a\n", "!section 'a'" },
        { "jobs.cfg", "vzdump: a\n\tvmid 100,101\n", "vzdump: a\n\tvmid 100\n", "vzdump: a\n\tvmid 100,102\n", "vzdump: a\n\tvmid 100,102,101\n" },
        { "jobs.cfg", "vzdump: a\n\tvmid 100\n", "vzdump: a\n\tvmid 100,101\n", "vzdump: a\n\tvmid 101\n", "!option 'vmid' of section 'a'" },
        { "notifications.cfg", "matcher: m\n\ttarget a\n\ttarget b\n", "matcher: m\n\ttarget b\n", "matcher: m\n\ttarget b\n\ttarget c\n",
          "matcher: m\n\ttarget a\n\ttarget b\n\ttarget c\n" },
        { "user.cfg", "", ADA, (ADA TOKEN), "!token 'ada@pve!ci' without user 'ada@pve'" },
        { "user.cfg", "", "pool:a::::\n", "pool:a::::\npool:a/b::::\n", "!pool 'a/b' without pool 'a'" },
        { "user.cfg", "pool:a::100::\n", "pool:a::::\n", "pool:a::::\npool:b::100::\n", "!VM '100'" },
        { "user.cfg", "group:g:::\n", ADA "group:g:ada@pve::\n", ADA BOB "group:g:ada@pve,bob@pve::\n", BOB "group:g:bob@pve::\n" },
        { "user.cfg", "", "user:root@pam:1:0::::::\n" ADA, "user:root@pam:1:0:::r@x:::\n" ADA, "user:root@pam:1:0:::r@x:::\n" },
        { "ha/fence.cfg", "", "device a x\n", "device a x\nconnect a node=n\n", "!the connection of 'n' to 'a' without device 'a'" },
        { "datacenter.cfg", "#one\n", "#two\n", "#three\n", "!a comment" },
        { "ceph.conf", "[a]\n", "[a]\n[b]\n", "[a]\n[b]\nx = 1\n", "!option 'x' without section 'b'" },
        { "qemu-server/100.conf", "cores: 1\n", "cores: 1\n\n[a]\nsnaptime: 1\n", "cores: 1\nparent: a\n\n[a]\nsnaptime: 1\n",
          "!option 'parent' without section [a]" },
        { "qemu-server/100.conf", "cores: 1\n", "cores: 1\n\n[PENDING]\ncores: 2\n", "cores: 1\n\n[PENDING]\ncores: 2\nsockets: 2\n",
          "cores: 1\n\n[PENDING]\nsockets: 2\n" },
        { "qemu-server/100.conf", "cores: 1\n", "cores: 2\n", "cores: 2\n\n#[a]\ncores: 2\nsnaptime: 1\n", "cores: 1\n\n#[a]\ncores: 2\nsnaptime: 1\n" },
        { "notes.txt", "a\nb\nc\n", "x\nb\nc\n", "x\nb\ny\n", "a\nb\ny\n" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(HistoryRefusal) refusal = { 0 };
        g_autofree char *result =
            history_objects_undo(cases[i][0], cases[i][1], cases[i][2], cases[i][3], &refusal);

        g_test_message("case %zu", i);
        if (result == NULL) {
            result = g_strconcat("!", refusal.object, refusal.parent != NULL ? " without " : NULL,
                                 refusal.parent, NULL);
        }
        g_assert_cmpstr(result, ==, cases[i][4]);
    }
}

/* @author: 'h' by hand, 'c' a command, 'r' a revert, '?' unknown */
static void
record_by(HistoryLog *log, const char *path, uint64_t number, const char *text, char author)
{
    g_autofree char *key = history_key(path);

    record(log, path, number, text,
           author == 'h'   ? HISTORY_BY_HAND
           : author == '?' ? HISTORY_SEEN
                           : HISTORY_BY_COMMAND);
    if (author == 'r') {
        HistoryVersion *version = history_log_find(log, key, number);

        g_free(version->command);
        version->command = g_strdup("pvecm revert");
    }
}

static void
test_secrets(void)
{
    /* Each text after the first has a letter in `authors`. The first change is reverted, and with
     * "+" the later ones too. */
    /* clang-format off */
    static const struct {
        const char *path, *authors, *texts[4], *expected;
    } cases[] = {
        { "user.cfg", "h", { ADA TOKEN, ADA }, ADA TOKEN },
        { "user.cfg", "r", { ADA TOKEN, NULL }, ADA TOKEN },
        { "user.cfg", "hc", { ADA TOKEN, NULL, BOB }, ADA TOKEN BOB },
        { "user.cfg", "hrc", { ADA TOKEN, ADA, ADA TOKEN, ADA }, "user:ada@pve:1:0::::::\nuser:root@pam:1:0::::::\n\n\n\n\n" },
        { "ha/fence.cfg", "h", { "device a x password=p\n", "#\n" }, "device a x password=p\n" },
        { "ha/fence.cfg", "ch+", { "device a x password=old\n", "device a x password=new\n", "device a x password=ne\n" },
          "device a x password=new\n" },
        { "ha/fence.cfg", "cc", { "device a x password='a b' ip=1\n", "device a x 'password=a b' ip=2\n", "device a x 'password=a b' ip=2 y=1\n" },
          "device a x 'password=a b' ip=1 y=1\n" },
        { "priv/token.cfg", "h", { "a 1\nb 2\n", "b 2\n" }, "a 1\nb 2\n" },
        { "priv/token.cfg", "?", { "a 1\nb 2\n", "b 2\n" }, "b 2\n" },
        { "priv/token.cfg", "hc", { "a 1\nb 2\n", "b 2\n", "c 3\n" }, "a 1\nc 3\n" },
        { "priv/shadow.cfg", "hc", { "a:1:\nb:2:\n", NULL, "a:3:\n" }, "a:3:\nb:2:\n" },
        { "priv/shadow.cfg", "rc+", { "a:1:\nb:2:\n", "b:2:\n", "" }, "a:1:\n" },
        { "priv/tfa.cfg", "rc", { "{\"users\":{\"a\":{}}}", "{\"users\":{}}", "{\"users\":{\"b\":{}}}" }, "{\"users\":{\"a\":{},\"b\":{}}}" },
        { "priv/tfa.cfg", "h", { "{\"users\":{\"a\":{}}}", "{\"users\"" }, "{\"users\":{\"a\":{}}}" },
        { "priv/notifications.cfg", "hc", { "gotify: a\n\ttoken 1\n", "", "gotify: b\n\ttoken 2\n" },
          "gotify: a\n\ttoken 1\n\ngotify: b\n\ttoken 2\n\n" },
        { "priv/storage/nas.pw", "h", { "old", "slip" }, "old" },
        { "priv/storage/nas.pw", "r", { "old", NULL }, "old" },
        { "priv/storage/nas.pw", "hc", { "old", "slip", "new" }, "new" },
        { "priv/storage/nas.pw", "cr+", { "old", "other", NULL }, "absent" },
        { VM, "h", { "cipassword: old\ncores: 1\n", "cores: 1\n" }, "cipassword: old\ncores: 1\n" },
        { VM, "r", { "cipassword: old\ncores: 1\n", "cores: 1\n" }, "cipassword: old\ncores: 1\n" },
        { VM, "c", { "cipassword: old\ncores: 1\n", "cores: 1\n" }, "cores: 1\n" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HistoryLog) log = history_log_new();
        const char *authors = cases[i].authors;

        g_test_message("case %zu", i);
        record_by(log, cases[i].path, 1, cases[i].texts[0], 'c');
        for (size_t k = 0; k < strcspn(authors, "+"); k++) {
            record_by(log, cases[i].path, k + 2, cases[i].texts[k + 1], authors[k]);
        }
        g_autofree char *result =
            revert(log, cases[i].path, (HistoryRequest){ NULL, 2, strchr(authors, '+') != NULL });
        g_assert_cmpstr(result, ==, cases[i].expected);
    }
}

/* Deleting a user also revokes the secrets that an editor had removed before. */
static void
test_deleted_user(void)
{
    g_autoptr(HistoryLog) log = history_log_new();

    record_by(log, "user.cfg", 1, ADA BOB, 'c');
    record_by(log, "priv/shadow.cfg", 1, "ada:1:\nbob:2:\n", 'c');
    record_by(log, "priv/shadow.cfg", 2, "", 'h');
    record_by(log, "user.cfg", 3, BOB, 'c');
    g_autofree char *result = revert(log, "priv/shadow.cfg", (HistoryRequest){ .revision = 2 });
    g_assert_cmpstr(result, ==, "bob:2:\n");
}

/* Generated keys give way to the originals only if ordinary files were deleted with them. */
static void
test_generated_keys(void)
{
    static const char *const keys[] = { "authkey.pub", "priv/authkey.key", "pve-root-ca.pem",
                                        "priv/pve-root-ca.key" };
    g_autoptr(HistoryLog) log = history_log_new();
    HistoryRequest all = { .revision = 2, .and_later = true, .with_all_files = true };

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        record(log, keys[i], 1, "original", HISTORY_FOUND);
        record(log, keys[i], 2, NULL, HISTORY_BY_HAND);
        record(log, keys[i], 3, "generated", HISTORY_BY_COMMAND);
        HistoryVersion *generated = history_log_find(log, keys[i], 3);
        g_free(generated->command);
        generated->command = g_strdup("quorate-apid");
    }
    g_autofree char *replaced = revert(log, keys[0], all);
    g_assert_cmpstr(replaced, ==, "generated");

    record(log, "storage.cfg", 1, "dir: a\n", HISTORY_FOUND);
    record(log, "storage.cfg", 2, NULL, HISTORY_BY_HAND);
    g_autofree char *lost = revert(log, keys[0], all);
    g_assert_cmpstr(lost, ==, "original");
    g_autofree char *alone = revert(log, keys[0], (HistoryRequest){ .revision = 2 });
    g_assert_cmpstr(alone, ==, "generated");

    record(log, keys[1], 4, "by hand", HISTORY_BY_HAND);
    g_autofree char *paired = revert(log, keys[0], all);
    g_assert_cmpstr(paired, ==, "generated");
}

static void
test_secrets_are_masked(void)
{
    static const char *const cases[][2] = {
        { VM, "CiPassword = hidden" },
        { VM, "#cipassword: hidden" },
        { VM, "args: -object secret,id=a,data=hidden" },
        { "datacenter.cfg", "http_proxy: http://ada:a@hidden@proxy:80" },
        { "domains.cfg", "\tclient-key hidden" },
        { "domains.cfg", "\ttfa type=yubico,id=1,key=hidden" },
        { "ha/fence.cfg",
          "device a fence_x passwd=\"a hidden\" --password hidden -p hidden community = hidden" },
        { "ha/fence.cfg", "device a fence_x 'password=a hidden'" },
        { "notifications.cfg", "\turl https://example.com/hidden" },
        { "notifications.cfg", "\theader name=A,value=hidden" },
        { "sdn/ipams.cfg", "\ttoken hidden" },
        { "user.cfg", "user:ada@pve:1:0:::::hidden:" },
        { "priv/token.cfg", "hidden" },
        { "notes", "-----BEGIN PRIVATE KEY-----\nhidden" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GBytes) content = history_bytes(g_strconcat(cases[i][1], "\n", NULL));
        g_autofree char *diff =
            history_show((HistorySide){ 0 }, (HistorySide){ cases[i][0], content });

        g_assert_cmpstr(strstr(diff, "hidden") != NULL ? diff : NULL, ==, NULL);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/revert/cases", test_cases);
    g_test_add_func("/revert/secrets-are-masked", test_secrets_are_masked);
    g_test_add_func("/revert/generated-keys", test_generated_keys);
    g_test_add_func("/revert/random-diffs", test_random_diffs);
    g_test_add_func("/revert/objects", test_objects);
    g_test_add_func("/revert/secrets", test_secrets);
    g_test_add_func("/revert/deleted-user", test_deleted_user);
    return g_test_run();
}
