import type { ComponentType } from 'preact';
import { Show, useLoad } from './page.tsx';

/** A page whose code is fetched when it is first shown: lazy(async () => (await import('./x.tsx')).X). */
export function lazy<Props extends object>(load: () => Promise<ComponentType<Props>>) {
    return function Lazy(props: Props) {
        const loaded = useLoad(async () => ({ Page: await load() }));
        return <Show of={loaded}>{({ Page }) => <Page {...props} />}</Show>;
    };
}
