import type { Wait } from '../core/doings.ts';
import { said } from '../words/words.ts';

/** What ends a wait of HA, and the command for it. */
export const Remedy = ({ wait: { remedy, command } }: { wait: Wait }) =>
    remedy === undefined ? null : (
        <p class="wrap">
            {said(remedy)}
            {command === undefined ? '.' : ': '}
            {command !== undefined && <code>{command}</code>}
        </p>
    );
