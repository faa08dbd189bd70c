package holdfasttest

import (
	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Remotes adds the apps, real or fake, that serve the kinds of [holdfast.Remote]. Requests reach them through the same
// code as in production, but a simulation never uses the client of Remote. The test fails if a kind has no app.
//
// The clients and checks of the test can use the kinds of all apps. The apps share their crashes, and their kinds and
// activities need different names.
func Remotes(apps ...*holdfast.App) Option {
	return func(o *options) { o.remotes = append(o.remotes, apps...) }
}

// checkRemotes ends the test if an app of Remotes is invalid.
func (r *runner) checkRemotes() {
	r.t.Helper()
	for n, other := range r.options.remotes {
		if other == nil {
			r.t.Fatalf("app %d of Remotes is nil", n+1)
		}
		if err := other.Validate(); err != nil {
			r.t.Fatal(err)
		}
	}
}

// programOf returns the program of a world for one version of the app.
func (r *runner) programOf(version *holdfast.App) *service.Program {
	r.t.Helper()
	others := make([]*service.Program, len(r.options.remotes))
	for n, other := range r.options.remotes {
		others[n] = other.Program().(*service.Program)
	}

	p, err := version.Program().(*service.Program).Beside(others)
	if err != nil {
		r.t.Fatal(err)
	}
	return p
}
