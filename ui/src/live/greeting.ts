import { signal } from '@preact/signals';
import { attempt } from '../api/call.ts';
import { offerLanguage } from '../words/words.ts';

/** What a node tells its page before anybody has logged in. */
interface Greeting {
    node: string;
    quorate: number;
    language?: string;
    'consent-text'?: string;
}
export const greeting = signal<Greeting | undefined>(undefined);

export async function greet(): Promise<void> {
    const told = (await attempt('GET /access/ticket')) as Greeting | null | undefined;
    if (!told) return;
    greeting.value = told;
    await offerLanguage(told.language);
}
