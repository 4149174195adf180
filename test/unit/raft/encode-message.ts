import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { writeMessage } from '../../../src/engine/raft/message-codec.ts'
import type { Message } from '../../../src/engine/raft/types.ts'

export const encodeMessage = (message: Message): Uint8Array => writeMessage(new ByteWriter(), message).finish()
