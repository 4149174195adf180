/**
 * STAND-IN for a login: it believes any name. With a real one, `token` returns its JWT, and `idOf`
 * puts the name of the login in the rules before the user's `sub`.
 */
import { useState } from 'react'

export interface Session {
  name: string
  household: string
  /** The user has asked for a new board. A reload must not create a deleted one again. */
  isNew?: boolean
}

export const token = ({ name }: Session) => name
export const idOf = (name: string) => `token:${name}`
export const nameIn = (form: FormData, field: string) => String(form.get(field)).trim().toLowerCase()

export function useSession() {
  const [session, setSession] = useState<Session | null>(() => JSON.parse(localStorage.session ?? 'null'))
  const remember = (next: Session | null) => {
    localStorage.session = JSON.stringify(next, ['name', 'household'])
    setSession(next)
  }
  return [session, remember] as const
}

export function SignIn({ onDone }: { onDone: (session: Session) => void }) {
  const enter = (form: FormData) =>
    onDone({
      name: nameIn(form, 'name'),
      household: nameIn(form, 'household').replaceAll(' ', '-'),
      isNew: form.has('new'),
    })
  return (
    <form className="panel stack alone" action={enter}>
      <h1>Households</h1>
      <label>
        Your name <input name="name" required maxLength={30} pattern="[\p{L}\d][\p{L}\d ]*" placeholder="Ada" />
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
