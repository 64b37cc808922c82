#include <string.h>
#include "activity/views/events.h"
#include "activity/views/outages.h"
#include "activity/views/records.h"
#include "activity/views/summary.h"
#include "activity/views/text.h"
#include "notify/core/ledger.h"

constexpr int64_t SINCE_S = 1000;
constexpr int64_t NOW_S = 9000;

/* Adds the rows in @format, JSON with ' for ", to @rows. */
G_GNUC_PRINTF(2, 3)
static void
add(JsonArray **rows, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *list = g_strdup_vprintf(format, args);
    va_end(args);
    g_autofree char *text = g_strdelimit(g_strdup_printf("[%s]", list), "'", '"');
    g_autoptr(GError) error = nullptr;
    g_autoptr(JsonNode) node = q_json_parse(text, -1, &error);

    g_assert_no_error(error);
    *rows = *rows ?: json_array_new();
    ACTIVITY_FOR_EACH (row, q_json_rows(node)) {
        json_array_add_object_element(*rows, json_object_ref(row));
    }
}

/* @array: (transfer full) */
static void
assert_json(JsonArray *array, const char *expected)
{
    g_autoptr(JsonNode) node = q_json_node_array(array);
    g_autofree char *text = g_strdelimit(q_json_text(node, Q_JSON_COMPACT), "\"", '\'');

    g_assert_cmpstr(text, ==, expected);
}

static void
add_task(JsonArray **rows, int time_s, const char *node, const char *type, int vmid,
         const char *status)
{
    add(rows,
        "{'starttime':%d,'endtime':%d,'node':'%s','type':'%s','id':'%d','user':'root@pam',"
        "'upid':'UPID:%s:%d','status':'%s'}",
        time_s, time_s + 2, node, type, vmid, node, time_s, status);
}

/* Newest first, as the route returns them. */
static void
add_condition(ActivityRecords *records, int time_s, const char *type, const char *state,
              const char *more)
{
    add(&records->notifications,
        "{'time':%d,'type':'%s','severity':'error','title':'%s %s','fields':{'hostname':'node3',"
        "'state':'%s'%s}}",
        time_s, type, type, state, state, more);
}

/* node3 is last heard at 2000. Its VMs run on node2 from 2010 on, a second apart. */
static void
add_failover(ActivityRecords *records, int first, int count)
{
    static const char head[] =
        "{'at_s':%d,'node':'node1','data':[{'event':'%s','sid':'vm:%d',%s}]}";

    add(&records->decisions,
        "{'at_s':2003,'node':'node1','data':[{'event':'node-state','node':'node3',"
        "'from':'online','to':'unknown','seconds':3}]}");
    for (int vmid = first; vmid < first + count; vmid++) {
        add(&records->decisions, head, 2003, "service-state", vmid,
            "'node':'node3','from':'started','to':'fence'");
        add(&records->decisions, head, 2009, "service-recovered", vmid,
            "'from':'node3','to':'node2'");
        add(&records->decisions, head, 2010 + vmid - first, "service-runs", vmid, "'node':'node2'");
    }
    add(&records->decisions, head, 2003, "service-state", 999,
        "'node':'node3','from':'stopped','to':'fence'");
    add(&records->decisions, head, 2008, "replica-used", first,
        "'node':'node2','seconds':40,'level':'warn'");
    add(&records->decisions,
        "{'at_s':2007,'node':'node1','data':[{'event':'fence-acknowledged','node':'node3'}]}");
    activity_records_sort(records);
}

static void
assert_events(const ActivityRecords *records, ActivityFilter filter, const char *expected)
{
    g_autoptr(JsonObject) result = activity_events(records, &filter);
    g_autoptr(GString) list = g_string_new(nullptr);

    ACTIVITY_FOR_EACH (event, q_json_array(result, "events")) {
        g_string_append_printf(list, "%d %s %s, ", (int)q_json_int(event, "time", 0),
                               q_json_string(event, "source", ""),
                               q_json_string(event, "node", ""));
    }
    g_string_append_printf(list, "%d omitted", (int)q_json_int(result, "omitted", -1));
    g_assert_cmpstr(list->str, ==, expected);
}

static void
test_events(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_task(&records.tasks, 3000, "node2", "qmigrate", 100, "OK");
    add_task(&records.tasks, 3000, "node1", "qmstart", 1000, "failed");
    add_task(&records.tasks, 999, "node1", "qmstart", 100, "OK"); /* it ends in the period */
    add_task(&records.tasks, 900, "node1", "qmcreate", 100, "OK");
    add(&records.decisions,
        "{'at_s':3000,'node':'node1','data':[{'event':'lock-acquired'},"
        "{'event':'service-recovered','sid':'vm:100','from':'node3','to':'node2'}]}");
    add(&records.notifications,
        "{'time':4000,'type':'ha-recovered','fields':{'hostname':'node1','vmid':'102'}},"
        "{'time':3000,'type':'ha-recovered','fields':{'hostname':'node2','vmid':'100'}}");
    add_condition(&records, 3000, "node-down", "begin", ",'vms':'100,101'");
    activity_records_sort(&records);

    assert_events(&records, (ActivityFilter){ .vmid = 100 },
                  "999 task node1, 3000 ha node2, 3000 task node2, 3000 finding node3, 0 omitted");
    assert_events(&records, (ActivityFilter){ .vmid = 101 }, "3000 finding node3, 0 omitted");
    assert_events(&records, (ActivityFilter){ .vmid = 555 }, "0 omitted");
    add(&records.revisions, "{'time':3000,'node':'node1','files':['nodes/node3/config']},"
                            "{'time':3000,'node':'node2','files':['user.cfg']}");
    assert_events(
        &records, (ActivityFilter){},
        "999 task node1, 3000 ha node2, 3000 task node2, 3000 task node1, 3000 config node2, "
        "3000 config node1, 3000 finding node3, 4000 notice node1, 0 omitted");
    assert_events(&records, (ActivityFilter){ .node = "node3" },
                  "3000 ha node2, 3000 config node1, 3000 finding node3, 0 omitted");
    assert_events(&records, (ActivityFilter){ .limit = 2 },
                  "3000 finding node3, 4000 notice node1, 6 omitted");
    assert_events(&records, (ActivityFilter){ .until_s = 2999 }, "999 task node1, 0 omitted");
}

static void
test_vmid(void)
{
    static const struct {
        const char *id;
        uint32_t vmid;
    } cases[] = { { "", 0 },         { "nas", 0 },        { "99", 0 },
                  { "100x", 0 },     { "4294967396", 0 }, { "100", 100 },
                  { "vm:100", 100 }, { "vm_100", 100 },   { "100@local", 100 },
                  { "100-0", 100 } };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].id);
        g_assert_cmpuint(activity_vmid(cases[i].id), ==, cases[i].vmid);
    }
}

static void
test_gaps(void)
{
    g_auto(ActivityRecords) records;
    g_autoptr(JsonArray) whole = nullptr, cut = nullptr, old = nullptr, tasks = nullptr,
                         ledger = nullptr;

    activity_records_init(&records, SINCE_S, NOW_S);
    add(&whole, "{'n':1,'at_s':2000},{'n':2,'at_s':9500}");
    add(&cut, "{'n':101,'at_s':2000}");
    add(&old, "{'n':101,'at_s':999}");
    activity_add_decisions(&records, "node1", whole);
    activity_add_decisions(&records, "node2", cut);
    activity_add_decisions(&records, "node3", old);
    add_task(&tasks, 3000, "node1", "qmstart", 100, "OK");
    activity_add_tasks(&records, "node1", tasks, 100);
    activity_add_tasks(&records, "node2", tasks, 10);
    for (int i = NOTIFY_HISTORY_MAX - 1; i > 0; i--) {
        add(&ledger, "{'time':%d,'type':'backup-age'}", 4000 + i);
    }
    add(&ledger, "{'time':500,'type':'fencing'}");
    activity_add_notifications(&records, ledger);
    assert_json(json_array_ref(records.gaps),
                "[{'kind':'clock','node':'node1','record':'decisions'},"
                "{'kind':'cut','node':'node2','record':'decisions','time':2000},"
                "{'kind':'cut','node':'node2','record':'tasks','time':3002},"
                "{'kind':'cut','record':'notifications','time':4001}]");
}

static void
test_failover(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_failover(&records, 100, 2);
    add_condition(&records, 2500, "node-down", "end", "");
    add_condition(&records, 2023, "node-down", "begin",
                  ",'left':'2003','vms':'200,201,202,203,204,205'");
    add_task(&records.tasks, 1500, "node3", "qmstart", 200, "OK");
    add_task(&records.tasks, 2550, "node3", "qmstart", 200, "storage is offline");
    add_task(&records.tasks, 2598, "node3", "qmstart", 200, "OK");
    add_task(&records.tasks, 2698, "node1", "qmstart", 205, "OK");
    add(&records.resources,
        "{'type':'node','node':'node3','uptime':6520},"
        "{'type':'qemu','vmid':201,'node':'node3','status':'running','uptime':6490},"
        "{'type':'qemu','vmid':202,'node':'node3','status':'stopped'},"
        "{'type':'qemu','vmid':203,'node':'node3','status':'running','uptime':8000}");
    assert_json(
        activity_outages(&records),
        "[{'begin':2000,'end':2500,'kind':'node','node':'node3','vms':["
        "{'downtime':10,'lost':39,'outcome':'restarted','vmid':100},"
        "{'downtime':11,'lost':0,'outcome':'restarted','vmid':101},"
        "{'downtime':600,'lost':0,'outcome':'restarted','vmid':200},"
        "{'at-most':1,'downtime':510,'lost':0,'outcome':'restarted','vmid':201},"
        "{'outcome':'stopped','vmid':202},{'outcome':'survived','vmid':203},"
        "{'outcome':'unknown','vmid':204},{'downtime':700,'outcome':'restarted','vmid':205}]}]");
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    g_autoptr(JsonObject) summary = activity_summary(&records);
    g_autofree char *text = activity_summary_text(summary, zone);
    g_assert_nonnull(strstr(text, "VM 203: survived without a restart\n"));
    records.since_s = 2501;
    assert_json(activity_outages(&records), "[]");
}

/* Neither HA nor a notification has recorded these. */
static void
test_unrecorded(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add(&records.offline, "{'hostname':'node2','vms':'100'},{'hostname':'node3','left':'500'}");
    add(&records.resources, "{'type':'node','node':'node1','uptime':1000},"
                            "{'type':'qemu','vmid':100,'node':'node2','status':'unknown'}");
    assert_json(
        activity_outages(&records),
        "[{'kind':'node','node':'node2','ongoing':1,'vms':[{'outcome':'offline','vmid':100}]},"
        "{'begin':500,'kind':'node','node':'node3','ongoing':1,'vms':[]},"
        "{'end':8000,'kind':'boot','node':'node1','partial':1,'vms':[]}]");
}

static void
test_repeated(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_condition(&records, 5100, "vm-paused", "end", ",'vmid':'101'");
    add_condition(&records, 5005, "vm-paused", "begin", ",'vmid':'101'");
    add_condition(&records, 5000, "vm-paused", "begin", ",'vmid':'100'");
    add(&records.notifications,
        "{'time':4000,'type':'vm-crashed','fields':{'hostname':'node3','vmid':'100'}}");
    add_condition(&records, 2090, "node-down", "end", "");
    add_condition(&records, 2060, "node-down", "begin", ",'left':'2040'");
    add_condition(&records, 2030, "node-down", "end", "");
    add_condition(&records, 2020, "node-down", "begin", ""); /* of an earlier release */
    add_task(&records.tasks, 4001, "node3", "qmstart", 100, "OK");
    assert_json(activity_outages(&records),
                "[{'began-earlier':1,'begin':2020,'end':2030,'kind':'node','node':'node3','partial'"
                ":1,'vms':[]},"
                "{'begin':2040,'end':2090,'kind':'node','node':'node3','vms':[]},"
                "{'begin':4000,'kind':'crash','node':'node3','vms':["
                "{'downtime':3,'lost':0,'outcome':'restarted','vmid':100}]},"
                "{'begin':5000,'end':5100,'kind':'pause','node':'node3','vms':["
                "{'outcome':'paused','vmid':100},{'downtime':95,'outcome':'paused','vmid':101}]}]");
}

static void
add_notice(ActivityRecords *records, int time_s, const char *type, const char *fields)
{
    add(&records->notifications, "{'time':%d,'type':'%s','fields':{'hostname':'node3',%s}}", time_s,
        type, fields);
}

static void
assert_outages_text(const ActivityRecords *records, const char *expected)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();
    g_autoptr(JsonObject) summary = activity_summary(records);
    g_autofree char *text = activity_summary_text(summary, zone);

    *strstr(text, "Verdict") = '\0';
    g_assert_cmpstr(strchr(strstr(text, "Outages"), '\n') + 1, ==, expected);
}

static void
test_orderly(void)
{
    static const char state[] = "{'at_s':%d,'node':'node1','data':[{'event':'node-state','node':'"
                                "node3','from':'%s','to':'%s','seconds':3}]}";
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_notice(&records, 2160, "vm-down", "'vmid':'111','cause':'start'");
    add_notice(&records, 2000, "node-shutdown", "'action':'reboot','vms':'100,101,110,111'");
    add(&records.decisions, state, 2103, "online", "unknown");
    add(&records.decisions, state, 2150, "unknown", "online");
    add_task(&records.tasks, 2001, "node3", "qmigrate", 101, "OK");
    add_task(&records.tasks, 2008, "node3", "qmstop", 100, "OK");
    add_task(&records.tasks, 2153, "node3", "qmstart", 100, "OK");
    add_task(&records.tasks, 2154, "node3", "qmstart", 110, "OK");
    add_task(&records.tasks, 2158, "node3", "qmstart", 111, "hook failed");
    add(&records.resources, "{'type':'qemu','vmid':111,'node':'node3','status':'stopped'}");
    assert_outages_text(&records,
                        "  1970-01-01 00:35:00 node3 went offline in an orderly reboot for 50 s\n"
                        "    VM 100: down for 3 min, no writes lost\n"
                        "    VM 101: migrated to another node\n"
                        "    VM 110: down for at most 3 min, no writes lost\n"
                        "    VM 111: stopped now, and no start is recorded\n"
                        "  1970-01-01 00:36:00 node3 failed to start VMs\n"
                        "    VM 111: stopped now, and no start is recorded\n");
}

/* Without HA's records, a power cut soon after a reboot must not count as a part of it. */
static void
test_failure_after_reboot(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_notice(&records, 2490, "vm-down", "'vmid':'112','cause':'node'");
    add_task(&records.tasks, 2450, "node3", "qmstart", 112, "OK");
    add_notice(&records, 2440, "vm-down", "'vmid':'111','cause':'node','shared':'1'");
    add_notice(&records, 2430, "vm-down", "'vmid':'110','cause':'node','shared':'1'");
    add_condition(&records, 2320, "node-down", "begin", ",'left':'2300','vms':'110,111'");
    add_notice(&records, 2000, "node-shutdown", "'action':'reboot'");
    add_task(&records.tasks, 2430, "node1", "qmstart", 110, "OK");
    add_task(&records.tasks, 2440, "node1", "qmstart", 111, "OK");
    assert_outages_text(
        &records,
        "  1970-01-01 00:33:20 node3 went offline in an orderly reboot for an unknown time\n"
        "  1970-01-01 00:38:20 node3 went offline for an unknown time\n"
        "    VMs 110, 111: down for 3 min, no writes lost\n"
        "  1970-01-01 00:41:30 node3 booted after a failure at an unknown time\n"
        "    VM 112: downtime unknown, lost writes unknown\n");
}

/* VM 103 starts between the last sign of life of node3 and its failure, and never runs again. */
static void
test_start_before_loss(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_failover(&records, 100, 1);
    add_condition(&records, 2023, "node-down", "begin", ",'left':'2003','vms':'103'");
    add_task(&records.tasks, 2000, "node3", "qmstart", 103, "OK");
    add(&records.resources, "{'type':'qemu','vmid':103,'node':'node3','status':'stopped'}");
    assert_outages_text(&records, "  1970-01-01 00:33:20 node3 went offline for an unknown time\n"
                                  "    VM 100: down for 10 s, lost the writes of at most 39 s\n"
                                  "    VM 103: stopped now, and no start is recorded\n");
}

/* A VM with local disks keeps its writes only on its own node. */
static void
test_quick_reset(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_notice(&records, 2000, "vm-down", "'vmid':'101','cause':'node'");
    add_notice(&records, 2000, "vm-down", "'vmid':'100','cause':'node'");
    add_task(&records.tasks, 2020, "node3", "qmstart", 100, "OK");
    add_task(&records.tasks, 2020, "node1", "qmstart", 101, "OK");
    assert_outages_text(&records,
                        "  1970-01-01 00:33:20 node3 booted after a failure at an unknown time\n"
                        "    VM 100: down for an unknown time, no writes lost\n"
                        "    VM 101: down for an unknown time, lost writes unknown\n");
}

static void
test_noticed_late(void)
{
    g_auto(ActivityRecords) records;

    activity_records_init(&records, SINCE_S, NOW_S);
    add_notice(&records, 8020, "vm-down", "'vmid':'110','cause':'node'");
    add_notice(&records, 5100, "vm-down", "'vmid':'100','cause':'node','shared':'1'");
    add_notice(&records, 5000, "vm-down", "'vmid':'100','cause':'node'");
    add(&records.resources,
        "{'type':'qemu','vmid':100,'node':'node3','status':'running','uptime':10}");
    add_notice(&records, 3000, "vm-crashed", "'vmid':'110','late':'1'");
    add_task(&records.tasks, 3100, "node3", "qmstart", 110, "OK");
    add(&records.resources, "{'type':'node','node':'node3','uptime':1000},"
                            "{'type':'qemu','vmid':110,'node':'node3','status':'stopped'}");
    assert_outages_text(&records,
                        "  1970-01-01 00:50:00 node3 had a crash of QEMU before this time\n"
                        "    VM 110: down for an unknown time, no writes lost\n"
                        "  1970-01-01 01:23:20 node3 booted after a failure at an unknown time\n"
                        "    VM 100: down for an unknown time, lost writes unknown\n"
                        "  1970-01-01 01:25:00 node3 booted after a failure at an unknown time\n"
                        "    VM 100: down for an unknown time, no writes lost\n"
                        "  1970-01-01 02:13:20 node3 booted after a failure at an unknown time\n"
                        "    VM 110: stopped now, and no start is recorded\n");
}

static void
add_state(ActivityRecords *records)
{
    static const char storage[] = "{'type':'storage','node':'node%d','storage':'%s','shared':%d,"
                                  "'content':'%s','status':'%s','maxdisk':3072,'disk':1024}";
    g_autoptr(JsonArray) verdicts = nullptr;

    for (int node = 1; node <= 3; node++) {
        add(&records->resources, storage, node, "nas", 1, "images",
            node == 1 ? "unknown" : "available");
        add(&records->resources, storage, node, "tank", 0, "images,iso",
            node == 1 ? "unknown" : "available");
        add(&records->resources, storage, node, "vault", 1, "backup", "available");
    }
    add(&records->losses,
        "{'lost':'node1','quorate':1,'unplaced':[],'nodes':[{'node':'node1','state':'offline'},"
        "{'node':'node2','vm_memory':8192,'memory_after':1024},{'node':'node3','vm_memory':1024,'"
        "memory_after':0}]},"
        "{'lost':'node2','quorate':1,'unplaced':[{}],'nodes':[{'node':'node2','state':'offline'},"
        "{'node':'node1','vm_memory':1024,'memory_after':4096},{'node':'node3','vm_memory':1024,'"
        "memory_after':0}]},"
        "{'lost':'node3','quorate':0}");
    for (int vmid = 100; vmid < 130; vmid++) {
        add(&records->backups, "{'vmid':%d,'made':%d,'verified':%d,'damaged':%d}", vmid,
            vmid < 128 ? 3000 : 900, vmid < 110 ? 4000 : 900, vmid == 100);
    }
    add(&verdicts,
        "{'text':'At "
        "risk','warnings':5,'findings':[{'kind':'a','text':'A'},{'kind':'a','text':'A2'},"
        "{'kind':'b','text':'B\\u001b'},{'kind':'c','text':'C'},{'kind':'d','text':'D'}]}");
    records->verdict = json_object_ref(q_json_object_at(verdicts, 0));
}

static void
test_screen(void)
{
    g_auto(ActivityRecords) records;
    g_autoptr(GTimeZone) zone = g_time_zone_new_utc();

    activity_records_init(&records, SINCE_S, NOW_S);
    add_failover(&records, 100, 30);
    add_state(&records);
    add(&records.offline, "{'hostname':'node3','left':'2003','vms':'200'}");
    add(&records.resources, "{'type':'qemu','vmid':200,'node':'node3','status':'unknown'}");
    add_task(&records.tasks, 3000, "node1", "vzdump", 128, "no space left");
    activity_add_gap(&records, "offline", nullptr, "node3", nullptr);
    g_autoptr(JsonObject) summary = activity_summary(&records);
    g_autofree char *text = activity_summary_text(summary, zone);

    g_assert_cmpstr(
        text, ==,
        "From 1970-01-01 00:16:40 to 1970-01-01 02:30:00. Failed tasks: 1\n"
        "Outages: 1\n"
        "  1970-01-01 00:33:20 node3 went offline and is still offline\n"
        "    VM 100: down for 10 s, lost the writes of at most 39 s\n"
        "    VMs 101, 102, 103, 104, 105 and 24 more: down for 11 s to 39 s, no writes lost\n"
        "    VM 200: still on the offline node\n"
        "Verdict: At risk. 5 open findings: pvecm verdict\n"
        "  A\n  B \n  C\n"
        "Backups: made for 28 of 30 VMs, verified for 9; failed tasks: 1\n"
        "  Not backed up in this period: VMs 128, 129\n"
        "  With damaged backups: VM 100\n"
        "Left after the loss of a node:\n"
        "  node3: no quorum\n"
        "  node2: memory short by 2.0 KiB, storage tank unknown, storage nas 2.0 KiB; 1 VM would "
        "not restart\n"
        "  node1: memory 8.0 KiB, storage nas 2.0 KiB, storage tank 4.0 KiB\n"
        "Missing: HA's decisions and the older tasks of node3: the node is offline\n");

    for (int i = 50; i > 0; i--) {
        add_condition(&records, 3000 + (100 * i), "quorum", "begin", "");
        activity_add_gap(&records, "unreadable", "tasks", "node2", "timeout");
    }
    g_autoptr(JsonObject) worse = activity_summary(&records);
    g_autofree char *longer = activity_summary_text(worse, zone);
    g_auto(GStrv) lines = g_strsplit(g_strchomp(longer), "\n", -1);
    g_assert_cmpuint(g_strv_length(lines), <=, 23);
    g_assert_nonnull(strstr(longer, "VM 200"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/activity/events", test_events);
    g_test_add_func("/activity/vmid", test_vmid);
    g_test_add_func("/activity/gaps", test_gaps);
    g_test_add_func("/activity/failover", test_failover);
    g_test_add_func("/activity/unrecorded", test_unrecorded);
    g_test_add_func("/activity/repeated", test_repeated);
    g_test_add_func("/activity/orderly", test_orderly);
    g_test_add_func("/activity/failure-after-reboot", test_failure_after_reboot);
    g_test_add_func("/activity/start-before-loss", test_start_before_loss);
    g_test_add_func("/activity/quick-reset", test_quick_reset);
    g_test_add_func("/activity/noticed-late", test_noticed_late);
    g_test_add_func("/activity/screen", test_screen);
    return g_test_run();
}
