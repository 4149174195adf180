/** The rules on a host in memory: no server and no login. */
import { testHost } from 'harmonydb/host'
import { expect, onTestFinished, test } from 'vitest'
import rules from './rules.ts'

const forbidden = { code: 'FORBIDDEN' }

/** Ada owns the household, and Bob lives in it. */
async function moveIn() {
  const host = await testHost(rules, { creator: { id: 'token:ada', claims: { name: 'Ada' } } })
  onTestFinished(host.close)
  const ada = await host.as('token:ada')
  await ada.collections.people.insert({ id: 'token:bob', name: 'Bob', role: 'flatmate' })
  return { host, ada, bob: await host.as('token:bob') }
}

test('a visitor founds no household', async () => {
  await expect(testHost(rules, { creator: 'visitor:anonymous' })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('flatmates share the cards, and a stranger stays outside', async () => {
  const { host, ada, bob } = await moveIn()
  await bob.draft.cards.insert({ title: 'Buy milk' }).committed
  expect(await ada.collections.cards.find()).toMatchObject([{ title: 'Buy milk' }])
  await expect(bob.put('anything else', 1)).rejects.toMatchObject(forbidden)
  await expect(host.as('token:eve')).rejects.toMatchObject(forbidden)
})

test('only the owner decides who lives here', async () => {
  const { ada, bob } = await moveIn()
  await expect(bob.collections.people.update('token:bob', { role: 'owner' })).rejects.toThrow('only the owner')
  await expect(ada.collections.people.delete('token:ada')).rejects.toMatchObject({ reason: 'the owner stays' })
  await ada.collections.people.update('token:bob', { role: 'moved out' })
  await expect(bob.collections.cards.find()).rejects.toMatchObject(forbidden)
})
