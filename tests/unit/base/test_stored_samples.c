/* Literal records in the form of release 0.5.0. Each is read whole, and written back with the same
 * members, types and omissions, so that a node of that release can read it. */
#include "backup/core/job_state.h"
#include "base/disk_history.h"
#include "ha/core/crm/crm_memory.h"
#include "ha/core/lrm/suspended.h"
#include "ha/core/model/snapshot.h"
#include "notify/core/ledger.h"
#include "ops/keys/core/state.h"
#include "ops/shutdown/core/state.h"
#include "ops/update/core/state.h"
#include "replication/core/job.h"
#include "replication/core/replica.h"
#include "replication/core/sync.h"
#include "replication/core/verification.h"

/* Returns: (transfer full): @text as the product writes it after it has read it */
typedef char *(*Rewrite)(const char *text);

/* Samples have ' for ". */
static char *
canonical(const char *sample)
{
    g_autofree char *text = g_strdelimit(g_strdup(sample), "'", '"');
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, nullptr);

    g_assert_nonnull(object);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

static void
assert_rewritten(Rewrite rewrite, const char *stored, const char *expected)
{
    g_autofree char *text = canonical(stored), *wanted = canonical(expected);
    g_autofree char *written = rewrite(text);
    g_autofree char *got = canonical(written);

    g_assert_cmpstr(got, ==, wanted);
}

static void
assert_kept(Rewrite rewrite, const char *sample)
{
    assert_rewritten(rewrite, sample, sample);
}

static char *
rewrite_replica(const char *text)
{
    g_autoptr(Replica) replica = replica_parse(text, nullptr);

    return replica != nullptr ? replica_text(replica) : g_strdup("{'damaged':1}");
}

static void
test_replica(void)
{
    static const char full[] =
        "{'job':'100-0','vmid':100,'source':'node1','state':'resync','changed':11,'missed':2,"
        "'serial':3,'vm-created':4,'snapshots-serial':5,'session':'s','in-session':true,"
        "'now':{'seq':6,'id':'a','time':7,'serial':8,'position':'2.3.0.p','volumes':['t:a','t:b']},"
        "'next':{'seq':9,'id':'b','time':10,'volumes':[],'staged':{'t:a':'x'}},"
        "'partial':{'seq':0,'time':0,'volumes':['t:c']},"
        "'undo':{'seq':0,'time':0,'volumes':['t:a']},"
        "'labels':{'t:a':'2.3.0.p'},'uuids':{'t:a':'u'},'faults':{'t:b':'missing'},"
        "'found':true,'accepted':true,'marks':{}}";

    assert_kept(rewrite_replica, full);
    assert_rewritten(rewrite_replica, "{'state':'empty','found':1,'serial':'x','labels':3}",
                     "{'state':'empty','job':'','vmid':0,'source':'','changed':0,'missed':0,"
                     "'found':true}");
    assert_rewritten(rewrite_replica, "{'job':'100-0'}", "{'damaged':1}");
    assert_rewritten(rewrite_replica, "{'state':'apply'}", "{'damaged':1}");
    assert_rewritten(rewrite_replica, "{'state':'resync'}", "{'damaged':1}");

    g_autofree char *text = canonical(full);
    g_autoptr(Replica) replica = replica_parse(text, nullptr);
    g_assert_true(replica->changed_s == 11 && replica->missed == 2 && replica->serial == 3);
    g_assert_true(replica->vm_created_s == 4 && replica->snapshots_serial == 5);
    g_assert_true(replica->now.seq == 6 && replica->now.time_s == 7 && replica->now.serial == 8);
    g_assert_true(replica->now.position.branch == 2 && replica->now.volumes->len == 2);
    g_assert_cmpint(replica->state, ==, REPLICA_RECEIVE);
}

static char *
rewrite_replication_state(const char *text)
{
    g_auto(ReplicationState) state;

    replication_state_read(text, &state);
    return replication_state_text(&state);
}

static void
test_replication_state(void)
{
    static const char full[] =
        "{'last_try':1,'last_sync':2,'last_iteration':3,'last_freeze':4,'duration_ms':1500,"
        "'fail_count':5,'told':6,'error':'e','seq':7,'generation':'g','sent':8796093022208,"
        "'changed':9,'frozen_ms':10,'quiesced':true,'method':'m','pid':11,'pid_ticks':12,"
        "'progress':'p','reads_all':true,'unchanged':'u'}";

    assert_kept(rewrite_replication_state, full);
    assert_rewritten(rewrite_replication_state, "{}",
                     "{'last_try':0,'last_sync':0,'last_iteration':0,'last_freeze':0,"
                     "'duration_ms':0,'fail_count':0,'told':0,'seq':0,'sent':0,'changed':0,"
                     "'frozen_ms':0,'quiesced':false,'pid':0,'pid_ticks':0,'reads_all':false}");

    g_autofree char *text = canonical(full);
    g_auto(ReplicationState) state;
    replication_state_read(text, &state);
    g_assert_true(state.last_try_s == 1 && state.last_sync_s == 2 && state.last_iteration_s == 3);
    g_assert_true(state.fail_count == 5 && state.told == 6 && state.sent_bytes == 1ULL << 43);
}

static char *
rewrite_sync_record(const char *text)
{
    g_autoptr(SyncRecord) record = sync_record_parse(text);

    return sync_record_text(record);
}

static void
test_sync_record(void)
{
    assert_kept(rewrite_sync_record, "{'in-sync':1,'since':5,'job':'100-0','source':'node1',"
                                     "'target':'node2','target-boot':'b','start-id':'i',"
                                     "'session':'s','reason':'r'}");
    assert_rewritten(rewrite_sync_record, "{'in-sync':1,'source':'node1','target':'node2'}",
                     "{'in-sync':0,'since':0,'source':'node1','target':'node2'}");
    assert_rewritten(rewrite_sync_record, "{'source':'node1','target':'node2','session':'s'}",
                     "{'in-sync':0,'since':0,"
                     "'reason':'its record in /etc/pve/" SYNC_RECORD_DIR " was damaged'}");
}

static char *
rewrite_verification(const char *text)
{
    g_autoptr(Verification) record = verification_parse(text, nullptr);

    return verification_text(record);
}

static void
test_verification(void)
{
    assert_kept(rewrite_verification,
                "{'target':'node2','source':'node1','started':1,'scheduled':2,'differing':3,"
                "'error':'e','damaged':{'t:a':[{'offset':0,'length':4}]},'source-damaged':{},"
                "'disputed':0,'replica-unreadable':1,'waits':'w','forced':1,'lost':0}");
    assert_rewritten(rewrite_verification, "{'started':1}",
                     "{'target':'','started':0,'scheduled':0,'differing':0,'damaged':{},"
                     "'source-damaged':{},'disputed':1,'replica-unreadable':0,'forced':0,"
                     "'lost':1}");
}

static char *
rewrite_backup_job(const char *text)
{
    g_autoptr(BackupJobState) state = backup_job_state_parse(text);

    return backup_job_state_text(state);
}

static void
test_backup_job(void)
{
    assert_kept(rewrite_backup_job,
                "{'schedule':'daily','since':1,'run':2,'succeeded':3,'failed':4,'first-error':'e',"
                "'result':'r','pending':[100,{'vmid':101,'tries':1,'node':'node1'},"
                "{'vmid':102,'tries':2}]}");
    assert_rewritten(rewrite_backup_job, "{}",
                     "{'since':0,'run':0,'succeeded':0,'failed':0,'pending':[]}");
}

static char *
rewrite_suspension_note(const char *text)
{
    HaSuspensionNote *note = ha_suspension_note_parse(text);
    char *written = ha_suspension_note_text(note);

    ha_suspension_note_free(note);
    return written;
}

static void
test_suspension_note(void)
{
    assert_kept(rewrite_suspension_note,
                "{'storage':'blocked','doomed':true,'ended':'1.2','vms':[{'sid':'vm:100',"
                "'start':'s','phase':'thawing','resumed':'3.4','block':'kernel','lineage':5,"
                "'since':6,'running':true,'migrating':true,'thaw_failed':true}]}");
    assert_rewritten(rewrite_suspension_note, "{'storage':'new','vms':[1,{'phase':'new'}]}",
                     "{'storage':'open','doomed':false,'ended':'0.0','vms':[{'sid':'','start':'',"
                     "'phase':'suspended','resumed':'0.0','block':'none','lineage':0,'since':0,"
                     "'running':false,'migrating':false,'thaw_failed':false}]}");
}

#define EMPTY_STATUS "'status':{'node_status':{},'service_status':{},'timestamp':0}"

static char *
rewrite_snapshot(const char *text)
{
    g_autoptr(JsonObject) rows = q_json_parse_object(text, -1, nullptr);
    HaWorld *world = ha_snapshot_world(rows, nullptr);
    g_autoptr(HaWorld) copy = ha_world_copy(world);

    ha_world_free(world);
    return ha_snapshot_text(copy);
}

static void
test_snapshot(void)
{
    assert_kept(
        rewrite_snapshot,
        "{'world':{'version':1,'error':'e','quorate':1,'witness':1,'grace':1,'boot':'b',"
        "'wall_s':2,'status_version':3,'resources_version':4,'rules_version':5,"
        "'groups_version':6,'commands_version':7,'fence_status_version':8},"
        "'node/a':{'online':1,'boot':'b','weight':0,'version':'v','max_cpu':1,'max_mem':2,"
        "'reserved_mem':3,'cpu':0.5,'mem':4,'capacity':1,'usage':1,'restarting':1,'in_grace':1,"
        "'link_flaps':1,'refusal':'r','cannot_write':'c','domain':'d',"
        "'free_memory':{'bytes':1,'vms':[100]}},'node/b':{},"
        "'config/vm:100':{'type':'vm','node':'a','state':'started','lock':'l','unfit':['a','b'],"
        "'leaves':['a'],'no_uplink':[],'local_disks':'d','left_to_hook':'h','corruption':'c',"
        "'obstacles':{'b':{'start':'s','migration':'m','warning':'w','risk':'r'}},"
        "'corruption_is_local':1,'pending_error':'p','exclusive':['x'],'order':-1,'up_s':2,"
        "'copies':{'b':[1,2]},'positions':{'b':['2.3.0.p',1,1,0]},'replicated':1,"
        "'history_version':3,'history_owner':2,'shutdown':1,'disk_fault':'f','disks_replaced':1,"
        "'writer_seen_s':4,'set_back_s':5,'set_back_at_s':6,'publishers':['b'],"
        "'unreported':['c'],'unconfirmed_sync':'b','version':7,'max_cpu':8,'max_mem':9,"
        "'next_mem':10,'cpu':0.25,'mem':11,'static':1,'dynamic':1,'unmanaged':1,'runs':1,"
        "'run':{'node':'a','boot':'b','start':'s','guard':'1.2','power_off':1,'stated_dead':1,"
        "'migrating':1,'void':1}},"
        "'lease/l':{'state':0,'node':'a','boot':'b','generation':'1.2','heard_s':1,'hold_ms':2,"
        "'lapse_ms':3},'off/a':{'boot':'b','manager':'1.2','deadline_s':1,'state':0},"
        "'datacenter':{'mode':'static','rebalance_on_start':1,'auto_rebalance':1,'threshold':0.5,"
        "'method':'topsis','hold_rounds':1,'margin':0.25,'shutdown_policy':'freeze',"
        "'max_workers':2,'profile':'steady','reboot_wait':0,'fencing':3,'holds_for_memory':1},"
        "'commands':['a','b']," EMPTY_STATUS "}");
    assert_rewritten(rewrite_snapshot,
                     "{'lease/l':{},'lease/m':{'state':9},'off/a':{},'datacenter':{'fencing':-1}}",
                     "{'world':{},'lease/l':{'state':1,'node':'','boot':''},"
                     "'lease/m':{'state':3,'node':'','boot':''},'off/a':{'boot':'','state':2},"
                     "'datacenter':{'mode':'basic','method':'bruteforce','profile':'fast',"
                     "'shutdown_policy':'conditional'}," EMPTY_STATUS "}");
}

static void
ignore_event(HaEnv *, const HaEvent *)
{
}

static char *
rewrite_crm_memory(const char *text)
{
    g_autoptr(JsonObject) memory = q_json_parse_object(text, -1, nullptr);
    g_autoptr(HaWorld) world = ha_world_new();
    HaEnv env = { .node = "a", .emit = ignore_event };
    Crm *crm = crm_memory_restore(memory, &env, world);
    char *written = crm_memory_text(crm);

    crm_free(crm);
    return written;
}

static void
test_crm_memory(void)
{
    assert_kept(
        rewrite_crm_memory,
        "{'state':0,'shutdown_requested':1,'disarmed':1,'idle_rounds':1,'generation':'1.2',"
        "'heard':[2,3],'has_lease':1,'asked':[4,5],'has_asked':1,'counted':[6,7],'has_counted':1,"
        "'wake_ms':8,'master_lost_ms':9,'quiet_version':10,'settled':1,'last_seen':{'a':0},"
        "'uplinks':{'a':1},'copy_waits':{},'start_waits':{'vm:100':2},'imbalance_rounds':11,"
        "'groups_rounds':12,'mode':'basic','uids':13,'unplaced':['vm:100','vm:101'],'brake':'b',"
        "'stuck_ms':14,'vacant_ms':15,'resigned':1,'last_resort':1,'stall_seen_ms':16,"
        "'own_stall_ms':17,'gave_up_ms':18,'gave_up':1,'recoveries_max':19,'requests_alone':1,"
        "'skips_recoveries':1,'commit_failures':20,'commit_failing_ms':21,'refused_retry_ms':22,"
        "'refused':['vm:100'],'commit_id':23,'silent':{},"
        "'power':{'b':{'boot':'x','manager':'1.2','deadline_s':1,'id':2,'proposed':1,'own':1,"
        "'seen_ms':3,'again_ms':4,'begun':1,'ending':1,'lied_ms':5,'lied':1}}}");
}

static char *
rewrite_shutdown_report(const char *text)
{
    g_autoptr(ShutdownReport) report = shutdown_report_parse(text);

    return shutdown_report_format(report);
}

static char *
rewrite_shutdown_list(const char *text)
{
    g_autoptr(JsonObject) list = q_json_parse_object(text, -1, nullptr);
    g_autoptr(ShutdownReport) report = shutdown_report_from_list(list);

    return shutdown_report_format(report);
}

static char *
rewrite_shutdown_record(const char *text)
{
    g_autoptr(ShutdownRecord) record = shutdown_record_parse(text);

    return shutdown_record_format(record);
}

#define SHUTDOWN_REQUEST                                                                           \
    "'request':{'id':'i','user':'u','starttime':1,'timeout':2,'deadline':3,'wait':0,'new':1}"
#define SHUTDOWN_VM                                                                                \
    "'vmid':100,'name':'n','node':'a','order':1,'up':2,'down':3,'depends':[101],'probe':0,"        \
    "'rank':4,'new':1"

static void
test_shutdown(void)
{
    static const char report[] =
        "{'boot':'b','phase':'stopping','lines':1,'log':[{'n':1,'time':2,'text':'t','new':1}],"
        "'vms':[{'state':'stopping','limit-ms':1,'turn-ms':2,'up-ms':3,'retry-ms':4,'tries':5,"
        "'task':'t','late':1," SHUTDOWN_VM "}],'new':1," SHUTDOWN_REQUEST "}";

    assert_kept(rewrite_shutdown_report, report);
    assert_rewritten(rewrite_shutdown_report, "{'log':1,'vms':[1]}", "{'log':[],'vms':[]}");
    assert_rewritten(rewrite_shutdown_list, report,
                     "{'list-id':'b','log':[],'vms':[{" SHUTDOWN_VM "}]}");
    assert_kept(rewrite_shutdown_record,
                "{'state':'stopping','ha':'armed','nodes':{'a':{'boot':'b','plain':0,'new':1}},"
                "'vms':[{" SHUTDOWN_VM "}]," SHUTDOWN_REQUEST "}");
    g_assert_null(shutdown_report_parse("{"));
    g_assert_null(shutdown_request_parse("[]"));
}

static char *
rewrite_update(const char *text)
{
    g_autoptr(UpdateState) state = update_state_parse(text);

    return state != nullptr ? update_state_format(state) : g_strdup("{\"damaged\":1}");
}

static void
test_update(void)
{
    assert_kept(rewrite_update,
                "{'id':'i','user':'u','starttime':1,'allow-shutdown':0,'timeout':2,"
                "'health-timeout':3,'state':'running','step':'new','boot':'b','nodes':[{'node':'a',"
                "'faults':{},'baseline':{'x':1},'restarted':[100],'new':1},{'node':'b'}],"
                "'log':[{'n':1,'time':2,'node':'a','text':'t','new':1}]}");
    assert_kept(rewrite_update, "{'nodes':[],'log':[]}");
    assert_rewritten(rewrite_update, "{'nodes':[1],'log':[]}", "{'damaged':1}");
    assert_rewritten(rewrite_update, "{'nodes':[]}", "{'damaged':1}");

    g_autofree char *none = rewrite_update("");
    g_assert_cmpstr(none, ==, "{}");
}

static char *
rewrite_rotation(const char *text)
{
    g_autoptr(RotationState) state = rotation_state_parse(text);

    return rotation_state_format(state);
}

static void
test_rotation(void)
{
    assert_kept(rewrite_rotation, "{'phase':'trust','serial':1,'node':'a','run':'r',"
                                  "'config-version':2,'key-id':'k','missed':'b,c','new':1}");
    g_assert_null(rotation_state_parse("{"));
}

static char *
rewrite_disk_history(const char *text)
{
    g_autoptr(DiskHistory) history = disk_history_parse(text, nullptr);

    return disk_history_text(history);
}

static void
test_disk_history(void)
{
    assert_kept(rewrite_disk_history,
                "{'serial':3,'horizon':1,'events':["
                "{'kind':'destroyed','serial':2,'subject':'','node':'a'},"
                "{'kind':'snapshot-deleted','serial':3,'subject':'s','node':'b'}]}");
    assert_rewritten(rewrite_disk_history, "{'events':[1,{},{'kind':'new'},{'kind':'created'}]}",
                     "{'serial':0,'horizon':0,"
                     "'events':[{'kind':'created','serial':0,'subject':'','node':''}]}");
    g_assert_null(disk_history_parse("{", nullptr));
}

static char *
rewrite_event(const char *text)
{
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, nullptr);
    NotifyEvent *event = notify_event_from_json(object, nullptr);
    g_autoptr(NotifyEvent) copy = notify_event_copy(event);

    notify_event_free(event);
    g_autoptr(JsonObject) written = notify_event_to_json(copy);
    return q_json_object_text(written, Q_JSON_COMPACT);
}

static char *
rewrite_ledger(const char *text)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(text);

    return notify_ledger_text(ledger);
}

#define EVENT "'id':'1.a','time-ms':1,'severity':'error','title':'t','fields':{'type':'x'}"

static void
test_notifications(void)
{
    assert_kept(rewrite_event, "{" EVENT ",'message':'m','sent':{'a':2},'mailto':['root']}");
    assert_rewritten(rewrite_event, "{'id':'a','severity':'info','title':'','mailto':[1]}",
                     "{'id':'a','time-ms':0,'severity':'info','title':'','message':'',"
                     "'fields':{},'mailto':[]}");
    assert_kept(rewrite_ledger,
                "{'dropped':1,'fenced':{'a':2},'targets':{'t':{'last-success':3}},'events':[{" EVENT
                ",'file':'f','queued-ms':4,'size':0,'targets':[{'name':'t','state':'pending',"
                "'attempts':1,'time':5,'error':'e','due-ms':6,'message-id':'m'},"
                "{'name':'u','state':'sent','attempts':0}]}]}");
    assert_rewritten(rewrite_ledger,
                     "{'events':[1,{},{" EVENT ",'file':'f','size':1,'targets':[1,{'due-ms':1},"
                     "{'state':'new','attempts':-1,'message-id':null}]}]}",
                     "{'dropped':0,'fenced':{},'targets':{},'events':[{" EVENT ",'targets':["
                     "{'name':'','state':'failed','attempts':0},"
                     "{'name':'','state':'failed','attempts':0}]}]}");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/records/replica", test_replica);
    g_test_add_func("/records/replication-state", test_replication_state);
    g_test_add_func("/records/sync-record", test_sync_record);
    g_test_add_func("/records/verification", test_verification);
    g_test_add_func("/records/backup-job", test_backup_job);
    g_test_add_func("/records/suspension-note", test_suspension_note);
    g_test_add_func("/records/snapshot", test_snapshot);
    g_test_add_func("/records/crm-memory", test_crm_memory);
    g_test_add_func("/records/shutdown", test_shutdown);
    g_test_add_func("/records/update", test_update);
    g_test_add_func("/records/rotation", test_rotation);
    g_test_add_func("/records/disk-history", test_disk_history);
    g_test_add_func("/records/notifications", test_notifications);
    return g_test_run();
}
