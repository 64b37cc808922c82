#pragma once
#include "api/firewall/methods.h"
#include "firewall/core/check.h"
#include "firewall/core/edit.h"
#include "firewall/load.h"

/* The arguments of all methods that read or change a file. `vmid`, `vnet` and `node`, in this
 * order, select the file; without them it is cluster.fw. */
typedef struct {
    char *node, *vnet;
    uint32_t vmid;

    char *digest;
    bool confirm;
    int64_t revert_after;

    char *group, *name, *rename, *cidr, *comment;
    bool force, nomatch, counters;
    char *type, *action, *macro, *iface, *source, *dest, *proto, *dport, *sport, *log, *icmp_type;
    int64_t enable, pos, moveto;
    char **delete;
    GHashTable *options;
    char *repair;
} FirewallArgs;

/*
 * The places that have a firewall file. A macro that defines methods takes one of these names and
 * pastes it: PLACE##_PATH, PLACE##_PARAMS, PLACE##_READ and PLACE##_WRITE.
 */
/* clang-format off */
#define CLUSTER_PATH  "/cluster/firewall"
#define CLUSTER_READ  "perm(/, Sys.Audit)"
#define CLUSTER_WRITE "perm(/, Sys.Modify)"
#define CLUSTER_PARAMS

#define HOST_PATH   "/nodes/{node}/firewall"
#define HOST_READ   "perm(/nodes/{node}, Sys.Audit)"
#define HOST_WRITE  "perm(/nodes/{node}, Sys.Modify)"
#define HOST_PARAMS API_PARAM(FirewallArgs, node, API_NODE, .doc = "Name of the node."),

#define GUEST_PATH   "/nodes/{node}/qemu/{vmid}/firewall"
#define GUEST_READ   "perm(/vms/{vmid}, VM.Audit)"
#define GUEST_WRITE  "perm(/vms/{vmid}, VM.Config.Network)"
#define GUEST_PARAMS HOST_PARAMS API_PARAM(FirewallArgs, vmid, API_VMID, .doc = "ID of the VM."),

/* The permission path holds the vnet's zone, so firewall_open() checks it. */
#define VNET_PATH   "/cluster/sdn/vnets/{vnet}/firewall"
#define VNET_READ   "all+"
#define VNET_WRITE  "all+"
#define VNET_PARAMS API_PARAM(FirewallArgs, vnet, API_STRING, .min_length = 2, .max_length = 8,    \
                              .pattern = "[a-zA-Z][a-zA-Z0-9]*[a-zA-Z0-9]", .doc = "Name of the vnet."),

#define NAME_PARAM(field, length, ...)                                                             \
    API_PARAM(FirewallArgs, field, API_STRING, .min_length = 2, .max_length = (length),            \
              .pattern = "[A-Za-z][A-Za-z0-9\\-\\_]+", __VA_ARGS__),
#define COMMENT_PARAM                                                                              \
    API_PARAM(FirewallArgs, comment, API_STRING, .optional = true, .check = firewall_check_comment,\
              .doc = "Free-form description, on one line."),
#define DIGEST_PARAM                                                                               \
    API_PARAM(FirewallArgs, digest, API_STRING, .optional = true, .max_length = 64,                \
              .doc = "Refuse the change if the list no longer has this digest."),
#define LOCKOUT_PARAMS                                                                             \
    API_PARAM(FirewallArgs, confirm, API_BOOLEAN, .optional = true,                                \
              .doc = "Make the change even if it cuts off the caller, a storage or a fence device."), \
    API_PARAM(FirewallArgs, revert_after, API_INTEGER, API_NAME("revert-after"), .optional = true, \
              API_MIN(1), API_MAX(86400),                                                          \
              .doc = "Make the change, and undo it unless it is confirmed within this many seconds."),

/* Sets the size of the arguments even if it is the only row. */
#define END_OF_PARAMS { .args_size = sizeof(FirewallArgs) }

/* Both define a method that is used in place. The variable arguments are further parameters. */
#define READ_METHOD(PLACE, below, text, kind, members, function, ...)                              \
    &(const ApiMethod){                                                                            \
        .verb = API_GET, .path = PLACE##_PATH below, .doc = (text),                                \
        .params = (const ApiParam[]){ PLACE##_PARAMS __VA_ARGS__ END_OF_PARAMS },              \
        .returns = (kind), .columns = (members), .access = PLACE##_READ, .as_root = true,          \
        .run = (function) }
#define WRITE_METHOD(PLACE, method, below, text, function, ...)                                    \
    &(const ApiMethod){                                                                            \
        .verb = (method), .path = PLACE##_PATH below, .doc = (text),                               \
        .params = (const ApiParam[]){ PLACE##_PARAMS __VA_ARGS__ LOCKOUT_PARAMS { 0 } },           \
        .access = PLACE##_WRITE, .as_root = true, .needs_quorum = true, .again = true,             \
        .run = (function) }

#define DIRECTORY_HELP "Read the firewall files and VM configurations from this directory instead of /etc/pve."

#define DIGEST_COLUMN  { "digest", API_STRING, true, "Digest of the whole list." }
#define COMMENT_COLUMN { "comment", API_STRING, true, "Free-form description." }
#define ERRORS_COLUMN  { "errors", API_OBJECT, true, "Of a broken line: the reason, by field." }
/* clang-format on */

/* The file that a call is about, as it was read. */
typedef struct {
    ApiCall *call;
    const FirewallArgs *args;
    CfsClient *cfs;
    FwInputs *inputs; /* with this file and cluster.fw, or with all files */
    bool has_all_files;

    char *path;
    uint64_t version;
    FwFile *file;    /* empty if it does not exist */
    FwFile *cluster; /* the version in force, or NULL */
    FwScope scope;
    GArray *errors; /* FwLineError */

    FwEdit *edit;
    GHashTable *other_texts; /* path -> new text: files that change in the same update */
} FirewallFile;

/* file.c */
FirewallFile *firewall_open(ApiCall *call, const FirewallArgs *args, GError **error);
void firewall_close(FirewallFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FirewallFile, firewall_close)

/** firewall_load_all: for a change that can affect the users of a name in cluster.fw */
bool firewall_load_all(FirewallFile *file, GError **error);
/** firewall_load_one: adds @path and cluster.fw to @inputs, and the other files if it takes them
 *  to know which version of cluster.fw is in force */
bool firewall_load_one(FwInputs *inputs, CfsClient *cfs, const char *path, GError **error);

[[nodiscard]] bool firewall_may_use_vnet(ApiCall *call, const char *vnet, bool to_change,
                                         GError **error);

/** firewall_nodes: Returns: (transfer full): node -> its row of `.members`; this node if alone */
JsonObject *firewall_nodes(CfsClient *cfs, GError **error);

char *firewall_digest(const FwFile *file, const FwSection *section); /* of its lines */
[[nodiscard]] bool firewall_check_digest(const FirewallFile *file, const char *digest,
                                         GError **error);
[[nodiscard]] bool firewall_check_comment(const char *name, const char *value, GError **error);

/** firewall_row: Returns: (transfer full): `comment`, `digest` and `errors` of @item */
JsonObject *firewall_row(const FirewallFile *file, const FwItem *item, const char *digest);
/** firewall_problems: @problems: FwProblem. Returns: (transfer full): [{file, line, reason}] */
JsonArray *firewall_problems(const GArray *problems);

/* commit.c. Both return what a method returns. */
JsonNode *firewall_commit(FirewallFile *file, GError **error); /* writes `edit` */
JsonNode *firewall_commit_text(FirewallFile *file, const char *text, GError **error);

/* lockout.c: the connections that a change must not cut */
typedef struct FirewallLockout FirewallLockout;

/** firewall_lockout_new: judges them by `file->inputs`, to which it adds the nodes' files */
FirewallLockout *firewall_lockout_new(FirewallFile *file, GError **error);
/** firewall_lockout_check: after `file->inputs` has been changed */
[[nodiscard]] bool firewall_lockout_check(FirewallLockout *lockout, GError **error);
void firewall_lockout_free(FirewallLockout *lockout);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FirewallLockout, firewall_lockout_free)

/* status.c */
JsonArray *firewall_status_rows(ApiCall *call, GError **error);
/** firewall_add_counters: adds `packets` and `bytes` to @rules, the rows of @section */
void firewall_add_counters(const FirewallFile *file, const FwSection *section, JsonArray *rules);
