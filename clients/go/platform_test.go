package weir

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These tests run the client and the middleware with the real servers of net/http.

func TestAConfigurationThatNetHTTPHasUsedWorksBehindAProxyWithHTTP2(t *testing.T) {
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, allowed) }))
	proxy.EnableHTTP2, proxy.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	proxy.StartTLS()
	defer proxy.Close()
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(proxy.Certificate())
	other := &http.Client{Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}
	defer other.CloseIdleConnections()
	response, err := other.Get(proxy.URL)
	if err != nil || response.ProtoMajor != 2 {
		t.Fatalf("got %v, %v", response, err)
	}
	response.Body.Close()

	answer, err := newClient(t, Options{URLs: []string{proxy.URL}, TLS: config}).Check(context.Background(), Check{})
	if !answer.Allowed {
		t.Errorf("got %v, %v", answer.Failure, err)
	}
	if !slices.Equal(config.NextProtos, []string{"h2", "http/1.1"}) || config.ServerName != "" {
		t.Errorf("the configuration has changed: %q, %q", config.NextProtos, config.ServerName)
	}
}

func TestTheFilesOfAnUploadAreRemoved(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	client, _ := recording(t, Options{}, 200, allowed)
	server := httptest.NewServer(client.Limit("a")(client.Limit("b")(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = r.ParseMultipartForm(1)
		files, _ := os.ReadDir(folder)
		fmt.Fprint(w, len(files))
	}))))
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, _ := form.CreateFormFile("file", "file.txt")
	fmt.Fprint(file, "more than one byte")
	form.Close()
	response, err := http.Post(server.URL, form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	during, _ := io.ReadAll(response.Body)
	server.Close()
	if after, _ := os.ReadDir(folder); string(during) != "1" || len(after) != 0 {
		t.Errorf("got %s files in the handler, and %d afterwards", during, len(after))
	}
}

func TestOuterMiddlewareSeesTheRouteAndTheFormButKeepsItsContext(t *testing.T) {
	client, _ := recording(t, Options{}, 200, allowed)
	routes := http.NewServeMux()
	routes.HandleFunc("GET /users/{id}", func(_ http.ResponseWriter, r *http.Request) { r.FormValue("page") })
	r := httptest.NewRequest(http.MethodGet, "/users/7?page=2", nil)
	client.Limit("api")(routes).ServeHTTP(httptest.NewRecorder(), r)
	if _, hasAnswer := AnswerOf(r.Context()); r.PathValue("id") != "7" || r.Form.Get("page") != "2" || hasAnswer {
		t.Errorf("got %+v", r)
	}
	if r.Pattern != "GET /users/{id}" {
		t.Errorf("got the pattern %q", r.Pattern)
	}
}

func TestTheHandlerKeepsItsPathValuesAndCanFlushAndHijack(t *testing.T) {
	client, _ := recording(t, Options{}, 200, allowed)
	routes := http.NewServeMux()
	routes.Handle("/{id}", client.Limit("api")(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, canFlush := w.(http.Flusher)
		_, canHijack := w.(http.Hijacker)
		fmt.Fprintln(w, r.PathValue("id"), canFlush, canHijack)
	})))
	server := httptest.NewServer(routes)
	defer server.Close()
	response, err := http.Get(server.URL + "/7")
	if err != nil {
		t.Fatal(err)
	}
	if body, _ := io.ReadAll(response.Body); string(body) != "7 true true\n" {
		t.Errorf("got %s", body)
	}
}

func TestAServerOnAUnixSocketLogsTheMissingAddressAndTheRemedy(t *testing.T) {
	var log strings.Builder
	client, _ := recording(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, 200, allowed)
	folder, _ := os.MkdirTemp("", "weir")
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "socket")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: client.Limit("api")(hello)}}
	server.Start()
	visitor := &http.Client{Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", path) },
	}}
	for range 2 {
		if response, err := visitor.Get("http://localhost/"); err != nil || response.StatusCode != 400 {
			t.Errorf("got %v, %v", response, err)
		}
	}
	server.Close()
	if text := log.String(); strings.Count(text, "no client address") != 1 || !strings.Contains(text, "set RemoteAddr") {
		t.Errorf("got the log %q", text)
	}
}

func TestEachMistakeInTheSetupIsLoggedOnceWithItsCause(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, _ *http.Request, body string) {
		if strings.Contains(body, "typo") {
			http.Error(w, `{"code":"unknown_rule","detail":"There is no such rule."}`, 400)
		} else {
			http.Error(w, `{"code":"unauthorized","detail":"The token is wrong."}`, http.StatusUnauthorized)
		}
	})
	var log strings.Builder
	client := newClient(t, Options{URLs: []string{url}, OnFailure: Open, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for _, rule := range []string{"typo", "api", "typo", "api", "typo2"} {
		get(context.Background(), client.Limit(rule)(hello))
	}
	text := log.String()
	if strings.Count(text, "no such rule") != 2 || strings.Count(text, "WEIR_TOKEN") != 1 || !strings.Contains(text, `Weir fails open for the rule \"typo\"`) || client.FailureCount() != 3 {
		t.Errorf("got the log %s", text)
	}
}
