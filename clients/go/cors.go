package weir

import (
	"context"
	"net/http"
	"strings"
	"sync"
)

const (
	allowOrigin      = "Access-Control-Allow-Origin"
	allowCredentials = "Access-Control-Allow-Credentials"
	exposeHeaders    = "Access-Control-Expose-Headers"

	maxOrigins     = 1000
	maxOriginBytes = 300
)

// isPreflight says whether a request looks like a browser's question for permission. Any client can send one.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != "" && r.ContentLength == 0
}

// servePreflight takes nothing from the keys of a preflight, so that it also passes when they are used up.
// But a handler that ignores the method would work for it without a limit. So it takes tokens of
// keys of its own, which return if the handler only gives its permission.
func (h *limitedHandler) servePreflight(w http.ResponseWriter, r *http.Request, request Request) {
	for index := range request.Checks {
		request.Checks[index].Key = "preflight:" + request.Checks[index].Key
	}
	decision, ok := h.admit(w, r, request)
	if !ok {
		return
	}
	isPermission := false
	defer func() {
		if !isPermission || decision.Failure != nil {
			h.client.release(r.Context(), request, decision)
			return
		}
		for _, check := range request.Checks {
			// After a failure, later preflights have a token less.
			_, _ = h.client.Refund(context.WithoutCancel(r.Context()), check)
		}
	}()
	isPermission = h.passPreflight(w, r)
}

// passPreflight runs the handler, and says whether it has only given its permission.
func (h *limitedHandler) passPreflight(w http.ResponseWriter, r *http.Request) (isPermission bool) {
	response := &preflightWriter{ResponseWriter: w}
	h.next.ServeHTTP(response, r)
	h.origins.learn(r, w.Header())
	return !response.isOther && w.Header().Get(allowOrigin) != ""
}

// A preflightWriter notices a response that is more than a permission. It drops the body, which browsers do not read.
type preflightWriter struct {
	http.ResponseWriter
	isOther bool
}

func (w *preflightWriter) WriteHeader(status int) {
	w.isOther = w.isOther || status != http.StatusOK && status != http.StatusNoContent
	w.Header().Del("Content-Length")
	w.ResponseWriter.WriteHeader(status)
}

func (w *preflightWriter) Write(body []byte) (int, error) {
	w.isOther = w.isOther || len(body) > 0
	w.Header().Del("Content-Length")
	return len(body), nil
}

// Unwrap is for [http.ResponseController].
func (w *preflightWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// exposeField lets scripts of other origins read a field, if they may read the response.
func exposeField(header http.Header, r *http.Request, name string) {
	if r.Header.Get("Origin") == "" {
		return
	}
	listed := strings.Join(header.Values(exposeHeaders), ", ")
	for _, other := range strings.Split(listed, ",") {
		if strings.EqualFold(strings.TrimSpace(other), name) {
			return
		}
	}
	header.Set(exposeHeaders, strings.TrimPrefix(listed+", "+name, ", "))
}

// allowedOrigins remembers the origins that may read the responses of the handler. If the application
// sets its CORS fields behind the middleware, they would otherwise be missing in refusals.
type allowedOrigins struct {
	mutex       sync.Mutex
	permissions map[string]permission
}

// A permission has the values of allowOrigin and allowCredentials.
type permission struct{ origin, credentials string }

// learn reads a response of the handler.
func (a *allowedOrigins) learn(r *http.Request, header http.Header) {
	origin := r.Header.Get("Origin")
	if origin == "" || len(origin) > maxOriginBytes || header.Get(allowOrigin) == "" {
		return
	}
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.permissions == nil || len(a.permissions) >= maxOrigins {
		a.permissions = map[string]permission{}
	}
	a.permissions[origin] = permission{header.Get(allowOrigin), header.Get(allowCredentials)}
}

// allow adds what it has learned to a response of the middleware.
func (a *allowedOrigins) allow(r *http.Request, header http.Header) {
	a.mutex.Lock()
	known, ok := a.permissions[r.Header.Get("Origin")]
	a.mutex.Unlock()
	if !ok || header.Get(allowOrigin) != "" {
		return
	}
	header.Set(allowOrigin, known.origin)
	header.Add("Vary", "Origin")
	if known.credentials != "" {
		header.Set(allowCredentials, known.credentials)
	}
}
