/** The page "Engine": asks the worker for the recording that the address names, and plays it. */
import { wrap } from 'comlink'
import { el, onPress, setAvailable, setData, setText } from '../../integrations/devtools/dom.ts'
import { button, input, part } from '../page/parts.ts'
import { type Address, readAddress, searchOf, seedRule, wholeNumber } from './address.ts'
import { catalog, sceneIds } from './catalog.ts'
import { draw } from './drawings/figures.ts'
import type { Runner } from './runner.ts'
import type { Recording } from './view.ts'

const place = (testId: string): HTMLElement => part(testId, HTMLElement)
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')

const worker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' })
const runner = wrap<Runner>(worker)
const ready = new Promise((resolve, reject) => {
  worker.addEventListener('message', resolve, { once: true })
  worker.addEventListener('error', () => reject(new Error('its worker did not load')))
})

let state: 'computing' | 'playing' | 'paused' | 'failed' = 'computing'
let address: Address
let recording: Recording | undefined
/** From 1. */
let step = 1
let timer: ReturnType<typeof setTimeout> | undefined
let loads = Promise.resolve()
/** The query that the address bar has for this run. */
let search = ''
/**
 * Set while a new seed is computed. Pressing a button leaves the seed's field, which starts that
 * computation before the click arrives. So the click has to wait for it.
 */
let reseeding: { pressed?: HTMLButtonElement } | undefined

/** Loads run in turn, and only the newest is shown. */
function load(wanted: Address, then: 'playing' | 'paused', problem = ''): void {
  address = wanted
  reseeding = undefined
  showScene()
  enter('computing')
  setText(place('problem'), problem)
  loads = loads.then(async () => {
    try {
      await ready
      if (address !== wanted) return
      const made = await runner.record(wanted)
      if (address !== wanted) return
      recording = made
      address = { ...wanted, actions: made.actions }
      setText(place('problem'), made.problem ?? problem)
      place('steps').replaceChildren(...made.moments.map(({ sentence }) => el('li', {}, sentence)))
      go(then === 'playing' ? 1 : (wanted.step ?? Infinity), then)
      pressWaitingButton()
    } catch (error) {
      if (address !== wanted) return
      setText(
        place('problem'),
        `The simulation has stopped: ${(error as Error).message}. Start over, or reload the page.`,
      )
      enter('failed')
    }
  })
}

function pressWaitingButton(): void {
  const pressed = reseeding?.pressed
  reseeding = undefined
  pressed?.click()
}

function loadLocation(): void {
  search = location.search
  const found = readAddress(search)
  load(found.address, 'paused', found.problem)
}

function visit(change: Partial<Address>, then: 'playing' | 'paused' = 'paused'): void {
  const wanted = { ...address, step: undefined, ...change }
  search = searchOf(wanted)
  history.pushState(null, '', search)
  load(wanted, then)
}

function go(to: number, then: 'playing' | 'paused' = 'paused'): void {
  const { length } = recording!.moments
  step = Math.min(to, length)
  enter(step === length ? 'paused' : then)
  showMoment()
  if (state === 'playing') {
    // Long recordings play faster.
    const stepMs = Math.max(350, Math.min(1100, 15_000 / length)) / Number(part('speed', HTMLSelectElement).value)
    timer = setTimeout(() => go(step + 1, 'playing'), stepMs)
  } else {
    search = searchOf({ ...address, step: step < length ? step : undefined })
    history.replaceState(null, '', search + location.hash)
  }
}

const isLoaded = (): boolean => state === 'playing' || state === 'paused'

function enter(next: typeof state): void {
  clearTimeout(timer)
  state = next
  const length = recording?.moments.length ?? 1
  const isAtEnd = isLoaded() && step === length
  setData(place('scene'), 'state', isAtEnd ? 'ended' : state)
  // A screen reader could not keep up with the playback.
  place('sentence').ariaLive = state === 'playing' ? 'off' : 'polite'
  if (!isLoaded()) setText(place('sentence'), state === 'computing' ? 'The engine runs…' : 'This run has no result.')
  setText(button('play'), state === 'playing' ? 'Pause' : isAtEnd && length > 1 ? 'Replay' : 'Play')
  setAvailable(button('play'), isLoaded() && length > 1)
  setAvailable(button('step'), isLoaded() && !isAtEnd)
  setAvailable(button('back'), isLoaded() && address.actions.length > 0)
  button('play').classList.toggle('primary', state === 'paused' && !isAtEnd)
  Object.assign(input('position'), { max: length, value: step, disabled: !isLoaded() || length === 1 })
  setText(place('progress'), `${step} / ${length}`)
  place('next-scene').hidden = !isAtEnd || recording?.next !== undefined
  showOffers(isAtEnd ? recording?.next : undefined)
}

/** The buttons stay, so that they keep the keyboard focus. */
function showOffers(suggested: string | undefined): void {
  const row = place('offers')
  for (const [n, { id, label, refusal }] of recording?.offers.entries() ?? []) {
    if (row.children[n] === undefined)
      row
        .appendChild(el('button', { type: 'button', 'data-testid': `do-${id}` }))
        .addEventListener('click', () => act(n))
    const offer = button(`do-${id}`)
    setText(offer, label)
    setAvailable(offer, isLoaded() && refusal === undefined)
    offer.classList.toggle('primary', id === suggested)
  }
}

function act(offer: number): void {
  if (!isLoaded()) return
  const { id, refusal } = recording!.offers[offer]!
  if (refusal !== undefined) setText(place('problem'), refusal)
  else visit({ actions: [...address.actions, id] }, reducedMotion.matches ? 'paused' : 'playing')
}

function showScene(): void {
  const { scene, seed } = address
  input('seed').value = String(seed)
  if (place('scene').dataset.scene === scene) return
  setData(place('scene'), 'scene', scene)
  recording = undefined
  for (const name of ['offers', 'drawing']) place(name).replaceChildren()
  const { name, question, source } = catalog[scene]
  document.title = `${name}: HarmonyDB`
  setText(place('question'), question)
  setText(place('source'), source)
  const links = sceneIds.map(id =>
    el('a', { href: `?scene=${id}`, 'aria-current': id === scene && 'page' }, catalog[id].name),
  )
  place('scenes').replaceChildren(...links.map(link => el('li', {}, link)))
  const at = sceneIds.indexOf(scene)
  // On a narrow screen, the list scrolls sideways.
  place('scenes').parentElement!.scrollLeft = links[at]!.offsetLeft - 90
  const next = sceneIds[(at + 1) % sceneIds.length]!
  place('next-scene').setAttribute('href', `?scene=${next}`)
}

function showMoment(): void {
  if (!isLoaded()) return
  const { moments } = recording!
  const moment = moments[step - 1]!
  setText(place('sentence'), moment.sentence)
  setText(place('clock'), `${(moment.nowMs / 1000).toFixed(3)} s · event ${moment.events} · hash`)
  setText(place('hash'), moment.hash)
  place('drawing').replaceChildren(...draw(moment, moments[step - 2]?.view, place('drawing').clientWidth))
}

onPress(button('play'), () => (state === 'playing' ? go(step) : go((step % recording!.moments.length) + 1, 'playing')))
onPress(button('step'), () => go(step + 1))
onPress(button('back'), () => (step > 1 ? go(step - 1) : visit({ actions: address.actions.slice(0, -1) })))
onPress(button('reset'), () => visit({ actions: [] }))
input('position').addEventListener('input', () => go(input('position').valueAsNumber))
input('seed').addEventListener('change', () => {
  const seed = wholeNumber(input('seed').value.trim())
  if (seed === undefined) return setText(place('problem'), seedRule)
  visit({ seed })
  reseeding = {}
})
place('scene').addEventListener('click', ({ target }) => {
  if (reseeding !== undefined && target instanceof HTMLButtonElement) reseeding.pressed = target
})
addEventListener('resize', showMoment)
// A link within the page causes this event, too.
addEventListener('popstate', () => {
  if (location.search !== search) loadLocation()
})
loadLocation()
