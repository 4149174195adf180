/** A user who types into the essay, through the code of `useField` with `merge`. */
import { FieldDriver } from '../../../integrations/bindings/field.ts'
import type { Draft } from '../../../src/api/types.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { Typed, View } from './app.ts'
import type { Context } from './context.ts'
import { essayId } from './essay.ts'
import type { Typing } from './oracle/history.ts'
import { entryOf, partsOf, wordsOf } from './oracle/words.ts'
import { type Release, versionsOf } from './releases.ts'
import { numbered } from './versions.ts'

interface TypistsPage {
  readonly viewer: { readonly release: Release }
  type(draw: () => Typed): void
}

/** A text is lost only after a failed call or a refusal, which the oracle judges. */
const options = { merge: true, onLost() {} }

export class EssayTypist {
  private readonly context: Context
  private readonly page: TypistsPage
  private readonly view: View
  private readonly field: FieldDriver
  private readonly typing: Typing = { typed: new Set(), deleted: new Set(), saves: [] }
  /** Only drafts of one kind fold, so a field keeps to one. */
  private readonly call: 'update' | 'upsert'

  constructor(context: Context, page: TypistsPage, view: View) {
    this.context = context
    this.page = page
    this.view = view
    this.call = context.history.typings.push(this.typing) % 3 === 0 ? 'upsert' : 'update'
    this.field = new FieldDriver(view.essay, this.save, options)
    this.field.startTimer = (ms, run) => {
      let due: typeof run | undefined = run
      context
        .sleep(ms)
        .then(() => due?.())
        .catch(context.crash)
      return () => {
        due = undefined
      }
    }
    this.field.subscribe(() => {})
  }

  render(): void {
    this.field.receive(this.view.essay, this.save, options)
  }

  /** One keystroke adds a whole new word, or deletes one. The empty essay gets an entry. */
  press(random: SeededRandom): void {
    if (this.view.essay === undefined) return
    this.render()
    const { context, field, typing } = this
    const parts = partsOf(field.current().text)
    const at = random.chance(0.4) ? parts.length : random.below(parts.length + 1)
    if (at < parts.length && random.chance(0.25)) {
      for (const word of wordsOf(parts.splice(at, 1).join(''))) typing.deleted.add(word)
    } else {
      const word = `w${context.history.typings.reduce((sum, { typed }) => sum + typed.size, 1)}`
      const blank = random.pick([' ', ' ', '\n'])
      typing.typed.add(word)
      if (parts.length > 0) parts.splice(at, 0, `${/\S$/.test(parts[at - 1] ?? '') ? ' ' : ''}${word}${blank}`)
      else {
        // Without a line break at its end, the entry replaces the essay's empty line.
        parts.push(`${entryOf(word)} `)
        typing.typed.add(`${word}-end`)
      }
    }
    field.set(parts.join(''))
  }

  private readonly save = (body: string): Draft => {
    const { context, page, call } = this
    const { text } = this.field.current()
    const change = numbered(versionsOf(page.viewer.release, context.traits), { body })
    let draft: Draft | undefined
    page.type(() => ({
      text: `keystroke, ${call} to ${JSON.stringify(text)}`,
      writes: {},
      run(db) {
        draft = db.draft.essays[call](essayId, change)
        return draft
      },
    }))
    if (draft === undefined) throw new Error('the page has made no draft')
    this.typing.saves.push({ edit: context.drafts.get(draft.id)!.edit, words: wordsOf(text) })
    return draft
  }
}
