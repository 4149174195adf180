/** Changes that were not saved, such as offline text in a note that was deleted for good. */
import type { Draft } from 'harmonydb'
import { useLive } from 'harmonydb/react'
import type { Db, Note } from './schema.ts'

const writeOf = (draft: Draft) =>
  draft.args as { id?: string; change?: Partial<Note>; document?: Partial<Note> & { file?: File } }

/** A reload can leave a refusal for each keystroke, so a field's refusals share one notice. */
export function Refusals({ db }: { db: Db }) {
  const refused = useLive(db.drafts)?.filter(draft => draft.state === 'refused') ?? []
  const notices = new Map<string, Draft[]>()
  for (const draft of refused) {
    const { id, change } = writeOf(draft)
    const subject = change ? `${id} ${Object.keys(change)}` : draft.id
    notices.set(subject, [...(notices.get(subject) ?? []), draft])
  }
  return [...notices].map(([subject, drafts]) => <Notice key={subject} drafts={drafts} />)
}

function Notice({ drafts }: { drafts: Draft[] }) {
  const newest = drafts.at(-1)!
  const { change, document } = writeOf(newest)
  const { title, body } = change ?? document ?? {}
  const text = [title, body, document?.file?.name].join(' ').trim()
  return (
    <aside role="alert" className="panel row refusal">
      <p className="grow">
        Not saved: {newest.code === 'ABSENT' ? 'the note was deleted.' : 'please try again.'}
        {text && <q>{text}</q>}
      </p>
      <button type="button" onClick={() => drafts.map(draft => draft.dismiss())}>
        OK
      </button>
    </aside>
  )
}
