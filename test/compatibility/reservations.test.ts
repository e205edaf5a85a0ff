import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { Reservation } from '../../src/runtime/checks/reservation-ids.ts'
import { readReservation } from './frozen.ts'
import { RELEASES_WITH_RESERVATIONS, releasesSince, samplesOf } from './samples.ts'
import { SECOND_MS } from './scenario.ts'

test.each(RELEASES_WITH_RESERVATIONS)(
  'the id of a reservation of release %s has the same meaning',
  (release) => {
    const { keyHashes, pathOf, reservations } = samplesOf(release)
    const secret = readFileSync(pathOf('secret.key'))
    const [, , hash = ''] = keyHashes[0] ?? []
    const expected: Reservation = {
      rule: 'hourly',
      key: { hi: Number.parseInt(hash.slice(0, 8), 16), lo: Number.parseInt(hash.slice(8), 16) },
      cost: 10,
      askedMs: SECOND_MS,
      expiresMs: SECOND_MS + 3_600_000,
      nonce: Buffer.from(reservations[0], 'base64url').readUInt32BE(1),
      source: { key: 'alice', tier: undefined, isFromRequest: false, resets: 0 },
    }
    expect(readReservation(secret, reservations[0])).toEqual(expected)
    expect(readReservation(Buffer.from('weir'), reservations[0])).toBeUndefined()
  },
)

test.each(RELEASES_WITH_RESERVATIONS)(
  'an id of release %s says where its limits came from',
  (release) => {
    const { json, pathOf } = samplesOf(release)
    const secret = readFileSync(pathOf('secret.key'))
    const ids = json<readonly string[]>('reservations.json')
    expect(ids.map((id) => Buffer.from(id, 'base64url')[0])).toEqual([3, 3, 3])
    expect(ids.map((id) => readReservation(secret, id)?.source)).toEqual([
      { key: 'größe', tier: undefined, isFromRequest: false, resets: 1 },
      { key: 'alice', tier: undefined, isFromRequest: true, resets: 0 },
      { key: 'bob', tier: 'premium', isFromRequest: false, resets: 0 },
    ])
  },
)

test.each(releasesSince('0.4.0'))(
  'an id of release %s names several rules, and a region',
  (release) => {
    const { json, pathOf } = samplesOf(release)
    const id = json<string>('joint-reservation.json')
    expect(Buffer.from(id, 'base64url')[0]).toBe(4)
    const reservation = readReservation(readFileSync(pathOf('secret.key')), id)
    expect(reservation).toMatchObject({
      rule: 'daily',
      cost: 3,
      source: { key: 'alice' },
      more: [{ rule: 'nested', cost: 4, source: { key: 'bob' } }],
      uncounted: [['hourly', 5]],
    })
    expect(reservation?.more?.[0]?.source?.region?.[0]).toBe('eu')
  },
)
