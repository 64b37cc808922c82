import { useState } from 'preact/hooks';
import { call, may } from '../api/call.ts';
import { countOf, type Cause, type Finding } from '../core/safety.ts';
import { dateTime, later } from '../core/text.ts';
import { serverVerdict, verdict } from '../live/store.ts';
import { Button, openProblem } from '../parts/dialog.tsx';
import { openForm } from '../parts/form.tsx';
import { WithGuideLink } from '../parts/help.tsx';
import { Icon, type IconName } from '../parts/icon.tsx';
import { Card } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { said, t } from '../words/words.ts';
import { Fix } from './fix.tsx';

const HEADLINES: Record<string, [IconName, string]> = {
    ok: ['shield', later('Everything is safe')],
    warn: ['warn', later('The cluster is running, but at risk')],
    bad: ['error', later('Something is wrong')],
    unknown: ['unknown', later('Not everything is known')],
};
const SHAPES = { fault: 'error', warning: 'warn', unknown: 'unknown', info: 'ok' };
const WORST = 3;

function accept({ id, kind, text }: Finding, alike: number): void {
    openForm({
        title: t('Accept this risk'),
        action: t('Accept'),
        intro: `${said(text)}. ${t('It does not count for the verdict until its facts change.')}`,
        fields: [
            { name: 'reason', label: t('Reason'), needed: true },
            {
                name: 'all',
                label: t('All {n} findings of this kind', { n: alike }),
                kind: 'check',
                when: () => alike > 1,
            },
        ],
        submit: ({ reason = '', all }) =>
            call('POST /cluster/verdict/accepted', { findings: all === '1' ? kind : id!, reason }),
    });
}

const reopen = (finding: string) =>
    void call('DELETE /cluster/verdict/accepted/{finding}', { finding }).catch(openProblem);

function Advice({ of: { accepted, remedy, command } }: { of: Finding }) {
    if (accepted)
        return (
            <small class="detail">
                {t('Accepted by {user} on {time}: {reason}', { ...accepted, time: dateTime(accepted.time) })}
            </small>
        );
    return (
        <small class="detail">
            {remedy && <WithGuideLink text={`${said(remedy)} `} />}
            {command && !remedy?.includes(command) && <code>{command}</code>}
        </small>
    );
}

function Row({ finding, alike }: { finding: Finding; alike: number }) {
    const { id, severity, text, accepted, more } = finding;
    const off = !may('Sys.Modify') && t('This needs Sys.Modify on /');
    return (
        <li>
            <div>
                <State of={accepted ? 'idle' : SHAPES[severity]} text={said(text)} />
                <Advice of={finding} />
                {more !== undefined && <small class="detail">{t('{n} more of this kind', { n: more })}</small>}
            </div>
            {!accepted && <Fix of={finding} />}
            {id !== undefined && severity !== 'unknown' && (
                <Button writes off={off} onClick={() => (accepted ? reopen(id) : accept(finding, alike))}>
                    {accepted ? t('Reopen') : t('Accept')}
                </Button>
            )}
        </li>
    );
}

function Findings({ all }: { all: readonly Finding[] }) {
    const alike = ({ kind }: Finding) => countOf(all.filter((other) => other.kind === kind && !other.accepted));
    return (
        <Card title={t('Cluster check')} icon="wrench">
            <ul class="findings">
                {all.map((finding) => (
                    <Row key={finding.id ?? finding.text} finding={finding} alike={alike(finding)} />
                ))}
            </ul>
        </Card>
    );
}

const CauseLine = ({ of: { to, text, values, finding, count } }: { of: Cause }) => (
    <li>
        <div>
            <a href={`#${to}`}>{finding ? said(text) : t(text, values)}</a>
            {count > 1 && ` (${t('{n} more of this kind', { n: count - 1 })})`}
        </div>
        {finding && <Fix of={finding} />}
    </li>
);

/** What a person at 3 a.m. has to see first; below it, on request, all findings with their remedies. */
export function Verdict() {
    const [open, setOpen] = useState(false);
    const { level, causes, accepted, promise } = verdict.value;
    const [icon, headline] = HEADLINES[level]!;
    const all = serverVerdict.value?.findings ?? [];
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
                    {promise && <p>{said(promise)}.</p>}
                    {shown.length > 0 && (
                        <ul class="findings">
                            {shown.map((cause) => (
                                <CauseLine key={cause.text + JSON.stringify(cause.values)} of={cause} />
                            ))}
                        </ul>
                    )}
                    {all.length > 0 && (
                        <Button onClick={() => setOpen(!open)}>
                            {open ? t('Hide findings') : `${t('Show findings')} (${countOf(all)})`}
                        </Button>
                    )}
                </div>
            </section>
            {open && all.length > 0 && <Findings all={all} />}
        </>
    );
}
