//go:build integration

package httpapi

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the spelling of a request changes neither who may make it nor its line in the audit log. Method: respell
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

// send returns the status of a request, and its line in the audit log without the time.
func (c checkpoint) send(token string, s sampleRequest) (status int, line string) {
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
	status = record(h.Port(h).Behind(guard), r).Code
	_, line, _ = strings.Cut(log.String(), " ")
	return status, line
}

// verdicts returns the status and the audit line for each caller.
func (c checkpoint) verdicts(s sampleRequest) (all []string) {
	for _, token := range c.tokens {
		all = append(all, fmt.Sprintln(c.send(token, s)))
	}
	return all
}

// accepts reports whether the parsers take a request. The fakes may still lack its object, as they do for the plain one.
func (c checkpoint) accepts(s sampleRequest) bool {
	if parseRequest(newRequest(s.method, s.path)).route == nil {
		return false
	}
	status, _ := c.send(c.tokens[0], s)
	return status != http.StatusBadRequest
}

type sampleRequest struct{ method, path, query, body string }

var meaningSuffix = regexp.MustCompile(`:\w+}`)

func sampleOf(e *endpoint) sampleRequest {
	handlers := strings.NewReplacer("{key}/{handler}", "{key}/add", "queries/{handler}", "queries/progress", "{handler}", "approve")
	s := sampleRequest{method: e.method, path: samplePath(handlers.Replace(meaningSuffix.ReplaceAllString(e.path, "}")))}
	var pairs []string
	for _, sample := range samples {
		if regexp.MustCompile(sample.pattern).MatchString(s.method + " " + s.path) {
			pairs = append(pairs, sample.query)
			s.body += sample.body
		}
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
	if i := slices.Index(strings.Split(e.path, "/"), "{handler}"); i >= 0 {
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
		default:
			add(name, "1", pairSpellings(name, "1")...)
		}
		for _, word := range words {
			add(name, word, pairSpellings(name, word)...)
			for _, other := range wordSpellings(word) {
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
				for _, other := range others {
					if !c.accepts(other) {
						continue
					}
					accepted = append(accepted, other.path+"?"+other.query)
					if got := c.verdicts(other); !slices.Equal(got, want) {
						t.Errorf("%.200v: got\n%s\nwant as for %v:\n%s", other, got, plain, want)
					}
				}
			}
		}
	}
	t.Log(len(accepted), "spellings were accepted")
	for _, text := range []string{"on_conflict=Replace", "children=T", "is=canceled", "from=FAILED", former + "add", escapeAll("cart")} {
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
