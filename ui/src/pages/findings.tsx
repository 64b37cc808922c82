import { useState } from 'preact/hooks';
import { findings } from '../live/store.ts';
import { Button } from '../parts/dialog.tsx';
import { WithGuideLink } from '../parts/help.tsx';
import { Card } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';

const SHOWN_MAX = 100;

/** The result of `pvecm doctor`. Its texts are not translated. */
export function Findings() {
    const [open, setOpen] = useState(false);
    const all = findings.value;
    if (all.length === 0) return null;
    const faults = all.filter((finding) => finding.severity === 'fault').length;
    const shown = open ? all.slice(0, SHOWN_MAX) : [];
    return (
        <Card
            title={t('Cluster check')}
            icon="wrench"
            actions={
                <Button
                    onClick={() => {
                        setOpen(!open);
                    }}
                >
                    {open ? t('Hide findings') : t('Show findings')}
                </Button>
            }
        >
            <p class="muted">
                {t('{faults} {faults:fault|faults}, {n} {n:warning|warnings}', { faults, n: all.length - faults })}
            </p>
            {shown.map((finding) => (
                <p key={finding.text}>
                    <State of={finding.severity === 'fault' ? 'error' : 'warn'} bare /> {finding.text}
                    <br />
                    <span class="muted">
                        <WithGuideLink text={finding.remedy} />
                    </span>
                </p>
            ))}
            {open && all.length > SHOWN_MAX && <p class="muted">{t('{n} more', { n: all.length - SHOWN_MAX })}</p>}
        </Card>
    );
}
