import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ApiError, keepSession, loginNeeded, resume, session } from './api/call.ts';
import { greet } from './live/greeting.ts';
import { startStore } from './live/store.ts';
import { Login } from './pages/login.tsx';
import { Shell } from './pages/shell.tsx';
import { openProblem } from './parts/dialog.tsx';
import { preferredLanguage, setLanguage } from './words/words.ts';
import { applyTheme } from './live/theme.ts';

/** Links to consoles as they are known: /?console=kvm&vmid=100&node=node1 */
if (new URLSearchParams(location.search).has('console')) location.replace(`/console.html${location.search}`);

function App() {
    const [known, setKnown] = useState(false);
    useEffect(() => void Promise.all([resume(), greet()]).then(() => setKnown(true)), []);
    useEffect(() => {
        if (session.value) startStore();
    }, [session.value === undefined]);
    /* A page under a login stays as it is: forms keep what was entered. */
    return (
        <>
            {session.value && (
                <div class="app" inert={loginNeeded.value}>
                    <Shell />
                </div>
            )}
            {(loginNeeded.value || (known && !session.value)) && <Login />}
        </>
    );
}

/* A click that nobody waits for can be refused, too. */
addEventListener('unhandledrejection', (event) => {
    if (!(event.reason instanceof ApiError)) return;
    event.preventDefault();
    openProblem(event.reason);
});

keepSession();
applyTheme();
void setLanguage(preferredLanguage()).then(() => render(<App />, document.getElementById('app')!));
