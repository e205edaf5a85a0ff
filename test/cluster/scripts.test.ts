import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { playScript } from './script-player.ts'

const FOLDER = new URL('scripts/', import.meta.url)

test.each(readdirSync(FOLDER).filter((name) => name.endsWith('.txt')))(
  'the nodes do what %s shows',
  async (name) => {
    const played = playScript(readFileSync(new URL(name, FOLDER), 'utf8'))
    await expect(played).toMatchFileSnapshot(`scripts/${name}`)
  },
)
