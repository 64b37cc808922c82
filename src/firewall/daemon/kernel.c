#include "firewall/daemon/kernel.h"
#include <errno.h>
#include <glib-unix.h>
#include <libmnl/libmnl.h>
#include <libnftnl/expr.h>
#include <libnftnl/gen.h>
#include <libnftnl/rule.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include <sys/prctl.h>
#include "base/sorted.h"
#include "firewall/core/nft_parts.h"
#include "firewall/daemon/transaction.h"
#include "sys/log.h"

enum {
    MESSAGE_BYTES = 32768,
    DUMP_TRIES = 5,
    MONITOR_BUFFER_BYTES = 4 << 20,
    PROCESS_NAME_BYTES = 16,
};

static const uint8_t protocols[FW_NFT_FAMILIES] = { NFPROTO_INET, NFPROTO_BRIDGE };

/* The large change of one VM or vnet that a child process is loading. */
typedef struct {
    FwTransaction *transaction; /* NULL: there is none */
    char *owner;                /* stays for the choice of the next one */
    FwNft *before, *after;      /* its part */
    uint32_t generation;        /* that the kernel has afterwards, if no other program interferes */
    bool is_unwatched;          /* notifications were lost meanwhile */
} Load;

struct FwKernel {
    FwNft *content; /* (nullable): what was applied last */
    bool trusted;   /* the tables hold `content` */
    struct mnl_socket *monitor;
    guint monitor_source, notice_source;
    bool touched; /* by the transaction whose notifications are being read */
    Load load;
    GHashTable *waiting; /* set of the owners whose rules are older than those applied last */
    void (*tampered)(gpointer data), (*loaded)(gpointer data);
    gpointer data;
};

bool
fw_kernel_accepts(const char *commands)
{
    return fw_transaction_run(commands, true, NULL);
}

/* ------------------------------------------------------------------ reading */

typedef struct {
    struct mnl_socket *socket; /* opened by the first query; unusable after an error */
    char *buffer;
} Reader;

static void
reader_clear(Reader *reader)
{
    g_clear_pointer(&reader->socket, mnl_socket_close);
    g_clear_pointer(&reader->buffer, g_free);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Reader, reader_clear)

/* @table, @chain: (nullable). They are attributes 1 and 2 in requests for tables and rules alike.
 * Returns: 0, or an errno value */
static int
query_with(Reader *reader, uint16_t type, uint8_t protocol, const char *table, const char *chain,
           mnl_cb_t on_message, gpointer data)
{
    if (reader->socket == NULL) {
        reader->socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
        if (reader->socket == NULL) {
            return errno;
        }
        reader->buffer = g_malloc0(MESSAGE_BYTES);
    }
    struct nlmsghdr *request = nftnl_nlmsg_build_hdr(
        reader->buffer, type, protocol, type == NFT_MSG_GETRULE ? NLM_F_DUMP : NLM_F_ACK, 0);
    if (table != NULL) {
        mnl_attr_put_strz(request, NFTA_RULE_TABLE, table);
    }
    if (chain != NULL) {
        mnl_attr_put_strz(request, NFTA_RULE_CHAIN, chain);
    }
    int state = mnl_socket_sendto(reader->socket, request, request->nlmsg_len) < 0 ? MNL_CB_ERROR
                                                                                   : MNL_CB_OK;
    while (state == MNL_CB_OK) {
        ssize_t length = mnl_socket_recvfrom(reader->socket, reader->buffer, MESSAGE_BYTES);

        if (length >= 0) {
            state = mnl_cb_run(reader->buffer, (size_t)length, 0, 0, on_message, data);
        } else if (errno != EINTR) {
            state = MNL_CB_ERROR;
        }
    }
    return state == MNL_CB_ERROR ? errno : 0;
}

static int
query(uint16_t type, uint8_t protocol, const char *table, mnl_cb_t on_message, gpointer data)
{
    g_auto(Reader) reader = { 0 };

    return query_with(&reader, type, protocol, table, NULL, on_message, data);
}

bool
fw_kernel_has_tables(void)
{
    return query(NFT_MSG_GETTABLE, NFPROTO_INET, FW_NFT_TABLE, NULL, NULL) == 0
           || query(NFT_MSG_GETTABLE, NFPROTO_BRIDGE, FW_NFT_TABLE, NULL, NULL) == 0;
}

static int
on_generation(const struct nlmsghdr *message, void *id)
{
    struct nftnl_gen *generation = nftnl_gen_alloc();

    if (nftnl_gen_nlmsg_parse(message, generation) == 0) {
        *(uint32_t *)id = nftnl_gen_get_u32(generation, NFTNL_GEN_ID);
    }
    nftnl_gen_free(generation);
    return MNL_CB_OK;
}

/* It grows by one with each transaction on any table. */
static uint32_t
read_generation(void)
{
    uint32_t id = 0;

    query(NFT_MSG_GETGEN, AF_UNSPEC, NULL, on_generation, &id);
    return id;
}

static int
on_expression(struct nftnl_expr *expression, void *count)
{
    if (strcmp(nftnl_expr_get_str(expression, NFTNL_EXPR_NAME), "counter") == 0) {
        *(FwCount *)count = (FwCount){ nftnl_expr_get_u64(expression, NFTNL_EXPR_CTR_PACKETS),
                                       nftnl_expr_get_u64(expression, NFTNL_EXPR_CTR_BYTES) };
    }
    return 0;
}

static int
on_user_data(const struct nftnl_udata *item, void *comment)
{
    if (nftnl_udata_type(item) == NFTNL_UDATA_RULE_COMMENT) {
        g_free(*(char **)comment);
        *(char **)comment = g_strndup(nftnl_udata_get(item), nftnl_udata_len(item));
    }
    return 0;
}

static int
on_rule(const struct nlmsghdr *message, void *counters)
{
    struct nftnl_rule *rule = nftnl_rule_alloc();
    g_autofree char *comment = NULL;
    FwCount count = { 0 };
    uint32_t length = 0;

    if (nftnl_rule_nlmsg_parse(message, rule) == 0) {
        const void *user_data = nftnl_rule_get_data(rule, NFTNL_RULE_USERDATA, &length);
        bool inet = nftnl_rule_get_u32(rule, NFTNL_RULE_FAMILY) == NFPROTO_INET;

        if (user_data != NULL) {
            nftnl_udata_parse(user_data, length, on_user_data, &comment);
        }
        nftnl_expr_foreach(rule, on_expression, &count);
        fw_nft_counters_add(counters, inet ? FW_NFT_INET : FW_NFT_BRIDGE,
                            nftnl_rule_get_str(rule, NFTNL_RULE_CHAIN), comment, count);
    }
    nftnl_rule_free(rule);
    return MNL_CB_OK;
}

/* With libnftnl, because `list` would also read all set elements. Reading a whole table takes
 * quadratic time, since the kernel skips from its beginning for each 32 KiB.
 * @chains: (nullable): these chains of the inet table; NULL: both tables */
static FwNftCounters *
read_counters(const GPtrArray *chains, GError **error)
{
    bool all = chains == NULL;
    int reason = EINTR; /* a transaction came in between */

    for (int tries = 0; reason == EINTR && tries < DUMP_TRIES; tries++) {
        g_autoptr(FwNftCounters) counters = fw_nft_counters_new();
        g_auto(Reader) reader = { 0 };

        reason = 0;
        for (guint i = 0; reason == 0 && i < (all ? FW_NFT_FAMILIES : chains->len); i++) {
            reason = query_with(&reader, NFT_MSG_GETRULE, all ? protocols[i] : NFPROTO_INET,
                                FW_NFT_TABLE, all ? NULL : chains->pdata[i], on_rule, counters);
        }
        if (reason == 0) {
            return g_steal_pointer(&counters);
        }
    }
    q_set_error_errno(error, reason, "cannot read the firewall's counters");
    return NULL;
}

GHashTable *
fw_kernel_counters(FwKernel *kernel, const char *prefix, GError **error)
{
    if (kernel->content == NULL) {
        return g_hash_table_new(g_str_hash, g_str_equal);
    }
    g_autoptr(GPtrArray) chains = fw_nft_counting_chains(kernel->content, prefix);
    g_autoptr(FwNftCounters) counters = read_counters(chains, error);
    return counters != NULL ? fw_nft_counters_sum(counters, kernel->content) : NULL;
}

/* ------------------------------------------------------------------ changes by others */

static gboolean
on_notice(gpointer data)
{
    FwKernel *kernel = data;

    kernel->notice_source = 0;
    kernel->tampered(kernel->data);
    return G_SOURCE_REMOVE;
}

static void
notice_tampering(FwKernel *kernel, const char *culprit)
{
    kernel->trusted = false;
    if (kernel->notice_source == 0) {
        q_warn("the firewall's nftables tables were changed by %s: restoring them", culprit);
        kernel->notice_source = g_idle_add_full(G_PRIORITY_HIGH, on_notice, kernel, NULL);
    }
}

static const char *
find_text(const struct nlmsghdr *message, uint16_t type)
{
    const struct nlattr *attribute;

    mnl_attr_for_each(attribute, message, sizeof(struct nfgenmsg))
    {
        if (mnl_attr_get_type(attribute) == type
            && mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) == 0) {
            return mnl_attr_get_str(attribute);
        }
    }
    return "";
}

/* Each transaction ends in a NEWGEN message with the name of its process. In all other messages
 * the table's name is attribute 1. */
static int
on_notification(const struct nlmsghdr *message, void *data)
{
    FwKernel *kernel = data;
    const struct nfgenmsg *header = mnl_nlmsg_get_payload(message);
    char own_name[PROCESS_NAME_BYTES] = "";

    if (NFNL_MSG_TYPE(message->nlmsg_type) != NFT_MSG_NEWGEN) {
        kernel->touched |=
            (header->nfgen_family == NFPROTO_INET || header->nfgen_family == NFPROTO_BRIDGE)
            && strcmp(find_text(message, NFTA_TABLE_NAME), FW_NFT_TABLE) == 0;
        return MNL_CB_OK;
    }
    const char *process = find_text(message, NFTA_GEN_PROC_NAME);
    prctl(PR_GET_NAME, own_name);
    if (kernel->touched && strcmp(process, own_name) != 0) {
        g_autofree char *escaped = g_strescape(process, NULL);
        g_autofree char *culprit = g_strdup_printf("'%s'", escaped);
        notice_tampering(kernel, culprit);
    }
    kernel->touched = false;
    return MNL_CB_OK;
}

/* For when notifications are missing. It does not see changes of set elements. */
static void
verify(FwKernel *kernel)
{
    if (kernel->load.transaction != NULL) { /* its commit overflows the monitor */
        kernel->load.is_unwatched = true;
        return;
    }
    g_autoptr(FwNftCounters) counters = kernel->content != NULL ? read_counters(NULL, NULL) : NULL;

    if (counters == NULL || !fw_nft_counters_match(counters, kernel->content)) {
        notice_tampering(kernel, "another program");
    }
}

static void
read_notifications(FwKernel *kernel)
{
    g_autofree char *buffer = g_malloc(MESSAGE_BYTES);
    bool lost = false;

    while (kernel->monitor != NULL) {
        ssize_t length = mnl_socket_recvfrom(kernel->monitor, buffer, MESSAGE_BYTES);

        if (length >= 0) {
            mnl_cb_run(buffer, (size_t)length, 0, 0, on_notification, kernel);
        } else if (errno == ENOBUFS || errno == ENOSPC) {
            lost = true;
        } else if (errno != EINTR) {
            break;
        }
    }
    if (lost) {
        kernel->touched = false;
        verify(kernel);
    }
}

static gboolean
on_monitor(int fd, GIOCondition condition, gpointer kernel)
{
    read_notifications(kernel);
    return G_SOURCE_CONTINUE;
}

static void
stop_monitor(FwKernel *kernel)
{
    g_clear_handle_id(&kernel->monitor_source, g_source_remove);
    g_clear_pointer(&kernel->monitor, mnl_socket_close);
    kernel->touched = false;
}

static void
start_monitor(FwKernel *kernel)
{
    int size = MONITOR_BUFFER_BYTES;

    if (kernel->monitor != NULL) {
        return;
    }
    kernel->monitor = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (kernel->monitor == NULL
        || mnl_socket_bind(kernel->monitor, 1 << (NFNLGRP_NFTABLES - 1), MNL_SOCKET_AUTOPID) != 0) {
        q_warn("cannot watch nftables, so changes by other programs will not be undone: %s",
               g_strerror(errno));
        stop_monitor(kernel);
        return;
    }
    int fd = mnl_socket_get_fd(kernel->monitor);
    if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size) != 0) {
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    }
    kernel->monitor_source =
        g_unix_fd_add_full(G_PRIORITY_HIGH, fd, G_IO_IN | G_IO_ERR, on_monitor, kernel, NULL);
}

/* ------------------------------------------------------------------ loading in the background */

static void
end_load(FwKernel *kernel)
{
    g_clear_pointer(&kernel->load.transaction, fw_transaction_free);
    g_clear_pointer(&kernel->load.before, fw_nft_free);
    g_clear_pointer(&kernel->load.after, fw_nft_free);
}

static char *
make_load_commands(gpointer data)
{
    const Load *load = &((FwKernel *)data)->load;
    g_autoptr(GPtrArray) chains = fw_nft_changed_chains(load->after, load->before);
    g_autoptr(FwNftCounters) counters = read_counters(chains, NULL);

    return fw_nft_difference(load->after, load->before, counters);
}

static void
on_loaded(const GError *error, gpointer data)
{
    FwKernel *kernel = data;
    Load *load = &kernel->load;

    read_notifications(kernel);
    if (error != NULL) {
        q_warn("cannot apply the change of %s, so replacing the firewall's tables: %s", load->owner,
               error->message);
        kernel->trusted = false;
    } else {
        fw_nft_exchange(kernel->content, load->before, load->after);
    }
    end_load(kernel);
    if (kernel->trusted && load->is_unwatched && read_generation() != load->generation) {
        verify(kernel);
    }
    kernel->loaded(kernel->data);
}

/* The owners take turns. Returns: (transfer full) */
static char *
next_owner(const FwKernel *kernel)
{
    g_autoptr(GPtrArray) owners = q_sorted_keys(kernel->waiting);

    for (guint i = 0; i < owners->len; i++) {
        if (g_strcmp0(owners->pdata[i], kernel->load.owner) > 0) {
            return g_strdup(owners->pdata[i]);
        }
    }
    return g_strdup(owners->pdata[0]);
}

/* Takes the large changes out of @nft, and prepares the next load unless one runs. */
static void
hold_back(FwKernel *kernel, FwNft *nft)
{
    Load *load = &kernel->load;

    g_hash_table_unref(kernel->waiting);
    kernel->waiting = fw_nft_large_changes(nft, kernel->content);
    if (load->transaction != NULL) {
        g_hash_table_add(kernel->waiting, g_strdup(load->owner));
    } else if (g_hash_table_size(kernel->waiting) > 0) {
        char *owner = next_owner(kernel);

        g_free(load->owner);
        *load = (Load){ .owner = owner, .after = fw_nft_part(nft, owner) };
    }
    fw_nft_hold_back(nft, kernel->content, kernel->waiting);
}

static bool
start_load(FwKernel *kernel, GError **error)
{
    Load *load = &kernel->load;

    if (load->transaction != NULL || load->after == NULL) {
        return true;
    }
    load->before = fw_nft_part(kernel->content, load->owner);
    load->generation = read_generation() + 1;
    load->transaction = fw_transaction_start(make_load_commands, on_loaded, kernel, error);
    return load->transaction != NULL;
}

bool
fw_kernel_is_loading(const FwKernel *kernel, uint32_t vmid)
{
    g_autofree char *owner = g_strdup_printf(FW_NFT_VM_OWNER, vmid);

    return vmid != 0 ? g_hash_table_contains(kernel->waiting, owner)
                     : g_hash_table_size(kernel->waiting) > 0;
}

/* ------------------------------------------------------------------ applying */

/* @next: (transfer full on success) (nullable): the content afterwards */
static bool
commit(FwKernel *kernel, const char *commands, FwNft *next, GError **error)
{
    bool quiet = fw_transaction_is_large(commands); /* its notifications would overflow */
    uint32_t generation = quiet ? read_generation() : 0;

    if (quiet) {
        read_notifications(kernel);
        stop_monitor(kernel);
    } else {
        start_monitor(kernel);
    }
    bool done = commands[0] == '\0' || fw_transaction_run(commands, false, error);
    start_monitor(kernel);
    kernel->trusted = kernel->trusted && done;
    kernel->load.generation += done && commands[0] != '\0';
    if (done && next != NULL && next != kernel->content) {
        fw_nft_free(kernel->content);
        kernel->content = next;
    }
    if (done && quiet && read_generation() != generation + 1) {
        verify(kernel);
    }
    return done;
}

bool
fw_kernel_run(FwKernel *kernel, const char *commands, GError **error)
{
    return commit(kernel, commands, NULL, error);
}

static bool
commit_difference(FwKernel *kernel, FwNft *nft, GError **error)
{
    g_autoptr(GPtrArray) chains = fw_nft_changed_chains(nft, kernel->content);
    g_autoptr(FwNftCounters) counters = read_counters(chains, NULL);
    g_autofree char *commands = fw_nft_difference(nft, kernel->content, counters);

    return commit(kernel, commands, nft, error);
}

static void
cancel_loads(FwKernel *kernel)
{
    end_load(kernel);
    g_hash_table_remove_all(kernel->waiting);
}

/* @nft: (transfer full) */
static bool
apply_difference(FwKernel *kernel, FwNft *nft, GError **error)
{
    hold_back(kernel, nft);
    if (!commit_difference(kernel, nft, error)) {
        fw_nft_free(nft);
        return false;
    }
    return start_load(kernel, error);
}

/* @nft: (transfer full) */
static bool
replace_tables(FwKernel *kernel, FwNft *nft, GError **error)
{
    /* After a restart of the daemon, the kernel most likely has the same rules. */
    const FwNft *old = kernel->content != NULL ? kernel->content : nft;
    g_autoptr(GPtrArray) chains = fw_nft_counting_chains(old, "");
    g_autoptr(FwNftCounters) counters = read_counters(chains, NULL);
    g_autofree char *commands = fw_nft_replace(nft, old, counters);

    kernel->trusted = true;
    if (!commit(kernel, commands, nft, error)) {
        fw_nft_free(nft);
        return false;
    }
    return true;
}

bool
fw_kernel_apply(FwKernel *kernel, FwNft *nft, GError **error)
{
    if (fw_nft_has_tables(nft) && fw_kernel_content(kernel) != NULL) {
        bool done = apply_difference(kernel, nft, error);

        kernel->trusted = kernel->trusted && done;
        return done;
    }
    cancel_loads(kernel);
    if (fw_nft_has_tables(nft)) {
        return replace_tables(kernel, nft, error);
    }
    g_autofree char *commands = fw_nft_replace(nft, NULL, NULL);

    stop_monitor(kernel);
    g_clear_handle_id(&kernel->notice_source, g_source_remove);
    g_clear_pointer(&kernel->content, fw_nft_free);
    fw_nft_free(nft);
    return !fw_kernel_has_tables() || fw_transaction_run(commands, false, error);
}

void
fw_kernel_distrust(FwKernel *kernel)
{
    kernel->trusted = false;
}

FwNft *
fw_kernel_content(FwKernel *kernel)
{
    read_notifications(kernel);
    return kernel->trusted ? kernel->content : NULL;
}

FwKernel *
fw_kernel_new(void (*tampered)(gpointer data), void (*loaded)(gpointer data), gpointer data)
{
    FwKernel *kernel = g_new0(FwKernel, 1);

    kernel->waiting = g_hash_table_new(g_str_hash, g_str_equal);
    kernel->tampered = tampered;
    kernel->loaded = loaded;
    kernel->data = data;
    return kernel;
}

void
fw_kernel_free(FwKernel *kernel)
{
    stop_monitor(kernel);
    g_clear_handle_id(&kernel->notice_source, g_source_remove);
    end_load(kernel);
    g_free(kernel->load.owner);
    g_hash_table_unref(kernel->waiting);
    fw_nft_free(kernel->content);
    g_free(kernel);
}
