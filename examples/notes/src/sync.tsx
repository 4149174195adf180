/** Syncing with other devices. The notes themselves need no change for it. */
import type { HarmonyError } from 'harmonydb'
import { useCluster, useLive } from 'harmonydb/react'
import { useEffect, useRef, useState } from 'react'
import { renderSVG } from 'uqr'
import { Dialog } from './dialog.tsx'
import { mergeNotes } from './merge.ts'
import type { Db } from './schema.ts'

export function Status({ db }: { db: Db }) {
  const { health, members, merge, witness } = useCluster(db)
  const waiting = useLive(db.drafts)?.filter(draft => draft.state !== 'refused').length
  const others = members.filter(member => member.state === 'connected').length
  if (merge && health !== 'no-quorum' && health !== 'left') return <p role="status">Syncing, keep the app open</p>
  if (health === 'solo') return <p role="status">On this device</p>
  if (health === 'electing') return <p role="status">Connecting…</p>
  if (health !== 'ok') return <p role="status">Not synced{waiting ? ', changes wait here' : ''}</p>
  if (witness === 'full') return <p role="status">The server is full. Delete some notes</p>
  if (witness === 'joining' || waiting) return <p role="status">Syncing, keep the app open</p>
  if (witness !== 'ok' && others === 0) return <p role="status">No other device is online</p>
  return (
    <p role="status" className="online">
      Synced{others > 0 && ` on ${others + 1} devices`}
    </p>
  )
}

/** A large photo, or the first sync. Both go on after a reload. */
export function Progress({ db }: { db: Db }) {
  const { up, down } = useCluster(db).transfers ?? {}
  const transfer = up ?? down
  if (transfer === undefined) return null
  return (
    <label className="row transfer">
      <small>
        {up ? 'Sending' : 'Receiving'} {megabytes(transfer.done)} of {megabytes(transfer.total)} MB
      </small>
      <progress className="grow" value={transfer.done} max={transfer.total} />
    </label>
  )
}

const megabytes = (bytes: number) => (bytes / 1e6).toFixed(1)

const headings = {
  sharing: 'Open this on your phone',
  moving: 'Making a new address…',
  moved: 'Open this new address on each device that you still have',
}

/** The lost device may have the vote, or its finder may have moved the notes first. */
const lockOut = (db: Db) =>
  db.cluster.move().catch(error => {
    if (!confirm('The old address could not be closed. Make a new one with the notes of this device?')) throw error
    return db.cluster.move({ force: true })
  })

export function Share({ db }: { db: Db }) {
  const [address, setAddress] = useState('')
  const [stage, setStage] = useState<'sharing' | 'moving' | 'moved'>('sharing')
  const show = (link: string) => setAddress(new URL(`#${link}`, location.href).href)
  // The witness keeps the notes, encrypted, so the devices need not be on together.
  const share = () => db.cluster.share({ via: '/signal', witness: true }).then(show, error => alert(error.message))
  const move = async () => {
    if (!confirm('Lock the lost device out? Your other devices will need the new address.')) return
    setStage('moving')
    try {
      show(await lockOut(db))
      setStage('moved')
    } catch (error) {
      alert((error as Error).message)
      setStage('sharing')
    }
  }
  const close = () => {
    setAddress('')
    setStage('sharing')
  }
  return (
    <>
      <button type="button" onClick={share}>
        Sync to my phone
      </button>
      {address && (
        <Dialog onClose={close}>
          <h2>{headings[stage]}</h2>
          <img src={`data:image/svg+xml,${encodeURIComponent(renderSVG(address))}`} alt="The address as a QR code" />
          <input name="address" aria-label="Address" readOnly value={address} onFocus={e => e.target.select()} />
          <small>Anybody with this address can read and change your notes. Treat it as a password.</small>
          <div className="row">
            <button type="button" disabled={stage !== 'sharing'} onClick={move}>
              I have lost a device
            </button>
            <span className="grow" />
            <button type="button" className="primary" onClick={close}>
              Done
            </button>
          </div>
        </Dialog>
      )}
    </>
  )
}

const looking = 'Looking for your notes…'
const linkInAddress = () => (location.hash.includes('#hl1_') ? location.hash : '')

const forgetLink = () => history.replaceState(null, '', location.pathname)

/** It asks first, because the sender of a link gets the notes of this device, too. */
export function Invitation({ db }: { db: Db }) {
  const [link, setLink] = useState(linkInAddress)
  const [news, setNews] = useState('')
  const [isAside, setAside] = useState(false)
  const joining = useRef<AbortController>(undefined)
  // A link that is opened in this tab loads no new page.
  useEffect(() => {
    const look = () => setLink(linkInAddress())
    addEventListener('hashchange', look)
    return () => removeEventListener('hashchange', look)
  }, [])
  const close = () => {
    joining.current?.abort()
    forgetLink()
    setLink('')
    setNews('')
    setAside(false)
  }
  const join = () => {
    setNews(looking)
    joining.current = new AbortController()
    const { signal } = joining.current
    joinWithNotes(db, link, signal).then(close, error => {
      if (signal.aborted) return
      // The database has forgotten the link, so the address keeps it for another try.
      history.replaceState(null, '', link)
      setNews(error.message)
      setAside(false)
    })
  }
  // The database remembers the link, so the sync goes on after a reload, without a question.
  const keepWriting = () => {
    forgetLink()
    setAside(true)
  }
  if (link === '' || isAside) return null
  return (
    <Dialog onClose={close}>
      <h2>Sync with the device that made this link?</h2>
      <p>{news || 'Both will have the notes of both.'}</p>
      <Progress db={db} />
      <div className="row">
        <button type="button" className="primary" onClick={news === looking ? keepWriting : join}>
          {news === looking ? 'Keep writing' : 'Sync both'}
        </button>
        <button type="button" onClick={close}>
          Not now
        </button>
      </div>
    </Dialog>
  )
}

async function joinWithNotes(db: Db, link: string, signal: AbortSignal) {
  const { cluster } = db
  const isShared = cluster.status().room !== undefined
  try {
    await (isShared ? cluster.join(link, { onConflict: 'fail', signal }) : mergeNotes(db, link, signal))
  } catch (error) {
    const { code, message } = error as HarmonyError
    if (isShared && code === 'ROOM_CONFLICT') {
      if (!confirm('Some changes here may be from the lost device. Bring them along?')) throw error
    } else if (message.includes('leave') && code === 'VALIDATION') {
      if (!confirm('This device syncs under another address. Switch to the new one?')) throw error
      await cluster.leave()
    } else throw error
    await mergeNotes(db, link, signal)
  }
}
