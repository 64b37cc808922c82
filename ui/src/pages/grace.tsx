import { attempt, call, may } from '../api/call.ts';
import { duration } from '../core/text.ts';
import { nodes } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { Icon } from '../parts/icon.tsx';
import { useLoad } from '../parts/page.tsx';
import { t } from '../words/words.ts';

const EVERY_MS = 2000;

const endGrace = () =>
    confirm({
        title: t('End the grace'),
        text: t(
            'The HA VMs of the missing nodes start on other nodes. Any that are only suspended there lose their memory.',
        ),
        action: t('Recover now'),
        run: () => call('POST /cluster/ha/status/end-grace'),
    });

function GraceBanner() {
    const grace = useLoad(() => attempt('GET /cluster/ha/status/grace'), [], EVERY_MS).data;
    if (!grace?.left) return null;
    return (
        <p class="banner warn" role="status">
            <Icon name="paused" />
            <span class="space">
                {t(
                    'The cluster had lost quorum, and waits for {nodes} before it recovers VMs from there: {time} left.',
                    {
                        nodes: grace.nodes.join(', '),
                        time: duration(grace.left),
                    },
                )}
            </span>
            {may('Sys.Console') && (
                <Button writes onClick={endGrace}>
                    {t('Recover now')}
                </Button>
            )}
        </p>
    );
}

/** The wait for the nodes that are missing since an outage. Only an offline node can be one. */
export const Grace = () => (nodes.value.some(({ status }) => status !== 'online') ? <GraceBanner /> : null);
