/** Who lives here, who is online, and their money. These writes need the host's answer now. */
import { anyOf, type HarmonyError } from 'harmonydb'
import { useCluster, useLive, usePresence, useValue } from 'harmonydb/react'
import { useEffect, useState } from 'react'
import { idOf, nameField, nameIn } from './login.tsx'
import { columns, type Db } from './schema.ts'

export function Flatmates({ db, me }: { db: Db; me: string }) {
  const { people } = db.collections
  const flatmates = useLive(people.live({ where: { role: { not: 'moved out' } } })) ?? []
  const here = usePresence(db, 'here')
  // Without the host, nobody is known to be online or away, and nobody hears the bell.
  const isConnected = useCluster(db).health === 'ok'
  const online = isConnected ? here.map(({ who }) => who.id) : []
  const [problem, attempt] = useProblem(db)
  const [ringerId, setRingerId] = useState('')
  useEffect(() => db.presence.on('bell', (_, { who }) => setRingerId(who.id)), [db])

  const ringer = flatmates.find(({ id }) => id === ringerId)
  const isOwner = flatmates.some(({ id, role }) => id === me && role === 'owner')
  const invite = (form: FormData) => {
    const name = nameIn(form, 'flatmate')
    attempt(people.put({ id: idOf(name), name, role: 'flatmate' }))
  }
  return (
    <section className="panel stack">
      <h2>Flatmates</h2>
      {flatmates.map(({ id, name }) => (
        <div key={id} className={`row person ${online.includes(id) ? 'online' : ''}`}>
          <span className="avatar" aria-hidden>
            {name[0]}
          </span>
          <span className="grow">
            <span className="name">{name}</span>
            <small>
              {isConnected && (online.includes(id) ? 'online, ' : 'away, ')}
              <OpenCards db={db} assignee={id} /> open
            </small>
          </span>
          {isOwner && id !== me && (
            <button
              type="button"
              aria-label={`Remove ${name}`}
              onClick={() => attempt(people.update(id, { role: 'moved out' }))}
            >
              Remove
            </button>
          )}
        </div>
      ))}
      {isOwner && (
        <form className="row" action={invite}>
          <input className="grow" name="flatmate" {...nameField} placeholder="Name" aria-label="New flatmate" />
          <button type="submit">Invite</button>
        </form>
      )}
      {problem && <p role="alert">{explain(problem)}</p>}
      <button type="button" disabled={!isConnected} onClick={() => db.presence.send('bell')}>
        Ring for dinner
      </button>
      {ringer && (
        <button type="button" className="bell" onClick={() => setRingerId('')}>
          <span className="name">{ringer.name}</span> rings for dinner!
        </button>
      )}
    </section>
  )
}

const OpenCards = ({ db, assignee }: { db: Db; assignee: string }) =>
  useLive(db.collections.cards.liveCount({ where: { column: anyOf(columns.slice(0, -1)), assignee } }))

/** Additions never conflict, and the bound holds whoever reaches for the last coins. */
export function Kitty({ db }: { db: Db }) {
  const euros = useValue<number>(db, 'kitty') ?? 0
  const [problem, attempt] = useProblem(db)
  const isRefilled = problem?.code === 'BOUND' && euros >= 5
  return (
    <section className="panel stack">
      <h2>Kitty</h2>
      <output>€{euros}</output>
      <div className="row">
        <button type="button" onClick={() => attempt(db.add('kitty', 10))}>
          Put in €10
        </button>
        <button type="button" onClick={() => attempt(db.add('kitty', -5, { min: 0 }))}>
          Take €5
        </button>
      </div>
      {problem && !isRefilled && <p role="alert">{explain(problem)}</p>}
    </section>
  )
}

/** An error's `message` is for developers. Its `reason` has the words of a rule. */
function explain({ code, reason, maybeCommitted, retryable }: HarmonyError) {
  if (code === 'BOUND') return 'The kitty is empty.'
  if (maybeCommitted) return 'The server did not answer. Check whether it worked before you try again.'
  if (retryable) return 'The server did not answer, and nothing was changed.'
  return reason ?? 'That did not work.'
}

/** The error of the last write. It goes when the connection is back. */
function useProblem(db: Db) {
  const [problem, setProblem] = useState<HarmonyError>()
  const isOnline = useCluster(db).health === 'ok'
  useEffect(() => {
    if (isOnline) setProblem(undefined)
  }, [isOnline])
  const attempt = (write: Promise<unknown>) => write.then(() => setProblem(undefined), setProblem)
  return [problem, attempt] as const
}
