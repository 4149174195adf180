/** Syncing with other devices. The notes themselves need no change for it. */
import { useCluster, useLive } from 'harmonydb/react'
import { useState } from 'react'
import { renderSVG } from 'uqr'
import { Dialog } from './dialog.tsx'
import type { Db } from './schema.ts'

export function Status({ db }: { db: Db }) {
  const { health, members, witness } = useCluster(db)
  const waiting = useLive(db.drafts)?.filter(draft => draft.state !== 'refused').length
  const others = members.filter(member => member.state === 'connected').length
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

export function Share({ db }: { db: Db }) {
  const [address, setAddress] = useState('')
  // The witness keeps the notes, encrypted, so the devices need not be on together.
  const share = () =>
    db.cluster.share({ via: '/signal', witness: true }).then(
      link => setAddress(new URL(`#${link}`, location.href).href),
      error => alert(error.message),
    )
  return (
    <>
      <button type="button" onClick={share}>
        Sync to my phone
      </button>
      {address && (
        <Dialog onClose={() => setAddress('')}>
          <h2>Open this on your phone</h2>
          <img src={`data:image/svg+xml,${encodeURIComponent(renderSVG(address))}`} alt="The address as a QR code" />
          <input name="address" aria-label="Address" readOnly value={address} onFocus={e => e.target.select()} />
          <small>Anybody with this address can read and change your notes. Treat it as a password.</small>
          <button type="button" className="primary" onClick={() => setAddress('')}>
            Done
          </button>
        </Dialog>
      )}
    </>
  )
}

/** It asks first, because the sender of a link gets the notes of this device, too. */
export function Invitation({ db }: { db: Db }) {
  const [link, setLink] = useState(location.hash)
  const [news, setNews] = useState('')
  const close = () => {
    history.replaceState(null, '', location.pathname)
    setLink('')
  }
  const join = () => {
    setNews('Looking for your notes…')
    db.cluster.join(link, { onConflict: 'merge' }).then(close, error => setNews(error.message))
  }
  if (link === '') return null
  return (
    <Dialog onClose={close}>
      <h2>Sync with the device that made this link?</h2>
      <p>{news || 'Both will have the notes of both.'}</p>
      <div className="row">
        <button type="button" className="primary" onClick={join}>
          Sync both
        </button>
        <button type="button" onClick={close}>
          Not now
        </button>
      </div>
    </Dialog>
  )
}

/** Such as an offline change to a note that another device has deleted. */
export function Refusals({ db }: { db: Db }) {
  const refused = useLive(db.drafts)?.filter(draft => draft.state === 'refused') ?? []
  if (refused.length === 0) return null
  return (
    <p role="alert" className="row tags">
      Not saved: {refused[0]?.reason}
      <button type="button" onClick={() => refused.map(draft => draft.dismiss())}>
        OK
      </button>
    </p>
  )
}
