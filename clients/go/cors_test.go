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

func TestAHandlerThatIgnoresTheMethodStaysLimited(t *testing.T) {
	for _, body := range []string{"", "a body"} {
		runs := 0
		handler := cors(false, limitOf(t, 2)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			runs++
			fmt.Fprint(w, "result")
		})))
		for range 10 {
			if got := send(handler, http.MethodOptions, page, body); body == "" && strings.Contains(got.Body.String(), "result") {
				t.Errorf("a preflight got %s", got.Body)
			}
		}
		if runs != 2 {
			t.Errorf("body %q: the handler ran %d times", body, runs)
		}
	}
}

func TestAPreflightWithoutAKeyCarriesNoData(t *testing.T) {
	limit := limitOf(t, 0, func(_ *http.Request, check *weir.Check) { check.Key = "" })
	handler := limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "result") }))
	if got := send(handler, http.MethodOptions, page, ""); got.Code != 200 || got.Body.Len() > 0 {
		t.Errorf("got %d %s", got.Code, got.Body)
	}
	if got := send(handler, http.MethodOptions, page, "a body"); got.Code != 429 {
		t.Errorf("with a body: got %d", got.Code)
	}
}
