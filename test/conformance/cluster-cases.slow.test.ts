import { test } from 'vitest'
import { DEVIATIONS } from './deviations.ts'
import { play } from './play.ts'
import { CASES } from './recorded-cases.ts'
import { nodesOf } from './world.ts'

// The cases of other limiters that need several nodes. `cases.test.ts` has the others.

test.each(CASES.filter((one) => !DEVIATIONS.has(one.id) && nodesOf(one) > 1))('$id', play)
