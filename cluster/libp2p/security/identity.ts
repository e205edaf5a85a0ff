import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { internId, type NodeId } from '../../../crdt/node-id.ts'

/** Size of an Ed25519 key in libp2p's protobuf encoding. */
export const IDENTITY_BYTES = 68

/** Creates an identity that exists only in this process. */
export async function createIdentity(): Promise<PrivateKey> {
  // This package is newer than the others, which declare the same key slightly differently.
  return (await generateKeyPair('Ed25519')) as PrivateKey
}

export function nodeIdOf(privateKey: PrivateKey): NodeId {
  return internId(peerIdFromPrivateKey(privateKey).toString())
}

export function encodeIdentity(privateKey: PrivateKey): Uint8Array {
  return privateKeyToProtobuf(privateKey as Parameters<typeof privateKeyToProtobuf>[0])
}

/** @throws Error if the bytes are anything but an Ed25519 key. */
export function decodeIdentity(bytes: Uint8Array): PrivateKey {
  if (bytes.byteLength !== IDENTITY_BYTES) throw new Error(`it has ${bytes.byteLength} bytes`)
  return privateKeyFromProtobuf(bytes) as PrivateKey
}
