import type { Sayings } from '../core/retell.ts';

/** German for what the HA manager says. tests/ui/words.test.ts finds what it no longer says. */
export const deManager: Sayings = {
    /* Why a guest is where it is, and what it waits for. */
    "a power device to confirm that %s is off: datacenter.cfg says 'fencing: hardware'%t. If it is certainly off: qm recover %s --node-is-off %s":
        "einen Stromschalter, der bestätigt, dass %1 aus ist: datacenter.cfg sagt 'fencing: hardware'%2. Wenn er sicher aus ist: qm recover %3 --node-is-off %4",
    ', and no tested device can switch it off': ', und kein geprüfter kann ihn abschalten',
    '%s is back: it is not fenced, and goes on where it was':
        '%1 ist zurück: Er wird nicht abgetrennt und macht weiter, wo er war',
    'fence of %s: it holds no lease, the manager takes that over':
        'das Abtrennen von %1: Er hält keine Lease, der Manager übernimmt sie',
    'recovery: %s is fenced': 'den Neustart anderswo: %1 ist sicher aus',
    'fence of %s: lease ends in %s s': 'das Abtrennen von %1: Die Lease endet in %2 s',
    'fence of %s: its lease of at most %s s must have ended for every voter':
        'das Abtrennen von %1: Seine Lease von höchstens %2 s muss für jeden Stimmberechtigten abgelaufen sein',
    'quorum: this node (%s) sees no majority of the cluster, and nothing is decided here; what runs under a lease here ends when that lapses':
        'das Quorum: Dieser Knoten (%1) sieht keine Mehrheit des Clusters, hier wird nichts entschieden; was hier unter einer Lease läuft, endet mit ihr',
    'a manager: the lease of the last one, on %s, ends in %s s':
        'einen Manager: Die Lease des letzten, auf %1, endet in %2 s',
    'a manager: none holds the lease%t; does quorate-crmd run on the nodes that are online?':
        'einen Manager: Keiner hält die Lease%1; läuft quorate-crmd auf den Knoten, die da sind?',
    ', the last was on %s': ', der letzte war auf %1',
    'a second look: most of the cluster is away, and is fenced only if the next round sees the same':
        'einen zweiten Blick: Der größte Teil des Clusters ist fort und wird nur abgetrennt, wenn die nächste Runde dasselbe sieht',
    'its node %s is away, and it may still run there: it is started elsewhere only when it certainly does not':
        'sein Knoten %1 ist fort, und er kann dort noch laufen: Anderswo startet er erst, wenn er das sicher nicht tut',
    '%s is in maintenance: it is to leave%t': '%1 ist in Wartung: Er soll dort weg%2',
    ', and returns after': ' und kehrt danach zurück',
    'it came from %s, %t': 'er kam von %1, %2',
    'which is away, and returns when that is back': 'der fort ist, und kehrt zurück, wenn der wieder da ist',
    'which is in maintenance, and returns there after': 'der in Wartung ist, und kehrt danach dorthin zurück',
    'whose maintenance is over, and returns there if its rules let it':
        'dessen Wartung vorbei ist, und kehrt dorthin zurück, wenn seine Regeln es erlauben',
    'the next try to move it to %s, in %s s; %s failed%t':
        'den nächsten Versuch, ihn nach %1 zu verschieben, in %2 s; fehlgeschlagen: %3%4',
    ', the last one: %t': ', zuletzt: %1',
    '%s to be up, which it depends on, for %s s at most': 'den Start von %1, von dem er abhängt, höchstens %2 s',
    '%s to be up, which is earlier in the start order, for %s s at most':
        'den Start von %1, der vorher an der Reihe ist, höchstens %2 s',
    'it was given to %s to be started': 'er wurde %1 zum Starten übergeben',
    '%s to take part in HA again: %t': 'die Rückkehr von %1 in die HA: %2',
    'the local manager of %s: whether it runs': 'den lokalen Manager von %1: ob er läuft',
    "the guest's lock '%s': it is not started while that is set":
        "die Sperre '%1' des Gastes: Solange sie besteht, wird er nicht gestartet",
    'it ended %t, and was started again: the guest itself, or what its QEMU said, tells why':
        'er endete %1 und wurde neu gestartet: Warum, sagt der Gast selbst oder sein QEMU',
    '%s %s in the last %s minutes, last %s s ago': '%1-mal in den letzten %3 Minuten, zuletzt vor %4 s,',
    'its next start, in %s s: it ends too often to be started at once':
        'seinen nächsten Start, in %1 s: Er endet zu oft, um sofort gestartet zu werden',
    'an answer to its %s probe; %s failures in a row reset it':
        'eine Antwort auf seine %1-Probe; nach %2 Fehlern in Folge wird er zurückgesetzt',
    'it is to be %s': 'verlangt ist: %1',
    "the manager's next round, which stops it": 'die nächste Runde des Managers, die ihn stoppt',
    'it runs on %s': 'er läuft auf %1',
    'the local manager of %s to take it over: until then it is not recovered':
        'die Übernahme durch den lokalen Manager von %1: Bis dahin wird er nicht anderswo neu gestartet',
    'starts failed: %s so far, at most %s other nodes are tried':
        'fehlgeschlagene Starts: bisher %1; höchstens %2 andere Knoten werden versucht',
    'its disks are on %s alone: it cannot be started elsewhere until they are replicated (pvesr create-local-job)':
        'seine Platten liegen allein auf %1: Anderswo kann er erst starten, wenn sie repliziert sind (pvesr create-local-job)',
    'its disks are copied to %s; that copy is %s s old%t':
        'seine Platten werden nach %1 kopiert; diese Kopie ist %2 s alt%3',
    ', and in doubt: %t': ' und zweifelhaft: %1',
    'it does not run on %s, and is to be started where it can be': 'er läuft nicht auf %1 und soll starten, wo er kann',
    'its node %s is fenced': 'sein Knoten %1 ist sicher aus',
    'proof that its last run on %s is dead: it was under no lease there. Start %s again, or switch it off and say so: qm recover %s --node-is-off %s':
        'den Beweis, dass sein letzter Lauf auf %1 beendet ist: Er stand dort unter keiner Lease. Starten Sie %2 wieder, oder schalten Sie ihn ab und sagen es: qm recover %3 --node-is-off %4',
    '%s, or a look at the copy of its disks: %t': '%1 oder einen Blick auf die Kopie seiner Platten: %2',
    '%s, or your word that what was written after the newest copy is lost: ha-manager accept-loss %s':
        '%1 oder Ihr Wort, dass verloren ist, was nach der neuesten Kopie geschrieben wurde: ha-manager accept-loss %2',
    "the manager's next round, which gives it to %s": 'die nächste Runde des Managers, die ihn %1 gibt',
    'a node that may take it; below is why none may now':
        'einen Knoten, der ihn nehmen darf; warum es jetzt keiner darf, steht unten',
    'it is on its way from %s to %s (%s)': 'er ist auf dem Weg von %1 nach %2 (%3)',
    'the local manager of %s: whether it was moved': 'den lokalen Manager von %1: ob er verschoben wurde',
    '%s is away: the move will fail, and it stays': '%1 ist fort: Das Verschieben wird scheitern, und er bleibt',
    'it is being stopped on %s': 'er wird auf %1 gestoppt',
    'its end; after %s s it is killed': 'sein Ende; nach %1 s wird er hart beendet',
    "its end, within the guest's own time to shut down": 'sein Ende, in der Zeit, die der Gast zum Herunterfahren hat',
    'it is stopped, on %s': 'er ist gestoppt, auf %1',
    'it is to be started on %s': 'er soll auf %1 starten',
    "the manager's next round": 'die nächste Runde des Managers',
    "it is left alone on %s while that node's local manager restarts, or while HA is disarmed":
        'er bleibt auf %1 unberührt, solange dessen lokaler Manager neu startet oder HA entschärft ist',
    'the local manager of %s to be active again': 'den lokalen Manager von %1, bis er wieder aktiv ist',
    'if that node cannot come back: qm recover %s --node-is-off %s':
        'wenn dieser Knoten nicht zurückkommen kann: qm recover %1 --node-is-off %2',
    'it is in error on %s: nothing is done with it until a person says so. When it is certainly stopped: ha-manager set %s --state disabled, then --state started':
        'er ist auf %1 im Fehlerzustand: Nichts geschieht mit ihm, bis ein Mensch es sagt. Wenn er sicher gestoppt ist: ha-manager set %2 --state disabled, dann --state started',
    "the command '%t', which the manager has taken": "den Befehl '%1', den der Manager angenommen hat",
    'node affinity': 'Knoten-Affinität',
    'keep apart': 'getrennt halten',
    'keep together': 'zusammen halten',
    "rule '%s' (%t) is switched off": "Regel '%1' (%2) ist abgeschaltet",
    "rule '%s' (%t) is not in force: %t": "Regel '%1' (%2) gilt nicht: %3",
    "rule '%s' (%t) is followed as far as possible: %t": "Regel '%1' (%2) wird so weit wie möglich befolgt: %3",
    '%s is planned for it, as soon as %s has left that node': '%1 ist für ihn vorgesehen, sobald %2 diesen Knoten verlassen hat',
    'the search for a placement that satisfies the affinity rules was stopped at its bound, so one may exist: migrate a VM that is in the way, or relax a rule':
        'die Suche nach einer Verteilung gemäß den Affinitätsregeln wurde an ihrer Grenze abgebrochen, es kann also eine geben: Migrieren Sie eine VM, die im Weg ist, oder lockern Sie eine Regel',
    "rule '%s' (%t) is in force": "Regel '%1' (%2) gilt",
    'failback is off: it does not go back to a better node by itself':
        'Failback ist aus: Er kehrt nicht von selbst auf einen besseren Knoten zurück',
    'HA is disarmed (%s): nothing is moved or recovered':
        'HA ist entschärft (%1): Nichts wird verschoben oder neu gestartet',
    'it is ignored: HA does nothing with it': 'er wird ignoriert: HA tut nichts mit ihm',
    'there is no such guest: its configuration is on no node':
        'diesen Gast gibt es nicht: Seine Konfiguration liegt auf keinem Knoten',
    'the end of the disarm: ha-manager crm-command arm-ha': 'das Ende der Entschärfung: ha-manager crm-command arm-ha',
    "the manager's next round, which takes it up": 'die nächste Runde des Managers, die ihn aufnimmt',
    'it is no longer configured: the manager lets it go': 'er ist nicht mehr konfiguriert: Der Manager lässt ihn los',
    /* What a node is worth to a guest. */
    offline: 'ausgefallen',
    'in maintenance': 'in Wartung',
    'being fenced': 'wird abgetrennt',
    'on record as switched off, and alive: reboot it': 'als abgeschaltet vermerkt, lebt aber: Starten Sie ihn neu',
    'a power-off that was begun for it is not over': 'ein begonnenes Abschalten ist nicht vorbei',
    'takes no part in HA: %t': 'nimmt nicht an HA teil: %1',
    'comes and goes, waits until it is quiet': 'kommt und geht; wartet, bis Ruhe ist',
    'one of its links comes and goes, waits until it is quiet':
        'einer seiner Links kommt und geht; wartet, bis Ruhe ist',
    "rule '%s'": "Regel '%1'",
    "group '%s'": "Gruppe '%1'",
    'a rule that follows from others': 'eine Regel, die aus anderen folgt,',
    '%t allows only %t': '%1 erlaubt nur %2',
    '%t prefers %s': '%1 bevorzugt %2',
    '%t gives it priority %s, and %s has %s': '%1 gibt ihm die Priorität %2, und %3 hat %4',
    '%t keeps it apart from %s, which is there': '%1 hält ihn getrennt von %2, der dort ist',
    '%t keeps it apart from %s, which is leaving there': '%1 hält ihn getrennt von %2, der gerade von dort weggeht',
    '%t keeps it with %s, which cannot go there': '%1 hält ihn bei %2, der dort nicht hinkann',
    '%t keeps it with %s, which is on %s': '%1 hält ihn bei %2, der auf %3 ist',
    'a storage of its disks is lost there, or not set up':
        'ein Speicher seiner Platten ist dort verloren oder nicht eingerichtet',
    'a storage of its disks is lost there, or not set up: %t':
        'ein Speicher seiner Platten ist dort ausgefallen oder nicht eingerichtet: %1',
    'has no copy of its disks: %t': 'hat keine Kopie seiner Platten: %1',
    'its disks are there alone: %t': 'seine Platten liegen allein dort: %1',
    'on local storage: %t': 'auf lokalem Speicher: %1',
    'usable only for a recovery: %t': 'nur für einen Neustart nach Ausfall geeignet: %1',
    'it cannot start on %s: %t': 'er kann auf %1 nicht starten: %2',
    'its replica on %s is too old or in doubt': 'seine Kopie auf %1 ist zu alt oder zweifelhaft',
    'its newest replica is older than max-loss allows, or in doubt':
        'seine neueste Kopie ist älter, als max-loss erlaubt, oder zweifelhaft',
    'in a recovery on %s: %t': 'bei einem Neustart auf %1: %2',
    'its storage on %s': 'seinen Speicher auf %1',
    'to start it on %s without %t: ha-manager accept-loss %s':
        'um ihn auf %1 ohne %2 zu starten: ha-manager accept-loss %3',
    "%s: '%s' has no replica on node '%s'": "%1: '%2' hat keine Kopie auf Knoten '%3'",
    "%t; the CD-ROM image '%s' is ejected": "%1; das CD-ROM-Abbild '%2' wird ausgeworfen",
    '%t, so the start fails unless the pre-start hook creates it':
        '%1; der Start scheitert also, wenn der pre-start-Hook das nicht anlegt',
    'KVM does not work there, so the VM runs with emulation': 'KVM funktioniert dort nicht, die VM wird also emuliert',
    "the replica on node '%s' is older than %t, which is undone":
        "die Kopie auf Knoten '%1' ist älter als diese Änderung, die verloren geht: %2",
    'has no copy of its disks': 'hat keine Kopie seiner Platten',
    'it needs %s GiB, %s GiB are left': 'er braucht %1 GiB, frei sind %2 GiB',
    'a start failed there': 'ein Start schlug dort fehl',
    '%s starts failed there': '%1 Starts schlugen dort fehl',
    chosen: 'gewählt',
    'chosen, though: %t': 'gewählt, trotz: %1',
    'usable, another is better': 'brauchbar, ein anderer ist besser',
    /* What if. */
    'too few nodes are left to decide anything': 'es bleiben zu wenige Knoten, um etwas zu entscheiden',
    'HA is disarmed: nothing is recovered until: ha-manager crm-command arm-ha':
        'HA ist entschärft: Nichts wird neu gestartet, bis: ha-manager crm-command arm-ha',
    'it is in state error: nobody moves it until it is disabled':
        'er ist im Fehlerzustand: Niemand verschiebt ihn, bis er abgeschaltet wurde',
    "no tested device would confirm that its node is off, as 'fencing: hardware' wants":
        "kein geprüfter Stromschalter würde bestätigen, dass sein Knoten aus ist, wie 'fencing: hardware' es verlangt",
    'its node is away and not fenced': 'sein Knoten ist fort, aber nicht sicher aus',
    'it was not under a lease when its node failed: nothing proves it dead':
        'er stand unter keiner Lease, als sein Knoten ausfiel: Nichts beweist, dass er beendet ist',
    'no node may take it': 'kein Knoten darf ihn nehmen',
    'until the leases of the lost nodes have certainly ended':
        'bis die Leases der verlorenen Knoten sicher abgelaufen sind',
    'the decision and its commit': 'die Entscheidung und ihr Festschreiben',
    '%s starts on %s, %s at a time, %s s each': 'Starts auf %2: %1, je %3 zugleich, jeder %4 s',
    '%s moves off %s, %s at a time, %s s each': 'Umzüge von %2: %1, je %3 zugleich, jeder %4 s',
    /* Whether any node may fail. */
    'its disks are there alone': 'seine Platten liegen allein dort',
    'no node that it may go to has its storages': 'kein Knoten, auf den er darf, hat seine Speicher',
    'no node with a copy of its disks is left': 'es bleibt kein Knoten mit einer Kopie seiner Platten',
    'its rules leave no node': 'seine Regeln lassen keinen Knoten übrig',
    'all other nodes are in maintenance': 'alle anderen Knoten sind in Wartung',
    'its rules leave no other node, and %t': 'seine Regeln lassen keinen anderen Knoten übrig, und %1',
    '%s is in maintenance': '%1 ist in Wartung',
    '%s takes no part in HA': '%1 nimmt nicht an HA teil',
    '%s is away': '%1 ist fort',
    'no node has %s GiB of memory left': 'kein Knoten hat %1 GiB Arbeitsspeicher frei',
    '%s and %s': '%1 und %2',
    '%t: no majority is left, guests under HA end everywhere':
        '%1: Es bleibt keine Mehrheit, Gäste unter HA enden überall',
    '%t: %s would not run, such as %s: %t': '%1: Ohne Platz: %2, etwa %3: %4',
    'NOT every single node may fail (%t)': 'NICHT jeder Knoten darf ausfallen (%1)',
    'any two nodes may fail': 'beliebige zwei Knoten dürfen ausfallen',
    'any one node may fail': 'jeder einzelne Knoten darf ausfallen',
    'any one node may fail, not any two (%t)': 'jeder einzelne Knoten darf ausfallen, aber nicht beliebige zwei (%1)',
    '%t; two nodes need a witness: pvecm qdevice setup': '%1; zwei Knoten brauchen einen Zeugen: pvecm qdevice setup',
    '%t; memory of %s %s is not known and not counted':
        '%1; Knoten, deren Arbeitsspeicher unbekannt ist und nicht zählt: %2',
    'there is no quorum: nothing is restarted until enough nodes are back':
        'es gibt kein Quorum: Nichts wird neu gestartet, bis genug Knoten zurück sind',
    'HA is disarmed: nothing is restarted, whichever node fails, until: ha-manager crm-command arm-ha':
        'HA ist entschärft: Nichts wird neu gestartet, welcher Knoten auch ausfällt, bis: ha-manager crm-command arm-ha',
    'with %s, %t': 'mit %1: %2',
    'with this rule, %t': 'mit dieser Regel: %1',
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
    'armed (CRM watchdog active)': 'scharf (Watchdog des Managers aktiv)',
    'standby (CRM watchdog standby)': 'in Bereitschaft (Watchdog des Managers in Bereitschaft)',
    "No quorum on node '%s'!": "Kein Quorum auf Knoten '%1'!",
};
