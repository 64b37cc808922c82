#include <stdio.h>
#include <string.h>
#include <time.h>
#include "access/core/tfa.h"
#include "access/core/user_cfg.h"
#include "base/section_config.h"
#include "cfs/client/datacenter.h"
#include "cluster/corosync_conf.h"
#include "guest/core/config.h"
#include "needs/needs.h"
#include "guest/core/shell_split.h"
#include "guest/core/tags.h"
#include "ha/core/model/env.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/rules/rules.h"
#include "http/form.h"
#include "network/core/interfaces.h"
#include "replication/core/calendar.h"
#include "replication/core/job.h"
#include "storage/core/storage_cfg.h"

/*
 * parser-scale [WORD]: CPU time of each parser for its worst inputs, at 1 MiB against 64 KiB.
 * Linear work gives a ratio of 16 (more where caches end), quadratic work 256. For
 * bench/parsers.sh.
 */

enum { SMALL_BYTES = 64 * 1024, LARGE_BYTES = 1024 * 1024, RATIO_MAX = 64, SMALL_RUNS = 3 };
#define NOISE_MS 50.0     /* a time below this is not judged */
#define HOPELESS_MS 500.0 /* for the small input: the large one is not tried */

/* ------------------------------------------------------------------ parsers */

static void
vm_config(const char *text)
{
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    guest_needs_free(guest_needs_new(config, 100)); /* as the HA daemons do for every VM */
    g_free(guest_config_text(config));
}

static void
sections(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    g_free(q_section_config_text(config));
}

static void
storages(const char *text)
{
    storage_config_free(storage_config_parse(text));
}

static void
rules(const char *text)
{
    g_ptr_array_unref(ha_rules_parse(text, NULL));
}

static void
datacenter(const char *text)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    ha_datacenter_free(datacenter_parse_ha(text, warnings));
}

static void
fence(const char *text)
{
    ha_fence_free(ha_fence_parse(text));
}

static void
ha_status(const char *text)
{
    ha_status_free(ha_status_parse(text, NULL));
}

static void
users(const char *text)
{
    g_autoptr(UserCfg) config = user_cfg_parse(text);

    g_free(user_cfg_text(config));
}

static void
factors(const char *text)
{
    g_autoptr(JsonObject) config = tfa_parse(text, NULL);
}

static void
interfaces(const char *text)
{
    Interfaces *file = interfaces_parse(text);

    g_ptr_array_unref(interfaces_names(file));
    g_free(interfaces_text(file));
    interfaces_free(file);
}

static void
corosync(const char *text)
{
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);

    g_assert_nonnull(conf);
    (void)corosync_conf_check(conf, NULL, NULL);
    g_free(corosync_conf_text(conf));
}

static void
replication(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    g_ptr_array_unref(replication_jobs(config, NULL));
}

static void
calendar(const char *text)
{
    g_autoptr(Calendar) parsed = calendar_parse(text, NULL);
}

static void
tags(const char *text)
{
    g_free(guest_tags_refused(text, text, &(GuestTagRules){ .registered = text }));
}

static void
shell_words(const char *text)
{
    g_autoptr(GPtrArray) words = guest_shell_split(text, NULL);
}

static void
json(const char *text)
{
    g_autoptr(JsonNode) node = q_json_parse(text, -1, NULL);

    g_assert_nonnull(node);
    g_free(q_json_text(node, Q_JSON_COMPACT));
}

static void
form(const char *text)
{
    g_autoptr(JsonObject) into = json_object_new();

    http_form_decode(text, into, NULL);
    g_free(http_form_masked(text, false));
}

/* ------------------------------------------------------------------ inputs */

/* The input is head, then unit again and again, then tail. A '$' in unit is a number that counts
 * down. With second, unit fills only the first half, and tail and second follow. */
typedef struct {
    void (*parse)(const char *text);
    const char *name;
    const char *head, *unit, *tail, *second;
} Shape;

/* clang-format off */
static const Shape shapes[] = {
    { vm_config,   "VM: description lines",       "[s1]\n", "#a\n", "" },
    { vm_config,   "VM: description keys",        "", "description: a\n", "" },
    { vm_config,   "VM: snapshots",               "", "[s$]\nparent: s$\n", "" },
    { vm_config,   "VM: snapshots with disks",    "", "[s$]\nscsi0: st:vm-100-disk-$\n", "" },
    { vm_config,   "VM: one snapshot, repeated",  "", "[a]\n#a\n", "" },
    { vm_config,   "VM: unknown keys",            "", "a$: b\n", "" },
    { vm_config,   "VM: disks",                   "", "scsi0: a:b,size=1G\n", "" },
    { vm_config,   "VM: bad lines",               "", "a$:\n", "" },
    { vm_config,   "VM: pending deletions",       "[PENDING]\ndelete: ", "a$,", "\n" },
    { vm_config,   "VM: property list",           "net0: virtio", ",", "\n" },
    { vm_config,   "VM: indented comment signs",  "", " ", "\xc3\xa4", "#" },
    { vm_config,   "VM: Latin-1",                 "#", "\xe4", "\n" },
    { sections,    "sections: many",              "", "vm: $\n\tstate started\n\n", "" },
    { sections,    "sections: one, repeated",     "", "vm: 1\n\ta b\n\n", "" },
    { sections,    "sections: keys",              "vm: 1\n", "\ta$ b\n", "" },
    { sections,    "sections: comments inside",   "vm: 1\n", "#a\n", "\ta b\n" },
    { sections,    "sections: commented headers", "vm: 1\n", "#vm: $\n\ta b\n", "" },
    { sections,    "sections: bad lines",         "vm: 1\n", "a\n", "" },
    { storages,    "storage.cfg: storages",       "", "dir: s$\n\tpath /s$\n\n", "" },
    { storages,    "storage.cfg: unknown types",  "", "x: s$\n\n", "" },
    { storages,    "storage.cfg: keys",           "dir: st\n\tpath /s\n", "\ta$ b\n", "" },
    { storages,    "storage.cfg: one key",        "dir: st\n\tpath /s\n", "\ta b\n", "" },
    { storages,    "storage.cfg: nodes",          "dir: st\n\tpath /s\n\tnodes ", "n$,", "n\n" },
    { storages,    "storage.cfg: content",        "dir: st\n\tpath /s\n\tcontent ", "iso,", "iso\n" },
    { rules,       "rules.cfg: rules",            "", "node-affinity: r$\n\tresources vm:$\n\tnodes a\n\n", "" },
    { rules,       "rules.cfg: resources",        "node-affinity: r\n\tnodes a\n\tresources ", "$,", "\n" },
    { rules,       "rules.cfg: nodes",            "node-affinity: r\n\tresources 100\n\tnodes ", "n$,", "\n" },
    { datacenter,  "datacenter.cfg: lines",       "", "#a\n", "" },
    { datacenter,  "datacenter.cfg: properties",  "crs: ", "ha=basic,", "\n" },
    { fence,       "fence.cfg: devices",          "", "device d$ fence_a\n", "" },
    { fence,       "fence.cfg: connections",      "device d fence_a\n", "connect d node=n$\n", "" },
    { fence,       "fence.cfg: arguments",        "device d fence_a", " a=b", "\n" },
    { ha_status,   "manager_status: services",    "{\"service_status\":{", "\"vm:$\":{\"node\":\"a\",\"state\":\"started\"},", "\"a\":1}}" },
    { users,       "user.cfg: users",             "", "user:u$@pve:1:0::::::\n", "" },
    { users,       "user.cfg: group members",     "", "user:u$@pve:1:0::::::\n", "group:g:", "u$@pve," },
    { users,       "user.cfg: groups",            "user:u@pve:1:0::::::\n", "group:g$:u@pve::\n", "" },
    { users,       "user.cfg: tokens",            "user:u@pve:1:0::::::\n", "token:u@pve!t$:0:1::\n", "" },
    { users,       "user.cfg: pools",             "", "pool:p$::$:st:\n", "" },
    { users,       "user.cfg: pool members",      "pool:p::", "$,", "::\n" },
    { users,       "user.cfg: ACL paths",         "user:u@pve:1:0::::::\n", "acl:1:/vms/$:u@pve:PVEAuditor:\n", "" },
    { users,       "user.cfg: ACL of one path",   "", "user:u$@pve:1:0::::::\n", "", "acl:1:/vms:u$@pve:PVEAuditor:\n" },
    { factors,     "tfa.cfg: users",              "{\"users\":{", "\"u$@pve\":{},", "\"a@pve\":{}}}" },
    { interfaces,  "interfaces: stanzas",         "", "auto e$\niface e$ inet manual\n\n", "" },
    { interfaces,  "interfaces: options",         "iface e inet manual\n", "\ta$ b\n", "" },
    { interfaces,  "interfaces: comments",        "iface e inet manual\n", "#a\n\n", "\ta b\n" },
    { corosync,    "corosync.conf: nodes",        "nodelist {\n", "node {\nname: n$\nnodeid: $\nring0_addr: a$\n}\n", "}\n" },
    { corosync,    "corosync.conf: keys",         "totem {\n", "a$: b\n", "}\n" },
    { corosync,    "corosync.conf: comments",     "", "#a\n", "" },
    { replication, "replication.cfg: jobs",       "", "local: $-0\n\ttarget a\n\tschedule */5\n\n", "" },
    { calendar,    "schedule: list",              "*:", "1,", "2" },
    { tags,        "tags",                        "", "t$;", "" },
    { shell_words, "args",                        "", "'a' ", "" },
    { json,        "JSON: keys",                  "{", "\"$\":1,", "\"a\":1}" },
    { json,        "JSON: elements",              "[", "[],", "1]" },
    { json,        "JSON: escapes",               "\"", "\\u00e4", "\"" },
    { form,        "form: keys without values",   "", "a&", "" },
    { form,        "form: list",                  "a=", "b%00", "" },
};
/* clang-format on */

static void
fill(GString *text, const char *unit, size_t bytes)
{
    for (int number = 999999; text->len < bytes; number--) {
        for (const char *c = unit; *c != '\0'; c++) {
            if (*c == '$') {
                g_string_append_printf(text, "%d", number);
            } else {
                g_string_append_c(text, *c);
            }
        }
    }
}

static double
cpu_ms(void)
{
    return 1000.0 * (double)clock() / CLOCKS_PER_SEC;
}

static double
measure_ms(const Shape *shape, size_t bytes)
{
    g_autoptr(GString) text = g_string_new(shape->head);

    fill(text, shape->unit, shape->second != NULL ? bytes / 2 : bytes);
    g_string_append(text, shape->tail);
    if (shape->second != NULL) {
        fill(text, shape->second, bytes);
    }
    double begin_ms = cpu_ms();
    shape->parse(text->str);
    return cpu_ms() - begin_ms;
}

static bool
is_linear(const Shape *shape)
{
    double small_ms = measure_ms(shape, SMALL_BYTES);

    if (small_ms > HOPELESS_MS) {
        printf("%-32s %9.1f %9s %6s  too slow\n", shape->name, small_ms, "-", "-");
        return false;
    }
    for (int run = 1; run < SMALL_RUNS; run++) {
        double again_ms = measure_ms(shape, SMALL_BYTES);
        small_ms = MIN(small_ms, again_ms);
    }
    double large_ms = measure_ms(shape, LARGE_BYTES);
    bool linear = large_ms < NOISE_MS || large_ms <= RATIO_MAX * small_ms;
    printf("%-32s %9.1f %9.1f %6.1f%s\n", shape->name, small_ms, large_ms, large_ms / small_ms,
           linear ? "" : "  not linear");
    return linear;
}

int
main(int argc, char **argv)
{
    int failed = 0;

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    printf("%-32s %9s %9s %6s (limit %d)\n", "CPU time in ms", "64 KiB", "1 MiB", "ratio",
           RATIO_MAX);
    for (size_t i = 0; i < G_N_ELEMENTS(shapes); i++) {
        if (argc < 2 || strstr(shapes[i].name, argv[1]) != NULL) {
            failed += !is_linear(&shapes[i]);
        }
    }
    return failed > 0;
}
