import { call } from '../api/call.ts';
import { fenceNotices, type Delivery, type Notice } from '../core/notifications.ts';
import { clock } from '../core/text.ts';
import { useLoad } from '../parts/page.tsx';
import { State } from '../parts/status.tsx';
import { t } from '../words/words.ts';

/* What other pages show of notifications. */

export const loadHistory = async () => (await call('GET /cluster/notifications/history')) as unknown as Notice[];

function DeliveryState({ of: { name, state, attempts, time, error } }: { of: Delivery }) {
    if (state === 'sent')
        return <State of="ok" text={t('sent to {name} at {time}', { name, time: clock(time ?? 0) })} />;
    if (state === 'failed') return <State of="error" text={t('not sent to {name}: {error}', { name, error })} />;
    if (error === undefined) return <State of="queued" text={t('queued for {name}', { name })} />;
    return (
        <State
            of="warn"
            text={t('not yet sent to {name} after {n} {n:attempt|attempts}: {error}', { name, n: attempts, error })}
        />
    );
}

/** What became of one event, a line for each target. */
export const Deliveries = ({ of: { targets } }: { of: Notice }) => (
    <ul class="deliveries">
        {targets.map((delivery) => (
            <li key={delivery.name}>
                <DeliveryState of={delivery} />
            </li>
        ))}
        {targets.length === 0 && (
            <li>
                <State of="idle" text={t('not sent: no matcher selects a target')} />
            </li>
        )}
    </ul>
);

export function FenceDeliveries({ failover }: { failover: Parameters<typeof fenceNotices>[1] }) {
    const { data, error } = useLoad(loadHistory, [], 5000);
    if (data === undefined) return <>{error === undefined ? t('Loading…') : t('unknown')}</>;
    const notices = fenceNotices(data, failover);
    if (notices.length === 0) return <>{t('none in the history')}</>;
    return (
        <>
            {notices.map((notice) => (
                <div key={notice.id}>
                    {notice.title}
                    <Deliveries of={notice} />
                </div>
            ))}
        </>
    );
}
