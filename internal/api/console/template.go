package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"html/template"
	"regexp"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/api/redact"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// parseTemplates returns a set for each screen: its file with the layout.
func (c *Console) parseTemplates() map[string]*template.Template {
	layout := template.Must(template.New("").Funcs(c.functions()).ParseFS(files, "templates/layout.html"))
	entries, _ := files.ReadDir("templates") // it is embedded
	sets := map[string]*template.Template{}
	for _, entry := range entries {
		sets[strings.TrimSuffix(entry.Name(), ".html")] = template.Must(template.Must(layout.Clone()).ParseFS(files, "templates/"+entry.Name()))
	}
	return sets
}

func (c *Console) functions() template.FuncMap {
	now := c.config.Now
	return template.FuncMap{
		"acts":     func() bool { return !c.config.ReadOnly },
		"signOn":   func() bool { return c.config.Issuer != nil },
		"now":      func() string { return show.Instant(now()) },
		"relative": func(t time.Time) template.HTML { return show.Relative(t, now()) },
		"age":      func(t time.Time) template.HTML { return show.Age(t, now()) },
		"clock":    func(t time.Time) template.HTML { return show.Clock(t, now()) },
		"duration": show.Duration, "number": show.Number, "count": show.Count, "plural": show.Plural, "bytes": show.Bytes,
		"id": show.ID, "name": show.Name, "cut": show.Cut, "quote": show.Quote, "rule": show.Rule, "ordinal": show.Ordinal,
		"never": show.IsNever, "version": show.Version, "failure": show.Error, "members": show.Members,
		"long": show.Long, "whole": show.Whole, "json": show.JSON, "sender": senderText,
		"value": show.Value, "brief": show.Brief, "text": show.Text, "numeric": show.IsNumber,
		"join": join, "ui": ui, "v1": v1, "set": set, "pageOf": pageOf, "link": link, "kind": kindText, "mark": mark,
		"limits": limitsOf, "keyOf": func(q answer.Queue) string { return *q.Key }, "limitFields": func() []limitField { return limitFields },
		"copiable": isCopiable, "poolOrPlace": poolOrPlace, "known": known, "record": connect.Text,
		"ask":  func(action string, pairs ...any) string { return set(root+"ask?do="+action, pairs...) },
		"list": func(items ...any) []any { return items },
	}
}

// ownAddress matches an attribute with an address of the console. Texts cannot match, because
// their quotes are escaped.
var ownAddress = regexp.MustCompile(`(?:href|src|action|data-events)="` + root)

// execute renders a template of a page, and adds the prefix to its addresses.
func (v *visit) execute(name string, p *page) (string, error) {
	var built strings.Builder
	err := v.templates()[p.Screen].ExecuteTemplate(&built, name, p)
	text := strings.ReplaceAll(built.String(), `href="`+show.JSONAddress+`"`, `href="`+html.EscapeString(p.JSONAddress())+`"`)
	if err != nil || v.prefix == "" {
		return text, err
	}
	return ownAddress.ReplaceAllStringFunc(text, func(attribute string) string {
		return strings.TrimSuffix(attribute, root) + html.EscapeString(v.prefix) + root
	}), nil
}

// link returns a link to a workflow or an entity.
func link(workflow bool, kind, key string) template.HTML {
	page, title, text := pageOf(workflow, kind, key), html.EscapeString(key), html.EscapeString(kindText(kind)+"/"+show.ID(key))
	if page == "" {
		return template.HTML(fmt.Sprintf(`<span class="id" title="%s">%s</span>`, title, text))
	}
	return template.HTML(fmt.Sprintf(`<a class="id" href="%s" title="%s">%s</a>`, html.EscapeString(page), title, text))
}

// kindText returns a kind of the program, or the words for a hidden one, such as "feed inbox".
func kindText(kind string) string {
	hidden := msg.HiddenKindOf(kind)
	if hidden == nil {
		return kind
	}
	return strings.TrimSpace(hidden.Noun + " " + hidden.Name(kind))
}

// senderText returns a sender, which is a kind and a key with a slash between them, as people know it.
func senderText(sender string) string {
	if kind, key, ok := strings.Cut(sender, "/"); ok {
		return kindText(kind) + "/" + show.ID(key)
	}
	return show.ID(sender)
}

// copyBytesMax is the size of the largest value that a button copies, since the page has it twice.
const copyBytesMax = 64 << 10

// isCopiable reports whether a page has all of a value, and may offer to copy it.
func isCopiable(value json.RawMessage) bool {
	return len(value) > 0 && len(value) < copyBytesMax && !redact.HasOmission(value)
}

// symbol is a mark beside a text. Its colour, shape and label mean the same.
type symbol struct{ colour, shape, label string }

// isExpected stands for the condition of a run that has failed with an expected error.
const isExpected = "expected"

// isUnserved stands for the condition of a pool in which attempts wait, and that lacks a worker.
const isUnserved = "unserved"

// hasProblem stands for the condition of a source or a sink that needs an operator.
const hasProblem = "problem"

// The states of steps that wait for a queue or a pool, as conditions.
const (
	awaitsPermit = "permit"
	awaitsWorker = "no_worker"
)

// symbols has the marks of conditions and types of troubles.
var symbols = map[string]symbol{
	answer.IsRunning:         {"go", "go", "running"},
	answer.IsSleeping:        {"soft", "wait", "waiting"},
	answer.IsAwaiting:        {"soft", "ask", "waiting for an answer"},
	answer.IsRetrying:        {"again", "again", "retrying"},
	answer.IsPaused:          {"soft", "pause", "paused"},
	answer.IsParked:          {"stop", "stop", "parked"},
	answer.IsCompleted:       {"soft", "done", "completed"},
	answer.IsFailed:          {"stop", "fail", "failed"},
	isExpected:               {"soft", "fail", "ended with an expected error"},
	awaitsPermit:             {"soft", "wait", "waiting in a queue"},
	awaitsWorker:             {"soft", "wait", "waiting for a worker"},
	isUnserved:               {"stop", "stop", "no worker"},
	hasProblem:               {"stop", "stop", "has a problem"},
	answer.IsCancelled:       {"soft", "fail", "cancelled"},
	answer.IsErased:          {"soft", "stop", "erased"},
	answer.StateHeld:         {"soft", "pause", "held"},
	answer.IsTerminated:      {"soft", "stop", "terminated"},
	answer.TroubleInDoubt:    {"stop", "stop", "in doubt"},
	answer.TroubleRemote:     {"again", "again", "does not answer"},
	answer.TroubleNoCode:     {"stop", "stop", "has no code"},
	answer.TroubleDeadLetter: {"stop", "stop", "given up"},
}

func mark(condition string) template.HTML {
	s := cmp.Or(symbols[condition], symbols[answer.IsSleeping])
	return template.HTML(fmt.Sprintf(`<svg class="mark %s" role="img" aria-label="%s"><use href="#m-%s"/></svg>`, s.colour, s.label, s.shape))
}
