import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import type { Report } from '../../../sim/charts/report.ts'
import {
  loadPngRenderer,
  PNG_HINT,
  renderChart,
  renderPngs,
  writeReport,
} from '../../../sim/report/write-report.ts'
import { sampleFigures } from '../charts/chart-samples.ts'

const hostile = `</style><script>alert("x")</script><img src='http://x.test/y'>&amp;`
const escaped =
  '&lt;/style&gt;&lt;script&gt;alert(&quot;x&quot;)&lt;/script&gt;&lt;img src=&#39;http://x.test/y&#39;&gt;&amp;amp;'

const report: Report = {
  title: 'A split of three nodes',
  lead: 'The cluster stayed inside its bound.',
  command: 'weir sim partition --seed 7',
  facts: [{ label: 'worst overshoot, tokens', value: '51' }],
  figures: sampleFigures,
  tables: [
    {
      title: 'Scenarios',
      columns: [{ label: 'scenario' }, { label: 'events' }, { label: 'seed' }],
      rows: [['steady', 1234567, 3]],
    },
  ],
}

const folder = mkdtempSync(join(tmpdir(), 'weir-report-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
const written = await writeReport(report, join(folder, 'new', 'one'))
const [pagePath = '', dataPath = ''] = written.paths
const html = readFileSync(pagePath, 'utf8')

describe('a written report', () => {
  test('has a page, its data, and two images of each figure', () => {
    const names = written.paths.map((path) => path.slice(join(folder, 'new', 'one').length + 1))
    const pictures = ['svg', 'png'].flatMap((type) =>
      sampleFigures.map(({ id }) => `${id}.${type}`),
    )
    expect(names).toEqual(['index.html', 'report.json', ...pictures])
  })

  test('has only SVG files without a renderer, and says how to get PNG files', async () => {
    const place = join(folder, 'without-renderer')
    const { paths, hint } = await writeReport(report, place, async () => undefined)
    expect(paths.map((path) => path.slice(place.length + 1))).toEqual([
      'index.html',
      'report.json',
      ...sampleFigures.map(({ id }) => `${id}.svg`),
    ])
    expect(hint).toBe(PNG_HINT)
    expect(readFileSync(paths[0] ?? '', 'utf8')).toContain(PNG_HINT)
    expect(written.hint).toBeUndefined()
    expect(html).not.toContain(PNG_HINT)
  })

  test('keeps its data unchanged', () => {
    expect(JSON.parse(readFileSync(dataPath, 'utf8'))).toEqual(report)
  })

  test('gives the same files when written again', async () => {
    await writeReport(report, join(folder, 'two'))
    for (const name of ['index.html', 'bounds.svg', 'bounds.png']) {
      const first = readFileSync(join(folder, 'new', 'one', name))
      expect(first.equals(readFileSync(join(folder, 'two', name)))).toBe(true)
    }
  })
})

describe('the page', () => {
  test('contains all texts, and each figure for wide and for narrow screens', () => {
    for (const { title, caption } of sampleFigures) {
      expect(html).toContain(`>${title}</h2>`)
      expect(html).toContain(`>${caption}</p>`)
    }
    const variants = Array.from(html.matchAll(/<svg [^>]*class="(\w+)"/g), ([, name]) => name)
    expect(variants.join(' ')).toBe('wide narrow wide narrow wide narrow only')
    expect(html).toContain('<code>weir sim partition --seed 7</code>')
    expect(html).toContain('<dt>worst overshoot, tokens</dt><dd>51</dd>')
    expect(html).toContain('<td class="right">1,234,567</td><td class="right">3</td>')
  })

  test('shows each row of a table as a list on a phone, if the table is too wide for it', async () => {
    const columns = Array.from({ length: 9 }, (_, at) => ({ label: `"column" ${at}` }))
    const tables = [{ title: 'Wide', columns, rows: [columns.map(() => 7)] }]
    const { paths } = await writeReport({ ...report, figures: [], tables }, join(folder, 'wide'))
    const page = readFileSync(paths[0] ?? '', 'utf8')
    expect(page).toContain('<table class="stacked">')
    expect(page).toContain('<td class="right" data-label="&quot;column&quot; 8">7</td>')
    expect(html).not.toContain('<table class="stacked">')
  })

  test('has no scripts, links or addresses except XML namespaces', () => {
    expect(html).not.toMatch(/<script|<link|<img|<iframe|@import|\ssrc=/i)
    const addresses =
      html.replace(/base64,[^)]*/g, '').match(/(?:https?:)?\/\/[a-z][^\s"')]*/gi) ?? []
    expect(new Set(addresses)).toEqual(
      new Set(['http://www.w3.org/2000/svg', 'http://www.w3.org/1999/xlink']),
    )
    const loaded = html.match(/url\([^)]{0,20}/g) ?? []
    expect(loaded.filter((it) => !/^url\((#|data:font\/woff2)/.test(it))).toEqual([])
  })

  test('has unique ids and no reference to a missing one', () => {
    const ids = Array.from(html.matchAll(/\bid="([^"]+)"/g), ([, id]) => id)
    expect(new Set(ids).size).toBe(ids.length)
    const used = Array.from(html.matchAll(/url\(#([^)]+)\)/g), ([, id]) => id)
    expect(used.length).toBeGreaterThan(0)
    expect(used.filter((id) => !ids.includes(id))).toEqual([])
  })

  test('supports dark mode, and is light when printed', () => {
    expect(html).toContain('@media screen and (prefers-color-scheme: dark)')
    expect(html).toContain('@media print')
  })

  test('escapes HTML in all texts', async () => {
    const [figure] = sampleFigures
    if (figure === undefined) throw new Error('no sample')
    const { paths } = await writeReport(
      {
        title: hostile,
        lead: hostile,
        findings: [{ subject: hostile, text: hostile, code: hostile }],
        method: [hostile],
        command: hostile,
        facts: [{ label: hostile, value: hostile }],
        figures: [{ ...figure, title: hostile, caption: hostile }],
        tables: [
          { title: hostile, caption: hostile, columns: [{ label: hostile }], rows: [[hostile]] },
        ],
      },
      join(folder, 'hostile'),
    )
    const page = readFileSync(paths[0] ?? '', 'utf8')
    expect(page).not.toMatch(/<script|<img/)
    expect(page.split(escaped)).toHaveLength(1 + 16)
    expect(readFileSync(join(folder, 'hostile', `${figure.id}.svg`), 'utf8')).not.toMatch(/<script/)
  })
})

describe('an image', () => {
  const png = readFileSync(join(folder, 'new', 'one', 'bounds.png'))
  const svg = readFileSync(join(folder, 'new', 'one', 'bounds.svg'), 'utf8')

  test('is a PNG of twice the size of the drawing, with the title', () => {
    const [, width, height] = /width="(\d+)" height="(\d+)"/.exec(svg) ?? []
    expect(png.subarray(0, 8).toString('hex')).toBe('89504e470d0a1a0a')
    expect([png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual([
      2 * Number(width),
      2 * Number(height),
    ])
    expect(svg).toContain('>Worst overshoot beside its bound</text>')
  })

  test('contains Latin and Greek text in two weights on a machine without fonts', async () => {
    const drawing = (text: string, weight: number) =>
      `<svg xmlns="http://www.w3.org/2000/svg" width="80" height="20"><text y="15" font-family="Inter" font-weight="${weight}">${text}</text></svg>`
    const renderer = await loadPngRenderer()
    if (renderer === undefined) throw new Error('the renderer is not installed')
    const drawings = [
      drawing('', 400),
      drawing('weir', 400),
      drawing('weir', 700),
      drawing('ΔΔΔΔ', 400),
    ]
    const pictures = await renderPngs(drawings, renderer)
    const different = new Set(pictures.map((picture) => picture.toString('base64')))
    expect(different.size).toBe(4)
  })
})

describe('a report that cannot be written', () => {
  const small: Report = { ...report, figures: [], tables: [] }

  test('names the file that is in the way, and says what to do', async () => {
    const file = join(folder, 'file')
    writeFileSync(file, '')
    await expect(writeReport(small, file)).rejects.toThrow(
      `cannot write the report to ${file}: a file has that name: choose another directory, or move the file away`,
    )
    await expect(writeReport(small, join(file, 'below'))).rejects.toThrow(
      'choose another directory',
    )
  })

  test('names the figure that cannot be rendered, and writes nothing', async () => {
    const figures = [{ id: 'broken', title: 'x', caption: 'x', spec: { mark: 'nothing' } }]
    const place = join(folder, 'broken')
    await expect(writeReport({ ...small, figures }, place)).rejects.toThrow(/figure 'broken'/)
    expect(() => readFileSync(join(place, 'index.html'))).toThrow('ENOENT')
  })

  test('names rows with missing cells and invalid or duplicate ids', async () => {
    const table = { title: 'T', columns: [{ label: 'a' }, { label: 'b' }], rows: [[1, 2], [1]] }
    await expect(writeReport({ ...small, tables: [table] }, folder)).rejects.toThrow(
      "table 'T', row 2: 1 cells for 2 columns",
    )
    const figure = { id: '../up', title: 'x', caption: 'x', spec: {} }
    await expect(writeReport({ ...small, figures: [figure] }, folder)).rejects.toThrow(
      /id names files/,
    )
    const twice = [figure, figure].map((it) => ({ ...it, id: 'one' }))
    await expect(writeReport({ ...small, figures: twice }, folder)).rejects.toThrow(/there twice/)
  })
})

test('a drawing inside a page has no title', async () => {
  const [figure] = sampleFigures
  expect(await renderChart(figure?.spec ?? {})).not.toContain(figure?.title)
})
