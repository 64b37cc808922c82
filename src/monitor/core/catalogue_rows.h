/*
 * One row for each kind of finding, or for each case of a kind: see FindingRow in catalogue.h,
 * which includes this file, and the recipe in CONTRIBUTING.md. Views list findings in this order.
 *
 * Kinds, checks, notification types and alert keys are released: keep them.
 */

#define PUBLIC FINDING_IS_PUBLIC
#define NEEDS_RUN FINDING_NEEDS_RUN
#define PREDICTION FINDING_IS_PREDICTION
#define ALLOWS_UPDATE FINDING_ALLOWS_UPDATE
#define AWAITS_WORK .awaits_work = true

/* clang-format off */

/* ------------------------------------------------------------------ membership */

#define NODE_DOWN_ALERT { "node-down", "node/{node}/down", "Node '{node}' is no longer down", NODE_DOWN_S, AWAITS_WORK }

ROW(NO_QUORUM, "quorum", FAULT, "Node '{node}' has no quorum: {reason}",
    "Bring the missing nodes back, or fix this node: pvecm status. If a majority is lost permanently: pvecm recover --lost NODES")
ROW(NODE_DOWN, "node-down", FAULT, "Node {node} is down",
    "Check its power and network. Its VMs without HA stay where they are. If it is lost permanently: pvecm delnode {node}",
    .alert = NODE_DOWN_ALERT)
ROW(NODE_UNREACHABLE, "node-down/no-quorum", FAULT, "Node {node} is unreachable from this node",
    "It may be down, or run with the majority. Check it and the cluster network.", .alert = NODE_DOWN_ALERT)
ROW(REPLACED_HOST, "replaced-host", FAULT, "Another host has replaced this one, so Corosync stays stopped here",
    "Reinstall this host, or join it again, with a token of 'pvecm token' and its --link options: pvecm add --token TOKEN LINKS --replace 1 --force 1")
ROW(JOIN_INTERRUPTED, "interrupted-membership-change", FAULT, "'pvecm add' was interrupted on node '{node}'",
    "Repeat it on that node, or undo it.", "pvecm add --abort", "{node}")
ROW(LEAVE_INTERRUPTED, "interrupted-membership-change/leave", FAULT, "'pvecm leave' was interrupted on node '{node}'",
    .command = "pvecm leave", "{node}")

/* ------------------------------------------------------------------ reports that are missing */

#define CHECK_DAEMON "Check it on {node}: systemctl status {daemon}"
#define REPORTED "{daemon} [last reported {age} ago|has not reported yet]"

ROW(STALE_NODE, "stale-report", UNKNOWN, "The state of {node} is unknown: " REPORTED, CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(STALE_HA, "stale-report/ha", UNKNOWN, "The HA state of {node} is unknown: " REPORTED, CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(STALE_CHECKS, "stale-report/checks", UNKNOWN, "The state of the storages, links and replicas of {node} is unknown: " REPORTED,
    CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(STALE_DISKS, "stale-report/disks", UNKNOWN, "The disks and pools of {node} are unknown: " REPORTED, CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(STALE_STORAGES, "stale-report/storages", UNKNOWN, "The storages of {node} are unknown: " REPORTED, CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(STALE_LINKS, "stale-report/links", UNKNOWN, "The links of {node} are unknown: " REPORTED,
    "Check on {node} whether it can connect to Corosync: journalctl -u {daemon} -u corosync", .flags = ALLOWS_UPDATE)
ROW(NO_CRM, "recovery", FAULT, "{daemon} of node '{node}' does not respond, so recoveries were not checked", CHECK_DAEMON)
ROW(NO_PLAN, "no-plan", UNKNOWN, "It is unknown whether a failover would work: {daemon} on {node} does not respond",
    CHECK_DAEMON, .flags = ALLOWS_UPDATE)
ROW(FAILOVER_UNKNOWN, "failover-unknown", UNKNOWN, "It is unknown whether a failover would work: {reason}",
    "Start that node's daemons, complete its upgrade, or repair its links.",
    .check = "recovery", .implied_by = "stale-report", .flags = PREDICTION)
ROW(DOMAINS_UNKNOWN, "domains-unknown", UNKNOWN,
    "It is unknown whether VMs would survive the loss of a failure domain: {daemon} of node '{node}' does not respond",
    CHECK_DAEMON, .check = "failure-domain")
ROW(BACKUPS_UNKNOWN, "backups-unknown", UNKNOWN, "The backups are unknown: {reason}", "Remove that cause.", .flags = ALLOWS_UPDATE)
/* What no other finding explains: see evidence.h. */
ROW(NO_EVIDENCE, "no-evidence", WARNING,
    "VM {vmid} is not known to be safe: [{cause=status}no node confirms whether it runs|{cause=restart}no node is known on which it would restart|"
    "{cause=replica}job {job} has not reported a usable replica on {target}|no backup of it is recorded]",
    "A node may not have reported a recent change yet. For what is known, run: pvecm verdict --evidence 1",
    .identity = "cause job", .flags = ALLOWS_UPDATE)
ROW(ACCEPTANCES_UNKNOWN, "acceptances-unknown", UNKNOWN, "The accepted findings are unknown: {reason}",
    "Remove a damaged file, and accept the findings again.", .flags = ALLOWS_UPDATE)

/* ------------------------------------------------------------------ VMs that do not run */

#define EXPLAIN "To see what it waits for: ha-manager explain {vmid}"
#define HELD_ALERT(after_s) { "ha-held", "ha/held/{vmid}", "The recovery of VM {vmid} is no longer blocked", after_s }
#define PAUSED "VM {vmid} is paused on node '{node}': {reason}"
#define PAUSED_ALERT(fields) { "vm-paused", "paused/{node}/{vmid}", "VM {vmid} is no longer paused on node '{node}'", 0, fields }
#define CORRUPT_DISK_REMEDY \
    "Stop the VM. If that disk is replicated, start the VM again: HA then uses the replica, and without HA the error says how to. " \
    "Otherwise restore a backup, or repair the image with 'qemu-img check -r all'; a repair can drop blocks, so first copy the image " \
    "and disable the VM's replication jobs."
#define DISK_FAULT_ALERT \
    { "disk-fault", "paused/{node}/{vmid}/{cause}", "VM {vmid} no longer has that disk fault on node '{node}'", 0, "fault={cause} remedy={remedy}" }
#define LOCKED "VM {vmid} on node '{node}' is locked ({name}), and no task is working on it"
#define LOCKED_ALERT { "vm-locked", "locked/{node}/{vmid}", "VM {vmid} is no longer locked", 20 }

ROW(HA_ERROR, "ha-error", FAULT, "VM {vmid} is in HA state error", "HA has given it up. Fix the cause, then let HA try again.",
    "ha-manager recover vm:{vmid}", .alert = { "ha-error", "ha/error/{vmid}", "VM {vmid} has left HA state error" })
/* It has to be seen twice: the CRM passes through `recovery` when it places a group. */
ROW(HA_HELD, "ha-held", FAULT, "The recovery of VM {vmid} is blocked[: {reason}]", EXPLAIN, .alert = HELD_ALERT(1))
ROW(HA_HELD_FOR_POWER, "ha-held/power", FAULT, "The recovery of VM {vmid} is blocked[: {reason}]", EXPLAIN, .alert = HELD_ALERT(30))
ROW(HA_HELD_FOR_COMMAND, "ha-held/command", FAULT, "The recovery of VM {vmid} is blocked: {reason}", EXPLAIN)
ROW(HA_WAITING, "ha-waiting", WARNING, "VM {vmid} is not running: {reason}", EXPLAIN)
ROW(HA_FROZEN, "ha-waiting/frozen", WARNING, "HA would not restart VM {vmid}: {reason}", EXPLAIN)
ROW(HA_NOT_LEFT, "ha-waiting/maintenance", WARNING, "VM {vmid} has not left node '{node}': {reason}", EXPLAIN)
ROW(VM_NOT_RUNNING, "vm-not-running", WARNING, "VM {vmid} should run, but does not", EXPLAIN,
    .implied_by = "ha-error ha-held ha-waiting", .flags = ALLOWS_UPDATE)
ROW(VM_DOWN, "vm-down", WARNING,
    "VM {vmid} is not running: [{cause=crash}its QEMU has crashed on {node}|{cause=start}its automatic start on {node} has not succeeded|it went down with {node}]",
    "If it is to stay off, run on {target}: qm stop {vmid}", "qm start {vmid}", "{target}", .identity = "", .flags = ALLOWS_UPDATE)
/* A start elsewhere would run the VM twice if its node is only unreachable, so that is not the command. */
ROW(VM_DOWN_OFFLINE, "vm-down/offline", WARNING, "VM {vmid} went down with {node}, unless that node is only unreachable",
    "Bring that node back first. If it stays off, and you are sure that it is off, 'qm recover {vmid} --node-is-off {node}' prints how to start the VM elsewhere.",
    "qm start {vmid}", "{node}", .identity = "", .flags = ALLOWS_UPDATE)
ROW(VM_SUSPENDED, "vm-suspended", FAULT, "VM {vmid} is suspended on node '{node}', which has lost its HA lease",
    "Restore the node's quorum. The VM then resumes, unless it has restarted on another node.")
ROW(VM_PAUSED, "vm-paused", FAULT, PAUSED, "Check its console, then reset or restart it.", .alert = PAUSED_ALERT(nullptr))
ROW(VM_PAUSED_FOR_IO, "vm-paused/io-error", FAULT, PAUSED,
    "Free space on its storage, or repair the storage. The VM then resumes within a minute.", .alert = PAUSED_ALERT(nullptr))
ROW(VM_PAUSED_BY_SIGNAL, "vm-paused/signal", FAULT, PAUSED, .command = "kill -CONT $(cat /run/qemu-server/{vmid}.pid)", "{node}",
    .alert = PAUSED_ALERT(nullptr))
ROW(VM_PAUSED_CORRUPT, "vm-paused/corrupt", FAULT, PAUSED, CORRUPT_DISK_REMEDY, .alert = PAUSED_ALERT("corrupt-disk={drive}"))
ROW(VM_PAUSED_FOR_FAULT, "vm-paused/disk-fault", FAULT, PAUSED, "Do as the message says.", .alert = PAUSED_ALERT("{name}=1 remedy={remedy}"))
ROW(DISK_CORRUPT, "disk-corrupt", FAULT, "VM {vmid} on node '{node}' cannot use its disk {drive}: QEMU has marked the image as corrupt",
    CORRUPT_DISK_REMEDY,
    .alert = { "disk-corrupt", "paused/{node}/{vmid}/corrupt", "VM {vmid} no longer runs with a corrupt disk on node '{node}'", 0, "corrupt-disk={drive}" })
ROW(DISK_FAULT, "disk-fault", FAULT, "VM {vmid} has a disk fault on node '{node}': {reason}", "Do as the message says.", .alert = DISK_FAULT_ALERT)
ROW(DISK_FAULT_AT_START, "disk-fault/start", FAULT, "VM {vmid} cannot start on node '{node}': {reason}", "Do as the message says.",
    .alert = DISK_FAULT_ALERT)
ROW(TWO_WRITERS, "two-writers", FAULT,
    "VM {vmid} can lose writes, and cannot restart: its {drive} is '{volume}', to which {subject} of VM {vmids} writes too",
    "If it is raw and the guests coordinate their writes, give both drives shared=1. Otherwise detach it.",
    "qm shutdown {vmid} && qm set {vmid} --delete {drive}", "{node}")
ROW(VM_DISK_UNLISTED, "vm-disk-unlisted", FAULT,
    "VM {vmid} is not backed up, and cannot restart with all its disks: it runs with a disk {drive} that its configuration lacks",
    "Revert the edit of that line, which this command lists: pvecm history qemu-server/{vmid}.conf")
ROW(VM_CONFIG_LOST, "vm-config-lost", FAULT,
    "VM {vmid} is running on node '{node}', but its configuration file was deleted, so it cannot be managed or recovered",
    "[{?revision}|Restore /etc/pve/{subject} from an archive of 'pvecm backup', or from a backup of the VM: pvesm extractconfig VOLUME]",
    "pvecm revert {revision} {subject}")
ROW(VM_LOCKED, "vm-locked", WARNING, LOCKED, "Check its last task first.", "qm unlock {vmid}", "{node}", .alert = LOCKED_ALERT)
ROW(VM_LOCKED_IN_ROLLBACK, "vm-locked/rollback", WARNING, LOCKED,
    "Its disks may be partly rolled back. If its last task restored diverged data, repeat that. Otherwise repeat the rollback.",
    "qm rollback {vmid} SNAPSHOT", "{node}", .alert = LOCKED_ALERT)
ROW(VM_LOCKED_IN_RESTORE, "vm-locked/live-restore", WARNING, LOCKED,
    "Its disks are not completely restored. If it runs, its last task names the cause. A start continues the restore.",
    "qm start {vmid}", "{node}", .alert = LOCKED_ALERT)
ROW(VM_UNFINISHED, "vm-unfinished", WARNING, "{reason}", "The VM's node retries the cleanup. Remove the cause that the finding names.")
ROW(VM_UNFINISHED_OFFLINE, "vm-unfinished/offline", WARNING, "VM {vmid}: '{volume}' is left from an operation on node '{node}', which is offline",
    "Power that node on. It then cleans up.")
ROW(VM_NOT_RESTARTED, "shutdown/vm", WARNING, "VM {vmid} did not start after the cluster shutdown",
    "Read the cause in 'pvecm shutdown-status', and fix it.", "qm start {vmid}", "{node}")

/* ------------------------------------------------------------------ the loss of a node */

#define IF_FAILS "if {nodes} {nodes:fails|fail}"
#define STAYS_DOWN "VM {vmid} would not [restart " IF_FAILS "|run]: {reason}"
#define PROTECT "ha-manager protect {vmid}"
#define ARM "ha-manager crm-command arm-ha"
#define OVERCOMMIT_REMEDY "Free some memory, or let VMs wait for it: 'ha: overcommit=0' in datacenter.cfg"
#define WITNESS_REMEDY "Raise the tolerance, or use a closer witness."
#define QUORUM_REMEDY "Bring the missing nodes back, add a node, or add a witness: pvecm qdevice setup"
#define OF_RECOVERY .check = "recovery", .flags = PREDICTION
#define OF_ITS_RECOVERY .check = "recovery", .flags = (PREDICTION | NEEDS_RUN)

ROW(DISARMED, "disarmed", WARNING, "No VM would restart if a node fails: HA is disarmed", .command = ARM, OF_RECOVERY)
ROW(QUORUM_AT_RISK, "quorum-at-risk", WARNING,
    "HA VMs would stop and no VM could start if {or nodes} fails: too few votes would remain for quorum", QUORUM_REMEDY, OF_RECOVERY)
ROW(QUORUM_AT_RISK_TOGETHER, "quorum-at-risk/together", WARNING,
    "HA VMs would stop and no VM could start " IF_FAILS ": [{reason}|too few votes would remain for quorum]", QUORUM_REMEDY, OF_RECOVERY)
ROW(STAYS_DOWN, "vm-stays-down", WARNING, STAYS_DOWN, "To see what each node lacks: ha-manager explain {vmid}", OF_ITS_RECOVERY)
ROW(STAYS_DOWN_UNPROTECTED, "vm-stays-down/protect", WARNING, STAYS_DOWN, .command = PROTECT, OF_ITS_RECOVERY)
ROW(STAYS_DOWN_DISARMED, "vm-stays-down/disarmed", WARNING, STAYS_DOWN, .command = ARM, OF_ITS_RECOVERY)
ROW(STAYS_DOWN_IN_ERROR, "vm-stays-down/error", WARNING, STAYS_DOWN, .command = "ha-manager recover vm:{vmid}", OF_ITS_RECOVERY)
ROW(RECOVERY_AT_RISK, "recovery-at-risk", WARNING, "VM {vmid} might not restart " IF_FAILS ": {reason}", OF_RECOVERY)
ROW(OVERCOMMIT, "overcommit", WARNING, "VMs could run out of memory " IF_FAILS ": {reason}", OVERCOMMIT_REMEDY, OF_RECOVERY)
ROW(SURVIVORS_SUSPENDED, "survivors-suspended", WARNING, "If a node fails, {reason}", WITNESS_REMEDY, OF_RECOVERY)
ROW(NODE_NOT_READY, "node-not-ready", WARNING, "A failover cannot count on {node}: {reason}",
    "Check that node with: journalctl -u 'quorate-*'", .check = "recovery")
/* The VM's node is not among the facts that count, so a migration leaves an acceptance in force. */
ROW(VM_UNPROTECTED, "vm-unprotected", WARNING, "VM {vmid} would not restart " IF_FAILS ": it is not protected by HA",
    .command = PROTECT, .check = "recovery", .identity = "", .flags = NEEDS_RUN | ALLOWS_UPDATE)
ROW(SINGLE_NODE, "single-node", WARNING, "No VM would restart " IF_FAILS ": it is the only node", "Create or join a cluster: pvecm setup",
    .flags = NEEDS_RUN | ALLOWS_UPDATE)
ROW(NO_REDUNDANCY, "redundancy", WARNING, "The cluster cannot absorb the loss of one node", "For details, run: pvesh get /cluster/safety",
    .alert = { "redundancy", "redundancy", "The cluster can absorb the loss of one node again", 5 * 60, AWAITS_WORK })
ROW(HA_PROBE, "ha-probe", WARNING, "HA may not notice if VM {vmid} hangs: no guest agent has responded to its probe",
    "Unless the guest is rebooting, install qemu-guest-agent in it, and start the VM with the option 'agent'. Or remove the probe.",
    "ha-manager set vm:{vmid} --delete probe")

/* ------------------------------------------------------------------ replicas */

#define JOB_STATUS "Check the job on the VM's node: pvesr status"

ROW(REPLICA_DAMAGED, "replication/damaged", FAULT, "Replication job {job}: {reason}",
    "Check the disks of both nodes, then run that command on the VM's node.")
ROW(REPLICATION_FAILS, "replication", FAULT, "Replication job {job} to node '{target}' fails", "'pvesr status' on the VM's node shows the error.")
ROW(REPLICA_UNUSABLE, "replication/unusable", WARNING, "Replication job {job} has no usable replica: {reason}",
    "'pvesr copies {vmid}' lists the VM's other copies.")
/* Operations on a VM leave sync for some seconds. */
ROW(REPLICA_NOT_IN_SYNC, "replica-sync", WARNING, "VM {vmid} would lose writes in a failover: its replica is not in sync", JOB_STATUS,
    .alert = { "replica-sync", "replica/{vmid}/sync", "The replica of VM {vmid} is in sync, or no longer synchronous", OUT_OF_SYNC_S, "job-id={job}", AWAITS_WORK })
ROW(REPLICA_TOO_OLD, "replica-age", WARNING, "VM {vmid} would lose more than max-loss allows in a failover: its newest replica is {age} old",
    "HA does not recover it from that replica without confirmation. Shorten the job's schedule. " JOB_STATUS,
    .alert = { "replica-age", "replica/{vmid}/", "The replica of VM {vmid} is no longer too old", 0, "job-id={job}", AWAITS_WORK })
ROW(REPLICATION_DISABLED, "replication-disabled", WARNING,
    "VM {vmid} is not replicated to {target}: job {job} is disabled[, and the replica is {age} old]",
    .command = "pvesr enable {job}", .flags = ALLOWS_UPDATE)
ROW(REPLICA_LATE, "replica-late", WARNING, "VM {vmid} has missed runs of job {job}: its replica on {target} is {age} old", JOB_STATUS,
    .flags = ALLOWS_UPDATE)
ROW(REPLICA_UNVERIFIED, "replica-unverified", WARNING,
    "Damage of the replica of VM {vmid} on {target} would go unnoticed: it has not passed a verification[ for {age}]",
    "Wait for its scheduled verification, or verify it now, which reads all its data on both nodes.",
    "pvesh create /nodes/{node}/replication/{vmid}-{subject}/verify", .identity = "job", .flags = ALLOWS_UPDATE)
ROW(MAX_LOSS_BELOW_SCHEDULE, "max-loss-below-schedule", WARNING,
    "VM {vmid} would not always restart: its replica gets {age} old, and its max-loss is {limit} s",
    "Replicate more often, or let max-loss follow the schedule.", "ha-manager set vm:{vmid} --max-loss auto",
    .identity = "age limit", .flags = ALLOWS_UPDATE)
ROW(REPLICA_NOT_DURABLE, "replica-durability", WARNING, "Writes of the synchronous job {job} are not durable on node '{node}': {reason}",
    "Undo that setting, or use a storage that honors flushes.")
ROW(REPLICA_DISCARDS, "replica-discard", WARNING,
    "Synchronous jobs drop discards, so disks with discard=on count at their full size of {size} on storage '{storage}' of node '{node}'"
    "[{cause=exceeds}, which is smaller than that]",
    "Keep that much space, or reclaim it regularly: see 'Discards' in the guide to synchronous replication.",
    .identity = "node storage size cause")
ROW(REPLICA_WITHOUT_JOB, "replica-without-job", WARNING,
    "VM {vmid} is no longer replicated to node '{node}', which keeps its replica: replication.cfg has no valid job {job}",
    "Restore the job, whose removal 'pvecm history replication.cfg' lists. To delete the replica instead, on {node}, run: "
    "pvesm free {volume}", .flags = ALLOWS_UPDATE)
ROW(DIVERGED, "diverged-data", WARNING,
    "VM {vmid} has diverged data on node '{node}': '{name}' may hold writes that exist nowhere else[. It takes the room for the replica of job {job}]",
    "On {node}, save it with 'pvesr diverged export {name} DIRECTORY', or delete it with 'pvesr diverged discard {name}'.", .flags = ALLOWS_UPDATE)
ROW(DIVERGED_EXPORTED, "diverged-data/exported", WARNING,
    "VM {vmid} has diverged data on node '{node}': '{name}' was exported. It takes the room for the replica of job {job}",
    .command = "pvesr diverged discard {name}", "{node}", .flags = ALLOWS_UPDATE)

/* ------------------------------------------------------------------ backups */

#define RUN_JOB "pvesh create /cluster/backup/{shell job}/run"
/* The storage or directory is that of the VM's job. Without both, the job and the command use the node's default. */
#define BACK_UP "pvesh create /nodes/{node}/vzdump --vmid {commas vmid}[ --storage {storage}| --dumpdir {shell file}] --prune-backups keep-all=1"
#define OVERDUE_ALERT { "backup-age", "backup/{vmid}/", "The backup of VM {vmid} is no longer overdue", 0, "job-id={job}" }
#define NO_BACKUP "VM {vmid} has no backup[: its last one on storage {name} is missing or damaged|, although a job selects it]"
#define OF_ITS_BACKUP .identity = "", .flags = ALLOWS_UPDATE
#define DAMAGED "VM {vmid} has damaged backups: [{reason}|repository '{name}' on storage '{storage}' has failed a check]"

ROW(NO_BACKUP_JOB, "no-backup-job", WARNING, "VM {vmid} is not backed up: [the schedule of its job '{name}' has no further run|no backup job selects it]",
    "{cause=no-storage}Backups need a storage outside the nodes that does not have the VM's disks. "
    "The command adds an NFS share; a storage of the type cifs or restic also works.",
    "[{cause=no-storage}pvesm add nfs {storage} --server ADDRESS --export PATH --content backup && ]"
    "pvesh create /cluster/backup --id {job} --vmid {commas vmid} --schedule daily --storage {storage} --prune-backups {shell subject}"
    "[ --config-dir {file}] && " RUN_JOB "[{cause=restic} && pvesm verify {storage}]",
    .check = "backup", OF_ITS_BACKUP)
ROW(NO_BACKUP, "no-backup", WARNING, NO_BACKUP, .command = BACK_UP, .check = "backup", OF_ITS_BACKUP)
ROW(NO_BACKUP_OVERDUE, "no-backup/overdue", WARNING, NO_BACKUP,
    "For the job's last result, run: pvesh get /cluster/backup/{shell job}", BACK_UP, .check = "backup", OF_ITS_BACKUP, .alert = OVERDUE_ALERT)
ROW(BACKUP_OVERDUE, "backup-overdue", WARNING, "VM {vmid} has missed a backup: its last one is {age} old",
    "For the job's last result, run: pvesh get /cluster/backup/{shell job}", BACK_UP, .check = "backup-age", .alert = OVERDUE_ALERT)
ROW(BACKUP_JOB_FAILED, "backup-job-failed", WARNING,
    "Backup job '{job}' [{cause=copy}could not copy a backup to its second storage|{cause=verification}could not verify a backup|"
    "{cause=rehearsal}could not rehearse a restore|{cause=retention}could not delete old backups|has failed] in its last run[: {reason}]",
    "Remove the cause, which the log of its task names. The command runs the job, whose retention deletes old backups as in each run.",
    RUN_JOB, .identity = "job cause", .flags = ALLOWS_UPDATE)
ROW(BACKUP_UNCONFIRMED, "backup-unconfirmed", WARNING, "The last backup of VM {vmid} may be gone: no node has seen it for {age}",
    "[Check that storage {name} is online, or make a new backup.|It is not on a known storage. Give its job a storage, and run the job.]",
    "{?name}" BACK_UP, OF_ITS_BACKUP)
ROW(BACKUP_STORAGE_DISABLED, "backup-storage-disabled", WARNING, "The last backup of VM {vmid} cannot be checked: storage {storage} is disabled",
    .command = "pvesm set {storage} --disable 0", OF_ITS_BACKUP)
ROW(BACKUP_WITHOUT_DISKS, "backup-without-disks", WARNING, "The backups of VM {vmid} contain no disk",
    "[{cause=job}Remove backup=0 from a disk, and run its backup job.|Run its backup job, or wait for it.]", OF_ITS_BACKUP)
ROW(BACKUP_ON_SAME_NODE, "backup-on-same-node", WARNING, "VM {vmid} is backed up only to the node that has its disks",
    "[{cause=job}Give its backup job a shared storage, such as NFS, and run it.|Run its backup job, or wait for it.]", OF_ITS_BACKUP)
ROW(BACKUP_ON_SAME_STORAGE, "backup-on-same-storage", WARNING, "VM {vmid} is backed up only to a storage that has its disks",
    "[{cause=job}Give its backup job a storage on another server, and run it.|Run its backup job, or wait for it.]", OF_ITS_BACKUP)
/* A new backup completes earlier ones, so it comes first. It must not apply a retention. */
ROW(BACKUP_DAMAGED, "backup-damaged", WARNING, DAMAGED, "The command deletes only the backups that stay damaged.",
    "[pvesh create /nodes/{target}/vzdump --vmid {vmid} --storage {storage} --prune-backups keep-all=1 && ]"
    "pvesm verify {storage} --vmid {vmid} --remove-damaged 1")
ROW(BACKUP_DAMAGED_ON_SERVER, "backup-damaged/protected", WARNING, DAMAGED,
    "Back the VM up. Delete the damaged backups in '{name}' on the server, then run: pvesm verify {storage} --vmid {vmid} --full 1")
ROW(BACKUP_UNVERIFIED, "backup-unverified", WARNING,
    "Damage of the backups on storage '{storage}' could go unnoticed: no verification has succeeded since {date}",
    "Verify it now, which also shows the cause.", "pvesm verify {storage}", .identity = "storage date")
ROW(BACKUP_NEVER_VERIFIED, "backup-never-verified", WARNING, "The backups of VM {vmid} on storage {storage} have never been verified",
    "Wait for the nightly verification, or verify them now.", "pvesm verify {storage}", OF_ITS_BACKUP)
ROW(BACKUP_PASSWORD, "backup-password", WARNING,
    "The backups on storage '{storage}' cannot be read after a loss of the cluster, unless its password is stored elsewhere",
    "First store the password outside the cluster.", "pvesm set {storage} --password-saved 1")
ROW(BACKUP_PROGRAM, "backup-program", WARNING, "{node} cannot use the backups on storage '{storage}': restic is missing",
    .command = "apt install restic", "{node}")
ROW(NO_CONFIG_BACKUP, "no-config-backup", WARNING, "No backup job includes the cluster's configuration",
    "Prefer a directory that survives the system disks.",
    "pvesh create /cluster/backup --schedule daily --config-dir /var/backups --prune-backups keep-daily=14", .check = "config-backup")
ROW(CONFIG_NOT_BACKED_UP, "config-not-backed-up", WARNING, "The cluster's configuration has no backup: its job has not succeeded yet",
    .command = "pvesh create /nodes/{target}/config-backup --id {shell job}", .flags = ALLOWS_UPDATE)
ROW(CONFIG_BACKUP_FAILED, "config-backup", WARNING, "Backup job '{job}': {reason}", "Remove the cause, or change the job's config-dir.")

/* ------------------------------------------------------------------ notifications */

#define TEST_TARGET "pvesh create /cluster/notifications/targets/{name}/test"
#define ADD_MATCHER "pvesh create /cluster/notifications/matchers --name faults-to-{name} --target {name} --match-severity warning,error"

ROW(NO_NOTIFICATION, "no-notification", WARNING, "No notification target has ever worked, so a fault would go unnoticed",
    "Mail needs a working sendmail. For other targets, see the notifications guide.",
    "pveum user modify root@pam --email ADDRESS && pvesh create /cluster/notifications/targets/mail-to-root/test", .check = "notification")
ROW(NO_FENCE_NOTIFICATION, "no-fence-notification", WARNING,
    "A failover would go unnoticed: no matcher sends fences to a target that has worked",
    "Add such a target to a matcher: see the notifications guide.", ADD_MATCHER, .flags = ALLOWS_UPDATE)
ROW(ALERTS_UNDELIVERED, "alerts-undelivered", WARNING,
    "A fault could go unnoticed: no matcher always sends errors of these types to a working target: {subject}",
    "[{?name}|First repair a target and test it: see the notifications guide.]", ADD_MATCHER, .flags = ALLOWS_UPDATE)
ROW(JOB_MAIL_UNDELIVERED, "alerts-undelivered/job", WARNING,
    "A failure of backup job '{job}' could go unnoticed: the job reports only with sendmail, which is not known to reach its recipients",
    "Set up sendmail and run the job, or let the job use the notification targets.",
    "pvesh set /cluster/backup/{shell job} --notification-mode notification-system", .flags = ALLOWS_UPDATE)
ROW(DELIVERY_FAILED, "notification", WARNING, "The last delivery to notification target '{name}' failed", "Fix it, then test it.", TEST_TARGET)
ROW(TARGET_CHANGED, "notification/changed", WARNING, "Notification target '{name}' has not been tested since its settings or recipients changed",
    .command = TEST_TARGET, .flags = ALLOWS_UPDATE)

/* ------------------------------------------------------------------ the conditions of a node */

#define CONDITION "Node '{node}': {reason}"
#define CONDITION_ENDED "The condition {kind}[ {subject}] of node '{node}' has ended"
#define CONDITION_ALERT(key, ...) { "node-condition", key, CONDITION_ENDED, .fields = "condition={kind} subject={subject}", __VA_ARGS__ }
#define CONDITION_AFTER(seconds, ...) CONDITION_ALERT("node/{node}/condition/{kind}/[{subject}]", .after_s = seconds, __VA_ARGS__)
#define CANNOT_WRITE_REMEDY \
    "Free space on the node's system disk, or migrate its VMs away and repair the disk. The kernel log (dmesg) shows disk errors."
#define STORAGE_SPACE_REMEDY "Remove unused volumes or snapshots, move disks to another storage, or enlarge the storage."
#define ZFS_KERNEL "a kernel of its own with the ZFS module"
#define HOST_ALERT(after_s) { "node-condition", "host/{node}/{kind}/{digest}", "The condition {kind} of node '{node}' has ended", after_s, "condition={kind}" }

ROW(CANNOT_WRITE, "cannot-write", FAULT, "Node '{node}' cannot write: {reason}", CANNOT_WRITE_REMEDY, .alert = CONDITION_AFTER(0))
/* Stalls have their own key, so that waiting for the next one hides no other cause. */
ROW(DISK_STALLS, "cannot-write/stall", FAULT, "Node '{node}' cannot write: {reason}", CANNOT_WRITE_REMEDY,
    .alert = CONDITION_ALERT("node/{node}/condition/{kind}/stall", .quiet_s = DISK_STALL_QUIET_MS / 1000))
ROW(ROOT_SPACE, "root-space", WARNING, CONDITION, "Remove old backups, ISO images or logs, or enlarge the file system.",
    .alert = CONDITION_AFTER(10))
ROW(STORAGE_SPACE, "storage-space", WARNING, CONDITION, STORAGE_SPACE_REMEDY, .alert = CONDITION_AFTER(10))
ROW(SHARED_STORAGE_SPACE, "storage-space/shared", WARNING, "Seen from node '{node}': {reason}", STORAGE_SPACE_REMEDY,
    .alert = CONDITION_ALERT("node//condition/{kind}/{subject}", .after_s = 10))
ROW(CLOCK, "clock", FAULT, CONDITION, "Check the node's time service: chronyc tracking, or timedatectl.", .alert = CONDITION_AFTER(30))
ROW(LINK_FAULTY, "link", FAULT, CONDITION, "Check the link's cable, switch port and MTU. For all links, run: pvesh get /cluster/links",
    .alert = CONDITION_AFTER(10, AWAITS_WORK))
ROW(UPLINK, "uplink", FAULT, CONDITION, "Check the cable and the switch port of the bridge's ports.", .alert = CONDITION_AFTER(10, AWAITS_WORK))
ROW(PORT, "port", FAULT, CONDITION, "Bring the bridge up with ifup. quorate-netd then restores the port: see systemctl status quorate-netd.",
    .alert = CONDITION_AFTER(10))
ROW(ZFS_DEGRADED, "zfs-degraded", FAULT, CONDITION, "Find the failed disk with zpool status, and replace it with zpool replace.",
    .alert = CONDITION_AFTER(0))
ROW(NO_KVM, "no-kvm", WARNING, CONDITION, "Enable virtualization in the firmware, and load the module kvm_intel or kvm_amd.",
    .hardware = "KVM", .alert = CONDITION_AFTER(60))
/* A new kernel has no module while DKMS compiles it. */
ROW(ZFS_MODULE, "zfs-module", FAULT, "Node '{node}' will boot without its ZFS pools: {reason}", "On that node, {subject}.",
    .hardware = ZFS_KERNEL, .alert = HOST_ALERT(30 * 60))
ROW(ZFS_HEADERS, "zfs-headers", WARNING, "Node '{node}' may lose its ZFS pools after an update: {reason}", "On that node, {subject}.",
    .hardware = ZFS_KERNEL, .flags = ALLOWS_UPDATE)
ROW(ZFS_ENCRYPTED_SEND, "zfs-encrypted-send", WARNING,
    "Node '{node}' has OpenZFS {name}, which could damage snapshots on the encrypted storage '{storage}' if it sent them, so replication "
    "and migration copy its disks without their snapshots",
    "Upgrade that node to Debian 13, or to OpenZFS 2.2.8, 2.3.3 or later, and reboot it.", .hardware = ZFS_KERNEL, .flags = ALLOWS_UPDATE)
ROW(BRIDGE_PORT, "bridge-port", FAULT,
    "Node '{node}' has no NIC '{name}', which [its bridge '{bridge}' needs|has one of its addresses][: its new name is probably '{subject}']",
    "On that node, [replace {name} with {subject} in /etc/network/interfaces or the files that it sources, and reboot. 'pvecm setup --pin-nics 1' "
    "keeps the names from then on|check the card and its driver with 'lspci -k' and 'dmesg', or correct /etc/network/interfaces].",
    .alert = HOST_ALERT(0))
ROW(SERVICE_STOPPED, "service", WARNING, "{daemon} is not running on node '{node}'", "To see why: systemctl status {daemon}",
    "systemctl start {daemon}", "{node}")
/* An LRM with a thread that cannot be killed does not exit, so none would follow to renew its lease. */
ROW(JOB_LATE, "job-late", WARNING, "The background job '{name}' of {daemon} on node '{node}' has not finished[ for {age}]",
    "It probably waits for a storage or disk that hangs, and continues when that responds. "
    "[{daemon=quorate-lrmd}Otherwise migrate the VMs away and reboot the node|Otherwise restart the daemon].",
    "[{daemon=quorate-lrmd}|systemctl restart {daemon}]", "{node}",
    .alert = { "node-condition", "late/{node}/{daemon}/{name}", "The background job '{name}' on node '{node}' is no longer late", 0, "condition={kind}" })

/* ------------------------------------------------------------------ storages */

#define OFFLINE_ALERT { "storage", "storage/{node}/{storage}", "Storage '{storage}' is no longer offline on node '{node}'", STORAGE_LOST_S, "storage={storage} medium={cause}", AWAITS_WORK }
#define SAME_SHARE "[{cause=mixed}Mount the same share on all its nodes, or limit it to those that have the share: pvesm set {storage} --nodes NODES]"
#define NOT_SHARED "Storage '{storage}' is marked as shared, but nodes '{name}' and '{subject}' each have their own"

ROW(STORAGE_OFFLINE, "storage", FAULT, "Storage '{storage}' is offline on node '{node}'",
    "Check the storage's server and the network to it. For the current state, run on that node: pvesm status", .alert = OFFLINE_ALERT)
/* Only a person knows whether a medium is the right one, so these have no command. */
ROW(STORAGE_MEDIUM, "storage-medium", FAULT,
    "Storage '{storage}' is offline on node '{node}': [{cause=other}it has another medium there|it is not mounted there]",
    .check = "storage", .identity = "node storage cause", .alert = OFFLINE_ALERT)
ROW(STORAGE_UNMARKED, "storage-unmarked", WARNING,
    "Storage '{storage}' on node '{node}' is an empty directory and not a mount point, so it has no mark yet",
    "If a file system belongs there, mount it. Otherwise run: pvesm adopt {storage} --node {node}")
ROW(STORAGE_NOT_SHARED, "storage-not-shared", WARNING, NOT_SHARED, SAME_SHARE, "{cause=option}pvesm set {storage} --shared 0")
ROW(IMAGES_NOT_SHARED, "storage-not-shared/images", FAULT, NOT_SHARED ", so its VMs cannot move between them", SAME_SHARE,
    "{cause=option}pvesm set {storage} --shared 0")
ROW(STORAGE_IS_SHARED, "storage-is-shared", WARNING,
    "Storage '{storage}' is not marked as shared, but nodes '{name}' and '{subject}' have the same one", SAME_SHARE,
    "{cause=option}pvesm set {storage} --shared 1")

/* ------------------------------------------------------------------ the network */

#define LINK_REMEDY "Check its cable and switch port. For all links, run: pvesh get /cluster/links"
#define LINK_ALERT(after_s, ...) { "link", "link/{node}/{subject}", "Corosync link {subject} of node '{node}' works again", after_s, "link={subject}", WARNING, __VA_ARGS__ }
#define BLOCKED "The firewall blocks {name}[{cause=probe}, so HA does not notice if the VM hangs]: a new connection {subject} is stopped by {rule}"

ROW(LINK_DOWN, "link-down", FAULT, "Corosync link {subject} of node '{node}' is down", "It does not reach {nodes}. " LINK_REMEDY,
    .alert = LINK_ALERT(LINK_DOWN_S, AWAITS_WORK))
ROW(LINK_FLAPS, "link-down/flapping", FAULT, "Corosync link {subject} of node '{node}' is flapping", LINK_REMEDY, .alert = LINK_ALERT(0))
/* A further node depends on the link too. */
ROW(SINGLE_LINK, "single-link", WARNING, "All HA VMs would be interrupted if one network fails: Corosync has only one link",
    .command = "pvecm addlink NETWORK", .identity = "nodes")
ROW(LINK_MODE, "link-mode", WARNING,
    "Corosync uses one link at a time (link_mode: {name}): a link that fails twice within seconds can get a healthy node fenced",
    "Set 'link_mode: active' in corosync.conf, which ignores link priorities, and restart Corosync: see 'Link mode' in the guide to faulty links.")
ROW(LINK_MODE_PENDING, "link-mode/pending", WARNING, "Corosync on node '{node}' still uses one link at a time",
    "To apply 'link_mode: active', run 'systemctl restart corosync' on every node, one at a time. Nodes can lose quorum meanwhile: with HA, "
    "run 'ha-manager crm-command disarm-ha freeze' before and 'arm-ha' after.")
ROW(FIREWALL_BLOCKS, "firewall", FAULT, BLOCKED, .identity = "node name subject rule")
/* A storage may work without one of its ports, and has a check of its own. */
ROW(FIREWALL_MAY_BLOCK, "firewall/optional", WARNING, BLOCKED, .identity = "node name subject rule")
ROW(FOREIGN_FIREWALL, "foreign-firewall", FAULT, "Another program, such as Docker, cuts off the VMs of node '{node}': {reason}",
    "The command has to run again after each boot.", .run_on = "{node}")
ROW(FOREIGN_OUTPUT, "foreign-output", WARNING, "Another firewall limits the connections of node '{node}': {reason}",
    "Add rules for the node's storages, health probes and notifications. Or lift the limit, again after each boot.", .run_on = "{node}")
ROW(SDN, "sdn", FAULT, "SDN does not work fully on node '{node}': {reason}", "First correct the node's network or the zone.", "pvesh set /cluster/sdn")

/* ------------------------------------------------------------------ fencing */

#define OUT_OF_HA "Node '{node}' takes no part in HA: {reason}"
#define WATCHDOG_REMEDY "Give the node a working watchdog: run 'pvecm setup' on it, which chooses one, or see the fencing guide."

ROW(NO_WATCHDOG, "watchdog", FAULT, OUT_OF_HA, WATCHDOG_REMEDY)
ROW(NO_WATCHDOG_NO_HA, "watchdog/without-ha", WARNING, OUT_OF_HA, WATCHDOG_REMEDY)
ROW(WATCHDOG_UNTESTED, "watchdog-untested", WARNING, "The watchdog of {node} has not been tested",
    "The test resets the node.[{cause=rules} Empty it first: ha-manager crm-command node-maintenance enable {node} --all-vms 1]",
    "[pvesh create /nodes/{node}/migrateall --target {target} --with-local-disks 1 && ]ha-manager watchdog-test {node}", .check = "watchdog")
ROW(FENCE_UNTESTED, "fence-device", WARNING, "Fence device '{name}' of node '{node}' has not passed a test, and is not used",
    "The test cuts the node's power, so migrate its VMs away first.", "ha-manager fence-test {node}")

/* ------------------------------------------------------------------ failure domains */

#define IF_DOMAIN_FAILS "if failure domain '{domain}' fails"
#define OF_DOMAIN .check = "failure-domain"

ROW(DOMAIN_VOTES, "domain-votes", WARNING,
    "All HA VMs would stop " IF_DOMAIN_FAILS ": it holds [{votes}|0] of {cluster-votes} votes[{cause=no-witness}, and the cluster has no witness]",
    "[{cause=no-witness}Add a witness in a third place, with 'pvecm qdevice setup'.|"
    "Spread the nodes so that no domain has more than half of the votes. Two equal domains need a witness.]", OF_DOMAIN)
ROW(DOMAIN_QUORUM, "domain-quorum", WARNING,
    "All HA VMs would stop " IF_DOMAIN_FAILS " now: [{reason}|{nodes} {nodes:is|are} offline|no majority would remain]",
    "Bring the missing nodes or the witness back.", OF_DOMAIN)
/* What does not survive the loss of a node does not survive that of its failure domain. */
ROW(DOMAIN_NO_REPLICA, "domain-no-replica", WARNING, "VM {vmid} would not restart " IF_DOMAIN_FAILS ": it has no replica outside that domain",
    .command = PROTECT, OF_DOMAIN, .implied_by = "vm-stays-down")
ROW(DOMAIN_NO_COPY, "domain-no-replica/no-ha", WARNING, "VM {vmid} has no replica outside failure domain '{domain}'",
    .command = PROTECT, OF_DOMAIN, .implied_by = "vm-stays-down")
ROW(DOMAIN_VM_DOWN, "domain-vm-down", WARNING, "VM {vmid} would not restart " IF_DOMAIN_FAILS ": {reason}",
    "For the obstacles on each node, run: ha-manager what-if --fail domain:{domain}", OF_DOMAIN, .implied_by = "vm-stays-down")
ROW(DOMAIN_OVERCOMMIT, "domain-overcommit", WARNING, "Memory would be overcommitted " IF_DOMAIN_FAILS ": {reason}", OVERCOMMIT_REMEDY, OF_DOMAIN)
ROW(DOMAIN_SUSPENDS, "domain-suspends", WARNING, "If failure domain '{domain}' fails, {reason}", WITNESS_REMEDY, OF_DOMAIN)
ROW(DOMAIN_STORAGE_UNKNOWN, "domain-storage-unknown", WARNING,
    "VMs on the shared storage '{storage}' may not survive the loss of a failure domain: it is unknown where that storage stands",
    "Check that the storage survives the loss of each domain. Otherwise move the disks to a local storage, and replicate them.", OF_DOMAIN)

/* ------------------------------------------------------------------ security */

#define CERTIFICATE "Certificate {file} of [node '{node}'|the cluster]"
#define RENEWAL \
    "It is valid until {date}.[{cause=custom} Get a new certificate from its issuer.]", \
    "[{cause=custom}pvenode cert set CERTIFICATE KEY --force 1|pvecm updatecerts --force]", "{node}", \
    .alert = { "certificate", "certificate/[{node}]/{file}", CERTIFICATE " was replaced or removed", 0, "filename={file}" }
#define CAPATH "If the nodes do not trust the server's CA, add --capath FILE."
#define FETCH_KEYS \
    "Node '{node}' was offline during a key rotation, and cannot rejoin", "If that host was removed from the cluster or replaced, reinstall it instead.", \
    "pvecm fetch-keys {name}", "{node}"

ROW(CERTIFICATE_EXPIRED, "certificate/expired", FAULT, CERTIFICATE " has expired", RENEWAL)
ROW(CERTIFICATE_URGENT, "certificate/urgent", FAULT, CERTIFICATE " expires within {number} {number:day|days}", RENEWAL)
ROW(CERTIFICATE_EXPIRES, "certificate", WARNING, CERTIFICATE " expires within {number} {number:day|days}", RENEWAL)
ROW(KEYS_MISSED_HERE, "keys/missed-here", FAULT, FETCH_KEYS)
ROW(KEYS_MISSED, "keys/missed", WARNING, FETCH_KEYS)
ROW(KEYS_DAMAGED, "keys/damaged", FAULT, "/etc/pve/{name} is damaged", .command = "rm /etc/pve/{name} && pvecm rotate-keys")
ROW(KEYS_DUE, "keys", WARNING, "A host that has left the cluster still has valid keys: {name}",
    "The cluster replaces the keys as soon as it can. The command does that now, or names the obstacle.", "pvecm rotate-keys")
ROW(KEYS_UNFINISHED, "keys/unfinished", WARNING, "The key rotation on node '{target}' is unfinished, so old keys are still valid",
    "Unless its task is still running, complete it.", "pvecm rotate-keys")
ROW(KEYS_OF_WITNESS, "keys/witness", WARNING, "The witness still accepts the certificate from before the last key rotation",
    "First start or upgrade the witness.", "pvecm rotate-keys")
ROW(NEEDS_ROOT, "confinement/needs-root", FAULT, "VM {vmid} cannot start or fail over: its args need root",
    "Change its args, or let it run as root.", "qm set {vmid} --confine 0", "{node}", .flags = ALLOWS_UPDATE)
ROW(EXEMPT, "confinement", WARNING, "VM {vmid} has confine: 0, so a flaw in QEMU would give its guest the whole cluster",
    "[{cause=args}First remove the args that need root.|Unless it needs root, confine it.]", "qm set {vmid} --delete confine", "{node}",
    .flags = ALLOWS_UPDATE)
ROW(RUNS_AS_ROOT, "confinement/pending", WARNING, "VM {vmid} is not confined until its next start or migration: its QEMU runs as root",
    "Migrate it, or stop and start it. For the cause, run on {node}: qm status {vmid} --verbose", .flags = ALLOWS_UPDATE)
ROW(STORAGE_TRUSTED, "storage-trusted", WARNING,
    "Storage '{storage}' is a share that is marked as trusted: anyone who can write to it can become root on the nodes",
    "Unless only root can write to it, remove the mark.", "pvesm set {storage} --trusted 0")
ROW(LINKS_FOLLOWED, "storage-links", WARNING, "Storage '{storage}' on node '{node}' follows links that lead outside it: {name}[ and {number} more]",
    "Unless root has made them, remove them.")
ROW(LINKS_REFUSED, "storage-links/refused", WARNING,
    "Storage '{storage}' on node '{node}' refuses links that lead outside it: {name}[ and {number} more]",
    "Remove them, or approve each one: pvesm approve PATH")
ROW(REALM_UNENCRYPTED, "unencrypted-realm", WARNING, "Realm '{name}' is unencrypted: the network can read the passwords of its users", CAPATH,
    "pveum realm modify {name} --mode ldap+starttls --verify 1 --check-connection 1")
ROW(REALM_UNVERIFIED, "unverified-realm", WARNING,
    "Realm '{name}' does not verify its server's certificate: another host can pose as the server and get the passwords of its users", CAPATH,
    "pveum realm modify {name} --verify 1 --check-connection 1")
ROW(MIGRATION_UNENCRYPTED, "unencrypted", WARNING, "Migration is unencrypted: the network can read the memory and disks of VMs",
    "Unless the network is trusted, encrypt it.", "pvesh set /cluster/options --delete migration.type,migration_unsecure")
ROW(REPLICATION_UNENCRYPTED, "unencrypted/replication", WARNING, "Replication is unencrypted: the network can read the disks of VMs",
    "Unless the network is trusted, encrypt it.", "pvesh set /cluster/options --delete replication.type")

/* ------------------------------------------------------------------ files and records */

#define MISTAKE "/etc/pve/{file}[, line {line}][ (revision {revision})]: [{reason}|a mistake; its details need Permissions.Modify on /]"
#define CORRECTION \
    "[{?subject}Correct the line, or undo the change that made it faulty.|Correct /etc/pve/{file}.]", "pvecm revert {subject}"
#define REFERENCE_REMEDY "Remove the reference, or restore what it names: see 'pvecm history'."
#define LOCAL_EDIT "because an edit of /etc/corosync/corosync.conf has given node '{node}' a higher config_version than the cluster's"
#define UNDO_EDIT \
    "To keep the edit, make it in /etc/pve/corosync.conf too, with a config_version above that node's. To undo it, run on each node that has " \
    "an edit: cp -b /etc/pve/corosync.conf /etc/corosync/"

ROW(FILE_INVALID, "config-file", FAULT, MISTAKE, CORRECTION, .flags = FINDING_QUOTES_FILE)
ROW(FILE_DOUBTFUL, "config-file/doubtful", WARNING, MISTAKE, CORRECTION, .flags = FINDING_QUOTES_FILE)
ROW(FILES_UNCHECKED, "config-file/unchecked", WARNING, "The files of /etc/pve were not checked: {reason}",
    "Try again. If that fails too, run: systemctl status quorate-cfsd")
ROW(FILE_REFERENCE, "config-reference", WARNING, MISTAKE, REFERENCE_REMEDY, .flags = FINDING_QUOTES_FILE)
ROW(VM_REFERENCE, "config-reference/vm", FAULT, MISTAKE,
    "[{?line}" REFERENCE_REMEDY "|The VM's node has left the cluster. Move the file to a member's directory, or restore the VM with 'qmrestore --force'.]",
    .flags = FINDING_QUOTES_FILE)
ROW(FENCE_FILE_INVALID, "fence-device/invalid", FAULT, MISTAKE, CORRECTION)
ROW(FENCE_FILE_DOUBTFUL, "fence-device/doubtful", WARNING, MISTAKE, CORRECTION)
ROW(COROSYNC_EDITED, "corosync-edited", FAULT, "A reboot or a reload of Corosync can split the cluster, " LOCAL_EDIT, UNDO_EDIT)
/* A reload affects all nodes, and would activate the edits that are prepared on the others. */
ROW(COROSYNC_EDIT_LOADED, "corosync-edited/loaded", FAULT, "Other nodes cannot rejoin after a reboot, " LOCAL_EDIT,
    UNDO_EDIT ". Then run once: corosync-cfgtool -R. If Corosync cannot reload the file, restart it on that node: systemctl restart corosync")
ROW(COROSYNC_FALLBACK, "corosync-fallback", FAULT, "Node '{node}' uses an earlier corosync.conf, because Corosync cannot start with the cluster's",
    "Correct /etc/pve/corosync.conf. For the cause, see: journalctl -u quorate-cfsd -u corosync")
ROW(SHARED_RECORD_DAMAGED, "damaged-record", FAULT, "/etc/pve/{name} is damaged")
ROW(RECORD_DAMAGED, "damaged-record/node", FAULT, "{name} on node '{node}' is damaged")
ROW(RECORD_NEWER, "newer-record", FAULT, "{name} on node '{node}' was written by a newer release")
ROW(JOIN_RECORD_OBSOLETE, "obsolete-membership-record", WARNING, "Node '{node}' has a record of 'pvecm {cause}' from before it was set up again",
    .command = "rm {name}", "{node}")

/* ------------------------------------------------------------------ planned work and versions */

ROW(UPDATE_FAILED, "rolling-update", FAULT, "The rolling update has failed on node '{node}'[: {reason}]",
    "Fix the cause first, or give up with 'pvecm rolling-update-cancel'.", "pvecm rolling-update-resume", .flags = ALLOWS_UPDATE)
ROW(MAINTENANCE, "maintenance", WARNING, "Node '{node}' is in maintenance", "End it when the work is done.",
    "ha-manager crm-command node-maintenance disable {node}", .flags = ALLOWS_UPDATE)
ROW(SHUTDOWN, "shutdown", WARNING, "A cluster shutdown, or the startup after it, is in progress", "See 'pvecm shutdown-status' for what it waits for.")
ROW(VERSION_TOO_OLD, "version/too-old", FAULT, "The {reason}", "See 'Older nodes' in the guide to upgrading.", .flags = ALLOWS_UPDATE)
ROW(VERSION_DIFFERS, "version", WARNING, "Node '{node}' runs another version than node '{target}': {name}",
    "Upgrade all nodes to the same version. To list them: pvecm nodes", .flags = ALLOWS_UPDATE)
ROW(OPTION_TOO_NEW, "version/option", WARNING, "{reason}", "Until then, undo that edit: older nodes ignore the option.", .flags = ALLOWS_UPDATE)
ROW(CONVERSION_PENDING, "conversion-pending", WARNING,
    "The configuration is not fully converted after the upgrade or import, so some defaults of this release do not apply yet",
    "The nodes keep trying. Remove the cause that this shows: journalctl -u quorate-schedd -g conversion")
/* An entry of the upgrade notes: see checks/cluster/upgrade_checks.c. */
ROW(UPGRADE, "upgrade", WARNING, "{reason}", .check = "upgrade-{name}")

/* ------------------------------------------------------------------ the consequences of an action */

#define CONSEQUENCE(id, kind, severity, sentence, ...) \
    ROW(WILL_##id, kind "/preflight", severity, sentence "[: {reason}]", .flags = FINDING_IS_CONSEQUENCE __VA_OPT__(|) __VA_ARGS__)
#define MEANWHILE "[ while {while} is out of service]"

CONSEQUENCE(BE_REFUSED,         "refused",             FAULT,   "The action will be refused[ at {node}]", PUBLIC)
CONSEQUENCE(LOSE_QUORUM,        "quorum-lost",         FAULT,   "The cluster will lose quorum without {node}", PUBLIC)
CONSEQUENCE(BE_KILLED,          "vm-killed",           FAULT,   "VM {vmid} will be killed when the cluster loses quorum")
CONSEQUENCE(BE_SUSPENDED,       "vm-suspended",        FAULT,   "VM {vmid} will be suspended until the cluster has quorum again")
CONSEQUENCE(BE_REMOVED,         "vm-removed",          FAULT,   "VM {vmid} will lose its configuration")
CONSEQUENCE(BE_ORPHANED,        "vm-orphaned",         FAULT,   "VM {vmid} will be left on {node}, outside the cluster")
CONSEQUENCE(NOT_START,          "vm-cannot-start",     FAULT,   "VM {vmid} will not be able to start again")
CONSEQUENCE(NOT_MIGRATE,        "vm-cannot-migrate",   FAULT,   "VM {vmid} will not be able to migrate from {node}")
CONSEQUENCE(BE_UNKNOWN,         "unknown",             WARNING, "The consequences of this action are not fully known", PUBLIC)
CONSEQUENCE(IGNORE_RULE,        "rule-ignored",        WARNING, "HA will ignore the rule '{rule}'")
CONSEQUENCE(STAY_OFF,           "vm-stays-off",        WARNING, "VM {vmid} will be shut down, and will not start with {node}: it has neither HA nor 'onboot'")
CONSEQUENCE(STOP,               "vm-stops",            WARNING, "VM {vmid} will be shut down[ until {node} is back][, unless it migrates to {target} in time]")
CONSEQUENCE(RESTART,            "vm-restarts",         WARNING, "VM {vmid} will be shut down, and will start on another node[, {target}]")
CONSEQUENCE(STAY,               "vm-stays",            WARNING, "VM {vmid} will stay on {node}")
CONSEQUENCE(LEAVE_HA,           "vm-leaves-ha",        WARNING, "VM {vmid} will not be protected by HA any more")
CONSEQUENCE(BE_UNPROTECTED,     "vm-unprotected",      WARNING, "VM {vmid} would not restart if {node} fails" MEANWHILE)
CONSEQUENCE(LACK_SPARE_VOTE,    "no-spare-vote",       WARNING, "The cluster would lose quorum if {or nodes} fails", PUBLIC)
CONSEQUENCE(NEED_DOMAIN,        "vm-needs-domain",     WARNING, "VM {vmid} would not restart " IF_DOMAIN_FAILS MEANWHILE)
CONSEQUENCE(NEED_DOMAIN_VOTES,  "domain-has-majority", WARNING, "The cluster would lose quorum " IF_DOMAIN_FAILS, PUBLIC)
CONSEQUENCE(LOSE_REPLICA,       "vm-loses-replica",    WARNING, "VM {vmid} will not be replicated to {node} any more")
CONSEQUENCE(LOSE_BACKUP,        "vm-loses-backup",     WARNING, "VM {vmid} will not be backed up by any job")
CONSEQUENCE(LOSE_VOLUME,        "vm-loses-volume",     WARNING, "VM {vmid} will lose access to the volume '{volume}'")
CONSEQUENCE(FAIL_BACKUP_JOB,    "backup-job-fails",    WARNING, "Backup job '{job}' will fail without the storage '{storage}'")
CONSEQUENCE(END_CONFIG_BACKUP,  "config-backup-ends",  WARNING, "No job will back up the cluster's configuration")
CONSEQUENCE(REMOVE_STORAGE,     "storage-removed",     WARNING, "This node will lose its definition of the storage '{storage}'")
CONSEQUENCE(REMOVE_BACKUP_JOB,  "backup-job-removed",  WARNING, "This node will lose its backup job '{job}'")
CONSEQUENCE(REMOVE_USER,        "user-removed",        WARNING, "This node will lose its user '{user}'")
CONSEQUENCE(OVERCOMMIT,         "node-overcommitted",  WARNING, "The VMs on {node} will have more memory than the node has for them")
CONSEQUENCE(RISK_QUORUM,        "quorum-at-risk",      INFO,    "The cluster would lose quorum if {or nodes} fails", PUBLIC)
CONSEQUENCE(LACK_FACTS,         "stale-facts",         INFO,    "Some facts are missing or stale")
CONSEQUENCE(MIGRATE,            "vm-migrates",         INFO,    "VM {vmid} will migrate from {node}[ to {target}]")
CONSEQUENCE(START,              "vm-starts",           INFO,    "VM {vmid} will start again on {node}")

/* clang-format on */
