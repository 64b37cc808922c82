/** What a console shows, and what can be done with it once it is there. */
export interface Where {
    kind: string;
    node: string;
    vmid: number | undefined;
}
export interface Control {
    text: string;
    run: () => void;
    /** of a switch */
    isOn?: () => boolean;
}
export interface Screen {
    close(): void;
    buttons: Control[];
}

/** Told when a console is gone; `ended`: in order, and nobody waits for it to come back. */
export type Lost = (why: string, ended?: boolean) => void;

/** The websocket behind a ticket of vncproxy or termproxy; `path` is the guest's or the node's. */
export const socketUrl = (path: string, port: string, ticket: string) =>
    `wss://${location.host}/api2/json${path}/vncwebsocket?port=${encodeURIComponent(port)}&vncticket=${encodeURIComponent(ticket)}`;
