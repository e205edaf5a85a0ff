package weir

import (
	"net/http"
	"regexp"
	"slices"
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

var originPattern = regexp.MustCompile(`^(\*|[a-z][a-z0-9+.-]*://([a-z0-9_.-]+|\[[0-9a-f:.]+\])(:\d{1,5})?)$`)

// parseOrigin writes an origin as browsers send it.
func parseOrigin(text string) (origin string, ok bool) {
	origin = strings.TrimSuffix(strings.ToLower(text), "/")
	scheme, _, _ := strings.Cut(origin, ":")
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[scheme]
	return strings.TrimSuffix(origin, defaultPort), originPattern.MatchString(origin)
}

// exposeField lets scripts of other origins read a field, if they may read the response.
func exposeField(header http.Header, r *http.Request, name string) {
	if r.Header.Get("Origin") == "" {
		return
	}
	listed := strings.Join(header.Values(exposeHeaders), ", ")
	for other := range strings.SplitSeq(listed, ",") {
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

// allowReading adds the CORS fields to a response of the middleware.
func (l *limit) allowReading(r *http.Request, header http.Header) {
	origin := r.Header.Get("Origin")
	if origin == "" || header.Get(allowOrigin) != "" {
		return
	}
	l.learned.mutex.Lock()
	known, ok := l.learned.permissions[origin]
	l.learned.mutex.Unlock()
	switch {
	case origin != "*" && slices.Contains(l.origins, origin):
		known = permission{origin, "true"}
	case slices.Contains(l.origins, "*"):
		known = permission{"*", ""}
	case !ok:
		if !strings.HasSuffix(origin, "://"+r.Host) && r.Header.Get("Sec-Fetch-Site") != "same-origin" {
			const message = "weir: scripts of another origin cannot read a refusal, unless a proxy adds the CORS fields: if they should, put the CORS handler before the limit, or set MiddlewareOptions.Origins"
			l.warnOnce(r.Context(), &l.warnedOfOrigin, message, "origin", origin[:min(len(origin), maxOriginBytes)])
		}
		return
	}
	header.Set(allowOrigin, known.origin)
	header.Add("Vary", "Origin")
	if known.credentials != "" {
		header.Set(allowCredentials, known.credentials)
	}
}
