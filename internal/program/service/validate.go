package service

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// reservedHandlers are names that clash with routes of the HTTP interface.
var reservedHandlers = map[string]string{
	"send":      "…/{kind}/{key}/{handler}/send",
	"reminders": "…/{kind}/{key}/reminders",
}

// Validate reports all mistakes of the app, each with its source line.
func (a *App) Validate() error {
	v := &validation{app: a, kinds: map[string]*Kind{}, affinities: map[string]*Affinity{}}
	v.checkApp()
	v.checkActivities()
	v.checkEvents()
	v.checkSources()
	v.checkCarried()
	v.checkQueues()
	v.checkIndexes()
	for _, k := range a.kinds() {
		v.checkKind(k)
	}
	v.checkFeeds()
	v.checkRemotes()
	return errors.Join(v.mistakes...)
}

type validation struct {
	app        *App
	kinds      map[string]*Kind
	affinities map[string]*Affinity
	mistakes   []error
}

// mistake adds a mistake at a source line.
func (v *validation) mistake(at, format string, args ...any) {
	v.mistakes = append(v.mistakes, fmt.Errorf("%s: %s", at, fmt.Sprintf(format, args...)))
}

func (v *validation) checkApp() {
	a := v.app
	if err := msg.ValidName(a.Name); err != nil {
		v.mistake(a.At, "app %q: %s", a.Name, messageOf(err))
	}
	v.checkEncryption()
	if a.NilParts > 0 {
		v.mistake(a.At, "app %s: %d of its parts are nil", a.Name, a.NilParts)
	}
	if len(a.bindings)+len(a.machines)+len(a.activities)+len(a.events)+len(a.feeds) == 0 {
		v.mistake(a.At, "app %s serves nothing; add the results of Handle to NewApp", a.Name)
	}
	for i, version := range a.versions {
		switch {
		case version.Version == "":
			v.mistake(version.At, "app %s: Version is empty; leave it out to use the build's revision", a.Name)
		case i > 0:
			v.mistake(version.At, "app %s: Version is set twice, first at %s", a.Name, a.versions[0].At)
		}
	}
	for _, e := range a.expected {
		for i, code := range e.Codes {
			if code == "" {
				v.mistake(e.At, "app %s: error %d of Expected is nil or has no code; declare it with NewError", a.Name, i+1)
			}
		}
	}
	for _, i := range a.interceptors {
		if i.Fn == nil {
			v.mistake(i.At, "app %s: the function of Intercept is nil", a.Name)
		}
	}
}

func (v *validation) checkKind(k *boundKind) {
	d := k.declaration
	if d == nil || d.plan == nil && d.Form == msg.FormEntity {
		v.checkUndeclared(k)
		return
	}
	if other := v.kinds[d.Name]; other != nil {
		v.mistake(d.At, "kind %s is declared twice, first at %s; import that declaration, or choose another name", d.Name, other.At)
	} else {
		v.kinds[d.Name] = d
	}
	if err := msg.ValidName(d.Name); err != nil {
		v.mistake(d.At, "kind %q: %s", d.Name, messageOf(err))
	}
	d.adoptMessage()
	if d.plan != nil {
		for _, problem := range d.plan.Problems {
			v.mistake(d.At, "kind %s: state %s", d.Name, problem)
		}
	}
	if d.Creates || len(d.Aliases) > 0 {
		v.mistake(d.At, "kind %s: Creates and Alias are options of handlers, not of entities and workflows", d.Name)
	}
	v.refuseVaries(d)
	v.checkStarting(d)
	v.checkAffinity(d)
	v.checkOptions(k)
	if d.Form == msg.FormMachine {
		v.checkMachine(k)
	} else {
		v.checkBindings(k)
	}
	v.checkNames(k)
	v.checkRequests(k)
	v.checkProgress(d)
	v.checkAttributes(d)
}

// checkUndeclared reports the parts of a kind whose handle is a zero value.
func (v *validation) checkUndeclared(k *boundKind) {
	for _, m := range v.app.machines {
		if m.Kind == k.declaration {
			v.mistake(m.At, "states of an undeclared machine: its Machine is a zero value; declare it with NewMachine")
		}
	}
	cure := "its Entity is a zero value; declare it with NewEntity"
	if k.workflow() != nil {
		cure = "its Workflow is a zero value; declare it with NewWorkflow"
	}
	if k.options != nil {
		v.mistake(k.options.At, "options of an undeclared kind: %s", cure)
	}
	for _, b := range k.bindings {
		v.mistake(b.Handler.At, "%s %s of an undeclared kind: %s", b.Handler.word(), b.Handler.Name, cure)
	}
}

func (v *validation) checkAffinity(d *Kind) {
	a := d.Affinity
	if a == nil {
		return
	}
	if err := msg.ValidName(a.Name); err != nil {
		v.mistake(a.At, "affinity %q: %s", a.Name, messageOf(err))
	}
	if other := v.affinities[a.Name]; other != nil && other != a {
		v.mistake(a.At, "affinity %s is declared twice, first at %s; import that declaration, or choose another name", a.Name, other.At)
		return
	}
	v.affinities[a.Name] = a
}

func (v *validation) checkOptions(k *boundKind) {
	for _, o := range v.app.options {
		if o.Kind == k.declaration && o != k.options {
			v.mistake(o.At, "kind %s: options are set twice, first at %s", k.declaration.Name, k.options.At)
		}
	}
	o := k.options
	if o == nil {
		return
	}
	complain := func(format string, args ...any) {
		v.mistake(o.At, "kind %s: %s", k.declaration.Name, fmt.Sprintf(format, args...))
	}
	switch {
	case o.Version < 0 || o.Version > math.MaxInt32:
		complain("Version is %d; count from 0", o.Version)
	case o.migrates() && o.Version == 0:
		complain("Migrate without Version: there is no older version to read; set Version to 1 or more")
	case !o.migrates() && o.Version > 1:
		complain("Version is %d and there is no Migrate to read older versions", o.Version)
	}
	if o.Initial != nil && o.Create != nil {
		complain("Initial and OnCreate both make the first state; leave one of them out")
	}
	if o.IdleTTL < 0 {
		complain("IdleTTL is %v; 0 keeps entities for ever", o.IdleTTL)
	}
	if o.StateBytesMax < 0 {
		complain("StateBytesMax is %d; 0 is the default", o.StateBytesMax)
	}
	if o.Strict && k.declaration.Form == msg.FormEntity && !creatable(k.declaration) {
		complain("Strict, but no update is declared with Creates(): nothing can create an entity")
	}
}

func creatable(d *Kind) bool {
	for _, h := range d.declared() {
		if h.Creates && h.Mode == msg.ModeUpdate {
			return true
		}
	}
	return false
}

// checkBindings finds handlers that are bound twice, to nil, or not at all.
func (v *validation) checkBindings(k *boundKind) {
	bound := map[*Handler]*Binding{}
	for _, b := range v.app.bindings {
		d := b.Handler
		if d.Kind != k.declaration {
			continue
		}
		if first := bound[d]; first != nil {
			v.mistake(b.At, "%s %v is bound twice, first at %s", d.word(), d, first.At)
			continue
		}
		bound[d] = b
		if b.Unset {
			v.mistake(b.At, "%s %v is bound to a nil function", d.word(), d)
		}
		if b.Workflow != nil && (b.Workflow.Retain < 0 || b.Workflow.Retain > schedule.DelayMax) {
			v.mistake(b.At, "workflow %v: Retain is %v; it is at most a hundred years, and 0 is the default", d, b.Workflow.Retain)
		}
		if b.Workflow != nil {
			v.checkSchedules(d, b.Workflow.Schedules)
			v.checkEditions(d, b.Workflow)
			v.checkStartedBySignals(d, b.Workflow)
		}
	}
	for _, d := range k.declaration.declared() {
		if bound[d] == nil && d.Mode != msg.ModeSignal && d.Mode != msg.ModeQuery {
			v.mistake(d.At, "%s %v is declared but not bound; add the result of its Handle to the app, or remove the declaration", d.word(), d)
		}
		v.checkHandler(d)
	}
}

func (v *validation) checkHandler(d *Handler) {
	v.checkShapes(d.At, d.word()+" "+d.String(), &d.Input, &d.Output)
	if d.Creates && d.Kind.Form == msg.FormWorkflow {
		v.mistake(d.At, "%s %v: Creates is an option of an entity's updates", d.word(), d)
	}
	if d.Creates && d.Mode == msg.ModeRead {
		v.mistake(d.At, "read %v is declared with Creates(), but a read changes nothing", d)
	}
}

// checkShapes finds types whose values JSON loses, and codecs with the content type of
// JSON.
func (v *validation) checkShapes(at, name string, input, output *shape.Shape) {
	for i, shape := range []*shape.Shape{input, output} {
		for _, problem := range shape.Problems() {
			v.mistake(at, "%s: %s %s", name, [...]string{"input", "output"}[i], problem)
		}
	}
	v.checkVaries(at, name, input)
	v.checkPlain(at, name, input.Codec)
	if c := input.Codec; c != nil && shape.IsJSON(c.ContentType()) {
		v.mistake(at, "%s: the codec's content type is %q, which is reserved for JSON as Holdfast writes it", name, c.ContentType())
	}
}

// checkActivities finds activities that are invalid, unbound or duplicate.
func (v *validation) checkActivities() {
	first := map[string]*ActivityBinding{}
	for _, b := range v.app.activities {
		d := b.Activity
		if d.At == "" {
			v.mistake(b.At, "an undeclared activity is bound: its Activity is a zero value; declare it with NewActivity")
			continue
		}
		switch other := first[d.Name]; {
		case other == nil:
			first[d.Name] = b
		case other.Activity == d:
			v.mistake(b.At, "activity %s is bound twice, first at %s", d.Name, other.At)
			continue
		default:
			v.mistake(d.At, "activity %s is declared twice, first at %s; import that declaration, or choose another name", d.Name, other.Activity.At)
		}
		if err := msg.ValidName(d.Name); err != nil {
			v.mistake(d.At, "activity %q: %s", d.Name, messageOf(err))
		}
		if b.Unset {
			v.mistake(b.At, "activity %s is bound to a nil function", d.Name)
		}
		if d.Creates || len(d.Aliases) > 0 {
			v.mistake(d.At, "activity %s: Creates and Alias are options of an entity's handlers", d.Name)
		}
		v.refuseStartsRun(d.StartsRun, d.At, "activity "+d.Name)
		if b.Options.Local && b.Options.Pool != "" {
			v.mistake(b.At, "activity %s is Local and has the Pool %s; remove one of the options", d.Name, b.Options.Pool)
		}
		for _, mistake := range b.mistakes() {
			v.mistake(b.At, "activity %s: %s", d.Name, mistake)
		}
		v.checkShapes(d.At, "activity "+d.Name, &d.Input, &d.Output)
	}
}

// checkNames finds names of handlers that are invalid or duplicate.
func (v *validation) checkNames(k *boundKind) {
	owner := map[string]*Handler{}
	for _, d := range k.declaration.declared() {
		for _, name := range append([]string{d.Name}, d.Aliases...) {
			if err := msg.ValidName(name); err != nil {
				v.mistake(d.At, "%s %v: %s", d.word(), d, messageOf(err))
				continue
			}
			if d.Mode != msg.ModeWorkflow && d.Kind.Form == msg.FormWorkflow && strings.EqualFold(name, msg.HandlerRun) {
				v.mistake(d.At, "%s %v: %q is the workflow's function; choose another name", d.word(), d, name)
				continue
			}
			if route := reservedHandlers[strings.ToLower(name)]; route != "" {
				v.mistake(d.At, "%s %v: the name %q clashes with the route %s; choose another", d.word(), d, name, route)
			}
			if other := owner[name]; other != nil {
				v.mistake(d.At, "%s %v: the name %q is taken by the %s declared at %s", d.word(), d, name, other.word(), other.At)
				continue
			}
			owner[name] = d
		}
	}
}

// checkEvents finds events that are invalid, and reactions to them that are unbound or
// duplicate.
func (v *validation) checkEvents() {
	first, reactions := map[string]*Event{}, map[[2]any]*EventBinding{}
	for _, b := range v.app.events {
		d, kind := b.Event, b.Handler.Kind
		switch other := first[d.Name]; {
		case d.Shape.Value == nil:
			v.mistake(b.At, "an undeclared event is bound: its Event is a zero value; declare it with NewEvent")
			continue
		case other != nil && other != d:
			v.mistake(d.At, "event %s is declared twice, first at %s; import that declaration, or choose another name", d.Name, other.At)
			continue
		case other == nil:
			first[d.Name] = d
			v.checkEvent(d)
		}
		if twice := reactions[[2]any{kind, d}]; twice != nil {
			v.mistake(b.At, "kind %s reacts to event %s twice, first at %s", kind.Name, d.Name, twice.At)
		}
		reactions[[2]any{kind, d}] = b
		if b.Unset {
			v.mistake(b.At, "event %s is bound to a nil function for kind %s", d.Name, kind.Name)
		}
	}
}

func (v *validation) checkEvent(d *Event) {
	if err := msg.ValidName(d.Name); err != nil {
		v.mistake(d.At, "event %q: %s", d.Name, messageOf(err))
	}
	if d.Touches == nil {
		v.mistake(d.At, "event %s has no function that returns its keys", d.Name)
	}
	if len(d.Aliases) > 0 {
		v.mistake(d.At, "event %s: Alias is an option of an entity's handlers", d.Name)
	}
	v.refuseStartsRun(d.StartsRun, d.At, "event "+d.Name)
	v.checkShapes(d.At, "event "+d.Name, &d.Shape, &shape.Shape{Void: true})
}

// checkSchedules finds schedules of a workflow that are invalid or duplicate.
func (v *validation) checkSchedules(d *Handler, list []*RunSchedule) {
	first := map[string]string{}
	for _, s := range list {
		if at := first[s.ID]; at != "" {
			v.mistake(s.At, "workflow %v: schedule %q is declared twice, first at %s", d, s.ID, at)
			continue
		}
		first[s.ID] = s.At
		if err := s.check(d.Kind.Name); err != nil {
			v.mistake(s.At, "workflow %v: schedule %q: %s", d, s.ID, messageOf(err))
		}
	}
}
