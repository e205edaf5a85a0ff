import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { buildWithWeir, WITHOUT_GO } from '../clients/go-module.ts'
import { example } from '../support/manual/page-examples.ts'
import { clusterOfTest } from '../support/processes/test-clusters.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { testApplication } from './harness.ts'
import { runIn } from './install.ts'

const docs = 'docs/applications/go.md'
const source = 'test/applications/go/main.go'
const BUILD_MS = 600_000

testApplication({
  name: 'Go',
  docs,
  source,
  prepare: (folder) => buildWithWeir(folder),
  command: (folder) => [join(folder, 'program')],
  isAsync: true,
  skip: WITHOUT_GO,
})

test('the module installs from a git URL', async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  const origin = join(folder, 'server/weir')
  cpSync(join(repository, 'clients/go'), join(origin, 'clients/go'), { recursive: true })
  const git = (...words: string[]) =>
    runIn(origin, ['git', '-c', 'user.name=test', '-c', 'user.email=test@example.test', ...words])
  await git('init', '--initial-branch', 'main')
  await git('add', '.')
  await git('commit', '--message', 'Add the module')
  const application = join(folder, 'application')
  cpSync(join(repository, source), join(application, 'main.go'))
  // Git reads the folder in the place of the URL, and opens no connection.
  const gitConfig = write(
    'gitconfig',
    `[url "file://${folder}/server/"]
insteadOf = https://example.test/
[protocol]
allow = never
[protocol "file"]
allow = always
`,
  )

  await buildWithWeir(application, 'example.test/weir', {
    GOPRIVATE: 'example.test',
    GOMODCACHE: join(folder, 'modules'),
    GOFLAGS: '-modcacherw',
    GIT_CONFIG_GLOBAL: gitConfig,
  })
  expect(readFileSync(join(application, 'go.mod'), 'utf8')).toMatch(/clients\/go v0\.0\.0-\d{14}-/)
})

const RULES = `version: 1
rules:
  - { name: per-user, limits: [{ rate: 25/d }] }
  - { name: per-team, limits: [{ rate: 2/d }] }
  - { name: tokens, limits: [{ rate: 10000/d }] }
`

/** Calls the functions of the page, and prints their results. */
const CALLER = `package main
import ("cmp"; "context"; "errors"; "fmt"; "net/http"; "net/http/httptest"; "os"; "strings"; "time"; "weir")

func main() {
	client, err := weir.New(weir.Options{URLs: os.Args[1:], OnFailure: weir.Closed, Deadline: time.Minute})
	if err != nil {
		panic(err)
	}
	exports := limitExports(client, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, key := range []string{"a", "a", "a", "b"} {
		request, response := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		request.Header.Set("X-Api-Key", key)
		exports.ServeHTTP(response, request)
		fmt.Println(response.Code)
	}
	for _, tokens := range []int{100, 100, 6000, 100} {
		fmt.Println(answerPrompt(context.Background(), client, "ada", func() int { return tokens }))
	}
	routes := http.NewServeMux()
	routes.Handle("/{team}/{user}", limitTeams(client, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		decision, _ := weir.DecisionOf(r.Context())
		fmt.Fprint(w, decision.Usage[0].Used, decision.Steps[1].Remaining)
	})))
	for _, path := range []string{"/red/ada", "/red/ada", "/red/ada", "/blue/ada"} {
		response := httptest.NewRecorder()
		routes.ServeHTTP(response, httptest.NewRequest("GET", path, nil))
		fmt.Printf("%d %.3s\\n", response.Code, response.Body)
	}
	proxied := behindProxy(client.Limit("per-team")(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	// Each visitor invents an address. A proxy adds the real one to its line, or in a new line.
	for _, lines := range [][]string{{"192.0.2.1, 203.0.113.7"}, {"192.0.2.2", "203.0.113.7"}, {"192.0.2.3,203.0.113.7"}, {"203.0.113.8"}} {
		request, response := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		request.Header["X-Forwarded-For"] = lines
		proxied.ServeHTTP(response, request)
		fmt.Println(response.Code)
	}
}`

test('the functions of the page limit by key, team and address, and settle', async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  const functions = [
    example(docs, 'go', 'func limitExports'),
    example(docs, 'go', 'func answerPrompt'),
    example(docs, 'go', 'func limitTeams'),
    example(docs, 'go', 'func behindProxy'),
  ]
  write('main.go', [CALLER, ...functions].join('\n'))
  await buildWithWeir(folder)
  const { url } = (await clusterOfTest(1, RULES)).named('n1')
  const lines = (await runIn(folder, [join(folder, 'program'), url])).trim().split('\n')
  expect(lines.slice(0, 4)).toEqual(['200', '200', '429', '200'])
  expect(lines.slice(4, 8)).toEqual([
    '<nil>',
    '<nil>',
    '<nil>',
    expect.stringMatching(/^retry in /),
  ])
  // The refusal of the team takes nothing from the user.
  expect(lines.slice(8, 12)).toEqual(['200 1 1', '200 2 0', '429 {"t', '200 3 1'])
  expect(lines.slice(12)).toEqual(['200', '200', '429', '200'])
})

test('the test of the page passes without a cluster', async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  const program = 'package main\nimport ("net/http"; "time"; "weir")\nfunc main() {}'
  write('main.go', `${program}\n${example(docs, 'go', 'func limitExports')}`)
  const imports = 'import ("net/http"; "net/http/httptest"; "testing"; "weir"; "weir/weirtest")'
  write('main_test.go', `package main\n${imports}\n${example(docs, 'go', 'func TestExports')}`)
  await buildWithWeir(folder)
  expect(await runIn(folder, ['go', 'test', '-v'])).toContain('--- PASS: TestExports')
})

const GIN_MODULES = ['github.com/gin-gonic/gin@v1.13.0', 'github.com/gin-contrib/cors@v1.7.11']

/** Uploads a file from another origin, as a browser does. It prints what it gets, and the files that stay. */
const GIN_CALLER = `package main
import (
	"bytes"; "fmt"; "io"; "mime/multipart"; "net/http"; "net/http/httptest"; "os"; "time"; "weir"
	"github.com/gin-contrib/cors"; "github.com/gin-gonic/gin"
)

func main() {
	client, _ := weir.New(weir.Options{URLs: os.Args[1:], OnFailure: weir.Closed, Deadline: time.Minute})
	gin.SetMode(gin.ReleaseMode)
	router, runs := gin.New(), 0
	router.MaxMultipartMemory = 1
	router.Use(limitGin(client.Limit("per-team")), cors.Default())
	router.PUT("/:name", func(c *gin.Context) {
		runs++
		file, _ := c.FormFile("file")
		answer, _ := weir.AnswerOf(c.Request.Context())
		c.String(200, "%s %d %d", c.Param("name"), file.Size, answer.Remaining)
	})
	server := httptest.NewServer(router)
	for _, method := range []string{"OPTIONS", "PUT", "OPTIONS", "PUT", "OPTIONS", "PUT"} {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		if method == "PUT" {
			file, _ := form.CreateFormFile("file", "file.txt")
			fmt.Fprint(file, "hello")
			form.Close()
		}
		request, _ := http.NewRequest(method, server.URL+"/ada", &body)
		request.Header.Set("Content-Type", form.FormDataContentType())
		request.Header.Set("Origin", "https://app.example.test")
		request.Header.Set("Access-Control-Request-Method", "PUT")
		response, _ := http.DefaultClient.Do(request)
		text, _ := io.ReadAll(response.Body)
		fmt.Printf("%d %s %.7s\\n", response.StatusCode, response.Header.Get("Access-Control-Allow-Origin"), text)
	}
	server.Close()
	files, _ := os.ReadDir(os.TempDir())
	fmt.Println(runs, "runs,", len(files), "files")
}`

test('the function for Gin limits uploads from browsers', { timeout: BUILD_MS }, async ({
  skip,
}) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  write('main.go', `${GIN_CALLER}\n${example(docs, 'go', 'func limitGin')}`)
  // This codec of Gin takes long to compile.
  await buildWithWeir(
    folder,
    undefined,
    { GOFLAGS: '-tags=nomsgpack -buildvcs=false' },
    GIN_MODULES,
  )
  const { url } = (await clusterOfTest(1, RULES)).named('n1')
  const output = await runIn(folder, [join(folder, 'program'), url], {
    TMPDIR: folderOfTest().folder,
  })
  const responses = ['200 * ada 5 1', '200 * ada 5 0', '429 * {"type"'].flatMap((one) => [
    '204 * ',
    one,
  ])
  expect(output.trim().split('\n')).toEqual([...responses, '2 runs, 0 files'])
})
