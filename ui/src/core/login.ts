/** What was typed at the second step, as the API takes it. Authenticators show 6 to 8 digits, often in two groups. */
export function secondFactor(typed: string): string {
    const code = typed.replace(/\s/g, '');
    return `${/^\d{6,8}$/.test(code) ? 'totp' : 'recovery'}:${code}`;
}

/** What a half ticket asks for; `locked` after too many wrong answers. */
export const challengeOf = (ticket: string): { locked?: 'totp' | 'all'; webauthn?: any } =>
    JSON.parse(decodeURIComponent(ticket.split(':')[1] ?? '').replace('!tfa!', '') || '{}');

/** `consent-text` is one line of datacenter.cfg: base64, or the words themselves. */
export function consentText(stored: string): string {
    if (!/^[A-Za-z0-9+/]+=*$/.test(stored) || stored.length % 4 !== 0) return stored;
    try {
        return new TextDecoder('utf-8', { fatal: true }).decode(
            Uint8Array.from(atob(stored), (letter) => letter.charCodeAt(0)),
        );
    } catch {
        return stored;
    }
}

export const storedConsent = (text: string): string =>
    btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
