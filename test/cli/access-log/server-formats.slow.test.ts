import { expect, test } from 'vitest'
import { toRequestFacts } from '../../../src/cli/access-log/logged-request.ts'
import { LogParser } from '../../../src/cli/access-log/parse-line.ts'
import { processorMs } from '../../support/processor-time.ts'

// The documented default formats of servers, proxies and clouds. All lines describe this request:
const REQUEST = {
  second: '2026-03-10T12:55:01',
  ip: '203.0.113.7',
  method: 'GET',
  path: '/a',
  item: 'book',
  status: 200,
  host: 'shop.example',
  agent: 'curl/8.5.0',
}

/** HAProxy and Gin write the local time without its offset. */
const LOCAL = new Date(`${REQUEST.second}Z`)
const CLOCK = LOCAL.toTimeString().slice(0, 8)
const DAY = `${LOCAL.getDate()}`.padStart(2, '0')

const COMMON = '203.0.113.7 - - [10/Mar/2026:12:55:01 +0000] "GET /a?item=book HTTP/1.1" 200 512'
const LINE = '"GET /a?item=book HTTP/1.1"'
const ENVOY = `[2026-03-10T12:55:01.250Z] ${LINE} 200 -`
const ENVOY_END = '"203.0.113.7" "curl/8.5.0" "6f1c" "shop.example" "198.51.100.20:443"'

/** Formats with all facts. */
const COMPLETE: Readonly<Record<string, string>> = {
  'Apache vhost_combined': `shop.example:443 ${COMMON} "-" "curl/8.5.0"`,
  lighttpd: `${COMMON.replace(' - - ', ' shop.example - ')} "-" "curl/8.5.0"`,
  APISIX: `203.0.113.7 - - [10/Mar/2026:12:55:01 +0000] shop.example ${LINE} 200 512 0.002 "-" "curl/8.5.0" 198.51.100.20:80 200 0.001 "http://backend.example/a"`,
  Envoy: `${ENVOY} 0 512 3 2 ${ENVOY_END}`,
  'Envoy of Emissary': `ACCESS ${ENVOY} 0 512 3 2 ${ENVOY_END}`,
  Istio: `${ENVOY} via_upstream - "-" 0 512 3 2 ${ENVOY_END} inbound|8080|| 127.0.0.6:40001 10.0.0.5:8080 10.0.0.9:52312 outbound_.80_._.shop default`,
  'Istio without X-Forwarded-For': `${ENVOY} via_upstream - "-" 0 512 3 2 ${ENVOY_END.replace('203.0.113.7', '-')} inbound|8080|| 127.0.0.6:40001 10.0.0.5:8080 203.0.113.7:52312 - default`,
  'Envoy in JSON':
    '{"authority":"shop.example","bytes_sent":512,"downstream_local_address":"10.0.0.5:8080","downstream_remote_address":"10.0.0.9:52312","duration":3,"method":"GET","path":"/a?item=book","protocol":"HTTP/1.1","request_id":"6f1c","response_code":200,"response_flags":"-","start_time":"2026-03-10T12:55:01.250Z","upstream_cluster":"shop","upstream_host":"198.51.100.20:443","user_agent":"curl/8.5.0","x_forwarded_for":"203.0.113.7"}',
  'Envoy Gateway':
    '{":authority":"shop.example","downstream_remote_address":"203.0.113.7:52312","method":"GET","protocol":"HTTP/2","response_code":200,"route_name":"httproute/default/shop/rule/0","start_time":"2026-03-10T12:55:01.250Z","upstream_host":"198.51.100.20:443","user-agent":"curl/8.5.0","x-envoy-origin-path":"/a?item=book","x-forwarded-for":"203.0.113.7"}',
  'HAProxy with captured headers': `Mar 10 12:55:01 lb haproxy[14389]: 203.0.113.7:33317 [${DAY}/Mar/2026:${CLOCK}.655] http-in~ static/srv1 10/0/30/69/109 200 2750 - - ---- 1/1/1/1/0 0/0 {shop.example|curl/8.5.0} {nginx} "GET /a?item=book HTTP/1.1"`,
  'ingress-nginx in JSON':
    '{"time": "2026-03-10T12:55:01+00:00", "remote_addr": "", "x_forwarded_for": "203.0.113.7", "request_id": "6f1c", "remote_user": "", "bytes_sent": 512, "request_time": 0.002, "status": 200, "vhost": "shop.example", "request_proto": "HTTP/1.1", "path": "/a", "request_query": "item=book", "request_length": 90, "duration": 0.002,"method": "GET", "http_referrer": "", "http_user_agent": "curl/8.5.0" }',
  Kong: '{"client_ip":"203.0.113.7","latencies":{"request":3},"request":{"headers":{"host":"shop.example","user-agent":"curl/8.5.0"},"id":"6f1c","method":"GET","querystring":{"item":"book"},"size":90,"uri":"/a?item=book","url":"http://shop.example:8000/a?item=book"},"response":{"headers":{"user-agent":"x"},"size":512,"status":200},"route":{"hosts":["other.example"],"paths":["/a"]},"service":{"host":"backend.example","path":"/b","port":80},"started_at":1773147301538,"tries":[{"ip":"198.51.100.20","port":80}],"upstream_uri":"/b"}',
  Traefik:
    '{"ClientAddr":"203.0.113.7:54321","ClientHost":"203.0.113.7","DownstreamStatus":200,"Duration":1000,"OriginStatus":200,"RequestAddr":"shop.example","RequestHost":"shop.example","RequestMethod":"GET","RequestPath":"/a?item=book","ServiceAddr":"198.51.100.20:80","ServiceURL":"http://198.51.100.20:80","StartLocal":"2026-03-10T12:55:01.5Z","StartUTC":"2026-03-10T12:55:01.5Z","level":"info","msg":"","request_User-Agent":"curl/8.5.0","time":"2026-03-10T12:55:09Z"}',
  Caddy:
    '{"level":"info","ts":1773147301.5001024,"logger":"http.log.access","msg":"handled request","request":{"remote_ip":"203.0.113.7","remote_port":"41342","client_ip":"203.0.113.7","proto":"HTTP/2.0","method":"GET","host":"shop.example","uri":"/a?item=book","headers":{"User-Agent":["curl/8.5.0"]}},"status":200,"resp_headers":{"Server":["Caddy"]}}',
  CloudFront:
    '#Version: 1.0\n#Fields: date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(Referer) cs(User-Agent) cs-uri-query cs(Cookie) x-edge-result-type x-edge-request-id x-host-header cs-protocol\n2026-03-10\t12:55:01\tFRA50-C1\t512\t203.0.113.7\tGET\td111111abcdef8.cloudfront.net\t/a\t200\t-\tcurl/8.5.0\titem=book\t-\tMiss\tx0\tshop.example\thttps',
  'CloudFront in JSON':
    '{"date":"2026-03-10","time":"12:55:01","x-edge-location":"FRA50-C1","c-ip":"203.0.113.7","cs-method":"GET","cs(Host)":"d111111abcdef8.cloudfront.net","cs-uri-stem":"/a","sc-status":"200","cs(User-Agent)":"curl/8.5.0","cs-uri-query":"item=book","x-host-header":"shop.example"}',
  IIS: '#Software: Microsoft Internet Information Services 10.0\n#Version: 1.0\n#Date: 2026-03-10 12:00:00\n#Fields: date time s-ip cs-method cs-uri-stem cs-uri-query s-port cs-username c-ip cs(User-Agent) cs(Referer) cs-host sc-status sc-substatus sc-win32-status time-taken\n2026-03-10 12:55:01 198.51.100.20 GET /a item=book 443 - 203.0.113.7 curl/8.5.0 - shop.example 200 0 0 15',
  'AWS ALB':
    'https 2026-03-10T12:55:02.186641Z app/shop/50dc6c495c0c9188 203.0.113.7:2817 198.51.100.20:80 0.000 0.001 0.000 200 200 34 366 "GET https://shop.example:443/a?item=book HTTP/2.0" "curl/8.5.0" ECDHE-RSA-AES128-GCM-SHA256 TLSv1.2 arn:aws:elasticloadbalancing:eu:1:targetgroup/a/1 "Root=1-58" "shop.example" "arn:aws:acm:eu:1:certificate/1" 0 2026-03-10T12:55:01.364000Z "forward" "-" "-" "198.51.100.20:80" "200" "-" "-"',
  'AWS ELB':
    '2026-03-10T12:55:01.945958Z shop 203.0.113.7:2817 198.51.100.20:80 0.00007 0.001 0.00005 200 200 0 29 "GET http://shop.example:80/a?item=book HTTP/1.1" "curl/8.5.0" - -',
  'AWS WAF':
    '{"timestamp":1773147301538,"formatVersion":1,"action":"ALLOW","httpRequest":{"clientIp":"203.0.113.7","country":"DE","headers":[{"name":"Host","value":"shop.example"},{"name":"User-Agent","value":"curl/8.5.0"}],"uri":"/a","args":"item=book","httpVersion":"HTTP/2.0","httpMethod":"GET"},"responseCodeSent":200}',
  'Google load balancer':
    '{"httpRequest":{"latency":"0.002s","remoteIp":"203.0.113.7","requestMethod":"GET","requestSize":"90","requestUrl":"https://shop.example/a?item=book","responseSize":"512","serverIp":"198.51.100.20","status":200,"userAgent":"curl/8.5.0"},"insertId":"1","jsonPayload":{"remoteIp":"203.0.113.7","backendTargetProjectNumber":"p"},"receiveTimestamp":"2026-03-10T12:55:05Z","resource":{"labels":{"url_map_name":"shop"},"type":"http_load_balancer"},"timestamp":"2026-03-10T12:55:01.538Z"}',
  'Azure Application Gateway':
    '{"timeStamp":"2026-03-10T12:55:01+00:00","resourceId":"/X","operationName":"ApplicationGatewayAccess","category":"ApplicationGatewayAccessLog","properties":{"instanceId":"appgw_2","clientIP":"203.0.113.7","clientPort":"45057","httpMethod":"GET","originalRequestUriWithArgs":"/a?item=book","requestUri":"/a","requestQuery":"item=book","userAgent":"curl/8.5.0","httpStatus":200,"httpVersion":"HTTP/1.1","serverRouted":"198.51.100.20:80","host":"backend.example","originalHost":"shop.example"}}',
  'Azure Front Door':
    '{"time":"2026-03-10T12:55:01.538Z","category":"FrontDoorAccessLog","properties":{"trackingReference":"x","httpMethod":"GET","httpVersion":"2.0","requestUri":"https://shop.example:443/a?item=book","userAgent":"curl/8.5.0","clientIp":"203.0.113.7","clientPort":"5123","socketIp":"203.0.113.7","httpStatusCode":"200","hostName":"shop.example","originIp":"198.51.100.20:443"}}',
  'Azure App Service':
    '{"time":"2026-03-10T12:55:01.538Z","category":"AppServiceHTTPLogs","properties":"{\\"CsHost\\":\\"shop.example\\",\\"CIp\\":\\"203.0.113.7\\",\\"SPort\\":\\"443\\",\\"CsUriStem\\":\\"/a\\",\\"CsUriQuery\\":\\"item=book\\",\\"CsMethod\\":\\"GET\\",\\"ScStatus\\":200,\\"UserAgent\\":\\"curl/8.5.0\\"}"}',
  Cloudflare:
    '{"ClientIP":"203.0.113.7","ClientRequestHost":"shop.example","ClientRequestMethod":"GET","ClientRequestURI":"/a?item=book","ClientRequestUserAgent":"curl/8.5.0","EdgeEndTimestamp":"2026-03-10T12:55:02Z","EdgeResponseStatus":200,"EdgeStartTimestamp":"2026-03-10T12:55:01Z","OriginIP":"198.51.100.20"}',
  Fastly:
    '{"timestamp":"2026-03-10T12:55:01+0000","client_ip":"203.0.113.7","host":"shop.example","url":"/a?item=book","request_method":"GET","request_user_agent":"curl/8.5.0","response_status":200,"fastly_server":"cache-fra"}',
  Akamai:
    '{"version":1,"reqTimeSec":"1773147301.538","statusCode":"200","cliIP":"203.0.113.7","reqHost":"shop.example","reqMethod":"GET","reqPath":"/a","queryStr":"item=book","UA":"curl/8.5.0"}',
  Vercel:
    '{"id":"1","timestamp":1773147309000,"source":"lambda","host":"shop-git.example","proxy":{"timestamp":1773147301538,"method":"GET","scheme":"https","host":"shop.example","path":"/a?item=book","userAgent":["curl/8.5.0"],"statusCode":200,"clientIp":"203.0.113.7"}}',
  'pino-http':
    '{"level":30,"time":1773147301538,"pid":1,"req":{"id":1,"method":"GET","url":"/a?item=book","query":{"item":"book"},"headers":{"host":"shop.example","user-agent":"curl/8.5.0"},"remoteAddress":"::ffff:203.0.113.7","remotePort":51234},"res":{"statusCode":200,"headers":{"user-agent":"x"}},"msg":"request completed"}',
}

/** Formats without the host or the headers. */
const PARTIAL: Readonly<Record<string, string>> = {
  'Apache, Tomcat and Jetty': COMMON,
  'Apache and nginx, combined': `${COMMON} "-" "curl/8.5.0"`,
  'nginx in its package': `${COMMON.replace('203.0.113.7', '10.0.0.2')} "-" "curl/8.5.0" "203.0.113.7"`,
  'ingress-nginx': `${COMMON} "-" "curl/8.5.0" 90 0.002 [default-shop-80] [] 198.51.100.20:8080 512 0.002 200 6f1c`,
  'nginx with the upstream server': `${COMMON.replace('203.0.113.7', '10.0.0.2')} "-" "curl/8.5.0" "203.0.113.7" "198.51.100.20:443"`,
  'Kong in text': `${COMMON} "-" "curl/8.5.0" kong_request_id: "6f1c"`,
  'Traefik in text': `${COMMON} "-" "curl/8.5.0" 1 "shop@docker" "http://198.51.100.20:80" 2ms`,
  HAProxy: `203.0.113.7:33317 [${DAY}/Mar/2026:${CLOCK}.655] http-in static/srv1 10/0/30/69/109 200 2750 - - ---- 1/1/1/1/0 0/0 "GET /a?item=book HTTP/1.1"`,
  'HAProxy with TLS': `203.0.113.7:33317 [${DAY}/Mar/2026:${CLOCK}.655] https-in~ static/srv1 10/0/30/69/109 200 2750 - - ---- 1/1/1/1/0 0/0 "GET /a?item=book HTTP/1.1" 0/0000000000000000/0/0/0 shop.example/TLSv1.3/TLS_AES_256_GCM_SHA384`,
  'AWS API Gateway':
    '203.0.113.7 - - [10/Mar/2026:12:55:01 +0000]"GET /a?item=book HTTP/1.1" 200 512 6f1c',
  'AWS API Gateway in JSON':
    '{ "requestId":"6f1c", "ip": "203.0.113.7", "requestTime":"10/Mar/2026:12:55:01 +0000", "httpMethod":"GET","routeKey":"GET /a?item=book", "status":"200","protocol":"HTTP/1.1", "responseLength":"512" }',
  'AWS S3':
    '79a59df9 shop [10/Mar/2026:12:55:01 +0000] 203.0.113.7 79a59df9 3E57427F REST.GET.OBJECT a "GET /a?item=book HTTP/1.1" 200 - 113 - 7 - "-" "curl/8.5.0" - s9lz= SigV4 ECDHE AuthHeader shop.s3.amazonaws.com TLSV1.2 - -',
  Heroku:
    '2026-03-10T12:55:01.123456+00:00 heroku[router]: at=info method=GET path="/a?item=book" host=shop.example request_id=6f1c fwd="203.0.113.7" dyno=web.1 connect=0ms service=2ms status=200 bytes=512 protocol=https',
  Squid:
    '1773147301.500    120 203.0.113.7 TCP_MISS/200 512 GET http://shop.example/a?item=book - HIER_DIRECT/198.51.100.20 text/html',
  Gin: `[GIN] 2026/03/${DAY} - ${CLOCK} | 200 |     1.234ms |     203.0.113.7 | GET      "/a?item=book"`,
  uWSGI: `[pid: 7|app: 0|req: 1/1] 203.0.113.7 () {40 vars in 500 bytes} [Tue Mar ${DAY} ${CLOCK} 2026] GET /a?item=book => generated 512 bytes in 2 msecs (HTTP/1.1 200) 2 headers in 80 bytes (1 switches on core 0)`,
  'uWSGI with a file': `[pid: 7|app: 0|req: 1/1] 203.0.113.7 () {40 vars in 500 bytes} [Tue Mar ${DAY} ${CLOCK} 2026] GET /a?item=book => generated 512 bytes in 2 msecs via sendfile() (HTTP/1.1 200) 2 headers in 80 bytes (1 switches on core 0)`,
  'PHP-FPM': '203.0.113.7 -  10/Mar/2026:12:55:01 +0000 "GET /a?item=book" 200',
  'the web server of PHP': `[Tue Mar ${DAY} ${CLOCK} 2026] 203.0.113.7:52312 [200]: GET /a?item=book`,
  'actix-web': `[2026-03-10T12:55:01Z INFO  actix_web::middleware::logger] 203.0.113.7 ${LINE} 200 512 "-" "curl/8.5.0" 0.000123`,
  chi: `2026/03/${DAY} ${CLOCK} [web/6f1c-000001] "GET http://shop.example/a?item=book HTTP/1.1" from 203.0.113.7:52312 - 200 512B in 1.2ms`,
  Logstash:
    '{"clientip":"203.0.113.7","ident":"-","auth":"-","timestamp":"10/Mar/2026:12:55:01 +0000","verb":"GET","request":"/a?item=book","httpversion":"1.1","response":"200","bytes":"512"}',
  'a table of Google':
    'insertId,timestamp,httpRequest.requestMethod,httpRequest.requestUrl,httpRequest.remoteIp,httpRequest.status,httpRequest.userAgent\n1,2026-03-10T12:55:01.538Z,GET,https://shop.example/a?item=book,203.0.113.7,200,"curl/8.5.0 (a, b)"',
}

const IN_CELL = `"${COMMON} ""-"" ""curl/8.5.0"""`.replace(LINE, `"${LINE}"`)

/** What log consoles save, with the line of a server in a column. */
const TABLES: Readonly<Record<string, string>> = {
  'CloudWatch Logs': `timestamp,message\n1773147309000,${IN_CELL}`,
  'CloudWatch Logs Insights': `@timestamp,@logStream,@message\n2026-03-10 12:55:09.000,web-1,${IN_CELL}`,
  'Azure Log Analytics': `TimeGenerated [UTC],Computer,LogMessage\n"3/10/2026, 12:55:09.000 PM",web-1,${IN_CELL}`,
  Datadog: `Date,Host,Service,Message\n2026-03-10T12:55:09.000Z,web-1,nginx,${IN_CELL}`,
  Kibana: `"@timestamp",host,message\n"Mar 10, 2026 @ 12:55:09.000","web-1",${IN_CELL}`,
}

const APP_LINE = { ip: '203.0.113.7', method: 'GET', path: '/a?item=book', status: 200 }

function parse(text: string) {
  const parser = new LogParser()
  const found = text.split('\n').map((line) => parser.parse(line))
  expect(found.filter((one) => one === undefined)).toEqual([])
  const [request, ...others] = found.filter((one) => typeof one === 'object')
  if (request === undefined) throw new Error('no request was found')
  expect(others).toEqual([])
  const { method, path, ip, host, header, query } = toRequestFacts(request)
  const agent = header('user-agent')
  const second = new Date(request.atMs).toISOString().slice(0, 19)
  const [plainPath] = (path ?? '').split('?')
  const name = host?.replace(/:\d+$/, '')
  return {
    second,
    ip,
    method,
    path: plainPath,
    item: query('item'),
    status: request.status,
    host: name,
    agent,
  }
}

test.each(Object.entries(COMPLETE))('a log of %s has all facts', (_, text) => {
  expect(parse(text)).toEqual(REQUEST)
})

test.each(Object.entries(PARTIAL))('a log of %s has the request and its client', (_, text) => {
  const { host: _host, agent: _agent, ...facts } = REQUEST
  expect(parse(text)).toMatchObject(facts)
})

test.each(Object.entries(TABLES))('a table of %s has the facts of its lines', (_, text) => {
  const { host: _host, ...facts } = REQUEST
  expect(parse(text)).toMatchObject(facts)
})

test.each(Object.entries({ ...COMPLETE, ...PARTIAL }).filter(([, text]) => text.startsWith('{')))(
  'a log of %s can be formatted for people',
  (_, text) => {
    const record = JSON.parse(text)
    for (const value of [record, [record], { events: [record] }]) {
      expect(parse(JSON.stringify(value, undefined, 2))).toEqual(parse(text))
    }
  },
)

test('a request has no client if the log has only the server that answered it', () => {
  expect(parse(COMPLETE.Envoy?.replace('203.0.113.7', '-') ?? '')).toMatchObject({
    ip: undefined,
    host: 'shop.example',
  })
})

test('a line without a time has that of its table', () => {
  const cell = JSON.stringify(APP_LINE).replaceAll('"', '""')
  const text = `@timestamp,@message\n2026-03-10 12:55:01.000Z,"${cell}"`
  const { second, ip, method, path } = REQUEST
  expect(parse(text)).toMatchObject({ second, ip, method, path })
})

test('a log of Rails has the request and its client, but no status', () => {
  const line = 'Started GET "/a?item=book" for 203.0.113.7 at 2026-03-10 12:55:01 +0000'
  const { second, ip, method, path, item } = REQUEST
  expect(parse(line)).toMatchObject({ second, ip, method, path, item, status: undefined })
  expect(parse(`I, [2026-03-10T12:55:01.250000 #7]  INFO -- : [6f1c] ${line}`)).toEqual(parse(line))
})

test.each(['a', '1', '1:', '.', '[', '[10/Mar/2026:', '[2026-03-10T', '1111111111.1', '1.1.1.1 '])(
  'reads a long line of %j without delay',
  async (part) => {
    const ms = await processorMs(() => {
      for (const start of ['', '"', `${COMMON} "`]) {
        new LogParser().parse(start + part.repeat(100_000 / part.length))
      }
    })
    expect(ms).toBeLessThan(1_000)
  },
)
