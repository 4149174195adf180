/** Writes numbers in the text format of Prometheus. Every name begins with `harmonydb_`. */

export type Meaning = readonly [type: 'counter' | 'gauge' | 'histogram', help: string]
export const counter = (help: string): Meaning => ['counter', help]
export const gauge = (help: string): Meaning => ['gauge', help]

export class MetricsText {
  private text = ''

  add(name: string, value: number | boolean, meaning: Meaning): void {
    this.describe(name, meaning)
    this.text += `harmonydb_${name} ${value === Number.POSITIVE_INFINITY ? '+Inf' : Number(value)}\n`
  }

  /** @param values By the label's value. These are names in the code, never those of users. */
  addEach(name: string, label: string, values: Readonly<Record<string, number>>, meaning: Meaning): void {
    this.describe(name, meaning)
    for (const [key, value] of Object.entries(values)) this.sample(name, { [label]: key }, value)
  }

  /** Call it after `describe`. */
  sample(name: string, labels: Readonly<Record<string, string | number>>, value: number): void {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}=${JSON.stringify(`${text}`)}`)
    this.text += `harmonydb_${name}{${pairs}} ${value}\n`
  }

  finish(): string {
    return this.text
  }

  describe(name: string, [type, help]: Meaning): void {
    this.text += `# HELP harmonydb_${name} ${help}\n# TYPE harmonydb_${name} ${type}\n`
  }
}
