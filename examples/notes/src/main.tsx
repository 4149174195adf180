/** The frame of the app: opening the notes, and logging out. */
import { deleteDatabase } from 'harmonydb'
import { mountDevtools } from 'harmonydb/devtools'
import { useDatabase } from 'harmonydb/react'
import { StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { Backup } from './backup.tsx'
import { Notes } from './notes.tsx'
import { Refusals } from './refusals.tsx'
import { openNotes } from './schema.ts'
import { Invitation, Progress, Share, Status } from './sync.tsx'
import { Trouble } from './trouble.tsx'

function App() {
  const [isSplit, setSplit] = useState(false)
  const notes = useDatabase([], onEvent =>
    openNotes(event => {
      if (event.type === 'error' && event.error.code === 'ROOM_CONFLICT') setSplit(true)
      if (event.type === 'deleted' || (event.type === 'member' && event.change === 'joined')) setSplit(false)
      onEvent(event)
    }),
  )
  const { db } = notes
  useEffect(() => db && mountDevtools(db), [db])

  if (notes.state === 'failed') return <p role="alert">{notes.error.message}</p>
  if (notes.state === 'outdated') return <p role="alert">There is a new version. Please reload.</p>
  if (notes.state === 'deleted')
    return (
      <main className="panel stack alone">
        <h1>Logged out</h1>
        <p>Your notes are deleted from this device. Your other devices keep theirs.</p>
        <button type="button" className="primary" onClick={notes.reopen}>
          Start again
        </button>
      </main>
    )
  if (db === undefined) return null
  return (
    <>
      <header className="row">
        <div className="grow title">
          <h1>Notes</h1>
          <Status db={db} />
        </div>
        <Share db={db} />
        <Backup db={db} />
        <button type="button" onClick={logOut}>
          Log out
        </button>
      </header>
      <Progress db={db} />
      <Invitation db={db} />
      <Trouble db={db} isSplit={isSplit} onSettled={() => setSplit(false)} />
      <Refusals db={db} />
      <Notes db={db} />
    </>
  )
}

function logOut() {
  if (confirm('Delete all notes from this device? Changes that are not synced yet are lost.'))
    deleteDatabase('notes').catch(error => alert(error.message))
}

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
