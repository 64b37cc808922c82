#include "ops/network/apply.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "guest/reconnect.h"
#include "sys/file.h"
#include "sys/process.h"

/* The planned network of a node put into force, by ifupdown2 or ifupdown; back again if that fails.
 */

#define CONDONE "bridge-ports-condone-regex"
#define VM_PORTS "^(tap|fwpr?)[0-9]+[ip][0-9]+"
#define TAPS_ONLY                                                                                  \
    "^tap[0-9]+i[0-9]+" /* in existing files; it misses the ports of filtered NICs                 \
                         */

enum { APPLY_MS = 120000 };

static bool
run(Ops *ops, const char *const *argv, GError **error)
{
    g_autofree char *command = g_strjoinv(" ", (char **)argv);

    ops_log(ops, "%s", command);
    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = APPLY_MS, .outlives = true }, NULL, error);
}

/* ifupdown takes interfaces down by the old file and up by the new one; those that did not change
 * are left alone. */
static bool
apply_one_by_one(Ops *ops, const Interfaces *before, const Interfaces *after, GError **error)
{
    g_autoptr(GPtrArray) old = interfaces_names(before);
    g_autoptr(GPtrArray) new = interfaces_names(after);
    g_autoptr(GPtrArray) failed = g_ptr_array_new();

    for (guint i = old->len; i > 0; i--) {
        const char *argv[] = { "ifdown", "--force", old->pdata[i - 1], NULL };
        if (!interfaces_same(before, after, old->pdata[i - 1])
            && nodes_network_is_up(old->pdata[i - 1])) {
            g_autoptr(GError) why = NULL;
            if (!run(ops, argv, &why)) {
                ops_warn(ops, "%s", why->message);
            }
        }
    }
    if (rename(INTERFACES_PLANNED, INTERFACES_FILE) != 0) {
        return q_set_error(error, Q_ERROR_IO, "cannot replace " INTERFACES_FILE);
    }
    for (guint i = 0; i < new->len; i++) {
        const char *argv[] = { "ifup", new->pdata[i], NULL };
        g_autoptr(GError) why = NULL;
        if (!interfaces_same(before, after, new->pdata[i])
            && interfaces_is_auto(after, new->pdata[i]) && !run(ops, argv, &why)) {
            ops_warn(ops, "%s", why->message);
            g_ptr_array_add(failed, new->pdata[i]);
        }
    }
    return failed->len == 0
           || q_set_error(error, Q_ERROR_IO,
                          "%u interfaces did not come up, the first is '%s': see above",
                          failed->len, (char *)failed->pdata[0]);
}

/* The plan goes back to where it waits, and the file is what the node had: after its next start the
 * node would be as unreachable as the plan makes it. */
static void
take_back(Ops *ops, const char *before, const char *const *argv)
{
    g_autoptr(GError) why = NULL;

    if (before == NULL || rename(INTERFACES_FILE, INTERFACES_PLANNED) != 0
        || !q_file_write_atomic(INTERFACES_FILE, before, strlen(before), 0644, &why)) {
        ops_warn(ops, INTERFACES_FILE " has the changes that failed%s%s", why != NULL ? ": " : "",
                 why != NULL ? why->message : "");
        return;
    }
    ops_log(
        ops,
        "restored the previous configuration; the pending changes remain in " INTERFACES_PLANNED);
    if (!run(ops, argv, &why)) {
        ops_warn(ops, "%s", why->message);
    }
}

/* ifreload takes every port that the file does not list off its bridge, unless the bridge condones
 * it. The option stays in the file, so that `ifreload -a` by hand spares the VMs too. */
static bool
condone_vm_ports(Ops *ops, Interfaces *file, const char *path, GError **error)
{
    g_autoptr(GPtrArray) names = interfaces_names(file);
    bool changed = false;

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        for (InterfacesFamily family = INTERFACES_IPV4; family <= INTERFACES_IPV6; family++) {
            if (interfaces_method(file, name, family) != NULL
                && interfaces_get(file, name, family, "bridge-ports") != NULL
                && (interfaces_get(file, name, family, CONDONE) == NULL
                    || strcmp(interfaces_get(file, name, family, CONDONE), TAPS_ONLY) == 0)) {
                ops_log(ops, "%s: adding '" CONDONE " " VM_PORTS "' for the ports of VMs", name);
                interfaces_set(file, name, family, CONDONE, VM_PORTS);
                changed = true;
            }
        }
    }
    g_autofree char *text = interfaces_text(file);
    return !changed || q_file_write_atomic(path, text, strlen(text), 0644, error);
}

/* ifupdown2 finds out itself what has changed. */
static bool
apply_at_once(Ops *ops, const char *before, Interfaces *after, GError **error)
{
    static const char *const argv[] = { "ifreload", "-a", NULL };
    bool planned = access(INTERFACES_PLANNED, F_OK) == 0;

    if (!condone_vm_ports(ops, after, planned ? INTERFACES_PLANNED : INTERFACES_FILE, error)) {
        return false;
    }
    if (planned && rename(INTERFACES_PLANNED, INTERFACES_FILE) != 0) {
        return q_set_error(error, Q_ERROR_IO, "cannot replace " INTERFACES_FILE);
    }
    if (run(ops, argv, error)) {
        return true;
    }
    if (planned) {
        take_back(ops, before, argv);
    }
    return false;
}

static bool
check_bridges_stay(const GuestLinks *links, const Interfaces *before, const Interfaces *after,
                   GError **error)
{
    g_autoptr(GPtrArray) names = interfaces_names(before);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        bool stays = interfaces_has(after, name)
                     && (interfaces_is_auto(after, name) || !interfaces_is_auto(before, name));
        g_autofree char *users = stays ? NULL : guest_links_users(links, name);

        if (users != NULL) {
            return q_set_error(
                error, Q_ERROR_BUSY,
                "cannot apply the network configuration: it takes down bridge '%s', "
                "which running VMs use (%s); move them to another bridge or stop them",
                name, users);
        }
    }
    return true;
}

bool
network_apply(Ops *ops, GError **error)
{
    g_autofree char *ifreload = g_find_program_in_path("ifreload");
    g_autofree char *current = q_file_read(INTERFACES_FILE, INTERFACES_MAX_BYTES, NULL, NULL);
    g_autoptr(Interfaces) before = interfaces_parse(current);
    g_autoptr(Interfaces) after = nodes_network_plan();
    g_autoptr(GError) no_cfs = NULL, disconnected = NULL;
    CfsClient *cfs = ops_cfs(ops, &no_cfs);
    g_autoptr(GuestLinks) links = cfs != NULL ? guest_links_read(cfs) : NULL;
    bool ok;

    if (links == NULL) {
        ops_warn(ops, "running VMs will not be reconnected: %s", no_cfs->message);
    } else if (!check_bridges_stay(links, before, after, error)) {
        return false;
    }
    if (ifreload != NULL) {
        ok = apply_at_once(ops, current, after, error);
    } else if (access(INTERFACES_PLANNED, F_OK) != 0) {
        ops_log(ops, "there are no pending changes");
        ok = true;
    } else {
        ok = apply_one_by_one(ops, before, after, error);
    }
    if (links == NULL || guest_links_restore(links, ops_say, ops, &disconnected)) {
        return ok;
    }
    if (ok) {
        g_propagate_error(error, g_steal_pointer(&disconnected));
    } else {
        ops_warn(ops, "%s", disconnected->message);
    }
    return false;
}

bool
network_can_apply(GError **error)
{
    static const char *const programs[] = { "ifreload", "ifup" };

    for (size_t i = 0; i < G_N_ELEMENTS(programs); i++) {
        g_autofree char *path = g_find_program_in_path(programs[i]);
        if (path != NULL) {
            return true;
        }
    }
    return q_set_error(
        error, Q_ERROR_UNSUPPORTED,
        "this node has neither ifupdown2 nor ifupdown: install one, or apply " INTERFACES_PLANNED
        " manually");
}

Interfaces *
nodes_network_plan(void)
{
    g_autofree char *text =
        q_file_read(access(INTERFACES_PLANNED, F_OK) == 0 ? INTERFACES_PLANNED : INTERFACES_FILE,
                    INTERFACES_MAX_BYTES, NULL, NULL);

    return interfaces_parse(text);
}

bool
nodes_network_is_up(const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", name, "flags", NULL);
    g_autofree char *text = q_file_read(path, 64, NULL, NULL);

    return text != NULL && (g_ascii_strtoll(text, NULL, 16) & 1) != 0;
}
