// Replaces the outdated pods of a cell, each only while the other two are ready. It uses the
// present context of kubectl, and can be stopped and started again at any time:
//
//   node deploy/roll.mjs [name of the StatefulSet]
import { execFileSync } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'

const [name = 'harmonydb'] = process.argv.slice(2)
const kubectl = (...args) => execFileSync('kubectl', args, { encoding: 'utf8' })
const get = (...args) => JSON.parse(kubectl('get', '--output=json', ...args))
const isReady = ({ metadata, status }) =>
  metadata.deletionTimestamp === undefined &&
  status.conditions?.some(condition => condition.type === 'Ready' && condition.status === 'True')

/** Returns what it has done or waits for, or undefined at the end. */
function step() {
  const { metadata, spec, status } = get(`statefulset/${name}`)
  if (status.observedGeneration !== metadata.generation) return 'waiting for the controller'
  const labels = Object.entries(spec.selector.matchLabels).map(pair => pair.join('='))
  const pods = get('pods', `--selector=${labels}`).items
  const missing = spec.replicas - pods.filter(isReady).length
  const outdated = pods.filter(pod => pod.metadata.labels['controller-revision-hash'] !== status.updateRevision)
  const next = outdated.find(pod => missing === (isReady(pod) ? 0 : 1))?.metadata.name
  if (next !== undefined) return kubectl('delete', 'pod', next).trim()
  if (missing > 1) return `${missing} pods are not ready. If they cannot start, delete them yourself`
  return missing === 0 ? undefined : 'waiting until all pods are ready'
}

for (let said, news = step(); news !== undefined; said = news, news = step()) {
  if (news !== said) console.log(news)
  await setTimeout(2000)
}
console.log('all pods are up to date and ready')
