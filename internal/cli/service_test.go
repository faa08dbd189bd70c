package cli

import (
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

const (
	headerValue  = "OpenSesame" // of the deployment, and of each client
	safeManifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":5,"maxProtocolVersion":6,"services":[
		{"name":"Desk","ty":"SERVICE","handlers":[{"name":"linger"},{"name":"visit"},{"name":"refuse"}]},
		{"name":"Safe","ty":"VIRTUAL_OBJECT","handlers":[{"name":"put"}]},
		{"name":"Form","ty":"WORKFLOW","handlers":[{"name":"run"},{"name":"sign","ty":"SHARED"}]}]}`
)

// safeFrames returns the answer to an attempt. The handlers put the text classified into each sort of command.
func safeFrames(path string, replay []frames.Frame) []frames.Frame {
	var m frames.Message
	text := `"` + classified + `"`
	value, suspension := m.Text(1, text), frames.Frame{Type: frames.TypeSuspension}
	end := []frames.Frame{{Type: frames.TypeOutput, Body: m.Bytes(14, value)}, {Type: frames.TypeEnd}}
	put := func(argument string) frames.Message { return m.Text(1, "Safe").Text(2, "put").Text(3, argument) }
	has := func(t frames.Type) bool {
		return slices.ContainsFunc(replay, func(f frames.Frame) bool { return f.Type == t })
	}
	switch {
	case path == "/invoke/Safe/put" && !has(frames.TypeSetState):
		return slices.Insert(end, 0, frames.Frame{Type: frames.TypeSetState, Body: m.Text(1, "word").Bytes(3, value)})
	case path == "/invoke/Form/sign" && !has(frames.TypeCompletePromise):
		return slices.Insert(end, 0, frames.Frame{Type: frames.TypeCompletePromise, Body: m.Text(1, "name").Bytes(2, value).Number(11, 1)})
	case path == "/invoke/Desk/linger": // sleeps until the next century
		return []frames.Frame{{Type: frames.TypeSleep, Body: m.Number(1, 1<<42).Number(11, 1)}, suspension}
	case path == "/invoke/Desk/refuse":
		return []frames.Frame{{Type: frames.TypeOutput, Body: m.Bytes(15, m.Number(1, 400).Text(2, classified))}, end[1]}
	case path != "/invoke/Desk/visit" || has(frames.TypeCall.Completion()):
		return end
	case has(frames.TypeCall):
		return []frames.Frame{suspension}
	}
	return []frames.Frame{
		{Type: frames.TypeRun, Body: m.Number(11, 1).Text(12, "ask")},
		{Type: frames.TypeProposal, Body: m.Number(1, 1).Text(14, text)},
		{Type: frames.TypeSend, Body: put(text).Text(6, "ann").Number(10, 2)},
		{Type: frames.TypeSend, Body: put(text+strings.Repeat(" ", 2000)).Text(6, "ann").Number(10, 3)}, // too large for its step
		{Type: frames.TypeCall, Body: put(text).Text(5, "ann").Number(10, 4).Number(11, 5)},
		suspension,
	}
}

func serveSafe(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	replay, err := frames.Split(body)
	switch {
	case err != nil || r.Header.Get("X-Login") != headerValue:
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == "/discover":
		w.Header().Set("Content-Type", "application/vnd.restate.endpointmanifest.v4+json")
		_, _ = io.WriteString(w, safeManifest)
	default:
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = w.Write(frames.Append(nil, safeFrames(r.URL.Path, replay)...))
	}
}

// serviceRig is a server with services.
type serviceRig struct {
	*server.Server
	t    *testing.T
	stop func()
}

func newServiceRig(t *testing.T, c server.Config) *serviceRig {
	t.Helper()
	c.App, c.Partitions, c.Logger = vaultApp(), 2, slog.New(slog.DiscardHandler)
	c.Listen, c.Services.Listen = livetest.FreeAddress(t), livetest.FreeAddress(t)
	query.SQL()(&c)
	s, err := server.New(c)
	if err != nil {
		t.Fatal(err)
	}
	stop := livetest.Serve(t, s)
	return &serviceRig{Server: s, t: t, stop: func() { _ = stop() }}
}

// run runs a command that succeeds with a text, and shows neither frames nor the value of a header.
func (r *serviceRig) run(text string, arguments ...string) string {
	r.t.Helper()
	out := wantBackupOutput(r.t, r.Addr(), 0, text, arguments...)
	r.lacks(out, headerValue, "x-holdfast-")
	return out
}

func (r *serviceRig) lacks(out string, texts ...string) {
	r.t.Helper()
	for _, text := range texts {
		if strings.Contains(out, text) {
			r.t.Errorf("got %q in %.3000s", text, out)
		}
	}
}

// register starts the service, and returns the id of its deployment.
func (r *serviceRig) register() string {
	r.t.Helper()
	service := livetest.NewUnstartedServer(r.t, http.HandlerFunc(serveSafe))
	service.Start()
	r.t.Cleanup(service.Close)
	return regexp.MustCompile(`dp_\w+`).FindString(r.run("refuse visit", "service", "register", service.URL, "--http1", "--header", "X-Login="+headerValue))
}

func (r *serviceRig) fetch(method, address, input, text string, header http.Header) (body, id string) {
	r.t.Helper()
	request, _ := http.NewRequestWithContext(r.t.Context(), method, "http://"+address, strings.NewReader(input))
	request.Header, request.Close = header, true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	if !strings.Contains(string(b), text) {
		r.t.Fatalf("%s: got %s %.3000s, want %q", address, response.Status, b, text)
	}
	return string(b), response.Header.Get("X-Restate-Id")
}

// call calls a handler, always with the same idempotency key, and returns the id of the invocation.
func (r *serviceRig) call(path, text string) string {
	r.t.Helper()
	header := http.Header{"Content-Type": {"application/json"}, "X-Login": {headerValue}, "Idempotency-Key": {"once"}}
	_, id := r.fetch(http.MethodPost, r.ServicesAddr()+path, `"`+classified+`"`, text, header)
	return id
}

func (r *serviceRig) page(path, text string) string {
	r.t.Helper()
	body, _ := r.fetch(http.MethodGet, r.Addr()+path, "", text, http.Header{})
	return body
}

func TestServiceCommandsRegisterListAndRemove(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	id := r.register()
	r.run("VirtualObject", "service", "list")
	r.run(`"id":"`+id, "service", "list", "--json")
	r.run(`"removed":true`, "service", "remove", id, "--json")
	r.run("no deployments", "service", "list")
	wantBackupOutput(t, r.Addr(), 1, "not_found", "service", "remove", id)
	wantBackupOutput(t, r.Addr(), 1, "invalid_argument", "service", "register", "/no/url")
	wantBackupOutput(t, r.Addr(), 2, "want NAME=VALUE", "service", "register", "/", "--header", "X-Login: a=")
	plain, _ := serveTally(t, server.Config{DataDir: t.TempDir()})
	wantBackupOutput(t, plain, 1, "--services", "service", "list")
}

func TestRegisteringAnOldAddressSaysThatItGetsNoInvocations(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	r.register()
	old := regexp.MustCompile(`http://\S+`).FindString(r.run("http://", "service", "list"))
	r.register()
	r.run("to return to this one, add --force", "service", "register", old, "--http1", "--header", "X-Login="+headerValue)
}

func TestOperatorsSeeInvocationsAndObjectsInWords(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	r := newServiceRig(t, server.Config{DataDir: data})
	r.register()
	id, put := r.call("/Desk/visit", classified), r.call("/Safe/ann/put", classified)
	r.run(`call Safe ann put "`+classified, "workflow", "history", "invocation", id)
	r.run(`"x-login"`, "workflow", "history", "invocation", id, "--json")
	r.run("set state word", "workflow", "steps", "invocation", put)
	r.run(`"kind":"service-object"`, "workflow", "steps", "invocation", put, "--json")
	r.run(id, "workflows", "--attribute", "service=Desk", "--find", classified)
	r.run(put+" (Safe/ann/put)", "workflows")
	r.run(classified, "get", "service-object", "Safe/ann")
	r.run(classified, "sql", "SELECT input ->> 'value' FROM workflows WHERE attributes ->> 'handler' = 'visit'")
	r.run(classified, "sql", "SELECT result FROM steps WHERE workflow = 'invocation' AND name = 'ask'")
	r.run(classified, "sql", "SELECT state ->> '$.state.word' FROM entities WHERE kind = 'service-object'")
	for _, table := range []string{"workflows", "steps", "entities"} {
		r.run("Safe", "sql", "SELECT * FROM "+table, "--json")
	}
	r.lacks(r.page("/ui/workflows/invocation/"+id+"?step=1", classified), headerValue, "x-holdfast-")
	r.page("/ui/entities/service-object/Safe%2Fann", classified)
	r.stop()
	r.run(`"command":"set state"`, "log", "dump", "--data", data)
}

func TestOperatorsAreOfferedNothingThatInvocationsRefuse(t *testing.T) {
	t.Parallel()
	r := newServiceRig(t, server.Config{DataDir: t.TempDir()})
	r.register()
	id := r.call("/Desk/refuse", classified)
	r.lacks(r.run("400 "+classified, "workflow", "steps", "invocation", id), "--from")
	r.lacks(r.run("invocation", "kinds", "--json"), `"batch"`)
	r.lacks(r.page("/ui/workflows/invocation/"+id+"?step=1", "Run again"), "restart-from", "restart-failed", "A restart begins", "Signals and queries")
	r.lacks(r.page("/ui/workflows/new", "Start visit"), "invocation")
	r.lacks(r.page("/openapi.json", "invocation._cancel"), "invocation.run", "invocation.batch")
	wantBackupOutput(t, r.Addr(), 1, "only from its beginning", "workflow", "restart", "invocation", id, "--from", "1", "--dry-run")
}

func TestEncryptedBackupRestoresDeploymentsInvocationsAndObjects(t *testing.T) {
	t.Parallel()
	data, archive, restored, keys := t.TempDir(), t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "keys")
	wantBackupOutput(t, "", 0, "", "key", "add", "first", "--encryption-keys", keys)
	r := newServiceRig(t, server.Config{DataDir: data, EncryptionKeys: keys})
	r.register()
	id := r.call("/Desk/visit", classified)
	r.run("", "backup", "--to", archive)
	r.stop()
	r.run("", "restore", "--from", archive, "--data", restored, "--activate")

	r = newServiceRig(t, server.Config{DataDir: restored, EncryptionKeys: keys})
	r.run(classified, "workflow", "describe", "invocation", id)
	r.run(classified, "get", "service-object", "Safe/ann")
	r.call("/Safe/ann/put", classified) // needs the deployment with its header, and a free key
	r.stop()
	for _, dir := range []string{data, archive, restored} {
		if hasPlainText(t, dir) {
			t.Errorf("%s has plain text", dir)
		}
	}
}

func TestErasedInvocationsAndObjectsLeaveAllFiles(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	r := newServiceRig(t, server.Config{DataDir: data})
	r.register()
	visit, refusal := r.call("/Desk/visit", classified), r.call("/Desk/refuse", classified)
	r.call("/Safe/bob/put", classified)
	r.call("/Form/bob/sign", classified)
	if r.run("", "compact"); !hasPlainText(t, data) {
		t.Fatal("the search does not find the text before the erasure")
	}
	r.run("children: 3", "erase", "invocation", visit, "--children", "--yes")
	r.run("erased", "erase", "invocation", refusal, "--yes")
	r.run(`"done":2`, "bulk", "workflows", "erase", "--attribute", "key=bob", "--yes", "--json")
	for _, key := range []string{"Safe/ann", "Safe/bob", "Form/bob"} {
		r.run("erased", "erase", "service-object", key, "--yes", "--timeout", "1m")
	}
	if r.run("", "compact"); hasPlainText(t, data) {
		t.Error("a file has the text after the erasure")
	}
	r.call("/Safe/bob/put", `"code":409`) // a repeat does not run
	r.call("/Safe/ann/put", classified)
}
