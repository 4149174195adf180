/** The frame of the app: signing in, opening the household's room, and what keeps a user out. */
import { deleteDatabase, openDatabase } from 'harmonydb'
import { mountDevtools } from 'harmonydb/devtools'
import { useCluster, useDatabase, useLive } from 'harmonydb/react'
import { type ReactNode, StrictMode, useEffect } from 'react'
import { createRoot } from 'react-dom/client'
import type rules from '../server/rules.ts'
import { Board } from './board.tsx'
import { Flatmates, Kitty } from './flatmates.tsx'
import { idOf, type Session, SignIn, token, useSession } from './login.tsx'
import { collections, type Db } from './schema.ts'

function App() {
  const [session, setSession] = useSession()
  return session ? <Entrance session={session} signOut={() => setSession(null)} /> : <SignIn onDone={setSession} />
}

interface Visit {
  session: Session
  signOut: () => void
}

/** Each user has a copy of their own on a shared device. */
const copyOf = ({ name, household }: Session) => `${name}@${household}`

function Entrance({ session, signOut }: Visit) {
  const home = useDatabase([session], onEvent =>
    openDatabase<typeof rules>({
      name: copyOf(session),
      cluster: {
        host: '/db',
        room: session.household,
        user: idOf(session.name), // the copy opens also while a real login cannot be reached
        token: () => token(session),
        create: session.isNew === true,
      },
      collections,
      offline: true,
      onEvent,
    }),
  )
  useEffect(() => home.db && mountDevtools(home.db), [home.db])

  switch (home.state) {
    case 'opening':
      return null
    case 'open':
      return <Home db={home.db} session={session} signOut={signOut} />
    case 'outdated':
      return (
        <Notice title="There is a new version" button="Reload" onClick={() => location.reload()}>
          Your changes are kept.
        </Notice>
      )
    case 'deleted':
      return (
        <Notice title="Goodbye" button="Sign out" onClick={signOut}>
          The board is deleted from this device.
        </Notice>
      )
    case 'failed':
      if (home.error.code === 'ABSENT')
        return (
          <Notice title="There is no such board" button="Sign out" onClick={signOut}>
            Check the name of your household, or choose “New board”.
          </Notice>
        )
      return (
        <Notice title="The door is closed" button="Sign out" onClick={signOut}>
          {home.error.code === 'FORBIDDEN' ? `Ask the owner to add “${session.name}”, and reload.` : home.error.message}
        </Notice>
      )
  }
}

function Home({ db, session, signOut }: Visit & { db: Db }) {
  const { health, access } = useCluster(db)
  const drafts = useLive(db.drafts) ?? []
  const refused = drafts.filter(draft => draft.state === 'refused')
  const waiting = drafts.length - refused.length
  const me = idOf(session.name)

  if (access === false)
    return (
      <Notice title="You have moved out" button="Delete the board here" onClick={() => deleteDatabase(copyOf(session))}>
        This device gets no more changes.
      </Notice>
    )
  return (
    <>
      <header className="row">
        <div className="grow">
          <h1>{session.household.replaceAll('-', ' ')}</h1>
          {health === 'ok' ? (
            <p role="status" className="online">
              Online
            </p>
          ) : (
            <p role="status">Offline, {waiting} to send</p>
          )}
        </div>
        <button type="button" onClick={signOut}>
          Sign out
        </button>
      </header>
      <div className="home">
        <main className="stack">
          {refused.map(({ id, code, dismiss }) => (
            <p key={id} role="alert" className="row">
              Not saved: {code === 'ABSENT' ? 'the card was deleted.' : 'that change is not allowed.'}{' '}
              <button type="button" onClick={dismiss}>
                OK
              </button>
            </p>
          ))}
          <Board db={db} me={me} />
        </main>
        <aside className="stack">
          <Flatmates db={db} me={me} />
          <Kitty db={db} />
        </aside>
      </div>
    </>
  )
}

const Notice = (props: { title: string; children: ReactNode; button: string; onClick: () => void }) => (
  <main className="panel stack alone">
    <h2>{props.title}</h2>
    <p>{props.children}</p>
    <button type="button" className="primary" onClick={props.onClick}>
      {props.button}
    </button>
  </main>
)

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
