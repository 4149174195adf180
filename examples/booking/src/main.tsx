/** The frame of the app. The page is a guest: it gets only what the rules let this user read. */
import { openDatabase } from 'harmonydb'
import { mountDevtools } from 'harmonydb/devtools'
import { useDatabase } from 'harmonydb/react'
import { StrictMode, useEffect } from 'react'
import { createRoot } from 'react-dom/client'
import type rules from '../server/rules.ts'
import { collections, room, seatsMax } from './schema.ts'
import { StandInNote, useLogin } from './stand-ins.tsx'
import { Workshops } from './workshops.tsx'

function App() {
  const { user, token, form } = useLogin()
  const studio = useDatabase([user], onEvent =>
    openDatabase<typeof rules>({
      name: 'booking',
      cluster: { host: '/db', room, user, token, create: true },
      collections,
      onEvent,
    }),
  )
  useEffect(() => studio.db && mountDevtools(studio.db), [studio.db])
  return (
    <>
      <header className="row">
        <div className="grow">
          <h1>Clay Street Studio</h1>
          <small>Evening workshops for {seatsMax} people</small>
        </div>
        {form}
      </header>
      {studio.state === 'open' && <Workshops db={studio.db} isSignedIn={user !== null} />}
      {studio.state === 'opening' && <p role="status">Loading…</p>}
      {studio.state === 'failed' && (
        <p role="alert">
          {studio.error.retryable
            ? 'The studio does not answer. This page keeps trying.'
            : 'The workshops did not load. Reload this page, or sign in again.'}
        </p>
      )}
      {studio.state === 'outdated' && <p role="alert">There is a new version. Please reload.</p>}
      <footer>
        <StandInNote />
      </footer>
    </>
  )
}

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
