import { useState } from 'preact/hooks';
import { call, may } from '../api/call.ts';
import { guideAddress } from '../core/help.ts';
import {
    countOf,
    FINDING_GUIDES,
    groupsOf,
    idsOf,
    vmidRanges,
    type Cause,
    type Finding,
    type ServerVerdict,
    type Survival,
} from '../core/safety.ts';
import { listText } from '../core/sentence.ts';
import { dateTime, later } from '../core/text.ts';
import { givenName, serverVerdict, verdict } from '../live/store.ts';
import { Button, openProblem } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { Icon, type IconName } from '../parts/icon.tsx';
import { Card, Show, useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { remedyOf, sentenceOf, t } from '../words/words.ts';
import { Fix } from './fix.tsx';

const HEADLINES: Record<string, [IconName, string]> = {
    ok: ['shield', later('Everything is safe')],
    warn: ['warn', later('The cluster is running, but at risk')],
    bad: ['error', later('Something is wrong')],
    unknown: ['unknown', later('Not everything is known')],
};
const SHAPES = { fault: 'error', warning: 'warn', unknown: 'unknown', info: 'ok' };
const WORST = 3;
const OTHERS_NAMED = 12;
const MEMBERS_AT_ONCE = 50;

export const promiseText = ({ failures: n, 'only-ha': isOnlyHa }: Survival) =>
    isOnlyHa
        ? t('The VMs under HA survive the loss of any {n:one node|two nodes}', { n })
        : t('The cluster survives the loss of any {n:one node|two nodes}', { n });

function namesText(names: string[]): string {
    const hidden = names.length - OTHERS_NAMED;
    return listText(hidden > 1 ? [...names.slice(0, OTHERS_NAMED), t('{n} more', { n: hidden })] : names, t('and'));
}

/** What a finding or a group is about, beyond its sentence. */
function othersText({ vmids, same, more }: Finding): string {
    const vms = (ids: number[]) => ({ n: ids.length, vmids: namesText(vmidRanges(ids)) });
    return [
        vmids?.length && t('It concerns {n:VM|VMs} {vmids}.', vms(vmids)),
        same?.vmids && t('The same applies to {n:VM|VMs} {vmids}.', vms(same.vmids)),
        same?.nodes && t('The same applies to {nodes}.', { nodes: namesText(same.nodes) }),
        more && `${t('{n} more of this kind', { n: more })}.`,
    ]
        .filter(Boolean)
        .join(' ');
}

function accept(group: Finding): void {
    const ids = idsOf(group);
    const alike = countOf(groupsOf(serverVerdict.value).filter((one) => one.kind === group.kind && !one.accepted));
    openForm({
        title: t('Accept {n:this risk|these risks}', { n: ids.length }),
        action: t('Accept'),
        intro: [
            `${sentenceOf(group)}.`,
            othersText({ ...group, more: undefined }),
            t('An accepted finding does not count for the verdict until its facts change.'),
        ].join(' '),
        fields: [
            { name: 'reason', label: t('Reason'), needed: true },
            {
                name: 'all',
                label: t('All {n} findings of this kind', { n: alike }),
                kind: 'check',
                when: () => alike > ids.length,
            },
        ],
        submit: ({ reason = '', all }) =>
            call('POST /cluster/verdict/accepted', { findings: all === '1' ? [group.kind] : ids, reason }),
    });
}

async function reopen(group: Finding): Promise<void> {
    for (const finding of idsOf(group)) await call('DELETE /cluster/verdict/accepted/{finding}', { finding });
}

function Advice({ of: finding }: { of: Finding }) {
    const { kind, accepted, command, 'run-on': node } = finding;
    if (accepted)
        return (
            <small class="detail">
                {t('Accepted by {user} on {time}: {reason}', { ...accepted, time: dateTime(accepted.time) })}
            </small>
        );
    const guide = FINDING_GUIDES[finding.case ? `${kind}/${finding.case}` : kind];
    return (
        <>
            <small class="detail">
                {remedyOf(finding)}{' '}
                {guide && (
                    <a href={guideAddress(guide)} target="_blank">
                        <u>{t('Help')}</u>
                    </a>
                )}
            </small>
            {command && node && <small class="detail">{t('Run on {node}:', { node })}</small>}
            {command && (
                <small class="detail command">
                    <code>{command}</code>
                    <Button
                        kind="quiet"
                        icon="copy"
                        label={t('Copy')}
                        onClick={() => void navigator.clipboard.writeText(command)}
                    />
                </small>
            )}
        </>
    );
}

/** The verdict lists only the first findings of a kind, so those of a large group take a request of their own. */
function Members({ of: group }: { of: Finding }) {
    const [shown, setShown] = useState(MEMBERS_AT_ONCE);
    const ids = new Set(idsOf(group));
    const among = (of?: ServerVerdict) => of?.findings.filter(({ id }) => ids.has(id!)) ?? [];
    const members = useLoad(async () => {
        const listed = among(serverVerdict.value);
        if (listed.length === ids.size) return listed;
        return among((await call('GET /cluster/verdict', { all: true })) as unknown as ServerVerdict);
    }, [[...ids].join(), group.accepted?.time]);
    return (
        <Show of={members}>
            {(all) => (
                <ul class="findings members">
                    {all.slice(0, shown).map((finding) => (
                        <Row key={finding.id} finding={{ ...finding, more: undefined }} isMember />
                    ))}
                    {all.length > shown && (
                        <li>
                            <Button onClick={() => setShown(shown + MEMBERS_AT_ONCE)}>
                                {t('{n} more', { n: all.length - shown })}
                            </Button>
                        </li>
                    )}
                </ul>
            )}
        </Show>
    );
}

/** A finding, or a group of them. */
function Row({ finding, isMember }: { finding: Finding; isMember?: boolean }) {
    const [isOpen, setOpen] = useState(false);
    const { id, severity, accepted, same, vmid } = finding;
    const off = !may('Sys.Modify') && t('This needs Sys.Modify on /');
    const name = !same && givenName(vmid);
    const others = othersText(finding);
    const change = () => (accepted ? void reopen(finding).catch(openProblem) : accept(finding));
    return (
        <li>
            <div>
                <State of={accepted ? 'idle' : SHAPES[severity]} text={sentenceOf(finding)} />
                {name && <span class="muted"> ({name})</span>}
                {others && <p class="detail">{others}</p>}
                {!(isMember && vmid !== undefined) && <Advice of={finding} />}
            </div>
            {!accepted && <Fix of={finding} />}
            {id !== undefined && severity !== 'unknown' && (
                <Button writes off={off} onClick={change}>
                    {accepted ? t('Reopen') : t('Accept')}
                </Button>
            )}
            {same && id !== undefined && (
                <Button onClick={() => setOpen(!isOpen)}>
                    {isOpen ? t('Hide each') : `${t('Show each')} (${same.count + 1})`}
                </Button>
            )}
            {same && isOpen && <Members of={finding} />}
        </li>
    );
}

/** A group keeps its key, and stays open, when its first finding is accepted. */
function keysOf(groups: readonly Finding[]): string[] {
    const counts = new Map<string, number>();
    return groups.map(({ kind, case: variant, accepted }) => {
        const name = `${kind}/${variant} ${!accepted}`;
        counts.set(name, (counts.get(name) ?? 0) + 1);
        return `${name} ${counts.get(name)}`;
    });
}

function Findings({ groups }: { groups: readonly Finding[] }) {
    const keys = keysOf(groups);
    return (
        <Card title={t('Cluster check')} icon="wrench">
            <ul class="findings">
                {groups.map((group, n) => (
                    <Row key={keys[n]} finding={group} />
                ))}
            </ul>
        </Card>
    );
}

function CauseLine({ of: { to, text, values, finding, count } }: { of: Cause }) {
    const others = finding ? othersText(finding) : count > 1 && `${t('{n} more of this kind', { n: count - 1 })}.`;
    return (
        <li>
            <div>
                <a href={`#${to}`}>{finding ? sentenceOf(finding) : t(text, values)}</a>
                {others && `. ${others}`}
            </div>
            {finding && <Fix of={finding} />}
        </li>
    );
}

/** What a person at 3 a.m. has to see first; below it, on request, all findings with their remedies. */
export function Verdict() {
    const [open, setOpen] = useState(false);
    const { level, causes, accepted, survives } = verdict.value;
    const [icon, headline] = HEADLINES[level]!;
    const groups = groupsOf(serverVerdict.value);
    /* No fault is left out, and nothing that the list of findings lacks. */
    const shown = causes.filter((cause, n) => n < WORST || cause.level === 'bad' || !cause.finding);
    return (
        <>
            <section class={`verdict ${level}`} aria-label={t('Verdict')}>
                <Icon name={icon} />
                <div>
                    <h2>
                        {level === 'ok' && accepted > 0
                            ? t('Safe, apart from {n} accepted {n:risk|risks}', { n: accepted })
                            : t(headline)}
                    </h2>
                    {survives && <p>{promiseText(survives)}.</p>}
                    {shown.length > 0 && (
                        <ul class="findings">
                            {shown.map((cause) => (
                                <CauseLine key={cause.text + JSON.stringify(cause.values)} of={cause} />
                            ))}
                        </ul>
                    )}
                    {groups.length > 0 && (
                        <Button onClick={() => setOpen(!open)}>
                            {open ? t('Hide findings') : `${t('Show findings')} (${countOf(groups)})`}
                        </Button>
                    )}
                </div>
            </section>
            {open && groups.length > 0 && <Findings groups={groups} />}
        </>
    );
}
