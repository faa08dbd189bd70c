package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// Goal: no route changes its status, its answer or its rights unnoticed. Method: send each method to each
// documented path of a Handler whose parts are fakes, and compare with a file.

var rewrite = flag.Bool("rewrite", false, "write testdata/routes.txt")

const goldenHead = `# METHOD status label [right] (what the server's parts were asked) beginning of the body
#   | the status with: an unknown parameter, ?dry_run=true, the body {"dry_run":true}
# HEAD is listed where its status is not that of GET. Other methods get 405 with the header Allow.
`

// fakeParts is the door, the cluster and the replicas of a Handler. It accepts every request.
type fakeParts struct {
	fakeDoor
	changes []string // of the cluster and the replicas
}

type fakeReplicas struct{ *fakeParts }

func (p *fakeParts) note(words ...any) *msg.Error {
	p.changes = append(p.changes, strings.TrimSpace(fmt.Sprintln(words...)))
	return nil
}

func (p *fakeParts) Status() answer.Cluster {
	return answer.Cluster{Groups: make([]answer.ClusterGroup, 1)}
}

func (p *fakeParts) ClaimFiles(context.Context) *msg.Error { return p.note("claim") }

func (p *fakeParts) CheckFiles(_ context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, *msg.Error) {
	return answer.FilesCheck{}, p.note(fmt.Sprint("check ", options))
}

func (p *fakeParts) Pin(_ context.Context, group int, node string) *msg.Error {
	return p.note("pin", group, node)
}

func (p *fakeParts) Drain(_ context.Context, node string, drained bool) *msg.Error {
	return p.note("drain", node, drained)
}

func (fakeReplicas) Status(context.Context) (answer.Replicas, *msg.Error) {
	return answer.Replicas{}, nil
}

func (p fakeReplicas) Add(_ context.Context, id uint32, address string) *msg.Error {
	return p.note("add", id, address)
}

func (p fakeReplicas) Remove(_ context.Context, id uint32) *msg.Error { return p.note("remove", id) }

// calls returns the names of all requests and changes, each once.
func (p *fakeParts) calls() []string {
	names := slices.Clone(p.changes)
	for _, r := range p.asked() {
		names = append(names, strings.TrimSpace(fmt.Sprint(r.Operation, " ", r.Handler)))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// probed is the result of one request to a Handler with fakeParts.
type probed struct {
	*httptest.ResponseRecorder
	parts *fakeParts
	label Route
	need  access.Need
}

// probe sends a request. Each survey finds the rows.
func probe(method, target, body string, rows ...msg.Row) probed {
	var p probed
	h := p.newHandler(rows)
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	_, p.need = h.Parse(r)
	p.ResponseRecorder = record(h, r)
	return p
}

func (p *probed) newHandler(rows []msg.Row) *Handler {
	const requestsMax = 200 // ends streams
	p.parts = new(fakeParts)
	p.parts.description = shopDescription
	p.parts.description.Refuse = func(*msg.Request) *msg.Error { return nil }
	p.parts.description.Kinds = append(slices.Clone(shopDescription.Kinds[:2]), msg.Kind{Name: feed.KindPrefix + "news"})
	p.parts.answer = func(_ context.Context, r *msg.Request) msg.Reply {
		if r.Handler == feed.HandlerWrite { // a write without an activity has no output
			return msg.Reply{Found: true}
		}
		if len(p.parts.asked()) > requestsMax {
			return msg.Reply{Err: msg.Invalid("too many requests")}
		}
		return msg.Reply{Found: true, Findings: &msg.Findings{Rows: slices.Clone(rows), Total: len(rows)}, Payload: msg.Payload{Body: []byte("{}")}}
	}
	return New(Config{
		Door: p.parts, Connections: new(connect.Config), Metrics: admitted, Version: "test",
		Now:      func() time.Time { return noon },
		Cluster:  func() (Cluster, *msg.Error) { return p.parts, nil },
		Replicas: func() (Replicas, *msg.Error) { return fakeReplicas{p.parts}, nil },
		Hooks:    func(http.ResponseWriter, *http.Request, string) *msg.Error { return p.parts.note("hook") },
		Observe:  func(label Route, _ int, _ time.Duration) { p.label = label },
		Backups:  closedBackups,
		SQL: func(context.Context, []survey.Table, string, map[string]json.RawMessage) (*answer.Rows, *msg.Error) {
			return new(answer.Rows), nil
		},
	})
}

var placeholders = regexp.MustCompile(`{\w+}`)

// samplePath fills the placeholders of a path with valid values.
func samplePath(path string) string {
	return placeholders.ReplaceAllStringFunc(path, func(name string) string {
		switch resource := strings.Split(path, "/")[2]; {
		case resource == "promises":
			return msg.PromiseID{Target: msg.Ref{Kind: "order", Key: "1"}, Run: 1, Step: 1}.String()
		case resource == "invocations", resource == "dead-letters":
			return strings.Repeat("1", 32)
		case resource == "events":
			return "merge"
		case name == "{kind}" && resource != "workflows" && resource != "await":
			return "cart"
		}
		return cmp.Or(sampleSegments[name], "1")
	})
}

var sampleSegments = map[string]string{
	"{kind}": "order", "{workflow}": "order", "{feed}": "news", "{key}": "k", "{target}": "0123456789abcdef",
}

// samples have the query or the body that a request needs, by a pattern of its method and path.
var samples = []struct{ pattern, query, body string }{
	{"POST /v1/bulk/", "until=0s", ""},
	{"POST /v1/await/", "", `{"starts":[{"id":"k","key":"1"}]}`},
	{"POST .*/set-edition", "to=2", ""},
	{"POST .*/move$", "node=a", ""},
	{"POST /v1/replicas/.*/add$", "address=a:1", ""},
	{"POST .*/revoke$", "permit=1", ""},
	{"POST .*/backfill$", "from=1h", ""},
	{"DELETE .*/events$", "subject=s", ""},
	{"POST .*/seek$", "", `{"to":"oldest"}`},
	{"POST /v1/query$", "", `{"sql":"SELECT 1"}`},
	{"POST /v1/topics/1$", "", `{"specversion":"1.0","id":"1","source":"s","type":"t"}`},
	{"PATCH ", "", `{"concurrency":1}`},
	{"PUT /v1/schedules/", "", `{"every":"1h"}`},
	{"PUT .*/settings$", "", `{"max_age":"1h"}`},
	{"PUT .*/subscriptions/", "", `{"kind":"cart","handler":"add"}`},
	{"PUT /v1/(sources|sinks)/", "", `{"from":"topic/a","to":"topic/b"}`},
	{"PUT /v1/views/", "", `{"of":"kar-actor","group":"id"}`},
}

// probeSample sends a request with its sample. The query is added to that of the sample, and a body replaces its body.
func probeSample(method, path, query, body string, rows ...msg.Row) probed {
	for _, s := range samples {
		if regexp.MustCompile(s.pattern).MatchString(method + " " + path) {
			query = strings.Trim(s.query+"&"+query, "&")
			body = cmp.Or(body, s.body)
		}
	}
	return probe(method, strings.TrimSuffix(path+"?"+query, "?"), body, rows...)
}

func needText(n access.Need) string {
	words := []string{string(cmp.Or(n.Role, access.Operate))}
	for name, value := range map[string]string{"subject": n.Subject, "handler": n.Handler, "part": n.Part, "key": n.Key} {
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	for name, set := range map[string]bool{"keys-in-body": n.KeysInBody, "grantable": n.Grantable, "named": n.Named,
		"owner": n.Owner != nil, "public": n.Public, "anyone": n.Anyone, "audited": n.Audited} {
		if set {
			words = append(words, name)
		}
	}
	slices.Sort(words[1:])
	return strings.Join(words, " ")
}

var randomID = regexp.MustCompile(`[0-9a-f]{32}`)

func (p probed) String() string {
	body := strings.Join(strings.Fields(strings.TrimPrefix(p.Body.String(), `{"error":`)), " ")
	body = randomID.ReplaceAllString(body, "ID")
	return strings.TrimSpace(fmt.Sprintf("%d %s [%s] (%s) %.48s", p.Code, p.label, needText(p.need), strings.Join(p.parts.calls(), ", "), body))
}

// describePath returns the lines of a path in the golden file.
func describePath(path string) string {
	var lines, allowed string
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"} {
		p := probeSample(method, path, "", "")
		switch {
		case p.Code == http.StatusMethodNotAllowed:
			allowed = "  Allow: " + strings.Join(slices.Sorted(strings.SplitSeq(p.Header().Get("Allow"), ", ")), " ")
		case method != "HEAD" || p.Code != probeSample("GET", path, "", "").Code:
			lines += fmt.Sprintf("  %s %v | %d %d %d\n", method, p, probeSample(method, path, "x=1", "").Code,
				probeSample(method, path, "dry_run=true", "").Code, probeSample(method, path, "", `{"dry_run":true}`).Code)
		}
	}
	return path + allowed + "\n" + lines
}

// goldenQueries change the right, the label or the form of the answer. The last ones have no route.
var goldenQueries = []string{
	"GET /v1/entities/cart?prefix=a", "GET /v1/entities/cart/k?watch", "GET /v1/entities/cart/k?watch&lastEventId=1",
	"POST /v1/entities/cart/k/add?peek=true", "POST /v1/entities/cart/k/_details", "POST /v1/workflows/order/1?on_conflict=replace",
	"GET /v1/workflows/order/1?watch", "GET /v1/workflows/order/1/progress?watch", "GET /v1/feeds/news/k?watch",
	"GET /v1/feeds/news/k?watch&lastEventId=1", "GET /v1/workflows?name=order", "GET /v1/schedules?name=order", "GET /v1/timers?kind=cart",
	"GET /v1/waiting?kind=cart", "GET /v1/parked?kind=cart", "GET /v1/dead-letters?kind=cart", "POST /v1/bulk/workflows/erase?name=order&until=0s",
	"POST /v1/bulk/workflows/erase?attribute=a&attribute=b&until=0s", "POST /v1/bulk/parked/resume?kind=cart&until=0s",
	"POST /v1/bulk/waiting/end?kind=cart&until=0s", "POST /v1/bulk/dead-letters/discard?kind=cart&until=0s",
	"GET /v1/session", "POST /v1/session/1", "GET /v1/views/a/b/c", "GET /v1/namespaces/a/kinds", "GET /v1/kinds/", "GET /v1", "GET /",
}

func documentedPaths(t *testing.T) (paths []string) {
	t.Helper()
	d := shopDescription
	d.Kinds = d.Kinds[:2]
	for _, path := range slices.Sorted(maps.Keys(documentOf(t, d).Paths)) {
		paths = append(paths, samplePath(path))
	}
	return paths
}

func TestRoutesAnswerAsRecorded(t *testing.T) {
	const file = "testdata/routes.txt"
	parts := []string{goldenHead}
	for _, path := range documentedPaths(t) {
		parts = append(parts, describePath(path))
	}
	for _, line := range goldenQueries {
		method, target, _ := strings.Cut(line, " ")
		parts = append(parts, fmt.Sprintf("%s\n  %v\n", line, probe(method, target, "")))
	}
	got := strings.Join(parts, "")
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the routes differ from %s: run this test with -rewrite, and review the changes of that file", file)
	}
}
