//go:build integration

package httpapi

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the spelling of a request changes neither who may make it, nor its audit line, nor its effect. Method: respell
// each segment and each parameter of each route in many ways. The answer to an operator shows which spellings
// are accepted, so a parser that becomes more lenient is tested without a change here.

// former begins the alias that a checkpoint gives each handler.
const former = "former-"

// checkpoint sends requests through a Guard, for callers with different grants.
type checkpoint struct {
	file   string
	tokens []string // the first is an operator's
}

func newCheckpoint(t *testing.T) checkpoint {
	c := checkpoint{file: accesstest.NewSite(t).Tokens}
	for i, grant := range []access.Grant{
		{Role: access.Operate},
		{Role: access.Operate, Only: []string{"cart", "order", "feed:news", "topic:1", "view:1"}},
		{Role: access.Operate, Prefix: "k"},
		{Role: access.Call},
		{Role: access.Call, Only: []string{"cart/add", "order/run", "order/cancel", "order/" + former + "approve"}},
	} {
		token, err := access.AddToken(c.file, access.Entry{Name: fmt.Sprint("caller", i), Grant: grant})
		if err != nil {
			t.Fatal(err)
		}
		c.tokens = append(c.tokens, token)
	}
	return c
}

// treatment is all that a checkpoint observes of a request.
type treatment struct {
	status  int
	line    string        // in the audit log, without the time
	asked   []msg.Request // of the door, without their random parts
	changes []string
}

var quotedAlias = regexp.MustCompile(`(needs the limit \\"\w+/)` + former)

// send returns the treatment of a request, and the body of its answer.
func (c checkpoint) send(token string, s sampleRequest) (treatment, string) {
	var p probed
	h := p.newHandler(nil)
	for i := range p.parts.description.Kinds {
		kind := &p.parts.description.Kinds[i]
		kind.Handlers = slices.Clone(kind.Handlers)
		for n := range kind.Handlers {
			kind.Handlers[n].Aliases = []string{former + kind.Handlers[n].Name}
		}
	}
	var log strings.Builder
	guard := access.New(access.Config{Tokens: c.file}, slog.New(slog.NewTextHandler(&log, nil)))
	defer guard.Flush()
	r := httptest.NewRequest(s.method, s.path+"?"+s.query, strings.NewReader(s.body))
	r.Header.Set("Authorization", "Bearer "+token)
	if strings.Contains(strings.ToLower(r.URL.Query().Encode()), "remote=") { // A start then needs a key.
		r.Header.Set("Idempotency-Key", "1")
	}
	w := record(h.Port(h).Behind(guard), r)
	_, line, _ := strings.Cut(log.String(), " ")

	// A refusal quotes the caller's own name of a handler, because the present one is not the caller's to know.
	line = quotedAlias.ReplaceAllString(line, "$1")

	asked := slices.Clone(p.parts.asked())
	for i := range asked {
		asked[i].Handler = strings.TrimPrefix(asked[i].Handler, former) // the real door resolves aliases
		asked[i].Identity = msg.Request{}.Identity
		if r.URL.Path == "/v1/workflows/order" { // the server chooses the id
			asked[i].Target.Key = ""
		}
	}
	return treatment{w.Code, line, asked, p.parts.changes}, w.Body.String()
}

// verdicts returns the treatment of each caller.
func (c checkpoint) verdicts(s sampleRequest) (all []treatment) {
	for _, token := range c.tokens {
		got, _ := c.send(token, s)
		all = append(all, got)
	}
	return all
}

// accepts reports whether the parsers take a request. It may still fail with the same answer as the plain one.
func (c checkpoint) accepts(s sampleRequest, plainAnswer string) bool {
	if parseRequest(newRequest(s.method, s.path)).route == nil {
		return false
	}
	got, body := c.send(c.tokens[0], s)
	return got.status != http.StatusBadRequest || body == plainAnswer
}

// beyondTheFakes matches the plain requests that may get the status 400: they need a value from an earlier answer or another application,
// or a service, broker or event that the samples lack. Their spellings are compared up to that refusal.
var beyondTheFakes = regexp.MustCompile(`&(after|cause|place|restart)=|^/v1/(feeds/news/k\?&wait=|(queues/1/remove|sources/1/seek|(topics|sinks|sources)/1)\?$)`)

// plainValues has a value for the parameters that list no words and do not take 1.
var plainValues = map[string]string{"at": "1h", "attribute": "a=1", "since": "1h", "until": "0s", "parked_since": "2027-01-01T00:00:00Z"}

// companions has the parameters without which a route refuses some of its others, by the end of its path.
var companions = map[string]string{"/requests/approve": "start=true", "/locks/cart/k/release": "workflow=order&id=1&run=1"}

// prerequisites has the value that a parameter needs another one to have, if its route takes that.
var prerequisites = map[string][2]string{"select": {"dry_run", "true"}, "run": {"start", "false"}}

type sampleRequest struct{ method, path, query, body string }

var meaningSuffix = regexp.MustCompile(`:\w+}`)

func sampleOf(e *endpoint) sampleRequest {
	handlers := strings.NewReplacer("{key}/{handler}", "{key}/add", "queries/{handler}", "queries/progress", "{handler}", "approve")
	s := sampleRequest{method: e.row.Method, path: samplePath(handlers.Replace(meaningSuffix.ReplaceAllString(e.row.Path, "}")))}
	var pairs []string
	for _, sample := range samples {
		if regexp.MustCompile(sample.pattern).MatchString(s.method + " " + s.path) {
			pairs = append(pairs, sample.query)
			s.body += sample.body
		}
	}
	for end, query := range companions {
		if strings.HasSuffix(s.path, end) {
			pairs = append(pairs, query)
		}
	}
	if strings.HasSuffix(s.path, "/requests/approve") {
		s.body = `{"start":{},"input":{}}`
	}
	if e.filter != "" {
		pairs = append(pairs, e.filter+"="+map[string]string{"kind": "cart", "name": "order", "prefix": "k"}[e.filter])
	}
	s.query = strings.Join(pairs, "&")
	return s
}

// with returns the request with other text in place of a parameter.
func (s sampleRequest) with(name, pairs string) sampleRequest {
	others, _ := url.ParseQuery(s.query)
	others.Del(name)
	s.query = others.Encode() + "&" + pairs
	return s
}

func escapeAll(text string) string {
	return "%" + strings.ReplaceAll(fmt.Sprintf("% x", text), " ", "%")
}

// pathSpellings escapes each segment in turn, and replaces the handler by its alias.
func pathSpellings(e *endpoint, plain sampleRequest) (all []sampleRequest) {
	segments := strings.Split(plain.path, "/")
	add := func(i int, text string) {
		other := plain
		other.path = strings.Join(slices.Replace(slices.Clone(segments), i, i+1, text), "/")
		all = append(all, other)
	}
	for i := 1; i < len(segments); i++ {
		add(i, escapeAll(segments[i]))
	}
	if i := slices.Index(strings.Split(e.row.Path, "/"), "{handler}"); i >= 0 {
		add(i, former+segments[i])
	}
	return all
}

// pairSpellings applies to any parameter. A repeated one may have another value before or after it.
func pairSpellings(name, value string) []string {
	pair := name + "=" + value
	return []string{
		escapeAll(name) + "=" + value, name + "=" + escapeAll(value), strings.ToUpper(name) + "=" + value, "&" + pair + "&",
		pair + "&" + pair, name + "=&" + pair, pair + "&" + name + "=", pair + ";", pair + "&%zz",
	}
}

// wordSpellings has padding beyond the length of a text in the audit log, and capitals beyond ASCII that fold into it.
func wordSpellings(word string) []string {
	padding := strings.Repeat(" ", 600)
	synonyms := map[string][]string{"true": {"1", "t", "T", "yes", "on"}, "false": {"0", "f", "F", "no", "off"}, "cancelled": {"canceled"}}
	return append(synonyms[word], strings.ToUpper(word), strings.ToUpper(word[:1])+word[1:], word+"s", word[:len(word)-1],
		padding+word+padding, "\t"+word+"\u00a0\n", strings.NewReplacer("k", "\u212a", "i", "\u0130").Replace(word))
}

// spellingsOf returns the plain requests of a route, each with its other spellings.
func spellingsOf(e *endpoint) map[sampleRequest][]sampleRequest {
	sample := sampleOf(e)
	all := map[sampleRequest][]sampleRequest{sample: pathSpellings(e, sample)}
	add := func(name, value string, spellings ...string) {
		sample := sample
		if pair, found := prerequisites[name]; found && slices.Contains(e.known, pair[0]) {
			sample = sample.with(pair[0], pair[0]+"="+pair[1])
		}
		plain := sample.with(name, name+"="+value)
		for _, pairs := range spellings {
			all[plain] = append(all[plain], sample.with(name, pairs))
		}
	}
	given, _ := url.ParseQuery(sample.query)
	for name, schema := range e.schemas {
		words := wordsOf(schema)
		switch {
		case schema["type"] == "boolean":
			words = []string{"true", "false"}
		case slices.Contains(conditionFilters, name):
			words = slices.Collect(maps.Keys(conditionWords(name)))
		case given.Has(name):
			add(name, given.Get(name), pairSpellings(name, given.Get(name))...)
		case schema["type"] == "integer":
			add(name, "1", pairSpellings(name, "1")...)
		case words == nil || schema["anyOf"] != nil:
			value := cmp.Or(plainValues[name], "1")
			add(name, value, pairSpellings(name, value)...)
		}
		for _, word := range words {
			add(name, word, pairSpellings(name, word)...)
			for _, other := range wordSpellings(word) {
				if name == "deployment" && !strings.EqualFold(strings.TrimSpace(other), word) {
					continue // that is an id
				}
				add(name, word, name+"="+url.QueryEscape(other))
			}
		}
	}
	return all
}

func TestEachSpellingHasTheRightAndTheAuditLineOfThePlainOne(t *testing.T) {
	t.Parallel()
	c := newCheckpoint(t)
	var accepted []string
	for _, m := range slices.Concat(slices.Collect(maps.Values(routes()))...) {
		for _, e := range m.endpoints {
			for plain, others := range spellingsOf(e) {
				want := c.verdicts(plain)
				first, body := c.send(c.tokens[0], plain)
				if first.status == http.StatusBadRequest && !beyondTheFakes.MatchString(plain.path+"?"+plain.query) {
					t.Errorf("%v: got %s, want a sample that its route accepts", plain, body)
				}
				for _, other := range others {
					if !c.accepts(other, body) {
						continue
					}
					accepted = append(accepted, other.path+"?"+other.query)
					if got := c.verdicts(other); !reflect.DeepEqual(got, want) {
						t.Errorf("%.200v: got\n%v\nwant as for %v:\n%v", other, got, plain, want)
					}
				}
			}
		}
	}
	t.Log(len(accepted), "spellings were accepted")
	for _, text := range []string{
		"on_conflict=Replace", "start=true&on_conflict=Renew", "deployment=LATEST",
		"children=T", "is=canceled", "from=FAILED", former + "add", escapeAll("cart"),
	} {
		if !slices.ContainsFunc(accepted, func(target string) bool { return strings.Contains(target, text) }) {
			t.Errorf("no request with %s was accepted", text)
		}
	}
}

func TestRenamingASignalDoesNotTurnItsLimitIntoAnAction(t *testing.T) {
	d := new(fakeDoor)
	d.description.Kinds = []msg.Kind{{Name: "trip", Form: msg.FormWorkflow, Handlers: []msg.Handler{
		{Name: "abort", Aliases: []string{"cancel"}, Mode: msg.ModeSignal}, {Name: "extend", Aliases: []string{"prolong"}, Mode: msg.ModeSignal},
	}}}
	send := loggedIn(t, handlerOf(d), admitted, access.Grant{Role: access.Call, Only: []string{"trip/cancel"}})
	for action, want := range map[string]int{"cancel": 403, "signals/cancel": 200, "signals/abort": 200, "signals/extend": 403, "signals/prolong": 403} {
		if got := send("POST /v1/workflows/trip/1/"+action, "").Code; got != want {
			t.Errorf("%s: got %d, want %d", action, got, want)
		}
	}
}
