#include <string.h>
#include "fuzz.h"
#include "guest/operation/core/effect.h"
#include "history/core/secrets.h"
#include "history/core/version.h"
#include "history/objects.h"
#include "replication/core/verification.h"
#include "setup/files.h"
#include "validate/validate.h"

/* Stored records, and the checks and edits of configuration files. */

#define VM_FILE "nodes/a/qemu-server/100.conf"

/* clang-format off */
/* The first line is the path. */
static const char *const file_seeds[] = {
    (VM_FILE "\n#note\nscsi0: nas:100/a.raw,size=1G\ncipassword: x\ncpu: custom-x\nusb0: mapping=stick\n\n[one]\ncores: 2\n"),
    "nodes/a/config\n#note\nballooning-target: 80\n",
    "datacenter.cfg\nha: grace=5,profile=steady\nhttp_proxy: http://u:p@h\nmigration: network=10.0.0.1/24\n",
    "storage.cfg\ndir: aa\n\tpath /a\n\tnodes a,b\n\nlvm: bb\n\tvgname v\n\tbase aa:0\n\tshared 1\n",
    "replication.cfg\nlocal: 100-0\n\ttarget b\n\tschedule */5\n\trate 1\n\tsync 1\n",
    "jobs.cfg\nvzdump: j\n\tschedule daily\n\tvmid 100,101\n\tmode stop\n\tstorage local\n",
    "ha/resources.cfg\nvm: 100\n\tstate started\n\tgroup g\n\tdepends vm:101\n\nvm: 101\n",
    "ha/rules.cfg\nnode-affinity: r\n\tresources vm:100,vm:101\n\tnodes a:1,b\n\tstrict 1\n",
    "ha/groups.cfg\ngroup: g\n\tnodes a:2\n",
    "ha/fence.cfg\ndevice d fence_a password=\"p q\"\nconnect d node=b plug=1\n",
    "user.cfg\nuser:u@pve:1:0::::::\ntoken:u@pve!t:0:1::\ngroup:g:u@pve::\nacl:1:/vms/7:@g,u@pve!t:PVEAuditor:\npool:p::100:local:\n",
    "domains.cfg\nopenid: corp\n\tissuer-url https://a\n\tclient-id a\n\tclient-key k\n",
    "notifications.cfg\nmatcher: m\n\ttarget w\n\tmatch-severity error\n\nwebhook: w\n\turl https://a\n",
    "priv/tfa.cfg\n{\"users\":{\"u@pve\":{\"totp\":[]}}}",
    "mapping/usb.cfg\nstick\n\tmap node=b,id=1234:5678\n",
    "virtual-guest/cpu-models.conf\ncpu-model: m\n\tflags +aes\n",
    "firewall/100.fw\n[RULES]\nIN ACCEPT -p tcp\nGROUP none\n",
    "sdn/vnets.cfg\nvnet: net1\n\tzone none\n",
    "corosync.conf\ntotem {\nversion: 2\n}\nnodelist {\nnode {\nname: a\nnodeid: 1\n}\n}\n",
    NULL,
};

static const char *const record_seeds[] = {
    "{\"effect\":\"begin\",\"id\":\"1\",\"number\":7}\n{\"effect\":\"paused\",\"id\":\"2\",\"subject\":\"running\"}\n{\"effect\":\"end\",\"id\":\"1\"}\n",
    "{\"effect\":\"volume-reassigned\",\"id\":\"3\",\"owner\":\"o\",\"node\":\"a\",\"volume\":\"s:1/a.raw\",\"target\":\"s:b\",\"abandoned\":true}\n",
    "{\"target\":\"b\",\"started\":5,\"differing\":9,\"error\":\"e\",\"damaged\":{\"s:a\":[{\"offset\":8,\"length\":4},{\"offset\":0,\"length\":9}]}}",
    NULL,
};

static const char *const host_seeds[] = {
    "127.0.0.1\tlocalhost\n127.0.1.1\tnode1.example.org\tnode1 # note\n::1 localhost node1\n",
    "deb cdrom:[Debian GNU/Linux 13]/ trixie main\ndeb [arch=amd64] http://mirror.example/debian trixie main # note\n",
    "Types: deb deb-src\nURIs: http://mirror.example/debian\nSuites: trixie\nComponents: main\n non-free\n\nTypes: deb\nEnabled: yes\nURIs: cdrom:[x]/\n",
    NULL,
};
/* clang-format on */

static void
run_config_file(const char *input, size_t length)
{
    g_autofree char *path = g_strndup(input, strcspn(input, "\n")), *key = history_key(path);
    const char *text = input + strlen(path);
    g_autoptr(ConfigTree) tree = config_tree_new();
    HistoryKind kind = history_kind(key);

    config_tree_set(tree, VM_FILE, "");
    config_tree_set(tree, path, text);
    g_ptr_array_unref(config_validate(tree, path));
    if (kind == HISTORY_IGNORED) {
        return;
    }
    g_autofree char *half = g_strndup(text, strlen(text) / 2);
    g_autoptr(GBytes) before = history_bytes(g_strdup(half)), after = history_bytes(g_strdup(text));
    g_autofree char *shown =
        history_show((HistorySide){ path, before }, (HistorySide){ path, after });

    g_assert(g_utf8_validate(shown, -1, NULL));
    g_autoptr(GHashTable) valid = history_secrets_of(kind, half);
    g_auto(HistoryRefusal) refusal = { 0 };
    g_free(history_keep_secrets(kind, text, valid));
    g_free(history_objects_undo(key, half, text, text + strlen(text) / 4, &refusal));
}

static void
check_version(const char *data, size_t length)
{
    g_autoptr(GByteArray) bytes = g_byte_array_new();
    QReader reader;

    q_reader_init(&reader, data, length);
    g_autoptr(HistoryVersion) version = history_version_decode(&reader);
    if (version != NULL) {
        history_version_encode(version, bytes);
        q_reader_init(&reader, bytes->data, bytes->len);
        g_autoptr(HistoryVersion) again = history_version_decode(&reader);
        g_assert(again != NULL && history_version_digest(again) == history_version_digest(version));
    }
}

/* What was read is read again after it has been written. */
static void
run_record(const char *text, size_t length)
{
    g_autoptr(GPtrArray) effects = effects_parse(text);
    g_autofree char *journal = effects_text(effects);
    g_autoptr(GPtrArray) effects_again = effects_parse(journal);
    g_autoptr(Verification) result = verification_parse(text, "b");
    g_autofree char *stored = verification_text(result);
    g_autoptr(Verification) result_again = verification_parse(stored, "b");

    g_assert_cmpuint(effects_again->len, ==, effects->len);
    g_assert_cmpuint(result_again->damaged->len, ==, result->damaged->len);
    check_version(text, length);
}

static void
grow_record(GPtrArray *seeds)
{
    g_autoptr(GBytes) content = history_bytes(g_strdup("cores: 2\n"));
    g_autoptr(HistoryVersion) version = history_version_new(VM_FILE, 7, content, 1000, "a");
    GByteArray *bytes = g_byte_array_new();

    history_version_encode(version, bytes);
    g_ptr_array_add(seeds, g_byte_array_free_to_bytes(bytes));
}

/* A second run of `pvecm setup` changes nothing. */
static void
run_host_file(const char *text, size_t length)
{
    g_autofree char *hosts = setup_edit_hosts(text, "node1", "192.0.2.1");
    g_autofree char *hosts_again = setup_edit_hosts(hosts, "node1", "192.0.2.1");

    g_assert_cmpstr(hosts_again, ==, hosts);
    for (int is_deb822 = 0; is_deb822 <= 1; is_deb822++) {
        SetupSources sources = { .add_contrib = true };
        g_autofree char *once = setup_edit_sources(text, is_deb822, &sources);
        g_autofree char *twice = setup_edit_sources(once, is_deb822, &sources);

        g_assert_cmpstr(twice, ==, once);
    }
}

static const FuzzTarget targets[] = {
    { "config-file", run_config_file, file_seeds },
    { "stored-record", run_record, record_seeds, grow_record },
    { "host-file", run_host_file, host_seeds },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
