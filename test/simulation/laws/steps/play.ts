/**
 * Plays one case of the laws of steps. A user makes drafts that stay pending over some releases,
 * while another user writes in the first release and in the last.
 */

import { definitionsOf } from '../../../../src/app/collections/layer.ts'
import { migrated as migratedDocument } from '../../../../src/app/collections/migrations/migrated-document.ts'
import {
  addField,
  convertField,
  type Draft,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../../src/index.ts'
import type { Build } from '../../releases/mixed-builds.ts'
import type { Role } from '../draw/cases.ts'
import { Dice } from '../draw/dice.ts'
import { inputFor } from '../draw/values.ts'
import type { App } from '../model/app.ts'
import { type Fields, isEqual } from '../model/values.ts'
import type { Refusal } from '../model/verdict.ts'
import { draftOf, perform } from '../paths.ts'
import { isHosted, type Page, Site } from '../site.ts'
import { callText, shapeText, textOf } from '../text.ts'
import { collectionsOf, Generator } from '../validators.ts'
import { idOf, migrated, type OnCall, pick, type Release, resultOf, type Step, type Write, written } from './model.ts'
import { type Expected, expectedOf, type Pending, type Stored, withValue } from './queue.ts'
import { partsOf, releasesOf } from './releases.ts'
import { causes } from './table.ts'
import { writeFor } from './writes.ts'

export interface Builds {
  readonly present: Build
  /** The last release, which has made the drafts of some cases. */
  readonly released: Build
}

export interface Played {
  readonly role: Role
  /** For each draft, why it was refused. */
  readonly causes: readonly (string | undefined)[]
  /** The broken law, and the transcript. */
  readonly violation: string | undefined
}

type Law = 'Commutes' | 'Spares' | 'Accepts' | 'Told' | 'Real' | 'Skips'

class Violation extends Error {}

const pollMs = 50
/** Longer than any tab waits for the author of a draft. */
const patienceMs = 20_000

export function roleOf(seed: number): Role {
  const roll = new Dice(seed).below('role', 100)
  return roll < 6 ? 'guest' : roll < 10 ? 'member' : roll < 12 ? 'follower' : 'alone'
}

const stepText = (step: Step): string =>
  `${step.kind}(${'inputs' in step ? `[${step.inputs}], [${step.outputs}]` : [step.path.join('.'), ...('to' in step ? [step.to] : [])].join(', ')})`

function declared(step: Step, onCall: OnCall): unknown {
  if (step.kind === 'deriveFields')
    return deriveFields(step.inputs, step.outputs, fields => resultOf(step, fields, onCall) as Fields)
  const path = step.path.join('.')
  if (step.kind === 'addField') return addField(path, step.value)
  if (step.kind === 'convertField') return convertField(path, value => resultOf(step, value, onCall) as object)
  return step.kind === 'renameField' ? renameField(path, step.to) : dropField(path)
}

class Case {
  readonly lines: string[] = []
  readonly site: Site
  refusals: Expected['refusals'] = []
  private readonly dice: Dice
  private readonly role: Role
  private readonly builds: Builds
  private readonly releases: readonly Release[]
  private readonly apps: readonly App[]
  private readonly isWatched: boolean
  /** The last release runs the first version. */
  private readonly isReleased: boolean
  /** The newest is last. A page may show its drafts over an older one for a while. */
  private readonly states: Stored[] = [{ documents: new Map(), newer: [] }]
  private readonly pending: (Pending & Pick<Draft, 'id' | 'args'>)[] = []
  /** The calls of the steps' functions. */
  private readonly calls = { model: new Set<string>(), database: new Set<string>() }
  private page!: Page

  constructor(seed: number, builds: Builds, addFieldPercent: number) {
    const dice = new Dice(seed)
    this.dice = dice
    this.role = roleOf(seed)
    this.builds = builds
    this.isWatched = dice.chance('watched', 50)
    this.releases = releasesOf(dice.at('releases'), isHosted(this.role), addFieldPercent)
    const library = dice.pick('library', ['zod', 'valibot', 'arktype'])
    const versions = this.releases.map(({ steps }, at) => {
      const all = steps.map(step => declared(step, this.noteIn('database')))
      return [at + 1, [...all, keepMutators()]] as const
    })
    this.apps = this.releases.map(({ shape }, at) => ({
      library,
      shape,
      indexes: {},
      ...(at > 0 && { migrations: Object.fromEntries(versions.slice(1, at + 1)) }),
    }))
    const isReleased = this.role === 'alone' && dice.chance('released', 15)
    this.site = new Site(this.role, isReleased ? builds.released : builds.present)
    this.isReleased = isReleased
    this.lines.push(
      `${library}, ${this.role}${this.isWatched ? ', watched' : ''}${isReleased ? ', first on the last release' : ''}`,
    )
    for (const [at, { shape, steps }] of this.releases.entries())
      this.lines.push(`version ${at + 1}: ${steps.map(stepText).join(', ')} ${shapeText(shape)}`)
  }

  async play(): Promise<void> {
    const { dice, site, apps, role } = this
    const last = apps.length - 1
    await site.start(apps[0]!)
    for (const id of ['a', 'b']) {
      const document = { ...(inputFor(apps[0]!.shape, dice.at(id)) as Fields), id }
      await this.writeAsOther({ method: 'insert', document }, 0)
    }
    for (const document of this.stored.documents.values()) await this.compareRoutes(document)
    await this.open(0)
    await this.draft(0, 1 + dice.below('drafts', 4))
    await this.rival(0)
    let author = 0
    for (let release = 1; release < last; release++) {
      if (dice.chance(`skips ${release}`, 65)) continue
      await this.page.close()
      await this.deploy(release)
      await this.open(release)
      await this.draft(release, dice.below(`drafts ${release}`, 3))
      author = release
    }
    // The author's page stays open: a host runs its drafts, or another tab sends them.
    const stays = (author > 0 || !this.isReleased) && dice.chance('stays', isHosted(role) ? 50 : 15)
    if (!stays) await this.page.close()
    await this.deploy(last)
    await this.rival(last)
    await this.writeNewerFields(author)
    if (!stays || !isHosted(role)) await this.open(last)
    this.page.send()
    await this.judge(this.expected(last))
  }

  private get stored(): Stored {
    return this.states.at(-1)!
  }

  private noteIn(side: 'model' | 'database'): OnCall {
    return (step, argument) => void this.calls[side].add(`${stepText(step)} gets ${argument}`)
  }

  private expected(release: number): Expected {
    const onCall = this.noteIn('model')
    return this.states.map(state => expectedOf(this.releases, state, this.pending, release, onCall)).at(-1)!
  }

  private fail(law: Law, finding: string): never {
    throw new Violation(`${law}: ${finding}`)
  }

  private async deploy(release: number): Promise<void> {
    this.lines.push(`version ${release + 1} is deployed`)
    await this.site.deploy(this.apps[release]!, this.builds.present)
  }

  private async open(release: number): Promise<void> {
    this.lines.push(`a page of version ${release + 1} opens`)
    this.page = await this.site.open(this.apps[release]!, 'held')
    if (this.isWatched) this.page.db.collections.things.live().subscribe(() => {})
    await this.site.settle()
    this.compareScreen(release)
  }

  /** Migrates a document of the first release through each later one, and straight to the last. */
  private async compareRoutes(document: Fields): Promise<void> {
    const later = this.apps.slice(1).map(app => definitionsOf(collectionsOf(app, new Generator()) as never)[0]!)
    let opened = document
    for (const [at, definition] of later.entries()) opened = await migratedDocument(opened, at + 1, definition)
    const skipped = await migratedDocument(document, 1, later.at(-1)!)
    if (!isEqual(skipped, opened)) this.fail('Skips', `it gives ${textOf(skipped)}, and not ${textOf(opened)}`)
  }

  private compareScreen(release: number): void {
    const { documents } = this.expected(release)
    if (this.isWatched) this.compare('the screen', this.page.db.collections.things.live().current, documents)
  }

  private compare(what: string, found: unknown, documents: readonly Fields[]): void {
    if (isEqual(found, documents)) return
    const law = this.stored.newer.some(
      ({ value }) => textOf(documents).includes(value) && !textOf(found).includes(value),
    )
    this.fail(law ? 'Spares' : 'Commutes', `${what} has\n    ${textOf(found)}, and not\n    ${textOf(documents)}`)
  }

  private async draft(release: number, count: number): Promise<void> {
    for (let at = 0; at < count; at++) {
      const dice = this.dice.at(`draft ${release} ${at}`)
      const id = dice.pick('id', ['a', 'a', 'a', 'a', 'a', 'b', 'c', 'd'])
      const shown = this.expected(release).documents.find(one => one.id === id)
      const write = writeFor(this.releases[release]!.shape, id, shown, dice)
      // An insert under the id of a deleted document may find that, and take later drafts with it.
      if (write === undefined || (write.method === 'insert' && id !== 'd')) continue
      this.lines.push(`pending: ${callText(write)}`)
      const draft = draftOf(this.page.db, structuredClone(write), 'draft')
      const passesUndeclared = this.apps[release]!.library === 'arktype'
      this.pending.push({ write, release, passesUndeclared, id: draft.id, args: structuredClone(draft.args) })
      // Without a screen, the drafts come in a burst.
      if (this.isWatched) await this.site.settle()
      this.compareScreen(release)
    }
    await this.site.settle()
  }

  private async rival(release: number): Promise<void> {
    for (let left = this.dice.pick(`rival ${release}`, [0, 0, 1, 2]); left > 0; left--) {
      const dice = this.dice.at(`rival ${release} ${left}`)
      const id = dice.pick('id', ['a', 'a', 'a', 'b', 'c'])
      const write = writeFor(this.releases[0]!.shape, id, this.stored.documents.get(id), dice)
      if (write !== undefined) await this.writeAsOther(write, release)
    }
  }

  /** In a later release, the other user stores what this write would have become. */
  private async writeAsOther(write: Write, release: number): Promise<void> {
    const [id, documents] = [idOf(write), new Map(this.stored.documents)]
    const [before, after] = [documents.get(id), written(this.releases[0]!.shape, documents.get(id), write)]
    let made = write
    if (release > 0 && after !== undefined) {
      const [was, is] = [before, after].map(
        one => one && migrated(this.releases, one, 0, release, this.noteIn('model')),
      )
      const names = Object.keys({ ...was, ...is }).filter(name => name !== 'id' && !isEqual(was?.[name], is![name]))
      // The schema would transform that value again.
      if (this.releases[release]!.shape.fields.some(({ name, shape }) => 'shifts' in shape && names.includes(name)))
        return
      made =
        was === undefined ? { method: 'insert', document: is! } : { method: 'update', id, change: pick(is!, names) }
    }
    this.lines.push(`another user: ${callText(made)}`)
    await perform(this.site.other, structuredClone(made), 'direct')
    if (after === undefined) documents.delete(id)
    else documents.set(id, after)
    this.states.push({ documents, newer: [] })
  }

  /** The other user fills in new fields, and edits derived ones. */
  private async writeNewerFields(author: number): Promise<void> {
    const last = this.releases.length - 1
    const { shape } = this.releases[last]!
    for (const { path, field } of partsOf(shape)) {
      if ((field?.since ?? 0) <= author || field!.isRead || path.includes('*')) continue
      const [id, value] = ['a', `newer ${path.join('.')}`]
      const shown = expectedOf(this.releases, this.stored, [], last, this.noteIn('model')).documents.find(
        one => one.id === id,
      )
      const document = withValue(shape, shown, path, value)
      if (document === undefined || this.dice.chance(value, field!.isDerived ? 65 : 30)) continue
      const write: Write = { method: 'update', id, change: pick(document, path.slice(0, 1)) }
      this.lines.push(`another user: ${callText(write)}`)
      await perform(this.site.other, write, 'direct')
      this.states.push({ ...this.stored, newer: [...this.stored.newer, { id, path, value }] })
    }
  }

  private async judge({ documents, refusals }: Expected): Promise<void> {
    const { drafts } = this.page.db
    for (let waitedMs = 0; !drafts.current!.every(({ state }) => state === 'refused'); waitedMs += pollMs) {
      if (waitedMs > patienceMs) this.fail('Told', 'a draft stays pending')
      await this.site.pause(pollMs)
    }
    this.refusals = refusals
    for (const [at, { id, args }] of this.pending.entries())
      this.judgeDraft(
        `draft ${at + 1}`,
        drafts.current!.find(one => one.id === id),
        args,
        refusals[at],
      )
    this.compare('the database', await this.site.other.collections.things.find(), documents)
    const unreal = [...this.calls.database].find(call => !this.calls.model.has(call))
    if (unreal !== undefined) this.fail('Real', unreal)
  }

  private judgeDraft(name: string, refused: Draft | undefined, args: unknown, refusal: Refusal | undefined): void {
    if (refused === undefined) return refusal && this.fail('Commutes', `${name} commits despite: ${refusal.cause}`)
    const { code, reason = '' } = refused
    if (refusal === undefined) this.fail('Accepts', `${name} is refused: ${reason}`)
    const isOfStep = Object.values<string>(causes).includes(refusal.cause)
    if (!refusal.codes.includes(code!) || (isOfStep && !/(convert|drop|derive)Fields?\(/.test(reason)))
      this.fail('Told', `${name} is refused for ${refusal.cause}, but with ${code}: ${reason}`)
    const { change, document } = structuredClone(refused.args) as Fields
    if (!isEqual({ change, document }, pick(args as Fields, ['change', 'document'])))
      this.fail('Told', `${name} has the arguments ${textOf(refused.args)}`)
  }
}

/** @param addFieldPercent Of the changes. A kept case needs the share with which it was drawn. */
export async function play(seed: number, builds: Builds, addFieldPercent = 20): Promise<Played> {
  const played = new Case(seed, builds, addFieldPercent)
  const violation = await played.site.run(played.play()).then(
    () => undefined,
    error =>
      [`case ${seed}: ${error instanceof Violation ? error.message : error.stack}`, ...played.lines].join('\n  '),
  )
  return { role: roleOf(seed), causes: played.refusals.map(one => one?.cause), violation }
}
