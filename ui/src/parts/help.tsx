import { guideAddress, helpTopic } from '../core/help.ts';
import { path } from '../live/route.ts';
import { t } from '../words/words.ts';
import { Icon } from './icon.tsx';

/** Opens the guide in a new browser tab. `base` is the route of the page, such as "/guest/100". */
export function Help({ base, tab }: { base: string; tab?: string }) {
    const steps = base.split('/').slice(1);
    const part = path.value[steps.length + 1];
    return (
        <a
            class="button quiet"
            href={guideAddress(helpTopic(steps[0]!, tab, part))}
            target="_blank"
            rel="help"
            aria-label={t('Help')}
        >
            <Icon name="unknown" />
            <span>{t('Help')}</span>
        </a>
    );
}
