/**
 * The frame of the app: signing in and out, opening the household's room, and what keeps a user
 * out.
 */
import { type Draft, deleteDatabase, type HarmonyError, openDatabase } from 'harmonydb'
import { mountDevtools } from 'harmonydb/devtools'
import { useCluster, useDatabase, useLive } from 'harmonydb/react'
import { type ReactNode, StrictMode, useEffect } from 'react'
import { createRoot } from 'react-dom/client'
import type rules from '../server/rules.ts'
import { Board } from './board.tsx'
import { Flatmates, Kitty } from './flatmates.tsx'
import { idOf, type Session, SignIn, sessionNow, setSession, token, useSession } from './login.tsx'
import { collections, type Db } from './schema.ts'

/**
 * Each user has a copy of their own on a shared device. Once it has opened, `localStorage` has a
 * note under the same name, which says whether the user lives here.
 */
const copyOf = ({ name, household }: Session) => `${name}@${household}`

/** The session ends last, so no tab looks signed out while the copy is still there. */
async function endSession(session: Session) {
  setSession({ ...session, isEnding: true }) // first, so that no tab opens the copy again
  try {
    await deleteDatabase(copyOf(session))
    localStorage.removeItem(copyOf(session))
  } catch {
    if (!confirm('The board could not be deleted from this device. Sign out anyway?')) return
  }
  if (sessionNow()?.isEnding) setSession(null)
}

function App() {
  const session = useSession()
  if (!session) return <SignIn />
  if (session.isEnding)
    return (
      <Notice title="Signing out…" button="Try again" onClick={() => endSession(session)}>
        The board is still on this device. If this takes long, close the other tabs of this app.
      </Notice>
    )
  const signOut = (question: string | false) => {
    if (!question || confirm(`${question} Sign out anyway?`)) endSession(session)
  }
  return <Entrance session={session} signOut={signOut} />
}

interface Visit {
  session: Session
  /** Deletes the copy with its pending changes. If there is a question, the user must agree. */
  signOut: (question: string | false) => void
}

function Entrance({ session, signOut }: Visit) {
  const hasCopy = () => localStorage.getItem(copyOf(session)) !== null
  const home = useDatabase([session], onEvent =>
    openDatabase<typeof rules>({
      name: copyOf(session),
      cluster: {
        host: '/db',
        room: session.household,
        user: idOf(session.name), // the copy opens also while a real login cannot be reached
        token: () => token(session),
        create: session.isNew === true && !hasCopy(), // a reload must not create a deleted board again
      },
      collections,
      offline: true,
      onEvent,
    }),
  )
  useEffect(() => home.db && mountDevtools(home.db), [home.db])

  if (home.state === 'open') return <Home db={home.db} session={session} signOut={signOut} />
  if (home.state === 'outdated')
    return (
      <Notice title="There is a new version" button="Reload" onClick={() => location.reload()}>
        Your changes are kept.
      </Notice>
    )
  if (home.state === 'deleted')
    return (
      <Notice title="The board was closed" button="Open it again" onClick={home.reopen}>
        It is no longer on this device.
      </Notice>
    )
  const [title, text] = home.state === 'failed' ? explain(home.error, session) : ['Opening the board…', 'One moment.']
  // Only an open database can count its pending changes.
  const leave = () => signOut(hasCopy() && 'Any changes that were not sent will be lost.')
  return (
    <Notice title={title} button="Sign out" onClick={leave}>
      {text}
    </Notice>
  )
}

/** An error's `message` is for developers, so the page has its own words. */
function explain({ code, retryable }: HarmonyError, { name }: Session): [title: string, text: string] {
  if (code === 'ABSENT') return ['There is no such board', 'Check the name of your household, or choose “New board”.']
  if (code === 'FORBIDDEN') return ['The door is closed', `Ask the owner to add “${name}”, and reload.`]
  if (retryable) return ['No connection', 'The board will open as soon as the server answers.']
  return ['The board did not open', 'Reload this page, or sign in again.']
}

/** Only the host knows `access`, so the device remembers its last answer for offline starts. */
function useHasMovedOut(db: Db, copy: string) {
  const { health, access } = useCluster(db)
  const hasMovedOut = access === false || (health !== 'ok' && localStorage.getItem(copy) === 'moved out')
  useEffect(() => localStorage.setItem(copy, hasMovedOut ? 'moved out' : 'lives here'), [copy, hasMovedOut])
  return hasMovedOut
}

function Home({ db, session, signOut }: Visit & { db: Db }) {
  const { health } = useCluster(db)
  const hasMovedOut = useHasMovedOut(db, copyOf(session))
  const drafts = useLive(db.drafts)
  if (!drafts) return null

  const refusals = drafts
    .filter(draft => draft.state === 'refused')
    .map(draft => <Refusal key={draft.id} draft={draft} />)
  const waiting = drafts.length - refusals.length
  const leave = () => signOut(waiting > 0 && `${waiting} of your changes will be lost, because they were not sent.`)
  const me = idOf(session.name)

  if (hasMovedOut)
    return (
      <Notice title="You have moved out" button="Sign out" onClick={leave}>
        <p>This device gets no more changes. Signing out deletes the board from it.</p>
        {refusals}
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
        <button type="button" onClick={leave}>
          Sign out
        </button>
      </header>
      <div className="home">
        <main className="stack">
          {refusals}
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

function Refusal({ draft }: { draft: Draft }) {
  const title = (draft.args as { document?: { title?: string } }).document?.title
  return (
    <p role="alert" className="row">
      Not saved: {title ? `the card “${title}”.` : 'a change to a card.'}
      {draft.code === 'ABSENT' && !title && ' The card was deleted.'}{' '}
      <button type="button" onClick={draft.dismiss}>
        OK
      </button>
    </p>
  )
}

const Notice = (props: { title: string; children: ReactNode; button: string; onClick: () => void }) => (
  <main className="panel stack alone">
    <h2>{props.title}</h2>
    <div className="stack">{props.children}</div>
    <button type="button" className="primary" onClick={props.onClick}>
      {props.button}
    </button>
  </main>
)

// The tab that began a sign-out may have been closed too early.
const lastSession = sessionNow()
if (lastSession?.isEnding) endSession(lastSession)

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
