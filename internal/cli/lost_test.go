//go:build integration

package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a command has one effect even if its response is lost. If its route takes an identity, it sends one, repeats the
// request and succeeds. Otherwise it does not repeat a change. Method: a proxy drops the first response to each request.
// One test walks the tree of commands, and one covers the table of operations, so nothing new can be missed.

// arrival is a change that has reached the proxy.
type arrival struct {
	row              *operations.Row
	effect           operations.Effect
	target, identity string
	status           int
}

// lossyProxy passes requests on to a handler, and breaks the connection in place of the first response to each.
type lossyProxy struct {
	*testing.T
	address string

	mu      sync.Mutex
	seen    map[string]bool // in this command
	changes []arrival       // of this command
	reached map[*operations.Row]bool
}

func newLossyProxy(t *testing.T, behind http.Handler) *lossyProxy {
	p := &lossyProxy{T: t, reached: map[*operations.Row]bool{}}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		behind.ServeHTTP(response, r)
		if p.note(r, response.Code) {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
		w.WriteHeader(response.Code)
		_, _ = io.Copy(w, response.Body)
	}))
	t.Cleanup(proxy.Close)
	p.address = proxy.URL
	return p
}

// note records a request, and reports whether it is the first of its kind.
func (p *lossyProxy) note(r *http.Request, status int) (first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	row := rowOf(r)
	if row == nil {
		p.Errorf("%s %s is not in the table of operations", r.Method, r.RequestURI)
		return false
	}
	if effect := row.At().WithQuery(r.URL.Query()).Effect(); effect != operations.Reads {
		identity := cmp.Or(r.Header.Get("Idempotency-Key"), r.Header.Get("Holdfast-Session"))
		p.reached[row] = true
		p.changes = append(p.changes, arrival{row, effect, r.RequestURI, identity, status})
	}

	first = !p.seen[r.Method+r.RequestURI]
	p.seen[r.Method+r.RequestURI] = true
	return first
}

// rowOf returns the first row that matches a request, or nil.
func rowOf(r *http.Request) *operations.Row {
	matches := func(pattern, segment string) bool { return pattern == segment || strings.HasPrefix(pattern, "{") }
	for _, row := range operations.All() {
		if row.Method == r.Method && slices.EqualFunc(strings.Split(row.Path, "/"), strings.Split(r.URL.EscapedPath(), "/"), matches) {
			return row
		}
	}
	return nil
}

// run runs a command through the proxy, and checks how often it has sent each change.
func (p *lossyProxy) run(line string) (got outcome, sent bool) {
	p.Helper()
	p.mu.Lock()
	p.seen, p.changes = map[string]bool{}, nil
	p.mu.Unlock()
	got = runAt(p.T, p.address, "", strings.Fields(line)...)

	p.mu.Lock()
	defer p.mu.Unlock()
	for rest := p.changes; len(rest) > 0; rest = rest[2:] {
		first := rest[0]
		if first.effect == operations.Unidentified {
			if len(rest) > 1 || got.code != 1 || !strings.Contains(got.stderr, "the result of the request is unknown") {
				p.Errorf("%s: got %+v after %v, want one request and an unknown result", line, got, rest)
			}
			break
		}
		joins := first.row == operations.Start && !strings.Contains(first.target, "on_conflict") // the ID of the run is its identity
		if joins && len(rest) > 1 {
			first.status = rest[1].status // the run may have ended
		}
		if len(rest) < 2 || rest[1] != first || (first.identity == "" && !joins) {
			p.Errorf("%s: got %+v after %v, want two requests with one identity and one status", line, got, rest)
			break
		}
	}
	return got, len(p.seen) > 0
}

// moreRests adds to validRests the other commands that need more than requiredArguments, and flags that choose another route.
var moreRests = map[string][]string{
	"cluster files check": {"", "--repair"},
	"replicas add":        {"4=d:7071"},
	"queues reset":        {"a", "a --key=k", "a --each-key"},
	"schedules run":       {"a b", "a b --if-idle"},
	"service limit":       {"a --remove"},
	"service remove":      {"a --force"},
	"sink skip":           {"a", "a --topic=t"},
	"source discard":      {"a --all"},
	"source redeliver":    {"a --all"},
	"sql":                 {"x", "--tables"},
	"workflow fail":       {"a b 1"},
	"workflow resume":     {"a b", "a b --deployment=latest"},
	"workflow retry":      {"a b 1"},
	"workflow start":      {"a b", "a b --on-conflict=reject"},
}

// notSentOnce has the commands that follow a stream, run until a signal, run another program, or use only files or a database.
var notSentOnce = []string{
	"backup", "backup list", "backup verify", "cloudstate", "cluster export", "cluster files relocate", "cluster import", "cluster mark-moved",
	"cluster mark-restored", "feed follow", "kubernetes", "repartition", "replicas key", "watch", "workflow check", "workflow watch",
}

func TestEachCommandRepeatsOnlyWhatHasAnIdentity(t *testing.T) {
	t.Chdir(t.TempDir())
	p := newLossyProxy(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"groups":[{}]}`) // the commands of a cluster begin with its status
	}))

	root := (&commands{process: Process{Getenv: func(string) string { return "" }}}).root()
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "holdfast ")
		if cmd.Annotations[localAnnotation] != "" || path == "kubernetes" || path == "cloudstate" {
			return
		}
		for _, below := range cmd.Commands() {
			visit(below)
		}
		if slices.Contains(notSentOnce, path) || cmd == root {
			return
		}

		rests := slices.Concat(validRests[path], moreRests[path])
		if rests == nil {
			rests = []string{strings.Join(requiredArguments(cmd), " ")}
		}
		for _, rest := range rests {
			if got, sent := p.run(path + " " + rest); !sent && !cmd.HasSubCommands() {
				t.Errorf("%s %s sends nothing: add it to moreRests; got %+v", path, rest, got)
			}
		}
	}
	visit(root)
	if len(p.reached) < 70 {
		t.Errorf("the commands have made only %d kinds of changes", len(p.reached))
	}
}

// lossyShop is a server with a lossyProxy before it.
type lossyShop struct {
	*lossyProxy
	direct string // the server's own address
}

func lossyProxyTo(t *testing.T, address string) *lossyShop {
	return &lossyShop{newLossyProxy(t, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: address})
	}}), address}
}

// lose runs a command that must succeed through the proxy, with an output that matches.
func (s *lossyShop) lose(line, want string) {
	s.Helper()
	if got, _ := s.run(line); got.code != 0 || !regexp.MustCompile(want).MatchString(got.stdout) {
		s.Errorf("%s: got %+v, want success with %s", line, got, want)
	}
}

// await repeats a command without the proxy until its output matches, and returns the last group of the match.
func (s *lossyShop) await(line, want string) string {
	s.Helper()
	var got outcome
	var found []string
	if !livetest.Wait(func() bool {
		got = runAt(s.T, s.direct, "", strings.Fields(line)...)
		found = regexp.MustCompile(want).FindStringSubmatch(got.stdout + got.stderr)
		return found != nil
	}) {
		s.Fatalf("%s: got %+v, want %s", line, got, want)
	}
	return found[len(found)-1]
}

func TestRepeatOfABulkErasureSparesRunsThatHaveStartedSince(t *testing.T) {
	s, err := server.New(server.Config{App: shopApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	behind := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: s.Addr()}) }}
	shop := &lossyShop{direct: s.Addr(), lossyProxy: newLossyProxy(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		behind.ServeHTTP(w, r)
		if rowOf(r) == operations.EraseRuns {
			runAt(t, s.Addr(), "", "workflow", "start", "wait", "later", "0")
		}
	}))}
	shop.lose("workflow start wait first 0", "")

	shop.lose("bulk workflows erase --name wait --yes", "0 failed")

	shop.await("workflows --name wait --is erased --json", `"total":1\b`)
}

func TestChangeWithoutAnIdentityWaitsForAServerThatIsStarting(t *testing.T) {
	s, err := server.New(server.Config{App: shopApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	refused := make(chan struct{})
	noteAnswer := sync.OnceFunc(func() { close(refused) })
	early := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer noteAnswer()
		s.Handler().ServeHTTP(w, r)
	}))
	defer early.Close()

	done := make(chan outcome, 1)
	go func() { done <- runAt(t, early.URL, "", "compact") }()
	<-refused
	livetest.Serve(t, s)

	if got := <-done; got.code != 0 {
		t.Errorf("got %+v, want success once the server has started", got)
	}
}

func TestLimitedTokenErasesTheRunsOfItsWorkflowInBulk(t *testing.T) {
	site := accesstest.NewSite(t)
	token := runAt(t, "", "", "token", "add", "ann", "--role", "operate", "--kind", "wait", "--tokens", site.Tokens)
	s, err := server.New(server.Config{App: shopApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler), Access: server.Access(site.Config)})
	if err != nil || token.code != 0 {
		t.Fatal(err, token.stderr)
	}
	livetest.Serve(t, s)
	r := &repairRig{T: t, address: s.Addr()}
	login := "--tls-ca " + site.TLSClientCA + " --token " + token.stdout

	r.want(login+" workflow start wait first 0", "", 0)
	r.want(login+" bulk workflows erase --name wait --yes", "", 0, "1 matched, 1 done")
}

// shopApp has a part for each family of commands.
func shopApp() *holdfast.App {
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("counter"), "add")
	tab := holdfast.NewWorkflow[int, int]("tab")
	plus, total := holdfast.NewSignal[int](tab, "plus"), holdfast.NewRequest[int, int](tab, "total")
	stuck, failing := holdfast.NewActivity[int, int]("stuck"), holdfast.NewActivity[int, int]("failing")
	return holdfast.NewApp("shop",
		add.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State += n; return ctx.State, nil }),
		tab.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			first, _ := plus.Receive(ctx).Await(ctx)
			second, _ := plus.Receive(ctx).Await(ctx)
			for sum := first + second; ; {
				asked, err := total.Receive(ctx).Await(ctx)
				if err != nil {
					return 0, err
				}
				sum += asked.In
				asked.Reply(ctx, sum, nil)
			}
		}),
		holdfast.NewWorkflow[int, int]("wait").Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return holdfast.NewPromise[int](ctx).Await(ctx)
		}),
		stuck.Handle(func(ctx context.Context, _ int) (int, error) { <-ctx.Done(); return 0, ctx.Err() }),
		stuck.InQueue(holdfast.NewQueue("mail"), func(int) holdfast.Ticket { return holdfast.Ticket{Key: "k"} }),
		holdfast.NewWorkflow[int, int]("mailing").Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return stuck.Call(ctx, n) }),
		failing.Handle(func(context.Context, int) (int, error) { return 0, errors.New("down") }, holdfast.Retry{First: time.Hour, Max: time.Hour}),
		holdfast.NewWorkflow[int, int]("bill").Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return failing.Call(ctx, n) }),
		holdfast.NewFeed[string]("inbox").Options(holdfast.FeedOptions{}))
}

// withoutCommands has the operations with an identity that no command sends.
var withoutCommands = []*operations.Row{operations.CallDetails, operations.StartNew, operations.Raise, operations.SubmitEvent}

func TestEachOperationWithAnIdentityHasOneEffectAfterALostResponse(t *testing.T) {
	services := changeServices(t) // first, because it makes the test parallel

	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	t.Cleanup(refusing.Close)
	s, err := server.New(server.Config{App: shopApp(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler), AllowedEndpoints: []string{refusing.URL}, AllowedURLs: []string{refusing.URL}})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)

	shop := lossyProxyTo(t, s.Addr())
	shop.changeEntities()
	shop.changeRuns()
	shop.changeSteps()
	shop.changeSchedules()
	shop.changeQueues()
	shop.changeTopics(refusing.URL)
	shop.changeFeeds(refusing.URL)
	others := []*lossyShop{shop, skipParkedInput(t), services}

	for _, row := range operations.All() {
		reached := slices.ContainsFunc(others, func(s *lossyShop) bool { return s.reached[row] })
		if row.Effect == operations.Identified && reached == slices.Contains(withoutCommands, row) {
			t.Errorf("%s: want either a command in this test, or an entry in withoutCommands", row)
		}
	}
}

func (s *lossyShop) changeEntities() {
	s.lose("call counter a add 1", "^1\n")
	s.lose("send counter a add 10", "")
	s.lose("call counter a add 100", "^111\n")
	s.lose("delete counter a", "")
	s.lose("call counter a add 1", "^1\n")
	s.lose("erase counter a --yes --json", `"found":true`)
}

func (s *lossyShop) changeRuns() {
	s.lose("workflow start tab a 0 --on-conflict reject", "")
	s.lose("workflow signal tab a plus 1", "")
	s.lose("workflow signal tab a plus 10", "")
	s.lose("workflow request tab a total 100", "^111\n")
	s.lose("workflow request tab a total 0", "^111\n")
	for _, action := range []string{"pause", "resume", "accept", "restart --force", "terminate"} {
		s.lose("workflow "+action+" tab a", "")
	}
	s.await("workflow runs tab a", `^COUNT.*\n1 .*\n2 .*terminated.*\n$`)

	for id, action := range map[string]string{"yes": "resolve %s 5", "no": "reject %s"} {
		s.lose("workflow start wait "+id+" 0", "")
		promise := s.await("workflow describe wait "+id+" --json", `"promise":"([^"]+)"`)
		s.lose("promise "+strings.Replace(action, "%s", promise, 1), "")
	}
	s.lose("workflow start wait long 0", "")
	s.lose("workflow cancel wait long", "")
	s.await("workflow describe wait long --json", `"status":"cancelled"`)
	s.lose("bulk workflows erase --name wait --yes", "0 failed")
	s.await("workflows --name wait --is erased --json", `"total":3\b`)
}

func (s *lossyShop) changeSteps() {
	s.lose("workflow start bill a 0", "")
	s.await("workflow describe bill a --json", `"state":"retrying","attempt":2`)
	s.lose("workflow retry bill a", "")
	s.await("workflow describe bill a --json", `"state":"retrying","attempt":3`)
	s.lose("workflow fail bill a", "")
	s.await("workflow describe bill a --json", `"status":"failed"`)
}

func (s *lossyShop) changeSchedules() {
	s.lose("schedules put wait all 0 --cron @yearly", "")
	s.lose("schedules run wait all", "")
	s.await("workflows --name wait --schedule all --json", `"total":1\b`)

	s.lose("schedules put wait one 0 --cron @yearly --overlap wait", "")
	s.lose("schedules run wait one --if-idle", "")
	s.lose("schedules backfill wait one --from 2020-01-01T00:00:00Z --until 2022-06-01T00:00:00Z", "times in the period: 3")
	s.lose("schedules pause wait one --json", `"paused":true.*"waiting":3\b`)
	s.lose("schedules drop wait one --json", `"skipped":3\b`)
	s.lose("schedules resume wait one", "")
	s.lose("schedules delete wait one", "")
}

func (s *lossyShop) changeQueues() {
	for _, part := range []string{"", " --each-key", " --key k"} {
		s.lose("queues set mail --concurrency 7"+part, "concurrency 7")
		s.lose("queues reset mail"+part, "")
	}
	s.lose("queues pause mail", "paused")
	s.lose("queues resume mail", "")
	s.lose("workflow start mailing a 0", "")
	s.lose("queues revoke mail "+s.await("queues show mail", `mailing/a@\S+`), `mail +0`)
	s.lose("workflow terminate mailing a", "") // otherwise the stop of the server waits for its activity
}

func (s *lossyShop) changeTopics(refusing string) {
	s.lose("topic set paid --max-age 1h --create", "")
	s.lose("topic subscribe paid hook --from 0 --url "+refusing, "")
	s.lose("topic publish paid 1 --type paid --subject ada", "")
	s.lose("topic publish paid 2 --type paid --subject bob", "")
	s.await("topic show paid", `(?s)events +2\n.*\nhook +\S+ +0 +2 .*500`)
	s.lose("topic skip paid hook", "")
	s.await("topic show paid", `\nhook +\S+ +1 +1 `)
	s.lose("topic erase paid --subject bob --yes --json", `"erased":1`)
	s.lose("topic unsubscribe paid hook", "")
	s.lose("topic delete paid --yes", "")
}

func (s *lossyShop) changeFeeds(refusing string) {
	s.lose("feed endpoint set inbox ada --unsigned --url "+refusing, "")
	s.lose(`feed append inbox ada "a"`, `"1-`)
	s.lose(`feed append inbox ada "b"`, `"2-`)
	s.await("feed endpoint list inbox ada", "failing")
	s.lose("feed endpoint skip inbox ada", " 1-")
	s.lose("feed endpoint pause inbox ada", "paused +1-")
	s.lose("feed endpoint replay inbox ada --after now", " 2-")
	s.lose("feed endpoint resume inbox ada", "active")
	s.lose("feed endpoint remove inbox ada", "")
	s.lose("feed delete inbox ada --yes", "")
}

// skipParkedInput skips one of two inputs that wait at an entity whose state does not decode.
func skipParkedInput(t *testing.T) *lossyShop {
	dir := t.TempDir()
	old, stop := serve(t, dir, oldNotes())
	mustRun(t, old, "call", "note", "a", "put", `"a"`)
	stop()
	present, stop := serve(t, dir, newNotes())
	t.Cleanup(stop)

	s := lossyProxyTo(t, present.Addr())
	s.lose(`send note a put "b"`, "")
	s.lose(`send note a put "c"`, "")
	s.await("parked", `\nnote +a +2 `)
	s.lose("parked skip note a", "")
	s.await("parked", `\nnote +a +1 `)
	return s
}

func changeServices(t *testing.T) *lossyShop {
	r, fixed := newBoxRig(t)
	id := r.send("/Box/a/add/send")
	r.awaitOverview(`paused +1`)
	r.run("Box", "service", "register", fixed, "--http1")

	s := lossyProxyTo(t, r.Addr())
	s.lose("workflow resume invocation "+id+" --deployment latest", "")
	s.await("workflow describe invocation "+id+" --json", `"status":"completed"`)
	s.lose("service limit Box --concurrency 3", "concurrency 3")
	s.lose("service limit Box --remove", "removed")
	return s
}
