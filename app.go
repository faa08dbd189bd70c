package holdfast

import (
	"context"
	"fmt"
	"runtime"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Part is a part of an [App]: a binding, an option, [Parts], or another App.
type Part interface{ addTo(*service.App) }

// part is a Part that the package below knows.
type part struct{ service.Part }

func (p part) addTo(a *service.App) { p.AddTo(a) }

// Parts groups parts, so that a package can export everything that it serves.
type Parts []Part

func (p Parts) addTo(a *service.App) {
	for _, part := range p {
		if part == nil {
			a.NilParts++
			continue
		}
		part.addTo(a)
	}
}

// App is a set of bindings under one name. It does not change, and is safe for
// concurrent use. As a part of another App it loses its name and version.
type App struct{ app service.App }

// NewApp collects parts. It never fails: [App.Validate] reports mistakes.
func NewApp(name string, parts ...Part) *App {
	a := &App{service.App{Name: name, At: position(), Errors: userErrors}}
	Parts(parts).addTo(&a.app)
	a.app.EncodeScheduledMessages()
	return a
}

func (a *App) addTo(to *service.App) { a.app.AddTo(to) }

// Name returns the name of the app.
func (a *App) Name() string { return a.app.Name }

// Validate reports all mistakes of the app at once, each with its source line:
// invalid and duplicate names, declared handlers without a binding, types that
// would lose data, and options that contradict each other. Packages server and
// holdfasttest call it.
func (a *App) Validate() error { return a.app.Validate() }

// Warnings names the fields of a valid app whose values may not come back from JSON, each with
// its source line. A turn or request fails if it would lose such a value. Packages server and
// holdfasttest log the warnings.
func (a *App) Warnings() []string { return a.app.Warnings() }

// Program returns a valid app in the form that package server runs.
func (a *App) Program() program.Program { return a.app.Program() }

// position returns the file:line of the caller of the function that calls it.
func position() string {
	_, file, line, ok := runtime.Caller(2)
	if !ok {
		return "unknown position"
	}
	return fmt.Sprintf("%s:%d", file, line)
}

// Version sets the code version of the app, which the log records with every turn.
// The default is the revision of the build.
func Version(v string) Part { return part{&service.Version{Version: v, At: position()}} }

// Exact refuses requests whose input has fields that its type does not have. By
// default such fields are ignored, because clients and servers are upgraded at
// different times. The command line always refuses them. With the codec of package
// protobuf, plain HTTP requests do so for messages by default.
func Exact() Part { return exactPart{} }

type exactPart struct{}

func (exactPart) addTo(a *service.App) { a.Exact = true }

// Expected names errors with which workflows end in the ordinary course of business, such as a
// declined order. The overview and the console count such runs apart from troubles, unless a
// compensation or a clean-up has failed, too. Only the codes count. The runs have still failed:
// their compensations run, and their callers get the error.
func Expected(errs ...*Error) Part {
	e := &service.Expected{At: position(), Codes: make([]string, len(errs))}
	for i, err := range errs {
		if err != nil {
			e.Codes[i] = err.Code
		}
	}
	return part{e}
}

// InvocationInfo describes a run of a handler, or an attempt of an activity.
type InvocationInfo struct {
	ID      string // "" if the invocation cannot be looked up
	Target  Ref
	Handler string
	Attempt int               // from 1
	Header  map[string]string // by name in lower case

	// Caller is the name under which the client has logged in. It is "" without a login, and for
	// the program's own messages, reminders and activities.
	Caller string
}

func infoOf(i service.Info) InvocationInfo {
	return InvocationInfo{ID: i.ID, Target: refOf(i.Target), Handler: i.Handler, Attempt: i.Attempt, Header: i.Header, Caller: i.Caller}
}

func refOf(r msg.Ref) Ref { return Ref{Kind: r.Kind, Key: r.Key} }

// Intercept surrounds every turn of an entity and every attempt of an activity, for
// logging, authorisation or tracing. The function calls next at most once, to run
// the handler. Its own error is the outcome, and replaces that of next. Handlers find
// the values of the context that next gets in ctx.Context. The first interceptor of an
// app is the outermost.
func Intercept(fn func(ctx context.Context, info InvocationInfo, next func(context.Context) error) error) Part {
	i := &service.Interceptor{At: position()}
	if fn != nil {
		i.Fn = func(ctx context.Context, info service.Info, next func(context.Context) error) error {
			return fn(ctx, infoOf(info), next)
		}
	}
	return part{i}
}
