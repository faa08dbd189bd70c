package server

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/frontend/services/port"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// This file lets schedules, sources and subscriptions find the handlers of services.

// serviceDirectory is an invoke.Directory that exists before its follower, which needs the gate.
type serviceDirectory struct{ *registry.Follower }

// initTargets follows initServices.
func (s *Server) initTargets() {
	if d, ok := s.config.connections.App.Services.(*serviceDirectory); ok {
		d.Follower = s.config.services.port.Registry
	}
}

// withSubscriptions is withDeployments for the paths that make sources.
func (s *Server) withSubscriptions(others http.Handler, door publicDoor) http.Handler {
	if s.config.services == nil {
		return others
	}
	subscriptions := port.Subscriptions(s.config.services.portOn(door), &s.config.connections.Config).Behind(s.guard)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if port.IsSubscription(r.URL.Path) {
			subscriptions.ServeHTTP(w, r)
			return
		}
		others.ServeHTTP(w, r)
	})
}

// serviceSchedules returns the programs that the schedules of services need beside that of the application.
func (c Config) serviceSchedules(app program.Program) []program.Program {
	d := c.connections.App.Services
	if d == nil {
		return nil
	}
	if code, ok := app.(*service.Program); ok {
		code.UseServices(d)
	}
	return []program.Program{schedule.NewProgram(app.Describe(), d)}
}
