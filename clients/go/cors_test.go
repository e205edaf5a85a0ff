package weir_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"weir"
	"weir/weirtest"
)

const page = "https://app.example.test"

// cors allows one origin. It answers preflights itself, or passes them on.
func cors(answersPreflights bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Origin") == page {
			w.Header().Set("Access-Control-Allow-Origin", page)
			w.Header().Set("Access-Control-Allow-Credentials", "true")
			w.Header().Add("Access-Control-Expose-Headers", "X-Own")
		}
		if r.Method != http.MethodOptions || !answersPreflights {
			next.ServeHTTP(w, r)
		}
	})
}

func send(handler http.Handler, method, origin, body string) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(method, "/", strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Origin", origin)
	if method == http.MethodOptions {
		request.Header.Set("Access-Control-Request-Method", "PUT")
	}
	handler.ServeHTTP(response, request)
	return response
}

func limitOf(t *testing.T, tokens int, customize ...func(*http.Request, *weir.Check)) func(http.Handler) http.Handler {
	return weirtest.NewNode(t, map[string]int{"api": tokens}).Client(weir.Closed).Limit("api", customize...)
}

func TestPreflightsDoNotCountAndBrowsersCanReadTheRefusal(t *testing.T) {
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	for name, handler := range map[string]http.Handler{
		"CORS first":             cors(true, limitOf(t, 6)(empty)),
		"CORS first, passing on": cors(false, limitOf(t, 6)(empty)),
		"limit first":            limitOf(t, 6)(cors(true, empty)),
	} {
		var statuses []int
		var last http.Header
		for range 8 {
			if preflight := send(handler, http.MethodOptions, page, ""); preflight.Code != 200 {
				t.Errorf("%s: a preflight got %d", name, preflight.Code)
			}
			response := send(handler, http.MethodPut, page, "")
			statuses, last = append(statuses, response.Code), response.Header()
		}
		if !slices.Equal(statuses, []int{200, 200, 200, 200, 200, 200, 429, 429}) {
			t.Errorf("%s: got %v", name, statuses)
		}
		exposed := strings.Split(last.Get("Access-Control-Expose-Headers"), ", ")
		if last.Get("Access-Control-Allow-Origin") != page || last.Get("Access-Control-Allow-Credentials") != "true" ||
			!slices.Contains(exposed, "Retry-After") || !slices.Contains(exposed, "Ratelimit") || slices.Contains(exposed, "X-Own") == (name == "limit first") {
			t.Errorf("%s: got %v", name, last)
		}
		if other := send(handler, http.MethodPut, "https://other.example.test", ""); other.Header().Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: another origin got %v", name, other.Header())
		}
	}
}

func TestAHandlerForAllMethodsGetsFiveGuesses(t *testing.T) {
	for name, change := range map[string]func(*http.Request, *weir.Check){
		"address":          func(*http.Request, *weir.Check) {},
		"key":              func(_ *http.Request, check *weir.Check) { check.Key = "ada" },
		"no key":           func(_ *http.Request, check *weir.Check) { check.Key = "" },
		"cost of the body": func(r *http.Request, check *weir.Check) { check.Cost = weir.Tokens(int(r.ContentLength)) },
	} {
		for _, body := range []string{"", "a"} {
			runs, limit := 0, limitOf(t, 5, change)
			for range 200 {
				// The function for Gin wraps a new handler for each request.
				send(limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { runs++ })), http.MethodOptions, page, body)
			}
			if runs != 5 {
				t.Errorf("%s, body %q: the handler ran %d times", name, body, runs)
			}
		}
	}
}

func TestANewKeyInOneCheckDoesNotRenewThePreflightsOfAnother(t *testing.T) {
	client, user, runs := weirtest.NewNode(t, map[string]int{"user": 5, "address": 2}).Client(weir.Closed), 0, 0
	handler := client.LimitAll(func(r *http.Request) weir.Request {
		return weir.Request{Checks: []weir.Check{{Rule: "user", Key: fmt.Sprint(user)}, {Rule: "address", Key: r.RemoteAddr}}}
	})(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { runs++ }))
	for user = range 10 {
		send(handler, http.MethodOptions, page, "")
	}
	if runs != 2 {
		t.Errorf("the handler ran %d times", runs)
	}
}

func TestBrowsersWhoseRequestsPassAreNeverRefused(t *testing.T) {
	for _, anonymous := range []string{"", "192.0.2.1", "the user"} {
		var user string
		handler := limitOf(t, 2, func(r *http.Request, check *weir.Check) {
			if check.Key = user; r.Method == http.MethodOptions && anonymous != "the user" {
				check.Key = anonymous
			}
		})(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		for user = range strings.SplitSeq("aabbccdd", "") {
			if preflight, put := send(handler, http.MethodOptions, page, ""), send(handler, http.MethodPut, page, ""); preflight.Code != 200 || put.Code != 200 {
				t.Errorf("%q, user %s: got %d and %d", anonymous, user, preflight.Code, put.Code)
			}
		}
	}
}

func TestMiddlewareOptionsAreValidated(t *testing.T) {
	client := weirtest.NewNode(t, map[string]int{"api": 0}).Client(weir.Closed)
	for _, origin := range []string{"", "null", "app.test", "https://*.app.test", page + "/a", "https://a@app.test", page + "," + page} {
		if _, err := client.Middleware(weir.MiddlewareOptions{Origins: []string{page, origin}}); !strings.Contains(fmt.Sprint(err), "Origins[1]") {
			t.Errorf("%q: got %v", origin, err)
		}
	}
	if _, err := client.Middleware(weir.MiddlewareOptions{OnFailure: "close"}); err == nil {
		t.Error("got no error for OnFailure")
	}
	middleware, err := client.Middleware(weir.MiddlewareOptions{Origins: []string{page + ":443", "http://[::1]:8080", "capacitor://localhost"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, origin := range []string{page, "http://[::1]:8080", "capacitor://localhost"} {
		if got := send(middleware.Limit("api")(nil), http.MethodPut, origin, "").Header(); got.Get("Access-Control-Allow-Origin") != origin {
			t.Errorf("%s: got %v", origin, got)
		}
	}
}
