#include "history/core/files.h"
#include <fnmatch.h>
#include <string.h>
#include "base/hash.h"

#define PATTERNS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* The first match counts. A "*" also matches slashes. */
/* clang-format off */
static const struct {
    HistoryKind kind;
    const char *const *patterns;
} kinds[] = {
    { HISTORY_APPLIED,    PATTERNS("sdn/.running-config", "sdn/pve-ipam-state.json") },
    { HISTORY_IGNORED,    PATTERNS(".*", "*/.*", "*~", "*#", "*.tmp", "*.tmp.*", "*.new", "*.old", "*.bak", "*.save",
                                   "sed??????", "*/sed??????", "backup-success.json", "priv/lock/*", "priv/import/*",
                                   "priv/removed-nodes/*", "priv/backup-state/*") },
    { HISTORY_MEMBERSHIP, PATTERNS("corosync.conf", "witness.cfg") },
    { HISTORY_SECRET,     PATTERNS("pve-root-ca.pem", "priv/pve-root-ca.key", "authkey.pub", "priv/authkey.key", "pve-www.key",
                                   "nodes/*/pve-ssl.???", "priv/*.cfg", "priv/authorized_keys", "priv/known_hosts",
                                   "priv/hookscripts.json", "priv/approvals.json") },
    { HISTORY_REVOCABLE_SECRET, PATTERNS("*.key", "*.pem", "*.pw", "*.keyring", "priv/storage/*", "priv/ceph*", "priv/acme/*",
                                   "priv/*.conf", "nodes/*/priv/*") },
    { HISTORY_IGNORED,    PATTERNS("priv/*") },
    { HISTORY_USERS,      PATTERNS("user.cfg") },
    { HISTORY_FENCE,      PATTERNS("ha/fence.cfg") },
    { HISTORY_OPTIONS,    PATTERNS("datacenter.cfg", "nodes/*/config") },
    { HISTORY_SECTIONS,   PATTERNS("storage.cfg", "replication.cfg", "jobs.cfg", "domains.cfg", "notifications.cfg", "status.cfg",
                                   "ha/*.cfg", "sdn/*.cfg", "mapping/*.cfg", "virtual-guest/cpu-models.conf") },
    { HISTORY_LINES,      PATTERNS("*.cfg", "*.conf", "*.fw", "*.hbs", "*.sh", "*.pl", "*.py", "*.yaml", "*.yml", "*.txt") },
    /* vim probes a directory with a file whose name is a number. */
    { HISTORY_IGNORED,    PATTERNS("*/*", "[0-9][0-9][0-9][0-9]", "*.cfg?*", "*.conf?*", "*.key?*") },
};
/* clang-format on */

static uint32_t
number_between(const char *text, const char *prefix, const char *suffix)
{
    char *end = NULL;

    if (!g_str_has_prefix(text, prefix)) {
        return 0;
    }
    text += strlen(prefix);
    uint64_t number = g_ascii_strtoull(text, &end, 10);
    return *text >= '1' && *text <= '9' && number <= UINT32_MAX && strcmp(end, suffix) == 0
               ? (uint32_t)number
               : 0;
}

char *
history_key(const char *path)
{
    const char *slash =
        g_str_has_prefix(path, "nodes/") ? strchr(path + strlen("nodes/"), '/') : NULL;
    bool is_vm = slash != NULL && number_between(slash, "/qemu-server/", ".conf") != 0;

    return g_strdup(is_vm ? slash + 1 : path);
}

/* This runs for every write to /etc/pve, and most patterns fail at their first or last letter. */
static bool
matches(const char *pattern, const char *key, char key_end)
{
    char end = pattern[strlen(pattern) - 1];

    return (!g_ascii_isalpha(pattern[0]) || pattern[0] == key[0])
           && (!g_ascii_isalpha(end) || end == key_end) && fnmatch(pattern, key, 0) == 0;
}

HistoryKind
history_kind(const char *key)
{
    size_t length = strlen(key);

    if (length == 0 || !g_utf8_validate(key, -1, NULL)) {
        return HISTORY_IGNORED;
    }
    if (number_between(key, "qemu-server/", ".conf") != 0) {
        return HISTORY_VM;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        for (const char *const *pattern = kinds[i].patterns; *pattern != NULL; pattern++) {
            if (matches(*pattern, key, key[length - 1])) {
                return kinds[i].kind;
            }
        }
    }
    return HISTORY_LINES;
}

uint32_t
history_vmid(const char *key)
{
    uint32_t vmid = number_between(key, "qemu-server/", ".conf");

    return vmid != 0 ? vmid : number_between(key, "firewall/", ".fw");
}

char *
history_vm_key(uint32_t vmid)
{
    return g_strdup_printf("qemu-server/%u.conf", vmid);
}

char *
history_node_of(const char *path)
{
    if (!g_str_has_prefix(path, "nodes/")) {
        return NULL;
    }
    path += strlen("nodes/");
    return g_strndup(path, strcspn(path, "/"));
}

/* Returns: (nullable): the line of a VM's main section that begins with @prefix */
static char *
find_option(char *text, const char *prefix, size_t *length)
{
    for (char *line = text; *line != '\0' && *line != '['; line += *length) {
        *length = strcspn(line, "\n");
        *length += line[*length] == '\n';
        if (g_str_has_prefix(line, prefix)) {
            return line;
        }
    }
    return NULL;
}

GBytes *
history_content(const char *key, GBytes *content)
{
    if (history_kind(key) != HISTORY_VM || history_is_binary(content)) {
        return g_bytes_ref(content);
    }
    size_t length = 0;
    char *text = history_text(content);
    char *lock = find_option(text, "lock:", &length);

    if (lock != NULL) {
        memmove(lock, lock + length, strlen(lock + length) + 1);
    }
    return history_bytes(text);
}

uint64_t
history_vm_identity(GBytes *content)
{
    g_autofree char *text = history_text(content);
    size_t meta_length = 0, uuid_length = 0;
    const char *meta = find_option(text, "meta:", &meta_length);
    const char *uuid = find_option(text, "smbios1:", &uuid_length);

    return meta != NULL && uuid != NULL
               ? history_hash(meta, meta_length) ^ history_hash(uuid, uuid_length)
               : 0;
}

uint64_t
history_hash(const void *data, size_t length)
{
    uint64_t hash[2];

    q_hash128(data, length, 0, hash);
    return hash[0];
}

char *
history_text(GBytes *content)
{
    gsize length = 0;
    const char *data = content != NULL ? g_bytes_get_data(content, &length) : NULL;

    return g_strndup(length > 0 ? data : "", length);
}

bool
history_is_binary(GBytes *content)
{
    gsize length = 0;
    const char *data = content != NULL ? g_bytes_get_data(content, &length) : NULL;

    return length > 0 && memchr(data, '\0', length) != NULL;
}

GBytes *
history_bytes(char *text)
{
    return g_bytes_new_take(text, strlen(text));
}

bool
history_bytes_equal(GBytes *a, GBytes *b)
{
    return a == NULL || b == NULL ? a == b : g_bytes_equal(a, b);
}
