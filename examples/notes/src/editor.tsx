/** The editor of a note. Each change is a draft that keeps what other devices have changed. */
import { arrayRemove, arrayUnion, type HarmonyError } from 'harmonydb'
import { useField, useLive, useObjectUrl } from 'harmonydb/react'
import { useEffect, useRef, useState } from 'react'
import { Dialog } from './dialog.tsx'
import { type Db, mutators, type Note } from './schema.ts'

type Change = Parameters<Db['draft']['notes']['update']>[1]

export function Editor({ db, note, isNew, onClose }: { db: Db; note: Note; isNew: boolean; onClose: () => void }) {
  const { draft } = db
  const photos = useLive(db.collections.photos.live({ where: { note: note.id }, orderBy: 'addedMs' }))
  const seen = { note, photoIds: photos?.map(({ id }) => id) ?? [] }
  const [typedTags, setTypedTags] = useState('')
  const [problem, setProblem] = useState<string>()
  const isStored = useRef(!isNew)

  // The first edit stores a new note. Each edit takes the note out of the trash.
  const change = (fields: Change) => {
    if (!isStored.current) draft.notes.insert(note)
    isStored.current = true
    return draft.notes.update(note.id, { ...fields, deleted: false })
  }
  const title = useField([note.id], note.title, title => change({ title }), { merge: true })
  const body = useField([note.id], note.body, body => change({ body }), { merge: true })
  const error = title.error ?? body.error

  const addTags = () => {
    const tags = typedTags.match(/[^\s,#][^\s,]*/g)
    if (tags) change({ tags: arrayUnion(...new Set(tags)) })
    setTypedTags('')
  }
  // Until they are added, typed tags are only in this page, so the browser asks before it leaves.
  useEffect(() => {
    const ask = (event: Event) => event.preventDefault()
    if (typedTags.trim()) addEventListener('beforeunload', ask)
    return () => removeEventListener('beforeunload', ask)
  }, [typedTags])
  const attach = (input: HTMLInputElement) => {
    try {
      change({})
      for (const file of input.files ?? []) draft.photos.insert({ note: note.id, file })
      setProblem(undefined)
    } catch (error) {
      setProblem((error as HarmonyError).issues?.[0]?.message ?? String(error))
    }
    input.value = ''
  }
  const close = () => {
    addTags()
    const isEmpty = !note.title && !note.body && note.tags.length === 0 && photos?.length === 0
    if (isNew && isStored.current && isEmpty) db.mutate.purge(seen)
    onClose()
  }
  const trash = () => {
    db.mutate.trash(seen)
    onClose()
  }
  const purge = () => {
    if (!confirm('Delete this note on all devices? This cannot be undone.')) return
    db.mutate.purge(seen)
    onClose()
    if (db.cluster.status().witness !== 'full') return
    // A transaction passes the photo that waits for space, so that photo is not refused.
    db.transaction(async tx => {
      await mutators.trash(tx, seen)
      await mutators.purge(tx, seen)
    }).catch(error => alert(error.message))
  }

  return (
    <Dialog onClose={close}>
      {/* Two edits of one phrase give two lines, which an <input> would run together. */}
      <textarea name="title" placeholder="Title" aria-label="Title" {...title.input} />
      <textarea name="body" placeholder="Write something" aria-label="Text" rows={6} {...body.input} />
      {error && <p role="alert">Not saved: {error.message}</p>}
      <div className="row tags">
        {note.tags.map(tag => (
          <button
            type="button"
            key={tag}
            aria-label={`Remove the tag ${tag}`}
            onClick={() => change({ tags: arrayRemove(tag) })}
          >
            #{tag} ×
          </button>
        ))}
        <input
          name="tags"
          placeholder="Add tags, such as: travel food"
          aria-label="Tags"
          value={typedTags}
          onChange={e => setTypedTags(e.target.value)}
          onKeyDown={e => e.key === 'Enter' && !e.nativeEvent.isComposing && addTags()}
        />
      </div>
      {photos?.map(({ id, file }) => (
        <div key={id} className="row photo">
          <Photo file={file} />
          <button type="button" onClick={() => draft.photos.delete(id)}>
            Remove photo
          </button>
        </div>
      ))}
      <input type="file" accept="image/*" aria-label="Photo" onChange={e => attach(e.target)} />
      {problem && <p role="alert">{problem}</p>}
      {note.deleted && <p className="trashed">This note is in the trash.</p>}
      <div className="row">
        <button type="button" disabled={photos === undefined} onClick={note.deleted ? purge : trash}>
          {note.deleted ? 'Delete for good' : 'Delete'}
        </button>
        {note.deleted && (
          <button type="button" onClick={() => change({})}>
            Restore
          </button>
        )}
        <span className="grow" />
        <button type="button" className="primary" onClick={close}>
          Done
        </button>
      </div>
    </Dialog>
  )
}

export function Photo({ file }: { file: File | undefined }) {
  const url = useObjectUrl(file)
  return url && <img src={url} alt={file?.name} />
}
