/** Who lives here, who is online, and their money. These writes need the host's answer now. */
import { anyOf, type HarmonyError } from 'harmonydb'
import { useLive, usePresence, useValue } from 'harmonydb/react'
import { useEffect, useState } from 'react'
import { idOf, nameIn } from './login.tsx'
import { columns, type Db } from './schema.ts'

export function Flatmates({ db, me }: { db: Db; me: string }) {
  const { people } = db.collections
  const flatmates = useLive(people.live({ where: { role: { not: 'moved out' } } })) ?? []
  const online = usePresence(db, 'here').map(({ who }) => who.id)
  const [problem, attempt] = useProblem()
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
              {online.includes(id) ? 'online' : 'away'}, <OpenCards db={db} assignee={id} /> open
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
          <input
            className="grow"
            name="flatmate"
            required
            maxLength={30}
            placeholder="Name"
            aria-label="New flatmate"
          />
          <button type="submit">Invite</button>
        </form>
      )}
      {problem && <p role="alert">{problem}</p>}
      <button type="button" onClick={() => db.presence.send('bell')}>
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
  const [problem, attempt] = useProblem()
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
      {problem && <p role="alert">{problem}</p>}
    </section>
  )
}

const sentences: Partial<Record<HarmonyError['code'], string>> = {
  BOUND: 'The kitty is empty.',
  TIMEOUT: 'This needs a connection.',
}

function useProblem() {
  const [problem, setProblem] = useState('')
  const attempt = (write: Promise<unknown>) =>
    write.then(
      () => setProblem(''),
      (error: HarmonyError) => setProblem(error.reason ?? sentences[error.code] ?? error.message),
    )
  return [problem, attempt] as const
}
