import { challengeOf } from '../core/login.ts';

/* Keys of the browser and of the device (WebAuthn): the API speaks base64url, browsers take bytes. */

const bytes = (text: string) =>
    Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (letter) => letter.charCodeAt(0));
const text = (buffer: ArrayBuffer) =>
    btoa(String.fromCharCode(...new Uint8Array(buffer)))
        .replaceAll('+', '-')
        .replaceAll('/', '_')
        .replace(/=+$/, '');
const known = (list: { type: 'public-key'; id: string }[] = []) => list.map((one) => ({ ...one, id: bytes(one.id) }));

export interface KeyRequest {
    publicKey: any;
}

/** @options: what POST /access/tfa answers as `challenge`. Returns its `value`. */
export async function makeKey(options: string): Promise<string> {
    const { publicKey } = JSON.parse(options) as KeyRequest;
    const made = (await navigator.credentials.create({
        publicKey: {
            ...publicKey,
            challenge: bytes(publicKey.challenge),
            user: { ...publicKey.user, id: bytes(publicKey.user.id) },
            excludeCredentials: known(publicKey.excludeCredentials),
        },
    })) as PublicKeyCredential;
    const { clientDataJSON, attestationObject } = made.response as AuthenticatorAttestationResponse;
    return JSON.stringify({
        id: made.id,
        type: made.type,
        response: { clientDataJSON: text(clientDataJSON), attestationObject: text(attestationObject) },
    });
}

/** What a key may answer to a half ticket; nothing if the user has none. */
export function requestOf(ticket: string): KeyRequest | undefined {
    return challengeOf(ticket).webauthn;
}

/** The password of the second step of a login. */
export async function useKey({ publicKey }: KeyRequest): Promise<string> {
    const used = (await navigator.credentials.get({
        publicKey: {
            ...publicKey,
            challenge: bytes(publicKey.challenge),
            allowCredentials: known(publicKey.allowCredentials),
        },
    })) as PublicKeyCredential;
    const { clientDataJSON, authenticatorData, signature } = used.response as AuthenticatorAssertionResponse;
    const response = {
        clientDataJSON: text(clientDataJSON),
        authenticatorData: text(authenticatorData),
        signature: text(signature),
    };
    return `webauthn:${JSON.stringify({ id: used.id, type: used.type, response })}`;
}
