import type { Sayings } from '../core/retell.ts';
import { deEvents } from './de-events.ts';
import { dePreflightReasons } from './de-preflight.ts';

/** German for what the HA manager says. tests/ui/words.test.ts finds what it no longer says. */
export const deManager: Sayings = {
    ...deEvents,
    ...dePreflightReasons,
    /* The plan of Protect. */
    'create replication job %s to %s': 'Replikationsauftrag %1 nach %2 anlegen',
    'enable replication job %s to %s': 'Replikationsauftrag %1 nach %2 aktivieren',
    'make job %s synchronous': 'Auftrag %1 synchron machen',
    "run job %s on the schedule '%s'": "Auftrag %1 nach dem Zeitplan '%2' ausführen",
    'put %s under HA in the state %s': '%1 mit dem Zustand %2 in HA aufnehmen',
    'if %s fails, it restarts on %s and loses %t': 'fällt %1 aus, startet sie auf %2 neu und verliert %3',
    'the writes since the last replication': 'die Schreibvorgänge seit der letzten Replikation',
    'no completed write': 'keinen abgeschlossenen Schreibvorgang',
    /* Why a guest is where it is, and what it waits for. */
    'it waits for %t': 'sie wartet auf %1',
    "a fence device to confirm that %s is off: datacenter.cfg says 'fencing: hardware'%t":
        "ein Fencing-Gerät, das bestätigt, dass %1 aus ist: datacenter.cfg sagt 'fencing: hardware'%2",
    ', and no tested device can power it off': ', und kein geprüftes Gerät kann ihn abschalten',
    '%s is back: it is not fenced, and its services continue there':
        '%1 ist zurück: Er wird nicht gefenct und macht weiter, wo er war',
    'fence of %s: it holds no lease, so the CRM takes it over':
        'das Fencing von %1: Er hält keine Lease, der CRM übernimmt sie',
    'recovery: %s is fenced': 'den Neustart anderswo: %1 ist sicher aus',
    'fence of %s: lease expires in %s s': 'das Fencing von %1: Die Lease endet in %2 s',
    'fence of %s: its lease of at most %s s must have expired on every voting node':
        'das Fencing von %1: Seine Lease von höchstens %2 s muss für jeden Stimmberechtigten abgelaufen sein',
    'quorum: this node (%s) sees no majority of the cluster and makes no decisions; its HA VMs do not keep running once its lease expires':
        'das Quorum: Dieser Knoten (%1) sieht keine Mehrheit des Clusters, hier wird nichts entschieden; was hier unter einer Lease läuft, endet mit ihr',
    'a master: the lease of the last one, on %s, expires in %s s':
        'einen Master: Die Lease des letzten, auf %1, endet in %2 s',
    'a master: no node holds the lease%t; check that quorate-crmd runs on the online nodes':
        'einen Master: Keiner hält die Lease%1; läuft quorate-crmd auf den Knoten, die da sind?',
    ', the last was on %s': ', der letzte war auf %1',
    'a second check: most of the cluster is offline, and is fenced only if the next round confirms that':
        'eine zweite Prüfung: Der größte Teil des Clusters ist offline und wird nur gefenct, wenn die nächste Runde dasselbe sieht',
    'its node %s is offline, and it may still run there: it starts elsewhere only after that node is fenced':
        'sein Knoten %1 ist offline, und er kann dort noch laufen: Anderswo startet er erst, wenn er das sicher nicht tut',
    '%s is in maintenance: it has to leave%t': '%1 ist in Wartung: Er soll dort weg%2',
    ', and returns afterwards': ' und kehrt danach zurück',
    'it came from %s, %t': 'er kam von %1, %2',
    'which is offline; it returns when that node is back': 'der offline ist, und kehrt zurück, wenn der wieder da ist',
    'which is in maintenance; it returns afterwards': 'der in Wartung ist, und kehrt danach dorthin zurück',
    'whose maintenance is over; it returns if its rules allow that':
        'dessen Wartung vorbei ist, und kehrt dorthin zurück, wenn seine Regeln es erlauben',
    'the next attempt to migrate it to %s, in %s s; %s failed%t':
        'den nächsten Versuch, ihn nach %1 zu migrieren, in %2 s; fehlgeschlagen: %3%4',
    ', the last one: %t': ', zuletzt: %1',
    '%s to be up, which it depends on, for %s s at most': 'den Start von %1, von dem er abhängt, höchstens %2 s',
    '%s to be up, which is earlier in the start order, for %s s at most':
        'den Start von %1, der vorher an der Reihe ist, höchstens %2 s',
    'it was assigned to %s to be started': 'er wurde %1 zum Starten übergeben',
    '%s to take part in HA again: %t': 'die Rückkehr von %1 in die HA: %2',
    'a task on %s that works on its disks': 'eine Aufgabe auf %1, die an ihren Datenträgern arbeitet',
    'the LRM of %s to report whether it runs': 'den LRM von %1: ob er läuft',
    "the VM's lock '%s': it is not started while that is set":
        "die Sperre '%1' der VM: Solange sie besteht, wird er nicht gestartet",
    'it ended %t, and was restarted: check the guest and the log of its QEMU':
        'er endete %1 und wurde neu gestartet: Warum, sagt der Gast selbst oder sein QEMU',
    '%s %s in the last %s minutes, last %s s ago': '%1-mal in den letzten %3 Minuten, zuletzt vor %4 s,',
    'its next start, in %s s: it stops too often to be restarted immediately':
        'seinen nächsten Start, in %1 s: Er endet zu oft, um sofort gestartet zu werden',
    'a response to its %s probe; %s failures in a row reset it':
        'eine Antwort auf seine %1-Probe; nach %2 Fehlern in Folge wird er zurückgesetzt',
    'a response to its %s probe; %s failure resets it':
        'eine Antwort auf seine %1-Probe; nach %2 Fehler wird er zurückgesetzt',
    'a response to its %s probe; %s failures in a row reset it, unless the guest has no agent':
        'eine Antwort auf seine %1-Probe; nach %2 Fehlern in Folge wird er zurückgesetzt, außer der Gast hat keinen Agenten',
    'a response to its %s probe; %s failure resets it, unless the guest has no agent':
        'eine Antwort auf seine %1-Probe; nach %2 Fehler wird er zurückgesetzt, außer der Gast hat keinen Agenten',
    'its requested state is %s': 'verlangt ist: %1',
    "the CRM's next round, which stops it": 'die nächste Runde des CRM, die ihn stoppt',
    'it runs on %s': 'er läuft auf %1',
    'the LRM of %s to take it over: until then it is not protected':
        'die Übernahme durch den LRM von %1: Bis dahin wird er nicht anderswo neu gestartet',
    'starts failed: %s so far, at most %s other nodes are tried':
        'fehlgeschlagene Starts: bisher %1; höchstens %2 andere Knoten werden versucht',
    'starts failed: %s so far, at most %s other node is tried':
        'fehlgeschlagene Starts: bisher %1; höchstens %2 anderer Knoten wird versucht',
    'its disks are only on %s: it cannot start elsewhere until they are replicated (%t)':
        'seine Platten liegen allein auf %1: Anderswo kann er erst starten, wenn sie repliziert sind (%2)',
    'its disks are replicated to %s; that replica is %s s old%t':
        'seine Platten werden nach %1 repliziert; dieses Replikat ist %2 s alt%3',
    'its disks are replicated to %s; that replica is in sync':
        'seine Platten werden nach %1 repliziert; dieses Replikat ist synchron',
    'its synchronous replica on %s is not in sync: %t': 'sein synchrones Replikat auf %1 ist nicht synchron: %2',
    'it was recovered from its replica on %s; at most %s s of writes are lost':
        'er wurde vom Replikat auf %1 gestartet: Höchstens %2 s an Schreibvorgängen sind verloren',
    'it was recovered from its replica on %s, which was in sync: no write is lost':
        'er wurde vom synchronen Replikat auf %1 gestartet: Nichts ist verloren',
    'a recovery would use the replica on %s, and lose no write':
        'eine Wiederherstellung würde das Replikat auf %1 verwenden und nichts verlieren',
    'a recovery would use the replica on %s, and lose at most %s s of writes':
        'eine Wiederherstellung würde das Replikat auf %1 verwenden und höchstens %2 s verlieren',
    'it cannot use its disks on %s: %t': 'seine Platten auf %1 sind nicht verwendbar: %2',
    'that needs your confirmation: %t': 'das braucht Ihre Bestätigung: %1',
    '%s, which may have newer disks, for %s s at most': '%1, wo neuere Platten liegen können, höchstens %2 s lang',
    'a newer copy of its disks, or your confirmation that the writes after the newest replica are lost':
        'eine neuere Kopie seiner Platten oder Ihre Bestätigung des Verlusts',
    "your choice between its replaced disks on %s and a replica, which 'ha-manager accept-loss %s' would use":
        'Ihre Wahl zwischen seinen ersetzten Platten auf %1 und einem Replikat, das „ha-manager accept-loss %2“ verwenden würde',
    "the VM's own disks were replaced by hand, and may be newer":
        'die Platten der VM wurden von Hand ersetzt und sind möglicherweise neuer',
    'the replica may be inconsistent': 'das Replikat ist möglicherweise inkonsistent',
    'its node has begun to shut down, and the replica lacks the last writes':
        'ihr Knoten hat mit dem Herunterfahren begonnen, und dem Replikat fehlen die letzten Schreibvorgänge',
    'a replica is in sync on an online node that cannot start the VM':
        'ein synchrones Replikat liegt auf einem erreichbaren Knoten, der die VM nicht starten kann',
    'the replica has diverged from the disks that the VM used last':
        'das Replikat weicht von den Platten ab, die die VM zuletzt verwendet hat',
    'a recovery would use the replica on %s, which has diverged: its age does not limit the loss':
        'eine Wiederherstellung würde das abweichende Replikat auf %1 verwenden: Sein Alter begrenzt den Verlust nicht',
    'the replica is older than max-loss allows': 'das Replikat ist älter, als max-loss erlaubt',
    ', and may be inconsistent: %t': ' und möglicherweise inkonsistent: %1',
    'it is not running on %s, and starts on a node that can run it':
        'er läuft nicht auf %1 und soll starten, wo er kann',
    'its node %s is fenced': 'sein Knoten %1 ist sicher aus',
    'proof that it no longer runs on %s, where HA did not protect it':
        'den Beweis, dass sein letzter Lauf auf %1 beendet ist: Er stand dort unter keiner Lease',
    '%s, or a check of its replica: %t': '%1 oder eine Prüfung seines Replikats: %2',
    '%s, or your confirmation that the writes after the newest replica are lost':
        '%1 oder Ihre Bestätigung, dass verloren ist, was nach dem neuesten Replikat geschrieben wurde',
    "the CRM's next round, which assigns it to %s": 'die nächste Runde des CRM, die ihn %1 gibt',
    'a node that can take it': 'einen Knoten, der ihn nehmen darf',
    'a node that can take it; until then it stays on %s, which is in maintenance':
        'einen Knoten, der ihn nehmen darf; bis dahin bleibt er auf %1, der in Wartung ist',
    '%s is shutting down or restarting its LRM': '%1 fährt herunter oder startet seinen LRM neu',
    'it stays there until its requested state is started': 'er bleibt dort, bis er gestartet werden soll',
    'it is moving from %s to %s (%s)': 'er ist auf dem Weg von %1 nach %2 (%3)',
    'the LRM of %s to report the result of the migration': 'den LRM von %1: das Ergebnis der Migration',
    '%s is offline: the migration will fail, and it stays':
        '%1 ist offline: Die Migration wird scheitern, und er bleibt',
    'it is being stopped on %s': 'er wird auf %1 gestoppt',
    'its shutdown; after %s s it is killed': 'sein Ende; nach %1 s wird er hart beendet',
    "its shutdown, within the VM's own timeout": 'sein Ende, in der Zeit, die die VM zum Herunterfahren hat',
    'it is stopped, on %s': 'er ist gestoppt, auf %1',
    'it is to be started on %s': 'er soll auf %1 starten',
    "the CRM's next round": 'die nächste Runde des CRM',
    'the LRM of %s to be active again': 'den LRM von %1, bis er wieder aktiv ist',
    "the command '%t', which the CRM has accepted": "den Befehl '%1', den der CRM angenommen hat",
    'it is frozen on %s while that node reboots, or its LRM restarts':
        'er bleibt auf %1 unberührt, solange dieser Knoten oder sein LRM neu startet',
    'it is frozen on %s while HA is disarmed': 'er bleibt auf %1 unberührt, solange HA entschärft ist',
    'it is frozen on %s, which is offline': 'er wartet auf %1, der offline ist',
    "%s to return, without a limit: the shutdown policy is 'freeze'":
        "die Rückkehr von %1, ohne Frist: Die Shutdown-Richtlinie ist 'freeze'",
    '%s to return; after %s s offline, HA recovers the VM':
        'die Rückkehr von %1; nach %2 s startet HA die VM anderswo',
    'it is in state error on %s: HA does nothing with it until you intervene':
        'er ist auf %1 im Fehlerzustand: Nichts geschieht mit ihm, bis Sie eingreifen',
    'you: HA has given up after a failure': 'Sie: HA hat nach einem Fehler aufgegeben',
    'memory on a node that can run it': 'Arbeitsspeicher auf einem geeigneten Knoten',
    'the end of the maintenance of %s: no other node can take it':
        'das Ende der Wartung von %1: Kein anderer Knoten kann ihn nehmen',
    "a node that rule '%s' allows": "einen Knoten, den die Regel '%1' erlaubt",
    'its disks without a replica: %t': 'seine Platten ohne Replikat: %1',
    'Bring the missing nodes back, or repair the cluster network':
        'Starten Sie die fehlenden Knoten, oder reparieren Sie das Clusternetz',
    'If this lasts, start the CRM': 'Wenn das anhält, starten Sie den CRM',
    'Check quorate-lrmd and the watchdog on %s': 'Prüfen Sie quorate-lrmd und den Watchdog auf %1',
    'If that LRM stays stopped, run on %s': 'Wenn dieser LRM gestoppt bleibt, auf %1',
    'To recover it now': 'Um ihn sofort anderswo zu starten',
    'If %s is certainly off': 'Wenn %1 sicher aus ist',
    'Start %s again, or power it off and confirm that':
        'Starten Sie %1 wieder, oder schalten Sie ihn ab und bestätigen Sie das',
    'To start it on another node now': 'Um ihn jetzt auf einem anderen Knoten zu starten',
    'Start %s again, or start the VM on another node':
        'Starten Sie %1 wieder, oder starten Sie die VM auf einem anderen Knoten',
    'To arm HA': 'Um HA wieder scharf zu schalten',
    'Fix the cause, then let HA try again': 'Beheben Sie die Ursache, und lassen Sie HA es erneut versuchen',
    'To start it from the newest replica, and lose the later writes':
        'Um ihn vom neuesten Replikat zu starten und spätere Schreibvorgänge zu verlieren',
    'To use that replica as it is, run on %s': 'Um dieses Replikat unverändert zu verwenden, auf %1',
    'To start it from those disks, run on %s': 'Um ihn von diesen Platten zu starten, auf %1',
    'To start it on %s without those disks': 'Um ihn auf %1 ohne diese Platten zu starten',
    "Bring a node back, or provide what 'ha-manager explain %s' shows to be missing on one":
        "Starten Sie einen Knoten wieder, oder stellen Sie auf einem bereit, was laut 'ha-manager explain %1' fehlt",
    'To start it on %s': 'Um ihn auf %1 zu starten',
    'To start it against that rule': 'Um ihn entgegen dieser Regel zu starten',
    "Stop or migrate other VMs, or set 'ha: overcommit=1' in datacenter.cfg":
        "Stoppen oder migrieren Sie andere VMs, oder setzen Sie 'ha: overcommit=1' in datacenter.cfg",
    'If no task is working on the VM, run on %s': 'Wenn keine Aufgabe an der VM arbeitet, auf %1',
    'node affinity': 'Knoten-Affinität',
    'keep separate': 'getrennt halten',
    'keep together': 'zusammen halten',
    "rule '%s' (%t) is disabled": "Regel '%1' (%2) ist deaktiviert",
    "rule '%s' (%t) is not in force: %t": "Regel '%1' (%2) gilt nicht: %3",
    "rule '%s' (%t) is followed as far as possible: %t": "Regel '%1' (%2) wird so weit wie möglich befolgt: %3",
    '%s is planned for it, as soon as %s has left that node':
        '%1 ist für ihn vorgesehen, sobald %2 diesen Knoten verlassen hat',
    'the search for a placement that satisfies the affinity rules was stopped at its bound, so one may exist: migrate a VM that is in the way, or relax a rule':
        'die Suche nach einer Verteilung gemäß den Affinitätsregeln wurde an ihrer Grenze abgebrochen, es kann also eine geben: Migrieren Sie eine VM, die im Weg ist, oder lockern Sie eine Regel',
    "rule '%s' (%t) is in force": "Regel '%1' (%2) gilt",
    'failback is off: it does not return to a node of higher priority automatically':
        'Failback ist aus: Er kehrt nicht von selbst auf einen besseren Knoten zurück',
    'HA is disarmed (%s): nothing is moved or recovered':
        'HA ist entschärft (%1): Nichts wird verschoben oder neu gestartet',
    'it is ignored: HA does nothing with it': 'er wird ignoriert: HA tut nichts mit ihm',
    'there is no such VM: its configuration is on no node':
        'diese VM gibt es nicht: Ihre Konfiguration liegt auf keinem Knoten',
    'HA to be armed again': 'das Ende der Entschärfung',
    "the CRM's next round, which starts to manage it": 'die nächste Runde des CRM, die ihn aufnimmt',
    'it is no longer configured: the CRM stops managing it':
        'er ist nicht mehr konfiguriert: Der CRM verwaltet ihn nicht mehr',
    /* What a node is worth to a guest. */
    offline: 'ausgefallen',
    'in maintenance': 'in Wartung',
    'being fenced': 'wird gefenct',
    'recorded as powered off, but running: reboot it': 'als abgeschaltet vermerkt, läuft aber: Starten Sie ihn neu',
    'its power-off is still in progress': 'ein begonnenes Abschalten ist nicht vorbei',
    'takes no part in HA: %t': 'nimmt nicht an HA teil: %1',
    'is flapping; waiting until it is stable': 'ist instabil; es wird gewartet, bis er stabil ist',
    'one of its links is flapping; waiting until it is stable':
        'einer seiner Links ist instabil; es wird gewartet, bis er stabil ist',
    "rule '%s'": "Regel '%1'",
    "group '%s'": "Gruppe '%1'",
    'a rule that follows from others': 'eine Regel, die aus anderen folgt,',
    '%t allows only %t': '%1 erlaubt nur %2',
    '%t prefers %s': '%1 bevorzugt %2',
    '%t gives it priority %s, and %s has %s': '%1 gibt ihm die Priorität %2, und %3 hat %4',
    '%t keeps it separate from %s, which is there': '%1 hält ihn getrennt von %2, der dort ist',
    '%t keeps it separate from %s, which is leaving there': '%1 hält ihn getrennt von %2, der gerade von dort weggeht',
    '%t keeps it with %s, which cannot go there': '%1 hält ihn bei %2, der dort nicht hinkann',
    '%t keeps it with %s, which is on %s': '%1 hält ihn bei %2, der auf %3 ist',
    'a storage of its disks is lost there, or not set up':
        'ein Speicher seiner Platten ist dort verloren oder nicht eingerichtet',
    'a storage of its disks is lost there, or not set up: %t':
        'ein Speicher seiner Platten ist dort ausgefallen oder nicht eingerichtet: %1',
    'has no replica of its disks: %t': 'hat kein Replikat seiner Platten: %1',
    'its disks are only on that node: %t': 'seine Platten liegen allein dort: %1',
    'on local storage: %t': 'auf lokalem Speicher: %1',
    'usable only for a recovery: %t': 'nur für einen Neustart nach Ausfall geeignet: %1',
    'its replica on %s cannot be used: %t': 'sein Replikat auf %1 ist nicht verwendbar: %2',
    'it cannot start on %s: %t': 'er kann auf %1 nicht starten: %2',
    'its newest replica is older than max-loss allows, or in doubt':
        'sein neuestes Replikat ist älter, als max-loss erlaubt, oder möglicherweise inkonsistent',
    'in a recovery on %s: %t': 'bei einem Neustart auf %1: %2',
    'its storage on %s': 'seinen Speicher auf %1',
    "%s: VM %s has locked the replica on node '%s'": "%1: VM %2 hat das Replikat auf Knoten '%3' gesperrt",
    "%s: '%s' has no replica on node '%s'": "%1: '%2' hat kein Replikat auf Knoten '%3'",
    "%t; the CD-ROM image '%s' is ejected": "%1; das CD-ROM-Abbild '%2' wird ausgeworfen",
    '%t, so the start fails unless the pre-start hook creates it':
        '%1; der Start scheitert also, wenn der pre-start-Hook das nicht anlegt',
    'KVM does not work there, so the VM runs with emulation': 'KVM funktioniert dort nicht, die VM wird also emuliert',
    "the replica on node '%s' is older than %t, which is undone":
        "das Replikat auf Knoten '%1' ist älter als diese Änderung, die verloren geht: %2",
    'has no replica of its disks': 'hat kein Replikat seiner Platten',
    "it needs %s GiB, %s GiB are left, and datacenter.cfg has 'ha: overcommit=0'":
        "er braucht %1 GiB, frei sind %2 GiB, und in datacenter.cfg steht 'ha: overcommit=0'",
    'it needs %s GiB, %s GiB are left': 'er braucht %1 GiB, frei sind %2 GiB',
    'a start failed there': 'ein Start schlug dort fehl',
    '%s starts failed there': '%1 Starts schlugen dort fehl',
    chosen: 'gewählt',
    'chosen despite: %t': 'gewählt, trotz: %1',
    'usable, but another is better': 'brauchbar, ein anderer ist besser',
    'usable, but the VM need not move': 'brauchbar, aber die VM muss nicht umziehen',
    /* What if. */
    'too few nodes remain for quorum': 'es bleiben zu wenige Knoten, um etwas zu entscheiden',
    'HA is disarmed: nothing is recovered until: ha-manager crm-command arm-ha':
        'HA ist entschärft: Nichts wird neu gestartet, bis: ha-manager crm-command arm-ha',
    'it is in state error, and is not moved until it is disabled':
        'er ist im Fehlerzustand: Niemand verschiebt ihn, bis er abgeschaltet wurde',
    "no tested fence device could confirm that its node is off, which 'fencing: hardware' requires":
        "kein geprüftes Fencing-Gerät würde bestätigen, dass sein Knoten aus ist, wie 'fencing: hardware' es verlangt",
    'its node is offline and not fenced': 'sein Knoten ist offline, aber nicht sicher aus',
    'HA did not protect it when its node failed: it may still run there':
        'er stand unter keiner Lease, als sein Knoten ausfiel: Nichts beweist, dass er beendet ist',
    'no node may take it': 'kein Knoten darf ihn nehmen',
    'until the leases of the lost nodes have expired': 'bis die Leases der verlorenen Knoten sicher abgelaufen sind',
    'the decision and its commit': 'die Entscheidung und ihr Festschreiben',
    '%s starts on %s, %s at a time, %s s each': 'Starts auf %2: %1, je %3 zugleich, jeder %4 s',
    '%s start on %s, %s at a time, %s s each': 'Starts auf %2: %1, je %3 zugleich, jeder %4 s',
    '%s migration off %s, %s at a time, %s s each': 'Migrationen von %2: %1, je %3 zugleich, jeder %4 s',
    '%s migrations off %s, %s at a time, %s s each': 'Migrationen von %2: %1, je %3 zugleich, jeder %4 s',
    'until the remaining nodes have quorum again': 'bis die übrigen Knoten wieder ein Quorum haben',
    '%s writes to the disk of %s, %s ms each': 'Schreibvorgänge auf %2: %1, jeder %3 ms',
    'the wait for daemons that do not respond': 'das Warten auf Dienste, die nicht antworten',
    'the wait for %s, which has newer disks but cannot run HA VMs':
        'das Warten auf %1, der neuere Disks hat, aber keine HA-VMs ausführen kann',
    'the wait for %s, which is to start first': 'das Warten auf %1, die zuerst starten soll',
    'the start order and its delays': 'die Startreihenfolge und ihre Verzögerungen',
    'if %s fails, it restarts on %s': 'wenn %1 ausfällt, startet er auf %2 neu',
    'if %s fails, it does not run: %t': 'wenn %1 ausfällt, läuft er nicht: %2',
    'that overcommits memory: %t': 'das überbucht den Arbeitsspeicher: %1',
    'that is not certain: %t': 'das ist nicht sicher: %1',
    'no remaining node has a working quorate-crmd, so none becomes the master':
        'auf keinem übrigen Knoten arbeitet quorate-crmd, also wird keiner Master',
    'it is frozen until the LRM of its node runs again': 'er ist eingefroren, bis der LRM seines Knotens wieder läuft',
    /* Whether any node may fail. */
    'too few votes would remain for quorum': 'es blieben zu wenige Stimmen für das Quorum',
    'KVM is not available, so VMs run in slow emulation': 'KVM fehlt, VMs laufen daher langsam emuliert',
    'HA is disarmed': 'HA ist entschärft',
    'the VMs on %s would have %s of %s GiB': 'die VMs auf %1 hätten %2 von %3 GiB',
    'its disks are only on that node': 'seine Platten liegen allein dort',
    'no permitted node has its storages': 'kein Knoten, auf den er darf, hat seine Speicher',
    'no node with a replica of its disks is left': 'es bleibt kein Knoten mit einem Replikat seiner Platten',
    'its rules leave no node': 'seine Regeln lassen keinen Knoten übrig',
    'all other nodes are in maintenance': 'alle anderen Knoten sind in Wartung',
    'its rules leave no other node, and %t': 'seine Regeln lassen keinen anderen Knoten übrig, und %1',
    '%s is in maintenance': '%1 ist in Wartung',
    '%s takes no part in HA: %t': '%1 nimmt nicht an HA teil: %2',
    '%s is offline': '%1 ist offline',
    'no node has %s GiB of memory left': 'kein Knoten hat %1 GiB Arbeitsspeicher frei',
    '%s and %s': '%1 und %2',
    'every Corosync link to %s is faulty, so a new membership may not form':
        'jeder Corosync-Link zu %1 ist gestört, daher kommt eine neue Mitgliedschaft vielleicht nicht zustande',
    "the HA VMs of the remaining nodes are suspended, or killed, while they wait for the witness: set 'ha: tolerance=%s' or more to avoid that":
        "die HA-VMs der übrigen Knoten werden angehalten oder beendet, solange diese auf den Witness warten: 'ha: tolerance=%1' oder mehr verhindert das",
    /* The lines of the status. */
    '%s (active, %t)': '%1 (aktiv, %2)',
    '%s (idle, %t)': '%1 (untätig, %2)',
    '%s (maintenance mode, %t)': '%1 (in Wartung, %2)',
    '%s (lost agent lock, %t)': '%1 (Lease verloren, %2)',
    '%s (old timestamp - dead?, %t)': '%1 (lange nichts gehört: ausgefallen?, %2)',
    '%s (out of HA: %t)': '%1 (außerhalb der HA: %2)',
    '%s (unable to read lrm status)': '%1 (hat noch keinen Zustand gemeldet)',
    'watchdog active, %t': 'Watchdog aktiv, %1',
    'watchdog standby, %t': 'Watchdog in Bereitschaft, %1',
    'armed (CRM watchdog active)': 'scharf (Watchdog des CRM aktiv)',
    'standby (CRM watchdog standby)': 'in Bereitschaft (Watchdog des CRM in Bereitschaft)',
    "No quorum on node '%s'!": "Kein Quorum auf Knoten '%1'!",
};
