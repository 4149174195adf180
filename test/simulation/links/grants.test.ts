/** Each rule of guest links holds in a scene, and that scene finds a fault in its code. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './grant-scenes.ts'

const links = 'src/hosting/links'
const server = 'src/hosting/sync/server'
const client = 'src/hosting/sync/client'

const mutation = (name: string, file: string, from: string, to: string, scene: string): SceneMutation => ({
  name,
  file,
  edits: [[from, to]],
  scene,
})

testScenes('test/simulation/links/grant-scenes.ts', scenes, [
  mutation(
    'GRANT1: guests get the name of the room',
    `${server}/guest-host.ts`,
    'hexEncode(sha256(seed), 0, 16)',
    'room',
    'GRANT1:',
  ),
  {
    name: 'GRANT1: a pipe is not encrypted',
    file: 'src/engine/mesh/paths/secure-pipe.ts',
    edits: [
      [
        'encrypt(this.session!.sendKey, this.sendNonce[lane], bytes.subarray(at, at + pieceBytes))',
        'bytes.subarray(at, at + pieceBytes)',
      ],
      ['decrypt(this.session!.receiveKey, this.receiveNonce[lane], sealed)', 'sealed'],
    ],
    scene: 'GRANT1:',
  },
  mutation(
    'GRANT2: a commit does not check the link',
    `${server}/write-ledger.ts`,
    ' || hasLinkEnded(nextRow(rows).value, author)',
    '',
    'from its revocation',
  ),
  mutation(
    'GRANT2: a commit does not check the rules',
    `${server}/write-ledger.ts`,
    'now?.version !== inForce.version || now.hash !== inForce.hash',
    'false',
    'older rules',
  ),
  mutation(
    'GRANT2: a reader writes',
    `${server}/write-ledger.ts`,
    'this.author.link?.isReadOnly',
    'false',
    'a reader causes',
  ),
  mutation(
    'GRANT3: an answer does not check the link',
    `${server}/exclusion.ts`,
    ' || hasLinkEnded(nextRow(reader).value, guest)',
    ' || !nextRow(reader)',
    'from its revocation',
  ),
  mutation(
    'GRANT3: an answer does not check the rules',
    `${server}/exclusion.ts`,
    'version === own.version && hash === own.hash',
    'true',
    'older rules',
  ),
  mutation(
    'GRANT4: a revocation trusts the clock',
    'src/kv/database/cluster/guest-access.ts',
    "typeof before === 'number' ? before + 1 : 0",
    '0',
    'GRANT4',
  ),
  mutation(
    'GRANT4: a reissued link is the former one',
    `${links}/link-calls.ts`,
    'hexEncode(randomBytes(this.random, 16))',
    "''",
    'GRANT4',
  ),
  mutation(
    'GRANT5: other terms replace a link',
    `${links}/link-calls.ts`,
    "throw new HarmonyError('EXISTS'",
    "void new HarmonyError('EXISTS'",
    'GRANT5',
  ),
  mutation(
    'GRANT6: built-in rules outrank those of the app',
    'src/hosting/sync/rules/rules.ts',
    '{ version: 0, strict: true',
    '{ version: 9, strict: true',
    'GRANT6',
  ),
  mutation(
    'GRANT6: a link does not wait for the rules',
    `${links}/link-calls.ts`,
    'await this.untilRulesHold()',
    '',
    'GRANT6',
  ),
  mutation(
    'GRANT7: any refusal is believed',
    `${client}/connection.ts`,
    "this.socket.binding !== undefined && stage.type === 'hello sent'",
    'false',
    'a refusal before',
  ),
  mutation(
    'GRANT7: any proof is believed',
    `${client}/connection.ts`,
    'isHostProof(proof, transcript, address.key)',
    'true',
    'a wrong proof',
  ),
  mutation(
    'GRANT7: the proof does not cover the pipe',
    'src/engine/mesh/guest-handshake.ts',
    '[guestHello, hostHello, binding]',
    '[guestHello, hostHello]',
    'another pipe',
  ),
  mutation(
    'GRANT8: an owner does not look for an earlier attempt',
    `${server}/guest-writes.ts`,
    'if (earlier !== undefined) return [earlier]',
    '',
    'answer is lost',
  ),
  mutation(
    'GRANT8: a reissued link has other drafts',
    `${links}/link-guest.ts`,
    'idOf(decodeGuestLink(link))',
    'link',
    'drafts outlast',
  ),
  mutation(
    'GRANT9: without an owner, keys are absent',
    `${client}/routed-source.ts`,
    '() => this.host.getMany(keys, options)',
    '() => this.link.isUnserved ? { count: keys.length, bytes: new Uint8Array(keys.length) } : this.host.getMany(keys, options)',
    'GRANT9',
  ),
  mutation(
    'GRANT10: a guest does not store the move',
    `${links}/link-guest.ts`,
    'deps.note?.write()',
    'undefined',
    'lost owner',
  ),
  mutation(
    'GRANT10: the mover closes its pipes without a word',
    `${server}/guest-session.ts`,
    ' && !tellsMove',
    '',
    'open pipes',
  ),
  mutation(
    'DOOR3: an owner stays without a quorum',
    `${links}/keeper.ts`,
    "this.quorum.type !== 'absent' && ",
    '',
    'DOOR3',
  ),
  mutation(
    'DOOR4: a guest ignores a new keeper',
    `${client}/host-link.ts`,
    'connection.isSilent && this.hasOtherKeeper',
    'false',
    'comes later',
  ),
  mutation(
    'DOOR4: a guest trusts its socket',
    `${client}/host-link.ts`,
    'options.byLink?.probe()',
    '{}',
    'a new address',
  ),
  mutation(
    'DOOR4: a keeper trusts its sockets',
    `${links}/keeper.ts`,
    'this.state.service.probe()',
    '{}',
    'another address',
  ),
  mutation('DOOR4: a guest insists on one keeper', `${links}/link-guest.ts`, 'this.turn++', 'this.turn', 'two keepers'),
])
