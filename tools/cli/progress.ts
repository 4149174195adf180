/** Shows on standard error how far a command is, and how long it will take. */
import type { Output } from './output.ts'

/** On a terminal one line that is overwritten; elsewhere a line every few seconds. */
export class ProgressLine {
  bytes = 0
  private readonly done: string
  private readonly bytesTotal: number | undefined
  private readonly output: Output
  private readonly begunMs = performance.now()
  private readonly terminal = process.stderr.isTTY === true
  private shownMs = this.begunMs
  private drawn = false

  /**
   * @param done What happened to the items: `imported`.
   * @param bytesTotal Undefined: not known.
   */
  constructor(done: string, bytesTotal: number | undefined, output: Output) {
    this.done = done
    this.bytesTotal = bytesTotal
    this.output = output
  }

  get seconds(): number {
    return (performance.now() - this.begunMs) / 1000
  }

  rate(count: number): number {
    return Math.round(count / Math.max(this.seconds, 0.001))
  }

  tell(count: number): void {
    const now = performance.now()
    if (now - this.shownMs < (this.terminal ? 100 : 2_000)) return
    this.shownMs = now
    const text = `${count} ${this.done}, ${this.rate(count)}/s${this.remaining()}`
    if (!this.terminal) return this.output.note(text)
    this.drawn = true
    process.stderr.write(`\r\x1b[K${text}`)
  }

  private remaining(): string {
    if (this.bytesTotal === undefined || this.bytes === 0) return ''
    const done = Math.min(1, this.bytes / this.bytesTotal)
    const etaSeconds = (this.seconds / done) * (1 - done)
    return `, ${Math.floor(done * 100)} %, ${Math.ceil(etaSeconds)} s left`
  }

  note(text: string): void {
    this.end()
    this.output.note(text)
  }

  /** Announces a last step that cannot be counted, if any progress was shown before. */
  announce(step: string): void {
    if (this.shownMs > this.begunMs) this.note(step)
  }

  /** Erases the progress line. */
  end(): void {
    if (this.drawn) process.stderr.write('\r\x1b[K')
    this.drawn = false
  }
}
