package service

import (
	"context"
	"runtime/debug"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Part is something an App is made of.
type Part interface{ AddTo(*App) }

// App is a set of bindings under one name.
type App struct {
	Name     string
	At       string
	Exact    bool          // inputs may have no unknown fields
	Codecs   []shape.Codec // at most one, which encrypts
	NilParts int           // Validate reports them
	Errors   Errors

	bindings     []*Binding
	machines     []*MachineBinding
	activities   []*ActivityBinding
	events       []*EventBinding
	options      []*Options
	interceptors []*Interceptor
	versions     []*Version
	expected     []*Expected
	carries      []*Carry
	sources      []*SourceRule
	webhooks     []*Webhook
	queueOptions []*QueueOptions
	queued       []*InQueue
	indexes      []*Index
	feeds        []*Feed
	remotes      []*Remote
	members      *membership // nil unless it is made of the apps of a simulation
}

// AddTo makes the app a part of another one, whose name and version count.
func (a *App) AddTo(to *App) {
	addAll(to, a.bindings)
	addAll(to, a.machines)
	addAll(to, a.activities)
	addAll(to, a.events)
	addAll(to, a.options)
	addAll(to, a.interceptors)
	addAll(to, a.expected)
	addAll(to, a.carries)
	addAll(to, a.sources)
	addAll(to, a.webhooks)
	addAll(to, a.queueOptions)
	addAll(to, a.queued)
	addAll(to, a.indexes)
	addAll(to, a.feeds)
	addAll(to, a.remotes)
	to.Codecs = append(to.Codecs, a.Codecs...)
	to.NilParts += a.NilParts
	to.Exact = to.Exact || a.Exact
}

func addAll[P Part](a *App, parts []P) {
	for _, p := range parts {
		p.AddTo(a)
	}
}

// appendNew appends a part that the list does not have: two packages may share a part.
func appendNew[T comparable](list []T, part T) []T {
	if slices.Contains(list, part) {
		return list
	}
	return append(list, part)
}

// Expected has codes of errors that are ordinary outcomes of runs.
type Expected struct {
	Codes []string
	At    string
}

// AddTo implements Part.
func (e *Expected) AddTo(a *App) { a.expected = appendNew(a.expected, e) }

// Version is the code version of an app.
type Version struct{ Version, At string }

// AddTo implements Part.
func (v *Version) AddTo(a *App) { a.versions = appendNew(a.versions, v) }

// codeVersion returns the version of the app, or else that of its build.
func (a *App) codeVersion() string {
	if len(a.versions) > 0 {
		return a.versions[0].Version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return buildVersion(info)
}

// buildVersion returns the revision of a build or, as after go install, the version of its module.
func buildVersion(info *debug.BuildInfo) string {
	revision, modified := "", ""
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			revision = setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			modified = "+modified"
		}
	}
	switch {
	case revision != "":
		return revision + modified
	case info.Main.Version != "" && info.Main.Version != "(devel)":
		return info.Main.Version
	}
	return "unknown"
}

// Binding joins a declared handler and a function.
type Binding struct {
	Handler  *Handler
	At       string
	Unset    bool                 // the function is nil
	Workflow *Workflow            // of a workflow
	New      func() (*Turn, Call) // makes the typed half of a turn; of an entity

	run runFunc // of a machine
}

type runFunc func(context.Context, *boundHandler, *msg.Turn) *msg.Outcome

// AddTo implements Part.
func (b *Binding) AddTo(a *App) { a.bindings = appendNew(a.bindings, b) }

// runner returns the function that runs a turn.
func (b *Binding) runner() runFunc {
	if b.run != nil {
		return b.run
	}
	return func(ctx context.Context, h *boundHandler, turn *msg.Turn) *msg.Outcome {
		t, call := b.New()
		t.call = call
		t.prepare(ctx, h, turn)
		return t.run(t)
	}
}

// boundHandler is a handler that is ready to run.
type boundHandler struct {
	name         string // kind/handler
	declaration  *Handler
	input        [2]string // its key in Program.receivers
	state        *stateCodec
	activities   map[string]*ActivityBinding
	queued       map[string]*InQueue // by activity
	interceptors []*Interceptor
	errors       Errors
	carried      msg.Carried
	program      *Program // nil in a reader
	run          runFunc
}

// boundKind is a kind that the app serves.
type boundKind struct {
	declaration *Kind
	options     *Options // nil: none
	bindings    []*Binding
	reactions   []*EventBinding
}

// workflow returns the workflow that the kind is, or nil.
func (k *boundKind) workflow() *Workflow {
	if len(k.bindings) == 0 {
		return nil
	}
	return k.bindings[0].Workflow
}

// version returns the version of the code for the state.
func (k *boundKind) version() int {
	if k.options == nil {
		return 0
	}
	return k.options.Version
}

// initialised reports whether OnCreate creates the entities of the kind.
func (k *boundKind) initialised() bool { return k.options != nil && k.options.Create != nil }

// kinds returns the kinds that the app serves, in the order in which they were added.
// Of duplicates the first counts; Validate reports them.
func (a *App) kinds() []*boundKind {
	var kinds []*boundKind
	of := map[*Kind]*boundKind{}
	get := func(d *Kind) *boundKind {
		k := of[d]
		if k == nil {
			k = &boundKind{declaration: d}
			of[d] = k
			kinds = append(kinds, k)
		}
		return k
	}
	for _, o := range a.options {
		if k := get(o.Kind); k.options == nil {
			k.options = o
		}
	}
	bound := map[*Handler]bool{}
	bindings := slices.Clip(a.bindings)
	for _, m := range a.machines {
		get(m.Kind)
		bindings = append(bindings, m.bindings()...)
	}
	for _, b := range bindings {
		k := get(b.Handler.Kind)
		if !bound[b.Handler] {
			k.bindings = append(k.bindings, b)
		}
		bound[b.Handler] = true
	}
	for _, b := range a.events {
		k := get(b.Handler.Kind)
		k.reactions = append(k.reactions, b)
	}
	return kinds
}
