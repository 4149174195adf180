/**
 * STAND-IN for a login: it believes any name. With a real one, `token` returns its JWT, and `idOf`
 * puts the name of the login in the rules before the user's `sub`.
 */
import { useMemo, useSyncExternalStore } from 'react'

export interface Session {
  name: string
  household: string
  /** The user has asked for a new board. */
  isNew?: boolean
  /** The user has signed out, and the copy is not deleted yet. */
  isEnding?: boolean
}

export const token = ({ name }: Session) => name
export const idOf = (name: string) => `token:${name}`
export const nameIn = (form: FormData, field: string) =>
  String(form.get(field)).trim().replace(/\s+/g, ' ').toLowerCase()

/** For signing in and for inviting, so that every invited name can sign in. */
export const nameField = { required: true, maxLength: 30, pattern: '.*\\S.*', title: 'Enter a name' }

/** All tabs share one session, so they sign in and out together. */
export function useSession() {
  const stored = useSyncExternalStore(subscribe, () => localStorage.getItem('session'))
  return useMemo((): Session | null => JSON.parse(stored ?? 'null'), [stored])
}

export const sessionNow = (): Session | null => JSON.parse(localStorage.getItem('session') ?? 'null')

export function setSession(session: Session | null) {
  localStorage.setItem('session', JSON.stringify(session))
  dispatchEvent(new Event('storage')) // the browser tells only the other tabs
}

/**
 * `storage` reports what other tabs write. A page that the user has left and returns to missed it.
 */
function subscribe(onChange: () => void) {
  const events = ['storage', 'pageshow']
  for (const event of events) addEventListener(event, onChange)
  return () => {
    for (const event of events) removeEventListener(event, onChange)
  }
}

export function SignIn() {
  const enter = (form: FormData) =>
    setSession({
      name: nameIn(form, 'name'),
      household: nameIn(form, 'household').replaceAll(' ', '-'),
      isNew: form.has('new'),
    })
  return (
    <form className="panel stack alone" action={enter}>
      <h1>Households</h1>
      <label>
        Your name <input name="name" {...nameField} placeholder="Ada" />
      </label>
      <label>
        Your household{' '}
        <input
          name="household"
          required
          maxLength={30}
          pattern="[A-Za-z0-9][A-Za-z0-9 ]*"
          title="Letters from a to z, digits and spaces"
          placeholder="Elm Street"
        />
      </label>
      <button type="submit" className="primary">
        Come in
      </button>
      <button type="submit" name="new" value="yes">
        New board
      </button>
      <small>You own the boards that you create. This login is a stand-in: it asks for no password.</small>
    </form>
  )
}
