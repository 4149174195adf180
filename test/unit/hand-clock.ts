/** A clock whose timers run by hand. */
export class HandClock {
  nowMs = 0
  timers = new Set<{ readonly atMs: number; readonly run: () => void }>()

  now(): number {
    return this.nowMs
  }

  after(delayMs: number, run: () => void): () => void {
    const timer = { atMs: this.nowMs + delayMs, run }
    this.timers.add(timer)
    return () => this.timers.delete(timer)
  }

  goTo(ms: number): void {
    for (;;) {
      const next = [...this.timers].filter(({ atMs }) => atMs <= ms).sort((a, b) => a.atMs - b.atMs)[0]
      if (next === undefined) break
      this.timers.delete(next)
      this.nowMs = Math.max(this.nowMs, next.atMs)
      next.run()
    }
    this.nowMs = ms
  }
}
