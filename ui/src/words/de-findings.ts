import type { Wording } from '../core/sentence.ts';

/* German for the catalogue of findings, src/monitor/core/catalogue_rows.h. tests/ui/findings.test.ts compares them. */

const CHECK_DAEMON = 'Prüfen Sie ihn auf {node}: systemctl status {daemon}';
const REPORTED = '{daemon} hat sich [zuletzt vor {age}|noch nicht] gemeldet';
const EXPLAIN = 'Worauf sie wartet, zeigt: ha-manager explain {vmid}';
const HELD = 'Die Wiederherstellung von VM {vmid} ist blockiert';
const PAUSED = 'VM {vmid} ist auf {node} angehalten: {reason}';
const AS_MESSAGE = 'Folgen Sie der Meldung.';
const CORRUPT_DISK =
    'Stoppen Sie die VM. Wenn die Platte repliziert wird, starten Sie die VM wieder: HA verwendet dann das Replikat, ' +
    'und ohne HA nennt die Fehlermeldung den Weg dazu. Stellen Sie sonst eine Sicherung wieder her, oder reparieren ' +
    "Sie das Abbild mit 'qemu-img check -r all'. Dabei können Blöcke verloren gehen: Kopieren Sie vorher das Abbild, " +
    'und deaktivieren Sie die Replikationsaufträge der VM.';
const LOCKED = 'VM {vmid} auf {node} ist gesperrt ({name}), und keine Aufgabe arbeitet an ihr';
const IF_FAILS = 'wenn {nodes} {nodes:ausfällt|ausfallen}';
const IF_DOMAIN_FAILS = "wenn der Ausfallbereich '{domain}' ausfällt";
const STAYS_DOWN = `VM {vmid} würde nicht [neu starten, ${IF_FAILS}|laufen]: {reason}`;
const UNPROTECTED = `VM {vmid} würde nicht neu starten, ${IF_FAILS}: Sie ist nicht durch HA geschützt`;
const OVERCOMMIT =
    "Geben Sie Arbeitsspeicher frei, oder lassen Sie VMs darauf warten: 'ha: overcommit=0' in datacenter.cfg";
const WITNESS = 'Erhöhen Sie die Toleranz, oder verwenden Sie einen näheren Witness.';
const QUORUM =
    'Starten Sie die fehlenden Knoten, oder fügen Sie einen Knoten oder einen Witness hinzu: pvecm qdevice setup';
const JOB_STATUS = 'Prüfen Sie den Auftrag auf dem Knoten der VM: pvesr status';
const NO_BACKUP =
    'VM {vmid} hat keine Sicherung[: Ihre letzte auf dem Speicher {name} fehlt oder ist beschädigt|' +
    ', obwohl ein Auftrag sie auswählt]';
const LAST_RESULT = 'Das letzte Ergebnis des Auftrags zeigt: pvesh get /cluster/backup/{shell job}';
const RUN_BACKUP = 'Führen Sie ihren Sicherungsauftrag aus, oder warten Sie auf ihn.';
const DAMAGED =
    'VM {vmid} hat beschädigte Sicherungen: ' +
    "[{reason}|Das Repository '{name}' auf dem Speicher '{storage}' hat eine Prüfung nicht bestanden]";
const CONDITION = 'Knoten {node}: {reason}';
const CANNOT_WRITE: Wording = [
    'Knoten {node} kann nicht schreiben: {reason}',
    'Schaffen Sie Platz auf der Systemplatte des Knotens, oder migrieren Sie seine VMs und reparieren Sie die Platte. ' +
        'Plattenfehler zeigt das Kernel-Protokoll (dmesg).',
];
const STORAGE_SPACE =
    'Entfernen Sie ungenutzte Volumes oder Snapshots, verschieben Sie Platten, oder vergrößern Sie den Speicher.';
const SAME_SHARE =
    '[{cause=mixed}Hängen Sie auf allen seinen Knoten dieselbe Freigabe ein, oder beschränken Sie ihn auf die Knoten, ' +
    'die sie haben: pvesm set {storage} --nodes NODES]';
const NOT_SHARED =
    "Speicher '{storage}' ist als gemeinsam markiert, aber {name} und {subject} haben jeweils ihren eigenen";
const LINK = 'Prüfen Sie sein Kabel und seinen Switch-Port. Alle Links zeigt: pvesh get /cluster/links';
const BLOCKED =
    'Die Firewall blockiert {name}[{cause=probe}, daher bemerkt HA nicht, wenn die VM hängt]: ' +
    'Eine neue Verbindung {subject} wird durch {rule} verhindert';
const NO_WATCHDOG: Wording = [
    'Knoten {node} nimmt nicht an HA teil: {reason}',
    "Der Knoten braucht einen funktionierenden Watchdog. 'pvecm setup' auf ihm wählt einen; mehr steht in der Hilfe.",
];
const CERTIFICATE = 'Das Zertifikat {file} [von {node}|des Clusters]';
const EXPIRES = `${CERTIFICATE} läuft innerhalb von {number} {number:Tag|Tagen} ab`;
const RENEWAL = 'Es gilt bis {date}.[{cause=custom} Holen Sie ein neues Zertifikat von seinem Aussteller.]';
const CAPATH = 'Wenn die Knoten der CA des Servers nicht vertrauen, ergänzen Sie --capath FILE.';
const FETCH_KEYS: Wording = [
    'Knoten {node} war während eines Schlüsselwechsels offline und kann nicht wieder beitreten',
    'Wenn dieser Host aus dem Cluster entfernt oder ersetzt wurde, installieren Sie ihn stattdessen neu.',
];
const MISTAKE =
    '/etc/pve/{file}[, Zeile {line}][ (Revision {revision})]: ' +
    '[{reason}|ein Fehler; für seine Einzelheiten ist Permissions.Modify auf / nötig]';
const CORRECTION: Wording = [
    MISTAKE,
    '[{?subject}Korrigieren Sie die Zeile, oder nehmen Sie die fehlerhafte Änderung zurück.|' +
        'Korrigieren Sie /etc/pve/{file}.]',
];
const REFERENCE = "Entfernen Sie den Verweis, oder stellen Sie sein Ziel wieder her: siehe 'pvecm history'.";
const LOCAL_EDIT =
    'weil {node} durch eine Änderung von /etc/corosync/corosync.conf eine höhere config_version hat als der Cluster';
const UNDO_EDIT =
    'Um die Änderung zu behalten, wiederholen Sie sie in /etc/pve/corosync.conf, mit einer höheren config_version als ' +
    'der dieses Knotens. Um sie zurückzunehmen, auf jedem Knoten mit einer Änderung: ' +
    'cp -b /etc/pve/corosync.conf /etc/corosync/';
const MEANWHILE = '[, solange {while} außer Betrieb ist]';
const will = (sentence: string): Wording => [`${sentence}[: {reason}]`];

/** By the name of the row, in the catalogue's order. */
export const deFindings: Record<string, Wording> = {
    /* Membership. */
    quorum: [
        'Knoten {node} hat kein Quorum: {reason}',
        'Starten Sie die fehlenden Knoten, oder reparieren Sie diesen: pvecm status. Wenn die Mehrheit dauerhaft verloren ist: pvecm recover --lost NODES',
    ],
    'node-down': [
        'Knoten {node} ist ausgefallen',
        'Prüfen Sie seine Stromversorgung und sein Netz. Seine VMs ohne HA bleiben, wo sie sind. Wenn er dauerhaft verloren ist: pvecm delnode {node}',
    ],
    'node-down/no-quorum': [
        'Knoten {node} ist von diesem Knoten aus nicht erreichbar',
        'Er kann ausgefallen sein oder mit der Mehrheit laufen. Prüfen Sie ihn und das Clusternetz.',
    ],
    'replaced-host': [
        'Ein anderer Host hat diesen ersetzt, daher bleibt Corosync hier gestoppt',
        "Installieren Sie diesen Host neu, oder nehmen Sie ihn wieder auf, mit einem Token von 'pvecm token' und seinen --link-Optionen: pvecm add --token TOKEN LINKS --replace 1 --force 1",
    ],
    'interrupted-membership-change': [
        "'pvecm add' wurde auf {node} unterbrochen",
        'Wiederholen Sie es auf diesem Knoten, oder nehmen Sie es zurück.',
    ],
    'interrupted-membership-change/leave': ["'pvecm leave' wurde auf {node} unterbrochen"],

    /* Reports that are missing. */
    'stale-report': [`Der Zustand von {node} ist unbekannt: ${REPORTED}`, CHECK_DAEMON],
    'stale-report/ha': [`Der HA-Zustand von {node} ist unbekannt: ${REPORTED}`, CHECK_DAEMON],
    'stale-report/checks': [
        `Der Zustand der Speicher, Links und Replikate von {node} ist unbekannt: ${REPORTED}`,
        CHECK_DAEMON,
    ],
    'stale-report/disks': [`Die Platten und Pools von {node} sind unbekannt: ${REPORTED}`, CHECK_DAEMON],
    'stale-report/storages': [`Die Speicher von {node} sind unbekannt: ${REPORTED}`, CHECK_DAEMON],
    'stale-report/links': [
        `Die Links von {node} sind unbekannt: ${REPORTED}`,
        'Prüfen Sie auf {node}, ob er sich mit Corosync verbinden kann: journalctl -u {daemon} -u corosync',
    ],
    recovery: ['{daemon} auf {node} antwortet nicht, daher wurden die Wiederherstellungen nicht geprüft', CHECK_DAEMON],
    'no-plan': ['Es ist unbekannt, ob ein Failover gelänge: {daemon} auf {node} antwortet nicht', CHECK_DAEMON],
    'failover-unknown': [
        'Es ist unbekannt, ob ein Failover gelänge: {reason}',
        'Starten Sie die Dienste dieses Knotens, schließen Sie sein Upgrade ab, oder reparieren Sie seine Links.',
    ],
    'domains-unknown': [
        'Es ist unbekannt, ob VMs den Verlust eines Ausfallbereichs überstehen: {daemon} auf {node} antwortet nicht',
        CHECK_DAEMON,
    ],
    'backups-unknown': ['Die Sicherungen sind unbekannt: {reason}', 'Beheben Sie diese Ursache.'],
    'no-evidence': [
        'Es ist nicht belegt, dass VM {vmid} sicher ist: [{cause=status}Kein Knoten bestätigt, ob sie läuft|' +
            '{cause=restart}Es ist kein Knoten bekannt, auf dem sie neu starten würde|' +
            '{cause=replica}Der Auftrag {job} hat kein brauchbares Replikat auf {target} gemeldet|Es ist keine Sicherung von ihr verzeichnet]',
        'Vielleicht hat ein Knoten eine Änderung noch nicht gemeldet. Was bekannt ist, zeigt: pvecm verdict --evidence 1',
    ],
    'acceptances-unknown': [
        'Die akzeptierten Befunde sind unbekannt: {reason}',
        'Entfernen Sie eine beschädigte Datei, und akzeptieren Sie die Befunde erneut.',
    ],

    /* VMs that do not run. */
    'ha-error': [
        'VM {vmid} ist im HA-Zustand error',
        'HA hat sie aufgegeben. Beheben Sie die Ursache, und lassen Sie HA es erneut versuchen.',
    ],
    'ha-held': [`${HELD}[: {reason}]`, EXPLAIN],
    'ha-held/power': [`${HELD}[: {reason}]`, EXPLAIN],
    'ha-held/command': [`${HELD}: {reason}`, EXPLAIN],
    'ha-waiting': ['VM {vmid} läuft nicht: {reason}', EXPLAIN],
    'ha-waiting/frozen': ['HA würde VM {vmid} nicht neu starten: {reason}', EXPLAIN],
    'ha-waiting/maintenance': ['VM {vmid} hat {node} nicht verlassen: {reason}', EXPLAIN],
    'vm-not-running': ['VM {vmid} sollte laufen, läuft aber nicht', EXPLAIN],
    'vm-down': [
        'VM {vmid} läuft nicht: [{cause=crash}Ihr QEMU ist auf {node} abgestürzt|{cause=start}Ihr automatischer Start auf {node} ist nicht gelungen|Sie ist mit {node} ausgefallen]',
        'Wenn sie aus bleiben soll, führen Sie auf {target} aus: qm stop {vmid}',
    ],
    'vm-down/offline': [
        'VM {vmid} ist mit {node} ausgefallen, sofern dieser Knoten nicht nur unerreichbar ist',
        "Bringen Sie zuerst den Knoten zurück. Bleibt er aus, und ist er sicher ausgeschaltet, nennt 'qm recover {vmid} --node-is-off {node}', wie Sie die VM anderswo starten.",
    ],
    'vm-suspended': [
        'VM {vmid} ist auf {node} angehalten: Der Knoten hat seine HA-Lease verloren',
        'Stellen Sie das Quorum des Knotens wieder her. Die VM läuft dann weiter, sofern sie nicht auf einem anderen Knoten neu gestartet wurde.',
    ],
    'vm-paused': [PAUSED, 'Prüfen Sie ihre Konsole. Setzen Sie sie dann zurück, oder starten Sie sie neu.'],
    'vm-paused/io-error': [
        PAUSED,
        'Schaffen Sie Platz auf ihrem Speicher, oder reparieren Sie ihn. Die VM läuft dann innerhalb einer Minute weiter.',
    ],
    'vm-paused/signal': [PAUSED],
    'vm-paused/corrupt': [PAUSED, CORRUPT_DISK],
    'vm-paused/disk-fault': [PAUSED, AS_MESSAGE],
    'disk-corrupt': [
        'VM {vmid} auf {node} kann ihre Platte {drive} nicht verwenden: QEMU hat das Abbild als beschädigt markiert',
        CORRUPT_DISK,
    ],
    'disk-fault': ['VM {vmid} hat auf {node} einen Plattenfehler: {reason}', AS_MESSAGE],
    'disk-fault/start': ['VM {vmid} kann auf {node} nicht starten: {reason}', AS_MESSAGE],
    'two-writers': [
        "VM {vmid} kann Schreibvorgänge verlieren und nicht neu starten: Ihr {drive} ist '{volume}', auf das auch {subject} von VM {vmids} schreibt",
        'Wenn es das Format raw hat und die Gäste ihre Schreibvorgänge abstimmen, geben Sie beiden Laufwerken shared=1. Trennen Sie es sonst ab.',
    ],
    'vm-disk-unlisted': [
        'VM {vmid} wird nicht gesichert und kann nicht mit allen Platten neu starten: Sie läuft mit einer Platte {drive}, die in ihrer Konfiguration fehlt',
        'Nehmen Sie die Änderung dieser Zeile zurück. Sie steht in: pvecm history qemu-server/{vmid}.conf',
    ],
    'vm-config-lost': [
        'VM {vmid} läuft auf {node}, aber ihre Konfigurationsdatei wurde gelöscht: Sie kann weder verwaltet noch wiederhergestellt werden',
        "[{?revision}|Stellen Sie /etc/pve/{subject} aus einem Archiv von 'pvecm backup' oder aus einer Sicherung der VM wieder her: pvesm extractconfig VOLUME]",
    ],
    'vm-locked': [LOCKED, 'Prüfen Sie zuerst ihre letzte Aufgabe.'],
    'vm-locked/rollback': [
        LOCKED,
        'Ihre Platten sind vielleicht nur teilweise zurückgesetzt. Wenn ihre letzte Aufgabe abweichende Daten wiederhergestellt hat, wiederholen Sie das. Wiederholen Sie sonst das Zurücksetzen.',
    ],
    'vm-locked/live-restore': [
        LOCKED,
        'Ihre Platten sind nicht vollständig wiederhergestellt. Wenn sie läuft, nennt ihre letzte Aufgabe die Ursache. Ein Start setzt die Wiederherstellung fort.',
    ],
    'vm-unfinished': ['{reason}', 'Der Knoten der VM wiederholt das Aufräumen. Beheben Sie die genannte Ursache.'],
    'vm-unfinished/offline': [
        "VM {vmid}: '{volume}' ist von einem Vorgang auf {node} übrig, und dieser Knoten ist offline",
        'Schalten Sie diesen Knoten ein. Er räumt dann auf.',
    ],
    'shutdown/vm': [
        'VM {vmid} ist nach dem Herunterfahren des Clusters nicht gestartet',
        "Lesen Sie die Ursache in 'pvecm shutdown-status', und beheben Sie sie.",
    ],

    /* The loss of a node. */
    disarmed: ['Keine VM würde nach einem Ausfall neu starten: HA ist entschärft'],
    'quorum-at-risk': [
        'HA-VMs würden anhalten und keine VM könnte starten, wenn {or nodes} ausfällt: Es blieben zu wenige Stimmen für das Quorum',
        QUORUM,
    ],
    'quorum-at-risk/together': [
        `HA-VMs würden anhalten und keine VM könnte starten, ${IF_FAILS}: [{reason}|Es blieben zu wenige Stimmen für das Quorum]`,
        QUORUM,
    ],
    'vm-stays-down': [STAYS_DOWN, 'Was jedem Knoten fehlt, zeigt: ha-manager explain {vmid}'],
    'vm-stays-down/protect': [STAYS_DOWN],
    'vm-stays-down/disarmed': [STAYS_DOWN],
    'vm-stays-down/error': [STAYS_DOWN],
    'recovery-at-risk': [`VM {vmid} startet vielleicht nicht neu, ${IF_FAILS}: {reason}`],
    overcommit: [`VMs könnte der Arbeitsspeicher ausgehen, ${IF_FAILS}: {reason}`, OVERCOMMIT],
    'survivors-suspended': ['Wenn ein Knoten ausfällt: {reason}', WITNESS],
    'node-not-ready': [
        'Ein Failover kann nicht auf {node} zählen: {reason}',
        "Prüfen Sie diesen Knoten mit: journalctl -u 'quorate-*'",
    ],
    'vm-unprotected': [UNPROTECTED],
    'single-node': [
        `Keine VM würde neu starten, ${IF_FAILS}: Es ist der einzige Knoten`,
        'Erstellen Sie einen Cluster, oder treten Sie einem bei: pvecm setup',
    ],
    redundancy: [
        'Der Cluster kann den Ausfall eines Knotens nicht auffangen',
        'Einzelheiten zeigt: pvesh get /cluster/safety',
    ],
    'ha-probe': [
        'HA bemerkt vielleicht nicht, wenn VM {vmid} hängt: Kein Gast-Agent hat auf die Probe geantwortet',
        "Sofern der Gast nicht gerade neu startet, installieren Sie qemu-guest-agent in ihm, und starten Sie die VM mit der Option 'agent'. Oder entfernen Sie die Probe.",
    ],

    /* Replicas. */
    'replication/damaged': [
        'Replikationsauftrag {job}: {reason}',
        'Prüfen Sie die Platten beider Knoten, und führen Sie dann diesen Befehl auf dem Knoten der VM aus.',
    ],
    replication: [
        'Replikationsauftrag {job} nach {target} schlägt fehl',
        "'pvesr status' auf dem Knoten der VM zeigt den Fehler.",
    ],
    'replication/unusable': [
        'Replikationsauftrag {job} hat kein brauchbares Replikat: {reason}',
        "'pvesr copies {vmid}' zeigt die anderen Kopien der VM.",
    ],
    'replica-sync': [
        'VM {vmid} würde bei einem Failover Schreibvorgänge verlieren: Ihr Replikat ist nicht synchron',
        JOB_STATUS,
    ],
    'replica-age': [
        'VM {vmid} würde bei einem Failover mehr verlieren, als max-loss erlaubt: Ihr neuestes Replikat ist {age} alt',
        `HA startet sie nur nach einer Bestätigung von diesem Replikat. Replizieren Sie häufiger. ${JOB_STATUS}`,
    ],
    'replication-disabled': [
        'VM {vmid} wird nicht nach {target} repliziert: Der Auftrag {job} ist deaktiviert[, und das Replikat ist {age} alt]',
    ],
    'replica-late': [
        'VM {vmid} hat Läufe des Auftrags {job} verpasst: Ihr Replikat auf {target} ist {age} alt',
        JOB_STATUS,
    ],
    'replica-unverified': [
        'Ein Schaden am Replikat von VM {vmid} auf {target} bliebe unbemerkt: Es hat[ seit {age}] keine Prüfung bestanden',
        'Warten Sie auf die geplante Prüfung, oder prüfen Sie es jetzt. Das liest alle seine Daten auf beiden Knoten.',
    ],
    'max-loss-below-schedule': [
        'VM {vmid} würde nicht immer neu starten: Ihr Replikat wird {age} alt, und ihr max-loss ist {limit} s',
        'Replizieren Sie häufiger, oder lassen Sie max-loss dem Zeitplan folgen.',
    ],
    'replica-durability': [
        'Schreibvorgänge des synchronen Auftrags {job} sind auf {node} nicht dauerhaft: {reason}',
        'Nehmen Sie diese Einstellung zurück, oder verwenden Sie einen Speicher, der Flushes befolgt.',
    ],
    'replica-discard': [
        "Synchrone Aufträge verwerfen Discards, daher zählen Platten mit discard=on auf dem Speicher '{storage}' von {node} mit ihrer vollen Größe von {size}[{cause=exceeds}, und der Speicher ist kleiner]",
        'Halten Sie so viel Platz frei, oder gewinnen Sie ihn regelmäßig zurück, wie es die Hilfe beschreibt.',
    ],
    'replica-without-job': [
        'VM {vmid} wird nicht mehr nach {node} repliziert, wo ihr Replikat noch liegt: replication.cfg hat keinen gültigen Auftrag {job}',
        "Stellen Sie den Auftrag wieder her; 'pvecm history replication.cfg' zeigt, wann er entfernt wurde. Um stattdessen das Replikat zu löschen, auf {node}: pvesm free {volume}",
    ],
    'diverged-data': [
        "VM {vmid} hat abweichende Daten auf {node}: '{name}' kann Schreibvorgänge enthalten, die es sonst nirgends gibt[. Sie belegen den Platz für das Replikat des Auftrags {job}]",
        "Sichern Sie sie auf {node} mit 'pvesr diverged export {name} DIRECTORY', oder löschen Sie sie mit 'pvesr diverged discard {name}'.",
    ],
    'diverged-data/exported': [
        "VM {vmid} hat abweichende Daten auf {node}: '{name}' wurde exportiert. Sie belegen den Platz für das Replikat des Auftrags {job}",
    ],

    /* Backups. */
    'no-backup-job': [
        "VM {vmid} wird nicht gesichert: [Der Zeitplan ihres Auftrags '{name}' hat keinen weiteren Lauf|Kein Sicherungsauftrag erfasst sie]",
        '{cause=no-storage}Sicherungen brauchen einen Speicher außerhalb der Knoten, auf dem die Platten der VM nicht liegen. Der Befehl fügt eine NFS-Freigabe hinzu; ein Speicher vom Typ cifs oder restic geht auch.',
    ],
    'no-backup': [NO_BACKUP],
    'no-backup/overdue': [NO_BACKUP, LAST_RESULT],
    'backup-overdue': ['VM {vmid} hat eine Sicherung verpasst: Ihre letzte ist {age} alt', LAST_RESULT],
    'backup-job-failed': [
        "Der Sicherungsauftrag '{job}' [{cause=copy}konnte im letzten Lauf eine Sicherung nicht auf seinen zweiten Speicher kopieren|" +
            '{cause=verification}konnte im letzten Lauf eine Sicherung nicht prüfen|' +
            '{cause=rehearsal}konnte im letzten Lauf eine Wiederherstellung nicht proben|' +
            '{cause=retention}konnte im letzten Lauf alte Sicherungen nicht löschen|ist im letzten Lauf fehlgeschlagen][: {reason}]',
        'Beheben Sie die Ursache, die das Protokoll seiner Aufgabe nennt. Der Befehl startet den Auftrag, dessen Aufbewahrungsregel wie in jedem Lauf alte Sicherungen löscht.',
    ],
    'backup-unconfirmed': [
        'Die letzte Sicherung von VM {vmid} fehlt vielleicht: Kein Knoten hat sie seit {age} gesehen',
        '[Prüfen Sie, ob der Speicher {name} online ist, oder erstellen Sie eine neue Sicherung.|' +
            'Sie liegt auf keinem bekannten Speicher. Geben Sie ihrem Auftrag einen Speicher, und starten Sie ihn.]',
    ],
    'backup-storage-disabled': [
        'Die letzte Sicherung von VM {vmid} lässt sich nicht prüfen: Der Speicher {storage} ist deaktiviert',
    ],
    'backup-without-disks': [
        'Die Sicherungen von VM {vmid} enthalten keine Platte',
        `[{cause=job}Entfernen Sie backup=0 von einer Platte, und führen Sie ihren Sicherungsauftrag aus.|${RUN_BACKUP}]`,
    ],
    'backup-on-same-node': [
        'VM {vmid} wird nur auf den Knoten gesichert, auf dem ihre Platten liegen',
        `[{cause=job}Geben Sie ihrem Sicherungsauftrag einen gemeinsamen Speicher wie NFS, und führen Sie ihn aus.|${RUN_BACKUP}]`,
    ],
    'backup-on-same-storage': [
        'VM {vmid} wird nur auf einen Speicher gesichert, auf dem ihre Platten liegen',
        `[{cause=job}Geben Sie ihrem Sicherungsauftrag einen Speicher auf einem anderen Server, und führen Sie ihn aus.|${RUN_BACKUP}]`,
    ],
    'backup-damaged': [DAMAGED, 'Der Befehl löscht nur die Sicherungen, die beschädigt bleiben.'],
    'backup-damaged/protected': [
        DAMAGED,
        "Sichern Sie die VM. Löschen Sie die beschädigten Sicherungen in '{name}' auf dem Server, und führen Sie dann aus: pvesm verify {storage} --vmid {vmid} --full 1",
    ],
    'backup-unverified': [
        "Schäden an den Sicherungen auf dem Speicher '{storage}' könnten unbemerkt bleiben: Seit {date} war keine Prüfung erfolgreich",
        'Prüfen Sie ihn jetzt. Das zeigt auch die Ursache.',
    ],
    'backup-never-verified': [
        'Die Sicherungen von VM {vmid} auf dem Speicher {storage} wurden noch nie geprüft',
        'Warten Sie auf die nächtliche Prüfung, oder prüfen Sie sie jetzt.',
    ],
    'backup-password': [
        "Die Sicherungen auf dem Speicher '{storage}' sind nach einem Verlust des Clusters nur lesbar, wenn sein Passwort auch anderswo aufbewahrt wird",
        'Bewahren Sie zuerst das Passwort außerhalb des Clusters auf.',
    ],
    'backup-program': ["{node} kann die Sicherungen auf dem Speicher '{storage}' nicht verwenden: restic fehlt"],
    'no-config-backup': [
        'Kein Sicherungsauftrag erfasst die Konfiguration des Clusters',
        'Wählen Sie möglichst ein Verzeichnis, das den Verlust der Systemplatten übersteht.',
    ],
    'config-not-backed-up': [
        'Die Konfiguration des Clusters hat keine Sicherung: Ihr Auftrag war noch nicht erfolgreich',
    ],
    'config-backup': [
        "Sicherungsauftrag '{job}': {reason}",
        'Beheben Sie die Ursache, oder ändern Sie das config-dir des Auftrags.',
    ],

    /* Notifications. */
    'no-notification': [
        'Kein Benachrichtigungsziel hat je funktioniert, ein Fehler bliebe also unbemerkt',
        'E-Mail braucht ein funktionierendes sendmail. Andere Ziele beschreibt die Hilfe.',
    ],
    'alerts-undelivered': [
        'Ein Fehler könnte unbemerkt bleiben: Kein Matcher sendet Fehler dieser Typen immer an ein funktionierendes Ziel: {subject}',
        '[{?name}|Reparieren und testen Sie zuerst ein Ziel, wie es die Hilfe beschreibt.]',
    ],
    'alerts-undelivered/job': [
        "Ein Fehler des Sicherungsauftrags '{job}' könnte unbemerkt bleiben: Er meldet nur über sendmail, und es ist nicht belegt, dass das seine Empfänger erreicht",
        'Richten Sie sendmail ein und starten Sie den Auftrag, oder lassen Sie ihn die Benachrichtigungsziele verwenden.',
    ],
    'no-fence-notification': [
        'Ein Failover bliebe unbemerkt: Kein Matcher sendet Fencing an ein Ziel, das funktioniert hat',
        'Fügen Sie einem Matcher ein solches Ziel hinzu, wie es die Hilfe beschreibt.',
    ],
    notification: [
        "Die letzte Zustellung an das Benachrichtigungsziel '{name}' ist fehlgeschlagen",
        'Reparieren Sie es, und testen Sie es dann.',
    ],
    'notification/changed': [
        "Das Benachrichtigungsziel '{name}' wurde seit der Änderung seiner Einstellungen oder Empfänger nicht getestet",
    ],

    /* The conditions of a node. */
    'cannot-write': CANNOT_WRITE,
    'cannot-write/stall': CANNOT_WRITE,
    'root-space': [
        CONDITION,
        'Entfernen Sie alte Sicherungen, ISO-Abbilder oder Protokolle, oder vergrößern Sie das Dateisystem.',
    ],
    'storage-space': [CONDITION, STORAGE_SPACE],
    'storage-space/shared': ['Von {node} aus gesehen: {reason}', STORAGE_SPACE],
    clock: [CONDITION, 'Prüfen Sie den Zeitdienst des Knotens: chronyc tracking oder timedatectl.'],
    link: [CONDITION, 'Prüfen Sie Kabel, Switch-Port und MTU des Links. Alle Links zeigt: pvesh get /cluster/links'],
    uplink: [CONDITION, 'Prüfen Sie Kabel und Switch-Port an den Ports der Bridge.'],
    port: [
        CONDITION,
        'Aktivieren Sie die Bridge mit ifup. quorate-netd stellt den Port dann wieder her: siehe systemctl status quorate-netd.',
    ],
    'zfs-degraded': [
        CONDITION,
        'Suchen Sie die ausgefallene Platte mit zpool status, und ersetzen Sie sie mit zpool replace.',
    ],
    'no-kvm': [
        CONDITION,
        'Aktivieren Sie die Virtualisierung in der Firmware, und laden Sie das Modul kvm_intel oder kvm_amd.',
    ],
    'zfs-module': ['Knoten {node} wird ohne seine ZFS-Pools booten: {reason}', 'Auf diesem Knoten: {subject}.'],
    'zfs-headers': [
        'Knoten {node} kann nach einem Update seine ZFS-Pools verlieren: {reason}',
        'Auf diesem Knoten: {subject}.',
    ],
    'zfs-encrypted-send': [
        "Knoten {node} hat OpenZFS {name}, das Snapshots auf dem verschlüsselten Speicher '{storage}' beim Senden beschädigen könnte. Replikation und Migration kopieren seine Platten daher ohne ihre Snapshots",
        'Aktualisieren Sie diesen Knoten auf Debian 13 oder auf OpenZFS 2.2.8, 2.3.3 oder neuer, und starten Sie ihn neu.',
    ],
    'bridge-port': [
        "Knoten {node} hat keine Netzwerkkarte '{name}', die [seine Bridge '{bridge}' braucht|eine seiner Adressen hat][: Sie heißt jetzt wahrscheinlich '{subject}']",
        "[Ersetzen Sie auf diesem Knoten {name} durch {subject} in /etc/network/interfaces oder den dort eingebundenen Dateien, und starten Sie ihn neu. 'pvecm setup --pin-nics 1' hält die Namen danach fest|Prüfen Sie auf diesem Knoten die Karte und ihren Treiber mit 'lspci -k' und 'dmesg', oder korrigieren Sie /etc/network/interfaces].",
    ],
    service: ['{daemon} läuft auf {node} nicht', 'Die Ursache zeigt: systemctl status {daemon}'],
    'job-late': [
        "Der Hintergrundauftrag '{name}' von {daemon} auf {node} ist[ seit {age}] nicht fertig geworden",
        'Er wartet wahrscheinlich auf einen Speicher oder eine Platte, die hängt, und läuft weiter, sobald sie antwortet. [{daemon=quorate-lrmd}Migrieren Sie sonst die VMs, und starten Sie den Knoten neu|Starten Sie sonst den Dienst neu].',
    ],

    /* Storages. */
    storage: [
        "Speicher '{storage}' ist auf {node} offline",
        'Prüfen Sie den Server des Speichers und das Netz dorthin. Den Zustand zeigt auf diesem Knoten: pvesm status',
    ],
    'storage-medium': [
        "Speicher '{storage}' ist auf {node} offline: [{cause=other}Er hat dort ein anderes Medium|Er ist dort nicht eingehängt]",
    ],
    'storage-unmarked': [
        "Speicher '{storage}' auf {node} ist ein leeres Verzeichnis und kein Einhängepunkt, daher hat er noch keine Markierung",
        'Wenn dorthin ein Dateisystem gehört, hängen Sie es ein. Sonst: pvesm adopt {storage} --node {node}',
    ],
    'storage-not-shared': [NOT_SHARED, SAME_SHARE],
    'storage-not-shared/images': [`${NOT_SHARED}, daher können seine VMs nicht zwischen ihnen migrieren`, SAME_SHARE],
    'storage-is-shared': [
        "Speicher '{storage}' ist nicht als gemeinsam markiert, aber {name} und {subject} haben denselben",
        SAME_SHARE,
    ],

    /* The network. */
    'link-down': ['Corosync-Link {subject} von {node} ist ausgefallen', `Er erreicht {nodes} nicht. ${LINK}`],
    'link-down/flapping': ['Corosync-Link {subject} von {node} flattert', LINK],
    'single-link': ['Alle HA-VMs würden unterbrochen, wenn ein Netz ausfällt: Corosync hat nur einen Link'],
    'link-mode': [
        'Corosync verwendet jeweils nur einen Link (link_mode: {name}): Fällt ein Link binnen Sekunden zweimal aus, kann ein gesunder Knoten gefenct werden',
        "Setzen Sie in corosync.conf 'link_mode: active', das die Prioritäten der Links ignoriert, und starten Sie Corosync neu, wie es die Hilfe beschreibt.",
    ],
    'link-mode/pending': [
        'Corosync auf {node} verwendet noch jeweils nur einen Link',
        "Damit 'link_mode: active' gilt, führen Sie nacheinander auf jedem Knoten 'systemctl restart corosync' aus. Dabei können Knoten das Quorum verlieren: Führen Sie mit HA vorher 'ha-manager crm-command disarm-ha freeze' und nachher 'arm-ha' aus.",
    ],
    firewall: [BLOCKED],
    'firewall/optional': [BLOCKED],
    'foreign-firewall': [
        'Ein anderes Programm, etwa Docker, trennt die VMs von {node} vom Netz: {reason}',
        'Der Befehl muss nach jedem Booten erneut laufen.',
    ],
    'foreign-output': [
        'Eine andere Firewall beschränkt die Verbindungen von {node}: {reason}',
        'Ergänzen Sie Regeln für die Speicher, Proben und Benachrichtigungen des Knotens. Oder heben Sie die Beschränkung auf, nach jedem Booten erneut.',
    ],
    sdn: [
        'SDN funktioniert auf {node} nicht vollständig: {reason}',
        'Korrigieren Sie zuerst das Netz des Knotens oder die Zone.',
    ],

    /* Fencing. */
    watchdog: NO_WATCHDOG,
    'watchdog/without-ha': NO_WATCHDOG,
    'watchdog-untested': [
        'Der Watchdog von {node} wurde nicht geprüft',
        'Die Prüfung setzt den Knoten zurück.[{cause=rules} Räumen Sie ihn vorher: ha-manager crm-command node-maintenance enable {node} --all-vms 1]',
    ],
    'fence-device': [
        "Das Fencing-Gerät '{name}' von {node} hat keine Prüfung bestanden und wird nicht verwendet",
        'Die Prüfung schaltet den Knoten ab. Migrieren Sie daher vorher seine VMs.',
    ],

    /* Failure domains. */
    'domain-votes': [
        `Alle HA-VMs würden anhalten, ${IF_DOMAIN_FAILS}: Er hat [{votes}|0] von {cluster-votes} Stimmen[{cause=no-witness}, und der Cluster hat keinen Witness]`,
        "[{cause=no-witness}Fügen Sie mit 'pvecm qdevice setup' einen Witness an einem dritten Ort hinzu.|Verteilen Sie die Knoten so, dass kein Bereich mehr als die Hälfte der Stimmen hat. Zwei gleich große Bereiche brauchen einen Witness.]",
    ],
    'domain-quorum': [
        "Alle HA-VMs würden anhalten, wenn der Ausfallbereich '{domain}' jetzt ausfällt: [{reason}|{nodes} {nodes:ist|sind} offline|Es bliebe keine Mehrheit]",
        'Starten Sie die fehlenden Knoten oder den Witness.',
    ],
    'domain-no-replica': [
        `VM {vmid} würde nicht neu starten, ${IF_DOMAIN_FAILS}: Sie hat kein Replikat außerhalb dieses Bereichs`,
    ],
    'domain-no-replica/no-ha': ["VM {vmid} hat kein Replikat außerhalb des Ausfallbereichs '{domain}'"],
    'domain-vm-down': [
        `VM {vmid} würde nicht neu starten, ${IF_DOMAIN_FAILS}: {reason}`,
        'Die Hindernisse auf jedem Knoten zeigt: ha-manager what-if --fail domain:{domain}',
    ],
    'domain-overcommit': [`Der Arbeitsspeicher wäre überbucht, ${IF_DOMAIN_FAILS}: {reason}`, OVERCOMMIT],
    'domain-suspends': ["Wenn der Ausfallbereich '{domain}' ausfällt: {reason}", WITNESS],
    'domain-storage-unknown': [
        "VMs auf dem gemeinsamen Speicher '{storage}' überstehen den Verlust eines Ausfallbereichs vielleicht nicht: Es ist unbekannt, wo dieser Speicher steht",
        'Prüfen Sie, ob der Speicher den Verlust jedes Bereichs übersteht. Verschieben Sie sonst die Platten auf einen lokalen Speicher, und replizieren Sie sie.',
    ],

    /* Security. */
    'certificate/expired': [`${CERTIFICATE} ist abgelaufen`, RENEWAL],
    'certificate/urgent': [EXPIRES, RENEWAL],
    certificate: [EXPIRES, RENEWAL],
    'keys/missed-here': FETCH_KEYS,
    'keys/missed': FETCH_KEYS,
    'keys/damaged': ['/etc/pve/{name} ist beschädigt'],
    keys: [
        'Ein Host, der den Cluster verlassen hat, besitzt noch gültige Schlüssel: {name}',
        'Der Cluster ersetzt die Schlüssel, sobald er kann. Der Befehl tut das sofort oder nennt das Hindernis.',
    ],
    'keys/unfinished': [
        'Der Schlüsselwechsel auf {target} ist nicht abgeschlossen, daher gelten alte Schlüssel noch',
        'Schließen Sie ihn ab, sofern seine Aufgabe nicht noch läuft.',
    ],
    'keys/witness': [
        'Der Witness akzeptiert noch das Zertifikat aus der Zeit vor dem letzten Schlüsselwechsel',
        'Starten oder aktualisieren Sie zuerst den Witness.',
    ],
    'confinement/needs-root': [
        'VM {vmid} kann weder starten noch übernommen werden: Ihre args brauchen root',
        'Ändern Sie ihre args, oder lassen Sie sie als root laufen.',
    ],
    confinement: [
        'VM {vmid} hat confine: 0, daher gäbe ein Fehler in QEMU ihrem Gast den ganzen Cluster',
        '[{cause=args}Entfernen Sie zuerst die args, die root brauchen.|Schotten Sie sie ab, sofern sie root nicht braucht.]',
    ],
    'confinement/pending': [
        'VM {vmid} ist bis zu ihrem nächsten Start oder ihrer nächsten Migration nicht abgeschottet: Ihr QEMU läuft als root',
        'Migrieren Sie sie, oder stoppen und starten Sie sie. Die Ursache zeigt auf {node}: qm status {vmid} --verbose',
    ],
    'storage-trusted': [
        "Speicher '{storage}' ist eine als vertrauenswürdig markierte Freigabe: Wer auf sie schreiben kann, kann auf den Knoten root werden",
        'Entfernen Sie die Markierung, sofern nicht allein root auf sie schreiben kann.',
    ],
    'storage-links': [
        "Speicher '{storage}' auf {node} folgt Links, die aus ihm hinausführen: {name}[ und {number} {number:weiterer|weitere}]",
        'Entfernen Sie sie, sofern nicht root sie angelegt hat.',
    ],
    'storage-links/refused': [
        "Speicher '{storage}' auf {node} verweigert Links, die aus ihm hinausführen: {name}[ und {number} {number:weiterer|weitere}]",
        'Entfernen Sie sie, oder geben Sie jeden einzeln frei: pvesm approve PATH',
    ],
    'unencrypted-realm': [
        "Der Realm '{name}' ist unverschlüsselt: Die Passwörter seiner Benutzer sind im Netz lesbar",
        CAPATH,
    ],
    'unverified-realm': [
        "Der Realm '{name}' prüft das Zertifikat seines Servers nicht: Ein anderer Host kann sich als dieser ausgeben und die Passwörter der Benutzer erhalten",
        CAPATH,
    ],
    unencrypted: [
        'Die Migration ist unverschlüsselt: Arbeitsspeicher und Platten der VMs sind im Netz lesbar',
        'Sofern das Netz nicht vertrauenswürdig ist, verschlüsseln Sie sie.',
    ],
    'unencrypted/replication': [
        'Die Replikation ist unverschlüsselt: Die Platten der VMs sind im Netz lesbar',
        'Sofern das Netz nicht vertrauenswürdig ist, verschlüsseln Sie sie.',
    ],

    /* Files and records. */
    'config-file': CORRECTION,
    'config-file/doubtful': CORRECTION,
    'config-file/unchecked': [
        'Die Dateien in /etc/pve wurden nicht geprüft: {reason}',
        'Versuchen Sie es erneut. Scheitert auch das, führen Sie aus: systemctl status quorate-cfsd',
    ],
    'config-reference': [MISTAKE, REFERENCE],
    'config-reference/vm': [
        MISTAKE,
        `[{?line}${REFERENCE}|Der Knoten der VM hat den Cluster verlassen. Verschieben Sie die Datei in das Verzeichnis eines Mitglieds, oder stellen Sie die VM mit 'qmrestore --force' wieder her.]`,
    ],
    'fence-device/invalid': CORRECTION,
    'fence-device/doubtful': CORRECTION,
    'corosync-edited': [
        `Ein Neustart oder ein Neuladen von Corosync kann den Cluster spalten, ${LOCAL_EDIT}`,
        UNDO_EDIT,
    ],
    'corosync-edited/loaded': [
        `Andere Knoten können nach einem Neustart nicht wieder beitreten, ${LOCAL_EDIT}`,
        `${UNDO_EDIT}. Danach einmal: corosync-cfgtool -R. Wenn Corosync die Datei nicht neu laden kann, starten Sie es auf diesem Knoten neu: systemctl restart corosync`,
    ],
    'corosync-fallback': [
        'Knoten {node} verwendet eine frühere corosync.conf, weil Corosync mit der des Clusters nicht starten kann',
        'Korrigieren Sie /etc/pve/corosync.conf. Die Ursache zeigt: journalctl -u quorate-cfsd -u corosync',
    ],
    'damaged-record': ['/etc/pve/{name} ist beschädigt'],
    'damaged-record/node': ['{name} auf {node} ist beschädigt'],
    'newer-record': ['{name} auf {node} wurde von einer neueren Version geschrieben'],
    'obsolete-membership-record': [
        "Knoten {node} hat einen Eintrag von 'pvecm {cause}' aus der Zeit, bevor er neu eingerichtet wurde",
    ],

    /* Planned work and versions. */
    'rolling-update': [
        'Das rollierende Update ist auf {node} fehlgeschlagen[: {reason}]',
        "Beheben Sie zuerst die Ursache, oder brechen Sie es mit 'pvecm rolling-update-cancel' ab.",
    ],
    maintenance: ['Knoten {node} ist in Wartung', 'Beenden Sie sie, wenn die Arbeit getan ist.'],
    shutdown: [
        'Der Cluster fährt gerade herunter oder startet danach',
        "Worauf er wartet, zeigt 'pvecm shutdown-status'.",
    ],
    'version/too-old': ['Ein Knoten ist zu alt: {reason}', 'Die Hilfe beschreibt den Umgang mit älteren Knoten.'],
    version: [
        'Auf {node} läuft eine andere Version als auf {target}: {name}',
        'Aktualisieren Sie alle Knoten auf dieselbe Version. Die Versionen zeigt: pvecm nodes',
    ],
    'version/option': ['{reason}', 'Nehmen Sie diese Änderung bis dahin zurück: Ältere Knoten ignorieren die Option.'],
    'conversion-pending': [
        'Die Konfiguration ist nach dem Upgrade oder Import nicht vollständig umgestellt, daher gelten einige Vorgaben dieser Version noch nicht',
        'Die Knoten versuchen es weiter. Beheben Sie die Ursache, die dies zeigt: journalctl -u quorate-schedd -g conversion',
    ],
    upgrade: ['{reason}'],

    /* The consequences of an action. */
    'refused/preflight': will('Die Aktion wird[ bei {node}] abgelehnt'),
    'quorum-lost/preflight': will('Ohne {node} verliert der Cluster das Quorum'),
    'vm-killed/preflight': will('VM {vmid} wird hart beendet, wenn der Cluster das Quorum verliert'),
    'vm-suspended/preflight': will('VM {vmid} wird angehalten, bis der Cluster wieder ein Quorum hat'),
    'vm-removed/preflight': will('VM {vmid} verliert ihre Konfiguration'),
    'vm-orphaned/preflight': will('VM {vmid} bleibt auf {node} zurück, außerhalb des Clusters'),
    'vm-cannot-start/preflight': will('VM {vmid} kann danach nicht mehr starten'),
    'vm-cannot-migrate/preflight': will('VM {vmid} kann nicht von {node} migrieren'),
    'unknown/preflight': will('Die Folgen dieser Aktion sind nicht vollständig bekannt'),
    'rule-ignored/preflight': will("HA wird die Regel '{rule}' ignorieren"),
    'vm-stays-off/preflight': will(
        'VM {vmid} wird heruntergefahren und startet nicht mit {node}: Sie hat weder HA noch den Start beim Booten',
    ),
    'vm-stops/preflight': will(
        'VM {vmid} wird heruntergefahren[, bis {node} zurück ist][, sofern sie nicht rechtzeitig nach {target} migriert]',
    ),
    'vm-restarts/preflight': will('VM {vmid} wird heruntergefahren und startet auf [{target}|einem anderen Knoten]'),
    'vm-stays/preflight': will('VM {vmid} bleibt auf {node}'),
    'vm-leaves-ha/preflight': will('VM {vmid} wird nicht mehr durch HA geschützt'),
    'vm-unprotected/preflight': will(`VM {vmid} würde nicht neu starten, wenn {node} ausfällt${MEANWHILE}`),
    'no-spare-vote/preflight': will('Der Cluster würde das Quorum verlieren, wenn {or nodes} ausfällt'),
    'vm-needs-domain/preflight': will(`VM {vmid} würde nicht neu starten, ${IF_DOMAIN_FAILS}${MEANWHILE}`),
    'domain-has-majority/preflight': will(`Der Cluster würde das Quorum verlieren, ${IF_DOMAIN_FAILS}`),
    'vm-loses-replica/preflight': will('VM {vmid} wird nicht mehr nach {node} repliziert'),
    'vm-loses-backup/preflight': will('VM {vmid} wird von keinem Auftrag mehr gesichert'),
    'vm-loses-volume/preflight': will("VM {vmid} verliert den Zugriff auf das Volume '{volume}'"),
    'backup-job-fails/preflight': will("Der Sicherungsauftrag '{job}' schlägt ohne den Speicher '{storage}' fehl"),
    'config-backup-ends/preflight': will('Kein Auftrag sichert mehr die Konfiguration des Clusters'),
    'storage-removed/preflight': will("Dieser Knoten verliert seine Definition des Speichers '{storage}'"),
    'backup-job-removed/preflight': will("Dieser Knoten verliert seinen Sicherungsauftrag '{job}'"),
    'user-removed/preflight': will("Dieser Knoten verliert seinen Benutzer '{user}'"),
    'node-overcommitted/preflight': will(
        'Die VMs auf {node} haben dann mehr Arbeitsspeicher, als der Knoten für sie hat',
    ),
    'quorum-at-risk/preflight': will('Der Cluster würde das Quorum verlieren, wenn {or nodes} ausfällt'),
    'stale-facts/preflight': will('Einige Angaben fehlen oder sind veraltet'),
    'vm-migrates/preflight': will('VM {vmid} migriert von {node} [nach {target}|auf einen anderen Knoten]'),
    'vm-starts/preflight': will('VM {vmid} startet wieder auf {node}'),
};

const WHY_DOWN = {
    'not-ha': 'sie ist nicht durch HA geschützt',
    'already-down': 'sie ist bereits ausgefallen, weil ihr Knoten offline ist',
    disarmed: 'HA ist entschärft',
    'no-master': 'auf keinem übrigen Knoten arbeitet quorate-crmd',
    error: 'sie ist im HA-Zustand error',
    unguarded: 'HA hat die laufende VM noch nicht übernommen',
    'local-disk': 'sie hat eine Platte, die nur auf ihrem eigenen Knoten liegt',
};

/** By kind and cause: the reasons that have a fixed wording. The same cause of another kind may have none. */
export const deCauses: Record<string, Record<string, string>> = {
    'vm-stays-down': WHY_DOWN,
    'domain-vm-down': WHY_DOWN,
    'vm-unprotected': WHY_DOWN,
    'vm-needs-domain': WHY_DOWN,
    'vm-stays': { 'not-ha': 'sie steht nicht unter HA', failback: 'ihr Failback ist ausgeschaltet' },
    'vm-stops': { ...WHY_DOWN, 'not-ha': 'sie steht nicht unter HA', requested: 'HA soll sie stoppen' },
};
